const LOGIN_MS = 30_000
/** It is looked at each second. After a longer time the broker has stood still. */
const MAX_STEP_MS = 2000
/** A login needs five at most. Who never stops asking would always wait for the broker. */
const MAX_EXCUSED_REQUESTS = 10

/** When a client has taken too long to log in. The time in which it waits for the broker does not count. */
export class LoginDeadline {
  #usedMs = 0
  #requests = 0
  #lookedAt: number | undefined

  countRequest(): void {
    this.#requests++
  }

  /** Called periodically. @param now as `performance.now()` */
  hasPassed(now: number, waitsForBroker: boolean): boolean {
    const isExcused = waitsForBroker && this.#requests <= MAX_EXCUSED_REQUESTS
    if (!isExcused) this.#usedMs += Math.min(now - (this.#lookedAt ?? now), MAX_STEP_MS)
    this.#lookedAt = now
    return this.#usedMs > LOGIN_MS
  }
}
