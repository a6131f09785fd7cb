import { KafkatsError } from '../../../base/errors.ts'
import { readCoordinatorRecord, SHARE_GROUP_CODECS } from '../../protocol/coordinator-record.ts'
import type { ShareSnapshotKey } from '../../protocol/messages/share-snapshot-key.ts'
import type { ShareSnapshotValue } from '../../protocol/messages/share-snapshot-value.ts'
import type { ShareUpdateValue } from '../../protocol/messages/share-update-value.ts'
import type { Batch } from '../../../records/batch.ts'

/** A share group's progress in one partition. */
export interface SharePartitionState {
  readonly topicId: string
  readonly partition: number
  /**
   * The offset before which all records are done, or −1 if the group has not read the partition
   * yet.
   */
  readonly startOffset: bigint
  readonly leaderEpoch: number
  /**
   * The number of records from the start offset on that are done, or −1 if it is unknown, as before
   * Kafka 4.2.
   */
  readonly deliveryCompleteCount: number
  /** The timestamp of the last record about this group and partition, in milliseconds. */
  readonly timestamp: bigint
}

/**
 * Replays the partitions of `__share_group_state`. For each group and partition, that topic has a
 * snapshot record followed by update records.
 *
 * Kafka: coordinator/share/ShareCoordinatorShard.java, `replay` and `merge`
 */
export class ShareStateReplay {
  readonly #groups = new Map<string, Map<string, SharePartitionState>>()
  /** The number of records that could not be decoded. */
  unreadable = 0

  add(batch: Batch): void {
    if (batch.isControl) return
    for (const { key, value, timestamp } of batch.records()) {
      if (key === null) continue
      const copied = { key: Buffer.from(key), value: value && Buffer.from(value) }
      try {
        const found = readCoordinatorRecord(SHARE_GROUP_CODECS, copied)
        if (found === undefined) continue
        const message = found.value?.value as ShareSnapshotValue | ShareUpdateValue | undefined
        this.#replay(found.key.value as ShareSnapshotKey, message, timestamp)
      } catch (error) {
        if (!(error instanceof KafkatsError)) throw error
        this.unreadable++
      }
    }
  }

  ofGroup(groupId: string): readonly SharePartitionState[] {
    return [...(this.#groups.get(groupId)?.values() ?? [])]
  }

  #replay(
    { groupId, topicId, partition }: ShareSnapshotKey,
    value: ShareSnapshotValue | ShareUpdateValue | undefined,
    timestamp: bigint,
  ): void {
    let states = this.#groups.get(groupId)
    if (states === undefined)
      this.#groups.set(groupId, (states = new Map<string, SharePartitionState>()))
    const partitionKey = `${topicId}/${partition}`
    if (value === undefined) {
      states.delete(partitionKey)
      return
    }
    // Only a snapshot has a `stateEpoch`, and it replaces the state. In an update, −1 means
    // unchanged.
    const before = 'stateEpoch' in value ? undefined : states.get(partitionKey)
    const { startOffset, leaderEpoch, deliveryCompleteCount } = value
    states.set(partitionKey, {
      topicId,
      partition,
      startOffset: startOffset === -1n ? (before?.startOffset ?? -1n) : startOffset,
      leaderEpoch: leaderEpoch === -1 ? (before?.leaderEpoch ?? -1) : leaderEpoch,
      deliveryCompleteCount,
      timestamp,
    })
  }
}
