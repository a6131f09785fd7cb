import { expect, it, onTestFinished } from 'vitest'
import { NOTHING_ASSIGNED } from '../../../src/kafka/assignors/assignment.ts'
import { assignUniformlyInSteps } from '../../../src/kafka/assignors/uniform.ts'
import { hashSetOrder, javaIntegerHash } from '../../../src/base/collections/java-order.ts'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { newMember } from '../../../src/server/groups/consumer/member.ts'
import { reconcile } from '../../../src/server/groups/consumer/reconciliation.ts'
import { inJavaOrder } from '../../../src/server/groups/consumer/records.ts'
import { JOINING, TOPIC } from '../../support/server/classic-pair.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'

const TOPICS = Array.from({ length: 10 }, () => randomUuid())
const PARTITIONS = Array.from({ length: 10_000 }, (_, i) => i)

it('the uniform assignor gives one member 100,000 partitions in steps', () => {
  const steps = assignUniformlyInSteps({
    members: [{ memberId: 'm', instanceId: null, topics: TOPICS, assigned: NOTHING_ASSIGNED }],
    isHomogeneous: true,
    partitionCounts: new Map(TOPICS.map((topicId) => [topicId, PARTITIONS.length])),
  })
  expect([...steps].length).toBeGreaterThanOrEqual(40)
})

it('a member takes wide topics with steps for each, and their order is found once', () => {
  const target = new Map(TOPICS.map((topicId) => [topicId, PARTITIONS.toReversed()]))
  const steps = reconcile(newMember('m'), { target, epoch: 1, isOwned: () => false, owned: [] })
  let count = 0
  let step = steps.next()
  for (; step.done !== true; step = steps.next()) count++
  expect(count).toBeGreaterThanOrEqual(3 * TOPICS.length)
  const { assigned } = step.value
  expect(assigned.size).toBe(TOPICS.length)
  for (const [topicId, partitions] of inJavaOrder(assigned)) {
    expect(partitions).toBe(assigned.get(topicId))
    expect(partitions).toEqual(hashSetOrder(PARTITIONS, javaIntegerHash))
  }
})

it('a group is wide before it has got its many partitions', () => {
  const groups = new GroupHarness()
  onTestFinished(() => groups.close())
  const { coordinator } = groups
  groups.heartbeat('g', 'm', 0, JOINING)
  expect(coordinator.isLarge('g')).toBe(false)
  groups.createTopic(TOPIC, randomUuid(), 1000)
  expect([
    coordinator.isLarge('g'),
    coordinator.isLarge('new'),
    coordinator.isLarge('new', [TOPIC]),
  ]).toEqual([true, false, true])
})
