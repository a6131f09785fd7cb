/** The progress of share groups (KIP-932), as the records of `__share_group_state` give it. */
import { KafkatsError } from '../../../base/errors.ts'
import { readShareRecord, type ShareRecord } from '../../protocol/coordinator-record.ts'
import type {
  ShareSnapshotValue,
  StateBatch,
} from '../../protocol/messages/share-snapshot-value.ts'
import type { Batch } from '../../../records/batch.ts'
import { highest } from '../../../base/collections/highest.ts'
import { overlay, type OverlayRules } from './offset-ranges.ts'

/** The states of a record in a share group. Kafka: server/share/fetch/RecordState.java */
export const DELIVERY_STATES = {
  available: 0,
  acquired: 1,
  acknowledged: 2,
  /** The record is on its way to a dead-letter topic. */
  archiving: 3,
  archived: 4,
} as const

/**
 * Of two states of a record, the one with more deliveries counts, and then the later state. Kafka
 * needs that rule because its updates may be written out of order.
 *
 * Kafka: coordinator/share/PersisterStateBatchCombiner.java
 */
const STATE_BATCHES: OverlayRules<StateBatch> = {
  replaces: (change, older) =>
    (change.deliveryCount - older.deliveryCount || change.deliveryState - older.deliveryState) > 0,
  isAlike: (a, b) => a.deliveryState === b.deliveryState && a.deliveryCount === b.deliveryCount,
}

/** The state to which an update applies if no snapshot precedes it. */
const NO_SNAPSHOT: ShareSnapshotValue = {
  snapshotEpoch: 0,
  stateEpoch: 0,
  leaderEpoch: -1,
  startOffset: -1n,
  deliveryCompleteCount: -1,
  createTimestamp: 0n,
  writeTimestamp: 0n,
  stateBatches: [],
}

/**
 * Returns the state of a group in a partition after a record. A snapshot replaces the state, and in
 * an update −1 means unchanged.
 *
 * Kafka: coordinator/share/ShareCoordinatorShard.java, `replay` and `merge`
 */
export function stateAfter(
  value: NonNullable<ShareRecord['value']>,
  before = NO_SNAPSHOT,
): ShareSnapshotValue {
  if ('stateEpoch' in value) return value
  const startOffset = value.startOffset === -1n ? before.startOffset : value.startOffset
  return {
    ...before,
    startOffset,
    leaderEpoch: value.leaderEpoch === -1 ? before.leaderEpoch : value.leaderEpoch,
    deliveryCompleteCount: value.deliveryCompleteCount,
    stateBatches: overlay(before.stateBatches, value.stateBatches, startOffset, STATE_BATCHES),
  }
}

/** Returns the offset after the last one that a state knows to be finished or delivered. */
export function fetchedEndOffset({ startOffset, stateBatches }: ShareSnapshotValue): bigint {
  return stateBatches.reduce((end, { lastOffset }) => highest(end, lastOffset + 1n), startOffset)
}

/**
 * A share group's progress in one partition. All records before `startOffset` are done, which is −1
 * if the group has not read the partition yet. `deliveryCompleteCount` counts the later records
 * that are done, and is −1 if it is unknown, as before Kafka 4.2.
 */
export interface SharePartitionState extends ShareSnapshotValue {
  readonly topicId: string
  readonly partition: number
  /** The timestamp of the last record about this group and partition, in milliseconds. */
  readonly timestamp: bigint
}

/**
 * Replays the partitions of `__share_group_state`. For each group and partition, that topic has a
 * snapshot record followed by update records.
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
        const record = readShareRecord(copied)
        if (record !== undefined) this.#replay(record, timestamp)
      } catch (error) {
        if (!(error instanceof KafkatsError)) throw error
        this.unreadable++
      }
    }
  }

  ofGroup(groupId: string): readonly SharePartitionState[] {
    return [...(this.#groups.get(groupId)?.values() ?? [])]
  }

  #replay({ key: { groupId, topicId, partition }, value }: ShareRecord, timestamp: bigint): void {
    const states = this.#groups.getOrInsertComputed(groupId, () => new Map())
    const name = `${topicId}/${partition}`
    if (value === null) states.delete(name)
    else states.set(name, { ...stateAfter(value, states.get(name)), topicId, partition, timestamp })
  }
}
