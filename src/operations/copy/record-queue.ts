import { grownBuffer } from '../../base/bytes/grown-buffer.ts'
import { Views } from '../../base/bytes/views.ts'
import { DecodedWindow } from '../../formats/decode/decoded-window.ts'
import { type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import type { RecordTable } from '../../records/record-table.ts'
import { encodeNullable, type LogRecord, sizeOfNullable } from '../../records/record.ts'
import { decodeVarint } from '../../base/bytes/varint.ts'
import type { RecordWindow } from '../../read/selection/record-window.ts'
import type { DroppedHeaders } from './dropped-headers.ts'

/** The indexes of a record's int32 fields in `#fields`. A null key or value has the length -1. */
const KEY_START = 0
const KEY_LENGTH = 1
const VALUE_START = 2
const VALUE_LENGTH = 3
const HEADER_COUNT = 4
const HEADERS_START = 5
const HEADERS_LENGTH = 6
const FIELD_COUNT = 7
const ROW_BYTES = FIELD_COUNT * Int32Array.BYTES_PER_ELEMENT + 2 * Float64Array.BYTES_PER_ELEMENT

/** How the records of a copy differ from those of its source. */
export interface RecordChanges {
  /**
   * A clock. If it is given, the records lose their timestamps, and get the time at which they are
   * written.
   */
  readonly newTime?: (() => bigint) | undefined
  readonly droppedHeaders?: DroppedHeaders | undefined
}

/**
 * A queue with the next records of one partition, for the merge of a `copy`. It holds copies of the
 * records, so that the partition's files can be closed while they wait for their turn. Keys, values
 * and headers lie in one buffer, and their positions in typed arrays, so that a record needs no
 * object.
 */
export class RecordQueue {
  /** The number of records that the queue will still accept, however often it is cleared. */
  room: number
  /** The number of records that have left the queue. */
  takenCount = 0
  /**
   * The offset to which the stored offsets are relative. It is 0, unless the first record's offset
   * is too large for a `number`.
   */
  baseOffset = 0n
  /**
   * The offset of the last record that left the queue, relative to {@link baseOffset}; -1 before
   * the first.
   */
  #lastTaken = -1
  #offsets = new Float64Array(0)
  /**
   * The timestamp of the last record that left the queue. The next one often has the same, and then
   * needs no new bigint.
   */
  readonly #lastTime = { number: 0, bigint: 0n }
  #source = new Views()
  #length = 0
  #fields = new Int32Array(0)
  #times = new Float64Array(0)
  /** The timestamps that a number cannot hold, by row. */
  readonly #largeTimes = new Map<number, bigint>()
  #count = 0
  #head = 0

  constructor(maxRecords: number) {
    this.room = maxRecords
  }

  get isEmpty(): boolean {
    return this.#head === this.#count
  }

  /** The memory that all records added since {@link clear} take. */
  get sizeInBytes(): number {
    return this.#length + this.#count * ROW_BYTES
  }

  /** The timestamp of the first record, perhaps rounded. */
  get time(): number {
    return this.#times[this.#head] ?? 0
  }

  /**
   * The offset of the first record, relative to {@link baseOffset}. If the queue is empty, it is
   * the offset after the last record that left.
   */
  get offsetDelta(): number {
    return this.isEmpty ? this.#lastTaken + 1 : (this.#offsets[this.#head] ?? 0)
  }

  /** Empties the queue. Rows that {@link moveTo} has added to a table are invalid afterwards. */
  clear(): void {
    this.#length = this.#count = this.#head = 0
    if (this.#largeTimes.size > 0) this.#largeTimes.clear()
  }

  /**
   * Adds the selected records of a window, which holds the records of several batches, with one
   * copy of its bytes. The records keep their stored bytes, even if the window has decoded them.
   */
  addWindow(window: RecordWindow): void {
    const decoded = window instanceof DecodedWindow ? window : undefined
    const { table } = decoded?.stored ?? window
    let selected = window.nextRow()
    if (selected < 0) return
    // Adding `shift` turns a position in the window's bytes into one in the queue's buffer.
    const shift = this.#put(table.bytes.subarray(table.start, table.end)) - table.start
    this.#reserveRows(window.table.rowCount - selected)
    const fields = this.#fields
    for (; selected >= 0; selected = --this.room > 0 ? window.nextRow() : -1) {
      const row = decoded?.storedRowOf(selected) ?? selected
      const at = this.#count * FIELD_COUNT
      fields[at + KEY_START] = table.keyStart(row) + shift
      fields[at + KEY_LENGTH] = table.keyLength(row)
      fields[at + VALUE_START] = table.valueStart(row) + shift
      fields[at + VALUE_LENGTH] = table.valueLength(row)
      fields[at + HEADER_COUNT] = 0
      if (table.hasHeaders(row)) this.#locateHeaders(table, row, shift)
      this.#offsets[this.#count] = table.offset(row)
      this.#times[this.#count++] = table.timestamp(row)
    }
  }

  #locateHeaders(table: RecordTable, row: number, shift: number): void {
    const end = table.headersEnd(row)
    const { value = 0, next = end } = decodeVarint(table.bytes, table.headersStart(row), end) ?? {}
    const at = this.#count * FIELD_COUNT
    this.#fields[at + HEADER_COUNT] = value
    this.#fields[at + HEADERS_START] = next + shift
    this.#fields[at + HEADERS_LENGTH] = end - next
  }

  add({ offset, key, value, headers, timestamp }: LogRecord): void {
    if (this.room === 0) return
    this.room--
    if (this.takenCount + this.#count === 0 && offset > Number.MAX_SAFE_INTEGER)
      this.baseOffset = offset
    this.#reserveRows(1)
    this.#offsets[this.#count] = Number(offset - this.baseOffset)
    const fields = this.#fields
    const at = this.#count * FIELD_COUNT
    fields[at + KEY_START] = key === null ? 0 : this.#put(key)
    fields[at + KEY_LENGTH] = key?.length ?? -1
    fields[at + VALUE_START] = value === null ? 0 : this.#put(value)
    fields[at + VALUE_LENGTH] = value?.length ?? -1
    fields[at + HEADER_COUNT] = headers.length
    const start = (fields[at + HEADERS_START] = this.#length)
    for (const part of headers.flatMap((header) => [header.key, header.value])) {
      const position = this.#reserve(sizeOfNullable(part))
      encodeNullable(this.#source.bytes, position, part)
    }
    fields[at + HEADERS_LENGTH] = this.#length - start
    const time = Number(timestamp)
    if (!Number.isSafeInteger(time)) this.#largeTimes.set(this.#count, timestamp)
    this.#times[this.#count++] = time
  }

  /** Removes the first record, and makes it the next row of a table, without copying its bytes. */
  moveTo(table: InputTable, partition: string, { newTime, droppedHeaders }: RecordChanges): void {
    const { count: row } = table
    const source = this.#source
    const fields = this.#fields
    const { time } = this
    this.#lastTaken = this.offsetDelta
    this.takenCount++
    const head = this.#head++
    const at = head * FIELD_COUNT
    table.setRange(row, KEY, source, fields[at + KEY_START] ?? 0, fields[at + KEY_LENGTH] ?? 0)
    const valueStart = fields[at + VALUE_START] ?? 0
    table.setRange(row, VALUE, source, valueStart, fields[at + VALUE_LENGTH] ?? 0)
    const headerCount = fields[at + HEADER_COUNT] ?? 0
    if (headerCount > 0) {
      const start = fields[at + HEADERS_START] ?? 0
      const length = fields[at + HEADERS_LENGTH] ?? 0
      const kept = droppedHeaders?.removeFrom(source.bytes, start, length)
      const count = kept?.count ?? headerCount
      if (count > 0) table.setEncodedHeaders(row, count, source, start, kept?.length ?? length)
    }
    if (newTime !== undefined) return table.endRow(undefined, partition)
    const last = this.#lastTime
    if (time !== last.number) {
      last.number = time
      last.bigint = BigInt(time)
    }
    table.endRow(Number.isSafeInteger(time) ? last.bigint : this.#largeTimes.get(head), partition)
  }

  /** Copies bytes into the buffer, and returns their position there. */
  #put(bytes: Uint8Array): number {
    const start = this.#reserve(bytes.length)
    this.#source.bytes.set(bytes, start)
    return start
  }

  #reserve(length: number): number {
    const start = this.#length
    this.#length += length
    if (this.#length > this.#source.length)
      this.#source = new Views(grownBuffer(this.#source.bytes, start, this.#length))
    return start
  }

  #reserveRows(count: number): void {
    if (this.#count + count <= this.#times.length) return
    const rows = Math.max(this.#count + count, 2 * this.#count)
    const [fields, times] = [new Int32Array(rows * FIELD_COUNT), new Float64Array(rows)]
    const offsets = new Float64Array(rows)
    offsets.set(this.#offsets)
    this.#offsets = offsets
    fields.set(this.#fields)
    times.set(this.#times)
    this.#fields = fields
    this.#times = times
  }
}
