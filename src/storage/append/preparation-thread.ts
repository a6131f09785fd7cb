import { setImmediate } from 'node:timers'
import { Worker } from 'node:worker_threads'
import { CompressionFailedError, KafkatsError } from '../../errors.ts'
import { workerEntry } from '../../worker-entry.ts'
import type { CompressionType } from '../../records/compression.ts'
import { BYTES_A_STEP } from '../segments/in-one-go.ts'
import type { BatchCodecs, BatchOrigin } from '../segments/unpacking.ts'
import type { PreparationAnswer, PreparationOrder, SentAppend } from './preparation-worker.ts'
import type { PreparationParams, PreparedAppend } from './prepared.ts'

/** A batch that takes longer is not one that a producer made to be read. */
const MAX_MS = 15_000
/** Producers fill a batch to a MB at most, which seldom unpacks to more. */
const ORDINARY_BYTES = 8 * 1024 * 1024
/** Of an ordinary batch that is rebuilt. */
const ORDINARY_ITEMS = 100_000

interface Job {
  /** It is not begun after its abort. */
  readonly signal: AbortSignal | undefined
  readonly kind: 'ordinary' | 'huge'
  readonly order: PreparationOrder
  readonly done: (result: SentAppend | Uint8Array | undefined) => void
  readonly failed: (error: unknown) => void
}

/**
 * Prepares appends, and compresses and decompresses large batches, in a thread of its own. Ordinary batches and huge ones get equal
 * times, each in the order of the calls. It starts with the first call and does not keep the
 * process alive. Who waits for an answer before the next call can have no more than one batch in the queue.
 */
export class PreparationThread implements BatchCodecs {
  readonly #waiting: Record<Job['kind'], Job[]> = { ordinary: [], huge: [] }
  /** How much longer the thread has worked on huge batches than on others, while both waited. */
  #hugeLeadMs = 0
  #startedAt = 0
  readonly #maxMs: number
  #worker: Worker | undefined
  #current: Job | undefined
  #timer: NodeJS.Timeout | undefined

  /** @param maxMs how long one append may take */
  constructor(maxMs = MAX_MS) {
    this.#maxMs = maxMs
  }

  /**
   * Rejects with what the log would refuse the batch with, and with CompressionFailedError if it takes too long.
   * @param bytes stay as they are until the promise is settled
   * @returns undefined if `bytes` hold no complete batch
   */
  async prepare(
    bytes: Buffer,
    params: PreparationParams,
    signal?: AbortSignal,
  ): Promise<PreparedAppend | undefined> {
    const { maxDecompressedBytes = Infinity, bounds } = params
    const ordinary = {
      ...params,
      maxDecompressedBytes: Math.min(maxDecompressedBytes, ORDINARY_BYTES),
      bounds: bounds && { ...bounds, rebuiltItems: Math.min(bounds.rebuiltItems, ORDINARY_ITEMS) },
    }
    const attempt = (
      kind: Job['kind'],
      params: PreparationParams,
    ): Promise<SentAppend | undefined> => this.#do({ work: 'prepare', bytes, params }, signal, kind)
    const prepared = await attempt('ordinary', ordinary).catch((error: unknown) => {
      const isHuge =
        error instanceof KafkatsError && error.code === 'KAFKATS_DECOMPRESSED_TOO_LARGE'
      if (!isHuge || maxDecompressedBytes <= ORDINARY_BYTES) throw error
      return attempt('huge', params)
    })
    return prepared && { ...prepared, bytes: asBuffer(prepared.bytes) }
  }

