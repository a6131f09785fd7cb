import type { Lane } from './turns.ts'

/** A response that its socket has not taken at once. */
export interface UnsentResponse {
  /** The memory that it takes; records that are sent from files take none. */
  readonly bytes: number
  /** Of its request. */
  readonly lane: Pick<Lane, 'stop'>
  /** Since when it waits for the client to read, as `performance.now()`; undefined while it waits for the broker. */
  readonly unreadSince: () => number | undefined
  readonly close: () => void
}

/** A smaller response takes about as much memory as its connection. */
const SMALL_BYTES = 16_384
/** While the budget is exceeded, a client has this time to take the next piece. */
const UNREAD_MS = 1000

/**
 * How much memory responses take while they are sent. Above the limit no request begins of the kinds whose responses exceed it, and
 * clients that do not read are closed, those with the largest responses first. Kafka has no such limit.
 */
export class ResponseBudget {
  readonly #limitBytes: number
  readonly #responses = new Set<UnsentResponse>()
  /** Each lets a lane go on. */
  #stops: (() => void)[] = []
  #bytes = 0

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes
  }

  add(response: UnsentResponse): void {
    if (response.bytes < SMALL_BYTES) return
    this.#responses.add(response)
    this.#bytes += this.#counted(response)
    if (this.#isExceeded) this.#stops.push(response.lane.stop())
  }

  /** It was sent, or never will be. */
  remove(response: UnsentResponse): void {
    if (!this.#responses.delete(response)) return
    this.#bytes -= this.#counted(response)
    if (!this.#isExceeded) for (const goOn of this.#stops.splice(0)) goOn()
  }

  /** Called periodically. It makes room for half of the limit. @param now as `performance.now()` */
  sweep(now: number): void {
    if (!this.#isExceeded) return
    const unread = [...this.#responses].filter(
      ({ unreadSince }) => now - (unreadSince() ?? now) > UNREAD_MS,
    )
    for (const response of unread.sort((a, b) => b.bytes - a.bytes)) {
      if (this.#bytes <= this.#limitBytes / 2) return
      this.remove(response)
      response.close()
    }
  }

  get #isExceeded(): boolean {
    return this.#bytes > this.#limitBytes
  }

  /** A slow client alone gets a response of any size. */
  #counted({ bytes }: UnsentResponse): number {
    return Math.min(bytes, this.#limitBytes / 2)
  }
}
