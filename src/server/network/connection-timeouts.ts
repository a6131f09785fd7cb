import { performance } from '../../base/platform/timers.ts'

/**
 * Decides when a connection is closed for being idle, stalled or slow. All points in time are
 * values of `performance.now()`.
 */

/**
 * How long a request may wait while its socket is not being read. The wait is then ended, because
 * the broker would not notice if the client had left.
 */
const UNWATCHED_MS = 3000
/** How long a request may still wait after its client has closed its side. A JoinGroup would otherwise stay for minutes. */
const ABANDONED_MS = 10_000

export interface ConnectionLimits {
  /** `socket.request.max.bytes`, or less until the client has authenticated. */
  readonly maxFrameBytes: number
  /** `connections.max.idle.ms`: a connection with no request in progress is closed after this time. */
  readonly idleMs: number
  /** A connection that moves no byte for this long in the middle of a request or response is closed. */
  readonly stalledMs: number
}

/** The state of a connection at the moment when its timeouts are checked. */
export interface ConnectionActivity {
  /** Whether a request is being handled, or its response is being sent. */
  readonly isBusy: boolean
  readonly isSending: boolean
  /** Whether part of a request has arrived, and it is up to the client to send the rest. */
  readonly isReceiving: boolean
  /** Whether the next request waits for memory or for its turn, which is not the client's fault. */
  readonly isQueued: boolean
  /**
   * Whether the client has closed its side, while its request waits for something that may take
   * minutes.
   */
  readonly isAbandoned: boolean
  /** Whether the socket is not being read, because enough has been read ahead. */
  readonly isPaused: boolean
  readonly isUnauthenticated: boolean
  /**
   * Whether an admitted frame is arriving too slowly while its memory is needed. See
   * {@link FrameDeadline}.
   */
  readonly isFrameLate: boolean
}

/** The timeouts of one connection. It has no timer: the listener checks all connections once a second. */
export class ConnectionTimeouts {
  readonly frame = new FrameDeadline()
  readonly login = new LoginDeadline()
  readonly #limits: ConnectionLimits
  #lastProgressMs = performance.now()

  constructor(limits: ConnectionLimits) {
    this.#limits = limits
  }

  /** Restarts the timeouts, because bytes have moved or because the broker itself has caused a delay. */
  restart(now = performance.now()): void {
    this.#lastProgressMs = now
  }

  /**
   * Decides whether a timeout has passed.
   * @returns `close` to close the connection, `hurry` to end the wait of its request, or undefined
   */
  check(now: number, activity: ConnectionActivity): 'close' | 'hurry' | undefined {
    const { isBusy, isSending } = activity
    const isHandling = isBusy && !isSending
    const sinceProgressMs = now - this.#lastProgressMs
    if (activity.isUnauthenticated && this.login.hasPassed(now, activity.isQueued || isHandling))
      return 'close'
    if ((isSending || activity.isReceiving) && sinceProgressMs > this.#limits.stalledMs)
      return 'close'
    if (!isBusy && !isSending && sinceProgressMs > this.#limits.idleMs) return 'close'
    if (activity.isFrameLate) return 'close'
    if (activity.isAbandoned && !isSending && sinceProgressMs > ABANDONED_MS) return 'close'
    return isHandling && activity.isPaused && sinceProgressMs > UNWATCHED_MS ? 'hurry' : undefined
  }
}

/** The slowest rate at which an admitted frame may arrive: 8 KB/s. */
const MIN_BYTES_PER_MS = 8
/** How far a frame may fall behind that rate. */
const GRACE_MS = 10_000
/**
 * The minimum grace time of a frame that has waited for admission. It is short, because the client
 * has had time to fill the socket.
 */
const MIN_GRACE_MS = 1000
/** The limit for a whole frame. With default settings no client waits longer for a response. */
const MAX_FRAME_MS = 60_000

/**
 * The deadline of a frame that holds request memory while it arrives. Without it, a few slow
 * senders could keep that memory from everybody else. Bytes that arrive early earn no extra time.
 */
export class FrameDeadline {
  #nextBytesAt = 0
  #endAt = 0

  /**
   * Starts the deadline of a frame that the request memory pool has admitted.
   * @param since when the frame began to wait for admission
   */
  begin(now: number, since = now): void {
    this.#nextBytesAt = Math.max(since + GRACE_MS, now + MIN_GRACE_MS)
    this.#endAt = now + MAX_FRAME_MS
  }

  received(bytes: number, now: number): void {
    this.#nextBytesAt = Math.min(now + GRACE_MS, this.#nextBytesAt + bytes / MIN_BYTES_PER_MS)
  }

  /**
   * Whether the frame is late.
   * @param hasArrived whether the broker has bytes of this connection that it has not decrypted yet
   */
  hasPassed(now: number, hasArrived = false): boolean {
    return now > this.#endAt || (now > this.#nextBytesAt && !hasArrived)
  }
}

const LOGIN_MS = 30_000
/**
 * The most time that one check counts. Checks are a second apart, so a longer gap means that the
 * broker itself was stalled.
 */
const MAX_STEP_MS = 2000
/**
 * A login takes at most five requests. Beyond this number, the time in which a client waits for the
 * broker counts against it too.
 */
const MAX_EXCUSED_REQUESTS = 10

/** The time that a client has to authenticate. Time in which it waits for the broker does not count. */
export class LoginDeadline {
  #usedMs = 0
  #requests = 0
  #checkedAt: number | undefined

  countRequest(): void {
    this.#requests++
  }

  /**
   * Adds the time since the last call, and returns whether the client's time is used up. It must be
   * called periodically.
   */
  hasPassed(now: number, waitsForBroker: boolean): boolean {
    const isExcused = waitsForBroker && this.#requests <= MAX_EXCUSED_REQUESTS
    if (!isExcused) this.#usedMs += Math.min(now - (this.#checkedAt ?? now), MAX_STEP_MS)
    this.#checkedAt = now
    return this.#usedMs > LOGIN_MS
  }
}
