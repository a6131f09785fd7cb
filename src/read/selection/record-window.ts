/**
 * A window lets a reader process many small batches at once, without an event or an object for
 * each. It parses their records into the rows of a `RecordTable`, which are positions in one
 * buffer, and selects among the rows. A pass, which is one ordered walk over a partition
 * (read/partition/listing-pass.ts), fills it.
 */
import { OFFSET_POSITION, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { PayloadBuffer } from '../../records/payload-buffer.ts'
import type { RecordBatch } from '../../records/record-batch.ts'
import { RecordTable } from '../../records/record-table.ts'
import type { RecordFilter } from '../filter/record-filter.ts'
import { type NextView, RecordView } from './record-view.ts'
import { hasTimeBounds, type TimeRange } from './time-range.ts'
import { codecPool } from '../../records/codec-pool.ts'
import { copyShared } from '../../records/codec-tasks.ts'
import type { ChosenOffsets } from './chosen-offsets.ts'
import { grownBuffer } from '../../base/bytes/grown-buffer.ts'

/**
 * A window takes no further batch once its decompressed records have this many bytes, so that it
 * stays in the processor's cache until it is printed.
 */
const WINDOW_BYTES = 256 * 1024
const NO_BYTES = Buffer.alloc(0)

/** The criteria by which the records of a batch are selected. */
export interface RecordRange extends TimeRange {
  readonly startOffset: bigint
  /** The exclusive end of the selected offsets. */
  readonly endOffset?: bigint | undefined
  readonly maxDecompressedBytes?: number | undefined
  readonly filter?: RecordFilter | undefined
  readonly chosen?: ChosenOffsets | undefined
  /** Called when a record at or beyond `endOffset` is reached. */
  readonly onEnd: () => void
}

/** Whether the transaction that a record belongs to was committed. */
export type IsCommitted = (view: RecordView) => boolean

/**
 * The selected records of consecutive batches. A pass has one window, which it fills again and
 * again. A row is tested only when it is asked for, so that a filter collects no findings from the
 * records after the last wanted one.
 *
 * A window contains only ordinary batches, because a reader gets all their records at once.
 * `PartitionWalk.passBuffered` ends it before anything that needs a decision, such as a wrong
 * checksum or a gap in the offsets.
 *
 * A window takes only bytes that are already in memory, so it never waits. In a merge or a followed
 * directory, each batch comes alone.
 */
export class RecordWindow {
  readonly table = new RecordTable()
  readonly range: RecordRange
  /**
   * Returns whether a record's transaction was committed. It is undefined where the source cannot
   * know that.
   */
  readonly isCommitted: IsCommitted | undefined
  /**
   * Whether the rows have been decoded, with a mark after each value that tells
   * `packages/loops/print.c` how.
   */
  readonly hasMarks: boolean = false
  /** The stored size of the batches that were added. */
  sizeInBytes = 0
  /**
   * Whether all rows are selected, so that a caller may take many at once and move {@link row} past
   * them.
   */
  isWhole = false
  /** The first row that has not been asked for. */
  row = 0
  /**
   * Whether the threads of the codec pool may decompress ahead the batches that follow in the same
   * buffer.
   */
  usesPool = false
  /**
   * The range as numbers. Rounding affects only values that are larger than any that a table
   * accepts.
   */
  readonly #limits: { from: number; to: number; since: number; until: number }
  readonly #selectsAll: boolean
  #view: RecordView | undefined
  /**
   * A copy of the payload of a single batch that the codec pool has decompressed, because other
   * passes reuse the pool's memory.
   */
  #pooled = NO_BYTES
  #payloads: PayloadBuffer | undefined
  /**
   * Whether the last single batch would have filled a window by itself. The next one is then not
   * decompressed just to see whether it fits.
   */
  #hasLargePayloads = false

  constructor(range: RecordRange, isCommitted?: IsCommitted) {
    this.range = range
    this.isCommitted = isCommitted
    this.#selectsAll = range.filter === undefined && !hasTimeBounds(range)
    this.#limits = {
      from: Number(range.startOffset),
      to: Number(range.endOffset ?? Infinity),
      since: Number(range.startTimestamp ?? -Infinity),
      until: Number(range.endTimestamp ?? Infinity),
    }
  }

  /**
   * Fills the window with one batch of any size. Returns false if the table declines the batch,
   * whose records then have to be read as objects. If it is compressed, the table's `bytes` are
   * then its payload. Throws if the batch cannot be decompressed.
   */
  open(batch: RecordBatch): boolean {
    this.clear()
    const baseOffset = batch.int64Number(OFFSET_POSITION)
    const { from, to } = this.#limits
    this.isWhole &&= baseOffset >= from && baseOffset + batch.lastOffsetDelta < to
    if (batch.count === 0) return true
    if (batch.compressionId === 0 && batch.isExact) {
      this.table.clear(batch.source)
      return this.#addRows(batch, batch.start + RECORD_BATCH_OVERHEAD, batch.end)
    }
    const payload = this.payloadOf(batch)
    this.#hasLargePayloads = payload.length > WINDOW_BYTES
    this.table.clear(payload)
    return this.#addRows(batch, 0, payload.length)
  }

  /**
   * Returns the decompressed records of a batch, which are valid until the next call. Throws if the
   * batch cannot be decompressed.
   */
  payloadOf(batch: RecordBatch): Buffer {
    const ready =
      this.usesPool && codecPool.recordsOf(batch, 'none', this.range.maxDecompressedBytes)
    if (!ready) return batch.payload(this.range)
    if (ready.length > this.#pooled.length)
      this.#pooled = grownBuffer(this.#pooled, 0, ready.length)
    return this.#pooled.subarray(0, copyShared(ready, this.#pooled, 0))
  }

  /** Empties the window for {@link add}. */
  clear(): void {
    this.table.clear(NO_BYTES)
    this.#payloads?.clear()
    this.sizeInBytes = this.row = 0
    this.isWhole = this.#selectsAll
  }

  /**
   * Adds an intact batch that lies within the offsets of the range. Returns false if it has to wait
   * for the next window, or to come alone.
   * @param sharesSource whether the next batches lie in the same buffer, so that their records need
   * no copy
   */
  add(batch: RecordBatch, sharesSource: boolean): boolean {
    const { table } = this
    const isPlain = batch.compressionId === 0
    // The first batch decides where the window's records lie: in the buffer that the batches were
    // read into, or in a buffer of decompressed payloads.
    if (this.sizeInBytes === 0) {
      if (isPlain && sharesSource) table.clear(batch.source)
      else if (this.#hasLargePayloads || !PayloadBuffer.accepts(batch)) return false
      else table.clear((this.#payloads ??= new PayloadBuffer(2 * WINDOW_BYTES)).bytes)
    } else if (table.end - table.start >= WINDOW_BYTES) return false
    if (table.bytes !== batch.source) return this.#addPayload(batch)
    return isPlain && this.#addRows(batch, batch.start + RECORD_BATCH_OVERHEAD, batch.end)
  }

  #addPayload(batch: RecordBatch): boolean {
    const payloads = this.#payloads
    if (payloads === undefined || payloads.length >= WINDOW_BYTES) return false
    const start = payloads.length
    return (
      payloads.add(batch, this.range.maxDecompressedBytes, this.usesPool) &&
      this.#addRows(batch, start, payloads.length)
    )
  }

  /**
   * Adds the rows of a batch whose records lie from `start` to `end` in the table's bytes. A batch
   * that lacks the texts of the filter is not parsed at all.
   */
  #addRows(batch: RecordBatch, start: number, end: number): boolean {
    const { table } = this
    const from = table.bytes === batch.source ? batch.start : start
    const lacksFilterTexts =
      this.range.filter?.mayBeIn(table.bytes, from, end) === false && batch.count > 0
    const first = table.rowCount
    if (!lacksFilterTexts && !table.add(batch, start, end)) return false
    if (this.range.chosen !== undefined) table.retain(first, this.range.chosen.has)
    this.sizeInBytes += batch.sizeInBytes
    return true
  }

  /** The number of rows from {@link row} on that have their bytes in the table. */
  get rowsInTable(): number {
    return this.table.rowCount - this.row
  }

  /** Returns the next selected row of the table, or -1 after the last one. */
  nextRow(): number {
    if (!this.isWhole) return this.#nextTested()
    return this.row < this.table.rowCount ? this.row++ : -1
  }

  #nextTested(): number {
    const { table } = this
    const { filter, onEnd } = this.range
    const { from, to, since, until } = this.#limits
    while (this.row < table.rowCount) {
      const row = this.row++
      const offset = table.offset(row)
      if (offset < from || filter?.mayAccept(table, row) === false) continue
      if (offset >= to) {
        this.row = table.rowCount
        onEnd()
        break
      }
      const timestamp = table.timestamp(row)
      if (timestamp >= since && timestamp < until && filter?.confirms(table, row) !== false)
        return row
    }
    return -1
  }

  /**
   * Counts the remaining selected rows. It stops at the end of the batch in which the count reaches
   * `enough`.
   */
  count(enough: number): number {
    let count = 0
    for (let row = this.nextRow(); row >= 0; row = this.nextRow())
      if (++count === enough) this.table.endWithBatchOf(row)
    return count
  }

  /**
   * Returns a view of a row. The window has only one view, so the result is valid until the next
   * call.
   */
  viewOf(row: number): RecordView {
    return (this.#view ??= new RecordView(this.table.context(row))).moveTo(this.table, row)
  }

  /** Returns the next selected row as a view, or undefined after the last one. */
  readonly next: NextView = () => {
    const row = this.nextRow()
    return row < 0 ? undefined : this.viewOf(row)
  }
}
