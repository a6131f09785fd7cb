const SLOW_MS = 1
/** A slow read adds so much to the score of its log, and another takes one away. */
const SLOW_SCORE = 10
/** A pause of the process makes any read slow, but seldom three of one log. */
const SLOW_FROM = 2.5 * SLOW_SCORE
const MAX_SCORE = 5 * SLOW_SCORE

/** Logs whose reads take long: for a sparse index, many aborted transactions, or the disk. A request does not show that. */
export class SlowReads {
  readonly #scores = new WeakMap<object, number>()

  note(log: object, ms: number): void {
    const score = (this.#scores.get(log) ?? 0) + (ms > SLOW_MS ? SLOW_SCORE : -1)
    if (score >= 0) this.#scores.set(log, Math.min(score, MAX_SCORE))
  }

  isSlow(log: object): boolean {
    return (this.#scores.get(log) ?? 0) >= SLOW_FROM
  }
}
