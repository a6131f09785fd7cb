/**
 * Moves the broker's expensive work on batches off the event loop, into two worker threads.
 *
 * A batch is "ordinary" if it stays within the `ORDINARY_…` limits below, and so is known to be
 * quick. Every append is first tried under those limits. Only one that exceeds them is repeated
 * under the caller's own limits, so that a huge batch does not hold up the ordinary ones.
 */
import { asBuffer } from '../../base/bytes/views.ts'
import { KafkatsError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { setImmediate } from '../../base/platform/timers.ts'
import type { CompressionType } from '../../records/compression.ts'
import { COMPRESSED_PER_STEP } from '../segments/stepwise-decompression.ts'
import { BYTES_PER_STEP } from '../../base/concurrency/steps.ts'
import type { BatchCodecs, BatchOrigin } from '../segments/stepwise-decompression.ts'
import { PreparationQueue, type JobRequester } from './preparation-queue.ts'
import type { SerializedAppend } from './preparation-worker.ts'
import type { PreparationParams, PreparedAppend } from './prepared-append.ts'

/**
 * The default time limit for one job. No batch that a producer sends in good faith takes longer.
 */
const MAX_MS = 15_000
/**
 * The largest decompressed size of an ordinary batch. Producers fill a batch to at most 1 MB, which
 * seldom decompresses to more than this.
 */
const ORDINARY_BYTES = 8 * 1024 * 1024
/**
 * An ordinary batch decompresses to at most this many times its size, so that a short request
 * cannot take long.
 */
const ORDINARY_GROWTH = 100
/** A decompressed size up to this is ordinary, whatever the batch's compressed size. */
const ALWAYS_ORDINARY_BYTES = 1024 * 1024
/** The most record headers in an ordinary batch. */
const ORDINARY_HEADERS = 200_000
/** The most records and headers, together, in an ordinary batch that has to be rebuilt. */
const ORDINARY_REBUILT_ITEMS = 100_000
/** The most bytes of records in an ordinary batch that has to be compressed. */
const ORDINARY_COMPRESSED_BYTES = 1024 * 1024

/**
 * Prepares appends (validates them, and rebuilds them if necessary), and compresses and
 * decompresses large batches, outside the event loop. A caller that waits for each result before
 * its next call has at most one batch in the queues.
 */
export class BatchWorkers implements BatchCodecs {
  /**
   * The queue for ordinary batches that need little or no compression, which must not wait behind
   * one that takes seconds. All other work goes to `#slow`.
   */
  readonly #quick: PreparationQueue
  readonly #slow: PreparationQueue

  /** @param maxMs the time limit for one job */
  constructor(maxMs = MAX_MS) {
    this.#quick = new PreparationQueue(maxMs)
    this.#slow = new PreparationQueue(maxMs)
  }

  /**
   * Prepares a producer's batch for the append in a worker. Rejects with the error that the log
   * would throw for the batch, and with ResourceUnavailableError if the thread fails or takes too
   * long.
   * @param bytes must not change until the promise is settled
   * @returns undefined if `bytes` hold no complete batch
   */
  async prepare(
    bytes: Buffer,
    params: PreparationParams,
    requester?: JobRequester,
  ): Promise<PreparedAppend | undefined> {
    const attempt = (
      queue: PreparationQueue,
      ordinaryParams?: PreparationParams,
    ): Promise<SerializedAppend | undefined> =>
      queue.run(
        { work: 'prepare', bytes, params: ordinaryParams ?? params },
        requester,
        ordinaryParams && 'ordinary',
      )
    const runInSlowQueue = (): Promise<SerializedAppend | undefined> =>
      attempt(this.#slow, withOrdinaryLimits(bytes, params, ORDINARY_COMPRESSED_BYTES)).catch(
        ifTooLarge(() => attempt(this.#slow)),
      )
    // There are up to three attempts, and each runs only if the one before exceeded its limits: the
    // quick queue, the slow queue with ordinary limits, and the slow queue with the caller's
    // limits. A topic that prescribes a codec begins with the second.
    const prepared = await (['producer', 'none'].includes(params.config.compressionType)
      ? attempt(this.#quick, withOrdinaryLimits(bytes, params, COMPRESSED_PER_STEP)).catch(
          ifTooLarge(runInSlowQueue),
        )
      : runInSlowQueue())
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
    // The worker takes over the memory of its input, so it gets a copy, which is made in steps to
    // keep the event loop responsive.
    const inputCopy = zeroedBuffer(bytes.length)
    for (let at = 0; at < bytes.length; at += BYTES_PER_STEP) {
      if (at > 0) await new Promise((resolve) => setImmediate(resolve))
      inputCopy.set(bytes.subarray(at, at + BYTES_PER_STEP), at)
    }
    return asBuffer(
      await this.#slow.run<Uint8Array>(
        { work: 'decompress', bytes: inputCopy, type, origin },
        { signal },
      ),
    )
  }

  /**
   * Returns these workers bound to one client. A preparation or decompression that has not begun
   * when `signal` is aborted rejects with CompressionFailedError.
   * @param topic the topic of the client's appends; topics take turns in the queues
   */
  forClient(
    signal: AbortSignal | undefined,
    topic?: string,
  ): BatchCodecs & Pick<BatchWorkers, 'prepare'> {
    return {
      prepare: (bytes, params) => this.prepare(bytes, params, { signal, topic }),
      compress: (type, bytes) => this.compress(type, bytes),
      decompress: (type, bytes, origin) => this.decompress(type, bytes, origin, signal),
    }
  }

  /** Ends the threads, and rejects the jobs that are waiting. */
  close(): void {
    this.#quick.close()
    this.#slow.close()
  }
}

/** Returns `params` with their limits lowered to those of an ordinary batch. */
function withOrdinaryLimits(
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
      rebuiltItems: Math.min(bounds.rebuiltItems, ORDINARY_REBUILT_ITEMS),
    },
  }
}

/**
 * Returns a rejection handler that calls `next` if a batch exceeded its limits, and rethrows any
 * other error.
 */
function ifTooLarge<Result>(next: () => Result): (error: unknown) => Result {
  return (error) => {
    if (error instanceof KafkatsError && error.code === 'KAFKATS_DECOMPRESSED_TOO_LARGE')
      return next()
    throw error
  }
}
