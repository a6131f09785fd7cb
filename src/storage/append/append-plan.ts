/**
 * Turns the bytes of a leader's or a follower's append into an `AppendPlan`: validated batches with
 * their offsets. This step does not change the log. storage/log/append.ts then checks the producer
 * state and writes the plan.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { UnexpectedAppendOffsetError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import type { CompressionType } from '../../records/compression.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import { analyzeRecords, recordTooLarge } from './append-info.ts'
import type { LogConfig } from '../config/log-config.ts'
import { type AppendBounds, validateAndAssignOffsets } from './log-validator.ts'
import type { AppendOrigin } from '../producers/producer-append-info.ts'
import type { VerificationGuard } from '../producers/verification.ts'

/** An append that has passed all checks that need only its own bytes, and has its offsets. */
export interface AppendPlan {
  readonly bytes: Buffer
  readonly batches: readonly Batch[]
  /**
   * The offset of the first record, or -1 for a follower's append of magic 0 or 1, where finding it
   * could require decompression.
   */
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  readonly maxTimestamp: bigint
  readonly logAppendTime: bigint
  readonly validBytes: number
  /** The base offset of the new segment, if this append causes a roll. */
  readonly rollOffset: bigint
  readonly origin: AppendOrigin
  /**
   * Whether an append larger than `segment.bytes` gets a segment of its own, instead of being
   * rejected.
   */
  readonly ignoresSegmentBytes?: boolean | undefined
  /** See `LogAppend.requireVerified`. */
  readonly requireVerified?: boolean | VerificationGuard | undefined
  /** See `LogAppend.transactionVersion`. */
  readonly transactionVersion?: number | undefined
}

export interface LeaderAppendParams {
  readonly config: LogConfig
  readonly origin: Exclude<AppendOrigin, 'replication'>
  readonly requireVerified?: boolean | VerificationGuard | undefined
  readonly transactionVersion?: number | undefined
  readonly leaderEpoch: number
  readonly logEndOffset: bigint
  readonly now: bigint
  readonly maxDecompressedBytes: number | undefined
  readonly bounds?: AppendBounds | undefined
  /** See `LogAppend.trustsRecords`. */
  readonly trustsRecords?: boolean | undefined
  /** @internal See `LogAppend.trustsChecksum`. */
  readonly trustsChecksum?: boolean | undefined
  /** Whether the topic's `max.message.bytes` is ignored. `bounds.batchBytes` still applies. */
  readonly ignoresRecordSize?: boolean | undefined
  /** The partition's name as `topic-partition`, for error messages. */
  readonly topicPartition: string
}

/**
 * Validates the batches that a producer or a coordinator sends, and assigns their offsets. Returns
 * undefined if `bytes` hold no complete batch.
 */
export function planLeaderAppend(
  bytes: Buffer,
  params: LeaderAppendParams,
): AppendPlan | undefined {
  const { config, origin, leaderEpoch, logEndOffset } = params
  const topicBytes = params.ignoresRecordSize === true ? Infinity : config.maxMessageBytes
  const maxMessageBytes = Math.min(topicBytes, params.bounds?.batchBytes ?? Infinity)
  const analyzed = analyzeRecords(bytes, {
    origin,
    leaderEpoch,
    maxMessageBytes,
    requireOffsetsMonotonic: false,
    trustsChecksum: params.trustsChecksum,
  })
  const { validBytes, sourceCompression } = analyzed
  if (validBytes === 0) return undefined
  const targetCompression =
    config.compressionType === 'producer' ? sourceCompression : config.compressionType
  const validated = validateAndAssignOffsets(bytes.subarray(0, validBytes), analyzed.batches, {
    origin,
    firstOffset: logEndOffset,
    sourceCompression,
    targetCompression,
    targetCompressionLevel: compressionLevel(config, targetCompression),
    compact: config.compact,
    timestampType: config.messageTimestampType,
    timestampBeforeMaxMs: config.messageTimestampBeforeMaxMs,
    timestampAfterMaxMs: config.messageTimestampAfterMaxMs,
    partitionLeaderEpoch: leaderEpoch,
    now: params.now,
    maxDecompressedBytes: params.maxDecompressedBytes,
    bounds: params.bounds,
    topicPartition: params.topicPartition,
  })
  if (validated.sizeMayHaveChanged) {
    for (const batch of validated.batches) {
      if (batch.sizeInBytes > maxMessageBytes) {
        throw recordTooLarge(batch.sizeInBytes, maxMessageBytes, batch)
      }
    }
  }
  const { maxTimestamp } = validated
  return {
    bytes: validated.bytes,
    batches: validated.batches,
    firstOffset: logEndOffset,
    lastOffset: validated.lastOffset,
    maxTimestamp,
    logAppendTime: config.messageTimestampType === 'LogAppendTime' ? maxTimestamp : -1n,
    validBytes,
    rollOffset: logEndOffset,
    origin,
    requireVerified: params.requireVerified,
    transactionVersion: params.transactionVersion,
  }
}

