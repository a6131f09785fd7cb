import { APIS } from '../../protocol/api-keys.ts'
import type { Lane } from '../../concurrency/scheduler.ts'
import { requestLane } from '../scheduling/lanes.ts'

/** A response that its socket has not taken at once. */
export interface UnsentResponse {
  /** The memory that it takes; records that are sent from files take none. */
  readonly bytes: number
  /** Of its request. */
  readonly lane: Pick<Lane, 'pause'>
  /** Takes the blame instead, while that keeps the memory within {@link MAX_EXCESS}. */
  readonly longLane?: Pick<Lane, 'pause'> | undefined
  /** Since when it waits for the client to read, as `performance.now()`; undefined while it waits for the broker. */
  readonly unreadSince: () => number | undefined
  readonly close: () => void
}

/** A smaller response takes about as much memory as its connection. */
const SMALL_BYTES = 16_384
/** While the budget is exceeded, a client has this time to take the next piece. */
const UNREAD_MS = 1000
/** A lane whose responses take less of the limit is not to blame. */
const SMALL_SHARE = 1 / 8
/** Times the limit. */
const MAX_EXCESS = 3

interface LaneResponses {
  readonly responses: Set<UnsentResponse>
  bytes: number
  /** Set while the lane is stopped. */
  goOn?: (() => void) | undefined
}

/**
 * How much memory responses take while they are sent. Above the limit the lanes that take much of it begin no request, and their
 * clients that do not read are closed, those with the largest responses first. Kafka has no such limit.
 */
export class ResponseBudget {
  readonly #limitBytes: number
  readonly #lanes = new Map<UnsentResponse['lane'], LaneResponses>()
  #bytes = 0

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes
  }

  add(response: UnsentResponse): void {
    if (response.bytes < SMALL_BYTES) return
    const { lane, longLane = lane } = response
    const blamed = this.#bytes < MAX_EXCESS * this.#limitBytes ? longLane : lane
    const own = this.#lanes.get(blamed) ?? { responses: new Set(), bytes: 0 }
    this.#lanes.set(blamed, own)
    own.responses.add(response)
    this.#count(own, this.#counted(response))
  }

  /** It was sent, or never will be. */
  remove(response: UnsentResponse): void {
    for (const lane of [response.lane, response.longLane]) {
      const own = lane && this.#lanes.get(lane)
      if (own?.responses.delete(response) === true) this.#count(own, -this.#counted(response))
    }
  }

  /** Called periodically. It makes room for half of the limit. @param now as `performance.now()` */
  sweep(now: number): void {
    const unread = [...this.#lanes.values()]
      .flatMap(({ goOn, responses }) => (goOn === undefined ? [] : [...responses]))
      .filter(({ unreadSince }) => now - (unreadSince() ?? now) > UNREAD_MS)
    for (const response of unread.sort((a, b) => b.bytes - a.bytes)) {
      if (this.#bytes <= this.#limitBytes / 2) return
      this.remove(response)
      response.close()
    }
  }

  #count(changed: LaneResponses, bytes: number): void {
    changed.bytes += bytes
    this.#bytes += bytes
    for (const [lane, own] of this.#lanes) {
      if (this.#bytes > this.#limitBytes && own.bytes > this.#limitBytes * SMALL_SHARE) {
        own.goOn ??= lane.pause()
      } else {
        own.goOn?.()
        own.goOn = undefined
      }
    }
  }

  /** A slow client alone gets a response of any size. */
  #counted({ bytes }: UnsentResponse): number {
    return Math.min(bytes, this.#limitBytes / 2)
  }
}

/** A group may grow while a short join or sync waits. Its later requests come by this lane. Undefined for other apis. */
export function laneOfGrown(apiKey: number, bytes: number): Lane | undefined {
  const mayGrow = apiKey === APIS.JoinGroup.key || apiKey === APIS.SyncGroup.key
  return mayGrow ? requestLane(apiKey, bytes) : undefined
}
