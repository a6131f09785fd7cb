import { compareText } from './client.ts'
import {
  remove,
  type StickyGroup,
  type StickyTargets,
  type TopicPartition,
} from './sticky-group.ts'

/**
 * The sticky assignor's algorithm for members that all subscribe to the same topics. Each member
 * keeps its partitions up to its quota, and the remaining ones are dealt out in turn.
 *
 * Kafka: clients/consumer/internals/AbstractStickyAssignor.java, ConstrainedAssignmentBuilder
 */
export function assignEvenly({ members, partitions, owned, disputed }: StickyGroup): {
  readonly targets: StickyTargets
  /**
   * The partitions that change their owner or are disputed. The cooperative assignor withholds them
   * until they are revoked.
   */
  readonly moving: ReadonlySet<TopicPartition>
} {
  const all = [...partitions.keys()].sort().flatMap((topic) => partitions.get(topic) ?? [])
  const least = Math.floor(all.length / members.length)
  const most = Math.ceil(all.length / members.length)
  /** The number of members that may still keep `maxQuota` partitions rather than `minQuota`. */
  let places = all.length % members.length
  const targets = new Map<string, TopicPartition[]>()
  const givenBack = new Map<TopicPartition, string>()
  const below: string[] = []
  let atLeast: string[] = []
  for (const { memberId } of members) {
    const own = (owned.get(memberId) ?? [])
      .filter((partition) => !disputed.has(partition))
      .sort((a, b) => a.partition - b.partition || compareText(a.topic, b.topic))
    let share = own.length
    if (own.length < least) {
      below.push(memberId)
    } else if (own.length >= most && places > 0) {
      places--
      if (places === 0) atLeast = []
      share = most
    } else {
      share = least
      if (places > 0) atLeast.push(memberId)
    }
    targets.set(memberId, own.slice(0, share))
    for (const partition of own.slice(share)) givenBack.set(partition, memberId)
  }
  below.sort()
  atLeast.sort()

  const assigned = new Set([...targets.values()].flat())
  const moving = new Set<TopicPartition>()
  let next = 0
  for (const partition of all.filter((each) => !assigned.has(each))) {
    if (next >= below.length) next = 0
    const memberId = below[next] ?? atLeast.shift()
    const target = targets.get(memberId ?? '')
    if (memberId === undefined || target === undefined) break
    target.push(partition)
    const before = givenBack.get(partition)
    if ((before !== undefined && before !== memberId) || disputed.has(partition)) {
      moving.add(partition)
    }
    if (target.length === least) {
      remove(below, memberId)
      atLeast.push(memberId)
    } else if (below.length > 0) {
      next++
    }
  }
  return { targets, moving }
}
