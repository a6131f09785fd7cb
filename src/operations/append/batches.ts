import { CorruptBatchError } from '../../base/errors.ts'
import { performance } from '../../base/platform/timers.ts'
import { isSlower } from '../../formats/input/is-slower.ts'
import { LOG_OVERHEAD_BYTES, MIN_SIZE_FIELD, SIZE_POSITION } from '../../records/layout.ts'

/** How much input is gathered before its batches are used. */
export interface GroupSize {
  readonly bytes: number
  /** The longest wait for them; undefined for a file, which waits for no writer. */
  readonly waitMs?: number | undefined
}

/** Cuts a stream into batches by their size fields; it reads nothing else of them. */
export class BatchSplitter {
  readonly #name: string
  readonly #maxBytes: number
  #parts: Buffer[] = []
  #length = 0
  /** Bytes that the next batch needs, 12 while its size is not known. */
  #needed = LOG_OVERHEAD_BYTES
  /** Byte position of the next batch in the input. */
  #position = 0

  /**
   * @param name of the input, for errors
   * @param maxBytes a larger batch is refused before it is read
   */
  constructor(name: string, maxBytes: number) {
    this.#name = name
    this.#maxBytes = maxBytes
  }

  /**
   * The batches of a whole input, in groups of at least one chunk. A failure is thrown after the
   * batches before it. The caller closes the input.
   * @param sizeOfNext is asked when the group before has been used
   */
  async *groups(
    chunks: AsyncIterator<Buffer>,
    sizeOfNext: () => GroupSize,
  ): AsyncGenerator<readonly Buffer[], void, void> {
    for (let next = chunks.next(); (await next).done !== true;) {
      const { bytes, waitMs } = sizeOfNext()
      const end = this.#position + bytes
      const endMs = waitMs === undefined ? undefined : performance.now() + waitMs
      const group: Buffer[] = []
      let isAsked = false
      try {
        for (let chunk = await next; chunk.done !== true; chunk = await next) {
          // The input uses the memory of a chunk again.
          for (const batch of this.push(Buffer.from(chunk.value))) group.push(batch)
          isAsked = this.#position < end
          if (!isAsked) break
          next = chunks.next()
          if (endMs !== undefined && (await isSlower(next, Math.max(0, endMs - performance.now()))))
            break
        }
      } catch (error) {
        yield group
        throw error
      }
      yield group
      if (!isAsked) next = chunks.next()
    }
    this.end()
  }

  /** The batches that are complete with this chunk: views of the chunk if they are whole in it. */
  *push(chunk: Buffer): Generator<Buffer, void, void> {
    let rest = chunk
    while (this.#length > 0) {
      // Only the batch that the last chunks began is joined, not all of this chunk.
      const missing = Math.max(0, this.#needed - this.#length)
      this.#parts.push(rest.subarray(0, missing))
      this.#length += Math.min(missing, rest.length)
      rest = rest.subarray(missing)
      if (this.#length < this.#needed) return
      const begun = Buffer.concat(this.#parts)
      this.#parts = [begun]
      this.#needed = this.#checkedSize(begun, 0)
      if (begun.length < this.#needed) continue
      this.#take([], 0)
      yield begun
      this.#position += begun.length
    }
    let at = 0
    while (rest.length - at >= LOG_OVERHEAD_BYTES) {
      const size = this.#checkedSize(rest, at)
      if (rest.length - at < size) {
        this.#needed = size
        break
      }
      yield rest.subarray(at, at + size)
      at += size
      this.#position += size
    }
    if (at < rest.length) this.#take([rest.subarray(at)], rest.length - at)
  }

  /** Keeps what the next chunk must complete. */
  #take(parts: Buffer[], length: number): void {
    this.#parts = parts
    this.#length = length
    if (length < LOG_OVERHEAD_BYTES) this.#needed = LOG_OVERHEAD_BYTES
  }

  /** Throws CorruptBatchError if the input ends inside a batch. */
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
