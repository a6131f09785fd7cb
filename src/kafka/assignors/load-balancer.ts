/**
 * Picks the least and the most loaded subscribers of a topic in turn, while the uniform assignor
 * (kafka/assignors/uniform-heterogeneous.ts) moves partitions from the most to the least loaded. A member's load
 * is its number of partitions. Members of equal load take turns, before the range of candidates
 * grows to include the next load.
 *
 * `#members` is sorted by load, and then by index, at construction. The least loaded members are in
 * `[0, #leastEnd)` and the most loaded in `[#mostStart, #mostEnd)`. When a round over such a range
 * begins, all its members have one load, `#leastLoad` or `#mostLoad`.
 *
 * Kafka: UniformHeterogeneousAssignmentBuilder.java, MemberAssignmentBalancer
 */
export class LoadBalancer {
  readonly #members: Float64Array
  readonly #loads: readonly number[]
  #leastEnd = 0
  #leastLoad: number
  #nextLeast = 0
  #mostStart: number
  #mostEnd: number
  #mostLoad: number
  #nextMost: number

  /**
   * @param members The topic's subscribers, as indexes into `loads`. There must be at least one.
   *
   * @param loads The number of partitions of each member. The caller updates it as it moves
   * partitions.
   */
  constructor(members: readonly number[], loads: readonly number[]) {
    this.#loads = loads
    this.#members = byLoad(members, loads)
    const least = this.#loadAt(0)
    const most = this.#loadAt(members.length - 1)
    this.#leastLoad = least - 1
    this.#mostLoad = most + 1
    this.#mostStart = this.#mostEnd = members.length
    this.#nextMost = members.length - 1
  }

  #loadAt(index: number): number {
    return this.#loads[this.#members[index] ?? -1] ?? 0
  }

  get isBalanced(): boolean {
    return this.#mostLoad - this.#leastLoad <= 1
  }

  /** Returns the member that should get the next partition. */
  nextLeastLoaded(): number {
    if (this.#nextLeast >= this.#leastEnd) {
      this.#leastLoad++
      while (
        this.#leastEnd < this.#members.length &&
        this.#loadAt(this.#leastEnd) === this.#leastLoad
      ) {
        this.#leastEnd++
      }
      this.#nextLeast = 0
    }
    return this.#members[this.#nextLeast++] ?? -1
  }

  /**
   * Takes a partition from the most loaded members in turn, by calling `take`. A member for which
   * `take` returns undefined is not asked again.
   *
   * @returns The partition, or undefined if no member has one to give.
   */
  nextMostLoaded(take: (member: number) => number | undefined): number | undefined {
    for (;;) {
      if (this.#nextMost < this.#mostStart) this.#widen()
      const at = this.#nextMost
      const member = this.#members[at]
      if (member === undefined) return undefined
      this.#nextMost--
      const partition = take(member)
      if (partition !== undefined) return partition
      // The member has nothing to give, so it is swapped to the end of the range and excluded.
      const last = --this.#mostEnd
      this.#members[at] = this.#members[last] ?? member
      this.#members[last] = member
    }
  }

  /**
   * Begins the next round over the most loaded members, and extends their range to the members with
   * the next lower load.
   */
  #widen(): void {
    this.#mostLoad =
      this.#mostEnd <= this.#mostStart && this.#mostStart > 0
        ? this.#loadAt(this.#mostStart - 1)
        : this.#mostLoad - 1
    while (this.#mostStart > 0 && this.#loadAt(this.#mostStart - 1) === this.#mostLoad) {
      this.#mostStart--
    }
    this.#nextMost = this.#mostEnd - 1
  }
}

/**
 * Sorts members by load, and then by index. Both are packed into one number, because a typed array
 * sorts much faster without a comparison function.
 */
function byLoad(members: readonly number[], loads: readonly number[]): Float64Array {
  const sorted = new Float64Array(members.length)
  members.forEach((member, i) => {
    sorted[i] = (loads[member] ?? 0) * loads.length + member
  })
  sorted.sort()
  for (let i = 0; i < sorted.length; i++) sorted[i] = (sorted[i] ?? 0) % loads.length
  return sorted
}
