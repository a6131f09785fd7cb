import { Condition } from '../../../base/concurrency/condition.ts'

/** How long the fetcher, or the next truncation, waits for a truncation before it goes on. */
export const SHORT_TRUNCATION_MS = 50
/** The most truncations that run at a time. Each holds a second copy of the producer state of its partition. */
const MAX_AT_ONCE = 4

/**
 * Runs the log truncations of a `ReplicaFetcher` in order. The next one begins when the one before
 * ends, or has run for {@link SHORT_TRUNCATION_MS}.
 */
export class TruncationQueue {
  readonly #running = new Set<Promise<void>>()
  readonly #changed = new Condition()
  #lastBegun = Promise.resolve()
  #size = 0

  /** How many truncations are waiting or running. */
  get size(): number {
    return this.#size
  }

  /** Queues a truncation, whose promise must not reject. */
  add(truncation: () => Promise<void>): void {
    this.#size++
    this.#lastBegun = this.#lastBegun.then(async () => {
      const running = truncation().then(() => {
        this.#size--
        this.#running.delete(running)
        this.#changed.notifyAll()
      })
      this.#running.add(running)
      do await this.#changed.wait(SHORT_TRUNCATION_MS)
      while (this.#running.size >= MAX_AT_ONCE)
    })
  }

  /** Resolves when all queued truncations have ended. */
  async ended(): Promise<void> {
    await this.#lastBegun
    await Promise.all(this.#running)
  }
}
