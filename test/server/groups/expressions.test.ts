import { expect, it, onTestFinished, vi } from 'vitest'
import { TimelineMap } from '../../../src/bytes/java-order.ts'
import { ConsumerGroup } from '../../../src/server/groups/consumer/group.ts'
import { patternRecord, patternTombstone } from '../../../src/server/groups/consumer/records.ts'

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
