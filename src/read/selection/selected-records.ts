/**
 * Selects, counts and iterates over the records of a single batch. The fast way is through a
 * window, which has the records as rows of a table without an object for each
 * (read/selection/record-window.ts). Batches that the table declines are decoded into objects
 * instead.
 */
import { isDataError } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { LogRecord } from '../../records/record.ts'
import type { LeftOutBatch } from '../transactions/left-out.ts'
import { type NextView, viewsOfRecords } from './record-view.ts'
import { type RecordRange, RecordWindow } from './record-window.ts'
import { isInTime, isWhollyInTime, mayBeInTime, type TimeRange } from './time-range.ts'

/** Whether a batch may have selected records, judged by its header. */
export function mayHoldSelected(
  batch: Batch,
  selection: TimeRange &
    Pick<RecordRange, 'filter' | 'chosen'> & { readonly control?: boolean | undefined },
): boolean {
  if (batch.isControl && selection.control !== true) return false
  if (selection.chosen?.mayBeIn(batch) === false) return false
  return selection.filter?.acceptsHeader(batch) !== false && mayBeInTime(batch, selection)
}

/**
 * Returns the record count of a batch if its header shows that all its records are selected;
 * undefined if they have to be tested.
 */
export function wholeCountOf(
  batch: Batch,
  range: RecordRange,
  offsets: Pick<Batch, 'baseOffset' | 'lastOffset'> = batch,
): number | undefined {
  const isWhole =
    range.filter === undefined &&
    range.chosen === undefined &&
    batch.magic >= MAGIC_VALUE_V2 &&
    offsets.baseOffset >= range.startOffset &&
    (range.endOffset === undefined || offsets.lastOffset < range.endOffset) &&
    isWhollyInTime(batch, range)
  return isWhole ? batch.count : undefined
}

/**
 * The selected records of a batch. The first one is delivered only after all have been checked.
 * Formats and filters take them through the window of the pass. Legacy messages, and batches that
 * the table declines, go through the engine's decoder, which throws an error that names the damage.
 */
export class SelectedRecords implements Iterable<LogRecord> {
  readonly #batch: Batch
  readonly #window: RecordWindow
  /** The payload of a batch that the table has declined, so that it is not decompressed again. */
  #declined: Buffer | undefined

  constructor(batch: Batch, window: RecordWindow) {
    this.#batch = batch
    this.#window = window
  }

  /**
   * Loads the batch into the window and returns that; undefined if the records have to be taken as
   * objects.
   */
  inWindow(): RecordWindow | undefined {
    if (!(this.#batch instanceof RecordBatch) || this.#declined !== undefined) return undefined
    if (this.#window.open(this.#batch)) return this.#window
    this.#declined = this.#window.table.bytes
    return undefined
  }

  /**
   * Iterates over the records as objects. The window is used only with a filter: without one, every
   * record becomes an object, and a table would save nothing.
   */
  [Symbol.iterator](): Iterator<LogRecord> {
    const { range } = this.#window
    const window = range.filter && this.inWindow()
    return window ? recordsOfWindow(window) : recordsInRange(this.#checked(), range)
  }

  /** Returns all records of the batch, after a first run over them that throws for any damage. */
  #checked(): Iterable<LogRecord> {
    const batch = this.#batch
    const { maxDecompressedBytes } = this.#window.range
    if (!(batch instanceof RecordBatch)) return [...batch.records({ maxDecompressedBytes })]
    const hasStream = batch.compressionId !== 0 && batch.count !== 0
    const payload = this.#declined ?? (hasStream ? this.#window.payloadOf(batch) : undefined)
    const cursor = batch.cursor({ payload })
    while (cursor.next());
    return batch.records({ payload: cursor.payload })
  }
}

/** Counts the selected records of a batch. Throws if they cannot be decoded. */
export function selectedCountOf(records: Iterable<LogRecord>): number {
  const window = windowOf(records)
  if (window !== undefined) return window.count(Infinity)
  const iterator = records[Symbol.iterator]()
  let count = 0
  while (iterator.next().done !== true) count++
  return count
}

/**
 * Counts the selected records of batches that a pass does not deliver, such as aborted ones. It
 * uses a copy of the filter, so that these records do not affect the filter's notes.
 */
export class QuietCounter {
  readonly #range: RecordRange
  #window: RecordWindow | undefined

  constructor(range: RecordRange) {
    this.#range = range
  }

  /** Returns the number of selected records in a batch; undefined if its records are damaged. */
  countSelected(batch: Batch): number | undefined {
    const range = this.#range
    this.#window ??= new RecordWindow({
      ...range,
      filter: range.filter?.quiet(),
      onEnd: () => undefined,
    })
    try {
      return wholeCountOf(batch, range) ?? selectedCountOf(new SelectedRecords(batch, this.#window))
    } catch (error) {
      if (isDataError(error)) return undefined
      throw error
    }
  }

  /** Reports a batch that is left out to a listener, unless none of its records is selected. */
  leaveOut(batch: Batch, listener: ((batch: LeftOutBatch) => void) | undefined): void {
    const { startOffset, endOffset, chosen } = this.#range
    // With chosen offsets, the earlier pass that has chosen them has already reported this batch.
    if (listener === undefined || chosen !== undefined) return
    const { baseOffset, lastOffset } = batch
    const count =
      wholeCountOf(batch, this.#range, { baseOffset, lastOffset }) ?? this.countSelected(batch)
    if (count === 0) return
    const to = lastOffset + 1n
    listener({
      from: baseOffset > startOffset ? baseOffset : startOffset,
      to: endOffset === undefined || to < endOffset ? to : endOffset,
      count,
    })
  }
}

/**
 * Returns the window for the result of a batch's `records()`; undefined if the records have to be
 * taken as objects. Throws if the batch cannot be decompressed.
 */
export function windowOf(records: Iterable<LogRecord>): RecordWindow | undefined {
  if (records instanceof RecordWindow) return records
  return records instanceof SelectedRecords ? records.inWindow() : undefined
}

/**
 * Returns a function that gives a view of each selected record of a batch. A damaged record makes
 * it throw before the first view.
 */
export function viewsOf(selected: {
  readonly batch: Batch
  readonly records: () => Iterable<LogRecord>
}): NextView {
  const records = selected.records()
  return windowOf(records)?.next ?? viewsOfRecords(selected.batch, records)
}

function* recordsOfWindow(window: RecordWindow): Generator<LogRecord, void, void> {
  for (let row = window.nextRow(); row >= 0; row = window.nextRow()) yield window.table.record(row)
}

function* recordsInRange(
  records: Iterable<LogRecord>,
  range: RecordRange,
): Generator<LogRecord, void, void> {
  const { startOffset, endOffset, filter, chosen } = range
  for (const record of records) {
    if (record.offset < startOffset || chosen?.has(record.offset) === false) continue
    if (endOffset !== undefined && record.offset >= endOffset) {
      range.onEnd()
      return
    }
    if (isInTime(record.timestamp, range) && filter?.accepts(record) !== false) yield record
  }
}
