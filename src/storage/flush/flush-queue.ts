// Not the global one, which a test beside the broker may replace.
import { setImmediate } from 'node:timers'

/** Node has four threads for files, and logins need one of them. */
const JOBS_AT_ONCE = 3
/** All clients depend on them. The first is the root itself. */
const SHARED = ['', '__consumer_offsets', '__transaction_state']

/** What starts the jobs that wait, by topic. The first topic is next. */
type Waiting = Map<string, (() => void)[]>

/**
 * The jobs of a log directory that wait for the disk in other threads. Few run at once, which bounds their descriptors, and topics take
 * turns: thousands of partitions of one do not keep another waiting. Every second turn is for the root and the coordinators, if they wait.
 */
export class FlushQueue {
  readonly #shared: Waiting = new Map()
  readonly #others: Waiting = new Map()
  #wasShared = false
  #runningCount = 0

  /** Does `job` when it is its turn. It must not wait for another job. */
  async run(topic: string, job: () => Promise<void>): Promise<void> {
    if (this.#runningCount < JOBS_AT_ONCE) this.#runningCount++
    else {
      const waiting = SHARED.includes(topic) ? this.#shared : this.#others
      const starts = waiting.get(topic) ?? []
      waiting.set(topic, starts)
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
    this.#wasShared = this.#others.size === 0 || (this.#shared.size > 0 && !this.#wasShared)
    const waiting = this.#wasShared ? this.#shared : this.#others
    const [next] = waiting
    if (next === undefined) {
      this.#runningCount--
      return
    }
    const [topic, starts] = next
    starts.shift()?.()
    waiting.delete(topic)
    if (starts.length > 0) waiting.set(topic, starts)
  }
}
