import type { Batch } from '../../records/batch.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { LogWalk } from '../../storage/index.ts'

/** The earliest and the latest of the timestamps that were added, or null before the first. */
export class TimeSpan {
  first: bigint | null = null
  last: bigint | null = null

  /** Adds a timestamp. A negative one means that there is none, and is ignored. */
  add(timestamp: bigint): void {
    if (timestamp < 0n) return
    if (this.first === null || timestamp < this.first) this.first = timestamp
    if (this.last === null || timestamp > this.last) this.last = timestamp
  }
}

/**
 * Counts the records of one partition from the headers of its batches, whether they come from a
 * directory or from a broker. Control records and records below the start offset do not count.
 */
export class RecordCount {
  records = 0
  readonly #span: TimeSpan
  readonly #startOffset: bigint

  /** @param span receives the first and the largest timestamp of each batch */
  constructor(startOffset: bigint, span: TimeSpan) {
    this.#startOffset = startOffset
    this.#span = span
  }

  /**
   * Counts the next batch.
   * @param reader reads the rest of a batch of which only the header is loaded
   * @returns the number of its records that count
   */
  add(batch: Batch, reader?: Pick<LogWalk, 'whole'>): number {
    const start = this.#startOffset
    if (batch.isControl || batch.lastOffset < start) return 0
    let { count } = batch
    // The records are decoded if the header has no count, or if the log starts inside the batch.
    if (count === undefined || batch.baseOffset < start) {
      count = 0
      for (const { offset } of (reader?.whole(batch) ?? batch).records())
        if (offset >= start) count++
    }
    if (this.records === 0) this.#span.add(firstTimestampOf(reader?.whole(batch) ?? batch, start))
    else if (hasFirstTimestamp(batch)) this.#span.add(batch.baseTimestamp)
    this.#span.add(batch.maxTimestamp)
    this.records += count
    return count
  }
}

/**
 * Returns the timestamp of a batch's first record.
 *
 * @param batch a batch with its records loaded
 * @param startOffset records below this offset are ignored
 */
export function firstTimestampOf(batch: Batch, startOffset = 0n): bigint {
  if (hasFirstTimestamp(batch) && batch.baseOffset >= startOffset) return batch.baseTimestamp
  for (const { offset, timestamp } of batch.records()) {
    if (offset >= startOffset) return timestamp
  }
  return batch.maxTimestamp
}

/** Returns whether a batch's `baseTimestamp` is the timestamp of its first record. */
function hasFirstTimestamp(batch: Batch): batch is RecordBatch {
  return (
    batch instanceof RecordBatch && !batch.hasDeleteHorizon && batch.timestampType === 'CreateTime'
  )
}
