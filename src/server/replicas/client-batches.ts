/** What a client's batch may cost, and whether the event loop or another thread checks it. */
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

/** A batch above it that has to be unpacked or compressed is left to another thread; below it that depends on what it unpacks to. */
const QUICK_BYTES = 64 * 1024
/** Any batch above it: each two bytes may be a header. */
const QUICK_COPIED_BYTES = 4 * 1024 * 1024
const QUICK_DECOMPRESSED_BYTES = 1024 * 1024
/** Times its size, which has chosen its lane. */
const QUICK_RATIO = 256
/** A batch of more records, too: to check one takes up to 0.7 µs, and to write it anew 2 µs. */
const QUICK_RECORDS = 4000
/** And one of more headers: each takes 30 ns, and a batch that is refused is walked three times. */
const QUICK_HEADERS = 200_000
/** Above it a compression takes long however few its bytes are. */
const QUICK_ZSTD_LEVEL = 12

const HEADERS = 10_000
const KEY_BYTES = 8 * 1024 * 1024

/** For another thread. @param batchBytes `kafkats.max.batch.bytes` */
export function slowLimits(batchBytes: number): BatchLimits {
  return { bounds: { headers: HEADERS, keyBytes: KEY_BYTES, batchBytes, rebuiltItems: 1_000_000 } }
}

/** For the event loop. A batch that turns out to need more throws DecompressedTooLargeError. */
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

/** An incomplete batch of any length may follow the first. The log only looks at its header. */
export function withoutLongRest(records: Buffer): Buffer {
  const end = records.readInt32BE(SIZE_POSITION) + LOG_OVERHEAD_BYTES + RECORD_BATCH_OVERHEAD
  return records.length > end ? records.subarray(0, end) : records
}

/** Whether its header lets the event loop try it. One that is too large is refused for that alone, which is quick. */
export function looksQuick(records: Buffer, config: LogConfig, batchBytes: number): boolean {
  const { compressionType, maxMessageBytes } = config
  const bytes = records.readInt32BE(SIZE_POSITION) + LOG_OVERHEAD_BYTES
  if (bytes > Math.min(maxMessageBytes, batchBytes)) return true
  const isCopied =
    !isCompressed(records) && (compressionType === 'producer' || compressionType === 'none')
  const codec =
    compressionType === 'producer' ? COMPRESSION_TYPES[codecIdOf(records)] : compressionType
  if (codec === 'zstd' && config.compressionZstdLevel > QUICK_ZSTD_LEVEL) return false
  return (
    records.readInt32BE(RECORDS_COUNT_POSITION) <= QUICK_RECORDS &&
    records.length <= (isCopied ? QUICK_COPIED_BYTES : QUICK_BYTES)
  )
}

function isCompressed(records: Buffer): boolean {
  return codecIdOf(records) !== 0
}

function codecIdOf(records: Buffer): number {
  return (records[LOW_ATTRIBUTES_POSITION] ?? 0) & COMPRESSION_MASK
}
