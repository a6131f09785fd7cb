/**
 * The partitions of one member, by topic. The key is the topic's id in a broker's assignor, and its
 * name in a client's. No topic has an empty list. Where an assignor depends on the order of topics
 * and partitions, it is the order in which Kafka's Java code iterates over them.
 */
export type Assignment = ReadonlyMap<string, readonly number[]>

export const NOTHING_ASSIGNED: Assignment = new Map()

/** A member as a broker's assignor sees it. */
export interface SubscribedMember {
  readonly memberId: string
  /** The `group.instance.id` of a static member; null for a dynamic one. */
  readonly instanceId: string | null
  /**
   * The existing topics that the member subscribes to, by name or through its regular expression.
   */
  readonly topics: readonly string[]
  /** The member's current target assignment. */
  readonly assigned: Assignment
}

/** The group that a broker's assignor divides topics among. */
export interface SubscribedGroup {
  readonly members: readonly SubscribedMember[]
  /** Whether all members subscribe to the same topics. */
  readonly isHomogeneous: boolean
  /** The number of partitions of each topic that some member subscribes to. */
  readonly partitionCounts: ReadonlyMap<string, number>
}

/**
 * The target assignment of each member, by member id. A member without an entry gets no partitions.
 */
export type GroupAssignment = ReadonlyMap<string, Assignment>

/** An assignor of KIP-848, which runs in the broker. */
export type ServerAssignor = (group: SubscribedGroup) => GroupAssignment

/**
 * An assignor's work as a generator. It yields regularly, so that the broker can serve other
 * requests meanwhile.
 */
export type AssignorSteps = Generator<void, GroupAssignment, void>

/** Runs an assignor's steps to their end without pausing. */
export function runAssignorSteps(steps: AssignorSteps): GroupAssignment {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

/** Adds a partition to an assignment that is being built. */
export function assign(assignment: Map<string, number[]>, topic: string, partition: number): void {
  const partitions = assignment.get(topic)
  if (partitions === undefined) assignment.set(topic, [partition])
  else partitions.push(partition)
}

/** Returns a deep, mutable copy of an assignment. */
export function copyAssignment(assignment: Assignment): Map<string, number[]> {
  return new Map(Array.from(assignment, ([topic, partitions]) => [topic, [...partitions]]))
}

export function isSameAssignment(a: Assignment, b: Assignment): boolean {
  if (a === b) return true
  if (a.size !== b.size) return false
  for (const [topic, partitions] of a) {
    const others = b.get(topic)
    if (others?.length !== partitions.length) return false
    if (partitions.every((partition, i) => partition === others[i])) continue
    const known = new Set(others)
    if (!partitions.every((partition) => known.has(partition))) return false
  }
  return true
}

/**
 * Returns a function that tests whether `assignment` has a partition. It caches a set for each
 * topic, for callers that ask about thousands of partitions.
 */
export function lookupIn(assignment: Assignment): (topic: string, partition: number) => boolean {
  const sets = new Map<string, ReadonlySet<number>>()
  return (topic, partition) => {
    const partitions = assignment.get(topic) ?? []
    if (partitions.length < 2) return partitions[0] === partition
    let set = sets.get(topic)
    if (set === undefined) sets.set(topic, (set = new Set(partitions)))
    return set.has(partition)
  }
}

export function countAssignedPartitions(assignment = NOTHING_ASSIGNED): number {
  let count = 0
  for (const { length } of assignment.values()) count += length
  return count
}
