/**
 * Helpers for generators that read the records of a batch in short steps, such as the cleaner and
 * the lookup by timestamp. Large batches are decompressed in another thread, so that they do not
 * block the broker's event loop.
 */
import { DecompressedTooLargeError, type Place } from '../../base/errors.ts'
import type { Batch, ReadRecordsOptions } from '../../records/batch.ts'
import type { CompressionType } from '../../records/compression.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { awaitInSteps, BYTES_PER_STEP, type Steps } from '../../base/concurrency/steps.ts'
import type { LogRecord } from '../../records/record.ts'

/** The place and the magic of the batch that a compressed payload comes from. */
export interface BatchOrigin {
  readonly place: Place
  readonly magic: number
}

/**
 * Compresses and decompresses in another thread. The promises reject with the errors of `compress`
 * and `decompress` in records/compression.ts.
 */
export interface BatchCodecs {
  /**
   * The call may transfer the whole ArrayBuffer of `bytes` to the other thread, so nothing else may
   * be stored in it. A large result shares its memory with nothing.
   */
  compress(type: CompressionType, bytes: Buffer): Promise<Buffer>
  /** The result shares its memory with nothing. */
  decompress(type: CompressionType, bytes: Buffer, origin: BatchOrigin): Promise<Buffer>
}

/**
 * The largest compressed batch that the calling thread tries to decompress itself. Even blocks
 * without content take gzip 0.2 ms for each KB.
 */
const STREAM_BYTES_PER_STEP = 128 * 1024
/**
 * The most bytes that are compressed in one step. Adversarial bytes take gzip 0.5 ms for each KB,
 * and zstd's highest level 2 ms.
 */
export const COMPRESSED_PER_STEP = 16 * 1024

/**
 * Returns a function that is called with each record of a batch, and returns true when it is time
 * to yield: after the work of `recordsPerStep` records. Each header, and each 4 KiB of data, counts
 * as one more record.
 */
export function pauseCheck(recordsPerStep: number): (record: LogRecord) => boolean {
  let work = 0
  return ({ key, value, headers }) => {
    let bytes = (key?.length ?? 0) + (value?.length ?? 0)
    for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0)
    work += 1 + headers.length + (bytes >>> 12)
    if (work < recordsPerStep) return false
    work = 0
    return true
  }
}

/**
 * Decompresses a batch once, and runs `use` with options for `Batch.records` that hold the result,
 * so that it can read the records several times. If `codecs` are given, they decompress a batch
 * that is large before or after decompression.
 * @param use must keep no record after it returns, because the memory may then be freed
 */
export function* withDecompressed<Result>(
  batch: Batch,
  codecs: BatchCodecs | undefined,
  use: (options: ReadRecordsOptions) => Steps<Result>,
): Steps<Result> {
  const hasPayload = batch instanceof RecordBatch || batch instanceof LegacyBatch
  if (!hasPayload || batch.compressionType === 'none' || batch.count === 0) return yield* use({})
  if (codecs === undefined) return yield* use({ payload: batch.payload() })
  const small = smallPayload(batch)
  if (small !== undefined) return yield* use({ payload: small })
  const { compressionType, place, magic } = batch
  const payload = yield* awaitInSteps(
    codecs.decompress(compressionType, batch.compressedPayload(), { place, magic }),
  )
  try {
    return yield* use({ payload })
  } finally {
    free(payload)
  }
}

function smallPayload(batch: RecordBatch | LegacyBatch): Buffer | undefined {
  if (batch.sizeInBytes > STREAM_BYTES_PER_STEP) return undefined
  try {
    return batch.payload({ maxDecompressedBytes: BYTES_PER_STEP })
  } catch (error) {
    if (error instanceof DecompressedTooLargeError) return undefined
    throw error
  }
}

/**
 * Frees a buffer's whole ArrayBuffer at once. The garbage collector would let several buffers of
 * 100 MB pile up.
 */
export function free({ buffer }: Buffer): void {
  void (buffer as ArrayBuffer).transfer(0)
}