  async compress(type: CompressionType, bytes: Buffer): Promise<Buffer> {
    return asBuffer(await this.#do<Uint8Array>({ work: 'compress', bytes, type }))
  }

  async decompress(
    type: CompressionType,
    bytes: Buffer,
    origin: BatchOrigin,
    signal?: AbortSignal,
  ): Promise<Buffer> {
    const own = new Uint8Array(bytes.length)
    for (let at = 0; at < bytes.length; at += BYTES_A_STEP) {
      if (at > 0) await new Promise((goOn) => setImmediate(goOn))
      own.set(bytes.subarray(at, at + BYTES_A_STEP), at)
    }
    return asBuffer(
      await this.#do<Uint8Array>({ work: 'decompress', bytes: own, type, origin }, signal),
    )
  }

  /** The same for one client: what has not begun when `signal` is aborted rejects with CompressionFailedError. */
  until(signal: AbortSignal | undefined): BatchCodecs & Pick<PreparationThread, 'prepare'> {
    return {
      prepare: (bytes, params) => this.prepare(bytes, params, signal),
      compress: (type, bytes) => this.compress(type, bytes),
      decompress: (type, bytes, origin) => this.decompress(type, bytes, origin, signal),
    }
  }

  #do<Result extends SentAppend | Uint8Array | undefined>(
    order: PreparationOrder,
    signal?: AbortSignal,
    kind: Job['kind'] = 'huge',
  ): Promise<Result> {
    return new Promise((resolve, failed) => {
      if (signal?.aborted === true) return failed(unwanted())
      this.#waiting[kind].push({
        signal,
        kind,
        order,
        done: (result) => resolve(result as Result),
        failed,
      })
      this.#next()
    })
  }

  /** Ends the thread; what waits is refused. */
  close(): void {
    const waiting = Object.values(this.#waiting).flatMap((jobs) => jobs.splice(0))
    const error = new CompressionFailedError('the broker stops')
    this.#stop(error)
    for (const { failed } of waiting) failed(error)
  }

  #next(): void {
    if (this.#current !== undefined) return
    const { ordinary, huge } = this.#waiting
    if (ordinary.length === 0 || huge.length === 0) this.#hugeLeadMs = 0
    const job = (ordinary.length > 0 && this.#hugeLeadMs >= 0 ? ordinary : huge).shift()
    if (job === undefined) return
    if (job.signal?.aborted === true) return this.#skip(job, unwanted())
    try {
      this.#worker ??= this.#start()
    } catch (cause) {
      const message = 'no thread can be started to unpack the batch'
      return this.#skip(job, new CompressionFailedError(message, { cause }))
    }
    this.#current = job
    this.#startedAt = performance.now()
    const { order } = job
    // Of a request's memory that waits, no copy is made before its turn.
    const bytes = order.work === 'prepare' ? new Uint8Array(order.bytes) : order.bytes
    this.#worker.postMessage({ ...order, bytes }, [bytes.buffer as ArrayBuffer])
    if (order.work !== 'prepare') return
    this.#timer = setTimeout(() => {
      this.#stop(new CompressionFailedError(`the batch took more than ${this.#maxMs} ms to unpack`))
    }, this.#maxMs)
  }

  #skip(job: Job, error: KafkatsError): void {
    job.failed(error)
    // There may be thousands.
    setImmediate(() => this.#next())
  }

  #start(): Worker {
    const worker = new Worker(workerEntry(new URL('./preparation-worker.js', import.meta.url)), {
      name: 'prepare',
    })
    worker.on('message', (answer: PreparationAnswer) => this.#answered(answer))
    // Out of memory, for one.
    worker.on('error', (cause) => {
      if (worker === this.#worker)
        this.#stop(new CompressionFailedError('the batch cannot be unpacked', { cause }))
    })
    worker.unref()
    return worker
  }

  #answered(answer: PreparationAnswer): void {
    const job = this.#take()
    if ('refusal' in answer) {
      const { code, message, options } = answer.refusal
      job?.failed(new KafkatsError(code, message, options))
    } else job?.done(answer.result)
    this.#next()
  }

  #take(): Job | undefined {
    clearTimeout(this.#timer)
    const job = this.#current
    this.#current = undefined
    this.#hugeLeadMs += (performance.now() - this.#startedAt) * (job?.kind === 'huge' ? 1 : -1)
    return job
  }

  /** Gives up the batch in work, and the thread with it. */
  #stop(error: KafkatsError): void {
    void this.#worker?.terminate()
    this.#worker = undefined
    this.#take()?.failed(error)
    this.#next()
  }
}

function unwanted(): CompressionFailedError {
  return new CompressionFailedError('nobody waits for the batch any more')
}

/** A Buffer arrives from another thread as plain bytes. */
function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}
