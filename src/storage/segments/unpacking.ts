import { DecompressedTooLargeError, type Place } from '../../base/errors.ts'
import type { Batch, ReadRecordsOptions } from '../../records/batch.ts'
import type { CompressionType } from '../../records/compression.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { awaitInSteps, BYTES_PER_STEP, type Steps } from '../../base/concurrency/steps.ts'
import type { LogRecord } from '../../records/record.ts'

/** The batch that a payload is of. */
export interface BatchOrigin {
  readonly place: Place
  readonly magic: number
}

/** Compresses and decompresses in another thread. Both reject with what `compress` and `decompress` throw. */
export interface BatchCodecs {
  /** It may take all the memory that `bytes` lies in away: nothing else is to be there. A large result shares its memory with nothing. */
  compress(type: CompressionType, bytes: Buffer): Promise<Buffer>
  /** The result shares its memory with nothing. */
  decompress(type: CompressionType, bytes: Buffer, origin: BatchOrigin): Promise<Buffer>
}

/** A longer stream is not tried: blocks that hold nothing take gzip 0.2 ms for each KB. */
const STREAM_BYTES_PER_STEP = 128 * 1024
/** What is compressed in one step: chosen bytes take gzip 0.5 ms for each KB, and zstd's highest level 2 ms. */
export const COMPRESSED_PER_STEP = 16 * 1024

/** Returns a function that receives each record of a batch, and says when `most` records' worth of work is done since the last pause. */
export function pauses(most: number): (record: LogRecord) => boolean {
  let work = 0
  return ({ key, value, headers }) => {
    let bytes = (key?.length ?? 0) + (value?.length ?? 0)
    for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0)
    work += 1 + headers.length + (bytes >>> 12)
    if (work < most) return false
    work = 0
    return true
  }
}

/**
 * Decompresses a batch, for as many readings of its records as `use` makes. With `codecs` one that is or becomes large is left to them.
 * @param use keeps no record beyond its end
 */
export function* withUnpacked<Result>(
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

/** The collector would let several of 100 MB wait. */
export function free({ buffer }: Buffer): void {
  void (buffer as ArrayBuffer).transfer(0)
}
