import { OFFSET_POSITION, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { PayloadBuffer } from '../../records/payload-buffer.ts'
import type { RecordBatch } from '../../records/record-batch.ts'
import { RecordTable } from '../../records/record-table.ts'
import type { RecordFilter } from './filter.ts'
import { type NextView, RecordView } from './record-view.ts'
import { hasTimes, type TimeRange } from './time-range.ts'
import { codecPool } from '../../records/codec-pool.ts'
import { copyShared } from '../../records/codec-tasks.ts'
import type { ChosenOffsets } from './chosen-offsets.ts'
import { grownBuffer } from '../../base/bytes/grown-buffer.ts'

/** A window takes no further batch once its records have so many bytes after decompression. It stays in the processor's cache until it is printed. */
const WINDOW_BYTES = 256 * 1024
const NO_BYTES = Buffer.alloc(0)

/** Which records of a batch to take. */
export interface RecordRange extends TimeRange {
  readonly startOffset: bigint
  /** Not included. */
  readonly endOffset?: bigint | undefined
  readonly maxDecompressedBytes?: number | undefined
  readonly filter?: RecordFilter | undefined
  readonly chosen?: ChosenOffsets | undefined
  /** Called when the range ends in this batch. */
  readonly onEnd: () => void
}

/** Whether the transaction that a record belongs to was committed. */
export type IsCommitted = (view: RecordView) => boolean

/**
 * The selected records of some batches that follow each other. A pass has one window, which it fills again and again. A row is
 * tested only when it is asked for, so that a filter notes nothing about the records behind the last one that is wanted.
 *
 * A window holds only ordinary batches, because a reader gets all their records at once. `PartitionWalk.passBuffered` ends it
 * before anything that needs a decision, such as a wrong checksum or a gap in the offsets.
 *
 * A window takes only bytes that are in memory already, so it never waits. In a merge or a followed directory, each batch comes alone.
 */
export class RecordWindow {
  readonly table = new RecordTable()
  readonly range: RecordRange
  /** Absent where the source does not know. */
  readonly isCommitted: IsCommitted | undefined
  /** The rows are decoded, and a mark after each value tells `print.c` how. */
  readonly hasMarks: boolean = false
  /** Of the batches that were added, as they are stored. */
  sizeInBytes = 0
  /** All rows are selected, so a caller may take many at once and move {@link row} past them. */
  isWhole = false
  /** The first row that has not been asked for. */
  row = 0
  /** The codec pool may decompress the batches that follow in the same buffer. */
  usesPool = false
  /** The range as numbers. They are rounded only beyond what a table holds. */
  readonly #limits: { from: number; to: number; since: number; until: number }
  readonly #selectsAll: boolean
  #view: RecordView | undefined
  /** Holds the payload of a batch that came alone from the codec pool, whose memory other passes use too. */
  #pooled = NO_BYTES
  #payloads: PayloadBuffer | undefined
  /** The last batch that came alone would have filled a window, so the next one is not decompressed on trial. */
  #hasLargePayloads = false

  constructor(range: RecordRange, isCommitted?: IsCommitted) {
    this.range = range
    this.isCommitted = isCommitted
    this.#selectsAll = range.filter === undefined && !hasTimes(range)
    this.#limits = {
      from: Number(range.startOffset),
      to: Number(range.endOffset ?? Infinity),
      since: Number(range.startTimestamp ?? -Infinity),
      until: Number(range.endTimestamp ?? Infinity),
    }
  }

  /**
   * Makes one batch of any size the window. Returns false if the table declines it; the table's `bytes` are its payload then, if
   * it is compressed. Throws what decompressing throws.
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

  /** The decompressed records of a batch, valid until the next call. Throws what decompressing throws. */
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
   * Adds an intact batch that lies within the offsets of the range. Returns false if it has to wait for the next window, or to come
   * alone.
   * @param sharesSource the next batches lie in the same buffer, so that their records need no copy
   */
  add(batch: RecordBatch, sharesSource: boolean): boolean {
    const { table } = this
    const isPlain = batch.compressionId === 0
    if (this.sizeInBytes === 0) {
      if (isPlain && sharesSource) table.clear(batch.source)
      else if (this.#hasLargePayloads || !PayloadBuffer.suits(batch)) return false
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

  /** A batch that lacks the texts of the filter is not divided into records at all. */
  #addRows(batch: RecordBatch, start: number, end: number): boolean {
    const { table } = this
    const from = table.bytes === batch.source ? batch.start : start
    const isPassed = this.range.filter?.mayBeIn(table.bytes, from, end) === false && batch.count > 0
    const first = table.rowCount
    if (!isPassed && !table.add(batch, start, end)) return false
    if (this.range.chosen !== undefined) table.retain(first, this.range.chosen.has)
    this.sizeInBytes += batch.sizeInBytes
    return true
  }

  /** How many rows from {@link row} on have their bytes in the table. */
  get rowsInTable(): number {
    return this.table.rowCount - this.row
  }

  /** The next selected row of the table, or -1 after the last one. */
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

  /** Counts the selected rows, up to the end of the batch in which there are `enough`. */
  count(enough: number): number {
    let count = 0
    for (let row = this.nextRow(); row >= 0; row = this.nextRow())
      if (++count === enough) this.table.endWithBatchOf(row)
    return count
  }

  /** A row in the window's one view. */
  viewOf(row: number): RecordView {
    return (this.#view ??= new RecordView(this.table.context(row))).moveTo(this.table, row)
  }

  /** {@link nextRow} as a view. */
  readonly next: NextView = () => {
    const row = this.nextRow()
    return row < 0 ? undefined : this.viewOf(row)
  }
}
