/**
 * The result of an append, and the first step of its validation, which examines the headers and
 * checksums of the batches before any offsets are assigned.
 */
import {
  InvalidRecordError,
  OffsetsOutOfOrderError,
  RecordTooLargeError,
} from '../../base/errors.ts'
import { NO_PARTITION_LEADER_EPOCH, NO_TIMESTAMP, type Batch } from '../../records/batch.ts'
import { batchesIn } from '../../records/batches.ts'
import type { CompressionType } from '../../records/compression.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { MAGIC_VALUE_V2, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import type { AppendOrigin } from '../producers/producer-append-info.ts'

/** The result of one append. Kafka: storage/internals/log/LogAppendInfo.java */
export interface AppendInfo {
  /**
   * The offset of the first appended record. It is -1 for a follower's append of magic 0 or 1, if
   * finding it would require decompression.
   */
  readonly firstOffset: bigint
  /** The offset of the last appended record, or -1 if nothing was appended. */
  readonly lastOffset: bigint
  readonly maxTimestamp: bigint
  /**
   * The append time if the topic's timestamp type is LogAppendTime, and otherwise -1. For a
   * duplicate, it is the stored batch's timestamp.
   */
  readonly logAppendTime: bigint
  readonly logStartOffset: bigint
  /** The size of the complete batches that were taken from the input. */
  readonly validBytes: number
  readonly batchCount: number
  /**
   * Whether the batch was already in the log. If so, nothing was written, and the offsets are those
   * of the stored batch.
   */
  readonly isDuplicate: boolean
  /** Whether a new segment was started for this append. */
  readonly rolled: boolean
}

/** Returns the result of an append whose input holds no complete batch. */
export function nothingAppended(logStartOffset: bigint): AppendInfo {
  return {
    firstOffset: -1n,
    lastOffset: -1n,
    maxTimestamp: -1n,
    logAppendTime: -1n,
    logStartOffset,
    validBytes: 0,
    batchCount: 0,
    isDuplicate: false,
    rolled: false,
  }
}

/** The facts about an append that its batch headers give, before offsets are assigned. */
export interface AnalyzedRecords {
  readonly batches: readonly Batch[]
  readonly validBytes: number
  /** The base offset of the first batch, or undefined if that batch has magic 0 or 1. */
  readonly firstOffset: bigint | undefined
  readonly lastOffset: bigint
  readonly lastOffsetOfFirstBatch: bigint
  readonly maxTimestamp: bigint
  readonly sourceCompression: CompressionType
}

export interface AnalyzeParams {
  readonly origin: AppendOrigin
  readonly leaderEpoch: number
  /** The largest allowed size of a batch, or undefined for no limit. */
  readonly maxMessageBytes: number | undefined
  readonly requireOffsetsMonotonic: boolean
  /** Whether the checksums go unverified. See `LogAppend.trustsChecksum`. */
  readonly trustsChecksum?: boolean | undefined
}

/**
 * Checks the base offset, size, checksum and order of every batch of an append. An incomplete last
 * batch is left out. With the origin `replication`, the first batch of a later leader epoch and all
 * batches after it are left out too.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, analyzeAndValidateRecords
 */
export function analyzeRecords(bytes: Buffer, params: AnalyzeParams): AnalyzedRecords {
  const { origin, maxMessageBytes } = params
  const batches: Batch[] = []
  let validBytes = 0
  let firstOffset: bigint | undefined
  let lastOffset = -1n
  let lastOffsetOfFirstBatch = -1n
  let maxTimestamp = NO_TIMESTAMP
  let sourceCompression: CompressionType = 'none'
  for (const batch of singleBatch(bytes) ?? batchesIn(bytes)) {
    if (batch.magic >= 2 && origin === 'client' && batch.baseOffset !== 0n) {
      throw new InvalidRecordError(
        `a producer's batch has base offset ${batch.baseOffset} instead of 0`,
        {
          ...batch.place,
          hint: 'a leader assigns offsets itself; to keep the offsets of another log, append as a follower',
        },
      )
    }
    if (origin === 'replication') {
      const epoch = batch.partitionLeaderEpoch
      if (epoch !== NO_PARTITION_LEADER_EPOCH && epoch > params.leaderEpoch) break
    }
    const batchLastOffset = batch.lastOffset
    if (batches.length === 0) {
      if (batch.magic >= 2) firstOffset = batch.baseOffset
      lastOffsetOfFirstBatch = batchLastOffset
    }
    const monotonic = batchLastOffset > lastOffset
    lastOffset = batchLastOffset
    const { sizeInBytes } = batch
    if (maxMessageBytes !== undefined && sizeInBytes > maxMessageBytes) {
      throw recordTooLarge(sizeInBytes, maxMessageBytes, batch)
    }
    if (params.trustsChecksum !== true) batch.ensureValid()
    const batchMaxTimestamp = batch.maxTimestamp
    if (batchMaxTimestamp > maxTimestamp) maxTimestamp = batchMaxTimestamp
    validBytes += sizeInBytes
    if (!isUncompressedV2(batch)) {
      const { compressionType } = batch
      if (compressionType !== 'none') sourceCompression = compressionType
    }
    if (params.requireOffsetsMonotonic && !monotonic) {
      throw new OffsetsOutOfOrderError(
        `a batch ends at offset ${batchLastOffset}, which does not follow the batch before it`,
        batch.place,
      )
    }
    batches.push(batch)
  }
  return {
    batches,
    validBytes,
    firstOffset,
    lastOffset,
    lastOffsetOfFirstBatch,
    maxTimestamp,
    sourceCompression,
  }
}

/**
 * Returns the one batch of `bytes` if they are exactly one v2 batch, as a producer's append is.
 * Otherwise it returns undefined, and the caller must iterate over the batches.
 */
function singleBatch(bytes: Buffer): readonly RecordBatch[] | undefined {
  if (bytes.length < RECORD_BATCH_OVERHEAD) return undefined
  const batch = new RecordBatch(bytes, undefined, 0)
  return batch.magic === MAGIC_VALUE_V2 && batch.sizeInBytes === bytes.length ? [batch] : undefined
}

/**
 * Whether a batch is of v2 and not compressed. It compares the codec's id, which is cheaper than
 * looking up the name and cannot throw for an unknown codec.
 */
export function isUncompressedV2(batch: Batch): batch is RecordBatch {
  return batch instanceof RecordBatch && batch.compressionId === 0
}

export function recordTooLarge(size: number, limit: number, batch: Batch): RecordTooLargeError {
  return new RecordTooLargeError(
    `a batch has ${size} bytes, but max.message.bytes allows ${limit}`,
    {
      ...batch.place,
      hint: 'make batches smaller, or raise max.message.bytes (--config max.message.bytes=…)',
    },
  )
}
