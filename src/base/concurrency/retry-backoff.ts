import { performance, sleep } from '../platform/timers.ts'

const FIRST_BACKOFF_MS = 100
const MAX_BACKOFF_MS = 1000

/**
 * Exponential backoff between the attempts of one request, with a timeout that starts at the first
 * failure.
 */
export class RetryBackoff {
  readonly #timeoutMs: number
  readonly #signal: AbortSignal | undefined
  #firstFailureMs: number | undefined
  #backoffMs = FIRST_BACKOFF_MS

  /** @param signal aborting it ends the current pause, and no further attempt follows */
  constructor(timeoutMs: number, signal?: AbortSignal) {
    this.#timeoutMs = timeoutMs
    this.#signal = signal
  }

  /** The time since the first failure. */
  get elapsedMs(): number {
    return this.#firstFailureMs === undefined ? 0 : performance.now() - this.#firstFailureMs
  }

  /**
   * Pauses after a failure, and says whether another attempt may follow.
   * @param atLeastMs the pause that the other side has asked for
   */
  async pause(atLeastMs = 0): Promise<boolean> {
    const leftMs = this.#timeoutMs - this.elapsedMs
    this.#firstFailureMs ??= performance.now()
    if (leftMs <= 0) return false
    const pauseMs = Math.min(Math.max(this.#backoffMs, atLeastMs), leftMs)
    this.#backoffMs = Math.min(2 * this.#backoffMs, MAX_BACKOFF_MS)
    return sleep(pauseMs, { signal: this.#signal }).then(
      () => true,
      () => false,
    )
  }
}
