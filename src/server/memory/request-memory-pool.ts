import { KafkatsError } from '../../base/errors.ts'

/**
 * The memory for one frame (a size-prefixed request), from the moment its size is known until the
 * request is answered.
 */
export interface Allocation {
  readonly bytes: number
  /** A `waiting` allocation becomes `admitted` later. A `refused` one never does. */
  readonly state: 'admitted' | 'waiting' | 'refused'
  /**
   * Returns the memory to the pool, or stops waiting for it. The owner must call this exactly once.
   */
  release(): void
}

/**
 * A connection's history with one API: `new` for its first request, `slow` if a recent request held
 * its memory for a long time, and otherwise `known`.
 */
export type ConnectionStanding = 'new' | 'known' | 'slow'

class Frame implements Allocation {
  readonly bytes: number
  /** The key of the API reserve that the frame may use. Undefined if it is too large for one. */
  apiKey: number | undefined
  /**
   * A frame also becomes `refused` when it is released, because it then neither holds nor awaits
   * memory.
   */
  state: 'admitted' | 'waiting' | 'refused' = 'refused'
  /** Called when a waiting frame is admitted. */
  readonly onAdmitted: () => void
  readonly #onRelease: (frame: Frame) => void

  constructor(bytes: number, onRelease: (frame: Frame) => void, onAdmitted: () => void) {
    this.bytes = bytes
    this.onAdmitted = onAdmitted
    this.#onRelease = onRelease
  }

  release(): void {
    this.#onRelease(this)
  }
}

/**
 * A frame larger than `aboveBytes` must leave that `part` of the shared memory free for smaller
 * frames.
 */
const LEFT_FREE = [
  { aboveBytes: 2 * 1024 * 1024, part: 1 / 4 },
  { aboveBytes: 65_536, part: 1 / 8 },
] as const
/** How many APIs can have a reserve at a time. Each is {@link API_RESERVE_PART} of the limit. */
const API_RESERVES = 8
const API_RESERVE_PART = 1 / 128
/**
 * The first of three reserve keys that all new connections share: one for Produce, one for Fetch
 * and one for all other APIs. New connections can therefore never take all reserves. The value lies
 * above every real API key.
 */
const NEW_CONNECTION_KEYS = 0x10000
/** Slow connections share one reserve key. */
const SLOW_KEY = NEW_CONNECTION_KEYS + 3

/**
 * Limits the bytes of requests that the broker holds at once, over all connections
 * (`queued.max.request.bytes`). A frame is admitted as a whole, so every admitted frame can be
 * completed. Until it is admitted its socket is not read, and TCP slows its client down. The caller
 * must release every {@link Allocation} that it gets.
 *
 * The memory has three parts:
 * - The shared part. A frame may take at most half of the free memory there, so large frames that
 *   arrive slowly cannot keep smaller ones out.
 * - One reserve for the oldest frame that does not fit, whatever its size. This guarantees that
 *   every frame is eventually admitted.
 * - A few small reserves, each for one frame of one API. Without them, producers that wait for
 *   replicas could hold all the memory that the followers' fetches need.
 *
 * Kafka: common/memory/SimpleMemoryPool.java. Its selector stops reading all sockets while the pool
 * is empty.
 */
export class RequestMemoryPool {
  readonly #sharedBytes: number
  readonly #maxWaiting: number
  readonly #apiReserveBytes: number
  #bytes = 0
  /** The part of `#bytes` that is not in a reserve. */
  #inShared = 0
  /** The frame that occupies the large reserve, which takes a frame of any size. */
  #reserve: Frame | undefined
  /** The frames that wait for admission, oldest first. */
  readonly #waiting = new Set<Frame>()
  /** The frame that occupies each API reserve, by the reserve's key. */
  readonly #apiReserves = new Map<number, Frame>()
  /**
   * The waiting frames that fit an API reserve. The API that has waited longest comes first, and no
   * set is empty.
   */
  readonly #waitingByApi = new Map<number, Set<Frame>>()
  /** A lower bound on the size of the waiting frames. */
  #leastWaitingBytes = Infinity

  /**
   * @param limitBytes the size of all parts together. A frame that is larger than the reserve can
   *   exceed it.
   * @param options.reserveBytes the size of the reserve, which is at most half of the limit
   * @param options.maxWaiting how many frames may wait. Further ones are refused.
   */
  constructor(
    limitBytes: number,
    options: {
      readonly reserveBytes?: number
      readonly maxWaiting?: number
      readonly hasApiReserves?: boolean
    } = {},
  ) {
    const reserveBytes = Math.min(options.reserveBytes ?? Infinity, limitBytes / 2)
    this.#apiReserveBytes = options.hasApiReserves === true ? limitBytes * API_RESERVE_PART : 0
    this.#sharedBytes = limitBytes - reserveBytes - API_RESERVES * this.#apiReserveBytes
    this.#maxWaiting = options.maxWaiting ?? Infinity
  }

  /** The bytes of all admitted frames. */
  get bytes(): number {
    return this.#bytes
  }

  get waitingCount(): number {
    return this.#waiting.size
  }

