import type { Steps } from '../storage/index.ts'

/** Admits one piece of work at a time, or a few, in the order in which they came. */
export class Lock {
  readonly #places: number
  readonly #waiting: (() => void)[] = []
  #heldCount = 0

  constructor(places = 1) {
    this.#places = places
  }

  /** Who comes now has to wait. */
  get isFull(): boolean {
    return this.#heldCount >= this.#places
  }

  /**
   * Resolves when the caller has a place, which it must {@link release}.
   * @param isUrgent it passes those that wait
   */
  take(isUrgent = false): Promise<void> {
    if (this.isFull)
      return new Promise((goOn) => this.#waiting[isUrgent ? 'unshift' : 'push'](goOn))
    this.#heldCount++
    return Promise.resolve()
  }

  readonly release = (): void => {
    const next = this.#waiting.shift()
    if (next === undefined) this.#heldCount--
    else next()
  };

  /** Does `steps` with a place; without a pause if one is free. They must be done to their end. */
  *hold<Result>(steps: Steps<Result>, isUrgent = false): Steps<Result> {
    const hasToWait = this.isFull
    const taken = this.take(isUrgent)
    if (hasToWait) yield taken
    try {
      return yield* steps
    } finally {
      this.release()
    }
  }
}
