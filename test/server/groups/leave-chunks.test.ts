import { expect, it, onTestFinished, vi } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { TimelineMap } from '../../../src/base/collections/java-order.ts'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { PatternResolver } from '../../../src/server/groups/consumer/pattern-resolver.ts'
import { parseLogConfig } from '../../../src/storage/config/log-config.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'

const range = (length: number): string[] => Array.from({ length }, (_, i) => String(i))

function harness(): GroupHarness {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  return groups
}

it('members of a consumer group that name many topics leave a few at a time', () => {
  const groups = harness()
  const join = { rebalanceTimeoutMs: 1000, topicPartitions: [], subscribedTopicNames: range(5000) }
  for (const memberId of range(5)) groups.heartbeat('g', memberId, 0, join)
  const leaving = range(6).map((memberId) => ({ memberId, groupInstanceId: null }))
  const steps = groups.coordinator.leaveInSteps('g', leaving)
  steps.next()
  expect(groups.coordinator.describeConsumerGroup('g')).toHaveProperty('members.length', 3)
  const errors = runToCompletion(steps).members.map(({ error }) => error)
  expect(errors).toEqual([...range(5).map(() => 'NONE'), 'UNKNOWN_MEMBER_ID'])
  expect(groups.coordinator.describeConsumerGroup('g')).toHaveProperty('state', 'Empty')
})

it('so do static members of a classic group that name many protocols', () => {
  const groups = harness()
  const protocols = range(100).map((name) => ({ name, metadata: Buffer.alloc(0) }))
  const leaving = range(150).map((groupInstanceId) => ({ memberId: '', groupInstanceId }))
  for (const member of leaving) groups.join('g', { ...member, protocolType: 'x', protocols })
  const steps = groups.coordinator.leaveInSteps('g', leaving)
  steps.next()
  expect(groups.coordinator.describe('g')).toHaveProperty('members.length', 50)
  expect(runToCompletion(steps).members.map(({ error }) => error)).toEqual(
    leaving.map(() => 'NONE'),
  )
})

it.each([
  { what: 'ids', groupId: '€'.repeat(1000), count: 150, subscribedTopicRegex: () => null },
  {
    what: 'expressions',
    groupId: 'g',
    count: 80,
    subscribedTopicRegex: (memberId: string) => memberId.padEnd(16_000, 'x'),
  },
])('members with long $what whose sessions end together are all taken out', (group) => {
  const { groupId, count, subscribedTopicRegex } = group
  const groups = harness()
  const check = vi.spyOn(PatternResolver.prototype, 'isNew').mockReturnValue(false)
  const resolve = vi.spyOn(PatternResolver.prototype, 'resolve').mockReturnValue()
  onTestFinished(() => [check, resolve].forEach((spy) => spy.mockRestore()))
  const join = { rebalanceTimeoutMs: 1000, topicPartitions: [], subscribedTopicNames: [] }
  for (const id of range(count)) {
    groups.heartbeat(groupId, id, 0, { ...join, subscribedTopicRegex: subscribedTopicRegex(id) })
  }
  groups.clock.advance(60_000)
  expect(groups.coordinator.describeConsumerGroup(groupId)).toHaveProperty('state', 'Empty')
})

it('a member is not searched by its id among those with the same hash', () => {
  const members = new TimelineMap<number>()
  for (const [i, id] of ['AaAa', 'AaBB', 'BBAa'].entries()) members.set(id, i)
  const search = vi.spyOn(Array.prototype, 'indexOf')
  members.delete('AaBB')
  const searched = search.mock.calls.map(([wanted]) => typeof wanted)
  search.mockRestore()
  expect(searched).not.toContain('string')
  expect(members.keys()).toEqual(['BBAa', 'AaAa'])
  expect(members.values()).toEqual([2, 0])
})

it('members whose sessions end together are all taken out if batches may only be small', () => {
  const groups = harness()
  const join = { rebalanceTimeoutMs: 1000, topicPartitions: [], subscribedTopicNames: [] }
  for (const id of range(100)) groups.heartbeat('g', id, 0, join)
  const partition = groups.replicas.partition(OFFSETS_TOPIC, groups.coordinator.partitionFor('g'))
  if (typeof partition === 'string') expect.fail(partition)
  partition.log.updateConfig(parseLogConfig({ 'max.message.bytes': '1000' }))
  groups.clock.advance(60_000)
  expect(groups.coordinator.describeConsumerGroup('g')).toHaveProperty('state', 'Empty')
})

function withWideMembers(count: number, partitionCount: number): GroupHarness {
  const groups = harness()
  for (const id of range(count)) {
    groups.createTopic(id, randomUuid(), partitionCount)
    const join = { rebalanceTimeoutMs: 1000, topicPartitions: [], subscribedTopicNames: [id] }
    groups.heartbeat('g', id, 0, { ...join, instanceId: id })
  }
  return groups
}

it('members with many partitions leave one at a time', () => {
  const { coordinator } = withWideMembers(2, 26_000)
  coordinator
    .leaveInSteps(
      'g',
      range(2).map((memberId) => ({ memberId, groupInstanceId: null })),
    )
    .next()
  expect(coordinator.describeConsumerGroup('g')).toHaveProperty('members.length', 1)
})

it.each([
  [1000, 3],
  [1001, 1],
])(
  'a static member with %i partitions that leaves three times writes %i batches',
  (count, written) => {
    const groups = withWideMembers(1, count)
    const { length } = groups.batches()
    for (let i = 0; i < 3; i++) groups.heartbeat('g', '0', -2, { instanceId: '0' })
    expect(groups.batches()).toHaveLength(length + written)
  },
)
