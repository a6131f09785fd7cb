/**
 * The fast path of formats/input/lines.ts: a loop in WebAssembly (`packages/loops/lines.c`) that
 * splits input lines into keys and values. TypeScript handles every line that the loop leaves.
 */
import type { Views } from '../../base/bytes/views.ts'
import { findLoops, type Loops } from '../../base/platform/wasm-loops.ts'
import { type InputTable, RANGE_ENTRIES_PER_ROW } from '../../records/input-table.ts'

/** The functions that `lines.c` exports. */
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

/**
 * These sizes and indexes must match `packages/loops/lines.c`. `USED_BYTES`, `HAS_KEYS` and `ROWS`
 * are indexes into its array of results.
 */
const INPUT_BYTES = 64 * 1024
const MAX_ROWS = 2048
const SEPARATOR_BYTES = 64
const USED_BYTES = 0
const HAS_KEYS = 1
const ROWS = 2

/**
 * Returns the loop, or undefined if WebAssembly cannot run, the delimiter has several bytes, or the
 * separator is too long.
 */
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
  /**
   * The results of the last call, in the module's memory: the bytes used, whether a key was found,
   * and then the ranges of each row's key and value.
   */
  readonly #numbers: Int32Array
  /** The part of the module's memory that holds the separator, followed by the input. */
  readonly #bytes: Uint8Array
  readonly #delimiter: number
  readonly #separator: Buffer

  constructor({ calls, memory }: Loops, delimiter: number, separator: Buffer) {
    this.#calls = calls as Calls
    this.#numbers = new Int32Array(
      memory,
      this.#calls.linesMemory(),
      ROWS + RANGE_ENTRIES_PER_ROW * MAX_ROWS,
    )
    this.#bytes = new Uint8Array(memory, this.#numbers.byteOffset + this.#numbers.byteLength)
    this.#delimiter = delimiter
    this.#separator = separator
  }

  /**
   * Adds some of the complete lines from the position `start` on to the table, or none if the first
   * is too long. Returns the position at which the next line begins.
   */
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
      this.#numbers.subarray(ROWS, ROWS + RANGE_ENTRIES_PER_ROW * count),
      size,
      this.hasKeys,
    )
    return start + size
  }

  /** Whether some line of the last {@link split} had the key separator. */
  get hasKeys(): boolean {
    return this.#numbers[HAS_KEYS] !== 0
  }
}
