import { expect, it, onTestFinished } from 'vitest'
import { levelOfRelease } from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { apiByKey } from '../../../src/kafka/protocol/api-keys.ts'
import {
  type CoordinatorRecord,
  writeGroupRecord,
} from '../../../src/kafka/protocol/coordinator-record.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { startCluster, type Broker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { JOINING } from '../../support/server/classic-pair.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import {
  ANY_COMMIT,
  leaveBehind,
  shareGroupRecords,
  STREAMS_GROUP,
} from '../../support/server/other-groups.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'
import { expireOffsets } from '../../support/whole-steps.ts'

const ADMIN_APIS = [
  'ShareGroupDescribe',
  'DescribeShareGroupOffsets',
  'AlterShareGroupOffsets',
  'DeleteShareGroupOffsets',
]

async function shareApisOf(broker: Broker): Promise<unknown[]> {
  const { apiKeys } = await callJson(await connected(broker), 'ApiVersions', 0, {})
  const names = (apiKeys as { apiKey: number }[]).map(({ apiKey }) => apiByKey(apiKey)?.name)
  return names.filter((name) => name?.includes('Share'))
}

it('only a single node that writes offers the requests of share consumers', async () => {
  const dir = temporaryDir()
  const broker = await served({ dir })
  expect(new Set(await shareApisOf(broker))).toEqual(
    new Set([...ADMIN_APIS, 'ShareGroupHeartbeat', 'ShareFetch', 'ShareAcknowledge']),
  )
  await broker.close()
  expect(await shareApisOf(await served({ dir, readOnly: true }))).toEqual(ADMIN_APIS)
  await using cluster = await startCluster({ brokers: 1 })
  expect(await shareApisOf(cluster.broker(1))).toEqual(ADMIN_APIS)
})

it('share groups are refused as by a Kafka in which they are off', async () => {
  const client = await connected(await served({ releaseVersion: '4.1' }))
  const described = { groupIds: ['a', 'b'], includeAuthorizedOperations: true }
  const { groups } = await callJson(client, 'ShareGroupDescribe', 1, described)
  expect(groups).toMatchObject([
    { groupId: 'a', errorCode: 35 },
    { groupId: 'b', errorCode: 35 },
  ])
  const altered = await callJson(client, 'AlterShareGroupOffsets', 0, { groupId: 'g', topics: [] })
  expect(altered).toMatchObject({
    errorCode: 35,
    errorMessage: 'The version of API is not supported.',
  })
})

/** The coordinator of this harness has no share groups, as in a cluster. */
function harness(records: readonly CoordinatorRecord[] = []): GroupHarness {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  leaveBehind(groups, records)
  return groups
}

function shareTombstonesOf(groups: GroupHarness): string[] {
  const types: string[] = []
  const log = groups.groupLog()
  const reader = log.reader(
    log.partitionFor('g'),
    (event) => {
      if (event.kind === 'record' && event.record.value === null) types.push(event.record.type)
    },
    (error) => expect.fail(String(error)),
  )
  expect(reader.read(Infinity)).toBe(true)
  return types.filter((type) => type.startsWith('Share'))
}

it('a share group is deleted in the order that Kafka can load', () => {
  const groups = harness(shareGroupRecords('g', 1))
  expect(runToCompletion(groups.coordinator.delete('g'))).toBe('NONE')
  expect(shareTombstonesOf(groups)).toEqual([
    'ShareGroupCurrentMemberAssignment',
    'ShareGroupTargetAssignmentMember',
    'ShareGroupTargetAssignmentMetadata',
    'ShareGroupMemberMetadata',
    'ShareGroupMetadata',
  ])
})

it('a share group does not expire, and takes neither members nor offsets', () => {
  const groups = harness(shareGroupRecords('g', 1))
  groups.setMetadataLevel(levelOfRelease('4.2'))
  expireOffsets(groups.coordinator)
  expect(groups.join('g')?.error).toBe('INCONSISTENT_GROUP_PROTOCOL')
  expect(() => groups.heartbeat('g', 'm', 0, JOINING)).toThrow('g is not a consumer group')
  expect(runToCompletion(groups.coordinator.commitOffsets(ANY_COMMIT))).toBe('GROUP_ID_NOT_FOUND')
  expect(groups.batches()).toHaveLength(1)
})

it('a share group with state, or with more than 4000 records, is not deleted', () => {
  const value = { initializingTopics: [], initializedTopics: [], deletingTopics: [] }
  const state = writeGroupRecord(
    { type: 'ShareGroupStatePartitionMetadata', key: { groupId: 'g' }, value },
    0,
  )
  for (const records of [[state], shareGroupRecords('g', 1400)])
    expect(runToCompletion(harness(records).coordinator.delete('g'))).toBe('POLICY_VIOLATION')
})

it.each([
  ['4.1', 'INCONSISTENT_GROUP_PROTOCOL'],
  ['4.2', 'NONE'],
])('under %s the join of a streams group gets %s', (release, error) => {
  const groups = harness(STREAMS_GROUP)
  groups.setMetadataLevel(levelOfRelease(release))
  expect(groups.join('g')?.error).toBe(error)
})
