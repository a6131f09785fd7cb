import { expect, it, onTestFinished } from 'vitest'
import { inOneGo } from '../../../src/storage/index.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import { shareGroupRecords } from '../../support/server/other-groups.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

it('share groups are refused as by a Kafka in which they are off', async () => {
  const client = await connected(await served())
  const member = { groupId: 'g', memberId: 'm', memberEpoch: 0, rackId: null }
  const heartbeat = { ...member, subscribedTopicNames: ['orders'] }
  expect(await callJson(client, 'ShareGroupHeartbeat', 1, heartbeat)).toEqual({
    throttleTimeMs: 0,
    errorCode: 35,
    errorMessage: null,
    memberId: null,
    memberEpoch: 0,
    heartbeatIntervalMs: 0,
    assignment: null,
  })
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

function withShareGroup(memberCount: number): GroupHarness {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const log = groups.groupLog()
  log.append(log.partitionFor('g'), shareGroupRecords('g', memberCount))
  groups.restart()
  while (inOneGo(groups.coordinator.listIds()) === 'COORDINATOR_LOAD_IN_PROGRESS');
  expect(inOneGo(groups.coordinator.listIds())).toEqual(['g'])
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

const JOINING = { rebalanceTimeoutMs: 1000, subscribedTopicNames: ['a'], topicPartitions: [] }

it.each<[string, (groups: GroupHarness) => unknown]>([
  ['a deletion', ({ coordinator }) => inOneGo(coordinator.delete('g'))],
  ['a join', (groups) => groups.join('g')],
  ['a heartbeat', (groups) => groups.heartbeat('g', 'm', 0, JOINING)],
])('%s takes a share group away in the order that Kafka can load', (_, act) => {
  const groups = withShareGroup(1)
  act(groups)
  expect(shareTombstonesOf(groups)).toEqual([
    'ShareGroupCurrentMemberAssignment',
    'ShareGroupTargetAssignmentMember',
    'ShareGroupTargetAssignmentMetadata',
    'ShareGroupMemberMetadata',
    'ShareGroupMetadata',
  ])
})

it('a share group does not expire', () => {
  const groups = withShareGroup(1)
  groups.coordinator.expireOffsets()
  expect(shareTombstonesOf(groups)).toEqual([])
})

it('a share group with more than 4000 records stays', () => {
  const groups = withShareGroup(1400)
  expect(inOneGo(groups.coordinator.delete('g'))).toBe('UNKNOWN_SERVER_ERROR')
  expect(groups.join('g')?.error).toBe('UNKNOWN_SERVER_ERROR')
  expect(() => groups.heartbeat('g', 'm', 0, JOINING)).toThrow(
    expect.objectContaining({ code: 'UNKNOWN_SERVER_ERROR' }),
  )
  expect(shareTombstonesOf(groups)).toEqual([])
})
