import { ERROR_CODES } from '../../../base/error-codes.ts'
import { CorruptBatchError } from '../../../base/errors.ts'
import type { PartitionData } from '../../protocol/messages/fetch-response.ts'
import { batchesIn } from '../../../records/batches.ts'
import {
  SIZE_POSITION,
  LOG_OVERHEAD_BYTES,
  MAX_TIMESTAMP_POSITION,
  RECORD_BATCH_OVERHEAD,
} from '../../../records/layout.ts'
import { followerTruncation, type Log } from '../../../storage/index.ts'
import type { FetchPosition } from './fetch-session-handler.ts'
import { divergingEpochOf } from './replica-fetch.ts'

/** The offset range of the leader's log. */
export interface LeaderRange {
  readonly logStartOffset: bigint
  /** The log end offset if a replica has asked, and otherwise the high watermark. */
  readonly endOffset: bigint
}

export interface PartitionCopyOptions {
  readonly topic: string
  readonly partition: number
  readonly topicId: string
  readonly log: Log
  /**
   * Whether an append stops after a batch that begins a new segment or leader epoch, each of which
   * may wait for the disk. See `Log.appendEachAsFollower`.
   */
  readonly endsAtSync?: boolean
  /**
   * Whether a new segment begins at the log end offset, and not at the next batch's offset. See
   * `Log.appendEachAsFollower`.
   */
  readonly rollsAtLogEnd?: boolean
  /** Does the slow part of a truncation to an offset (−1 for the whole log), and may already truncate some of it. */
  readonly prepareTruncation?:
    | ((offset: bigint, isWanted: () => boolean) => Promise<void> | undefined)
    | undefined
  /** Called before the copy is truncated to an offset, because the leader has other records there. */
  readonly beforeTruncation?: ((offset: bigint) => void) | undefined
  /**
   * Called when the leader has deleted the records from `offset` up to its `logStartOffset` before
   * they were copied.
   */
  readonly onMissed?: ((offset: bigint, logStartOffset: bigint) => void) | undefined
}

/**
 * A local log that replicates a partition's leader, for a follower or a mirror. It applies the
 * leader's fetch responses. The next fetch starts at the log's own end, so no other progress has to
 * be stored.
 *
 * Kafka: core/server/AbstractFetcherThread.scala, ReplicaFetcherThread.scala
 */
export class PartitionCopy {
  readonly name: string
  readonly topic: string
  readonly partition: number
  readonly topicId: string
  readonly log: Log
  readonly #endsAtSync: boolean
  readonly #rollsAtLogEnd: boolean
  readonly #prepareTruncation: PartitionCopyOptions['prepareTruncation']
  readonly #beforeTruncation: (offset: bigint) => void
  readonly #onMissed: (offset: bigint, logStartOffset: bigint) => void
  /** The broker id of the leader, or −1 while there is none. */
  leader = -1
  leaderEpoch = -1
  /** The leader's high watermark, once it is known. */
  highWatermark: bigint | undefined

  constructor(options: PartitionCopyOptions) {
    this.topic = options.topic
    this.partition = options.partition
    this.topicId = options.topicId
    this.log = options.log
    this.name = `${options.topic}-${options.partition}`
    this.#endsAtSync = options.endsAtSync ?? false
    this.#rollsAtLogEnd = options.rollsAtLogEnd ?? false
    this.#prepareTruncation = options.prepareTruncation
    this.#beforeTruncation = options.beforeTruncation ?? (() => undefined)
    this.#onMissed = options.onMissed ?? (() => undefined)
  }

  get end(): FetchPosition {
    const { topicId, partition, leaderEpoch, log } = this
    const lastFetchedEpoch = log.leaderEpochs.latestEpoch ?? -1
    const { logEndOffset: fetchOffset, logStartOffset } = log
    return { topicId, partition, leaderEpoch, fetchOffset, lastFetchedEpoch, logStartOffset }
  }

  /**
   * Whether the copy is up to date with a response, so that {@link applyResponse} would change
   * nothing.
   */
  isUpToDateWith(data: PartitionData): boolean {
    const { errorCode, records, highWatermark, logStartOffset = -1n } = data
    return (
      errorCode === ERROR_CODES.NONE &&
      records === null &&
      divergingEpochOf(data) === undefined &&
      highWatermark === this.highWatermark &&
      highWatermark === this.log.highWatermark &&
      logStartOffset <= this.log.logStartOffset
    )
  }

  /**
   * Does the slow work before {@link applyResponse} asynchronously: a full segment may have a
   * gigabyte to sync, or to read for a truncation.
   */
  prepare(data: PartitionData, isWanted: () => boolean): Promise<void> | undefined {
    const diverging = divergingEpochOf(data)
    if (diverging !== undefined) {
      return this.#prepareTruncation?.(followerTruncation(this.log, diverging), isWanted)
    }
    const { records } = data
    if (!Buffer.isBuffer(records) || records.length < RECORD_BATCH_OVERHEAD) return undefined
    // This is the timestamp of the first batch. A damaged batch is rejected later.
    const timestamp = records.readBigInt64BE(MAX_TIMESTAMP_POSITION)
    const bytes = this.#endsAtSync
      ? LOG_OVERHEAD_BYTES + records.readInt32BE(SIZE_POSITION)
      : records.length
    return this.log.prepareAppend({ bytes, timestamp, isWanted })
  }

