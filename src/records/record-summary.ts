/**
 * A batch that our builder has compressed, or has made of an input's rows, is not read again to
 * append it. This file keeps what the append needs under the batch's buffer and checksum, so a copy
 * or a changed batch is checked in full.
 */
import type { ReadRecordsOptions } from './batch.ts'
import { DEFAULT_MAX_DECOMPRESSED_BYTES } from './compression.ts'
import { CRC_POSITION, RECORD_BATCH_OVERHEAD } from './layout.ts'
import type { RecordBatch } from './record-batch.ts'
import { NEGATIVE_OR_LONG, RecordCursor } from './record.ts'

/** What a leader has to know of the records of a v2 batch, which are well-formed. */
export interface RecordSummary {
  /** The least and the greatest timestamp delta. They are rounded beyond 2^53. */
  readonly minDelta: number
  readonly maxDelta: number
  /** It may be true by mistake, so a refusal has to find the record. */
  readonly hasNullKeys: boolean
  /** The offset deltas are 0, 1, 2 … */
  readonly isConsecutive: boolean
}

interface BuiltBatch {
  readonly crc: number
  readonly payloadBytes: number
  readonly summary: RecordSummary
}

/** The batches that a builder has returned. A copy or another view of their bytes is not among them. */
const built = new WeakMap<Buffer, BuiltBatch>()

/** Spares {@link summaryOf} decompressing a batch that was just compressed from `payload`. */
export function rememberBuilt(batch: Buffer, payload: Buffer, count: number): void {
  try {
    const summary =
      summaryOfPlain(payload, 0, count) ?? summaryOfAny(new RecordCursor(payload, count, {}))
    rememberSummary(batch, payload.length, summary)
  } catch {
    // The builder's owner has changed its memory. An append then finds the fault, as in any other batch.
  }
}

/** Spares {@link summaryOf} reading the records of a batch, because its builder has seen them all. */
export function rememberSummary(batch: Buffer, payloadBytes: number, summary: RecordSummary): void {
  built.set(batch, { crc: batch.readUInt32BE(CRC_POSITION), payloadBytes, summary })
}

/**
 * Reads the records of a batch, and throws what its cursor throws.
 * @param batch has records, and a checksum that is verified or trusted: that is how a change to a built batch shows
 */
export function summaryOf(batch: RecordBatch, options: ReadRecordsOptions): RecordSummary {
  const { buffer, count } = batch
  const { bounds, maxDecompressedBytes = DEFAULT_MAX_DECOMPRESSED_BYTES } = options
  const isCompressed = batch.compressionId !== 0
  if (bounds === undefined) {
    const known = built.get(buffer)
    if (known?.crc === batch.crc && known.payloadBytes <= maxDecompressedBytes) return known.summary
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

/** {@link NEGATIVE_OR_LONG} for a fourth byte. */
const NEGATIVE_OR_LONGER = 0x20_0001
const NULL_LENGTH = 1

/**
 * The same for what producers mostly send: consecutive records without headers, below 1 MiB, with keys and deltas below 8192. Those are within
 * any bounds. It keeps its state in local variables, and returns undefined for everything else.
 */
function summaryOfPlain(bytes: Buffer, start: number, count: number): RecordSummary | undefined {
  let at = start
  let minTime = NEGATIVE_OR_LONG
  let maxTime = 0
  let hasNullKeys = false
  // A position only rises, so the last byte of a record shows whether its fields were inside the bytes.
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
    if (at + (value >> 1) !== end - 1 || bytes[end - 1] !== 0) return undefined
    if (time < minTime) minTime = time
    if (time > maxTime) maxTime = time
    at = end
  }
  if (at !== bytes.length) return undefined
  return { minDelta: minTime >> 1, maxDelta: maxTime >> 1, hasNullKeys, isConsecutive: true }
}
