/**
 * Splits the byte stream of `append --input batches` into record batches, for
 * operations/append/batch-feed.ts.
 */
import { CorruptBatchError } from '../../base/errors.ts'
import { performance } from '../../base/platform/timers.ts'
import { isSlower } from '../../formats/input/is-slower.ts'
import { LOG_OVERHEAD_BYTES, MIN_SIZE_FIELD, SIZE_POSITION } from '../../records/layout.ts'

/**
 * How much input {@link BatchSplitter.groups} gathers before it yields the batches as one group.
 */
export interface GroupSize {
  readonly bytes: number
  /**
   * The longest time to wait for that many bytes. It is undefined for a file, whose bytes never
   * wait for a writer.
   */
  readonly waitMs?: number | undefined
}

/**
 * Splits a stream of chunks into record batches by their size fields. It reads and validates
 * nothing else of a batch.
 */
export class BatchSplitter {
  readonly #name: string
  readonly #maxBytes: number
  /**
   * The beginning of a batch that the chunks so far have left incomplete. `#length` is its size in
   * bytes.
   */
  #parts: Buffer[] = []
  #length = 0
  /**
   * The full size of the incomplete batch, or the 12 bytes up to the end of its size field while
   * its size is not known.
   */
  #neededBytes = LOG_OVERHEAD_BYTES
  /** The byte position of the next batch in the input. */
  #position = 0

  /**
   * @param name the name of the input, for errors
   * @param maxBytes the largest batch to accept. A larger one is refused before it is read.
   */
  constructor(name: string, maxBytes: number) {
    this.#name = name
    this.#maxBytes = maxBytes
  }

  /**
   * Yields all batches of an input, in groups that each cover at least one chunk. An error is
   * thrown only after the batches before it have been yielded. The caller closes the input.
   * @param sizeOfNext returns the wanted size of the next group. It is called when the caller has
   * finished with the previous group.
   */
  async *groups(
    chunks: AsyncIterator<Buffer>,
    sizeOfNext: () => GroupSize,
  ): AsyncGenerator<readonly Buffer[], void, void> {
    // Each turn yields one group. `next` is the pending read of a chunk. If the wait for it times
    // out, the group ends and the same read begins the next group, which `isNextRequested` records.
    for (let next = chunks.next(); (await next).done !== true;) {
      const { bytes, waitMs } = sizeOfNext()
      const end = this.#position + bytes
      const endMs = waitMs === undefined ? undefined : performance.now() + waitMs
      const group: Buffer[] = []
      let isNextRequested = false
      try {
        for (let chunk = await next; chunk.done !== true; chunk = await next) {
          // Copy the chunk, because the input reuses its memory for the next one.
          for (const batch of this.push(Buffer.from(chunk.value))) group.push(batch)
          isNextRequested = this.#position < end
          if (!isNextRequested) break
          next = chunks.next()
          if (endMs !== undefined && (await isSlower(next, Math.max(0, endMs - performance.now()))))
            break
        }
      } catch (error) {
        yield group
        throw error
      }
      yield group
      if (!isNextRequested) next = chunks.next()
    }
    this.end()
  }

  /**
   * Takes the next chunk, and yields the batches that it completes. A batch that lies wholly within
   * the chunk is a view of it, and not a copy.
   */
  *push(chunk: Buffer): Generator<Buffer, void, void> {
    let rest = chunk
    while (this.#length > 0) {
      // Copy only the bytes that complete the batch which earlier chunks began, and not the whole
      // chunk.
      const missing = Math.max(0, this.#neededBytes - this.#length)
      this.#parts.push(rest.subarray(0, missing))
      this.#length += Math.min(missing, rest.length)
      rest = rest.subarray(missing)
      if (this.#length < this.#neededBytes) return
      const begunBatch = Buffer.concat(this.#parts)
      this.#parts = [begunBatch]
      // If only the bytes up to the size field were complete, the batch's real size is known now,
      // and the loop goes on to gather the rest.
      this.#neededBytes = this.#checkedSize(begunBatch, 0)
      if (begunBatch.length < this.#neededBytes) continue
      this.#setIncomplete([], 0)
      yield begunBatch
      this.#position += begunBatch.length
    }
    let at = 0
    while (rest.length - at >= LOG_OVERHEAD_BYTES) {
      const size = this.#checkedSize(rest, at)
      if (rest.length - at < size) {
        this.#neededBytes = size
        break
      }
      yield rest.subarray(at, at + size)
      at += size
      this.#position += size
    }
    if (at < rest.length) this.#setIncomplete([rest.subarray(at)], rest.length - at)
  }

  /** Sets the incomplete batch that the next chunk must continue. */
  #setIncomplete(parts: Buffer[], length: number): void {
    this.#parts = parts
    this.#length = length
    if (length < LOG_OVERHEAD_BYTES) this.#neededBytes = LOG_OVERHEAD_BYTES
  }

  /** Marks the end of the input. Throws CorruptBatchError if the input ends inside a batch. */
  end(): void {
    if (this.#length === 0) return
    throw new CorruptBatchError(
      `the input ends inside a batch, after ${this.#length} bytes of it`,
      {
        file: this.#name,
        position: this.#position,
      },
    )
  }

  #checkedSize(buffer: Buffer, at: number): number {
    const field = buffer.readInt32BE(at + SIZE_POSITION)
    const size = field + LOG_OVERHEAD_BYTES
    if (field >= MIN_SIZE_FIELD && size <= this.#maxBytes) return size
    throw new CorruptBatchError(
      field < MIN_SIZE_FIELD
        ? `a batch has size field ${field}, but the minimum is ${MIN_SIZE_FIELD}`
        : `a batch has ${size} bytes by its size field, more than the ${this.#maxBytes} that a segment takes`,
      {
        file: this.#name,
        position: this.#position,
        hint: 'the input must be batches in sequence, as in a .log file',
      },
    )
  }
}
