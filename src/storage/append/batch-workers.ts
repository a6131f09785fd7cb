import { asBuffer } from '../../base/bytes/views.ts'
import { KafkatsError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { setImmediate } from '../../base/platform/timers.ts'
import type { CompressionType } from '../../records/compression.ts'
import { COMPRESSED_PER_STEP } from '../segments/unpacking.ts'
import { BYTES_PER_STEP } from '../../base/concurrency/steps.ts'
import type { BatchCodecs, BatchOrigin } from '../segments/unpacking.ts'
import { PreparationQueue, type Requester } from './preparation-queue.ts'
import type { SentAppend } from './preparation-worker.ts'
import type { PreparationParams, PreparedAppend } from './prepared.ts'

/** A batch that takes longer is not one that a producer made to be read. */
const MAX_MS = 15_000
/** Producers fill a batch to a MB at most, which seldom unpacks to more. */
const ORDINARY_BYTES = 8 * 1024 * 1024
/** Times its size: short requests must not take long. */
const ORDINARY_GROWTH = 100
/** Whatever its size. */
const ALWAYS_ORDINARY_BYTES = 1024 * 1024
const ORDINARY_HEADERS = 200_000
/** Of an ordinary batch that is rebuilt. */
const ORDINARY_ITEMS = 100_000
/** Of one that has to be compressed. */
const ORDINARY_COMPRESSED_BYTES = 1024 * 1024

/**
 * Prepares appends, and compresses and decompresses large batches, outside of the event loop. Who waits for an answer before the next
 * call can have no more than one batch in the queues.
 */
export class BatchWorkers implements BatchCodecs {
  /** For ordinary batches that stay packed as they are. They must not wait for one that takes seconds. */
  readonly #quick: PreparationQueue
  readonly #slow: PreparationQueue

  /** @param maxMs how long one append may take */
  constructor(maxMs = MAX_MS) {
    this.#quick = new PreparationQueue(maxMs)
    this.#slow = new PreparationQueue(maxMs)
  }

  /**
   * Rejects with what the log would refuse the batch with, and with ResourceUnavailableError if the thread fails or takes too long.
   * @param bytes stay as they are until the promise is settled
   * @returns undefined if `bytes` hold no complete batch
   */
  async prepare(
    bytes: Buffer,
    params: PreparationParams,
    requester?: Requester,
  ): Promise<PreparedAppend | undefined> {
    const attempt = (
      queue: PreparationQueue,
      limited?: PreparationParams,
    ): Promise<SentAppend | undefined> =>
      queue.run(
        { work: 'prepare', bytes, params: limited ?? params },
        requester,
        limited && 'ordinary',
      )
    const slowly = (): Promise<SentAppend | undefined> =>
      attempt(this.#slow, ordinary(bytes, params, ORDINARY_COMPRESSED_BYTES)).catch(
        ifTooLarge(() => attempt(this.#slow)),
      )
    const prepared = await (['producer', 'none'].includes(params.config.compressionType)
      ? attempt(this.#quick, ordinary(bytes, params, COMPRESSED_PER_STEP)).catch(ifTooLarge(slowly))
      : slowly())
    return prepared && { ...prepared, bytes: asBuffer(prepared.bytes) }
  }

  async compress(type: CompressionType, bytes: Buffer): Promise<Buffer> {
    return asBuffer(await this.#slow.run<Uint8Array>({ work: 'compress', bytes, type }))
  }

  async decompress(
    type: CompressionType,
    bytes: Buffer,
    origin: BatchOrigin,
    signal?: AbortSignal,
  ): Promise<Buffer> {
    const own = zeroedBuffer(bytes.length)
    for (let at = 0; at < bytes.length; at += BYTES_PER_STEP) {
      if (at > 0) await new Promise((goOn) => setImmediate(goOn))
      own.set(bytes.subarray(at, at + BYTES_PER_STEP), at)
    }
    return asBuffer(
      await this.#slow.run<Uint8Array>(
        { work: 'decompress', bytes: own, type, origin },
        { signal },
      ),
    )
  }

  /**
   * The same for one client: what has not begun when `signal` is aborted rejects with CompressionFailedError.
   * @param topic of its appends; topics take turns
   */
  until(
    signal: AbortSignal | undefined,
    topic?: string,
  ): BatchCodecs & Pick<BatchWorkers, 'prepare'> {
    return {
      prepare: (bytes, params) => this.prepare(bytes, params, { signal, topic }),
      compress: (type, bytes) => this.compress(type, bytes),
      decompress: (type, bytes, origin) => this.decompress(type, bytes, origin, signal),
    }
  }

  /** Ends the threads; what waits is refused. */
  close(): void {
    this.#quick.close()
    this.#slow.close()
  }
}

function ordinary(
  { length }: Buffer,
  params: PreparationParams,
  compressedBytes: number,
): PreparationParams {
  const { maxDecompressedBytes = Infinity, bounds } = params
  const grownBytes = Math.max(ALWAYS_ORDINARY_BYTES, ORDINARY_GROWTH * length)
  return {
    ...params,
    maxDecompressedBytes: Math.min(maxDecompressedBytes, ORDINARY_BYTES, grownBytes),
    bounds: bounds && {
      compressedBytes,
      batchHeaders: ORDINARY_HEADERS,
      ...bounds,
      rebuiltItems: Math.min(bounds.rebuiltItems, ORDINARY_ITEMS),
    },
  }
}

function ifTooLarge<Result>(next: () => Result): (error: unknown) => Result {
  return (error) => {
    if (error instanceof KafkatsError && error.code === 'KAFKATS_DECOMPRESSED_TOO_LARGE')
      return next()
    throw error
  }
}
