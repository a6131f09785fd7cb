import { hashMapOrder, javaStringHash } from '../base/collections/java-order.ts'
import type { ClientMember } from './client.ts'

/** A partition of a topic; there is one object for each. */
export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** What a sticky assignor begins with. */
export interface StickyGroup {
  /** In the order of a Java `HashMap`. */
  readonly members: readonly ClientMember[]
  /** By topic. */
  readonly partitions: ReadonlyMap<string, readonly TopicPartition[]>
  /** What members have, by member id; of two that claim a partition the one of the later generation has it. */
  readonly owned: ReadonlyMap<string, readonly TopicPartition[]>
  /** Claimed by two members of one generation, so nobody has it. */
  readonly disputed: ReadonlySet<TopicPartition>
}

/** By member id. */
export type StickyTargets = ReadonlyMap<string, readonly TopicPartition[]>

/** Kafka: AbstractStickyAssignor.java, allSubscriptionsEqual */
export function stickyGroup(
  given: readonly ClientMember[],
  partitionCounts: ReadonlyMap<string, number>,
): StickyGroup {
  const byId = new Map(given.map((member) => [member.memberId, member]))
  const members = hashMapOrder([...byId.keys()], javaStringHash).flatMap((id) => byId.get(id) ?? [])
  const subscribed = new Set(members.flatMap(({ topics }) => topics))
  const partitions = new Map<string, TopicPartition[]>()
  for (const [topic, length] of partitionCounts) {
    if (!subscribed.has(topic) || length === 0) continue
    partitions.set(
      topic,
      Array.from({ length }, (_, partition) => ({ topic, partition })),
    )
  }
  const owned = new Map<string, TopicPartition[]>()
  const owners = new Map<TopicPartition, ClientMember>()
  const disputed = new Set<TopicPartition>()
  for (const member of members) {
    const own: TopicPartition[] = []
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
