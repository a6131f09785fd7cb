import { performance, setImmediate } from '../../base/platform/timers.ts'

/**
 * The number of sockets read in one turn of the event loop at which throttling begins. libuv polls
 * for 1,024 ready sockets at a time, and polls again at once if it gets that many.
 */
const SOCKETS_PER_TURN = 1000
/** How many suspended sockets are released in each later turn. */
const RELEASED_PER_TURN = 250
/** A socket that was read this recently belongs to an active client, and is never suspended. */
const ACTIVE_MS = 50

/** A socket as {@link ReadThrottle} sees it. */
export interface ThrottledSocket {
  /** When the socket was last read. The throttle maintains it. */
  readAtMs: number
  /** Stops reading the socket until `release` is called, or until its owner resumes it. */
  readonly suspend: () => void
  readonly release: () => void
}

/**
 * Spreads the reads over several turns of the event loop when thousands of sockets become ready
 * together. Node would read them all, at about 15 µs each, before it does anything else.
 */
export class ReadThrottle {
  readonly #now: () => number
  /** The sockets that are not suspended. */
  readonly #unsuspended = new Set<ThrottledSocket>()
  /** The sockets that are not being read, in the order in which they will be released. */
  readonly #suspended = new Set<ThrottledSocket>()
  /** When the first read of this turn happened, if there was one. */
  #turnMs: number | undefined
  /** The number of different sockets that were read in this turn. */
  #count = 0

  /** @param now returns the time in milliseconds */
  constructor(now: () => number = () => performance.now()) {
    this.#now = now
  }

  add(socket: ThrottledSocket): void {
    this.#unsuspended.add(socket)
  }

  delete(socket: ThrottledSocket): void {
    this.#unsuspended.delete(socket)
    this.#suspended.delete(socket)
  }

  /**
   * Records a read. Once too many sockets have been read in this turn, it suspends all that were
   * not recently active.
   */
  noteRead(socket: ThrottledSocket): void {
    const now = this.#now()
    const turnMs = this.#turnMs ?? this.#beginTurn(now)
    const isFirst = socket.readAtMs < turnMs
    socket.readAtMs = now
    if (!isFirst || ++this.#count !== SOCKETS_PER_TURN) return
    for (const each of this.#unsuspended) {
      if (each.readAtMs >= turnMs - ACTIVE_MS) continue
      this.#unsuspended.delete(each)
      this.#suspended.add(each)
      each.suspend()
    }
  }

  #beginTurn(now: number): number {
    this.#count = 0
    setImmediate(this.#endTurn)
    return (this.#turnMs = now)
  }

  readonly #endTurn = (): void => {
    this.#turnMs = undefined
    let left = RELEASED_PER_TURN
    for (const socket of this.#suspended) {
      // Suspended sockets remain, so another turn is scheduled to release more.
      if (left-- === 0) return void this.#beginTurn(this.#now())
      this.#suspended.delete(socket)
      this.#unsuspended.add(socket)
      socket.release()
    }
  }
}
