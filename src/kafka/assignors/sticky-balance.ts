import { hashMapOrder, javaStringHash } from '../../base/collections/java-order.ts'
import { compareText } from './client.ts'
import {
  remove,
  type StickyGroup,
  type StickyTargets,
  type StickyPartition,
} from './sticky-group.ts'

/** The move of a partition between two members, which are given by their ids. */
interface Move {
  readonly from: string
  readonly to: string
}

/**
 * The sticky assignor's algorithm for members that subscribe to different topics. Each unowned
 * partition goes to the least loaded subscriber of its topic, where a member's load is its number
 * of partitions. Partitions then move for as long as that evens out the loads. The moves are undone
 * if they have not improved the balance, unless this is the group's first assignment.
 *
 * Kafka: clients/consumer/internals/AbstractStickyAssignor.java, GeneralAssignmentBuilder
 */
export class StickyBalance {
  readonly #group: StickyGroup
  readonly #topics: ReadonlyMap<string, ReadonlySet<string>>
  /** The ids of each topic's subscribers, in the order of the group's members. */
  readonly #subscribers: ReadonlyMap<string, readonly string[]>
  #targets = new Map<string, StickyPartition[]>()
  #owners = new Map<StickyPartition, string>()
  /**
   * The members that take part in balancing. A member that can neither gain nor lose a partition is
   * removed.
   */
  readonly #active = new Set<string>()
  /** The net move of each partition in this run, from its first owner to its present one. */
  readonly #moves = new Map<StickyPartition, Move>()

