import { readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { StorageIoError } from '../../../src/base/errors.ts'
import type { GroupCoordinator } from '../../../src/server/groups/coordinator.ts'
import type { CommitRequest } from '../../../src/server/groups/offset-manager.ts'
import type { BrokerServices } from '../../../src/server/services.ts'
import type { ReplicaManager } from '../../../src/server/replicas/replica-manager.ts'
import type { Log } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import { served } from '../../support/server/served.ts'
import { deleteTopic, fetchOffsets } from '../../support/whole-steps.ts'

const PLACE = { topic: 'orders', partition: 0 }

function commitOf(offset: bigint): CommitRequest {
  return {
    ...{ groupId: 'g', memberId: '', groupInstanceId: null, generation: -1 },
    ...{ retentionMs: -1n, apiVersion: 8 },
    offsets: [{ ...PLACE, offset, leaderEpoch: -1, metadata: '', topicId: ZERO_UUID }],
  }
}

function committed(groups: GroupCoordinator): unknown {
  const found = fetchOffsets(groups, 'g', [PLACE], false)
  return typeof found === 'string' ? found : found[0]?.offset
}

function logOf(groups: GroupCoordinator, replicas: ReplicaManager): Log {
  const found = replicas.partition(OFFSETS_TOPIC, groups.partitionFor('g'))
  return typeof found === 'string' ? expect.fail(found) : found.log
}

it('a partition that the disk does not give is read again, and is not taken for empty', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  runToCompletion(groups.coordinator.commitOffsets(commitOf(7n)))
  groups.restart()
  const { coordinator, replicas, clock } = groups
  const read = vi.spyOn(logOf(coordinator, replicas), 'uncheckedBatches').mockImplementation(() => {
    throw new StorageIoError('too many open files')
  })
  expect(committed(coordinator)).toBe('NOT_COORDINATOR')
  // Who waits for all partitions comes to an end.
  expect([...coordinator.topicsDeleted(['other'])].length).toBeLessThan(10)
  expect(committed(coordinator)).toBe('NOT_COORDINATOR')
  expect(groups.failures).toHaveLength(1)
  read.mockRestore()
  clock.advance(10_000)
  expect(committed(coordinator)).toBe(7n)
})

/** What the group has after a transaction has committed an offset. */
function afterTransaction({ groups, transactions }: BrokerServices, offset: bigint): unknown {
  const producer = { producerId: 5n, producerEpoch: 0 }
  const request = { ...commitOf(offset), ...producer }
  expect(runToCompletion(groups.commitTransactionalOffsets(request))).toEqual(['NONE'])
  const marker = { ...producer, coordinatorEpoch: 0, outcome: 'COMMIT' } as const
  expect(transactions.writeMarker(OFFSETS_TOPIC, groups.partitionFor('g'), marker)).toBe('NONE')
  return committed(groups)
}

/** The group has committed 1, 2 and 3. */
async function servedGroup(): Promise<BrokerServices> {
  const brokerConfig = {
    'offsets.topic.num.partitions': '2',
    'transaction.partition.verification.enable': 'false',
  }
  const { services } = await served({ brokerConfig, topics: { orders: {} } })
  services.topics.create(OFFSETS_TOPIC, 2, new Map())
  for (const offset of [1n, 2n, 3n])
    runToCompletion(services.groups.commitOffsets(commitOf(offset)))
  expect(committed(services.groups)).toBe(3n)
  return services
}

it('groups are read again from a log that was opened again', async () => {
  const services = await servedGroup()
  const { groups, replicas } = services
  const log = logOf(groups, replicas)
  const [first] = Array.from(log.batches(), ({ buffer }) => buffer.length)
  // A sync has failed, and the last commits never reached the disk.
  const file = log.segments[0]?.logPath ?? ''
  log.abandon()
  truncateSync(file, first)
  await expect.poll(() => committed(groups)).toBeTypeOf('bigint')
  expect.soft(committed(groups)).toBe(1n)
  expect(afterTransaction(services, 9n)).toBe(9n)
})

it('groups are forgotten with the topic of their records', async () => {
  const services = await servedGroup()
  const { groups, topics, metadata } = services
  deleteTopic(topics, metadata.image.topics.get(OFFSETS_TOPIC) ?? expect.fail('no topic'))
  topics.create(OFFSETS_TOPIC, 2, new Map())
  expect.soft(committed(groups)).toBe(-1n)
  expect(afterTransaction(services, 9n)).toBe(9n)
})

it('damage is forgotten with a topic that had more partitions than the default', async () => {
  const { services } = await served({ brokerConfig: { 'offsets.topic.num.partitions': '1' } })
  const { groups, topics, replicas } = services
  const topic = topics.create(OFFSETS_TOPIC, 2, new Map())
  expect(groups.partitionFor('g')).toBe(1)
  vi.spyOn(logOf(groups, replicas), 'uncheckedBatches').mockImplementation(() =>
    expect.fail('damaged'),
  )
  expect(committed(groups)).toBe('NOT_COORDINATOR')
  deleteTopic(topics, topic)
  topics.create(OFFSETS_TOPIC, 2, new Map())
  expect(committed(groups)).toBe(-1n)
})

it('groups and their offsets are forgotten in steps with their topic', async () => {
  const { groups, topics, metadata } = await servedGroup()
  const request = commitOf(1n)
  for (let i = 0; i < 20; i++)
    runToCompletion(groups.commitOffsets({ ...request, groupId: `g${i}` }))
  let steps = 0
  topics.onDelete = ({ name }) => {
    steps = [...groups.topicsDeleted([name])].length
    return []
  }
  deleteTopic(topics, metadata.image.topics.get(OFFSETS_TOPIC) ?? expect.fail('no topic'))
  expect(steps).toBeGreaterThan(10)
  topics.create(OFFSETS_TOPIC, 2, new Map())
  expect(fetchOffsets(groups, 'g0', undefined, false)).toEqual([])
})

it.each([
  { what: 'length', position: 8 },
  { what: 'first record', position: 61 },
])('groups get no old offsets from a partition with a damaged $what', ({ position }) => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  for (const offset of [1n, 2n, 3n])
    runToCompletion(groups.coordinator.commitOffsets(commitOf(offset)))
  const file = logOf(groups.coordinator, groups.replicas).segments[0]?.logPath ?? ''
  const sound = readFileSync(file)
  const damaged = Buffer.from(sound)
  damaged[sound.length / 3 + position] = 0x7f
  writeFileSync(file, damaged)
  groups.restart()
  const { coordinator, clock } = groups
  expect(committed(coordinator)).toBe('NOT_COORDINATOR')
  clock.advance(60_000)
  expect(committed(coordinator)).toBe('NOT_COORDINATOR')
  expect(groups.failures).toHaveLength(1)
  writeFileSync(file, sound)
  coordinator.reopened({ topic: OFFSETS_TOPIC, partition: coordinator.partitionFor('g') })
  expect(committed(coordinator)).toBe(3n)
  // A mount shows what is left of a backup.
  writeFileSync(file, damaged)
  groups.restart({ readOnly: true })
  expect(committed(groups.coordinator)).toBe(1n)
})
