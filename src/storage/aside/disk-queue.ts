// Not the global one, which a test beside the broker may replace.
import { setImmediate } from 'node:timers'

/** Node has four threads for files, and logins need one of them. */
const JOBS_AT_ONCE = 3
const NEWEST_KEPT = 64

/**
 * The jobs of a data root that wait for the disk in other threads. Few run at once, which bounds their descriptors, and topics take
 * turns: thousands of partitions of one do not keep another waiting. Nor do thousands of topics that came together: every second turn is for
 * the topic that came last.
 */
export class DiskQueue {
  /** What starts the jobs that wait, by topic. The first topic is next. */
  readonly #waiting = new Map<string, (() => void)[]>()
  /** Topics that wait for their first turn; the newest last. */
  #newest: string[] = []
  #isNewestsTurn = true
  #runningCount = 0

  /** Does `job` when it is its turn. It must not wait for another job. */
  async run(topic: string, job: () => Promise<void>): Promise<void> {
    if (this.#runningCount < JOBS_AT_ONCE) this.#runningCount++
    else {
      const starts = this.#waiting.get(topic) ?? []
      if (starts.length === 0) this.#newest = [...this.#newest, topic].slice(-NEWEST_KEPT)
      this.#waiting.set(topic, starts)
      await new Promise<void>((start) => starts.push(start))
    }
    try {
      await job()
    } finally {
      // Jobs that find nothing to wait for must not add up in one turn of the event loop.
      setImmediate(() => this.#startNext())
    }
  }

  #startNext(): void {
    const [oldest] = this.#waiting.keys()
    if (oldest === undefined) {
      this.#runningCount--
      return
    }
    this.#isNewestsTurn = !this.#isNewestsTurn
    const topic = (this.#isNewestsTurn ? this.#newest.at(-1) : undefined) ?? oldest
    this.#newest = this.#newest.filter((each) => each !== topic)
    const starts = this.#waiting.get(topic) ?? []
    starts.shift()?.()
    this.#waiting.delete(topic)
    if (starts.length > 0) this.#waiting.set(topic, starts)
  }
}
