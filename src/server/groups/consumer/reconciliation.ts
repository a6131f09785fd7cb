import { lookupIn, NOTHING_ASSIGNED, type Assignment } from '../../../kafka/assignors/assignment.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import { isReconciled } from './modern-group.ts'
import { MEMBER_STATES, type ConsumerMember } from './member.ts'
import { GroupRefusal } from './refusal.ts'
import { inJavaOrder, prepareJavaOrder } from './records.ts'

const PARTITIONS_PER_STEP = 10_000
/** The number of partitions that take as long to process as one topic. */
const TOPIC_WORK = 50

/** The target assignment of a member, and the facts that decide how close it can get at present. */
export interface ReconciliationGoal {
  readonly target: Assignment
  /** The epoch that the target belongs to. */
  readonly epoch: number
  /** Whether any member owns the partition or is still revoking it. */
  readonly isOwned: (topicId: string, partition: number) => boolean
  /** The partitions that the member reports as its own, or null if its heartbeat omits them. */
  readonly owned:
    | readonly { readonly topicId: string; readonly partitions: readonly number[] }[]
    | null
}

/**
 * Moves a member of a consumer group towards its target assignment. The member first revokes the
 * partitions that are not in its target, and then gets those that no other member owns. No
 * partition ever has two owners, and the group never has to stop as a whole.
 *
 * Kafka: modern/consumer/CurrentAssignmentBuilder.java
 * @returns the member's next state, which is the same object if nothing changes
 */
export function* reconcile(
  member: ConsumerMember,
  goal: ReconciliationGoal,
): Steps<ConsumerMember> {
  if (isReconciled(member, goal.epoch)) return member
  switch (member.state) {
    case MEMBER_STATES.stable:
    case MEMBER_STATES.unreleased:
      return yield* computeNextAssignment(member, member.epoch, goal)
    case MEMBER_STATES.unrevoked:
      return ownsAnyOf(member.revoking, goal.owned)
        ? member
        : yield* computeNextAssignment(member, member.epoch + 1, goal)
    default:
      // A newer Kafka wrote this state. The member can start afresh only if it reports no
      // partitions.
      if (goal.owned === null || goal.owned.length > 0) {
        throw new GroupRefusal(
          'FENCED_MEMBER_EPOCH',
          'The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin.',
        )
      }
      return yield* computeNextAssignment(member, goal.epoch, goal)
  }
}

/**
 * Computes the member's next assignment. `epoch` is its epoch if it must revoke partitions first,
 * and otherwise it moves to the target's epoch.
 */
function* computeNextAssignment(
  member: ConsumerMember,
  epoch: number,
  goal: ReconciliationGoal,
): Steps<ConsumerMember> {
  yield
  const kept: [string, number[]][] = []
  const surplus: [string, number[]][] = []
  let isWaiting = false
  let work = 0
  const isPauseDue = (count: number): boolean => {
    work += TOPIC_WORK + count
    if (work < PARTITIONS_PER_STEP) return false
    work = 0
    return true
  }
  for (const topicId of new Set([...goal.target.keys(), ...member.assigned.keys()])) {
    const target = new Set(goal.target.get(topicId))
    const assigned = member.assigned.get(topicId) ?? []
    const keep = assigned.filter((partition) => target.has(partition))
    const give = assigned.filter((partition) => !target.has(partition))
    if (keep.length > 0) kept.push([topicId, keep])
    if (give.length > 0) surplus.push([topicId, give])
    if (isPauseDue(target.size + assigned.length)) yield
  }
  yield* prepareJavaOrder(new Map(surplus))
  yield
  const revoking = inJavaOrder(new Map(surplus))
  // The member gets nothing new while it still owns partitions that it must revoke.
  if (revoking.size > 0 && ownsAnyOf(revoking, goal.owned)) {
    yield* prepareJavaOrder(new Map(kept))
    return {
      ...member,
      state: MEMBER_STATES.unrevoked,
      epoch,
      previousEpoch: member.epoch,
      assigned: inJavaOrder(new Map(kept)),
      revoking,
    }
  }
  // Add the partitions of the target that no member owns, and wait for the others.
  const next = new Map(kept)
  for (const [topicId, partitions] of goal.target) {
    const keep = next.get(topicId) ?? []
    const known = new Set(keep)
    const wanted = partitions.filter((partition) => !known.has(partition))
    const free = wanted.filter((partition) => !goal.isOwned(topicId, partition))
    if (free.length < wanted.length) isWaiting = true
    if (free.length > 0) next.set(topicId, [...keep, ...free])
    if (isPauseDue(partitions.length)) yield
  }
  yield* prepareJavaOrder(next)
  yield
  return {
    ...member,
    state: isWaiting ? MEMBER_STATES.unreleased : MEMBER_STATES.stable,
    epoch: goal.epoch,
    previousEpoch: member.epoch,
    assigned: inJavaOrder(next),
    revoking: NOTHING_ASSIGNED,
  }
}

/**
 * Whether the member owns a partition of `assignment`. A member that does not report its partitions
 * is assumed to.
 */
function ownsAnyOf(assignment: Assignment, owned: ReconciliationGoal['owned']): boolean {
  if (owned === null) return true
  const has = lookupIn(assignment)
  return owned.some(({ topicId, partitions }) => partitions.some((each) => has(topicId, each)))
}
