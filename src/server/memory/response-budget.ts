/**
 * Limits the memory of unsent responses. It does so by pausing lanes, which are the queues in which
 * requests wait for the event loop (server/scheduling/lanes.ts).
 */
import { APIS } from '../../kafka/protocol/api-keys.ts'
import type { Lane } from '../../base/concurrency/scheduler.ts'
import { requestLane } from '../scheduling/lanes.ts'

/** A response that its socket did not accept immediately. */
export interface UnsentResponse {
  /** The memory that the response takes. Records that are sent from files take none. */
  readonly bytes: number
  /** The lane of the request. It is paused if its responses take too much memory. */
  readonly lane: Pick<Lane, 'pause'>
  /**
   * The lane to pause instead, as long as all responses together stay below {@link MAX_EXCESS}
   * times the limit. See {@link laneOfGrownResponse}.
   */
  readonly grownLane?: Pick<Lane, 'pause'> | undefined
  /**
   * Returns the time, as `performance.now()`, since which the response has waited for its client to
   * read. Returns undefined while the response waits for the broker.
   */
  readonly unreadSince: () => number | undefined
  /** Closes the response's connection. */
  readonly close: () => void
}

/** Smaller responses are not counted. They take about as much memory as their connection. */
const SMALL_BYTES = 16_384
/** While the budget is exceeded, a client has this long to read the next piece of its response. */
const UNREAD_MS = 1000
/** A lane whose responses take less than this part of the limit is never paused. */
const SMALL_SHARE = 1 / 8
/**
 * The multiple of the limit from which a response counts against its own lane, whatever its
 * `grownLane`.
 */
const MAX_EXCESS = 3

interface LaneResponses {
  readonly responses: Set<UnsentResponse>
  bytes: number
  /** Ends the pause of the lane. It is undefined while the lane is not paused. */
  resume?: (() => void) | undefined
}

/**
 * Limits the memory of responses that wait for their clients to read them
 * (`kafkats.max.queued.response.bytes`). Above the limit, the lanes that hold much of it start no
 * requests, and their clients that have stopped reading are disconnected, largest response first.
 * Kafka has no such limit.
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
    const { lane, grownLane = lane } = response
    // Far above the limit, the request's own lane is paused after all, so that no more such
    // responses arise.
    const chargedLane = this.#bytes < MAX_EXCESS * this.#limitBytes ? grownLane : lane
    const own = this.#lanes.get(chargedLane) ?? { responses: new Set(), bytes: 0 }
    this.#lanes.set(chargedLane, own)
    own.responses.add(response)
    this.#addBytes(own, this.#chargedBytes(response))
  }

  /** Stops counting a response that has been sent, or never will be. */
  remove(response: UnsentResponse): void {
    for (const lane of [response.lane, response.grownLane]) {
      const own = lane && this.#lanes.get(lane)
      if (own?.responses.delete(response) === true)
        this.#addBytes(own, -this.#chargedBytes(response))
    }
  }

  /**
   * Disconnects stalled readers of paused lanes until half of the limit is free. The listener calls
   * it once a second.
   * @param now as `performance.now()`
   */
  sweep(now: number): void {
    const unread = [...this.#lanes.values()]
      .flatMap(({ resume, responses }) => (resume === undefined ? [] : [...responses]))
      .filter(({ unreadSince }) => now - (unreadSince() ?? now) > UNREAD_MS)
    for (const response of unread.sort((a, b) => b.bytes - a.bytes)) {
      if (this.#bytes <= this.#limitBytes / 2) return
      this.remove(response)
      response.close()
    }
  }

  /**
   * Adds `bytes`, which may be negative, to a lane's total, and then pauses or resumes every lane
   * as the new totals require.
   */
  #addBytes(changed: LaneResponses, bytes: number): void {
    changed.bytes += bytes
    this.#bytes += bytes
    for (const [lane, own] of this.#lanes) {
      if (this.#bytes > this.#limitBytes && own.bytes > this.#limitBytes * SMALL_SHARE) {
        own.resume ??= lane.pause()
      } else {
        own.resume?.()
        own.resume = undefined
      }
    }
  }

  /**
   * Returns the bytes that a response counts for. That is at most half of the limit, so that one
   * slow client can get a response of any size.
   */
  #chargedBytes({ bytes }: UnsentResponse): number {
    return Math.min(bytes, this.#limitBytes / 2)
  }
}

/**
 * Returns the `grownLane` of a JoinGroup or SyncGroup response, and undefined for other APIs. A
 * group can grow while such a request waits, so its response may be far larger than its lane
 * suggests. Pausing that lane would hold up all small groups.
 */
export function laneOfGrownResponse(apiKey: number, bytes: number): Lane | undefined {
  const mayGrow = apiKey === APIS.JoinGroup.key || apiKey === APIS.SyncGroup.key
  return mayGrow ? requestLane(apiKey, bytes) : undefined
}
