import { APIS } from '../../protocol/api-keys.ts'
import type { Standing } from '../memory/request-memory-pool.ts'
import type { Lane } from '../../concurrency/scheduler.ts'
import { requestLane } from './lanes.ts'

const SLOW_FRAME_MS = 1000
/** A quick request in between does not end it. */
const SLOW_STANDING_MS = 10_000

/** A client that closes its side sooner after a request may only have nothing more to send. */
const PATIENCE_MS = 1000
/** The keys of apis that are only sent for their answers, which may be long. */
const QUESTIONS: ReadonlySet<number> = new Set(
  Object.values(APIS)
    .filter(({ name }) => /^(Metadata|OffsetFetch|List)|Describe/.test(name))
    .map(({ key }) => key),
)

/** What the earlier requests of a connection say about the cost of its next one. */
export class RequestHistory {
  /** The size of its responses of each api, by key, which halves with each short one; an unknown key ends the connection. */
  readonly #responseBytes = new Map<number, number>()
  /** Undefined unless the handler of Produce has a frame. */
  #producesSince: number | undefined
  /** Undefined unless one of the {@link QUESTIONS} waits for its answer. */
  #asksSince: number | undefined
  #impliedBytes = 0
  #slowUntil = -Infinity

  /**
   * Whether a client that closes its side now has given up on its request. Its retries would pile up behind it.
   * @param nextKeys of the frames that were not taken; writes among them still count
   */
  isGivenUp(nextKeys: readonly number[]): boolean {
    const waitedMs = performance.now() - (this.#asksSince ?? Infinity)
    return waitedMs > PATIENCE_MS && nextKeys.every((key) => QUESTIONS.has(key))
  }

  /** Of the next request, which has arrived. */
  laneOf(apiKey: number, frameBytes: number): Lane {
    if (QUESTIONS.has(apiKey)) this.#asksSince ??= performance.now()
    // A consumer that catches up asks as one does that has nothing to read.
    const before = this.#responseBytes.get(apiKey)
    return requestLane(apiKey, Math.max(frameBytes, before ?? 0), before === undefined)
  }

  standingOf(apiKey: number): Standing {
    if (apiKey === APIS.Produce.key && performance.now() < this.#slowUntil) return 'slow'
    return this.#responseBytes.has(apiKey) ? 'known' : 'new'
  }

  frameTaken(apiKey: number): void {
    if (apiKey === APIS.Produce.key) this.#producesSince = performance.now()
  }

  /** Only the first call for a frame counts. */
  frameReleased(): void {
    if (this.#producesSince === undefined) return
    const now = performance.now()
    if (now - this.#producesSince > SLOW_FRAME_MS) this.#slowUntil = now + SLOW_STANDING_MS
    this.#producesSince = undefined
  }

  /** The request in progress counts as one with a response of this size at least. */
  implies(bytes: number): void {
    this.#impliedBytes = bytes
  }

  answered(apiKey: number, bytes: number): void {
    const before = this.#responseBytes.get(apiKey) ?? 0
    this.#responseBytes.set(apiKey, Math.max(bytes, this.#impliedBytes, before >>> 1))
    this.#impliedBytes = 0
    this.#asksSince = undefined
  }
}
