import type { Views } from '../../base/bytes/views.ts'
import { findLoops, type Loops } from '../../base/platform/loops.ts'
import { type InputTable, ROW_NUMBERS } from '../../records/input-table.ts'

interface Calls {
  readonly linesMemory: () => number
  readonly linesSplit: (
    origin: number,
    length: number,
    most: number,
    separatorBytes: number,
    dropsReturns: boolean,
    delimiter: number,
  ) => number
}

/** These sizes and indexes are those of `packages/loops/lines.c`. */
const INPUT_BYTES = 64 * 1024
const MAX_ROWS = 2048
const SEPARATOR_BYTES = 64
const USED_BYTES = 0
const HAS_KEYS = 1
const ROWS = 2

/** Undefined where WebAssembly cannot run, for a delimiter of several bytes, and for a very long separator. */
export function findLineLoop(
  delimiter: Buffer,
  separator: Buffer = Buffer.alloc(0),
): LineLoop | undefined {
  const loops =
    delimiter.length === 1 && separator.length <= SEPARATOR_BYTES ? findLoops() : undefined
  return loops && new LineLoop(loops, delimiter.readUInt8(), separator)
}

/** Splits many lines into keys and values with one call of WebAssembly. */
export class LineLoop {
  readonly #calls: Calls
  readonly #numbers: Int32Array
  /** The separator and the input in the module's memory. */
  readonly #bytes: Uint8Array
  readonly #delimiter: number
  readonly #separator: Buffer

  constructor({ calls, memory }: Loops, delimiter: number, separator: Buffer) {
    this.#calls = calls as Calls
    this.#numbers = new Int32Array(memory, this.#calls.linesMemory(), ROWS + ROW_NUMBERS * MAX_ROWS)
    this.#bytes = new Uint8Array(memory, this.#numbers.byteOffset + this.#numbers.byteLength)
    this.#delimiter = delimiter
    this.#separator = separator
  }

  /** Adds some of the complete lines from `start` on, or none if the first is too long. Returns where the next line begins. */
  split(window: Views, start: number, dropsReturns: boolean, to: InputTable): number {
    const length = Math.min(window.length - start, INPUT_BYTES)
    this.#bytes.set(this.#separator)
    this.#bytes.set(window.of(start, start + length), SEPARATOR_BYTES)
    const most = Math.min(to.freeRows, MAX_ROWS)
    const count = this.#calls.linesSplit(
      start,
      length,
      most,
      this.#separator.length,
      dropsReturns,
      this.#delimiter,
    )
    const size = this.#numbers[USED_BYTES] ?? 0
    to.addRanges(
      window,
      this.#numbers.subarray(ROWS, ROWS + ROW_NUMBERS * count),
      size,
      this.hasKeys,
    )
    return start + size
  }

  /** Whether one of those lines has the separator. */
  get hasKeys(): boolean {
    return this.#numbers[HAS_KEYS] !== 0
  }
}