/**
 * Returns the compression level that a topic's config sets for a codec, or undefined for a codec
 * without levels.
 */
export function compressionLevel(config: LogConfig, type: CompressionType): number | undefined {
  switch (type) {
    case 'gzip':
      return config.compressionGzipLevel
    case 'lz4':
      return config.compressionLz4Level
    case 'zstd':
      return config.compressionZstdLevel
    case 'none':
    case 'snappy':
      return undefined
  }
}

/**
 * Validates the batches that a follower has fetched from its leader, which keep their offsets.
 * Returns undefined if `bytes` hold no complete batch.
 */
export function planFollowerAppend(
  bytes: Buffer,
  params: {
    readonly leaderEpoch: number
    readonly logEndOffset: bigint
    /**
     * Whether a new segment begins at the log end offset, and not at the first batch, which may be
     * higher.
     */
    readonly rollsAtLogEnd?: boolean | undefined
    readonly ignoresSegmentBytes?: boolean | undefined
  },
): AppendPlan | undefined {
  const { leaderEpoch, logEndOffset } = params
  const analyzed = analyzeRecords(bytes, {
    origin: 'replication',
    leaderEpoch,
    maxMessageBytes: undefined,
    requireOffsetsMonotonic: true,
  })
  const { validBytes, firstOffset, lastOffset } = analyzed
  if (validBytes === 0) return undefined
  if (lastOffset >= MAX_INT64) {
    throw new UnexpectedAppendOffsetError(
      `a batch ends at offset ${lastOffset}, which is the highest possible offset, so the log could not end after it`,
      { offset: lastOffset },
    )
  }
  const first = firstOffset ?? analyzed.lastOffsetOfFirstBatch
  if (first < logEndOffset) {
    throw new UnexpectedAppendOffsetError(
      `the first batch ${firstOffset === undefined ? 'ends' : 'begins'} at offset ${first}, below the log end ${logEndOffset}`,
      { offset: first },
    )
  }
  return {
    bytes: bytes.subarray(0, validBytes),
    batches: analyzed.batches,
    firstOffset: firstOffset ?? -1n,
    lastOffset,
    maxTimestamp: analyzed.maxTimestamp,
    logAppendTime: -1n,
    validBytes,
    // The first offset of a legacy batch is unknown. The offsets of one append differ by less than
    // 2^31, so the last offset minus `MAX_OFFSET_DELTA` is at or below it.
    rollOffset:
      params.rollsAtLogEnd === true && lastOffset - logEndOffset <= MAX_OFFSET_DELTA
        ? logEndOffset
        : (firstOffset ?? lastOffset - BigInt(MAX_OFFSET_DELTA)),
    origin: 'replication',
    ignoresSegmentBytes: params.ignoresSegmentBytes,
  }
}
