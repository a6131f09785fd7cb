import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { LogRecord, RecordCursor } from '../../records/record.ts'
import type { RecordFilter } from './filter.ts'
import { hasTimes, isInTime, isWhollyInTime, mayBeInTime, type TimeRange } from './time-range.ts'

/** Which records of a batch to take. */
export interface RecordRange extends TimeRange {
  readonly startOffset: bigint
  /** Not included. */
  readonly endOffset?: bigint | undefined
  readonly maxDecompressedBytes?: number | undefined
  readonly filter?: RecordFilter | undefined
  /** Called when the range ends in this batch. */
  readonly onEnd: () => void
}

/** Whether records of a batch can be selected, by its header. */
export function mayHoldSelected(
  batch: Batch,
  selection: TimeRange & {
    readonly control?: boolean | undefined
    readonly filter?: RecordFilter | undefined
  },
): boolean {
  if (batch.isControl && selection.control !== true) return false
  return selection.filter?.acceptsHeader(batch) !== false && mayBeInTime(batch, selection)
}

/** The number of records of a batch that is selected whole; undefined if its records must be asked. */
export function wholeCountOf(
  batch: Batch,
  range: RecordRange,
  offsets: Pick<Batch, 'baseOffset' | 'lastOffset'> = batch,
): number | undefined {
  const isWhole =
    range.filter === undefined &&
    batch.magic >= MAGIC_VALUE_V2 &&
    offsets.baseOffset >= range.startOffset &&
    (range.endOffset === undefined || offsets.lastOffset < range.endOffset) &&
    isWhollyInTime(batch, range)
  return isWhole ? batch.count : undefined
}

/** Undefined with a range of times, which is compared with each record: a header's largest timestamp may be wrong. */
export function payloadOf(batch: Batch, range: RecordRange): (() => Buffer) | undefined {
  return batch instanceof RecordBatch && !hasTimes(range) ? () => batch.payload(range) : undefined
}

/**
 * The selected records of a batch, the first of which comes only after all have been checked. Records that the filter refuses are
 * not decoded, and a batch that lacks the texts of the filter is not divided into records at all.
 */
export function selectedRecords(batch: Batch, range: RecordRange): Iterable<LogRecord> {
  const records = checkedRecords(batch, range)
  return records === NOTHING ? NOTHING : recordsInRange(records, range)
}

function* recordsInRange(
  records: Iterable<LogRecord>,
  range: RecordRange,
): Generator<LogRecord, void, void> {
  const { startOffset, endOffset, filter } = range
  for (const record of records) {
    if (record.offset < startOffset) continue
    if (endOffset !== undefined && record.offset >= endOffset) {
      range.onEnd()
      return
    }
    if (isInTime(record.timestamp, range) && filter?.accepts(record) !== false) yield record
  }
}

const NOTHING: readonly LogRecord[] = []

function checkedRecords(
  batch: Batch,
  { filter, maxDecompressedBytes }: RecordRange,
): Iterable<LogRecord> {
  const options = { maxDecompressedBytes }
  if (!(batch instanceof RecordBatch)) return [...batch.records(options)]
  const cursor = batch.cursor(options)
  const first = filter === undefined ? 0 : findCandidate(cursor, filter)
  if (first === -1) return NOTHING
  while (cursor.next());
  let index = -1
  const accepts =
    filter && ((at: RecordCursor) => ++index === first || (index > first && filter.mayAccept(at)))
  return batch.records({ payload: cursor.payload, accepts })
}

/** Moves the cursor to the first record that the filter may accept, and returns its index, or -1 if there is none. */
export function findCandidate(cursor: RecordCursor, filter: RecordFilter): number {
  if (!filter.mayBeIn(cursor.payload)) return -1
  for (let index = 0; cursor.next(); index++) if (filter.mayAccept(cursor)) return index
  return -1
}
