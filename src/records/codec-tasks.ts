/**
 * The work that a job of the codec pool (records/codec-pool.ts) does. The same code runs in the
 * workers and in the calling thread.
 */
import { compress, compressionTypeForId, decompress, type CompressionType } from './compression.ts'
import { writeGzipPart } from './gzip.ts'
import {
  COMPRESSION_MASK,
  LOG_OVERHEAD_BYTES,
  LOW_ATTRIBUTES_POSITION,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from './layout.ts'
import { readSmallZstd } from './zstd.ts'

/** Describes how a job converts its input bytes. */
export interface CodecTask {
  /** The codec of the result. */
  readonly codec: CompressionType
  readonly level?: number | undefined
  /**
   * Whether the input is a series of v2 batches. For each batch, the result then has an int32 size,
   * followed by the batch's records in `codec`.
   */
  readonly isBatches?: boolean
  /**
   * Whether the result is only a part of a gzip member's body, without header and trailer
   * (`writeGzipPart` in records/gzip.ts).
   */
  readonly isGzipPart?: boolean
}

/** Returns the result of a task whose input is plain bytes, and not batches. */
export function compressFor(task: CodecTask, input: Buffer): Buffer {
  return task.isGzipPart === true ? writeGzipPart(input) : compress(task.codec, input, task)
}

/**
 * The length of the int32 size that precedes each batch's records in the result of a task on
 * batches.
 */
export const RESULT_SIZE_BYTES = 4
/**
 * `readSmallZstd` is tried only on frames below this size. A larger frame usually has too much
 * content for it, and would be decompressed twice.
 */
const SMALL_ZSTD_FRAME_BYTES = 8 * 1024

/**
 * Runs a task, writes the result into `output`, and returns its size. The result ends before the
 * first part that fails or does not fit, so 0 means that there is no result.
 */
export function runTask(task: CodecTask, input: Buffer, output: Buffer): number {
  let length = 0
  try {
    if (task.isBatches !== true) return copyShared(compressFor(task, input), output, 0)
    for (let at = 0, end = 0; at < input.length; at = end) {
      end = at + LOG_OVERHEAD_BYTES + input.readInt32BE(at + SIZE_POSITION)
      const payload = payloadOf(input.subarray(at, end), task, output.length - length)
      const result = payload.length === 0 ? payload : compress(task.codec, payload, task)
      output.writeInt32BE(result.length, length)
      length = copyShared(result, output, length + RESULT_SIZE_BYTES)
    }
  } catch {
    // The calling thread repeats the missing part, and reports the error with its own limits and
    // the batch's file and position.
  }
  return length
}

function payloadOf(batch: Buffer, { codec }: CodecTask, maxBytes: number): Buffer {
  const type = compressionTypeForId(batch.readUInt8(LOW_ATTRIBUTES_POSITION) & COMPRESSION_MASK)
  const stored = batch.subarray(RECORD_BATCH_OVERHEAD)
  // The content of a small frame is valid only until zstd is used again.
  const isSmall = type === 'zstd' && codec !== 'zstd' && stored.length < SMALL_ZSTD_FRAME_BYTES
  const small = isSmall ? readSmallZstd(stored) : undefined
  if (small === undefined) return decompress(type, stored, { maxBytes })
  return Buffer.from(small.buffer, small.byteOffset, small.length)
}

/**
 * Copies `bytes` to the position `at` of `target`, and returns the position after the copy. It uses
 * `fill`, because on shared memory `set` moves single bytes unless both sides are aligned. Throws
 * RangeError if the bytes do not fit.
 */
export function copyShared(bytes: Uint8Array, target: Buffer, at: number): number {
  if (bytes.length > 0) target.fill(bytes, at, at + bytes.length)
  return at + bytes.length
}
