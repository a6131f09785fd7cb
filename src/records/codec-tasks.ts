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

/** What a job of the codec pool does with its bytes. */
export interface CodecTask {
  /** The codec of the result. */
  readonly codec: CompressionType
  readonly level?: number | undefined
  /** The input is a series of v2 batches. The result has the records of each in the codec, after an int32 with their size. */
  readonly isBatches?: boolean
  /** The result is a part of a gzip member's body. */
  readonly isGzipPart?: boolean
}

/** The result of a task that is not on batches. */
export function compressFor(task: CodecTask, input: Buffer): Buffer {
  return task.isGzipPart === true ? writeGzipPart(input) : compress(task.codec, input, task)
}

export const RESULT_SIZE_BYTES = 4
/** A larger frame would mostly be decompressed twice, because its content is not small. */
const SMALL_BYTES = 8 * 1024

/** Writes the result into `output`, and returns its size. It lacks what fails or does not fit, so 0 stands for no result. */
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
    // The caller repeats what is missing, and reports the error with its own limits and place.
  }
  return length
}

function payloadOf(batch: Buffer, { codec }: CodecTask, maxBytes: number): Buffer {
  const type = compressionTypeForId(batch.readUInt8(LOW_ATTRIBUTES_POSITION) & COMPRESSION_MASK)
  const stored = batch.subarray(RECORD_BATCH_OVERHEAD)
  // The content of a small frame is valid only until zstd is used again.
  const isSmall = type === 'zstd' && codec !== 'zstd' && stored.length < SMALL_BYTES
  const small = isSmall ? readSmallZstd(stored) : undefined
  if (small === undefined) return decompress(type, stored, { maxBytes })
  return Buffer.from(small.buffer, small.byteOffset, small.length)
}

/**
 * Copies from or to shared memory, where `set` moves single bytes unless both sides are aligned. Returns the index after the copy,
 * and throws RangeError if it does not fit.
 */
export function copyShared(bytes: Uint8Array, target: Buffer, at: number): number {
  if (bytes.length > 0) target.fill(bytes, at, at + bytes.length)
  return at + bytes.length
}
