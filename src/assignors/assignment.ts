/**
 * Partitions by topic. On a broker a topic is its id, for a client its name. No topic is without partitions. The order of
 * topics and partitions is that in which Java lists them, where an assignor depends on it.
 */
export type Assignment = ReadonlyMap<string, readonly number[]>

export const NOTHING_ASSIGNED: Assignment = new Map()

/** A member as a broker's assignor sees it. */
export interface SubscribedMember {
  readonly memberId: string
  /** Of a static member, else null. */
  readonly instanceId: string | null
  /** Topics that exist, by names and by its regular expression. */
  readonly topics: readonly string[]
  /** Its target until now. */
  readonly assigned: Assignment
}

/** The group that a broker's assignor divides topics among. */
export interface SubscribedGroup {
  readonly members: readonly SubscribedMember[]
  /** All members subscribe to the same topics. */
  readonly isHomogeneous: boolean
  /** Of each topic that a member subscribes to. */
  readonly partitionCounts: ReadonlyMap<string, number>
}

/** Targets by member id; a member that is not in it gets nothing. */
export type GroupAssignment = ReadonlyMap<string, Assignment>

/** An assignor of KIP-848, which runs in the broker. */
export type ServerAssignor = (group: SubscribedGroup) => GroupAssignment

/** The work of such an assignor, with pauses in which a broker serves others. */
export type AssignorSteps = Generator<void, GroupAssignment, void>

export function withoutPauses(steps: AssignorSteps): GroupAssignment {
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

/** A copy that can be changed. */
export function copyOf(assignment: Assignment): Map<string, number[]> {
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

/** Whether an assignment has a partition, for who asks about thousands. */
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

export function partitionCountOf(assignment = NOTHING_ASSIGNED): number {
  let count = 0
  for (const { length } of assignment.values()) count += length
  return count
}
