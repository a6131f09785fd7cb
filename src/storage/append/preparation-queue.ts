import { setImmediate } from 'node:timers'
import { Worker } from 'node:worker_threads'
import { CompressionFailedError, KafkatsError } from '../../errors.ts'
import { workerEntry } from '../../worker-entry.ts'
import type { PreparationAnswer, PreparationOrder, SentAppend } from './preparation-worker.ts'

interface Job {
  /** It is not begun after its abort. */
  readonly signal: AbortSignal | undefined
  readonly kind: 'ordinary' | 'huge'
  readonly order: PreparationOrder
  readonly done: (result: SentAppend | Uint8Array | undefined) => void
  readonly failed: (error: unknown) => void
}

/**
 * A thread and the batches that wait for it. Ordinary ones and huge ones get equal times, each in the order of the calls. The thread
 * starts with the first call and does not keep the process alive.
 */
export class PreparationQueue {
  readonly #waiting: Record<Job['kind'], Job[]> = { ordinary: [], huge: [] }
  /** How much longer the thread has worked on huge batches than on others, while both waited. */
  #hugeLeadMs = 0
  #startedAt = 0
  readonly #maxMs: number
  #worker: Worker | undefined
  #current: Job | undefined
  #timer: NodeJS.Timeout | undefined

  /** @param maxMs how long one append may take */
  constructor(maxMs: number) {
    this.#maxMs = maxMs
  }

  run<Result extends SentAppend | Uint8Array | undefined>(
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
    worker.on('message', (answer: PreparationAnswer) => {
      // One that was given up may still answer.
      if (worker === this.#worker) this.#answered(answer)
    })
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
