/**
 * The decoded form in which commands such as `read` and `export` pass on many records at once. Each
 * record is a row of numbers that point into one buffer, so no object is created for it.
 */
import assert from 'node:assert'
import { NO_SEQUENCE } from './batch.ts'
import {
  ATTRIBUTES_POSITION,
  BASE_TIMESTAMP_POSITION,
  MAX_TIMESTAMP_POSITION,
  OFFSET_POSITION,
  PRODUCER_EPOCH_POSITION,
  PRODUCER_ID_POSITION,
} from './layout.ts'
import { type RecordBatch } from './record-batch.ts'
import { incrementSequence } from './sequences.ts'
import { recordContextOf, type RecordContext } from './record-context.ts'
import type { LogRecord, RecordHeader } from './record.ts'

/**
 * The indexes of a row's int32 fields, which packages/loops/print.c reads too. `HEADERS` is the
 * position of the record's header count, or -1 if it has no headers. `BATCH` and `CONTEXT` are the
 * indexes of its batch and its context in the table.
 */
const KEY_START = 0
const KEY_LENGTH = 1
const VALUE_START = 2
const VALUE_LENGTH = 3
const HEADERS = 4
const SEQUENCE = 5
const BATCH = 6
const CONTEXT = 7
export const ROW_FIELDS = 8
/**
 * The number of int32 fields of a context (the batch header's fields that apply to each record):
 * the lower and the upper half of the producer id, the leader epoch, and one field with the
 * attributes and the producer epoch.
 */
export const CONTEXT_FIELDS = 4

/**
 * The most rows of a table. A row takes 48 bytes and a record as few as 7, so the size of a payload
 * does not bound the table's memory well enough.
 */
const MAX_ROWS = 256 * 1024
const MIN_RECORD_BYTES = 7
/**
 * The highest position in the buffer, because positions are stored as int32. `MAX_POSITION + 1`
 * marks a varint that is too long.
 */
const MAX_POSITION = 2 ** 30
/**
 * A base offset or base timestamp up to this magnitude is exact as a number, even with the delta of
 * a record added.
 */
const MAX_BASE = 2 ** 52
const MAX_TIMESTAMP_DELTA_BYTES = 7
const NO_BYTES = Buffer.alloc(0)
const NO_HEADERS: readonly RecordHeader[] = []

/**
 * A callback that receives the position of one record header in `bytes`. A null value has the
 * length -1.
 */
export type HeaderVisitor = (
  bytes: Buffer,
  keyStart: number,
  keyLength: number,
  valueStart: number,
  valueLength: number,
) => void

/**
 * Holds the records of several v2 batches as rows of positions in one buffer. The layout of a
 * record is in records/record.ts. A null key or value has the length -1.
 *
 * The table accepts a batch whole or not at all, and never reports damage. The caller reads a batch
 * that the table declines with `RecordCursor`, which does report it.
 */
