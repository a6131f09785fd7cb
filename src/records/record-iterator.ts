import { type Batch, NO_SEQUENCE, type ReadRecordsOptions } from './batch.ts'
import type { LogRecord, RecordCursor } from './record.ts'
import { incrementSequence } from './sequences.ts'

type Step = IteratorResult<LogRecord, void>

/**
 * Iterates over the records of a v2 batch as objects. It behaves like a generator: it begins its
 * work at the first `next`, and ends after an error or a `break`. It is written as a class because
 * V8 cannot inline a generator into the loop that uses it, which doubles the time for small
 * records.
 */
export class BatchRecordIterator
  extends Iterator<LogRecord, void, void>
  implements Generator<LogRecord, void, void>
{
  /** The batch to read. It is undefined once the iteration has begun or ended. */
  #batch: Batch | undefined
  #cursor: RecordCursor | undefined
  readonly #options: ReadRecordsOptions | undefined
  #baseSequence = NO_SEQUENCE

  constructor(batch: Batch, options: ReadRecordsOptions | undefined) {
    super()
    this.#batch = batch
    this.#options = options
  }

  /** The result comes from a single object literal, which lets V8 avoid allocating it. */
  next(): Step {
    const value = this.#nextRecord()
    return { value, done: value === undefined } as Step
  }

  #nextRecord(): LogRecord | undefined {
    try {
      const cursor = this.#cursor ?? this.#begin()
      while (cursor?.next() === true) {
        if (this.#options?.accepts?.(cursor) === false) continue
        const base = this.#baseSequence
        return {
          offset: cursor.offset(),
          timestamp: cursor.timestamp(),
          key: cursor.key(),
          value: cursor.value(),
          headers: cursor.headers(),
          sequence: base < 0 ? NO_SEQUENCE : incrementSequence(base, cursor.offsetDelta),
        }
      }
    } catch (error) {
      return this.throw(error)
    }
    return undefined
  }

  #begin(): RecordCursor | undefined {
    const batch = this.#batch
    if (batch === undefined) return undefined
    this.#batch = undefined
    this.#baseSequence = batch.baseSequence
    return (this.#cursor = batch.cursor(this.#options))
  }

  override return(value?: undefined): Step {
    this.#batch = this.#cursor = undefined
    return { value, done: true }
  }

  override throw(error: unknown): never {
    this.return()
    throw error
  }

  override [Symbol.iterator](): this {
    return this
  }
}
