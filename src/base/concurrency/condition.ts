import { clearTimeout, setTimeout } from '../platform/timers.ts'

/** A condition variable: callers wait until another one notifies them, or until their time is over. */
export class Condition {
  readonly #waiting = new Set<() => void>()

  /** Ends every {@link wait}. */
  notifyAll(): void {
    for (const end of [...this.#waiting]) end()
  }

  /** Resolves at the next {@link notifyAll}, or after `ms` at the latest. */
  wait(ms: number): Promise<void> {
    return new Promise((done) => {
      const end = (): void => {
        clearTimeout(timer)
        this.#waiting.delete(end)
        done()
      }
      const timer = setTimeout(end, ms)
      this.#waiting.add(end)
    })
  }
}
