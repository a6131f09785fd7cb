import type { Batch } from '../../records/batch.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { LogWalk } from '../../storage/index.ts'

export class TimeSpan {
  first: bigint | null = null
  last: bigint | null = null

  /** A negative time is none. */
  add(timestamp: bigint): void {
    if (timestamp < 0n) return
    if (this.first === null || timestamp < this.first) this.first = timestamp
    if (this.last === null || timestamp > this.last) this.last = timestamp
  }
}

/** Counts the records of one partition by the headers of its batches, whether they come from a directory or from a broker. */
export class RecordCount {
  records = 0
  readonly #span: TimeSpan
  readonly #startOffset: bigint

  /** @param span takes the first and the largest time of each batch */
  constructor(startOffset: bigint, span: TimeSpan) {
    this.#startOffset = startOffset
    this.#span = span
  }

  /**
   * @param reader gives all bytes of a batch that has only its header
   * @returns how many of its records count
   */
  add(batch: Batch, reader?: Pick<LogWalk, 'whole'>): number {
    const start = this.#startOffset
    if (batch.isControl || batch.lastOffset < start) return 0
    let { count } = batch
    // A log start within a batch leaves out some of its records.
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
 * The time of the first record.
 *
 * @param batch whole
 * @param startOffset records before it do not count
 */
export function firstTimestampOf(batch: Batch, startOffset = 0n): bigint {
  if (hasFirstTimestamp(batch) && batch.baseOffset >= startOffset) return batch.baseTimestamp
  for (const { offset, timestamp } of batch.records()) {
    if (offset >= startOffset) return timestamp
  }
  return batch.maxTimestamp
}

function hasFirstTimestamp(batch: Batch): batch is RecordBatch {
  return (
    batch instanceof RecordBatch && !batch.hasDeleteHorizon && batch.timestampType === 'CreateTime'
  )
}
