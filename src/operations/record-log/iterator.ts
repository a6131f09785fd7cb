import type { LogReader } from './reader.ts'
import type { StoredRecord } from './record-log.ts'

const DROPPED = new FinalizationRegistry<LogReader>((reader) => reader.onDropped())

/**
 * A read as its program holds it. The log refers only to the reader behind it, so the garbage
 * collector finds an iterator that the program has dropped, and its read ends.
 */
export class RecordIterator implements AsyncIterableIterator<StoredRecord> {
  readonly #reader: LogReader

  constructor(reader: LogReader) {
    this.#reader = reader
    DROPPED.register(this, reader)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<IteratorResult<StoredRecord, undefined>> {
    return this.#reader.next()
  }

  return(): Promise<IteratorResult<StoredRecord, undefined>> {
    return this.#reader.return()
  }
}
