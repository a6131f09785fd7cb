/**
 * The fast path of the CSV reader: a loop in WebAssembly (`packages/loops/csv.c`) that scans
 * ordinary rows and can write their JSON. The scanner in TypeScript (formats/input/csv/row-scanner.ts)
 * handles every row that the loop declines.
 */
import { Views } from '../../../base/bytes/views.ts'
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import { findLoops, type Loops } from '../../../base/platform/wasm-loops.ts'
import type { JsonMember, RowBuffer } from '../row-buffer.ts'
import { type CsvRowScanner, type CsvSyntax, FIELD_NUMBERS, QUOTINGS } from './row-scanner.ts'

/**
 * The functions that `csv.c` exports. All but `csvScan` and `csvJsonBytes` return addresses in its
 * memory.
 */
interface Calls {
  readonly csvInput: () => number
  readonly csvJson: () => number
  readonly csvJsonBytes: () => number
  readonly csvFormat: () => number
  readonly csvRows: () => number
  readonly csvScan: (origin: number, start: number, end: number) => number
}

/**
 * These sizes and indexes must match `packages/loops/csv.c`. `NEXT` to `FIELDS` are indexes into
 * its description of a row.
 */
const INPUT_BYTES = 64 * 1024
const FORMAT_BYTES = 64 * 1024
const SYNTAX_BYTES = 16
const MEMBER_BYTES = 12
const NEXT = 0
const LINES = 1
const JSON_END = 2
const COUNT = 3
const FIELDS = 4

/** The result for a row that the loop leaves to {@link CsvRowScanner.scan}. */
export const ROW_DECLINED = -1

/**
 * Returns the loop, or undefined if WebAssembly cannot run or the column names together are too
 * long.
 *
 * @param members The members of a row's JSON object. Empty if no JSON is needed.
 *
 * @param json Receives that JSON.
 */
export function findCsvLoop(
  syntax: CsvSyntax,
  members: readonly JsonMember[],
  json: RowBuffer,
): CsvLoop | undefined {
  const loops = findLoops()
  const size = members.reduce(
    (sum, { prefixBytes }) => sum + MEMBER_BYTES + prefixBytes,
    SYNTAX_BYTES,
  )
  if (loops === undefined || size > FORMAT_BYTES) return undefined
  const address = (loops.calls as Calls).csvFormat()
  const format = zeroedBuffer(size)
  const numbers = [
    syntax.delimiter,
    QUOTINGS.indexOf(syntax.quoting),
    Number(syntax.skipsBlanks),
    members.length,
  ]
  let at = SYNTAX_BYTES + MEMBER_BYTES * members.length
  for (const { column, prefix, prefixBytes } of members) {
    numbers.push(column, prefixBytes, address + at)
    at += prefix.bytes.copy(format, at, 0, prefixBytes)
  }
  format.set(new Uint8Array(Int32Array.from(numbers).buffer))
  return new CsvLoop(loops, format, json)
}

/** Scans many ordinary rows with one call of WebAssembly, and hands them out one by one. */
export class CsvLoop {
  /** The range of the last row's JSON in the `json` buffer. */
  jsonStart = 0
  jsonEnd = 0
  readonly #calls: Calls
  readonly #memory: Views
  readonly #rows: Int32Array
  readonly #format: Buffer
  readonly #json: RowBuffer
  /**
   * The range `[#origin, #end)` of the window, the reader's current bytes, that has been copied to
   * the module's memory.
   */
  #origin = 0
  #end = 0
  /** The number of rows that were scanned ahead and have not been handed out. */
  #rowsLeft = 0
  /** The index in `#rows` at which the next row's description begins. */
  #rowIndex = 0
  /**
   * The position in the `json` buffer at which the JSON of the rows that were scanned ahead begins.
   */
  #jsonOrigin = 0

  constructor({ calls, memory }: Loops, format: Buffer, json: RowBuffer) {
    this.#calls = calls as Calls
    this.#memory = new Views(Buffer.from(memory))
    this.#rows = new Int32Array(memory, this.#calls.csvRows())
    this.#format = format
    this.#json = json
  }

  /**
   * Discards the rows that were scanned ahead. Call it if the window or the JSON buffer has
   * changed, or another loop may have used the module.
   */
  reset(): void {
    this.#rowsLeft = this.#end = 0
  }

  /**
   * Moves `fields` to the next row, which begins at `start`. Returns the position after it, or
   * {@link ROW_DECLINED}.
   */
  scan(window: Views, start: number, fields: CsvRowScanner): number {
    if (this.#rowsLeft === 0) this.#scanAhead(window, start)
    if (this.#rowsLeft === 0) return ROW_DECLINED
    const rows = this.#rows
    const at = this.#rowIndex
    fields.moveTo(window, rows, at + FIELDS)
    fields.count = rows[at + COUNT] ?? 0
    fields.lines = rows[at + LINES] ?? 0
    this.jsonStart = this.jsonEnd
    this.jsonEnd = this.#jsonOrigin + (rows[at + JSON_END] ?? 0)
    this.#rowIndex = at + FIELDS + FIELD_NUMBERS * fields.count
    this.#rowsLeft--
    return rows[at + NEXT] ?? 0
  }

  #scanAhead(window: Views, start: number): void {
    const calls = this.#calls
    // The input is copied again when less than a quarter of the module's buffer is left to scan,
    // and the window has more. The format goes with it, because all readers share the memory.
    if (this.#end < Math.min(start + INPUT_BYTES / 4, window.length)) {
      this.#origin = start
      this.#end = Math.min(start + INPUT_BYTES, window.length)
      this.#memory.bytes.set(window.of(start, this.#end), calls.csvInput())
      this.#memory.bytes.set(this.#format, calls.csvFormat())
    }
    this.#rowsLeft = calls.csvScan(this.#origin, start, this.#end)
    this.#rowIndex = 0
    this.#jsonOrigin = this.jsonEnd = this.#json.length
    this.#json.range(this.#memory, calls.csvJson(), calls.csvJsonBytes())
  }
}
