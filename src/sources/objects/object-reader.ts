import { freeBuffer } from '../../base/platform/free-buffer.ts'
import { KafkatsError } from '../../base/errors.ts'
import { WouldBlock } from '../../storage/index.ts'
import type { ByteCache, Cached } from './byte-cache.ts'
import type { Bytes } from './bytes.ts'
import type { PendingResult, ObjectStore, StoredObject } from './store.ts'

const BLOCK_BYTES = 256 * 1024
const MAX_WINDOW_BYTES = 8 * 1024 * 1024
/**
 * The window size from which a reader is assumed to continue sequentially. Further windows are then
 * requested before they are needed.
 */
const STREAMING_FROM_BYTES = 2 * 1024 * 1024
const WINDOWS_AHEAD = 2

/** The state that all readers of one store share. */
export interface ObjectReaderContext {
  readonly store: ObjectStore
  readonly cache: ByteCache
  /** Returns the reader of the object that is likely to be read after this one, if there is one. */
  readonly after: (object: StoredObject) => ObjectReader | undefined
  /** The error of the first read that has failed. */
  failure?: KafkatsError
}

interface Range extends Cached {
  readonly start: number
  readonly pending: PendingResult<Buffer>
  bytes: Buffer | undefined
}

/**
 * Reads one object of a store, such as an S3 bucket, in ranges that stay in a shared cache. A
 * request asks for the needed bytes, rounded to whole blocks, or for a window if that is larger.
 * The window doubles as long as each request continues the previous one.
 */
export class ObjectReader implements Bytes {
  readonly size: number
  readonly #context: ObjectReaderContext
  readonly #object: StoredObject
  /** The ranges that are requested or cached. They do not overlap. */
  readonly #ranges = new Set<Range>()
  /**
   * The current run of consecutive requests: the positions that it covers, and the size of its
   * window. `end` is -1 before the first request.
   */
  #run = { start: 0, end: -1, windowBytes: BLOCK_BYTES }

  constructor(context: ObjectReaderContext, object: StoredObject) {
    this.#context = context
    this.#object = object
    this.size = object.size
  }

  copy(target: Uint8Array, position: number): void {
    const end = position + target.length
    for (let at = position; at < end;) {
      const range = this.#rangeAt(at) ?? this.#requestFor(at, end)
      at += this.#bytesOf(range).copy(target, at - position, at - range.start)
      this.#readAhead(range)
    }
  }

  /** Requests a range that will be needed in a single request, and does not wait for it. */
  prefetch(position = 0, length = this.size - position): void {
    const end = Math.min(position + length, this.size)
    for (let at = position; at < end;) {
      const range = this.#rangeAt(at) ?? this.#request(at, end)
      at = range.start + range.size
    }
  }

  #rangeAt(position: number): Range | undefined {
    for (const range of this.#ranges) {
      if (range.start <= position && position < range.start + range.size) return range
    }
    return undefined
  }

  /**
   * Requests the bytes at a position that no range covers. The request continues the current run if
   * it adjoins it, and otherwise starts a new one.
   */
  #requestFor(position: number, end: number): Range {
    const ends = [...this.#ranges].map(({ start, size }) => start + size)
    const block = position - (position % BLOCK_BYTES)
    const start = Math.max(block, ...ends.filter((each) => each <= position))
    if (start === this.#run.end) this.#widen()
    else this.#run = { start, end: start, windowBytes: BLOCK_BYTES }
    return this.#continueRun(Math.ceil(end / BLOCK_BYTES) * BLOCK_BYTES)
  }

  /**
   * Keeps a sequential reader `WINDOWS_AHEAD` windows ahead of a range, and continues in the next
   * object at the end of this one.
   */
  #readAhead({ start, size }: Range): void {
    const run = this.#run
    if (run.windowBytes < STREAMING_FROM_BYTES || start < run.start || start >= run.end) return
    const wantedEnd = start + size + WINDOWS_AHEAD * run.windowBytes
    this.#runTo(wantedEnd)
    const next = wantedEnd > this.size ? this.#context.after(this.#object) : undefined
    if (next === undefined) return
    if (next.#run.end < 0) next.#run = { start: 0, end: 0, windowBytes: run.windowBytes }
    next.#runTo(wantedEnd - this.size)
  }

  #runTo(wantedEnd: number): void {
    const run = this.#run
    while (run.end < Math.min(wantedEnd, this.size) && this.#rangeAt(run.end) === undefined) {
      this.#widen()
      this.#continueRun(0)
    }
  }

  #widen(): void {
    this.#run.windowBytes = Math.min(2 * this.#run.windowBytes, MAX_WINDOW_BYTES)
  }

  #continueRun(neededEnd: number): Range {
    const run = this.#run
    const range = this.#request(run.end, Math.max(neededEnd, run.end + run.windowBytes))
    run.end += range.size
    return range
  }

  /**
   * Requests the bytes from `start` up to `wantedEnd`. The request ends earlier at the end of the
   * object, or at a range that was already requested.
   */
  #request(start: number, wantedEnd: number): Range {
    const later = [...this.#ranges].map((range) => range.start).filter((each) => each > start)
    const size = Math.min(wantedEnd, this.size, ...later) - start
    const range: Range = {
      start,
      size,
      pending: this.#context.store.read(this.#object, start, size),
      bytes: undefined,
      evict: () => {
        this.#ranges.delete(range)
        if (range.bytes !== undefined) freeBuffer(range.bytes)
      },
    }
    this.#ranges.add(range)
    this.#context.cache.use(range)
    return range
  }

  #bytesOf(range: Range): Buffer {
    const { cache } = this.#context
    cache.use(range)
    try {
      return (range.bytes ??= range.pending())
    } catch (error) {
      // A failed range is evicted, so that the next read requests it again. `WouldBlock` only means
      // that the response has not arrived yet.
      if (!(error instanceof WouldBlock)) cache.evict(range)
      if (error instanceof KafkatsError) this.#context.failure ??= error
      throw error
    }
  }
}
