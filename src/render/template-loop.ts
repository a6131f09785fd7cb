import { endianness } from 'node:os'
import { countWhile } from '../base/collections/count-while.ts'
import { findLoops, type Loops } from '../base/platform/loops.ts'
import { type RecordTable, ROW_FIELDS } from '../records/record-table.ts'
import type { TextBuffer } from '../base/text/text-buffer.ts'

interface Calls {
  readonly templateMemory: () => number
  readonly templateOutputBytes: () => number
  readonly templateWrite: (rowCount: number, partCount: number, start: number) => number
}

/** These sizes are those of `packages/loops/template.c`. */
const INPUT_BYTES = 320 * 1024
const MAX_ROWS = 4096
const MAX_PARTS = 1024

/** Fewer or larger records do not repay the copies into the module's memory and out of it. */
const MIN_ROWS = 16
const MAX_AVERAGE_BYTES = 1024

let loop: TemplateLoop | undefined

/**
 * Writes rows of a table in WebAssembly, beginning with `from`, and returns how many. That may be none, and TypeScript continues then.
 * @param parts bytes of text, and the negated letters of tokens
 */
export function writeRows(
  out: TextBuffer,
  parts: Int32Array,
  table: RecordTable,
  from: number,
  most: number,
): number {
  if (most < MIN_ROWS || parts.length > MAX_PARTS) return 0
  const start = table.keyStart(from)
  const sizeOf = (rows: number): number =>
    (from + rows < table.rowCount ? table.keyStart(from + rows) : table.end) - start
  const count = countWhile(Math.min(most, MAX_ROWS), (index) => sizeOf(index + 1) <= INPUT_BYTES)
  if (count < MIN_ROWS || sizeOf(count) > count * MAX_AVERAGE_BYTES) return 0
  // The rows are copied as they are, and WebAssembly is little-endian.
  const loops = endianness() === 'LE' ? findLoops() : undefined
  if (loops === undefined) return 0
  const { calls, fields, numbers, input, output } = (loop ??= loopOf(loops))
  fields.set(table.fields.subarray(from * ROW_FIELDS, (from + count) * ROW_FIELDS))
  numbers.set(table.numbers.subarray(from * 2, (from + count) * 2))
  loop.parts.set(parts)
  table.bytes.copy(input, 0, start, start + sizeOf(count))
  const written = calls.templateWrite(count, parts.length, start)
  out.bytes(output, 0, calls.templateOutputBytes())
  return written
}

/** The module's functions, and the parts of its memory in their order. */
interface TemplateLoop {
  readonly calls: Calls
  readonly fields: Int32Array
  readonly numbers: Float64Array
  readonly parts: Int32Array
  readonly input: Buffer
  readonly output: Buffer
}

function loopOf(loops: Loops): TemplateLoop {
  const { memory } = loops
  const calls = loops.calls as Calls
  const after = (view: ArrayBufferView): number => view.byteOffset + view.byteLength
  const fields = new Int32Array(memory, calls.templateMemory(), MAX_ROWS * ROW_FIELDS)
  const numbers = new Float64Array(memory, after(fields), MAX_ROWS * 2)
  const parts = new Int32Array(memory, after(numbers), MAX_PARTS)
  const input = Buffer.from(memory, after(parts), INPUT_BYTES)
  return { calls, fields, numbers, parts, input, output: Buffer.from(memory, after(input)) }
}
