import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { clearTimeout, performance, setTimeout, sleep } from '../base/platform/timers.ts'

/** A lookup that fails after more time got no answer. */
const UNANSWERED_MS = 1000

/**
 * Finds out whether a name resolves before it is connected to. Node looks two names up at a time and cancels none, so the retries of names
 * that get no answer would keep all others out. Those take turns here, and leave the second place free.
 */
export class HostNames {
  readonly #lookUp: (host: string) => Promise<unknown>
  readonly #now: () => number
  readonly #underWay = new Map<string, Promise<void>>()
  readonly #unanswered = new Set<string>()
  /** Of the last unanswered name that waits for its turn. */
  #last: Promise<unknown> = Promise.resolve()

  /** @param now a clock in ms */
  constructor(lookUp: (host: string) => Promise<unknown> = lookup, now = () => performance.now()) {
    this.#lookUp = lookUp
    this.#now = now
  }

  /** Rejects with the system's error, after `timeoutMs`, or at the abort of `signal`. */
  async check(host: string, timeoutMs: number, signal?: AbortSignal): Promise<void> {
    if (isIP(host) !== 0) return
    signal?.throwIfAborted()
    let giveUp = (): void => undefined
    const timer = setTimeout(() => giveUp(), timeoutMs)
    try {
      await new Promise<void>((resolve, reject) => {
        giveUp = () => reject(new Error('no name server has answered'))
        signal?.addEventListener('abort', giveUp)
        const found = this.#underWay.get(host) ?? this.#begin(host)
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
    // Names that nobody waits for do not keep the process.
    if (waits) this.#last = found.catch(() => sleep(0, { ref: false }))
    this.#underWay.set(host, found)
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
      this.#underWay.delete(host)
    }
  }
}
