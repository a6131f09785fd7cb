/**
 * The limits on a client's batch, and whether it is "quick": cheap enough to validate on the event
 * loop instead of in a worker thread.
 */
import { int32At } from '../../base/bytes/int32.ts'
import { COMPRESSION_TYPES } from '../../records/compression.ts'
import {
  COMPRESSION_MASK,
  LOG_OVERHEAD_BYTES,
  LOW_ATTRIBUTES_POSITION,
  RECORD_BATCH_OVERHEAD,
  RECORDS_COUNT_POSITION,
  SIZE_POSITION,
} from '../../records/layout.ts'
import { COMPRESSED_PER_STEP, type LogAppend, type LogConfig } from '../../storage/index.ts'

export type BatchLimits = Pick<LogAppend, 'bounds' | 'maxDecompressedBytes'>

/**
 * The size limit of a quick batch that has to be decompressed or compressed. Below it, the
 * decompressed size decides.
 */
const QUICK_BYTES = 64 * 1024
/**
 * The size limit of a quick batch that is copied as it is. Even that needs one, because every two
 * of its bytes may be a header to check.
 */
const QUICK_COPIED_BYTES = 4 * 1024 * 1024
const QUICK_DECOMPRESSED_BYTES = 1024 * 1024
/**
 * The highest compression ratio of a quick batch, because the scheduler has estimated the request's
 * cost from its compressed size.
 */
const QUICK_RATIO = 256
/**
 * The most records in a quick batch. Checking a record takes up to 0.7 µs, and rewriting it 2 µs.
 */
const QUICK_RECORDS = 4000
/**
 * The most headers in a quick batch. Checking a header takes 30 ns, and an invalid batch is scanned
 * three times.
 */
const QUICK_HEADERS = 200_000
/** The highest zstd level of a quick batch. Above it, zstd is slow even for a few bytes. */
const QUICK_ZSTD_LEVEL = 12

const HEADERS = 10_000
const KEY_BYTES = 8 * 1024 * 1024

/**
 * Returns the limits for validation in a worker thread.
 * @param batchBytes `kafkats.max.batch.bytes`
 */
export function slowLimits(batchBytes: number): BatchLimits {
  return { bounds: { headers: HEADERS, keyBytes: KEY_BYTES, batchBytes, rebuiltItems: 1_000_000 } }
}

/**
 * The limits on the event loop. A batch that exceeds them throws DecompressedTooLargeError, and
 * goes to a worker.
 */
export function quickLimits(records: Buffer, batchBytes: number): BatchLimits {
  return {
    bounds: {
      headers: HEADERS,
      keyBytes: KEY_BYTES,
      batchBytes,
      batchHeaders: QUICK_HEADERS,
      rebuiltItems: 2 * QUICK_RECORDS,
      compressedBytes: COMPRESSED_PER_STEP,
    },
    maxDecompressedBytes: isCompressed(records)
      ? Math.min(QUICK_DECOMPRESSED_BYTES, QUICK_RATIO * records.length)
      : undefined,
  }
}

/** Cuts off an incomplete second batch behind its header, which is all that the log looks at. */
export function withoutLongRest(records: Buffer): Buffer {
  const end = int32At(records, SIZE_POSITION) + LOG_OVERHEAD_BYTES + RECORD_BATCH_OVERHEAD
  return records.length > end ? records.subarray(0, end) : records
}

/**
 * Whether the batch's header suggests that it is quick. A batch above the size limit is, because
 * rejecting it costs nothing.
 */
export function looksQuick(records: Buffer, config: LogConfig, batchBytes: number): boolean {
  const { compressionType, maxMessageBytes } = config
  const bytes = int32At(records, SIZE_POSITION) + LOG_OVERHEAD_BYTES
  if (bytes > Math.min(maxMessageBytes, batchBytes)) return true
  const isCopied =
    !isCompressed(records) && (compressionType === 'producer' || compressionType === 'none')
  const codec =
    compressionType === 'producer' ? COMPRESSION_TYPES[codecIdOf(records)] : compressionType
  if (codec === 'zstd' && config.compressionZstdLevel > QUICK_ZSTD_LEVEL) return false
  return (
    int32At(records, RECORDS_COUNT_POSITION) <= QUICK_RECORDS &&
    records.length <= (isCopied ? QUICK_COPIED_BYTES : QUICK_BYTES)
  )
}

function isCompressed(records: Buffer): boolean {
  return codecIdOf(records) !== 0
}

function codecIdOf(records: Buffer): number {
  return (records[LOW_ATTRIBUTES_POSITION] ?? 0) & COMPRESSION_MASK
}
