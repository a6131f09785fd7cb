/**
 * Reads plain lines as records, which is the default input of `append`. It also parses the flags
 * that give separators and headers.
 */
import { isUtf8 } from 'node:buffer'
import type { Views } from '../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import { MAX_LINE_BYTES } from './limits.ts'
import { findLineLoop, type LineLoop } from './line-loop.ts'
import { setNextOrigin, type OriginOptions } from './row-origin.ts'
import { InvalidLineError, quotedExcerpt } from './record-groups.ts'
import {
  CARRIAGE_RETURN,
  LINE_END,
  LINE_FEED,
  LOOP_FROM_BYTES,
  type TextReader,
} from './text-reader.ts'

const TAB = 0x09
const BLANK = 0x20

/**
 * How the bytes of the lines are treated:
 *
 *   bytes  every byte is part of a record
 *   clean  the same, except for a byte order mark and the CR of each CR LF
 *   text   text in a charset, which is converted to UTF-8 without those two
 */
export type LineForm = 'bytes' | 'clean' | 'text'

export interface LineOptions extends OriginOptions {
  /** The bytes that end a line, if that is not a line feed. */
  readonly delimiter?: Buffer | undefined
  /** The bytes between key and value. A line without them has a null key. */
  readonly separator: Buffer | undefined
  readonly form: LineForm
  readonly onNote: (text: string) => void
}

/** Makes a record of each line. The last line needs no delimiter. */
export class LineReader implements TextReader {
  position = 0
  line = 1
  readonly maxRowBytes = MAX_LINE_BYTES
  readonly longRowHint = String.raw`-D names what ends a record, such as -D '\r' or -D '\0'`
  readonly delimiter: Buffer
  readonly #options: LineOptions
  /** The fast path in WebAssembly, once a large enough chunk has been read and if it can run. */
  #loop: LineLoop | undefined
  #hasKeys = false
  /** Whether a carriage return before the line feed is dropped. */
  readonly #dropsReturns: boolean
  /**
   * Whether a carriage return is also dropped from a last line that has no line feed. That is so
   * for text, and if the first line ended in CR LF.
   */
  #dropsLastReturn: boolean

  constructor(options: LineOptions) {
    this.#options = options
    this.delimiter = options.delimiter ?? LINE_END
    this.#dropsReturns = options.delimiter === undefined && options.form !== 'bytes'
    this.#dropsLastReturn = this.#dropsReturns && options.form === 'text'
  }

  read(window: Views, isLast: boolean, to: InputTable): void {
    const { separator, onNote } = this.#options
    this.#addLines(window, isLast, to)
    if (isLast && !to.isFull && separator !== undefined && !this.#hasKeys && this.line > 1) {
      onNote(
        `no line has the key separator ${JSON.stringify(String(separator))}, so all keys are null`,
      )
    }
  }