  constructor(group: StickyGroup) {
    const { members, partitions } = group
    this.#group = group
    this.#topics = new Map(
      members.map(({ memberId, topics }) => [
        memberId,
        new Set(topics.filter((topic) => partitions.has(topic))),
      ]),
    )
    this.#subscribers = new Map(
      Array.from(partitions.keys(), (topic) => [
        topic,
        members.filter(({ topics }) => topics.includes(topic)).map(({ memberId }) => memberId),
      ]),
    )
  }

  run(): StickyTargets {
    const { members, partitions, owned } = this.#group
    let mustRevoke = false
    for (const { memberId } of members) {
      const own = owned.get(memberId) ?? []
      const kept = own.filter(({ topic }) => this.#isSubscribed(memberId, topic))
      if (kept.length < own.length) mustRevoke = true
      for (const partition of own) this.#owners.set(partition, memberId)
      this.#targets.set(memberId, kept)
      this.#active.add(memberId)
    }
    // The topics with the fewest subscribers are assigned first.
    const topics = [...partitions.keys()].sort(
      (a, b) => this.#subscribersOf(a).length - this.#subscribersOf(b).length || compareText(a, b),
    )
    const all = topics.flatMap((topic) => partitions.get(topic) ?? [])
    const assigned = new Set([...this.#targets.values()].flat())
    const free = all.filter((partition) => !assigned.has(partition))
    const isFirstAssignment = this.#loadOf(this.#byLoad().at(-1) ?? '') === 0
    for (const partition of free) this.#assign(partition)

    const canMove = ({ topic }: StickyPartition): boolean => this.#subscribersOf(topic).length >= 2
    const fixed = members.filter(({ memberId }) => !this.#takesPart(memberId, canMove))
    for (const { memberId } of fixed) this.#active.delete(memberId)
    const before = { targets: copy(this.#targets), owners: new Map(this.#owners) }
    const scoreBefore = this.#score()
    const previous = this.#previousOwners()
    // If no member has to give up a partition, the group is first balanced by moving only the
    // partitions that had no owner.
    if (!mustRevoke) this.#reassign(free.filter(canMove), previous)
    const isChanged = this.#reassign(all.filter(canMove), previous)
    if (!isFirstAssignment && isChanged && this.#score() >= scoreBefore) {
      this.#targets = before.targets
      this.#owners = before.owners
    }
    return this.#targets
  }

  #isSubscribed(memberId: string, topic: string): boolean {
    return this.#topics.get(memberId)?.has(topic) === true
  }

  #subscribersOf(topic: string): readonly string[] {
    return this.#subscribers.get(topic) ?? []
  }

  #loadOf(memberId: string): number {
    return this.#targets.get(memberId)?.length ?? 0
  }

  /** Returns the active members, the least loaded first. */
  #byLoad(): string[] {
    return [...this.#active].sort((a, b) => this.#loadOf(a) - this.#loadOf(b) || compareText(a, b))
  }

  #leastLoaded(topic: string): string | undefined {
    return this.#byLoad().find((memberId) => this.#isSubscribed(memberId, topic))
  }

  #assign(partition: StickyPartition): void {
    const memberId = this.#leastLoaded(partition.topic)
    if (memberId === undefined) return
    this.#targets.get(memberId)?.push(partition)
    this.#owners.set(partition, memberId)
  }

  /** Whether the member can get more partitions, or has one that can move to another member. */
  #takesPart(memberId: string, canMove: (partition: StickyPartition) => boolean): boolean {
    const own = this.#targets.get(memberId) ?? []
    return own.length < this.#maxPartitionsOf(memberId) || own.some(canMove)
  }

  /** Returns the most partitions that the member could have: all partitions of its topics. */
  #maxPartitionsOf(memberId: string): number {
    let most = 0
    for (const topic of this.#topics.get(memberId) ?? []) {
      most += this.#group.partitions.get(topic)?.length ?? 0
    }
    return most
  }

  /**
   * Finds the partitions that are claimed by members of a generation before the newest, and returns
   * the most recent such claimant of each.
   */
  #previousOwners(): ReadonlyMap<StickyPartition, string> {
    const { members, partitions } = this.#group
    const newest = Math.max(...members.map(({ generation }) => generation))
    const found = new Map<StickyPartition, { memberId: string; generation: number }>()
    for (const { memberId, generation, owned } of members) {
      if (generation >= newest) continue
      for (const [topic, numbers] of owned) {
        for (const number of numbers) {
          const partition = partitions.get(topic)?.[number]
          if (partition === undefined) continue
          const other = found.get(partition)
          if (other === undefined || generation > other.generation) {
            found.set(partition, { memberId, generation })
          }
        }
      }
    }
    return new Map(Array.from(found, ([partition, { memberId }]) => [partition, memberId]))
  }

  /**
   * Returns the sum of the load differences over all pairs of active members. A lower score is a
   * better balance.
   */
  #score(): number {
    const loads = Array.from(this.#active, (memberId) => this.#loadOf(memberId))
    let score = 0
    for (const [i, load] of loads.entries()) {
      for (const other of loads.slice(i + 1)) score += Math.abs(load - other)
    }
    return score
  }

  /**
   * Whether the loads differ by at most one, or no member could take a partition of its topics from
   * a member that has at least two more.
   */
  #isBalanced(): boolean {
    const order = this.#byLoad()
    if (this.#loadOf(order[0] ?? '') >= this.#loadOf(order.at(-1) ?? '') - 1) return true
    return order.every((memberId) => {
      const size = this.#loadOf(memberId)
      if (size === this.#maxPartitionsOf(memberId)) return true
      const own = new Set(this.#targets.get(memberId))
      for (const topic of this.#topics.get(memberId) ?? []) {
        for (const partition of this.#group.partitions.get(topic) ?? []) {
          const owner = this.#owners.get(partition) ?? ''
          if (!own.has(partition) && size + 1 < this.#loadOf(owner)) return false
        }
      }
      return true
    })
  }

  /**
   * Moves partitions to less loaded members until the group is balanced or no move helps. Returns
   * whether any has moved.
   */
  #reassign(
    partitions: readonly StickyPartition[],
    previous: ReadonlyMap<StickyPartition, string>,
  ): boolean {
    let isChanged = false
    for (let isMoving = true; isMoving;) {
      isMoving = false
      for (const partition of partitions) {
        if (this.#isBalanced()) break
        const to = this.#betterOwner(partition, previous.get(partition))
        if (to === undefined) continue
        this.#move(partition, to)
        isMoving = isChanged = true
      }
    }
    return isChanged
  }

  /**
   * Returns the member to which a partition should move, or undefined if no subscriber has at least
   * two partitions fewer than its owner. The `previous` owner is preferred.
   */
  #betterOwner(partition: StickyPartition, previous: string | undefined): string | undefined {
    const load = this.#loadOf(this.#owners.get(partition) ?? '')
    if (previous !== undefined && load > this.#loadOf(previous) + 1) return previous
    const isBetter = (memberId: string): boolean => load > this.#loadOf(memberId) + 1
    return this.#subscribersOf(partition.topic).some(isBetter)
      ? this.#leastLoaded(partition.topic)
      : undefined
  }

  /**
   * Moves `wanted` to the member `to`. If a partition of the same topic has moved the opposite way
   * before, that one moves back instead, so that both stay with their original owners.
   */
  #move(wanted: StickyPartition, to: string): void {
    const owner = this.#owners.get(wanted) ?? ''
    const partition = this.#findOppositeMove(wanted, { from: owner, to }) ?? wanted
    const from = this.#owners.get(partition) ?? ''
    const before = this.#moves.get(partition)
    this.#moves.delete(partition)
    const origin = before?.from ?? from
    if (origin !== to) this.#moves.set(partition, { from: origin, to })
    remove(this.#targets.get(from), partition)
    this.#targets.get(to)?.push(partition)
    this.#owners.set(partition, to)
  }

  #findOppositeMove(wanted: StickyPartition, { from, to }: Move): StickyPartition | undefined {
    const origin = this.#moves.get(wanted)?.from ?? from
    const candidates = [...this.#moves]
      .filter(
        ([{ topic }, move]) => topic === wanted.topic && move.from === to && move.to === origin,
      )
      .map(([partition]) => partition)
    return hashMapOrder(candidates, hashOf)[0]
  }
}

/** Returns Java's `hashCode` of a partition. Kafka: common/TopicPartition.java */
function hashOf({ topic, partition }: StickyPartition): number {
  return (Math.imul(31, 31 + partition) + javaStringHash(topic)) | 0
}

function copy(targets: ReadonlyMap<string, StickyPartition[]>): Map<string, StickyPartition[]> {
  return new Map(Array.from(targets, ([memberId, partitions]) => [memberId, [...partitions]]))
}
