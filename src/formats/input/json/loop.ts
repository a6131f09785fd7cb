/**
 * The fast path of the JSON reader: a loop in WebAssembly (`packages/loops/json-rows.c`) that scans
 * an object with the same member names as the one before. `JsonItems` handles every object that the
 * loop declines.
 */
import { Views } from '../../../base/bytes/views.ts'
import { findLoops, type Loops } from '../../../base/platform/wasm-loops.ts'
import type { InputField, InputTable } from '../../../records/input-table.ts'
import type { RowBuffer } from '../row-buffer.ts'
import type { CellKind } from '../row.ts'
import { LINE_FEED } from '../text-reader.ts'
import { digitsOf } from '../timestamp.ts'

/** The functions that `json-rows.c` exports. */
interface Calls {
  readonly objectMemory: () => number
  readonly objectScan: (start: number) => number
}

/**
 * These sizes and indexes must match `packages/loops/json-rows.c`. `KIND` to `HEADER_COUNT` are
 * indexes into its description of a cell, which is a member's value.
 */
const INPUT_BYTES = 64 * 1024
const SLACK_BYTES = 32
const NAMES_BYTES = 16 * 1024
const MAX_COLUMNS = 1024
const KINDS = ['null', 'text', 'json'] as const
const KIND = 0
const START = 1
const END = 2
const OUTPUT_SIZE = 3
const HEADER_COUNT = 4
const CELL_NUMBERS = 5

/** The result for an object that the loop leaves to `JsonItems`. */
export const OBJECT_DECLINED = -1

/**
 * Returns the loop, or undefined if WebAssembly cannot run.
 *
 * @param buffer Receives the unescaped texts that the rows of a table point to.
 */
export function findObjectLoop(buffer: RowBuffer): ObjectLoop | undefined {
  const loops = findLoops()
  return loops && new ObjectLoop(loops, buffer)
}

/**
 * Scans an object on one line in WebAssembly, and unescapes its strings on the way. All readers
 * share the module's memory, so a table's rows cannot point into it. They point to room that is
 * reserved in the buffer, which {@link finish} fills with one copy for many rows.
 */
export class ObjectLoop {
  readonly lineFeeds = 0
  readonly #scan: Calls['objectScan']
  readonly #cells: Int32Array
  readonly #namesMemory: Buffer
  readonly #input: Buffer
  readonly #output: Views
  readonly #buffer: RowBuffer
  #names: readonly Buffer[] | undefined
  /** Whether `#names` fit the module's limits. If not, every object is declined. */
  #namesFit = false
  /**
   * The window, which is the reader's current bytes, and its range `[#origin, #end)` that has been
   * copied to the module's memory.
   */
  #window = new Views()
  #origin = 0
  #end = 0
  /** The room that is reserved for the output of that range, and the size of the output so far. */
  #room = new Views()
  #roomStart = 0
  #outputBytes = 0

  constructor({ calls, memory }: Loops, buffer: RowBuffer) {
    const { objectMemory, objectScan } = calls as Calls
    const after = (view: ArrayBufferView, size: number): Buffer =>
      Buffer.from(memory, view.byteOffset + view.byteLength, size)
    this.#scan = objectScan
    this.#cells = new Int32Array(memory, objectMemory(), CELL_NUMBERS * MAX_COLUMNS)
    this.#namesMemory = after(this.#cells, NAMES_BYTES)
    this.#input = after(this.#namesMemory, INPUT_BYTES + SLACK_BYTES)
    this.#output = new Views(after(this.#input, INPUT_BYTES))
    this.#buffer = buffer
  }

  /**
   * Returns the position after the object at `start`, or {@link OBJECT_DECLINED}. Until
   * {@link finish} is called, objects must come from one window, in order.
   *
   * @param names The member names that the object must have, as they are written.
   */
  scan(window: Views, start: number, names: readonly Buffer[]): number {
    if (this.#end < Math.min(start + INPUT_BYTES / 4, window.length)) this.#load(window, start)
    if (names !== this.#names) this.#loadNames(names)
    const end = this.#namesFit ? this.#scan(start - this.#origin) : 0
    // The module returns 0 if it declines the object. The output of each string lies at the
    // string's own offset in the input, so the object's end is also the size of the output.
    return end === 0 ? OBJECT_DECLINED : this.#origin + (this.#outputBytes = end)
  }

  /**
   * Copies the output into the reserved room, which completes the rows that point to it. Call it
   * before the table is used, and before another reader can run.
   */
  finish(): void {
    this.#room.bytes.set(this.#output.of(0, this.#outputBytes), this.#roomStart)
    this.#outputBytes = this.#end = 0
    this.#names = undefined
  }

  #load(window: Views, start: number): void {
    this.finish()
    const size = Math.min(INPUT_BYTES, window.length - start)
    this.#window = window
    this.#origin = start
    this.#end = start + size
    this.#input.set(window.of(start, this.#end))
    this.#input[size] = 0
    this.#buffer.reserve(size)
    this.#room = this.#buffer.views
    this.#roomStart = this.#buffer.length
    this.#buffer.length += size
  }

  #loadNames(names: readonly Buffer[]): void {
    const size = names.reduce((sum, { length }) => sum + length + 1, 0)
    this.#names = names
    this.#namesFit = size > 0 && size < NAMES_BYTES && names.length <= MAX_COLUMNS
    if (!this.#namesFit) return
    let at = 0
    for (const name of names) {
      this.#namesMemory.set(name, at)
      at += name.length
      this.#namesMemory[at++] = LINE_FEED
    }
    this.#namesMemory[at] = 0
  }

  #cell(column: number, index: number): number {
    return this.#cells[CELL_NUMBERS * column + index] ?? 0
  }

  kindOf(column: number): CellKind {
    return KINDS[this.#cell(column, KIND)] ?? 'null'
  }

  bytesOf(column: number): Uint8Array {
    const start = this.#cell(column, START)
    return this.kindOf(column) === 'text'
      ? this.#output.of(start, start + this.#cell(column, OUTPUT_SIZE))
      : this.#window.of(this.#origin + start, this.#origin + this.#cell(column, END))
  }

  /** Returns a cell that consists of digits as an integer, for `Row.timeOf`. */
  timeOf(column: number): bigint | undefined {
    return digitsOf(this.#input, this.#cell(column, START), this.#cell(column, END))
  }

  placeText(column: number, to: InputTable, field: InputField): void {
    const start = this.#roomStart + this.#cell(column, START)
    to.setRange(to.count, field, this.#room, start, this.#cell(column, OUTPUT_SIZE))
  }

  /**
   * Implements `Row.placeHeaders`. Returns false if the loop could not encode the cell as headers.
   */
  placeHeaders(column: number, to: InputTable): boolean {
    const count = this.#cell(column, HEADER_COUNT)
    const start = this.#roomStart + this.#cell(column, START)
    if (count > 0)
      to.setEncodedHeaders(to.count, count, this.#room, start, this.#cell(column, OUTPUT_SIZE))
    return count >= 0
  }
}
