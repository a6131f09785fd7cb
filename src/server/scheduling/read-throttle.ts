import { setImmediate } from 'node:timers'

/** The event loop asks the system for 1024 ready sockets at a time, and at once for more if it has got so many. */
const SOCKETS_PER_TURN = 1000
/** So many are read again from each later turn on. */
const RELEASED_PER_TURN = 250
/** A client that has sent something within this time is at work, and is not held. */
const AT_WORK_MS = 50

/** A socket as {@link ReadThrottle} sees it. */
export interface ThrottledSocket {
  /** For {@link ReadThrottle}: when it was last read. */
  readAtMs: number
  /** It is not read until `release`, unless its owner asks for that. */
  readonly hold: () => void
  readonly release: () => void
}

/**
 * Spreads the reads of thousands of sockets that are ready together over several turns. Node would read them all before anything else,
 * some 15 µs each.
 */
export class ReadThrottle {
  readonly #now: () => number
  readonly #free = new Set<ThrottledSocket>()
  /** In the order of their release. */
  readonly #held = new Set<ThrottledSocket>()
  /** Undefined before the first read of a turn. */
  #turnMs: number | undefined
  #count = 0

  /** @param now a clock in ms */
  constructor(now: () => number = () => performance.now()) {
    this.#now = now
  }

  add(socket: ThrottledSocket): void {
    this.#free.add(socket)
  }

  delete(socket: ThrottledSocket): void {
    this.#free.delete(socket)
    this.#held.delete(socket)
  }

  noteRead(socket: ThrottledSocket): void {
    const now = this.#now()
    const turnMs = this.#turnMs ?? this.#beginTurn(now)
    const isFirst = socket.readAtMs < turnMs
    socket.readAtMs = now
    if (!isFirst || ++this.#count !== SOCKETS_PER_TURN) return
    for (const each of this.#free) {
      if (each.readAtMs >= turnMs - AT_WORK_MS) continue
      this.#free.delete(each)
      this.#held.add(each)
      each.hold()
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
    for (const socket of this.#held) {
      if (left-- === 0) return void this.#beginTurn(this.#now())
      this.#held.delete(socket)
      this.#free.add(socket)
      socket.release()
    }
  }
}