  /**
   * Applies the response to a fetch from {@link end}.
   * @returns how many bytes were appended
   * @throws CorruptBatchError for records that are damaged at the leader
   */
  applyResponse(data: PartitionData): number {
    const { log } = this
    const { records, highWatermark, logStartOffset = -1n } = data
    const diverging = divergingEpochOf(data)
    if (diverging !== undefined) {
      this.#truncateTo(followerTruncation(log, diverging))
      // A leader never names an offset below its log start, so the markers of open transactions may have been
      // deleted there. The copy starts afresh; Kafka keeps such transactions open.
      if (log.logEndOffset === logStartOffset && log.producerState.ongoingCount > 0)
        log.truncateFullyAndStartAt(logStartOffset)
      return 0
    }
    let appended = 0
    if (Buffer.isBuffer(records) && records.length > 0) {
      // The next fetch tells the leader that these records are stored, so the directory must still be in place.
      if (log.isOpen) log.ensureInPlace()
      this.#beginInsideBatch(records, logStartOffset)
      appended = this.#append(records)
    }
    this.highWatermark = highWatermark
    // The copy follows the leader's log start offset, but not beyond its own high watermark.
    const start = logStartOffset < log.highWatermark ? logStartOffset : log.highWatermark
    if (start > log.logStartOffset) log.incrementLogStartOffset(start)
    return appended
  }

  #append(records: Buffer): number {
    try {
      return this.log.appendEachAsFollower(records, {
        leaderEpoch: this.leaderEpoch,
        endsAtSync: this.#endsAtSync,
        rollsAtLogEnd: this.#rollsAtLogEnd,
      })
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
      const { offset, message } = error
      throw new CorruptBatchError(
        `the leader of ${this.name} returns a damaged batch: ${message}`,
        {
          offset,
          cause: error,
          hint: '"kafkats verify" on the directory of the leader shows how much is damaged',
        },
      )
    }
  }

  /**
   * Restarts the log at the first batch's base offset if the leader's log start offset lies inside
   * that batch, because the batch can be appended only as a whole.
   */
  #beginInsideBatch(records: Buffer, leaderStartOffset: bigint): void {
    const { log } = this
    const { logStartOffset, logEndOffset } = log
    const isEmpty = logStartOffset === logEndOffset && log.sizeInBytes === 0
    if (!isEmpty && leaderStartOffset !== logEndOffset) return
    const [first] = batchesIn(records)
    if (first === undefined || first.magic < 2) return
    const { baseOffset, lastOffset } = first
    if (baseOffset >= logEndOffset || lastOffset < logEndOffset) return
    log.truncateFullyAndStartAt(baseOffset, logEndOffset)
  }

  /** Does the slow part of the truncation that {@link outOfRange} will make. */
  prepareOutOfRange(range: LeaderRange, isWanted: () => boolean): Promise<void> | undefined {
    const offset =
      range.logStartOffset > this.log.logEndOffset ? -1n : this.#truncationOffset(range)
    return offset === undefined ? undefined : this.#prepareTruncation?.(offset, isWanted)
  }

  /**
   * Handles OFFSET_OUT_OF_RANGE: the leader has no record at the {@link end}, or does not know its
   * epoch. Truncates the copy, or restarts it at the leader's log start offset.
   */
  outOfRange(range: LeaderRange): void {
    const { log } = this
    const { logEndOffset } = log
    const offset = this.#truncationOffset(range)
    if (offset !== undefined) this.#truncateTo(offset)
    else if (range.logStartOffset > logEndOffset) {
      const isNew = logEndOffset === log.logStartOffset
      log.truncateFullyAndStartAt(range.logStartOffset)
      // An empty copy at offset 0 has not begun yet, so it has missed nothing.
      if (!isNew || logEndOffset > 0n) this.#onMissed(logEndOffset, range.logStartOffset)
    }
  }

  /**
   * The offset to truncate to; undefined if the copy has nothing that the leader lacks, or ends before the leader
   * begins.
   */
  #truncationOffset({ logStartOffset, endOffset }: LeaderRange): bigint | undefined {
    const { logEndOffset, leaderEpochs } = this.log
    if (logStartOffset > logEndOffset) return undefined
    // Epochs that the cluster has not reached show that something else has written to the copy.
    const foreign = leaderEpochs.entries.find(({ epoch }) => epoch > this.leaderEpoch)
    return foreign?.startOffset ?? (endOffset < logEndOffset ? endOffset : undefined)
  }

  #truncateTo(offset: bigint): void {
    if (offset < this.log.logEndOffset) this.#beforeTruncation(offset)
    this.log.truncateTo(offset)
  }
}