export class RecordTable {
  bytes: Buffer = NO_BYTES
  /**
   * The range of {@link bytes} that holds the rows' records, from `start` up to `end`, which is
   * excluded.
   */
  start = 0
  end = 0
  rowCount = 0
  /**
   * A counter that rises whenever the table is cleared, because {@link bytes} may then be the same
   * buffer with other contents.
   */
  generation = 0
  /** The int32 fields of all rows, `ROW_FIELDS` for each. */
  fields = new Int32Array(0)
  /** The offset and the timestamp of each row. */
  numbers = new Float64Array(0)
  #batchCount = 0
  #contexts: RecordContext[] = []
  /** The header fields from which each of `#contexts` was made, `CONTEXT_FIELDS` for each. */
  #contextFields = new Int32Array(16 * CONTEXT_FIELDS)
  /**
   * The header fields of the batch being added from which its records' offsets, timestamps and
   * sequences are computed.
   */
  readonly #bases = {
    isCreateTime: true,
    baseOffset: 0,
    baseTime: 0,
    baseSequence: 0,
    lastOffsetDelta: 0,
  }
  /** The position in {@link bytes} of the next varint to read. */
  #at = 0

  /**
   * Removes all rows, and sets the buffer that will hold the next records. The last context is
   * kept, so that the next batch can share it.
   */
  clear(bytes: Buffer): void {
    this.bytes = bytes
    this.start = this.end = this.rowCount = this.#batchCount = 0
    this.generation++
    const last = this.#contexts.length - 1
    if (last <= 0) return
    this.#contexts.splice(0, last)
    this.#contextFields.copyWithin(0, last * CONTEXT_FIELDS, (last + 1) * CONTEXT_FIELDS)
  }

  /**
   * Adds the records of a batch, which are in {@link bytes}, decompressed, from `start` up to
   * `end`. Returns false, and adds nothing, if the records are damaged, are control records, are
   * too many, need bigints or lie outside the batch's offset range.
   */
  add(batch: RecordBatch, start: number, end: number): boolean {
    const { count } = batch
    const rowCount = this.rowCount + count
    if (count < 0 || count * MIN_RECORD_BYTES > end - start) return false
    if (rowCount > MAX_ROWS || end > MAX_POSITION || batch.isControl) return false
    if (rowCount * ROW_FIELDS > this.fields.length) this.#grow(rowCount)
    this.#addContext(batch)
    if (!this.#readBases(batch) || !this.#readRows(start, end, rowCount)) return false
    if (this.#batchCount++ === 0) this.start = start
    this.end = end
    this.rowCount = rowCount
    return true
  }

  /**
   * Removes all rows, and prepares the table to receive rows of `other` through {@link addCopy}.
   * The table keeps its own buffer but shares the contexts of `other`, so it is valid only as long
   * as `other` is.
   */
  clearFor(other: RecordTable): void {
    this.end = this.rowCount = 0
    this.generation++
    this.#contexts = other.#contexts
    this.#contextFields = other.#contextFields
    if (other.rowCount * ROW_FIELDS > this.fields.length) this.#grow(other.rowCount)
  }

  /**
   * Adds a copy of `row` of the table that was given to {@link clearFor}. The caller has put the
   * key and, directly after it, the value into {@link bytes}. `headers` is the position of the
   * header count there, or -1 for no headers.
   */
  addCopy(
    other: RecordTable,
    row: number,
    keyStart: number,
    valueStart: number,
    valueEnd: number,
    headers: number,
  ): void {
    const { fields, numbers } = this
    const own = this.rowCount++
    const field = own * ROW_FIELDS
    fields[field + KEY_START] = keyStart
    fields[field + KEY_LENGTH] = other.keyLength(row) < 0 ? -1 : valueStart - keyStart
    fields[field + VALUE_START] = valueStart
    fields[field + VALUE_LENGTH] = other.valueLength(row) < 0 ? -1 : valueEnd - valueStart
    fields[field + HEADERS] = headers
    fields[field + SEQUENCE] = other.sequence(row)
    fields[field + BATCH] = other.batchIndex(row)
    fields[field + CONTEXT] = other.contextIndex(row)
    numbers[2 * own] = other.offset(row)
    numbers[2 * own + 1] = other.timestamp(row)
  }

  /** Removes the rows from `first` on whose offsets are not wanted. */
  retain(first: number, isWanted: (offset: number) => boolean): void {
    const { fields, numbers } = this
    let kept = first
    for (let row = first; row < this.rowCount; row++) {
      if (!isWanted(this.offset(row))) continue
      for (let i = 0; i < ROW_FIELDS; i++)
        fields[kept * ROW_FIELDS + i] = fields[row * ROW_FIELDS + i] ?? 0
      numbers[2 * kept] = this.offset(row)
      numbers[2 * kept++ + 1] = this.timestamp(row)
    }
    this.rowCount = kept
  }

  /** Removes the rows of all batches after the one that `row` belongs to. */
  endWithBatchOf(row: number): void {
    while (this.batchIndex(this.rowCount - 1) > this.batchIndex(row)) this.rowCount--
  }

  #grow(rowCount: number): void {
    const rows = Math.max(rowCount + (rowCount >> 2), 2 * this.rowCount)
    const fields = new Int32Array(rows * ROW_FIELDS)
    const numbers = new Float64Array(rows * 2)
    fields.set(this.fields)
    numbers.set(this.numbers)
    this.fields = fields
    this.numbers = numbers
  }

  /**
   * Adds the batch's context, unless it equals the last one. Neighbouring batches usually have the
   * same context, and comparing it costs less than creating it.
   */
  #addContext(batch: RecordBatch): void {
    const leaderEpoch = batch.partitionLeaderEpoch
    const high = batch.int32(PRODUCER_ID_POSITION)
    const low = batch.int32(PRODUCER_ID_POSITION + 4)
    // The attributes and the producer's epoch have 16 bits each.
    const rest =
      (batch.int32(ATTRIBUTES_POSITION) & ~0xffff) | (batch.int32(PRODUCER_EPOCH_POSITION) >>> 16)
    let bits = this.#contextFields
    const at = this.#contexts.length * CONTEXT_FIELDS
    const isSameProducer = at > 0 && low === bits[at - 4] && high === bits[at - 3]
    if (isSameProducer && leaderEpoch === bits[at - 2] && rest === bits[at - 1]) return
    if (at === bits.length) {
      this.#contextFields = new Int32Array(2 * at)
      this.#contextFields.set(bits)
      bits = this.#contextFields
    }
    bits[at] = low
    bits[at + 1] = high
    bits[at + 2] = leaderEpoch
    bits[at + 3] = rest
    this.#contexts.push(recordContextOf(batch, null))
  }

  /**
   * Fills `#bases` from the batch's header. Returns false if its offsets or timestamps need
   * bigints.
   */
  #readBases(batch: RecordBatch): boolean {
    const bases = this.#bases
    bases.isCreateTime = batch.timestampType === 'CreateTime'
    bases.baseOffset = batch.int64Number(OFFSET_POSITION)
    bases.baseTime = batch.int64Number(
      bases.isCreateTime ? BASE_TIMESTAMP_POSITION : MAX_TIMESTAMP_POSITION,
    )
    bases.baseSequence = batch.baseSequence
    bases.lastOffsetDelta = batch.lastOffsetDelta
    return Math.abs(bases.baseOffset) <= MAX_BASE && Math.abs(bases.baseTime) <= MAX_BASE
  }

  /**
   * Decodes a batch's records into the rows up to `rowCount`, and returns false if they are
   * malformed. The position only rises, so one comparison at the end of a record shows whether all
   * its fields were inside it.
   */
  #readRows(start: number, end: number, rowCount: number): boolean {
    const { isCreateTime, baseOffset, baseTime, baseSequence, lastOffsetDelta } = this.#bases
    const { bytes, fields, numbers } = this
    const context = this.#contexts.length - 1
    this.#at = start
    for (let row = this.rowCount; row < rowCount; row++) {
      const field = row * ROW_FIELDS
      const length = this.#varint(bytes)
      const recordEnd = this.#at + length
      const timeAt = ++this.#at
      let timeDelta = this.#varint(bytes)
      // `#varint` has moved the position beyond the end if the delta has more than four bytes.
      if (this.#at > end) timeDelta = this.#varlong(bytes, timeAt)
      const offsetDelta = this.#varint(bytes)
      const keyLength = this.#varint(bytes)
      fields[field + KEY_START] = this.#at
      if (keyLength > 0) this.#at += keyLength
      const valueLength = this.#varint(bytes)
      fields[field + VALUE_START] = this.#at
      if (valueLength > 0) this.#at += valueLength
      const hasHeaders = bytes[this.#at] !== 0
      fields[field + HEADERS] = hasHeaders ? this.#at : -1
      if (!hasHeaders) this.#at++
      else if (!this.#skipHeaders(bytes, end)) return false
      if (this.#at !== recordEnd || recordEnd > end) return false
      if (offsetDelta < 0 || offsetDelta > lastOffsetDelta) return false
      fields[field + KEY_LENGTH] = keyLength < 0 ? -1 : keyLength
      fields[field + VALUE_LENGTH] = valueLength < 0 ? -1 : valueLength
      fields[field + SEQUENCE] =
        baseSequence < 0 ? NO_SEQUENCE : incrementSequence(baseSequence, offsetDelta)
      fields[field + BATCH] = this.#batchCount
      fields[field + CONTEXT] = context
      numbers[2 * row] = baseOffset + offsetDelta
      numbers[2 * row + 1] = isCreateTime ? baseTime + timeDelta : baseTime
    }
    return this.#at === end
  }

  #skipHeaders(bytes: Buffer, end: number): boolean {
    let left = this.#varint(bytes)
    if (left <= 0) return false
    for (; left > 0 && this.#at < end; left--) {
      const keyLength = this.#varint(bytes)
      if (keyLength < 0) return false
      this.#at += keyLength
      const valueLength = this.#varint(bytes)
      if (valueLength > 0) this.#at += valueLength
    }
    return left === 0
  }

  /**
   * Reads the zigzag varint at `#at`. This method is kept short, so that V8 inlines all its calls.
   */
  #varint(bytes: Buffer): number {
    const at = this.#at
    let raw = bytes[at] ?? 0
    if (raw < 0x80) this.#at = at + 1
    else {
      raw = (raw & 0x7f) | ((bytes[at + 1] ?? 0) << 7)
      this.#at = at + 2
      if (raw >= 0x4000) raw = this.#restOfVarint(raw)
    }
    return (raw >> 1) ^ -(raw & 1)
  }

  /**
   * Reads the third and fourth byte of a varint. A longer varint moves the position beyond the end
   * of any record, so that the batch is declined.
   */
  #restOfVarint(twoBytes: number): number {
    let raw = (twoBytes & 0x3fff) | ((this.bytes[this.#at++] ?? 0) << 14)
    if (raw >= 1 << 21) raw = (raw & 0x1f_ffff) | ((this.bytes[this.#at++] ?? 0) << 21)
    if (raw >= 1 << 28) this.#at = MAX_POSITION + 1
    return raw
  }

  /**
   * Rereads a timestamp delta that was too long for `#varint`. If it needs a bigint, the position
   * stays beyond the end, so that the batch is declined.
   */
  #varlong(bytes: Buffer, start: number): number {
    let raw = 0
    for (let at = start, scale = 1; at < start + MAX_TIMESTAMP_DELTA_BYTES; at++, scale *= 128) {
      const byte = bytes[at] ?? 0
      raw += (byte & 0x7f) * scale
      if (byte >= 0x80) continue
      this.#at = at + 1
      break
    }
    return raw % 2 === 0 ? raw / 2 : -(raw + 1) / 2
  }

  keyStart(row: number): number {
    return this.fields[row * ROW_FIELDS + KEY_START] ?? 0
  }

  keyLength(row: number): number {
    return this.fields[row * ROW_FIELDS + KEY_LENGTH] ?? 0
  }

  valueStart(row: number): number {
    return this.fields[row * ROW_FIELDS + VALUE_START] ?? 0
  }

  valueLength(row: number): number {
    return this.fields[row * ROW_FIELDS + VALUE_LENGTH] ?? 0
  }

  sequence(row: number): number {
    return this.fields[row * ROW_FIELDS + SEQUENCE] ?? 0
  }

  /** Returns the index of the row's batch among those that were added to the table. */
  batchIndex(row: number): number {
    return this.fields[row * ROW_FIELDS + BATCH] ?? 0
  }

  offset(row: number): number {
    return this.numbers[2 * row] ?? 0
  }

  timestamp(row: number): number {
    return this.numbers[2 * row + 1] ?? 0
  }

  /** Returns the index of the row's context, which never falls from one row to the next. */
  contextIndex(row: number): number {
    return this.fields[row * ROW_FIELDS + CONTEXT] ?? 0
  }

  /**
   * Returns the int32 fields of the contexts of the rows from `from` up to `end`, which is
   * excluded.
   */
  contextFieldsOf(from: number, end: number): Int32Array {
    return this.#contextFields.subarray(
      this.contextIndex(from) * CONTEXT_FIELDS,
      (this.contextIndex(end - 1) + 1) * CONTEXT_FIELDS,
    )
  }

  context(row: number): RecordContext {
    const context = this.#contexts[this.contextIndex(row)]
    return context ?? assert.fail(`there is no row ${row} among ${this.rowCount}`)
  }

  key(row: number): Buffer | null {
    return this.#part(this.keyStart(row), this.keyLength(row))
  }

  value(row: number): Buffer | null {
    return this.#part(this.valueStart(row), this.valueLength(row))
  }

  #part(start: number, length: number): Buffer | null {
    return length < 0 ? null : this.bytes.subarray(start, start + length)
  }

  hasHeaders(row: number): boolean {
    return this.fields[row * ROW_FIELDS + HEADERS] !== -1
  }

  /** Returns the position of the row's header count, or -1 if it has no headers. */
  headersStart(row: number): number {
    return this.fields[row * ROW_FIELDS + HEADERS] ?? 0
  }

  headersEnd(row: number): number {
    this.#at = this.headersStart(row)
    this.#skipHeaders(this.bytes, this.end)
    return this.#at
  }

  /**
   * Calls `visit` for each header of a row, in order, without creating buffers. `visit` must not
   * read headers from this table, because that would move the shared position.
   */
  visitHeaders(row: number, visit: HeaderVisitor): void {
    if (!this.hasHeaders(row)) return
    const { bytes } = this
    this.#at = this.headersStart(row)
    for (let left = this.#varint(bytes); left > 0; left--) {
      const keyLength = this.#varint(bytes)
      const keyStart = this.#at
      this.#at += keyLength
      const valueLength = Math.max(this.#varint(bytes), -1)
      visit(bytes, keyStart, keyLength, this.#at, valueLength)
      if (valueLength > 0) this.#at += valueLength
    }
  }

  headers(row: number): readonly RecordHeader[] {
    if (!this.hasHeaders(row)) return NO_HEADERS
    const headers: RecordHeader[] = []
    this.visitHeaders(row, (bytes, keyStart, keyLength, valueStart, valueLength) => {
      const key = bytes.subarray(keyStart, keyStart + keyLength)
      headers.push({ key, value: this.#part(valueStart, valueLength) })
    })
    return headers
  }

  /** Returns a row as an object, whose buffers are views of {@link bytes}. */
  record(row: number): LogRecord {
    return {
      offset: BigInt(this.offset(row)),
      timestamp: BigInt(this.timestamp(row)),
      key: this.key(row),
      value: this.value(row),
      headers: this.headers(row),
      sequence: this.sequence(row),
    }
  }
}
