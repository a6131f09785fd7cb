import type { ClassicGroup } from './classic-group.ts'
import type { ConsumerGroup } from './consumer/group.ts'

type Group = ClassicGroup | ConsumerGroup

/**
 * What groups take of the limits that they share. A classic group is not written when it shrinks, and a start would load it as
 * it was: it counts with the larger of what it has and what its last record has. Only that group can use the difference.
 */
export class Occupancy {
  /** Among them all that count: most groups only keep offsets, and a join must not look at each. */
  readonly #groups = new Set<Group>()
  readonly #isGone: (group: Group) => boolean

  constructor(isGone: (group: Group) => boolean) {
    this.#isGone = isGone
  }

  add(group: Group): void {
    this.#groups.add(group)
  }

  delete(group: Group): void {
    this.#groups.delete(group)
  }

  *#counted(): Generator<Group, void, void> {
    for (const group of this.#groups) {
      if (placesOf(group) === 0 || this.#isGone(group)) this.#groups.delete(group)
      else yield group
    }
  }

  get memberCount(): number {
    let count = 0
    for (const group of this.#counted()) count += placesOf(group)
    return count
  }

  get protocolBytes(): number {
    let bytes = 0
    for (const group of this.#counted()) {
      bytes += group.type === 'classic' ? group.countedBytes : group.protocolBytes
    }
    return bytes
  }

  /** The group with the most unused ids, among those that would count for less without one. */
  findMostPending(): ClassicGroup | undefined {
    let most: ClassicGroup | undefined
    for (const group of this.#counted()) {
      if (group.type !== 'classic' || memberCount(group) <= group.recordedMemberCount) continue
      if (group.pendingCount > (most?.pendingCount ?? 0)) most = group
    }
    return most
  }
}

/** Whether the group would count the same with one more member. */
export function hasSparePlace(group: Group | undefined): boolean {
  return group !== undefined && memberCount(group) < placesOf(group)
}

function placesOf(group: Group): number {
  return Math.max(memberCount(group), group.type === 'classic' ? group.recordedMemberCount : 0)
}

/** Those that have an id and have not joined with it yet count, too. */
function memberCount(group: Group): number {
  return group.members.size + (group.type === 'classic' ? group.pendingCount : 0)
}
