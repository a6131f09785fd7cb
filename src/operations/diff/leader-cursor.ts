/**
 * Reads a partition of a running cluster from its leader, as a cursor that `walkReplicas` can
 * advance beside those of logs on a disk. That walk is synchronous, so `advance` only drops the
 * current batch, and the caller awaits `fill` before each step.
 */
import { highest } from '../../base/collections/highest.ts'
import { CorruptBatchError, KafkatsError } from '../../base/errors.ts'
import { BatchFetcher } from '../../kafka/client/batch-fetcher.ts'
import type { ClusterPartition } from '../../kafka/client/cluster-partition.ts'
import type { Cluster } from '../../kafka/client/cluster.ts'
import {
  HIGH_WATERMARK,
  type ListedOffsets,
  listOffsets,
  LOG_START,
} from '../../kafka/client/list-offsets.ts'
import { clusterError } from '../../kafka/client/refusal.ts'
import { TopicFetcher } from '../../kafka/client/topic-fetcher.ts'
import type { Batch } from '../../records/batch.ts'
import type { LogRecord } from '../../records/record.ts'

/** The offsets between which a leader serves records to a consumer. */
export const SERVED_RANGE = [LOG_START, HIGH_WATERMARK]

/** A partition of a cluster, with the answer of `listOffsets` for {@link SERVED_RANGE}. */
export interface LeaderLog {
  readonly cluster: Cluster
  readonly partition: ClusterPartition
  readonly listed: ListedOffsets | KafkatsError | undefined
}

/** A cursor over the batches of a leader, including those of aborted transactions. */
export class LeaderCursor {
  /** The log start offset. It rises if retention overtakes the cursor. */
  startOffset = 0n
  /** The high watermark, at which the cursor ends. */
  endOffset = 0n
  batch: Batch | undefined
  /** The progress display counts only the bytes on the disk, whose total is known. */
  readonly bytesPassed = 0
  readonly #log: LeaderLog
  #batches: BatchFetcher | undefined
  #nextOffset = 0n
  /** Whether the leader was asked again, and still ends before an offset that was wanted. */
  #isShort = false
  #records: Iterator<LogRecord, void> | undefined
  #record: LogRecord | void = undefined

  constructor(log: LeaderLog) {
    this.#log = log
    this.#takeRange(log.listed)
  }

  advance(): void {
    this.batch = this.#records = undefined
  }

  /**
   * Fetches the next batch, unless the cursor has one.
   * @param wantedOffset an offset that the other log has. If the cursor ends before it, the leader
   * is asked for its end again, because a running mirror may have copied what has arrived since.
   */
  async fill(wantedOffset = -1n): Promise<void> {
    while (this.batch === undefined) {
      if (this.#nextOffset < this.endOffset) await this.#fetch()
      else if (wantedOffset < this.endOffset || this.#isShort) return
      else {
        await this.#askRange()
        this.#isShort = wantedOffset >= this.endOffset
      }
    }
  }

  async #fetch(): Promise<void> {
    const { cluster, partition } = this.#log
    const range = { startOffset: this.#nextOffset, endOffset: this.endOffset }
    this.#batches ??= new BatchFetcher(
      new TopicFetcher(cluster, 'read_uncommitted'),
      partition,
      range,
    )
    try {
      const found = await this.#batches.next()
      if (found?.kind !== 'batch') this.#nextOffset = this.endOffset
      else if (found.error !== undefined) throw found.error
      else [this.batch, this.#nextOffset] = [found.batch, found.batch.lastOffset + 1n]
    } catch (error) {
      if (clusterError(error).kafkaError !== 'OFFSET_OUT_OF_RANGE') throw error
      await this.#askRange()
      // If retention has overtaken the cursor, it continues at the new start.
      if (this.startOffset <= range.startOffset) throw error
    }
  }

  async #askRange(): Promise<void> {
    const { cluster, partition } = this.#log
    this.close()
    this.#takeRange((await listOffsets(cluster, [partition], SERVED_RANGE)).get(partition.name))
  }

  #takeRange(listed: LeaderLog['listed']): void {
    if (listed instanceof KafkatsError) throw listed
    if (listed === undefined) throw this.#log.partition.refused(undefined, 'has no leader for')
    this.startOffset = listed(LOG_START).offset
    this.endOffset = listed(HIGH_WATERMARK).offset
    this.#nextOffset = highest(this.#nextOffset, this.startOffset)
  }

  /** Throws CorruptBatchError if the current batch is damaged, which a broker does not check. */
  requireIntact(): void {
    if (this.batch === undefined || this.batch.isValid()) return
    const { cluster, partition } = this.#log
    const offset = this.batch.lastOffset
    throw new CorruptBatchError(
      `${cluster.bootstrap} returns a damaged batch of ${partition.name}, which ends at offset ${offset}`,
      { offset, hint: "the damage is on the leader's disk, and not in the mirror" },
    )
  }

  /**
   * Returns the first record of the current batch at or after an offset. The offsets of successive
   * calls must not decrease.
   */
  recordFrom(offset: bigint): LogRecord | undefined {
    if (this.#records === undefined) {
      this.#records = this.batch?.records()
      this.#record = this.#records?.next().value
    }
    while (this.#record !== undefined && this.#record.offset < highest(offset, this.startOffset))
      this.#record = this.#records?.next().value
    return this.#record ?? undefined
  }

  close(): void {
    this.#batches?.close()
    this.#batches = undefined
  }
}
