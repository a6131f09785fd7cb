import { compareText } from './client.ts'
import {
  remove,
  type StickyGroup,
  type StickyTargets,
  type StickyPartition,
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
  readonly moving: ReadonlySet<StickyPartition>
} {
  const all = [...partitions.keys()].sort().flatMap((topic) => partitions.get(topic) ?? [])
  const minQuota = Math.floor(all.length / members.length)
  const maxQuota = Math.ceil(all.length / members.length)
  /** The number of members that may still keep `maxQuota` partitions rather than `minQuota`. */
  let extraSlots = all.length % members.length
  const targets = new Map<string, StickyPartition[]>()
  const revokedFrom = new Map<StickyPartition, string>()
  const belowMinQuota: string[] = []
  /** The members that have exactly `minQuota` partitions, and may get one more. */
  let atMinQuota: string[] = []
  for (const { memberId } of members) {
    const own = (owned.get(memberId) ?? [])
      .filter((partition) => !disputed.has(partition))
      .sort((a, b) => a.partition - b.partition || compareText(a.topic, b.topic))
    let share = own.length
    if (own.length < minQuota) {
      belowMinQuota.push(memberId)
    } else if (own.length >= maxQuota && extraSlots > 0) {
      extraSlots--
      if (extraSlots === 0) atMinQuota = []
      share = maxQuota
    } else {
      share = minQuota
      if (extraSlots > 0) atMinQuota.push(memberId)
    }
    targets.set(memberId, own.slice(0, share))
    for (const partition of own.slice(share)) revokedFrom.set(partition, memberId)
  }
  belowMinQuota.sort()
  atMinQuota.sort()

  const assigned = new Set([...targets.values()].flat())
  const moving = new Set<StickyPartition>()
  let next = 0
  for (const partition of all.filter((each) => !assigned.has(each))) {
    if (next >= belowMinQuota.length) next = 0
    // The members below the minimum are served in turn. After that, each member at the minimum gets
    // at most one more.
    const memberId = belowMinQuota[next] ?? atMinQuota.shift()
    const target = targets.get(memberId ?? '')
    if (memberId === undefined || target === undefined) break
    target.push(partition)
    const before = revokedFrom.get(partition)
    if ((before !== undefined && before !== memberId) || disputed.has(partition)) {
      moving.add(partition)
    }
    if (target.length === minQuota) {
      remove(belowMinQuota, memberId)
      atMinQuota.push(memberId)
    } else if (belowMinQuota.length > 0) {
      next++
    }
  }
  return { targets, moving }
}
