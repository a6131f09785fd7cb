import { performance } from '../../base/platform/timers.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import type { ConnectionStanding } from '../memory/request-memory-pool.ts'
import type { Lane } from '../../base/concurrency/scheduler.ts'
import { requestLane } from './lanes.ts'

/**
 * A produce request that holds its frame's memory for longer than this marks its connection as
 * slow.
 */
const SLOW_FRAME_MS = 1000
/** How long a connection then counts as slow, even if later requests are quick. */
const SLOW_STANDING_MS = 10_000

/**
 * How long a query must have waited before a close counts as a timeout. A client that closes its
 * side sooner may just have nothing more to send.
 */
const PATIENCE_MS = 1000
/** The keys of the APIs that change nothing and may have long responses. */
const QUERIES: ReadonlySet<number> = new Set(
  Object.values(APIS)
    .filter(({ name }) => /^(Metadata|OffsetFetch|List)|Describe/.test(name))
    .map(({ key }) => key),
)

/**
 * Predicts the cost of a connection's next request from its earlier ones. The prediction chooses
 * the request's lane, which is the scheduler's queue in which it waits
 * (server/scheduling/lanes.ts), and the reserve of the request memory pool that it may use.
 */
export class RequestHistory {
  /**
   * The recent size of the responses of each API. It follows a larger response at once, and halves
   * with each smaller one. An unknown API key closes the connection, so the map stays small.
   */
  readonly #responseBytes = new Map<number, number>()
  /** The time since which a produce request has held its frame; undefined if none does. */
  #producesSince: number | undefined
  /**
   * The time since which one of the {@link QUERIES} has waited for its response; undefined if none
   * does.
   */
  #querySince: number | undefined
  /** The size from {@link setMinResponseBytes}, until the request is answered. */
  #impliedBytes = 0
  #slowUntil = -Infinity

  /**
   * Whether a client that closes its side now has timed out on a query. The broker then drops the
   * query, because the client's retries would otherwise pile up behind it.
   * @param nextKeys the API keys of the pipelined frames. If any of them may write, nothing is
   *   dropped.
   */
  hasClientGivenUp(nextKeys: readonly number[]): boolean {
    const waitedMs = performance.now() - (this.#querySince ?? Infinity)
    return waitedMs > PATIENCE_MS && nextKeys.every((key) => QUERIES.has(key))
  }

  /** Chooses the lane of a request whose frame has arrived. */
  laneOf(apiKey: number, frameBytes: number): Lane {
    if (QUERIES.has(apiKey)) this.#querySince ??= performance.now()
    // The fetch of a consumer that is catching up looks like that of an idle one. Only its last
    // response tells them apart.
    const before = this.#responseBytes.get(apiKey)
    return requestLane(apiKey, Math.max(frameBytes, before ?? 0), before === undefined)
  }

  /**
   * Returns the connection's standing for an API, from which the request memory pool decides which
   * reserve the next frame may use.
   */
  standingOf(apiKey: number): ConnectionStanding {
    if (apiKey === APIS.Produce.key && performance.now() < this.#slowUntil) return 'slow'
    return this.#responseBytes.has(apiKey) ? 'known' : 'new'
  }

  frameTaken(apiKey: number): void {
    if (apiKey === APIS.Produce.key) this.#producesSince = performance.now()
  }

  /** Notes that the request no longer holds its frame. Only the first call for a frame counts. */
  frameReleased(): void {
    if (this.#producesSince === undefined) return
    const now = performance.now()
    if (now - this.#producesSince > SLOW_FRAME_MS) this.#slowUntil = now + SLOW_STANDING_MS
    this.#producesSince = undefined
  }

  /** Makes the response to the request in progress count as at least `bytes` long. */
  setMinResponseBytes(bytes: number): void {
    this.#impliedBytes = bytes
  }

  answered(apiKey: number, bytes: number): void {
    const before = this.#responseBytes.get(apiKey) ?? 0
    this.#responseBytes.set(apiKey, Math.max(bytes, this.#impliedBytes, before >>> 1))
    this.#impliedBytes = 0
    this.#querySince = undefined
  }
}
