import { ChurnedMap } from '../../base/collections/churned-map.ts'
import type { ClassicGroup } from './classic-group.ts'
import { isLongName, MAX_NAME_LENGTH } from '../long-names.ts'
import type { Group } from './any-group.ts'

/** The limit for the total length of the ids of all groups. */
const MAX_ID_CHARS = 33_554_432

/** The hint for the operator in a warning that a limit on groups or offsets has been reached. */
export const MAKE_ROOM_HINT = 'delete some groups, or lower offsets.retention.minutes'

export interface GroupLimits {
  readonly maxGroups: number
  /** The limit for the members of all groups together. */
  readonly maxMembers: number
  /**
   * Revokes a pending member id: an id that was handed out with MEMBER_ID_REQUIRED and has not been
   * used to join.
   */
  readonly expirePending: (group: ClassicGroup, memberId: string) => void
  /** Receives the warning when clients first reach a limit. */
  readonly onFailure: (error: unknown) => void
}

/**
 * Counts groups, members and their bytes against the limits that all groups share.
 *
 * A classic group is not written when it shrinks, so a restart would load it at its earlier size.
 * It therefore counts with the larger of its present size and that of its last record, and only
 * that group can use the difference. The members that a group counts for in this way are its slots.
 */
export class GroupUsage {
  /**
   * The amounts that each group has added to `#slots` and `#bytes`. Most groups only keep offsets,
   * and have no entry.
   */
  readonly #usageByGroup = new ChurnedMap<
    Group,
    { readonly slots: number; readonly bytes: number }
  >()
  /**
   * The groups that have changed since the totals were last read. Only these are counted again, so
   * that a join need not look at every group.
   */
  readonly #changed = new Set<Group>()
  /** The groups in which revoking a pending member id would free a slot. */
  readonly #withPending = new Set<ClassicGroup>()
  readonly #onChange = (group: Group): void => void this.#changed.add(group)
  #slots = 0
  #bytes = 0
  #groupCount = 0
  #idChars = 0
  /** The messages of the limits that the operator has already been warned of. */
  readonly #reportedLimits = new Set<string>()
  readonly #options: GroupLimits

  constructor(options: GroupLimits) {
    this.#options = options
  }

  /** Counts a group that has come into memory. Its members count only after {@link add}. */
  created({ groupId }: Group): void {
    this.#groupCount++
    this.#idChars += groupId.length
  }

  /** Stops counting a group that has left memory. */
  removed(group: Group): void {
    this.delete(group)
    this.#groupCount--
    this.#idChars -= group.groupId.length
  }

  /** Whether there is room for a new group. If not, the operator is warned. */
  hasRoom(groupId: string): boolean {
    if (isLongName(groupId)) {
      const limit = `a group whose id has more than ${MAX_NAME_LENGTH} characters is refused`
      this.warnOnce(limit, 'give its consumers a shorter group.id')
      return false
    }
    if (this.#idChars >= MAX_ID_CHARS) {
      this.warnOnce(`the ids of groups have ${MAX_ID_CHARS} characters, and new ones are refused`)
      return false
    }
    if (this.#groupCount < this.#options.maxGroups) return true
    this.warnOnce(
      `groups have reached their limit of ${this.#options.maxGroups}, and new ones are refused`,
      `${MAKE_ROOM_HINT}, or raise kafkats.max.groups`,
    )
    return false
  }

  /** Logs that a limit has been reached, once for each limit. Clients get only an error code. */
  warnOnce(limit: string, hint = MAKE_ROOM_HINT): void {
    if (this.#reportedLimits.has(limit)) return
    this.#reportedLimits.add(limit)
    this.#options.onFailure(new Error(`${limit}; ${hint}`))
  }

  /**
   * Returns whether there is room for one more member in a group. Pending member ids must not keep
   * other groups out, so at the limit the group that has the most loses its oldest, whose client
   * would ask for a new one. If there is no room, the operator is warned.
   */
  makeRoomForMember(groupId: string, group: Group | undefined): boolean {
    if (hasSpareSlot(group)) return true
    if (this.memberCount < this.#options.maxMembers) return true
    const mostPendingGroup = this.#findMostPending()
    if (mostPendingGroup !== undefined && mostPendingGroup.groupId !== groupId) {
      const [oldest = ''] = mostPendingGroup.pendingMembers.keys()
      this.#options.expirePending(mostPendingGroup, oldest)
      return true
    }
    this.warnOnce(
      `groups have ${this.#options.maxMembers} members, and new ones are refused`,
      'stop some consumers, or lower group.max.session.timeout.ms, or raise kafkats.max.group.members',
    )
    return false
  }

  /** Starts counting the group's members and their bytes, and follows their changes. */
  add(group: Group): void {
    group.onChange = this.#onChange
    this.#changed.add(group)
  }

  /** Stops counting the group's members and their bytes. */
  delete(group: Group): void {
    if (group.onChange === undefined) return
    group.onChange = undefined
    this.#changed.delete(group)
    this.#count(group, 0, 0)
    if (group.type === 'classic') this.#withPending.delete(group)
  }

  #count(group: Group, slots: number, bytes: number): void {
    const before = this.#usageByGroup.get(group)
    this.#slots += slots - (before?.slots ?? 0)
    this.#bytes += bytes - (before?.bytes ?? 0)
    if (slots > 0) this.#usageByGroup.set(group, { slots, bytes })
    else this.#usageByGroup.delete(group)
  }

  #countChanged(): void {
    for (const group of this.#changed) {
      const slots = slotsOf(group)
      this.#count(group, slots, slots === 0 ? 0 : bytesOf(group))
      if (group.type !== 'classic') continue
      if (group.pendingCount > 0 && slots > group.recordedMemberCount) this.#withPending.add(group)
      else this.#withPending.delete(group)
    }
    this.#changed.clear()
  }

  get memberCount(): number {
    this.#countChanged()
    return this.#slots
  }

  get protocolBytes(): number {
    this.#countChanged()
    return this.#bytes
  }

  /**
   * Returns the group with the most pending member ids, among the groups in which revoking one
   * would free a slot.
   */
  #findMostPending(): ClassicGroup | undefined {
    let most: ClassicGroup | undefined
    this.#countChanged()
    for (const group of this.#withPending) {
      if (group.pendingCount > (most?.pendingCount ?? 0)) most = group
    }
    return most
  }
}

/** Whether the group would count the same with one more member. */
function hasSpareSlot(group: Group | undefined): boolean {
  return group !== undefined && memberCount(group) < slotsOf(group)
}

function bytesOf(group: Group): number {
  return group.type === 'classic' ? group.countedBytes : group.protocolBytes
}

function slotsOf(group: Group): number {
  return Math.max(memberCount(group), group.type === 'classic' ? group.recordedMemberCount : 0)
}

/**
 * Returns the number of a group's members, including pending ones, which have an id but have not
 * joined with it yet.
 */
function memberCount(group: Group): number {
  return group.members.size + (group.type === 'classic' ? group.pendingCount : 0)
}
