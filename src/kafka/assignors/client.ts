/**
 * The range and round-robin assignors of the classic group protocol, and the types that they share
 * with the sticky assignors. In that protocol the group's leader, which is a client, computes the
 * assignment.
 */
import type { Assignment, GroupAssignment } from './assignment.ts'
import { assign } from './assignment.ts'

/** A member as the assignor of a classic group's leader sees it. */
export interface ClientMember {
  readonly memberId: string
  /** The `group.instance.id` of a static member; null for a dynamic one. */
  readonly instanceId: string | null
  readonly topics: readonly string[]
  /** The partitions that the member owns from its last assignment. */
  readonly owned: Assignment
  /** The generation in which the member got `owned`; −1 if it has none. */
  readonly generation: number
}

/** An assignor of the classic protocol, which runs in one of the clients. */
export type ClientAssignor = (
  members: readonly ClientMember[],
  /** The number of partitions of each existing topic. */
  partitionCounts: ReadonlyMap<string, number>,
) => GroupAssignment

/** Compares strings by their UTF-16 code units, as Java does. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

/**
 * Sorts static members first, by instance id, and then dynamic members by member id. Kafka:
 * AbstractPartitionAssignor.MemberInfo
 */
function sorted(members: readonly ClientMember[]): ClientMember[] {
  return [...members].sort((a, b) => {
    if (a.instanceId !== null && b.instanceId !== null) {
      return compareText(a.instanceId, b.instanceId)
    }
    if (a.instanceId !== null) return -1
    return b.instanceId === null ? compareText(a.memberId, b.memberId) : 1
  })
}

/**
 * Gives each subscriber of a topic a range of consecutive partitions. If they do not divide evenly,
 * the first subscribers get one more.
 *
 * Kafka: clients/consumer/RangeAssignor.java
 */
export const assignClientRanges: ClientAssignor = (members, partitionCounts) => {
  const targets = new Map(members.map(({ memberId }) => [memberId, new Map<string, number[]>()]))
  const inOrder = sorted(members)
  for (const [topic, count] of partitionCounts) {
    const subscribers = inOrder.filter(({ topics }) => topics.includes(topic))
    let next = 0
    subscribers.forEach(({ memberId }, i) => {
      const extra = Number(i < count % subscribers.length)
      const length = Math.floor(count / subscribers.length) + extra
      const start = next
      next += length
      if (length === 0) return
      targets.get(memberId)?.set(
        topic,
        Array.from({ length }, (_, partition) => start + partition),
      )
    })
  }
  return targets
}

/**
 * Deals out all partitions, sorted by topic, to the members in turn. A member that does not
 * subscribe to the topic is skipped.
 *
 * Kafka: clients/consumer/RoundRobinAssignor.java
 */
export const assignRoundRobin: ClientAssignor = (members, partitionCounts) => {
  const targets = new Map(members.map(({ memberId }) => [memberId, new Map<string, number[]>()]))
  const circle = sorted(members)
  const topics = new Set(members.flatMap((member) => member.topics))
  let next = 0
  for (const topic of [...topics].sort()) {
    for (let partition = 0; partition < (partitionCounts.get(topic) ?? 0); partition++) {
      while (circle[next]?.topics.includes(topic) !== true) next = (next + 1) % circle.length
      const target = targets.get(circle[next]?.memberId ?? '')
      if (target !== undefined) assign(target, topic, partition)
      next = (next + 1) % circle.length
    }
  }
  return targets
}
