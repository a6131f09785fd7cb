/**
 * Prints records as text or JSON with a loop in WebAssembly (`packages/loops/print.c`), which is
 * faster than the TypeScript that writes the same bytes. The input is a window: the records of
 * consecutive batches, as rows of a table (read/selection/record-window.ts). The loop handles only
 * ordinary records, and the caller prints the rest in TypeScript.
 */
import { countWhile } from '../../base/collections/binary-search.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { findLoops, type Loops } from '../../base/platform/wasm-loops.ts'
import { escapeText } from '../../base/text/escape.ts'
import type { TextBuffer } from '../../base/text/text-buffer.ts'
import { CONTEXT_FIELDS, type RecordTable, ROW_FIELDS } from '../../records/record-table.ts'
import type { Encodings } from './record-json.ts'
import type { RecordWindow } from '../selection/record-window.ts'

/** The functions that the WebAssembly module exports. */
interface Calls {
  readonly printMemory: () => number
  readonly printCharacters: () => number
  readonly printOutputBytes: () => number
  readonly printRows: (
    rowCount: number,
    partCount: number,
    start: number,
    hasMarks: boolean,
  ) => number
}

/** These sizes and codes must match those of `packages/loops/print.c`. */
const INPUT_BYTES = 320 * 1024
const MAX_ROWS = 4096
const MAX_PARTS = 1024
const TEXT_BYTES = 16
const PART_BYTES = TEXT_BYTES + 4
const CODE_POINTS = 0x110000
const BLOCK_CODES = 256
/**
 * The states of a block of code points: the loop has met one of them (`ASKED`), or their escapes
 * are filled in (`KNOWN`).
 */
const ASKED = 1
const KNOWN = 2
const ENCODINGS = ['utf8', 'base64', 'hex'] as const
const RECORD_TOKENS = { text: 'X', json: 'J' } as const

/**
 * The minimum number of records for the loop. Fewer do not repay the copies into the module's
 * memory and out of it.
 */
const MIN_ROWS = 16
/**
 * The largest average record size for the loop if the output needs no escapes. Larger records do
 * not repay the copies.
 */
const MAX_UNESCAPED_BYTES = 1024

/** The output format of a record, compiled for the loop. */
export interface LoopFormat {
  /**
   * The parts of the format. Each has `TEXT_BYTES` bytes for a literal text, the text's length, a
   * token or 0, and the encodings of key and value.
   */
  readonly parts: Uint8Array
  /** The largest average record size for the loop. Larger records are left to TypeScript. */
  readonly maxRecordBytes: number
}

/**
 * Compiles a user's output template for the loop.
 * @param items the template: a number is a byte of literal text, and a string is the letter of a
 * token
 */
export function templateInLoop(items: readonly (number | string)[]): LoopFormat {
  return { parts: partsOf(items, [0, 0]), maxRecordBytes: MAX_UNESCAPED_BYTES }
}

/**
 * Returns the format that prints the same as `writeRecordText` or `writeRecordJson`, between the
 * texts `before` and `after`. Returns undefined for the decoded records of internal topics, which
 * the loop cannot print.
 */
export function recordsInLoop(
  notation: keyof typeof RECORD_TOKENS,
  { key, value, decoder }: Encodings,
  before: string,
  after: string,
): LoopFormat | undefined {
  if (decoder !== undefined) return undefined
  const items = [...Buffer.from(before), RECORD_TOKENS[notation], ...Buffer.from(after)]
  return {
    parts: partsOf(items, [ENCODINGS.indexOf(key), ENCODINGS.indexOf(value)]),
    maxRecordBytes: value === 'utf8' ? Infinity : MAX_UNESCAPED_BYTES,
  }
}

function partsOf(items: readonly (number | string)[], encodings: readonly number[]): Uint8Array {
  const parts: number[] = []
  let text: number[] = []
  const endPart = (token: number): void => {
    const padding = zeroedBuffer(TEXT_BYTES - text.length)
    parts.push(...text, ...padding, text.length, token, ...encodings)
    text = []
  }
  for (const item of items) {
    if (typeof item === 'string') endPart(item.charCodeAt(0))
    else if (text.push(item) === TEXT_BYTES) endPart(0)
  }
  if (text.length > 0) endPart(0)
  return Uint8Array.from(parts)
}

let loop: PrintLoop | undefined

