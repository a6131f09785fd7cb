import { performance, sleep } from '../platform/timers.ts'

const FIRST_BACKOFF_MS = 100
const MAX_BACKOFF_MS = 1000

/** The pauses between the attempts of one request, which grow, and a deadline that begins with its first failure. */
export class Retries {
  readonly #timeoutMs: number
  readonly #signal: AbortSignal | undefined
  #firstFailureMs: number | undefined
  #backoffMs = FIRST_BACKOFF_MS

  /** @param signal its abort ends a pause, and no attempt follows */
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
