import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { clearTimeout, performance, setTimeout, sleep } from '../../base/platform/timers.ts'

/**
 * A lookup that takes longer than this to fail is assumed to have had no answer from a name server.
 */
const UNANSWERED_MS = 1000

/**
 * Checks that a host name resolves before the client connects to it. Node runs only two DNS lookups
 * at a time and cannot cancel them, so the retries of names that get no answer would block all
 * others. This class runs the lookups of such names one after another, which leaves the second slot
 * free.
 */
export class HostNames {
  readonly #lookUp: (host: string) => Promise<unknown>
  readonly #now: () => number
  readonly #inFlight = new Map<string, Promise<void>>()
  readonly #unanswered = new Set<string>()
  /** The tail of the queue of lookups for names that got no answer the last time. */
  #last: Promise<unknown> = Promise.resolve()

  /** @param now a clock in ms */
  constructor(lookUp: (host: string) => Promise<unknown> = lookup, now = () => performance.now()) {
    this.#lookUp = lookUp
    this.#now = now
  }

  /**
   * Resolves if `host` is an IP address or can be looked up. Rejects with the system's error, after
   * `timeoutMs`, or when `signal` aborts.
   */
  async check(host: string, timeoutMs: number, signal?: AbortSignal): Promise<void> {
    if (isIP(host) !== 0) return
    signal?.throwIfAborted()
    let giveUp = (): void => undefined
    const timer = setTimeout(() => giveUp(), timeoutMs)
    try {
      await new Promise<void>((resolve, reject) => {
        giveUp = () => reject(new Error('no name server has answered'))
        signal?.addEventListener('abort', giveUp)
        const found = this.#inFlight.get(host) ?? this.#begin(host)
        found.then(resolve, reject)
      })
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', giveUp)
    }
  }

  #begin(host: string): Promise<void> {
    const waits = this.#unanswered.delete(host)
    const found = waits ? this.#last.then(() => this.#find(host)) : this.#find(host)
    // The timer is unreferenced, so that queued lookups that nobody waits for do not keep the
    // process alive.
    if (waits) this.#last = found.catch(() => sleep(0, { ref: false }))
    this.#inFlight.set(host, found)
    return found
  }

  async #find(host: string): Promise<void> {
    const startMs = this.#now()
    try {
      await Promise.resolve(host).then(this.#lookUp)
    } catch (error) {
      if (this.#now() - startMs > UNANSWERED_MS) this.#unanswered.add(host)
      throw error
    } finally {
      this.#inFlight.delete(host)
    }
  }
}
