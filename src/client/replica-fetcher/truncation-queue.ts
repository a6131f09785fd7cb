import { Condition } from '../../concurrency/condition.ts'

/** Nobody waits longer for a cut. */
export const SHORT_TRUNCATION_MS = 50
/** Each has a second copy of its partition's producers. */
const MAX_AT_ONCE = 4

/** Cuts of copies in their order. The next begins when one ends or turns out to be long. */
export class TruncationQueue {
  readonly #running = new Set<Promise<void>>()
  readonly #changed = new Condition()
  #lastBegun = Promise.resolve()
  #size = 0

  /** Of those that wait or run. */
  get size(): number {
    return this.#size
  }

  /** @param cut must not fail */
  add(cut: () => Promise<void>): void {
    this.#size++
    this.#lastBegun = this.#lastBegun.then(async () => {
      const running = cut().then(() => {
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
