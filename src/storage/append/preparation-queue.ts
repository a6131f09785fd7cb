/**
 * One worker thread of `BatchWorkers` (storage/append/batch-workers.ts) and its queue. The thread
 * prepares appends, which means that it validates and if necessary rebuilds a batch, and it
 * compresses and decompresses batches.
 */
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

/** The client on whose behalf a job runs. */
export interface Requester {
  /** Once this signal is aborted, none of the client's waiting jobs is started. */
  readonly signal?: AbortSignal | undefined
  /** The topic of the job. Topics take turns, and all jobs without a topic count as one topic. */
  readonly topic?: string | undefined
}

interface Job extends Pick<Requester, 'signal'> {
  /** An ordinary job runs under size limits that keep it short. A huge job may take seconds. */
  readonly kind: 'ordinary' | 'huge'
  readonly order: PreparationOrder
  readonly done: (result: SentAppend | Uint8Array | undefined) => void
  readonly failed: (error: unknown) => void
}

/**
 * Runs jobs in one worker thread, one at a time. Ordinary and huge jobs get equal shares of the
 * thread's time, and within each kind the topics take turns. The thread starts with the first job,
 * and does not keep the process alive.
 */
export class PreparationQueue {
  readonly #waiting: Record<Job['kind'], FairQueue<Requester['topic'], Job>> = {
    ordinary: new FairQueue(),
    huge: new FairQueue(),
  }
  /**
   * How much longer the thread has worked on huge jobs than on ordinary ones, while both kinds were
   * waiting.
   */
  #hugeLeadMs = 0
  #startedAt = 0
  readonly #maxMs: number
  #worker: Worker | undefined
  #isReady = false
  #current: Job | undefined
  #timer: NodeJS.Timeout | undefined

  /** @param maxMs the time limit for preparing one append, after which the thread is terminated */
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

  /** Ends the thread, and rejects the running job and all waiting ones. */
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
      // The request's bytes are copied only now, so that a waiting job takes no extra memory.
      const bytes = order.work === 'prepare' ? lastingCopy(order.bytes) : order.bytes
      this.#worker.postMessage({ ...order, bytes }, [bytes.buffer as ArrayBuffer])
    } catch (cause) {
      return this.#skip(job, noThread(cause))
    }
    this.#current = job
    this.#startClock()
  }

  /**
   * Starts timing the current job. It is called again when the thread has loaded its modules, which
   * takes long on a busy machine and must not count against the time limit.
   */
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
    // The next job starts in a later turn of the event loop, because thousands of jobs may be
    // skipped in a row.
    setImmediate(() => this.#next())
  }

  #start(): Worker {
    const worker = new Worker(workerEntry('preparation'), {
      name: 'prepare',
    })
    this.#isReady = false
    worker.on('message', (answer: PreparationAnswer | 'ready') => {
      // A worker that was terminated may still deliver an answer.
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

  /**
   * Terminates the thread, and rejects the job that it is running. The next job starts a new
   * thread.
   */
  #stop(error: KafkatsError): void {
    void this.#worker?.terminate()
    this.#worker = undefined
    this.#take()?.failed(error)
    this.#next()
  }
}

/**
 * Returns the error for a job that was cancelled. The batch may be intact, so the error code tells
 * a client to send it again.
 */
function unwanted(message = 'nobody waits for the batch any more'): CompressionFailedError {
  return new CompressionFailedError(message, { kafkaError: 'REQUEST_TIMED_OUT' })
}

function noThread(cause: unknown): ResourceUnavailableError {
  return new ResourceUnavailableError(`no thread can decompress the batch: ${messageOf(cause)}`, {
    cause,
  })
}
