import type { Steps } from './steps.ts'

/** A counting semaphore, which grants its permits in the order of the requests. By default it has one. */
export class Semaphore {
  readonly #permits: number
  readonly #waiting: (() => void)[] = []
  #heldCount = 0

  constructor(permits = 1) {
    this.#permits = permits
  }

  /** Whether {@link acquire} would have to wait. */
  get isFull(): boolean {
    return this.#heldCount >= this.#permits
  }

  /**
   * Resolves when the caller holds a permit, which it must {@link release}.
   * @param isUrgent puts the caller ahead of those that are waiting
   * @param signal if it aborts during the wait, the promise rejects with its reason and no permit
   *   is held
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
    // The permit passes directly to the first waiting caller, if any, and then stays counted as
    // held.
    const next = this.#waiting.shift()
    if (next === undefined) this.#heldCount--
    else next()
  };

  /**
   * Runs `steps` with a permit, and without a pause if one is free. The caller must run them to
   * their end.
   */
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
