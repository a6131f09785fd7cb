import type { RecordLogReader } from './reader.ts'
import type { StoredRecord } from './record-log.ts'

/** Ends the read of each iterator that is garbage collected. */
const DROPPED = new FinalizationRegistry<RecordLogReader>((reader) => reader.onDropped())

/**
 * The iterator that `RecordLog.read` returns. It only forwards to a `RecordLogReader`. The log
 * refers to that reader and never to this wrapper, so the garbage collector can collect an iterator
 * that the application has dropped, and the read then ends and closes its files.
 */
export class RecordLogIterator implements AsyncIterableIterator<StoredRecord> {
  readonly #reader: RecordLogReader

  constructor(reader: RecordLogReader) {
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
