import { afterValue, LETTER_N, NOT_JSON, takePassedBlank } from '../../../base/text/json-scan.ts'
import { TextBuffer } from '../../../base/text/text-buffer.ts'
import { jsonTextOf } from '../json-text.ts'

/** The JSON of consecutive payloads is written to one buffer until that exceeds this size. */
const SHARED_BYTES = 12 * 1024

/**
 * Prints a value in its usual spelling without parsing it, usually by just skipping it. Returns the
 * position after the value, or `NOT_JSON` for any other spelling.
 */
export type FastPath = (bytes: Buffer, start: number, printer: PayloadPrinter) => number

/**
 * The two ways to handle a value of one type of Connect. `fastPath` is tried first, and `read` is
 * the fallback.
 */
export interface PrintedType {
  /**
   * Parses a value from valid JSON without whitespace. It takes the bytes because `JSON.parse`
   * would round longs and decimals.
   */
  readonly read: (json: Buffer) => unknown
  readonly fastPath?: FastPath | undefined
}

/**
 * Prints the payload of a Kafka Connect record as `jsonTextOf` would, without creating its objects.
 * Most of a payload is printed as it is stored. Only the values that differ are parsed and
 * replaced.
 */
export class PayloadPrinter {
  #out = new TextBuffer()
  #bytes: Buffer = Buffer.alloc(0)
  /** The position in `#bytes` up to which the input is copied to the output or replaced. */
  #copied = 0

  /**
   * Returns the JSON of the payload in a range of valid UTF-8, or undefined if the range is not
   * JSON without whitespace. The errors of `type.read` are passed on.
   */
  print(type: PrintedType, bytes: Buffer, start: number, end: number): Buffer | undefined {
    // Earlier payloads are views of the old buffer, so it is replaced and not reused.
    if (this.#out.length > SHARED_BYTES) this.#out = new TextBuffer()
    const before = this.#out.length
    this.#bytes = bytes
    this.#copied = start
    if (this.printValue(type, bytes, start) !== end) return undefined
    return this.#copied === start
      ? bytes.subarray(start, end)
      : this.replace(end, end).since(before)
  }

  /** Prints the value at `start`, and returns the position after it, or `NOT_JSON`. */
  printValue(type: PrintedType, bytes: Buffer, start: number): number {
    if (bytes[start] === LETTER_N) return afterValue(bytes, start, bytes.length)
    const copied = this.#copied
    const { length } = this.#out
    let end = type.fastPath?.(bytes, start, this) ?? NOT_JSON
    if (end !== NOT_JSON) return end
    // The fast path has failed, so the value is parsed. This call resets the scanner's flag for
    // skipped whitespace, so that the next call reports on this value alone.
    takePassedBlank()
    end = afterValue(bytes, start, bytes.length)
    if (end === NOT_JSON || takePassedBlank()) return NOT_JSON
    // Any output of the failed fast path is undone.
    this.#out.truncate(length)
    this.#copied = copied
    this.replace(start, end).text(jsonTextOf(type.read(bytes.subarray(start, end))))
    return end
  }

  /**
   * Copies the input up to `start` and skips it up to `end`. Returns the output, to which the
   * caller appends the replacement.
   */
  replace(start: number, end: number): TextBuffer {
    this.#out.bytes(this.#bytes, this.#copied, start)
    this.#copied = end
    return this.#out
  }
}
