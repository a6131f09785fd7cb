import { encodeVarint } from '../base/bytes/varint.ts'
import { Views } from '../base/bytes/views.ts'
import { findLoops, type Loops } from '../base/platform/loops.ts'
import {
  type InputRows,
  type InputTable,
  type Field,
  KEY,
  ROW_NUMBERS,
  VALUE,
} from './input-table.ts'

interface Calls {
  readonly recordsTable: () => number
  readonly recordsEncode: (
    index: number,
    end: number,
    hasOrder: number,
    room: number,
    offsetDelta: number,
    timestampDelta: number,
  ) => number
}

/** These sizes and indexes are those of `packages/loops/records.c`. */
const MAX_ROWS = 2048
const INPUT_BYTES = 1024 * 1024
const OUTPUT_BYTES = 1024 * 1024
const KEY_SHIFT = 0
const VALUE_SHIFT = 1
const HEADERS_SIZE = 2
const OUTPUT_SIZE = 3
const ROWS = 4
const ORDER = ROWS + ROW_NUMBERS * MAX_ROWS
const NUMBER_COUNT = ORDER + MAX_ROWS

/** The attributes and the six varints of a record take at most so many bytes. */
const RECORD_OVERHEAD_BYTES = 31
/** Fewer rows are not worth their copy into the module. */
const LEAST_ROWS = 16

/** The rows of a table that go to one partition. */
export interface RowsToEncode {
  readonly table: InputTable
  /** The row at each index, which must not change. Without it, an index is a row. */
  readonly order: readonly number[] | undefined
  /** The index after the last. */
  readonly end: number
  /** From {@link findEncodeLoop}, for a range that has these rows. */
  readonly loop: EncodeLoop | undefined
}

let loop: EncodeLoop | undefined

/**
 * The loop with these rows in its memory, which is valid until the next call. Undefined where WebAssembly cannot run, and for rows
 * that are few, large or not uniform.
 */
export function findEncodeLoop(rows: InputRows): EncodeLoop | undefined {
  if (rows.end - rows.start < LEAST_ROWS || rows.end > MAX_ROWS || !rows.table.isUniform)
    return undefined
  const loops = findLoops()
  loop ??= loops && new EncodeLoop(loops)
  return loop?.load(rows) === true ? loop : undefined
}

/** Encodes many rows with one call of WebAssembly, in which a short copy costs a fraction of one in JavaScript. */
export class EncodeLoop {
  readonly #calls: Calls
  readonly #numbers: Int32Array
  readonly #input: Buffer
  readonly #output: Views
  #order: readonly number[] | undefined
  /** Whether one of the loaded rows has no key. */
  hasNullKeys = false

  constructor({ calls, memory }: Loops) {
    this.#calls = calls as Calls
    this.#numbers = new Int32Array(memory, this.#calls.recordsTable(), NUMBER_COUNT)
    this.#input = Buffer.from(
      memory,
      this.#numbers.byteOffset + this.#numbers.byteLength,
      INPUT_BYTES,
    )
    this.#output = new Views(
      Buffer.from(memory, this.#input.byteOffset + INPUT_BYTES, OUTPUT_BYTES),
    )
  }

  /** Returns false for rows that it does not take. */
  load(rows: InputRows): boolean {
    const { table, start, end } = rows
    const { headers, source, length } = table.commonHeaders
    const keys = extentOf(rows, KEY)
    const values = extentOf(rows, VALUE)
    const most = (end - start) * (RECORD_OVERHEAD_BYTES + length) + keys.size + values.size
    if (most > OUTPUT_BYTES) return false
    this.hasNullKeys = keys.hasNulls
    const numbers = this.#numbers
    let at = encodeVarint(this.#input, 0, headers.length)
    numbers[HEADERS_SIZE] = at += source.bytes.copy(this.#input, at, 0, length)
    /** Returns the shift of the bytes. */
    const copy = ({ bytes, from, to }: Extent): number => {
      if (at + to - from <= INPUT_BYTES) bytes.copy(this.#input, at, from, to)
      return (at += to - from) - to
    }
    if (keys.bytes === values.bytes) {
      const both = {
        ...keys,
        from: Math.min(keys.from, values.from),
        to: Math.max(keys.to, values.to),
      }
      numbers[KEY_SHIFT] = numbers[VALUE_SHIFT] = copy(both)
    } else {
      numbers[KEY_SHIFT] = copy(keys)
      numbers[VALUE_SHIFT] = copy(values)
    }
    numbers.set(
      table.ranges.subarray(ROW_NUMBERS * start, ROW_NUMBERS * end),
      ROWS + ROW_NUMBERS * start,
    )
    return at <= INPUT_BYTES
  }

  /** Encodes rows from the index `start` on while they fit `room`, and returns the next index. The deltas are those of the first. */
  encode(
    { end, order }: RowsToEncode,
    start: number,
    room: number,
    offsetDelta: number,
    timestampDelta: number,
  ): number {
    if (order !== this.#order && order !== undefined)
      this.#numbers.set((this.#order = order), ORDER)
    return this.#calls.recordsEncode(
      start,
      end,
      order === undefined ? 0 : 1,
      Math.min(room, OUTPUT_BYTES),
      offsetDelta,
      timestampDelta,
    )
  }

  /** The records that were encoded last. */
  get output(): Uint8Array {
    return this.#output.of(0, this.#numbers[OUTPUT_SIZE] ?? 0)
  }
}

/** The part of a buffer that has one field of all rows, and the sum of their lengths. */
interface Extent {
  readonly bytes: Buffer
  readonly from: number
  readonly to: number
  readonly size: number
  readonly hasNulls: boolean
}

function extentOf({ table, start, end }: InputRows, field: Field): Extent {
  const { ranges } = table
  const { bytes } = table.sourceOf(start, field)
  let from = bytes.length
  let to = 0
  let size = 0
  let hasNulls = false
  for (
    let at = ROW_NUMBERS * start + 2 * field, last = ROW_NUMBERS * end;
    at < last;
    at += ROW_NUMBERS
  ) {
    const position = ranges[at] ?? 0
    const length = ranges[at + 1] ?? 0
    if (length < 0) hasNulls = true
    if (length <= 0) continue
    if (position < from) from = position
    if (position + length > to) to = position + length
    size += length
  }
  return { bytes, from: Math.min(from, to), to, size, hasNulls }
}