/**
 * Writes up to `most` of a window's next rows in WebAssembly, and returns how many it wrote. If
 * that is none, the caller continues in TypeScript. The caller moves the window past the written
 * rows.
 */
export function printRows(
  out: TextBuffer,
  format: LoopFormat,
  window: RecordWindow,
  most: number,
): number {
  const { table, row: from, isWhole } = window
  const wanted = Math.min(most, window.rowsInTable, MAX_ROWS)
  if (!isWhole || wanted < MIN_ROWS || format.parts.length > MAX_PARTS * PART_BYTES) return 0
  const sizeOf = (rows: number): number =>
    (from + rows < table.rowCount ? table.keyStart(from + rows) : table.end) - table.keyStart(from)
  const count = countWhile(
    wanted,
    (index) =>
      sizeOf(index + 1) <= INPUT_BYTES &&
      // The table has a context (the header fields) for each batch, even for an empty one, so their
      // number is bounded separately.
      table.contextIndex(from + index) - table.contextIndex(from) < MAX_ROWS,
  )
  if (count < MIN_ROWS || sizeOf(count) > count * format.maxRecordBytes) return 0
  const loops = findLoops()
  if (loops === undefined) return 0
  loop ??= new PrintLoop(loops)
  loop.load(table, from, count, sizeOf(count))
  return loop.print(out, format, count, table.keyStart(from), window.hasMarks)
}

/** The views of the module's memory, which lie one after the other as in `print.c`. */
class PrintLoop {
  readonly #calls: Calls
  readonly #fields: Int32Array
  readonly #numbers: Float64Array
  readonly #contexts: Int32Array
  readonly #parts: Uint8Array
  readonly #input: Buffer
  readonly #output: Buffer
  readonly #blocks: Buffer
  readonly #isEscaped: Uint8Array

  constructor({ calls, memory }: Loops) {
    this.#calls = calls as Calls
    const after = (view: ArrayBufferView): number => view.byteOffset + view.byteLength
    this.#fields = new Int32Array(memory, this.#calls.printMemory(), MAX_ROWS * ROW_FIELDS)
    this.#numbers = new Float64Array(memory, after(this.#fields), MAX_ROWS * 2)
    this.#contexts = new Int32Array(memory, after(this.#numbers), MAX_ROWS * CONTEXT_FIELDS)
    this.#parts = new Uint8Array(memory, after(this.#contexts), MAX_PARTS * PART_BYTES)
    this.#input = Buffer.from(memory, after(this.#parts), INPUT_BYTES)
    this.#output = Buffer.from(memory, after(this.#input))
    this.#blocks = Buffer.from(memory, this.#calls.printCharacters(), CODE_POINTS / BLOCK_CODES)
    this.#isEscaped = new Uint8Array(memory, after(this.#blocks), CODE_POINTS)
  }

  load(table: RecordTable, from: number, count: number, size: number): void {
    const end = from + count
    this.#fields.set(table.fields.subarray(from * ROW_FIELDS, end * ROW_FIELDS))
    this.#numbers.set(table.numbers.subarray(from * 2, end * 2))
    this.#contexts.set(table.contextFieldsOf(from, end))
    table.bytes.copy(this.#input, 0, table.keyStart(from), table.keyStart(from) + size)
  }

  print(
    out: TextBuffer,
    { parts }: LoopFormat,
    count: number,
    start: number,
    hasMarks: boolean,
  ): number {
    this.#parts.set(parts)
    let written: number
    do written = this.#calls.printRows(count, parts.length / PART_BYTES, start, hasMarks)
    while (this.#describeCharacters())
    out.bytes(this.#output, 0, this.#calls.printOutputBytes())
    return written
  }

  /**
   * Fills in which characters must be escaped, for the blocks of 256 code points that the loop has
   * marked as `ASKED`. Returns whether any of them must be, in which case the rows have to be
   * printed again.
   */
  #describeCharacters(): boolean {
    let hasEscapes = false
    for (let block = 0; (block = this.#blocks.indexOf(ASKED, block)) !== -1;) {
      this.#blocks[block] = KNOWN
      for (let code = block * BLOCK_CODES; code < (block + 1) * BLOCK_CODES; code++) {
        const character = String.fromCodePoint(code)
        if (escapeText(character) === character) continue
        this.#isEscaped[code] = 1
        hasEscapes = true
      }
    }
    return hasEscapes
  }
}