  #addLines(window: Views, isLast: boolean, to: InputTable): void {
    const { bytes } = window
    const { delimiter } = this
    const { separator, schemas, file } = this.#options
    const separatorBytes = separator?.length ?? 0
    // Node finds a number faster than a buffer of one byte.
    const sought = delimiter.length === 1 ? delimiter.readUInt8() : delimiter
    if (this.line === 1 && this.#dropsReturns)
      this.#dropsLastReturn ||= bytes[bytes.indexOf(LINE_FEED) - 1] === CARRIAGE_RETURN
    if (schemas === undefined && bytes.length >= LOOP_FROM_BYTES)
      this.#loop ??= findLineLoop(delimiter, separator)
    for (let start = this.position; start < bytes.length && !to.isFull; start = this.position) {
      if (this.#loop !== undefined && this.#addInLoop(this.#loop, window, to)) continue
      let end = bytes.indexOf(sought, start)
      if (end === -1) {
        if (!isLast) return
        end = bytes.length
        this.#checkUnended(bytes.subarray(start))
      }
      this.position = Math.min(end + delimiter.length, bytes.length)
      const drops = end === bytes.length ? this.#dropsLastReturn : this.#dropsReturns
      if (drops && end > start && bytes[end - 1] === CARRIAGE_RETURN) end--
      const keyEnd = separator === undefined ? -1 : indexIn(bytes, start, end, separator)
      const valueStart = keyEnd === -1 ? start : keyEnd + separatorBytes
      if (keyEnd !== -1) this.#hasKeys = true
      to.setRange(to.count, KEY, window, start, keyEnd === -1 ? -1 : keyEnd - start)
      to.setRange(to.count, VALUE, window, valueStart, end - valueStart)
      if (schemas !== undefined) setNextOrigin(to, { line: this.line, file, unit: to.input.unit })
      to.lines[to.count] = this.line++
      to.endRow(undefined, undefined)
    }
  }

  /**
   * Adds lines with the fast loop in WebAssembly. Returns false if it has added none, and leaves
   * the next line to TypeScript.
   */
  #addInLoop(loop: LineLoop, window: Views, to: InputTable): boolean {
    const before = to.count
    this.position = loop.split(window, this.position, this.#dropsReturns, to)
    const { lines, count } = to
    for (let row = before, { line } = this; row < count; row++) lines[row] = line++
    this.line += count - before
    this.#hasKeys ||= loop.hasKeys
    return to.count > before
  }

  /**
   * Checks a last line that has no delimiter, which may show that the input has other delimiters
   * than the user thinks.
   */
  #checkUnended(line: Buffer): void {
    const { delimiter, onNote } = this.#options
    if (delimiter === undefined) {
      if (this.line > 1 || !this.#dropsReturns || !hasLinesOfReturns(line)) return
      throw new InvalidLineError(
        1,
        'the input has carriage returns (CR), but no line feed',
        undefined,
        String.raw`-D '\r' ends a record at each, and --input whole makes one record of the input`,
      )
    } else if (this.line === 1) {
      onNote(`the input has no delimiter ${quotedExcerpt(String(delimiter))}, so it is one record`)
    } else if (line.at(-1) === LINE_FEED) {
      onNote(
        `the line feed at the end of the input ${line.length === 1 ? 'becomes a record' : 'stays in the last record'}`,
      )
    }
  }
}

/**
 * Whether the bytes are text that continues after a carriage return. Binary data would have other
 * control characters too.
 */
function hasLinesOfReturns(bytes: Buffer): boolean {
  return (
    bytes.subarray(0, -1).includes(CARRIAGE_RETURN) &&
    isUtf8(bytes) &&
    bytes.every((byte) => byte >= BLANK || byte === TAB || byte === CARRIAGE_RETURN)
  )
}

/** Whether a line has no key, and nothing but blanks and tabs. */
export function isBlankLine(table: InputTable, row: number): boolean {
  if (table.hasKey(row)) return false
  return table.bytesOf(row, VALUE)?.every((byte) => byte === BLANK || byte === TAB) === true
}

/**
 * Returns the first position of `part` in `[start, end)`, or -1. Keys are short, so a loop is
 * faster than a call of `indexOf`.
 */
function indexIn(bytes: Buffer, start: number, end: number, part: Buffer): number {
  const first = part[0]
  for (let at = start, last = end - part.length; at <= last; at++) {
    if (bytes[at] !== first) continue
    let same = 1
    while (same < part.length && bytes[at + same] === part[same]) same++
    if (same === part.length) return at
  }
  return -1
}

const ESCAPES: Readonly<Record<string, string>> = { t: '\t', r: '\r', n: '\n', 0: '\0', '\\': '\\' }

/**
 * Converts a separator or delimiter, as the user typed it, to bytes. `\t`, `\r`, `\n`, `\0` and
 * `\x1f` are escapes, and `\\` is a backslash.
 */
export function parseSeparator(text: string): Buffer {
  const bytes = Buffer.from(text)
    .toString('latin1')
    .replace(/\\(?:x([0-9a-fA-F]{2})|(.))/g, (typed, hex: string | undefined, letter: string) =>
      hex === undefined
        ? (ESCAPES[letter] ?? typed)
        : String.fromCharCode(Number.parseInt(hex, 16)),
    )
  return Buffer.from(bytes, 'latin1')
}

/** Parses the argument of `--header`: `key=value`, or `key` for a null value. */
export function parseHeader(text: string): { readonly key: Buffer; readonly value: Buffer | null } {
  const at = text.indexOf('=')
  const key = at === -1 ? text : text.slice(0, at)
  if (key === '') {
    throw new InvalidArgumentError(`"${text}" is not a header: give key=value`)
  }
  return {
    key: Buffer.from(key),
    value: at === -1 ? null : Buffer.from(text.slice(at + 1)),
  }
}
