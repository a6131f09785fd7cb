import { assign, type GroupAssignment } from './assignment.ts'
import { compareText, type ClientAssignor, type ClientMember } from './client.ts'
import { assignEvenly } from './sticky-even.ts'
import { StickyBalance } from './sticky-balance.ts'
import { stickyGroup, type StickyTargets, type StickyPartition } from './sticky-group.ts'

/**
 * The sticky assignor of the classic group protocol. It makes the members' partition counts as even
 * as their subscriptions allow, and moves as few partitions as it can.
 *
 * Kafka: clients/consumer/StickyAssignor.java, internals/AbstractStickyAssignor.java
 */
export const assignSticky: ClientAssignor = (members, partitionCounts) => {
  const group = stickyGroup(members, partitionCounts)
  return toGroupAssignment(
    haveEqualTopics(group.members) ? assignEvenly(group).targets : new StickyBalance(group).run(),
  )
}

/**
 * Assigns as {@link assignSticky} does, but leaves a partition that changes its owner unassigned at
 * first. The old owner revokes it, and a second rebalance assigns it.
 *
 * Kafka: clients/consumer/CooperativeStickyAssignor.java
 */
export const assignCooperatively: ClientAssignor = (members, partitionCounts) => {
  const group = stickyGroup(members, partitionCounts)
  if (haveEqualTopics(group.members)) {
    const { targets, moving } = assignEvenly(group)
    return toGroupAssignment(targets, (partition) => !moving.has(partition))
  }
  const targets = new StickyBalance(group).run()
  const claimed = new Map(members.map(({ memberId, owned }) => [memberId, owned]))
  const isOwned = (memberId: string, { topic, partition }: StickyPartition): boolean =>
    claimed.get(memberId)?.get(topic)?.includes(partition) === true
  const owners = new Map([...targets].flatMap(([id, all]) => all.map((each) => [each, id])))
  const isRevoked = (each: StickyPartition): boolean =>
    members.some(({ memberId }) => isOwned(memberId, each) && owners.get(each) !== memberId)
  // A partition is withheld from its new owner while another member still claims it.
  return toGroupAssignment(targets, (each, memberId) => isOwned(memberId, each) || !isRevoked(each))
}

/**
 * Whether all members subscribe to the same topics. Members without topics before the first that
 * has some are ignored.
 */
function haveEqualTopics(members: readonly ClientMember[]): boolean {
  const subscribed = new Set(members.find(({ topics }) => topics.length > 0)?.topics)
  const first = members.findIndex(({ topics }) => topics.length > 0)
  return members.every(
    ({ topics }, i) =>
      i < first ||
      (topics.length === subscribed.size && topics.every((each) => subscribed.has(each))),
  )
}

function toGroupAssignment(
  targets: StickyTargets,
  isKept: (partition: StickyPartition, memberId: string) => boolean = () => true,
): GroupAssignment {
  return new Map(
    Array.from(targets, ([memberId, partitions]) => {
      const assignment = new Map<string, number[]>()
      const kept = partitions.filter((each) => isKept(each, memberId))
      kept.sort((a, b) => compareText(a.topic, b.topic) || a.partition - b.partition)
      for (const { topic, partition } of kept) assign(assignment, topic, partition)
      return [memberId, assignment]
    }),
  )
}
