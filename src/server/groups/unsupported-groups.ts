import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { metadataLevel, RECORD_LEVELS } from '../../kafka/internal-topics/metadata/releases.ts'
import { readGroupRecord, writeGroupRecord } from '../../kafka/protocol/coordinator-record.ts'
import type { GroupRecord } from '../../kafka/protocol/messages/group-records.ts'

/**
 * The order in which a group's tombstones must be written. Kafka cannot load a partition that has
 * them in another order.
 *
 * Kafka: createGroupTombstoneRecords
 */
const TOMBSTONE_ORDER: readonly GroupRecord['type'][] = [
  'ShareGroupCurrentMemberAssignment',
  'ShareGroupTargetAssignmentMember',
  'ShareGroupTargetAssignmentMetadata',
  'ShareGroupMemberMetadata',
  'ShareGroupStatePartitionMetadata',
  'ShareGroupMetadata',
  'StreamsGroupCurrentMemberAssignment',
  'StreamsGroupTargetAssignmentMember',
  'StreamsGroupTargetAssignmentMetadata',
  'StreamsGroupMemberMetadata',
  'StreamsGroupMetadata',
  'StreamsGroupTopology',
]

/**
 * The maximum number of records of a group that can be removed, because their tombstones are built
 * without a pause. Kafka allows a share group 1000 members, with three records each.
 */
const MAX_RECORDS = 4000

/**
 * Tracks the groups that a Kafka broker has left in `__consumer_offsets` and that this broker does
 * not implement: streams groups, and in a cluster also share groups. It keeps only the keys of their
 * live records, so that it can write the tombstones when such a group is deleted or replaced.
 */
export class UnsupportedGroups {
  /** The encoded record keys of each group, as Latin-1 strings, by group id. */
  readonly #keys = new Map<string, Set<string>>()

  has(groupId: string): boolean {
    return this.#keys.has(groupId)
  }

  isShareGroup(groupId: string): boolean {
    const [key] = this.#keys.get(groupId) ?? []
    return key !== undefined && tombstoneOf(key).type.startsWith('Share')
  }

  /**
   * Whether this broker can delete the group's records. It cannot if there are too many, or if the
   * group has state in `__share_group_state`, which only Kafka can remove. An id that is not
   * tracked here is removable.
   */
  isRemovable(groupId: string): boolean {
    const keys = this.#keys.get(groupId)
    if (keys === undefined) return true
    const state = keyOf({ type: 'ShareGroupStatePartitionMetadata', key: { groupId }, value: null })
    return keys.size <= MAX_RECORDS && !keys.has(state)
  }

  /**
   * Whether a join may create a classic or consumer group with this id, which inherits the offsets.
   * That is allowed for an id that is not tracked here, and for a removable streams group from
   * `metadata.version` 4.2 on. Before 4.2, Kafka could not load such a replacement after
   * compaction.
   */
  isReplaceable(groupId: string, { features }: MetadataImage): boolean {
    if (!this.has(groupId)) return true
    return (
      metadataLevel(features) >= RECORD_LEVELS.streamsGroups &&
      !this.isShareGroup(groupId) &&
      this.isRemovable(groupId)
    )
  }

  /**
   * Applies a record or tombstone of a share or streams group.
   * @returns whether it removed the group's last live record
   */
  replay(record: Extract<GroupRecord, { key: { groupId: string } }>): boolean {
    const { groupId } = record.key
    const keys = this.#keys.get(groupId) ?? new Set<string>()
    if (record.value === null) keys.delete(keyOf(record))
    else this.#keys.set(groupId, keys.add(keyOf(record)))
    return keys.size === 0 && this.#keys.delete(groupId)
  }

  forget(groupId: string): void {
    this.#keys.delete(groupId)
  }

  /** Returns the tombstones that delete the group's records, in the order that Kafka requires. */
  tombstonesOf(groupId: string): GroupRecord[] {
    const keys = this.#keys.get(groupId)
    if (keys === undefined) return []
    const tombstones = Array.from(keys, tombstoneOf)
    // Kafka needs this tombstone even if the group has never had a target assignment.
    const type = this.isShareGroup(groupId)
      ? 'ShareGroupTargetAssignmentMetadata'
      : 'StreamsGroupTargetAssignmentMetadata'
    const target: GroupRecord = { type, key: { groupId }, value: null }
    if (!keys.has(keyOf(target))) tombstones.push(target)
    return tombstones.sort(
      (a, b) => TOMBSTONE_ORDER.indexOf(a.type) - TOMBSTONE_ORDER.indexOf(b.type),
    )
  }
}

function keyOf(record: GroupRecord): string {
  return writeGroupRecord({ ...record, value: null }, 0).key.toString('latin1')
}

function tombstoneOf(key: string): GroupRecord {
  const record = readGroupRecord({ key: Buffer.from(key, 'latin1'), value: null })
  if (record === undefined) throw new Error('a group has a record of unknown type')
  return record
}
