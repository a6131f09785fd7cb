/**
 * A fast path of `BatchBuilder.appendRows` (records/batch-builder.ts). It encodes rows of an
 * `InputTable` (records/input-table.ts) as v2 records with a loop in WebAssembly, which is compiled
 * from packages/loops/records.c. The builder encodes in TypeScript any rows that the loop does not
 * accept.
 */
import { encodeVarint } from '../base/bytes/varint.ts'
import { Views } from '../base/bytes/views.ts'
import { findLoops, type Loops } from '../base/platform/wasm-loops.ts'
import {
  type InputRows,
  type InputTable,
  type InputField,
  KEY,
  RANGE_ENTRIES_PER_ROW,
  VALUE,
} from './input-table.ts'

/**
 * The functions that the WebAssembly module exports. `recordsTable` returns the address of its
 * table of int32 numbers, which the input and output areas follow.
 */
interface WasmExports {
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

/**
 * The sizes of the module's memory areas, and the indexes into its table of numbers. They must
 * match packages/loops/records.c.
 */
const MAX_ROWS = 2048
const INPUT_BYTES = 1024 * 1024
const OUTPUT_BYTES = 1024 * 1024
const KEY_SHIFT = 0
const VALUE_SHIFT = 1
const HEADERS_SIZE = 2
const OUTPUT_SIZE = 3
const ROWS = 4
const ORDER = ROWS + RANGE_ENTRIES_PER_ROW * MAX_ROWS
const NUMBER_COUNT = ORDER + MAX_ROWS

/** The most bytes that the attributes and the six varints of a record can take. */
const RECORD_OVERHEAD_BYTES = 31
/** The smallest number of rows that is worth copying into the module's memory. */
const MIN_ROWS = 16

/** The rows of a table that go to one partition. */
export interface RowsToEncode {
  readonly table: InputTable
  /**
   * Maps each index to a row of the table, and must not change. If it is undefined, each index is
   * the row itself.
   */
  readonly order: readonly number[] | undefined
  /** The index after that of the last row to encode. */
  readonly end: number
  /**
   * The result of {@link findEncodeLoop} for a range that includes these rows. If it is undefined,
   * they are encoded in TypeScript.
   */
  readonly loop: EncodeLoop | undefined
}

let loop: EncodeLoop | undefined

/**
 * Copies `rows` into the memory of the one shared loop, and returns that loop, which is valid until
 * the next call. Returns undefined where WebAssembly cannot run, and if the rows are too few, too
 * large or not uniform (`InputTable.isUniform`).
 */
export function findEncodeLoop(rows: InputRows): EncodeLoop | undefined {
  if (rows.end - rows.start < MIN_ROWS || rows.end > MAX_ROWS || !rows.table.isUniform)
    return undefined
  const loops = findLoops()
  loop ??= loops && new EncodeLoop(loops)
  return loop?.load(rows) === true ? loop : undefined
}

/** Encodes many rows with one call of WebAssembly, in which a short copy costs a fraction of one in JavaScript. */
export class EncodeLoop {
  readonly #calls: WasmExports
  readonly #numbers: Int32Array
  readonly #input: Buffer
  readonly #output: Views
  #order: readonly number[] | undefined
  /** Whether one of the loaded rows has no key. */
  hasNullKeys = false

  constructor({ calls, memory }: Loops) {
    this.#calls = calls as WasmExports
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

  /**
   * Copies the rows' common headers, keys, values and ranges into the module's memory. Returns
   * false if the rows are too large for it.
   */
  load(rows: InputRows): boolean {
    const { table, start, end } = rows
    const { headers, source, length } = table.commonHeaders
    const keys = extentOf(rows, KEY)
    const values = extentOf(rows, VALUE)
    const maxOutputBytes =
      (end - start) * (RECORD_OVERHEAD_BYTES + length) + keys.size + values.size
    if (maxOutputBytes > OUTPUT_BYTES) return false
    this.hasNullKeys = keys.hasNulls
    const numbers = this.#numbers
    let at = encodeVarint(this.#input, 0, headers.length)
    numbers[HEADERS_SIZE] = at += source.bytes.copy(this.#input, at, 0, length)
    /**
     * Copies an extent into the input area. Returns its shift, which turns a position in the source
     * buffer into one in that area.
     */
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
      table.ranges.subarray(RANGE_ENTRIES_PER_ROW * start, RANGE_ENTRIES_PER_ROW * end),
      ROWS + RANGE_ENTRIES_PER_ROW * start,
    )
    return at <= INPUT_BYTES
  }

  /**
   * Encodes rows from the index `start` on while they fit into `room` bytes, and returns the index
   * of the first row that was not encoded. `offsetDelta` is that of the first row, and all rows get
   * `timestampDelta`.
   */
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

  /** The records that the last call of {@link encode} wrote. */
  get output(): Uint8Array {
    return this.#output.of(0, this.#numbers[OUTPUT_SIZE] ?? 0)
  }
}

/**
 * The range of a buffer, from `from` up to `to` (excluded), that contains one field of all rows.
 * `size` is the sum of the fields' lengths.
 */
interface Extent {
  readonly bytes: Buffer
  readonly from: number
  readonly to: number
  readonly size: number
  readonly hasNulls: boolean
}

function extentOf({ table, start, end }: InputRows, field: InputField): Extent {
  const { ranges } = table
  const { bytes } = table.sourceOf(start, field)
  let from = bytes.length
  let to = 0
  let size = 0
  let hasNulls = false
  for (
    let at = RANGE_ENTRIES_PER_ROW * start + 2 * field, last = RANGE_ENTRIES_PER_ROW * end;
    at < last;
    at += RANGE_ENTRIES_PER_ROW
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
