/** The duration above which a read counts as slow. */
const SLOW_MS = 1
/** A slow read adds this much to the score of its log, and a fast read subtracts 1. */
const SLOW_SCORE = 10
/**
 * The score from which a log counts as slow. That takes three slow reads, because a garbage
 * collection can make any one read slow.
 */
const SLOW_FROM = 2.5 * SLOW_SCORE
const MAX_SCORE = 5 * SLOW_SCORE

/**
 * Remembers which logs have been slow to read, because of the disk, a sparse index or many aborted
 * transactions. Nothing in a fetch request shows that.
 */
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
