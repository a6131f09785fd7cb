import { hashMapOrder, javaStringHash } from '../../base/collections/java-order.ts'
import type { ClientMember } from './client.ts'

/**
 * A partition of a topic. A `StickyGroup` has one object for each partition, so they can be
 * compared by identity and used as keys.
 */
export interface StickyPartition {
  readonly topic: string
  readonly partition: number
}

/** The input of the sticky assignors: the members, and the partitions that they validly own. */
export interface StickyGroup {
  /** The members, in the order in which a Java `HashMap` would iterate over their ids. */
  readonly members: readonly ClientMember[]
  /** The partitions of each subscribed topic, by its name. */
  readonly partitions: ReadonlyMap<string, readonly StickyPartition[]>
  /**
   * The partitions that each member owns, by member id. If two members claim a partition, the one
   * with the later generation owns it.
   */
  readonly owned: ReadonlyMap<string, readonly StickyPartition[]>
  /**
   * The partitions that two members of the same generation claim. Neither of them owns such a
   * partition.
   */
  readonly disputed: ReadonlySet<StickyPartition>
}

/** The partitions that a sticky assignor gives to each member, by member id. */
export type StickyTargets = ReadonlyMap<string, readonly StickyPartition[]>

/**
 * Builds the input of a sticky assignor, and resolves conflicting claims. Kafka:
 * AbstractStickyAssignor.java, allSubscriptionsEqual
 */
export function stickyGroup(
  given: readonly ClientMember[],
  partitionCounts: ReadonlyMap<string, number>,
): StickyGroup {
  const byId = new Map(given.map((member) => [member.memberId, member]))
  const members = hashMapOrder([...byId.keys()], javaStringHash).flatMap((id) => byId.get(id) ?? [])
  const subscribed = new Set(members.flatMap(({ topics }) => topics))
  const partitions = new Map<string, StickyPartition[]>()
  for (const [topic, length] of partitionCounts) {
    if (!subscribed.has(topic) || length === 0) continue
    partitions.set(
      topic,
      Array.from({ length }, (_, partition) => ({ topic, partition })),
    )
  }
  const owned = new Map<string, StickyPartition[]>()
  const owners = new Map<StickyPartition, ClientMember>()
  const disputed = new Set<StickyPartition>()
  for (const member of members) {
    const own: StickyPartition[] = []
    owned.set(member.memberId, own)
    for (const [topic, numbers] of member.owned) {
      for (const number of numbers) {
        const partition = partitions.get(topic)?.[number]
        if (partition === undefined) continue
        const other = owners.get(partition)
        if (other !== undefined && other.generation > member.generation) continue
        if (other !== undefined) remove(owned.get(other.memberId), partition)
        if (other?.generation === member.generation) disputed.add(partition)
        else own.push(partition)
        owners.set(partition, member)
      }
    }
  }
  return { members, partitions, owned, disputed }
}

export function remove<T>(list: T[] | undefined, item: T): void {
  const at = list?.indexOf(item) ?? -1
  if (at >= 0) list?.splice(at, 1)
}
