import { expect, it, onTestFinished, vi } from 'vitest'
import { TimelineMap } from '../../../src/base/collections/java-order.ts'
import { ConsumerGroup } from '../../../src/server/groups/consumer/group.ts'
import { patternRecord, patternTombstone } from '../../../src/server/groups/consumer/records.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'

const FOUND = { version: 0n, timestamp: 0n }

it('the expressions of a group are gone through once for all topics, and again after a change', () => {
  const group = new ConsumerGroup('g')
  for (const topic of ['a', 'b'])
    group.replay(patternRecord('g', topic, { ...FOUND, topics: [topic] }))
  const listed = vi.spyOn(TimelineMap.prototype, 'values')
  onTestFinished(() => listed.mockRestore())
  const subscribed = (): string[] => ['a', 'b', 'c'].filter((topic) => group.isSubscribedTo(topic))
  expect(subscribed()).toEqual(['a', 'b'])
  expect(listed).toHaveBeenCalledTimes(1)
  group.replay(patternRecord('g', 'b', { ...FOUND, topics: ['c'] }))
  expect(subscribed()).toEqual(['a', 'c'])
  group.replay(patternTombstone('g', 'a'))
  expect(subscribed()).toEqual(['c'])
})

it.each([
  { what: 'its own', own: null },
  { what: 'the same', own: 'x' },
])(
  'a static member that takes the id of another, with $what expression, leaves none behind',
  async ({ own }) => {
    const groups = new GroupHarness()
    onTestFinished(() => groups.close())
    const replayed = vi.spyOn(ConsumerGroup.prototype, 'replay')
    onTestFinished(() => replayed.mockRestore())
    const join = { rebalanceTimeoutMs: 1000, topicPartitions: [], subscribedTopicNames: [] }
    const other = { ...join, subscribedTopicRegex: 'x' }
    for (const step of groups.heartbeatInSteps('g', 'b', 0, other)) await step
    const patterns = (): unknown => (replayed.mock.contexts[0] as ConsumerGroup).patterns.keys()
    await expect.poll(patterns, { timeout: 20_000 }).toEqual(['x'])
    groups.heartbeat('g', 'a', 0, { ...join, instanceId: 's', subscribedTopicRegex: own })
    groups.heartbeat('g', 'a', -2, { instanceId: 's' })
    groups.heartbeat('g', 'b', 0, { ...join, instanceId: 's', subscribedTopicRegex: '' })
    expect(patterns()).toEqual([])
  },
)
