/**
 * The in-memory form of records on their way from an input, such as a CSV or JSON file, to a batch.
 * The readers in formats/input fill an `InputTable`, and `BatchBuilder.appendRows`
 * (records/batch-builder.ts) encodes its rows, without an object for each record.
 */
import { copyRange, padded } from '../base/bytes/copy-range.ts'
import { decodeVarint, encodeVarint, sizeOfVarint } from '../base/bytes/varint.ts'
import { asBuffer, Views } from '../base/bytes/views.ts'
import { unpooledBuffer, zeroedBuffer } from '../base/platform/allocation.ts'
import { NO_TIMESTAMP } from './batch.ts'
import type { InputName, InputPlace } from './input-place.ts'
import { encodeNullable, type RecordInput, sizeOfNullable } from './record.ts'

export type Headers = NonNullable<RecordInput['headers']>

/** `KEY`, `VALUE` and `HEADERS` identify the three fields of a row. */
export const KEY = 0
export const VALUE = 1
/** The field with a row's own headers, which are encoded as in a v2 record, without their count. */
const HEADERS = 2
export type InputField = typeof KEY | typeof VALUE | typeof HEADERS
const FIELD_COUNT = 3
/**
 * The number of entries that each row has in `InputTable.ranges`: a start and a length for each
 * field.
 */
export const RANGE_ENTRIES_PER_ROW = 2 * FIELD_COUNT

const MAX_ROWS = 2048
/**
 * A table is full once its fields have this many bytes, so that they stay in the processor's cache.
 */
const MAX_TABLE_BYTES = 256 * 1024
const NO_BYTES = padded(Buffer.alloc(0))

/** A record that is to be appended, as an object. */
export interface InputRecord extends RecordInput {
  /** Milliseconds since 1970; undefined if the input has none. */
  readonly timestamp?: bigint | undefined
  /** The partition that it was exported from, if the input names one. */
  readonly partition?: string | undefined
  /** The way in which the record was written in the input. See {@link InputTable.origins}. */
  readonly origin?: object | undefined
  readonly place?: InputPlace | undefined
}

interface EncodedHeaders {
  readonly headers: Headers
  readonly source: Views
  readonly length: number
}

/** The rows of a table from `start` up to `end`, which is excluded. There is at least one. */
export interface InputRows {
  readonly table: InputTable
  readonly start: number
  readonly end: number
}

/**
 * Holds the records of one stretch of input, with a row for each. A row stores only where its key,
 * value and headers are, usually in the reader's own buffers, so it is valid only until the reader
 * fills the table again.
 *
 * To add a row, set the fields of row {@link count} and call {@link endRow}. Add no row to a table
 * that {@link isFull}.
 */
export class InputTable {
  count = 0
  /** The timestamp of the rows that have none of their own. */
  defaultTimestamp = NO_TIMESTAMP
  /** The start and the length of each field, row after row. */
  readonly ranges = new Int32Array(RANGE_ENTRIES_PER_ROW * MAX_ROWS)
  /** The input from which all rows come. */
  input: InputName = {}
  /** The line (or other unit) of {@link input} at which each row begins, for messages. */
  readonly lines = new Float64Array(MAX_ROWS)
  /**
   * The way in which each row was written in the input, if a schema is to encode it
   * (formats/input/row-origin.ts). These objects are opaque to the table.
   */
  readonly origins: (object | undefined)[] = []
  /**
   * The buffer that holds each field for most rows. `#otherSources` has the exceptions, with an
   * entry for each row and field.
   */
  readonly #usualSources = [NO_BYTES, NO_BYTES, NO_BYTES]
  readonly #otherSources = new Array<Views | undefined>(FIELD_COUNT * MAX_ROWS).fill(undefined)
  readonly #headerCounts = new Int32Array(MAX_ROWS)
  readonly #timestamps = new Array<bigint | undefined>(MAX_ROWS).fill(undefined)
  readonly #partitions = new Array<string | undefined>(MAX_ROWS).fill(undefined)
  #commonHeaders: EncodedHeaders = { headers: [], source: NO_BYTES, length: 0 }
  /** The buffer for fields that the table has to copy, of which `#copiedBytes` are used. */
  #copies = NO_BYTES
  #copiedBytes = 0
  #sizeInBytes = 0
  #maxRows = MAX_ROWS
  #isUniform = true

  get isFull(): boolean {
    return this.count >= this.#maxRows || this.#sizeInBytes >= MAX_TABLE_BYTES
  }

  get freeRows(): number {
    return this.#maxRows - this.count
  }

  /**
   * Whether no row has its own headers, timestamp or partition, all keys are in one buffer, and all
   * values are in one buffer.
   */
  get isUniform(): boolean {
    return this.#isUniform
  }

  get commonHeaders(): EncodedHeaders {
    return this.#commonHeaders
  }

