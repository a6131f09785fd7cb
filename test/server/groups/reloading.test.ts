import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { randomUuid, ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { TopicPatterns } from '../../../src/server/groups/consumer/topic-patterns.ts'
import { GroupTable } from '../../../src/server/groups/table.ts'
import { SCHEDULER } from '../../../src/base/concurrency/scheduler.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { classicPair, JOINING, TOPIC } from '../../support/server/classic-pair.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'
import type { Group } from '../../../src/server/groups/any-group.ts'

it('the topics of an expression are not written for a group that is half read', async () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const { coordinator } = groups
  groups.createTopic('orders', randomUuid(), 1)
  let goOn = (): void => undefined
  const held = new Promise<void>((resolve) => (goOn = resolve))
  const found = held.then(() => [{ topics: ['orders'] }])
  const match = vi.spyOn(TopicPatterns.prototype, 'match').mockReturnValue(found)
  match.mockResolvedValueOnce([{ topics: [] }]) // the check of the expression
  onTestFinished(() => match.mockRestore())
  const join = { rebalanceTimeoutMs: 300_000, topicPartitions: [] }
  const first = groups.heartbeatInSteps('g', 'a', 0, { ...join, subscribedTopicRegex: 'ord.*' })
  for (const step of first) await step
  // More records than are read at a time.
  for (let i = 0; i < 500; i++) {
    groups.heartbeat('g', 'b', 0, { ...join, subscribedTopicNames: ['orders'] })
    groups.heartbeat('g', 'b', -1)
  }
  const epoch = (): unknown => {
    const group = coordinator.describeConsumerGroup('g')
    return typeof group === 'object' ? group.epoch : group
  }
  const before = epoch()
  coordinator.leaderChanged(coordinator.partitionFor('g'))
  expect(epoch()).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  goOn()
  await nextTurn()
  groups.clock.advance(100)
  await expect.poll(epoch).toBeTypeOf('number')
  expect(epoch()).toBeGreaterThanOrEqual(Number(before))
})

it('the topics of an expression are not written if its member leaves while they are encoded', async () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  groups.createTopic('orders', randomUuid(), 1)
  const match = vi.spyOn(TopicPatterns.prototype, 'match')
  match.mockResolvedValue([{ topics: ['orders'] }])
  const encode = vi.spyOn(GroupTable.prototype, 'encode')
  onTestFinished(() => void vi.restoreAllMocks())
  const says = { rebalanceTimeoutMs: 300_000, topicPartitions: [], subscribedTopicRegex: 'ord.*' }
  for (const step of groups.heartbeatInSteps('g', 'a', 0, says)) await step
  const count = await new Promise<number>((resolve) => {
    encode.mockImplementationOnce(function* (this: GroupTable, groupId, records) {
      const batch = yield* this.encode(groupId, records)
      groups.heartbeat('g', 'a', -1)
      resolve(groups.batches().length)
      return batch
    })
  })
  do await nextTurn()
  while (SCHEDULER.lane('background').isReady)
  expect(groups.batches()).toHaveLength(count)
  expect(groups.failures).toEqual([])
})

it('topics are not searched for more expressions than a batch has room for', async () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const match = vi.spyOn(TopicPatterns.prototype, 'match').mockResolvedValue([])
  onTestFinished(() => match.mockRestore())
  const join = { rebalanceTimeoutMs: 300_000, topicPartitions: [] }
  const joinWith = async (i: number): Promise<void> => {
    const says = { ...join, subscribedTopicRegex: `${i}`.padEnd(16_000, 'x') }
    for (const step of groups.heartbeatInSteps('g', `m${i}`, 0, says)) await step
  }
  // One search is held until the expressions are too long in total.
  let fail = (): void => undefined
  const held = new Promise<never>((_, reject) => (fail = () => reject(new Error('no thread'))))
  match.mockResolvedValueOnce([]).mockReturnValueOnce(held)
  for (let i = 0; i < 530; i++) await joinWith(i)
  fail()
  await nextTurn()
  await joinWith(530)
  expect(match.mock.calls.filter(([patterns]) => patterns.length > 1).length).toBe(0)
  expect(String(groups.failures.at(-1))).toContain('too long in total')
})

it('a large group that keeps changing is not planned without a pause', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const subscribedTopicNames = Array.from({ length: 2000 }, (_, i) => `t${i}`)
  const says = { rebalanceTimeoutMs: 300_000, topicPartitions: [], subscribedTopicNames }
  for (let i = 0; i < 30; i++) groups.heartbeat('g', `m${i}`, 0, says)
  const steps = groups.heartbeatInSteps('g', 'last', 0, says)
  expect(() => {
    for (let i = 0; steps.next().done !== true; i++) {
      groups.coordinator.leave('g', [{ memberId: `m${i}`, groupInstanceId: null }])
    }
  }).toThrow('The group is changing.')
  expect(() => groups.heartbeat('g', 'last', 0, says)).not.toThrow()
})

/** A table over the log that `groups` has written. */
function tableOver(groups: GroupHarness, onLoaded: (group: Group) => void = () => undefined) {
  const { clock } = groups
  const table = new GroupTable({
    ...{ log: groups.groupLog(), clock, maxGroups: Infinity, maxMembers: Infinity, onLoaded },
    ...{ expirePending: () => undefined, onBackgroundWork: () => undefined },
    onFailure: (error) => expect.fail(String(error)),
  })
  while (table.loadNext());
  return table
}

