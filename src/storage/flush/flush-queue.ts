import { FairQueue } from '../../base/collections/queues.ts'
// `setImmediate` is imported because a test that runs beside the broker may replace the global one.
import { setImmediate } from '../../base/platform/timers.ts'

/**
 * The most jobs that run at once. Node has four threads for file operations, and password checks
 * need one of them.
 */
const MAX_CONCURRENT_JOBS = 3
/**
 * The topics that every client depends on, and that therefore get priority. The empty name stands
 * for the log directory itself.
 */
const PRIORITY_TOPICS = ['', '__consumer_offsets', '__transaction_state', '__share_group_state']

/**
 * Queues the syncs of one log directory, which wait for the disk in other threads. Only a few run
 * at once, which bounds their file descriptors. Topics take turns, so that thousands of partitions
 * of one topic do not delay another, and the {@link PRIORITY_TOPICS} get every second turn.
 */
export class FlushQueue {
  readonly #priority = new FairQueue<string, () => void>()
  readonly #others = new FairQueue<string, () => void>()
  #wasPriorityTurn = false
  #runningCount = 0

  /** Runs `job` when its turn has come. A job must not wait for another job of this queue. */
  async run(topic: string, job: () => Promise<void>): Promise<void> {
    if (this.#runningCount < MAX_CONCURRENT_JOBS) this.#runningCount++
    else {
      const waiting = PRIORITY_TOPICS.includes(topic) ? this.#priority : this.#others
      await new Promise<void>((start) => waiting.push(topic, start))
    }
    try {
      await job()
    } finally {
      // The next job starts in a later turn of the event loop, so that many jobs that finish
      // immediately cannot add up to one long turn.
      setImmediate(() => this.#startNext())
    }
  }

  #startNext(): void {
    this.#wasPriorityTurn =
      this.#others.isEmpty || (!this.#priority.isEmpty && !this.#wasPriorityTurn)
    const start = (this.#wasPriorityTurn ? this.#priority : this.#others).shift()
    if (start === undefined) this.#runningCount--
    else start()
  }
}
