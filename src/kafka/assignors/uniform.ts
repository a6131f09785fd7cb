import { hashSetOrder, javaUuidHash } from '../../base/collections/java-order.ts'
import {
  assign,
  copyAssignment,
  runAssignorSteps,
  type Assignment,
  type AssignorSteps,
  type GroupAssignment,
  type SubscribedGroup,
} from './assignment.ts'
import { assignHeterogeneous } from './uniform-heterogeneous.ts'

/**
 * The number of members that are handled between two yields, at which the broker serves other
 * requests.
 */
const MEMBERS_PER_STEP = 100
/**
 * The number of partitions between two yields. Counting members is not enough, because one may get
 * all partitions of a cluster.
 */
const PARTITIONS_PER_STEP = 5000

/**
 * The broker's uniform assignor (KIP-848). It makes the members' partition counts as even as their
 * subscriptions allow, and moves as few partitions as it can.
 *
 * Kafka: coordinator/group/assignor/UniformAssignor.java
 */
export function assignUniformly(group: SubscribedGroup): GroupAssignment {
  return runAssignorSteps(assignUniformlyInSteps(group))
}

export function* assignUniformlyInSteps(group: SubscribedGroup): AssignorSteps {
  if (group.members.length === 0) return new Map()
  return yield* group.isHomogeneous ? assignHomogeneous(group) : assignHeterogeneous(group)
}

/**
 * Assigns partitions to members that all subscribe to the same topics. Each member keeps its
 * partitions up to its quota, and is filled up from the pool of unassigned and surplus ones.
 *
 * Kafka: coordinator/group/assignor/UniformHomogeneousAssignmentBuilder.java
 */
function* assignHomogeneous({ members, partitionCounts }: SubscribedGroup): AssignorSteps {
  const topics = hashSetOrder(members[0]?.topics ?? [], javaUuidHash)
  if (topics.length === 0) return new Map()
  const subscribedTopics = new Set(topics)
  yield
  const isAssigned = yield* assignedPartitions(members)
  yield
  const pool: [topic: string, partition: number][] = []
  let total = 0
  for (const topic of topics) {
    const count = partitionCounts.get(topic) ?? 0
    for (let partition = 0; partition < count; partition++) {
      if (!isAssigned(topic, partition)) pool.push([topic, partition])
      if (++total % PARTITIONS_PER_STEP === 0) yield
    }
  }
  const minQuota = Math.floor(total / members.length)
  /** The number of members that may still get one partition more than `minQuota`. */
  let extra = total % members.length
  const targets = new Map<string, Assignment>()
  const unfilled: [target: Map<string, number[]>, quota: number][] = []
  for (const [i, { memberId, assigned }] of members.entries()) {
    if (i % MEMBERS_PER_STEP === 0) yield
    /**
     * A copy of `assigned`, which is made at the first change. Most members keep their partitions,
     * and need none.
     */
    let target: Map<string, number[]> | undefined
    let claimsExtra = extra > 0
    let quota = minQuota + Number(claimsExtra)
    for (const [topic, partitions] of assigned) {
      const isSubscribed = subscribedTopics.has(topic)
      const keptCount = isSubscribed ? Math.min(quota, partitions.length) : 0
      quota -= keptCount
      if (isSubscribed && keptCount === partitions.length) continue
      target ??= copyAssignment(assigned)
      if (keptCount === 0) target.delete(topic)
      else target.set(topic, partitions.slice(0, keptCount))
      if (!isSubscribed) continue
      for (const partition of partitions.slice(keptCount)) {
        if (pool.push([topic, partition]) % PARTITIONS_PER_STEP === 0) yield
      }
    }
    // This member is short of its quota. Leave the extra partition to a later member, which may own
    // enough already, if enough members remain.
    if (quota > 0 && claimsExtra && members.length - i > extra) {
      quota--
      claimsExtra = false
    }
    if (quota > 0) unfilled.push([(target ??= copyAssignment(assigned)), quota])
    if (claimsExtra) extra--
    targets.set(memberId, target ?? assigned)
  }
  yield
  let next = 0
  for (const [target, quota] of unfilled) {
    for (const [topic, partition] of pool.slice(next, next + quota)) {
      assign(target, topic, partition)
      if (++next % PARTITIONS_PER_STEP === 0) yield
    }
  }
  return targets
}

/** Returns a function that tests whether any member has a partition in its current assignment. */
function* assignedPartitions(
  members: SubscribedGroup['members'],
): Generator<void, (topic: string, partition: number) => boolean, void> {
  let count = 0
  const topics = new Map<string, Set<number>>()
  for (const { assigned } of members) {
    for (const [topic, partitions] of assigned) {
      let all = topics.get(topic)
      if (all === undefined) topics.set(topic, (all = new Set()))
      for (const partition of partitions) {
        all.add(partition)
        if (++count % PARTITIONS_PER_STEP === 0) yield
      }
    }
  }
  return (topic, partition) => topics.get(topic)?.has(partition) === true
}
