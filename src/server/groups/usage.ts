import { ChurnedMap } from '../../collections/churned-map.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { ConsumerGroup } from './consumer/group.ts'

type Group = ClassicGroup | ConsumerGroup

/**
 * What groups take of the limits that they share. A classic group is not written when it shrinks, and a start would load it as
 * it was: it counts with the larger of what it has and what its last record has. Only that group can use the difference.
 */
export class GroupUsage {
  /** What each has added to the sums. Most groups only keep offsets, and are not here. */
  readonly #shares = new ChurnedMap<Group, { readonly places: number; readonly bytes: number }>()
  /** Since the sums were last asked for: a join must not look at each group. */
  readonly #changed = new Set<Group>()
  /** Those that would count for less without one of their unused ids. */
  readonly #withPending = new Set<ClassicGroup>()
  readonly #onChange = (group: Group): void => void this.#changed.add(group)
  #places = 0
  #bytes = 0

  add(group: Group): void {
    group.onChange = this.#onChange
    this.#changed.add(group)
  }

  delete(group: Group): void {
    if (group.onChange === undefined) return
    group.onChange = undefined
    this.#changed.delete(group)
    this.#count(group, 0, 0)
    if (group.type === 'classic') this.#withPending.delete(group)
  }

  #count(group: Group, places: number, bytes: number): void {
    const before = this.#shares.get(group)
    this.#places += places - (before?.places ?? 0)
    this.#bytes += bytes - (before?.bytes ?? 0)
    if (places > 0) this.#shares.set(group, { places, bytes })
    else this.#shares.delete(group)
  }

  #countChanged(): void {
    for (const group of this.#changed) {
      const places = placesOf(group)
      this.#count(group, places, places === 0 ? 0 : bytesOf(group))
      if (group.type !== 'classic') continue
      if (group.pendingCount > 0 && places > group.recordedMemberCount) this.#withPending.add(group)
      else this.#withPending.delete(group)
    }
    this.#changed.clear()
  }

  get memberCount(): number {
    this.#countChanged()
    return this.#places
  }

  get protocolBytes(): number {
    this.#countChanged()
    return this.#bytes
  }

  /** The group with the most unused ids, among those that would count for less without one. */
  findMostPending(): ClassicGroup | undefined {
    let most: ClassicGroup | undefined
    this.#countChanged()
    for (const group of this.#withPending) {
      if (group.pendingCount > (most?.pendingCount ?? 0)) most = group
    }
    return most
  }
}

/** Whether the group would count the same with one more member. */
export function hasSparePlace(group: Group | undefined): boolean {
  return group !== undefined && memberCount(group) < placesOf(group)
}

function bytesOf(group: Group): number {
  return group.type === 'classic' ? group.countedBytes : group.protocolBytes
}

function placesOf(group: Group): number {
  return Math.max(memberCount(group), group.type === 'classic' ? group.recordedMemberCount : 0)
}

/** Those that have an id and have not joined with it yet count, too. */
function memberCount(group: Group): number {
  return group.members.size + (group.type === 'classic' ? group.pendingCount : 0)
}
