/**
 * The assignor of share groups, which Kafka calls `simple`. With M members and P partitions, every
 * partition gets ⌈M / P⌉ members, and the members' partition counts differ by at most one. A member
 * keeps its partitions as far as that allows. If the members' subscriptions differ, this holds for
 * each topic and its subscribers.
 *
 * Kafka: coordinator/group/assignor/SimpleAssignor.java
 */
import {
  assign,
  type Assignment,
  type AssignorSteps,
  type SubscribedGroup,
  type SubscribedMember,
} from './assignment.ts'

const PARTITIONS_PER_STEP = 2000

/** A partition that is being assigned. */
interface OpenPartition {
  readonly topic: string
  readonly partition: number
  /** The number of members that the partition still lacks. */
  lacking: number
}

/** A member that is being given partitions. */
interface Receiver {
  readonly member: SubscribedMember
  readonly partitions: Set<OpenPartition>
}

/** @param assignable the partitions that may be assigned, by topic */
export function* assignSimplyInSteps(
  { members, isHomogeneous }: SubscribedGroup,
  assignable: Assignment,
): AssignorSteps {
  const targets = new Map(members.map(({ memberId }) => [memberId, new Map<string, number[]>()]))
  if (isHomogeneous) {
    yield* divide(members, members[0]?.topics ?? [], assignable, targets)
    return targets
  }
  const subscribers = new Map<string, SubscribedMember[]>()
  for (const member of members) {
    for (const topic of member.topics) {
      if (subscribers.get(topic)?.push(member) === undefined) subscribers.set(topic, [member])
    }
    yield
  }
  for (const [topic, some] of subscribers) yield* divide(some, [topic], assignable, targets)
  return targets
}

/** Divides the partitions of topics among members that all subscribe to them. */
function* divide(
  members: readonly SubscribedMember[],
  topics: readonly string[],
  assignable: Assignment,
  targets: ReadonlyMap<string, Map<string, number[]>>,
): Generator<void, void, void> {
  const count = topics.reduce((sum, topic) => sum + (assignable.get(topic)?.length ?? 0), 0)
  if (count === 0) return
  const sharing = Math.ceil(members.length / count)
  const quota = Math.floor((sharing * count) / members.length)
  /** The number of members that are still to get one partition more than `quota`. */
  let extras = (sharing * count) % members.length
  let work = 0
  const byTopic = new Map<string, Map<number, OpenPartition>>()
  for (const topic of topics) {
    const open = new Map<number, OpenPartition>()
    for (const partition of assignable.get(topic) ?? []) {
      open.set(partition, { topic, partition, lacking: sharing })
      if (++work % PARTITIONS_PER_STEP === 0) yield
    }
    byTopic.set(topic, open)
  }
  /** Gives a partition to a member if both have room for the other. */
  const offer = ({ member, partitions }: Receiver, open: OpenPartition, limit: number): void => {
    if (open.lacking === 0 || partitions.size >= limit || partitions.has(open)) return
    if (partitions.size === quota) {
      if (extras === 0) return
      extras--
    }
    open.lacking--
    partitions.add(open)
    assign(targets.get(member.memberId) ?? new Map<string, number[]>(), open.topic, open.partition)
  }
  const receivers = members.map((member): Receiver => ({ member, partitions: new Set() }))
  for (const limit of [quota, quota + 1]) {
    for (const receiver of receivers) {
      const { assigned } = receiver.member
      for (const topic of topics.length === 1 ? topics : assigned.keys()) {
        for (const partition of assigned.get(topic) ?? []) {
          const open = byTopic.get(topic)?.get(partition)
          if (open !== undefined) offer(receiver, open, limit)
          if (++work % PARTITIONS_PER_STEP === 0) yield
        }
      }
    }
  }
  // The members take turns, so that the partitions of one topic go to different members.
  for (const limit of [quota, quota + 1]) {
    const waiting = new Set(receivers.filter(({ partitions }) => partitions.size < limit))
    for (const open of byTopic.values().flatMap((partitions) => partitions.values())) {
      for (const receiver of waiting) {
        if (open.lacking === 0) break
        if (receiver.partitions.has(open)) continue
        offer(receiver, open, limit)
        waiting.delete(receiver)
        if (receiver.partitions.size < limit) waiting.add(receiver)
      }
      if (++work % PARTITIONS_PER_STEP === 0) yield
    }
  }
}
