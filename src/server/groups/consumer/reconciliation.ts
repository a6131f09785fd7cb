import { lookupIn, NOTHING_ASSIGNED, type Assignment } from '../../../assignors/assignment.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import { isReconciled } from './group.ts'
import { MEMBER_STATES, type ConsumerMember } from './member.ts'
import { GroupRefusal } from './refusal.ts'
import { inJavaOrder, prepareJavaOrder } from './records.ts'

const PARTITIONS_PER_STEP = 10_000
/** A topic counts like so many partitions. */
const TOPIC_WORK = 50

/** Where a member should get to, and what it can get now. */
export interface Goal {
  readonly target: Assignment
  /** The epoch that the target belongs to. */
  readonly epoch: number
  /** Some member has the partition, or is giving it back. */
  readonly isHeld: (topicId: string, partition: number) => boolean
  /** What the member says that it has; null if it did not say. */
  readonly owned:
    | readonly { readonly topicId: string; readonly partitions: readonly number[] }[]
    | null
}

/**
 * Takes a member one step nearer to its target: first it gives back what is no longer its own, then it gets what nobody else
 * holds. No partition is ever with two members, and no member waits for a group to come to a stop.
 *
 * Kafka: modern/consumer/CurrentAssignmentBuilder.java
 * @returns the same object if nothing changes
 */
export function* reconcile(member: ConsumerMember, goal: Goal): Steps<ConsumerMember> {
  if (isReconciled(member, goal.epoch)) return member
  switch (member.state) {
    case MEMBER_STATES.stable:
    case MEMBER_STATES.unreleased:
      return yield* step(member, member.epoch, goal)
    case MEMBER_STATES.unrevoked:
      return ownsAnyOf(member.revoking, goal.owned)
        ? member
        : yield* step(member, member.epoch + 1, goal)
    default:
      if (goal.owned === null || goal.owned.length > 0) {
        throw new GroupRefusal(
          'FENCED_MEMBER_EPOCH',
          'The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin.',
        )
      }
      return yield* step(member, goal.epoch, goal)
  }
}

function* step(member: ConsumerMember, epoch: number, goal: Goal): Steps<ConsumerMember> {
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
  const next = new Map(kept)
  for (const [topicId, partitions] of goal.target) {
    const keep = next.get(topicId) ?? []
    const known = new Set(keep)
    const wanted = partitions.filter((partition) => !known.has(partition))
    const free = wanted.filter((partition) => !goal.isHeld(topicId, partition))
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

/** Who does not say what it has may have anything. */
function ownsAnyOf(assignment: Assignment, owned: Goal['owned']): boolean {
  if (owned === null) return true
  const has = lookupIn(assignment)
  return owned.some(({ topicId, partitions }) => partitions.some((each) => has(topicId, each)))
}