function commit(groups: GroupHarness, groupId: string): void {
  const offset = { topic: 'orders', partition: 0, offset: 7n, leaderEpoch: -1, metadata: '' }
  const who = { groupId, memberId: '', groupInstanceId: null, generation: -1 }
  const offsets = [{ ...offset, topicId: ZERO_UUID }]
  runToCompletion(
    groups.coordinator.commitOffsets({ ...who, retentionMs: -1n, apiVersion: 8, offsets }),
  )
}

it('the end of a load concerns only groups with members', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const join = { rebalanceTimeoutMs: 300_000, topicPartitions: [], subscribedTopicNames: [] }
  commit(groups, 'offsets')
  for (const groupId of ['left', 'stays']) groups.heartbeat(groupId, 'a', 0, join)
  groups.heartbeat('left', 'a', -1)
  const loaded: string[] = []
  const table = tableOver(groups, ({ groupId }) => loaded.push(groupId))
  expect([loaded, table.all().length]).toEqual([['stays'], 3])
})

it('many groups of an unloaded partition are gone at once, and forgotten before it is read again', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const ids = Array.from({ length: 13_000 }, (_, i) => `g${i}`)
  for (const groupId of ids) commit(groups, groupId)
  const table = tableOver(groups)
  const gone = table.unload(0).map(({ groupId }) => groupId)
  expect(gone).toEqual(ids.filter((groupId) => table.log.partitionFor(groupId) === 0))
  expect(table.offsets.size).toBe(ids.length - 2000)
  expect(ids.filter((groupId) => table.find(groupId) === undefined)).toEqual(gone)
  expect(table.refusal(gone[0] ?? '')).toBe('COORDINATOR_LOAD_IN_PROGRESS')
  while (table.loadNext());
  expect([table.all().length, table.offsets.size]).toEqual([ids.length, ids.length])
})

it('groups that have nothing of a deleted topic are looked through in steps', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  for (let i = 0; i < 2000; i++) commit(groups, `g${i}`)
  expect([...groups.coordinator.topicsDeleted(['pay'])]).toHaveLength(2)
})

it('a step of the deletion of a topic writes to one partition, which may wait for the disk', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  for (const groupId of ['a', 'b', 'c']) commit(groups, groupId)
  const append = vi.spyOn(groups.replicas, 'append')
  const steps = groups.coordinator.topicsDeleted(['orders'])[Symbol.iterator]()
  const counts: number[] = []
  for (let isDone = false; !isDone; append.mockClear()) {
    isDone = steps.next().done === true
    counts.push(append.mock.calls.length)
  }
  expect(counts.filter((count) => count > 0)).toEqual([1, 1, 1])
})

it('loaded groups are resumed in slices, and one that is asked for at once', () => {
  const groups = new GroupHarness({ config: { 'offsets.topic.num.partitions': '1' } })
  onTestFinished(() => groups.close())
  for (let i = 0; i < 1200; i++) groups.stable(`g${i}`)
  let resumed: string[] = []
  const table = tableOver(groups, ({ groupId }) => resumed.push(groupId))
  table.unload(0)
  resumed = []
  while (table.completedLoadOf(0) === undefined) table.loadNext()
  expect(resumed).toHaveLength(500)
  expect(table.refusal('g1199')).toBeUndefined()
  expect(resumed.slice(500)).toEqual(['g1199'])
  while (table.loadNext());
  expect(resumed).toHaveLength(1200)
})

function pairWith(first: number[], second: number[]): GroupHarness {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  groups.createTopic(TOPIC, randomUuid(), 4)
  classicPair(groups, [first, second])
  return groups
}

it('an upgrade writes no assignment that Kafka could not load', () => {
  expect(() => pairWith([0, 1], [1, 2]).heartbeat('g', 'm', 0, JOINING)).toThrow(
    'the same partition',
  )
  using write = vi.spyOn(GroupTable.prototype, 'write')
  pairWith([0], []).heartbeat('g', 'm', 0, JOINING)
  const lists = write.mock.lastCall?.[1].flatMap(({ type, value }) =>
    type === 'ConsumerGroupCurrentMemberAssignment' ? (value?.assignedPartitions ?? []) : [],
  )
  expect(lists?.filter(({ partitions }) => partitions.length === 0)).toEqual([])
})

it.each([
  ['00007fffffff', 'UNKNOWN_SERVER_ERROR'],
  ['0000000000010009', 'UNKNOWN_SERVER_ERROR'],
  ['00000000000000000009', 'UNKNOWN_SERVER_ERROR'],
  ['00000000000100', 'NONE'],
  ['ffff', 'NONE'],
])('a consumer joins only with a subscription that Kafka can load: %s', (hex, error) => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const protocols = [{ name: 'range', metadata: Buffer.from(hex, 'hex') }]
  expect(groups.join('g', { protocols })?.error).toBe(error)
  expect(groups.join('other', { protocols, protocolType: 'connect' })?.error).toBe('NONE')
})
