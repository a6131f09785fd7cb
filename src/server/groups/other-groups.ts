import type { MetadataImage } from '../../internal-topics/metadata/image.ts'
import { metadataLevel, RECORD_LEVELS } from '../../internal-topics/metadata/releases.ts'
import { readGroupRecord, writeGroupRecord } from '../../protocol/coordinator-record.ts'
import type { GroupRecord } from '../../protocol/messages/group-records.ts'

/** Kafka cannot load a partition that has tombstones in another order. Kafka: createGroupTombstoneRecords */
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

/** Their tombstones are made in one step. Kafka allows a share group 1000 members, with three records each. */
const MAX_RECORDS = 4000

/** The keys of the live records of share and streams groups, which only a Kafka writes. */
export class OtherGroups {
  /** By group; the bytes of each key as Latin-1. */
  readonly #keys = new Map<string, Set<string>>()

  has(groupId: string): boolean {
    return this.#keys.has(groupId)
  }

  isShareGroup(groupId: string): boolean {
    const [key] = this.#keys.get(groupId) ?? []
    return key !== undefined && tombstoneOf(key).type.startsWith('Share')
  }

  /** Not if it is too large, or has records in `__share_group_state`, which only a Kafka can remove. True without such a group. */
  isRemovable(groupId: string): boolean {
    const keys = this.#keys.get(groupId)
    if (keys === undefined) return true
    const state = keyOf({ type: 'ShareGroupStatePartitionMetadata', key: { groupId }, value: null })
    return keys.size <= MAX_RECORDS && !keys.has(state)
  }

  /** Whether a join may take the name and the offsets. Before 4.2 Kafka could not load that after compaction. True without such a group. */
  givesWay(groupId: string, { features }: MetadataImage): boolean {
    if (!this.has(groupId)) return true
    return (
      metadataLevel(features) >= RECORD_LEVELS.streamsGroups &&
      !this.isShareGroup(groupId) &&
      this.isRemovable(groupId)
    )
  }

  /** @returns whether the record took the last one of its group away */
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

  /** What takes the group's records away. */
  tombstonesOf(groupId: string): GroupRecord[] {
    const keys = this.#keys.get(groupId)
    if (keys === undefined) return []
    const tombstones = Array.from(keys, tombstoneOf)
    // Kafka needs this one, even if the group has never had a target.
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