  /**
   * Asks for the memory of a frame that has not arrived yet.
   * @param onAdmitted called when the frame is admitted, but only if it had to wait
   * @param ownKey the frame's API key
   * @param standing only a `known` connection may use the reserve of its API
   */
  admit(
    bytes: number,
    onAdmitted: () => void,
    ownKey = 0,
    standing: ConnectionStanding = 'known',
  ): Allocation {
    // Choose the key of the API reserve. Produce has the API key 0 and Fetch has 1, so 2 stands for
    // all other APIs of new connections.
    const apiKey = {
      known: ownKey,
      new: NEW_CONNECTION_KEYS + Math.min(ownKey, 2),
      slow: SLOW_KEY,
    }[standing]
    const frame = new Frame(bytes, this.#release, onAdmitted)
    if (bytes <= this.#apiReserveBytes) frame.apiKey = apiKey
    if (this.#admitToSharedOrReserve(frame) || this.#takeApiReserve(frame)) return frame
    if (this.#waiting.size < this.#maxWaiting) {
      frame.state = 'waiting'
      this.#waiting.add(frame)
      if (frame.apiKey !== undefined)
        this.#waitingByApi.set(
          apiKey,
          (this.#waitingByApi.get(apiKey) ?? new Set<Frame>()).add(frame),
        )
      this.#leastWaitingBytes = Math.min(this.#leastWaitingBytes, bytes)
    }
    return frame
  }

  /** Counts bytes that are already in memory. This always succeeds, even above the limit. */
  hold(bytes: number): Allocation {
    const frame = new Frame(bytes, this.#release, () => undefined)
    this.#admitToShared(frame)
    return frame
  }

  /**
   * Whether the shared part has room for a frame, and then still has as much free as the frame
   * takes, and what {@link LEFT_FREE} requires.
   */
  #fits(bytes: number): boolean {
    const part = LEFT_FREE.find(({ aboveBytes }) => bytes > aboveBytes)?.part ?? 0
    return this.#sharedBytes - this.#inShared - bytes >= Math.max(bytes, part * this.#sharedBytes)
  }

  /**
   * Admits a frame to the shared part, or else to the large reserve. Returns false if neither has
   * room.
   */
  #admitToSharedOrReserve(frame: Frame): boolean {
    if (this.#fits(frame.bytes)) {
      this.#admitToShared(frame)
      return true
    }
    if (this.#reserve !== undefined) return false
    this.#reserve = frame
    this.#bytes += frame.bytes
    frame.state = 'admitted'
    return true
  }

  #takeApiReserve(frame: Frame): boolean {
    const { apiKey } = frame
    const reserves = this.#apiReserves
    if (apiKey === undefined || reserves.has(apiKey) || reserves.size === API_RESERVES) return false
    reserves.set(apiKey, frame)
    this.#bytes += frame.bytes
    frame.state = 'admitted'
    return true
  }

  /**
   * Frees the API reserve with the key `from`, and admits the oldest frame of the first waiting API
   * that has no reserve.
   */
  #passOnApiReserve(releasedKey: number): void {
    this.#apiReserves.delete(releasedKey)
    for (const [apiKey, frames] of this.#waitingByApi) {
      const [first] = frames
      if (first === undefined || !this.#takeApiReserve(first)) continue
      // Move the API to the end of the map, so that the waiting APIs take turns.
      this.#waitingByApi.delete(apiKey)
      this.#waitingByApi.set(apiKey, frames)
      this.#endWaiting(first)
      first.onAdmitted()
      return
    }
  }

  #endWaiting(frame: Frame): void {
    this.#waiting.delete(frame)
    const { apiKey = -1 } = frame
    const frames = this.#waitingByApi.get(apiKey)
    if (frames?.delete(frame) === true && frames.size === 0) this.#waitingByApi.delete(apiKey)
  }

  #admitToShared(frame: Frame): void {
    frame.state = 'admitted'
    this.#bytes += frame.bytes
    this.#inShared += frame.bytes
  }

  readonly #release = (frame: Frame): void => {
    const { state, apiKey = -1 } = frame
    frame.state = 'refused'
    if (state === 'waiting') this.#endWaiting(frame)
    if (state !== 'admitted') return
    this.#bytes -= frame.bytes
    if (this.#reserve === frame) this.#reserve = undefined
    else if (this.#apiReserves.get(apiKey) === frame) this.#passOnApiReserve(apiKey)
    else this.#inShared -= frame.bytes
    let leastBytes = Infinity
    for (const waiting of this.#waiting) {
      // This runs at the end of every request, so it must not visit thousands of frames that cannot
      // fit.
      if (this.#reserve !== undefined && !this.#fits(this.#leastWaitingBytes)) return
      if (this.#admitToSharedOrReserve(waiting)) {
        this.#endWaiting(waiting)
        waiting.onAdmitted()
      } else leastBytes = Math.min(leastBytes, waiting.bytes)
    }
    this.#leastWaitingBytes = leastBytes
  }
}

/**
 * Thrown when there is no memory for a frame and the frame may not wait. Its connection is closed
 * without a response.
 */
export class RequestRefusedError extends KafkatsError {
  constructor(bytes: number) {
    super('KAFKATS_INVALID_REQUEST', `no memory for a request of ${bytes} bytes`, {
      hint: 'raise queued.max.request.bytes; clients that have not authenticated share 16 MiB',
    })
  }
}
