/**
 * Salvages records from a damaged range of a `.log` file, so that `dump --skip-damaged` can show
 * them. It searches the bytes for anything that parses as a record. The results are unproven,
 * because no checksum confirms them.
 */
import { decodeVarint } from '../../base/bytes/varint.ts'
import { InvalidRecordError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { Batch } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import {
  ATTRIBUTES_POSITION,
  COMPRESSION_MASK,
  CONTROL_MASK,
  LAST_OFFSET_DELTA_POSITION,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  MAX_OFFSET_DELTA,
  RECORD_BATCH_OVERHEAD,
  RECORDS_COUNT_POSITION,
  SIZE_POSITION,
} from '../../records/layout.ts'
import { RecordCursor } from '../../records/record.ts'
import { type OpenFile, searchBudget, type SearchBudget } from '../../storage/index.ts'

/**
 * The byte range of a damaged batch: where it begins, and the exclusive end of the bytes that may
 * belong to it.
 */
export interface DamagedRange {
  readonly position: number
  readonly end: number
}

interface FoundRecord {
  readonly start: number
  readonly end: number
  readonly offsetDelta: number
}

/** The number of bytes of a range that are searched. The rest is left out, to bound the memory. */
const MAX_BYTES = 64 * 1024 * 1024
/** The size of a record without a key, a value and headers. */
const MIN_RECORD_BYTES = 7
/**
 * The charge to the search budget for a candidate that turns out to be no record, in addition to
 * its length. Trying it takes as long as reading this many bytes.
 */
const FAILED_CANDIDATE_BYTES = 1024

/**
 * Yields the records of uncompressed batches of magic 2 from bytes whose checksum is wrong or
 * missing, as one rebuilt batch for each header. A record counts if its fields fit its length.
 * Nothing proves its bytes or its offset.
 */
export function* unprovenBatches(
  file: OpenFile,
  { position, end }: DamagedRange,
): Generator<Batch, void, void> {
  const bytes = zeroedBuffer(Math.min(end - position, MAX_BYTES))
  const range = bytes.subarray(0, file.read(bytes, 0, bytes.length, position))
  const budget = searchBudget(range.length)
  for (let start = 0; range.length - start >= RECORD_BATCH_OVERHEAD;) {
    const { records, next } = recordsAfter(range, start, budget)
    if (records.length > 0) yield batchOf(range, start, records, { file: file.path, position })
    start = next
  }
}

/** Counts the records that {@link unprovenBatches} yields. */
export function countUnproven(file: OpenFile, range: DamagedRange): number {
  let records = 0
  for (const { count = 0 } of unprovenBatches(file, range)) records += count
  return records
}

/** Returns the records after the header at `start`, and the position of the next header. */
function recordsAfter(
  range: Buffer,
  start: number,
  budget: SearchBudget,
): { readonly records: readonly FoundRecord[]; readonly next: number } {
  const first = start + RECORD_BATCH_OVERHEAD
  const mayHold = mayHoldRecords(range, start)
  const lastDelta = range.readInt32BE(start + LAST_OFFSET_DELTA_POSITION)
  const records: FoundRecord[] = []
  let at = first
  while (at < range.length && budget.bytes > 0 && !isNextHeader(range, start, at)) {
    const length = mayHold ? lengthAt(range, at) : undefined
    const record = length === undefined ? undefined : recordAt(range, at)
    // A record right after the header or another record is accepted. Elsewhere it also needs an
    // offset delta that fits the header.
    const isNext = at === (records.at(-1)?.end ?? first)
    const { offsetDelta = -1 } = record ?? {}
    if (record !== undefined && (isNext || (offsetDelta >= 0 && offsetDelta <= lastDelta))) {
      records.push(record)
      at = record.end
      continue
    }
    if (length !== undefined) budget.bytes -= FAILED_CANDIDATE_BYTES + length
    at++
  }
  return { records, next: budget.bytes > 0 ? at : range.length }
}

/**
 * Whether uncompressed records may follow the header at `start`. The magic or the codec may be the
 * damaged field, so a parsable record after the header is enough: neither compressed bytes nor
 * legacy messages have one there.
 */
function mayHoldRecords(range: Buffer, start: number): boolean {
  const attributes = range.readInt16BE(start + ATTRIBUTES_POSITION)
  if ((attributes & CONTROL_MASK) !== 0) return false
  const isV2 = range.readInt8(start + MAGIC_POSITION) === MAGIC_VALUE_V2
  if (isV2 && (attributes & COMPRESSION_MASK) === 0) return true
  return recordAt(range, start + RECORD_BATCH_OVERHEAD) !== undefined
}

/** Whether a batch with higher offsets than the one at `start` begins at `at`. */
function isNextHeader(range: Buffer, start: number, at: number): boolean {
  if (range[at + MAGIC_POSITION] !== MAGIC_VALUE_V2) return false
  if (range.length - at < RECORD_BATCH_OVERHEAD) return false
  const size = range.readInt32BE(at + SIZE_POSITION) + LOG_OVERHEAD_BYTES
  const ahead = range.readBigInt64BE(at) - range.readBigInt64BE(start)
  return size >= RECORD_BATCH_OVERHEAD && ahead > 0n && ahead <= MAX_OFFSET_DELTA
}

/**
 * Returns the length of a record's body if a record can begin at `at`, and otherwise undefined. A
 * record's attributes are 0 in everything that Kafka has ever written.
 */
function lengthAt(range: Buffer, at: number): number | undefined {
  const first = range[at] ?? 0
  // Such a first byte begins a zigzag varint that is 0 or negative.
  if (first === 0 || (first & 1) === 1) return undefined
  const length = decodeVarint(range, at, range.length)
  if (length === undefined || range[length.next] !== 0) return undefined
  const isPossible = length.value >= MIN_RECORD_BYTES - 1 && length.value <= range.length - at
  return isPossible ? length.value : undefined
}

function recordAt(range: Buffer, start: number): FoundRecord | undefined {
  if (lengthAt(range, start) === undefined) return undefined
  const cursor = new RecordCursor(range, Infinity, {}, start)
  try {
    cursor.next()
  } catch (error) {
    if (error instanceof InvalidRecordError) return undefined
    throw error
  }
  return { start, end: start + cursor.sizeInBytes, offsetDelta: cursor.offsetDelta }
}

/** Builds a batch from the header at `start` and these records. */
function batchOf(
  range: Buffer,
  start: number,
  records: readonly FoundRecord[],
  { file, position }: { readonly file: string; readonly position: number },
): Batch {
  const parts = records.map((record) => range.subarray(record.start, record.end))
  const header = range.subarray(start, start + RECORD_BATCH_OVERHEAD)
  const bytes = Buffer.concat([header, ...parts])
  bytes.writeInt32BE(bytes.length - LOG_OVERHEAD_BYTES, SIZE_POSITION)
  bytes.writeInt8(MAGIC_VALUE_V2, MAGIC_POSITION)
  bytes.writeInt32BE(records.length, RECORDS_COUNT_POSITION)
  const attributes = bytes.readInt16BE(ATTRIBUTES_POSITION)
  bytes.writeInt16BE(attributes & ~COMPRESSION_MASK, ATTRIBUTES_POSITION)
  return batchAt(bytes, file, position + start)
}
