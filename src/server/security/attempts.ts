import { createHash } from 'node:crypto'
import { performance } from '../../base/platform/timers.ts'

/** The period over which failed logins are counted. */
const WINDOW_MS = 60_000
/**
 * The number of failures of one user name from one address, within a window, after which further
 * attempts are throttled.
 */
const MAX_FAILURES_PER_NAME = 60
/**
 * The interval between throttled attempts. They are delayed and not refused, so that a client which
 * retries an old password takes one turn per attempt, and other clients still get theirs.
 */
const TURN_MS = 1000
/** The longest delay of a throttled attempt. An attempt that would wait longer is refused. */
const MAX_WAIT_MS = 10_000
/**
 * The number of failures of one address, within a window, after which all its attempts are refused.
 * That many suggest that it is trying many names.
 */
const MAX_FAILURES_PER_ADDRESS = 1000
/** The number of windows that each map keeps. The oldest is forgotten first. */
const MAX_WINDOWS = 10_000

interface Window {
  readonly startMs: number
  failures: number
  /** The earliest time of the next throttled attempt. */
  nextMs: number
}

/** Limits how often passwords can be guessed, for known and unknown user names alike. */
export class AuthenticationAttempts {
  readonly #now: () => number
  /**
   * The windows by address, and by address and user name, each in the order in which they began.
   */
  readonly #byAddress = new Map<string, Window>()
  readonly #byName = new Map<string, Window>()

  constructor(now: () => number = () => performance.now()) {
    this.#now = now
  }

  /** Whether the address may still attempt to log in at all. */
  mayTry(address: string): boolean {
    return (this.#current(this.#byAddress, address)?.failures ?? 0) < MAX_FAILURES_PER_ADDRESS
  }

  /**
   * Reserves a turn for an attempt with a user name, and returns how long the attempt must wait for
   * it. Returns undefined if it is refused.
   */
  waitMs(address: string, name: string): number | undefined {
    const window = this.#current(this.#byName, keyOf(address, name))
    if (window === undefined || window.failures < MAX_FAILURES_PER_NAME) return 0
    const now = this.#now()
    const at = Math.max(now, window.nextMs)
    if (at - now > MAX_WAIT_MS) return undefined
    window.nextMs = at + TURN_MS
    return at - now
  }

  /**
   * Records a failed login. Failures of a name that is already throttled do not count against the
   * address.
   */
  failed(address: string, name = ''): void {
    if (this.#count(this.#byName, keyOf(address, name)) <= MAX_FAILURES_PER_NAME) {
      this.#count(this.#byAddress, address)
    }
  }

  /** Counts a failure, and returns the number of failures in its window. */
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

/**
 * Hashes the key, because the name of a failed login may be as long as its token.
 * server/long-names.ts explains why long keys are harmful.
 */
function keyOf(address: string, name: string): string {
  return createHash('sha256').update(`${address} ${name}`).digest('base64')
}
