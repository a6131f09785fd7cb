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
import type { PreparationAnswer, PreparationTask, SerializedAppend } from './preparation-worker.ts'

/** The client on whose behalf a job runs. */
export interface JobRequester {
  /** Once this signal is aborted, none of the client's waiting jobs is started. */
  readonly signal?: AbortSignal | undefined
  /** The topic of the job. Topics take turns, and all jobs without a topic count as one topic. */
  readonly topic?: string | undefined
}

interface Job extends Pick<JobRequester, 'signal'> {
  /** An ordinary job runs under size limits that keep it short. A huge job may take seconds. */
  readonly kind: 'ordinary' | 'huge'
  readonly task: PreparationTask
  readonly done: (result: SerializedAppend | Uint8Array | undefined) => void
  readonly failed: (error: unknown) => void
}

/**
 * Runs jobs in one worker thread, one at a time. Ordinary and huge jobs get equal shares of the
 * thread's time, and within each kind the topics take turns. The thread starts with the first job,
 * and does not keep the process alive.
 */
export class PreparationQueue {
  readonly #waiting: Record<Job['kind'], FairQueue<JobRequester['topic'], Job>> = {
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
  /** Whether the worker has sent `'ready'`, which it does once it has loaded its modules. */
  #isReady = false
  #current: Job | undefined
  #timer: NodeJS.Timeout | undefined

  /** @param maxMs the time limit for preparing one append, after which the thread is terminated */
  constructor(maxMs: number) {
    this.#maxMs = maxMs
  }

  run<Result extends SerializedAppend | Uint8Array | undefined>(
    task: PreparationTask,
    { signal, topic }: JobRequester = {},
    kind: Job['kind'] = 'huge',
  ): Promise<Result> {
    return new Promise((resolve, failed) => {
      if (signal?.aborted === true) return failed(cancelledError())
      this.#waiting[kind].push(topic, {
        signal,
        kind,
        task,
        done: (result) => resolve(result as Result),
        failed,
      })
      this.#startNext()
    })
  }

  /** Ends the thread, and rejects the running job and all waiting ones. */
  close(): void {
    const error = cancelledError('the broker stops')
    for (const jobs of Object.values(this.#waiting))
      while (!jobs.isEmpty) jobs.shift()?.failed(error)
    this.#stop(error)
  }

  #startNext(): void {
    if (this.#current !== undefined) return
    const { ordinary, huge } = this.#waiting
    if (ordinary.isEmpty || huge.isEmpty) this.#hugeLeadMs = 0
    // If both kinds are waiting, the one that has had less of the thread's time goes next.
    const job = (!ordinary.isEmpty && this.#hugeLeadMs >= 0 ? ordinary : huge).shift()
    if (job === undefined) return
    if (job.signal?.aborted === true) return this.#skip(job, cancelledError())
    const { task } = job
    try {
      this.#worker ??= this.#start()
      // The request's bytes are copied only now, so that a waiting job takes no extra memory.
      const bytes = task.work === 'prepare' ? lastingCopy(task.bytes) : task.bytes
      this.#worker.postMessage({ ...task, bytes }, [bytes.buffer as ArrayBuffer])
    } catch (cause) {
      return this.#skip(job, noThreadError(cause))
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
    if (!this.#isReady || this.#current?.task.work !== 'prepare') return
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
    setImmediate(() => this.#startNext())
  }

  #start(): Worker {
    const worker = new Worker(workerEntry('preparation'), {
      name: 'prepare',
    })
    this.#isReady = false
    worker.on('message', (answer: PreparationAnswer | 'ready') => {
      // A worker that was terminated may still deliver an answer.
      if (worker !== this.#worker) return
      if (answer !== 'ready') return this.#onAnswer(answer)
      this.#isReady = true
      this.#startClock()
    })
    const fail = (cause: unknown): void => {
      if (worker === this.#worker) this.#stop(noThreadError(cause))
    }
    worker.on('error', fail).on('exit', (status) => fail(`it ended with status ${status}`))
    worker.unref()
    return worker
  }

  #onAnswer(answer: PreparationAnswer): void {
    const job = this.#finishCurrent()
    if ('refusal' in answer) {
      const { code, message, options } = answer.refusal
      job?.failed(new KafkatsError(code, message, options))
    } else if ('machineFailure' in answer) {
      const { message, hint } = answer.machineFailure
      job?.failed(new ResourceUnavailableError(message, { hint }))
    } else job?.done(answer.result)
    this.#startNext()
  }

  #finishCurrent(): Job | undefined {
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
    this.#finishCurrent()?.failed(error)
    this.#startNext()
  }
}

/**
 * Returns the error for a job that was cancelled. The batch may be intact, so the error code tells
 * a client to send it again.
 */
function cancelledError(message = 'nobody waits for the batch any more'): CompressionFailedError {
  return new CompressionFailedError(message, { kafkaError: 'REQUEST_TIMED_OUT' })
}

function noThreadError(cause: unknown): ResourceUnavailableError {
  return new ResourceUnavailableError(`no thread can decompress the batch: ${messageOf(cause)}`, {
    cause,
  })
}