  clear(maxRows = MAX_ROWS): void {
    // The row after the last may have fields that were set without a call of `endRow`.
    const used = this.count + 1
    this.ranges.fill(0, 0, RANGE_ENTRIES_PER_ROW * used)
    this.#usualSources.fill(NO_BYTES)
    if (!this.#isUniform) {
      this.#otherSources.fill(undefined, 0, FIELD_COUNT * used)
      this.#headerCounts.fill(0, 0, used)
      this.#timestamps.fill(undefined, 0, used)
      this.#partitions.fill(undefined, 0, used)
    }
    this.count = this.origins.length = this.#copiedBytes = this.#sizeInBytes = 0
    this.#maxRows = maxRows
    this.#isUniform = true
  }

  /**
   * Sets a field to a range of `source`, without copying it. A `length` of -1 sets the field to
   * null.
   */
  setRange(row: number, field: InputField, source: Views, start: number, length: number): void {
    const cell = FIELD_COUNT * row + field
    this.ranges[2 * cell] = length > 0 ? start : 0
    this.ranges[2 * cell + 1] = length
    if (length <= 0) return
    this.#sizeInBytes += length
    // A field's first buffer becomes its usual one. Once the table is not uniform, the buffer is
    // stored for each row, because it may replace one that was set earlier.
    if (source === this.#usualSources[field] && this.#isUniform) return
    if (this.#usualSources[field] === NO_BYTES) this.#usualSources[field] = source
    else {
      this.#otherSources[cell] = source
      this.#isUniform = false
    }
  }

  /**
   * Sets a field to bytes that need to stay valid only until the next row is read. They are copied,
   * unless they are so large that they fill the table, in which case no further row is read into
   * it.
   */
  setBytes(row: number, field: InputField, bytes: Uint8Array | null): void {
    if (bytes === null) return this.setRange(row, field, NO_BYTES, 0, -1)
    const { length } = bytes
    if (length >= MAX_TABLE_BYTES)
      return this.setRange(row, field, new Views(asBuffer(bytes)), 0, length)
    const at = this.#reserve(length)
    this.#copies.bytes.set(bytes, at)
    this.setRange(row, field, this.#copies, at, length)
  }

  /**
   * Sets the headers of a row to a copy of `headers`. A row has no headers of its own unless they
   * are set.
   */
  setHeaders(row: number, headers: Headers): void {
    if (headers.length === 0) return
    const length = sizeOfHeaders(headers)
    const at = this.#reserve(length)
    encodeHeaders(this.#copies.bytes, at, headers)
    this.setEncodedHeaders(row, headers.length, this.#copies, at, length)
  }

  /**
   * Sets the `count` headers of a row, at least one, to a range of `source` that holds them in the
   * encoding of a v2 record. The bytes are not copied.
   */
  setEncodedHeaders(
    row: number,
    count: number,
    source: Views,
    start: number,
    length: number,
  ): void {
    this.setRange(row, HEADERS, source, start, length)
    this.#headerCounts[row] = count
    this.#isUniform = false
  }

  /** Sets the headers that every row gets after its own. */
  setCommonHeaders(headers: Headers): void {
    if (headers === this.#commonHeaders.headers) return
    const bytes = zeroedBuffer(sizeOfHeaders(headers))
    encodeHeaders(bytes, 0, headers)
    this.#commonHeaders = { headers, source: padded(bytes), length: bytes.length }
  }

  /**
   * Reserves `length` bytes in `#copies`, and returns their position. If that buffer is full it is
   * replaced, and earlier rows keep referring to the old one.
   */
  #reserve(length: number): number {
    if (this.#copies === NO_BYTES || this.#copiedBytes + length > this.#copies.length) {
      this.#copies = new Views(unpooledBuffer(Math.max(length, 2 * MAX_TABLE_BYTES)))
      this.#copiedBytes = 0
    }
    return (this.#copiedBytes += length) - length
  }

  /** Completes row {@link count}, with its own timestamp and partition if the input gives them. */
  endRow(timestamp: bigint | undefined, partition: string | undefined): void {
    const row = this.count++
    if (timestamp === undefined && partition === undefined) return
    this.#isUniform = false
    this.#timestamps[row] = timestamp
    this.#partitions[row] = partition
  }

  /** Adds a whole row. The key and the value are copied as by {@link setBytes}. */
  add(record: InputRecord): void {
    const { key, value, headers, timestamp, origin, place, partition } = record
    if (place !== undefined) {
      this.input = place
      this.lines[this.count] = place.line
    }
    if (origin !== undefined) this.origins[this.count] = origin
    this.setBytes(this.count, KEY, key)
    this.setBytes(this.count, VALUE, value)
    if (headers !== undefined) this.setHeaders(this.count, headers)
    this.endRow(timestamp, partition)
  }

  /**
   * Adds rows that have only a key and a value. `ranges` has the layout of
   * {@link InputTable.ranges}.
   * @param source the buffer that holds the keys and values of all rows of the table
   */
  addRanges(source: Views, ranges: Int32Array, sizeInBytes: number, hasKeys: boolean): void {
    if (hasKeys) this.#usualSources[KEY] = source
    this.#usualSources[VALUE] = source
    this.ranges.set(ranges, RANGE_ENTRIES_PER_ROW * this.count)
    this.count += ranges.length / RANGE_ENTRIES_PER_ROW
    this.#sizeInBytes += sizeInBytes
  }

  sourceOf(row: number, field: InputField): Views {
    return this.#otherSources[FIELD_COUNT * row + field] ?? this.#usualSources[field] ?? NO_BYTES
  }

  startOf(row: number, field: InputField): number {
    return this.ranges[RANGE_ENTRIES_PER_ROW * row + 2 * field] ?? 0
  }

  /** Returns the length of a field in bytes, or -1 if the field is null. */
  lengthOf(row: number, field: InputField): number {
    return this.ranges[RANGE_ENTRIES_PER_ROW * row + 2 * field + 1] ?? 0
  }

  hasKey(row: number): boolean {
    return this.lengthOf(row, KEY) >= 0
  }

  bytesOf(row: number, field: InputField): Uint8Array | null {
    const start = this.startOf(row, field)
    const length = this.lengthOf(row, field)
    return length < 0 ? null : this.sourceOf(row, field).of(start, start + length)
  }

  /** Returns the row's own timestamp, or undefined if the row gets {@link defaultTimestamp}. */
  timestampOf(row: number): bigint | undefined {
    return this.#timestamps[row]
  }

  /**
   * Removes the timestamps of the rows from `start` up to `end`, which is excluded, so that they
   * get {@link defaultTimestamp}.
   */
  dropTimestamps(start: number, end: number): void {
    this.#timestamps.fill(undefined, start, end)
  }

  partitionOf(row: number): string | undefined {
    return this.#partitions[row]
  }

  placeOf(row: number): InputPlace {
    return { file: this.input.file, unit: this.input.unit, line: this.lines[row] ?? 0 }
  }

  /** Returns a row as an object whose buffers share no memory with the table. */
  recordAt(row: number): InputRecord & { readonly headers: Headers } {
    const bytes = Buffer.allocUnsafe(this.fieldsSize(row))
    this.encodeFields(row, new Views(bytes), 0)
    let at = 0
    const nextNumber = (): number => {
      const decoded = decodeVarint(bytes, at, bytes.length)
      at = decoded?.next ?? at
      return decoded?.value ?? 0
    }
    const take = (length: number): Buffer => bytes.subarray(at, (at += length))
    const nextNullable = (): Buffer | null => {
      const length = nextNumber()
      return length < 0 ? null : take(length)
    }
    return {
      key: nextNullable(),
      value: nextNullable(),
      headers: Array.from({ length: nextNumber() }, () => ({
        key: take(nextNumber()),
        value: nextNullable(),
      })),
      timestamp: this.timestampOf(row),
      partition: this.partitionOf(row),
      origin: this.origins[row],
    }
  }

  headerCountOf(row: number): number {
    return (this.#headerCounts[row] ?? 0) + this.#commonHeaders.headers.length
  }

  /** Returns the number of bytes that {@link encodeFields} writes for a row. */
  fieldsSize(row: number): number {
    const key = this.lengthOf(row, KEY)
    const value = this.lengthOf(row, VALUE)
    const headers = this.lengthOf(row, HEADERS) + this.#commonHeaders.length
    return (
      (key < 0 ? 1 : sizeOfVarint(key) + key) +
      (value < 0 ? 1 : sizeOfVarint(value) + value) +
      (headers === 0 ? 1 : sizeOfVarint(this.headerCountOf(row)) + headers)
    )
  }

  /**
   * Writes a row's key, value and headers in the encoding of a v2 record, and returns the position
   * after them. It may also overwrite bytes of `target` beyond that position.
   */
  encodeFields(row: number, target: Views, position: number): number {
    const { bytes } = target
    let at = this.#copy(row, KEY, target, encodeVarint(bytes, position, this.lengthOf(row, KEY)))
    at = this.#copy(row, VALUE, target, encodeVarint(bytes, at, this.lengthOf(row, VALUE)))
    const headerCount = this.headerCountOf(row)
    at = encodeVarint(bytes, at, headerCount)
    if (headerCount === 0) return at
    const { source, length } = this.#commonHeaders
    return copyRange(source, 0, length, target, this.#copy(row, HEADERS, target, at))
  }

  #copy(row: number, field: InputField, target: Views, at: number): number {
    const length = this.lengthOf(row, field)
    return length <= 0
      ? at
      : copyRange(this.sourceOf(row, field), this.startOf(row, field), length, target, at)
  }
}

function sizeOfHeaders(headers: Headers): number {
  let size = 0
  for (const { key, value } of headers) size += sizeOfNullable(key) + sizeOfNullable(value)
  return size
}

function encodeHeaders(target: Buffer, position: number, headers: Headers): void {
  let at = position
  for (const { key, value } of headers)
    at = encodeNullable(target, encodeNullable(target, at, key), value)
}
