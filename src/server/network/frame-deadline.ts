const SLOWEST_BYTES_PER_MS = 8
/** How far a frame may fall behind that rate. */
const GRACE_MS = 10_000
/** What a client has sent while its frame waited is there at once. */
const LEAST_GRACE_MS = 1000
/** For a whole frame. By default no client waits longer for its answer. */
const MAX_MS = 60_000

/**
 * When an admitted frame is too slow for those that wait for its memory. Bytes that come early save no time for later ones. Times are
 * those of `performance.now()`.
 */
export class FrameDeadline {
  #nextBytesAt = 0
  #endAt = 0

  /** A frame was admitted. @param since when it began to wait for that */
  begin(now: number, since = now): void {
    this.#nextBytesAt = Math.max(since + GRACE_MS, now + LEAST_GRACE_MS)
    this.#endAt = now + MAX_MS
  }

  received(bytes: number, now: number): void {
    this.#nextBytesAt = Math.min(now + GRACE_MS, this.#nextBytesAt + bytes / SLOWEST_BYTES_PER_MS)
  }

  /** @param hasArrived the broker holds back bytes that may be its next */
  hasPassed(now: number, hasArrived = false): boolean {
    return now > this.#endAt || (now > this.#nextBytesAt && !hasArrived)
  }
}
