// Not the global one, which a test beside the broker may replace.
import { setImmediate } from 'node:timers'

/** Node has four threads for files, and logins need one of them. */
const JOBS_AT_ONCE = 3
/** All clients depend on them. The first is the root itself. */
const SHARED = ['', '__consumer_offsets', '__transaction_state']

/**
 * The jobs of a data root that wait for the disk in other threads. Few run at once, which bounds their descriptors, and topics take
 * turns: thousands of partitions of one do not keep another waiting. Every second turn is for the root and the coordinators, if they wait.
 */
export class DiskQueue {
  /** What starts the jobs that wait, by topic. The first topic is next. */
  readonly #waiting = new Map<string, (() => void)[]>()
  /** In the order of their next turns. */
  #shared = SHARED
  #wasShared = false
  #runningCount = 0

  /** Does `job` when it is its turn. It must not wait for another job. */
  async run(topic: string, job: () => Promise<void>): Promise<void> {
    if (this.#runningCount < JOBS_AT_ONCE) this.#runningCount++
    else {
      const starts = this.#waiting.get(topic) ?? []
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
    const shared = this.#wasShared
      ? undefined
      : this.#shared.find((each) => this.#waiting.has(each))
    this.#wasShared = shared !== undefined
    if (shared !== undefined)
      this.#shared = [...this.#shared.filter((each) => each !== shared), shared]
    const topic = shared ?? oldest
    const starts = this.#waiting.get(topic) ?? []
    starts.shift()?.()
    this.#waiting.delete(topic)
    if (starts.length > 0) this.#waiting.set(topic, starts)
  }
}
