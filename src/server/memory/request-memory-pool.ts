import { KafkatsError } from '../../errors.ts'

/** Memory for one frame, from the moment that its size is known until its request is answered. */
export interface Allocation {
  readonly bytes: number
  /** `waiting` becomes `admitted`; `refused` is final. */
  readonly state: 'admitted' | 'waiting' | 'refused'
  /** Returns the memory, or gives up waiting. Called once. */
  release(): void
}

/** Of a connection in an api: it sends its first frame, a later one, or one after a frame that kept its memory for long. */
export type Standing = 'new' | 'known' | 'slow'

class Frame implements Allocation {
  readonly bytes: number
  /** Only of a frame that may have its api's reserve. */
  apiKey: number | undefined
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

/** Frames above a size leave a part of the memory to smaller ones, however many they are. */
const LEFT_FREE = [
  { aboveBytes: 2 * 1024 * 1024, part: 1 / 4 },
  { aboveBytes: 65_536, part: 1 / 8 },
] as const
/** So many apis have a small reserve at a time, each of this part of the limit. */
const API_RESERVES = 8
const API_RESERVE_PART = 1 / 128
/** A connection's first frame of an api counts as one of three more: Produce, Fetch, or any other. So newcomers never have all reserves. */
const FIRST_KEYS = 0x10000
/** And so do the frames of all slow connections. */
const SLOW_KEY = FIRST_KEYS + 3

/**
 * How many bytes of requests the broker holds at once, over all connections. A frame that does not arrive in one piece is
 * admitted as a whole, so every admitted frame can be completed; if there is no room, its connection waits without being
 * read, and TCP slows its client down.
 *
 * A frame may take at most half of what is free. Large frames that arrive slowly therefore cannot keep smaller ones
 * out. The oldest frame that does not fit gets the reserve, which holds one frame at a time, of any size.
 *
 * Requests of one api may keep all of that for long, as producers do that wait for the fetch of a follower. So each api gets a
 * small reserve for one more frame.
 *
 * Kafka: queued.max.request.bytes; network/Processor mutes the selector while its memory pool is empty
 */
export class RequestMemoryPool {
  readonly #sharedBytes: number
  readonly #maxWaiting: number
  readonly #apiReserveBytes: number
  #bytes = 0
  /** The part of `#bytes` that is in no reserve. */
  #inShared = 0
  #reserve: Frame | undefined
  /** In the order of arrival. */
  readonly #waiting = new Set<Frame>()
  readonly #apiReserves = new Map<number, Frame>()
  /** Without empty sets. The api that has waited longest for a reserve comes first. */
  readonly #waitingByApi = new Map<number, Set<Frame>>()
  /** No waiting frame is smaller. */
  #leastWaitingBytes = Infinity

  /**
   * @param limitBytes of which `reserveBytes`, at most half, are the reserve; a frame that is larger than the reserve exceeds
   * the limit
   * @param options.maxWaiting waiting frames; further ones are refused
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

  /** Bytes of all admitted frames. */
  get bytes(): number {
    return this.#bytes
  }

  get waitingCount(): number {
    return this.#waiting.size
  }

  /**
   * Admits a frame before it has arrived.
   * @param onAdmitted called if it has to wait first, when it is admitted
   * @param ownKey of its api
   * @param standing only known connections share the reserve of their api
   */
  admit(
    bytes: number,
    onAdmitted: () => void,
    ownKey = 0,
    standing: Standing = 'known',
  ): Allocation {
    const apiKey = { known: ownKey, new: FIRST_KEYS + Math.min(ownKey, 2), slow: SLOW_KEY }[
      standing
    ]
    const frame = new Frame(bytes, this.#release, onAdmitted)
    if (bytes <= this.#apiReserveBytes) frame.apiKey = apiKey
    if (this.#take(frame) || this.#takeApiReserve(frame)) return frame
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

  /** Counts bytes that are in memory already. */
  hold(bytes: number): Allocation {
    const frame = new Frame(bytes, this.#release, () => undefined)
    this.#admitted(frame)
    return frame
  }

  #fits(bytes: number): boolean {
    const part = LEFT_FREE.find(({ aboveBytes }) => bytes > aboveBytes)?.part ?? 0
    return this.#sharedBytes - this.#inShared - bytes >= Math.max(bytes, part * this.#sharedBytes)
  }

  #take(frame: Frame): boolean {
    if (this.#fits(frame.bytes)) {
      this.#admitted(frame)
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

  #passOnApiReserve(from: number): void {
    this.#apiReserves.delete(from)
    for (const [apiKey, frames] of this.#waitingByApi) {
      const [first] = frames
      if (first === undefined || !this.#takeApiReserve(first)) continue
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

  #admitted(frame: Frame): void {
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
      // Thousands may wait, and every request ends here.
      if (this.#reserve !== undefined && !this.#fits(this.#leastWaitingBytes)) return
      if (this.#take(waiting)) {
        this.#endWaiting(waiting)
        waiting.onAdmitted()
      } else leastBytes = Math.min(leastBytes, waiting.bytes)
    }
    this.#leastWaitingBytes = leastBytes
  }
}

/** There is no memory for a frame, and it may not wait: its connection is closed without an answer. */
export class RequestRefusedError extends KafkatsError {
  constructor(bytes: number) {
    super('KAFKATS_INVALID_REQUEST', `no memory for a request of ${bytes} bytes`, {
      hint: 'raise queued.max.request.bytes; clients that have not authenticated share 16 MiB',
    })
  }
}
