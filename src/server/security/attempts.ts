import { createHash } from 'node:crypto'
import { performance } from '../../base/platform/timers.ts'

const WINDOW_MS = 60_000
/** Failures with one name, from one address, within a window: after them an attempt has to wait for its turn. */
const MAX_OF_NAME = 60
/** One of those that wait is made. A client with an old password takes a turn as often as it asks, and others get theirs. */
const TURN_MS = 1000
/** More than these turns nobody waits: the attempt is refused. */
const MAX_WAIT_MS = 10_000
/** Failures of one address after which it is refused: somebody tries many names. */
const MAX_OF_ADDRESS = 1000
/** Windows that are remembered; the oldest is forgotten first. */
const MAX_WINDOWS = 10_000

interface Window {
  readonly startMs: number
  failures: number
  /** When the next attempt that has to wait may be made. */
  nextMs: number
}

/** Limits how often passwords can be guessed, for known and unknown names alike. */
export class AuthenticationAttempts {
  readonly #now: () => number
  /** In the order in which they began. */
  readonly #ofAddresses = new Map<string, Window>()
  readonly #ofNames = new Map<string, Window>()

  constructor(now: () => number = () => performance.now()) {
    this.#now = now
  }

  /** Whether the address may try any name. */
  mayTry(address: string): boolean {
    return (this.#current(this.#ofAddresses, address)?.failures ?? 0) < MAX_OF_ADDRESS
  }

  /** How long an attempt with the name has to wait; undefined if it is refused. */
  waitMs(address: string, name: string): number | undefined {
    const window = this.#current(this.#ofNames, keyOf(address, name))
    if (window === undefined || window.failures < MAX_OF_NAME) return 0
    const now = this.#now()
    const at = Math.max(now, window.nextMs)
    if (at - now > MAX_WAIT_MS) return undefined
    window.nextMs = at + TURN_MS
    return at - now
  }

  /** Those that had to wait, or were refused, do not count against the address. */
  failed(address: string, name = ''): void {
    if (this.#count(this.#ofNames, keyOf(address, name)) <= MAX_OF_NAME) {
      this.#count(this.#ofAddresses, address)
    }
  }

  /** @returns the failures of the window */
  #count(windows: Map<string, Window>, key: string): number {
    const current = this.#current(windows, key)
    if (current !== undefined) return ++current.failures
    windows.delete(key)
    windows.set(key, { startMs: this.#now(), failures: 1, nextMs: 0 })
    const [oldest = ''] = windows.keys()
    if (windows.size > MAX_WINDOWS) windows.delete(oldest)
    return 1
  }

  #current(windows: ReadonlyMap<string, Window>, key: string): Window | undefined {
    const window = windows.get(key)
    return window === undefined || this.#now() - window.startMs >= WINDOW_MS ? undefined : window
  }
}

/** A name that fails may be as long as its token; see `long-names.ts`. */
function keyOf(address: string, name: string): string {
  return createHash('sha256').update(`${address} ${name}`).digest('base64')
}
