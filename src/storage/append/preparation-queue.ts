import { Worker } from 'node:worker_threads'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { FairQueue } from '../../base/collections/queues.ts'
import {
  CompressionFailedError,
  KafkatsError,
  ResourceUnavailableError,
} from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { clearTimeout, performance, setImmediate, setTimeout } from '../../base/platform/timers.ts'
import { workerEntry } from '../../base/platform/worker-entry.ts'
import type { PreparationAnswer, PreparationOrder, SentAppend } from './preparation-worker.ts'

/** For whom a thread works. */
export interface Requester {
  /** No batch is begun after its abort. */
  readonly signal?: AbortSignal | undefined
  /** Topics take turns. All work without one counts as one topic. */
  readonly topic?: string | undefined
}

interface Job extends Pick<Requester, 'signal'> {
  readonly kind: 'ordinary' | 'huge'
  readonly order: PreparationOrder
  readonly done: (result: SentAppend | Uint8Array | undefined) => void
  readonly failed: (error: unknown) => void
}

/**
 * A thread and the batches that wait for it. Ordinary ones and huge ones get equal times. Among each, topics take turns. The thread
 * starts with the first call and does not keep the process alive.
 */
export class PreparationQueue {
  readonly #waiting: Record<Job['kind'], FairQueue<Requester['topic'], Job>> = {
    ordinary: new FairQueue(),
    huge: new FairQueue(),
  }
  /** How much longer the thread has worked on huge batches than on others, while both waited. */
  #hugeLeadMs = 0
  #startedAt = 0
  readonly #maxMs: number
  #worker: Worker | undefined
  #isReady = false
  #current: Job | undefined
  #timer: NodeJS.Timeout | undefined

  /** @param maxMs how long one append may take */
  constructor(maxMs: number) {
    this.#maxMs = maxMs
  }

  run<Result extends SentAppend | Uint8Array | undefined>(
    order: PreparationOrder,
    { signal, topic }: Requester = {},
    kind: Job['kind'] = 'huge',
  ): Promise<Result> {
    return new Promise((resolve, failed) => {
      if (signal?.aborted === true) return failed(unwanted())
      this.#waiting[kind].push(topic, {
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
    const error = unwanted('the broker stops')
    for (const jobs of Object.values(this.#waiting))
      while (!jobs.isEmpty) jobs.shift()?.failed(error)
    this.#stop(error)
  }

  #next(): void {
    if (this.#current !== undefined) return
    const { ordinary, huge } = this.#waiting
    if (ordinary.isEmpty || huge.isEmpty) this.#hugeLeadMs = 0
    const job = (!ordinary.isEmpty && this.#hugeLeadMs >= 0 ? ordinary : huge).shift()
    if (job === undefined) return
    if (job.signal?.aborted === true) return this.#skip(job, unwanted())
    const { order } = job
    try {
      this.#worker ??= this.#start()
      // Of a request's memory that waits, no copy is made before its turn.
      const bytes = order.work === 'prepare' ? lastingCopy(order.bytes) : order.bytes
      this.#worker.postMessage({ ...order, bytes }, [bytes.buffer as ArrayBuffer])
    } catch (cause) {
      return this.#skip(job, noThread(cause))
    }
    this.#current = job
    this.#startClock()
  }

  /** A batch's time counts once the thread has loaded its modules, which takes long on a busy machine. */
  #startClock(): void {
    this.#startedAt = performance.now()
    if (!this.#isReady || this.#current?.order.work !== 'prepare') return
    this.#timer = setTimeout(() => {
      this.#stop(
        new ResourceUnavailableError(`the batch took more than ${this.#maxMs} ms to decompress`),
      )
    }, this.#maxMs)
  }

  #skip(job: Job, error: KafkatsError): void {
    job.failed(error)
    // There may be thousands.
    setImmediate(() => this.#next())
  }

  #start(): Worker {
    const worker = new Worker(workerEntry('preparation'), {
      name: 'prepare',
    })
    this.#isReady = false
    worker.on('message', (answer: PreparationAnswer | 'ready') => {
      // One that was given up may still answer.
      if (worker !== this.#worker) return
      if (answer !== 'ready') return this.#answered(answer)
      this.#isReady = true
      this.#startClock()
    })
    const fail = (cause: unknown): void => {
      if (worker === this.#worker) this.#stop(noThread(cause))
    }
    worker.on('error', fail).on('exit', (status) => fail(`it ended with status ${status}`))
    worker.unref()
    return worker
  }

  #answered(answer: PreparationAnswer): void {
    const job = this.#take()
    if ('refusal' in answer) {
      const { code, message, options } = answer.refusal
      job?.failed(new KafkatsError(code, message, options))
    } else if ('machineFailure' in answer) {
      const { message, hint } = answer.machineFailure
      job?.failed(new ResourceUnavailableError(message, { hint }))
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

/** The batch may be intact, so a client is told to send it again. */
function unwanted(message = 'nobody waits for the batch any more'): CompressionFailedError {
  return new CompressionFailedError(message, { kafkaError: 'REQUEST_TIMED_OUT' })
}

function noThread(cause: unknown): ResourceUnavailableError {
  return new ResourceUnavailableError(`no thread can decompress the batch: ${messageOf(cause)}`, {
    cause,
  })
}
