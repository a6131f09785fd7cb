import { Condition } from '../../base/concurrency/condition.ts'

/** A truncation that takes longer than this is not waited for. */
export const SHORT_TRUNCATION_MS = 50
/** The most truncations that run at a time. Each holds a second copy of the producer state of its partition. */
const MAX_AT_ONCE = 4

/** Runs truncations in order. The next one begins when the one before ends or turns out to be long. */
export class TruncationQueue {
  readonly #running = new Set<Promise<void>>()
  readonly #changed = new Condition()
  #lastBegun = Promise.resolve()
  #size = 0

  /** How many truncations are waiting or running. */
  get size(): number {
    return this.#size
  }

  /** @param truncation must not fail */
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

  /** Resolves when all that were added have ended. */
  async ended(): Promise<void> {
    await this.#lastBegun
    await Promise.all(this.#running)
  }
}
