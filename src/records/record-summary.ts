/**
 * Summarizes the records of a v2 batch, so that a leader can validate an append
 * (storage/append/ordinary-records.ts) without an object for each record.
 *
 * `BatchBuilder` stores the summary of a batch that it has compressed, or has built from the rows
 * of an input, so that the append need not read the records again. The summary is stored under the
 * batch's Buffer object and checksum, so a copy or a changed batch is checked in full.
 */
import type { ReadRecordsOptions } from './batch.ts'
import { DEFAULT_MAX_DECOMPRESSED_BYTES } from './compression.ts'
import { CRC_POSITION, RECORD_BATCH_OVERHEAD } from './layout.ts'
import type { RecordBatch } from './record-batch.ts'
import { NEGATIVE_OR_LONG, RecordCursor } from './record.ts'

/**
 * The facts that a leader needs to validate the records of a v2 batch. Only well-formed records
 * have a summary.
 */
export interface RecordSummary {
  /** The smallest and the largest timestamp delta. They are rounded beyond 2^53. */
  readonly minDelta: number
  readonly maxDelta: number
  /**
   * Whether a record may have a null key. This can be true although none has, so a caller must find
   * the record before it rejects the batch.
   */
  readonly hasNullKeys: boolean
  /** Whether the offset deltas are 0, 1, 2 and so on. */
  readonly isConsecutive: boolean
}

interface BuiltBatch {
  readonly crc: number
  readonly payloadBytes: number
  readonly summary: RecordSummary
}

/**
 * The stored summaries, by the Buffer that a builder has returned. A copy or another view of the
 * same bytes has no entry.
 */
const builtBatches = new WeakMap<Buffer, BuiltBatch>()

/**
 * Computes and stores the summary of a batch that was just compressed from `payload`, so that
 * {@link recordSummaryOf} need not decompress it.
 */
export function summarizeBuiltBatch(batch: Buffer, payload: Buffer, count: number): void {
  try {
    const summary =
      summaryOfPlain(payload, 0, count) ?? summaryOfAny(new RecordCursor(payload, count, {}))
    rememberSummary(batch, payload.length, summary)
  } catch {
    // The caller has overwritten the builder's memory. No summary is stored, so an append finds the
    // fault as in any other batch.
  }
}

/**
 * Stores the summary of a batch whose builder has seen all its records, so that
 * {@link recordSummaryOf} need not read them.
 */
export function rememberSummary(batch: Buffer, payloadBytes: number, summary: RecordSummary): void {
  builtBatches.set(batch, { crc: batch.readUInt32BE(CRC_POSITION), payloadBytes, summary })
}

/**
 * Returns the stored summary of a batch, or else reads its records. Throws the errors of
 * `RecordCursor`.
 * @param batch must have records, and a checksum that is verified or trusted, because only the
 * checksum reveals that a built batch was changed
 */
export function recordSummaryOf(batch: RecordBatch, options: ReadRecordsOptions): RecordSummary {
  const { buffer, count } = batch
  const { bounds, maxDecompressedBytes = DEFAULT_MAX_DECOMPRESSED_BYTES } = options
  const isCompressed = batch.compressionId !== 0
  // A stored summary was made without checking any bounds, so it is used only if there are none.
  if (bounds === undefined) {
    const builtBatch = builtBatches.get(buffer)
    if (builtBatch?.crc === batch.crc && builtBatch.payloadBytes <= maxDecompressedBytes)
      return builtBatch.summary
  }
  const payload = isCompressed ? batch.payload(options) : buffer
  return (
    summaryOfPlain(payload, isCompressed ? 0 : RECORD_BATCH_OVERHEAD, count) ??
    summaryOfAny(batch.cursor({ payload, bounds }))
  )
}

function summaryOfAny(cursor: RecordCursor): RecordSummary {
  let minDelta = Infinity
  let maxDelta = -Infinity
  let hasNullKeys = false
  let isConsecutive = true
  for (let index = 0; cursor.next(); index++) {
    const { timestampDelta } = cursor
    if (timestampDelta < minDelta) minDelta = timestampDelta
    if (timestampDelta > maxDelta) maxDelta = timestampDelta
    if (cursor.keyLength < 0) hasNullKeys = true
    if (cursor.offsetDelta !== index) isConsecutive = false
  }
  return { minDelta, maxDelta, hasNullKeys, isConsecutive }
}

/**
 * Like {@link NEGATIVE_OR_LONG}, but for a varint of up to three bytes: the sign bit, and the bit
 * that says that a fourth byte follows.
 */
const NEGATIVE_OR_LONGER = 0x20_0001
/** The zigzag encoding of the length -1. */
const NULL_LENGTH = 1

/**
 * The fast path of {@link summaryOfAny}, for the records that producers usually send: consecutive,
 * without headers, below 1 MiB, and with key lengths and deltas below 8192. Such records are within
 * any `RecordBounds`. It keeps its state in local variables, and returns undefined for all other
 * records.
 */
function summaryOfPlain(bytes: Buffer, start: number, count: number): RecordSummary | undefined {
  let at = start
  let minTime = NEGATIVE_OR_LONG
  let maxTime = 0
  let hasNullKeys = false
  // The position only rises, so checking the last byte of a record shows whether all its fields
  // were inside the buffer.
  for (let index = 0; index < count; index++) {
    let length = bytes[at++] ?? 0
    if (length >= 0x80) length = (length & 0x7f) | ((bytes[at++] ?? 0) << 7)
    if (length >= 0x4000) length = (length & 0x3fff) | ((bytes[at++] ?? 0) << 14)
    const end = at + (length >> 1)
    at++ // attributes
    let time = bytes[at++] ?? 0
    if (time >= 0x80) time = (time & 0x7f) | ((bytes[at++] ?? 0) << 7)
    let offset = bytes[at++] ?? 0
    if (offset >= 0x80) offset = (offset & 0x7f) | ((bytes[at++] ?? 0) << 7)
    if (((time | offset) & NEGATIVE_OR_LONG) !== 0 || offset !== index << 1) return undefined
    let key = bytes[at++] ?? 0
    if (key >= 0x80) key = (key & 0x7f) | ((bytes[at++] ?? 0) << 7)
    if (key === NULL_LENGTH) hasNullKeys = true
    else if ((key & NEGATIVE_OR_LONG) !== 0) return undefined
    at += key >> 1
    let value = bytes[at++] ?? 0
    if (value >= 0x80) value = (value & 0x7f) | ((bytes[at++] ?? 0) << 7)
    if (value >= 0x4000) value = (value & 0x3fff) | ((bytes[at++] ?? 0) << 14)
    if (value === NULL_LENGTH) value = 0
    if (((length | value) & NEGATIVE_OR_LONGER) !== 0) return undefined
    // The value must be followed only by the record's last byte, which is a header count of 0.
    if (at + (value >> 1) !== end - 1 || bytes[end - 1] !== 0) return undefined
    if (time < minTime) minTime = time
    if (time > maxTime) maxTime = time
    at = end
  }
  if (at !== bytes.length) return undefined
  return { minDelta: minTime >> 1, maxDelta: maxTime >> 1, hasNullKeys, isConsecutive: true }
}
