import type { Steps } from './steps.ts'

/** Admits one piece of work at a time, or a few, in the order in which they came. */
export class Semaphore {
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
   * @param signal its abort ends a wait, with its reason and without a place
   */
  acquire(isUrgent = false, signal?: AbortSignal): Promise<void> {
    if (this.isFull) return this.#wait(isUrgent, signal)
    this.#heldCount++
    return Promise.resolve()
  }

  #wait(isUrgent: boolean, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const drop = (): void => {
        this.#waiting.splice(this.#waiting.indexOf(goOn), 1)
        reject(signal?.reason as Error)
      }
      const goOn = (): void => {
        signal?.removeEventListener('abort', drop)
        resolve()
      }
      this.#waiting[isUrgent ? 'unshift' : 'push'](goOn)
      signal?.addEventListener('abort', drop, { once: true })
    })
  }

  readonly release = (): void => {
    const next = this.#waiting.shift()
    if (next === undefined) this.#heldCount--
    else next()
  };

  /** Does `steps` with a place; without a pause if one is free. They must be done to their end. */
  *hold<Result>(steps: Steps<Result>, isUrgent = false): Steps<Result> {
    const hasToWait = this.isFull
    const taken = this.acquire(isUrgent)
    if (hasToWait) yield taken
    try {
      return yield* steps
    } finally {
      this.release()
    }
  }
}
