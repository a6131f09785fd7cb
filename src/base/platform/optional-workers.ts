import { setTimeout as sleep } from 'node:timers/promises'
import type { Worker } from 'node:worker_threads'
import { nodeRequire } from './packaged-files.ts'
import { countWorker, THREAD_JOBS, type ThreadJob } from './thread-budget.ts'
import { workerEntry } from './worker-entry.ts'

/** How long after the first failure of a worker `stop` lets the others exit by themselves. */
const GRACE_MS = 5000

/**
 * A set of worker threads that only speed a command up, and do not affect its result. It is no
 * error if one cannot start or fails, because the command does whatever no worker has done.
 * `allowedThreads` (base/platform/thread-budget.ts) says how many to start.
 */
export class OptionalWorkers {
  readonly #job: ThreadJob
  /** Each running worker, with the function that removes it from the process's thread budget. */
  readonly #running = new Map<Worker, () => void>()
  /**
   * Resolves {@link GRACE_MS} after the first failure of a worker. Undefined if none has failed.
   */
  #grace: Promise<void> | undefined

  constructor(job: ThreadJob) {
    this.#job = job
  }

  /** The workers that have not exited. */
  get running(): Worker[] {
    return [...this.#running.keys()]
  }

  /** Starts up to `count` workers, and returns them. They keep the process alive. */
  start(count: number): Worker[] {
    const started: Worker[] = []
    try {
      while (started.length < count) started.push(this.#startOne())
    } catch {
      // The system may refuse a thread, and so does Node's permission model.
    }
    return started
  }

  #startOne(): Worker {
    const { entry, youngHeapMb } = THREAD_JOBS[this.#job]
    // Most commands start no thread, and need not load the module.
    const threads = nodeRequire('node:worker_threads') as { readonly Worker: typeof Worker }
    const worker = new threads.Worker(workerEntry(entry), {
      name: this.#job,
      resourceLimits: { maxYoungGenerationSizeMb: youngHeapMb },
    })
    const uncount = countWorker(this.#job)
    this.#running.set(worker, uncount)
    worker.on('error', () => {
      this.#grace ??= sleep(GRACE_MS, undefined, { ref: false })
    })
    worker.on('exit', () => {
      this.#running.delete(worker)
      uncount()
    })
    return worker
  }

  /**
   * Removes workers that are about to exit from the thread budget. A synchronous caller may begin
   * its next job before their exit events arrive.
   */
  release(): void {
    for (const uncount of this.#running.values()) uncount()
  }

  /**
   * Ends the workers. After one has failed, the others get time to fail in the same way, because
   * Node aborts the process if a thread is terminated while it reports an error.
   */
  async stop(): Promise<void> {
    if (this.#grace !== undefined) {
      const exits = this.running.map((it) => new Promise((resolve) => it.once('exit', resolve)))
      await Promise.race([Promise.all(exits), this.#grace])
    }
    this.release()
    await Promise.all(this.running.map((worker) => worker.terminate()))
  }
}
