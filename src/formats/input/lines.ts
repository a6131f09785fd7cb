import type { Views } from '../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import { byteOrderMarkOf, utf16WithoutMark } from '../../base/text/charset.ts'
import { isConsoleOutput } from './console-consumer.ts'
import { MAX_LINE_BYTES } from './limits.ts'
import { findLineLoop, type LineLoop } from './line-loop.ts'
import { noteOrigin, type OriginOptions } from './origin.ts'
import { quoted } from './record.ts'
import {
  CARRIAGE_RETURN,
  LINE_END,
  LINE_FEED,
  LOOP_FROM_BYTES,
  type TextReader,
} from './text-reader.ts'

export interface LineOptions extends OriginOptions {
  /** Ends a line in place of a line feed. */
  readonly delimiter?: Buffer | undefined
  /** Separates key and value; a line without it has a null key. */
  readonly separator: Buffer | undefined
  /** A carriage return before the line feed is not part of the line. Otherwise every byte is. */
  readonly isText: boolean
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
  #loop: LineLoop | undefined
  #hasKeys = false
  /** What happens to a carriage return at the end of a line. With `stop`, it gets a note and is kept. */
  #returns: 'stop' | 'keep' | 'drop'
  /** The delimiter with CR LF for any of its line feeds, until a record has had that. */
  #withReturns: RegExp | undefined

  constructor(options: LineOptions) {
    this.#options = options
    this.delimiter = options.delimiter ?? LINE_END
    this.#returns = options.delimiter !== undefined ? 'keep' : options.isText ? 'drop' : 'stop'
    this.#withReturns = options.isText ? undefined : withReturns(options.delimiter)
  }

  read(window: Views, isLast: boolean, to: InputTable): void {
    const { bytes } = window
    const { separator, onNote } = this.#options
    if (this.line === 1) {
      const end = bytes.indexOf(this.delimiter) + 1
      if (end > 0 || isLast) this.#noteStart(bytes.subarray(0, end || bytes.length))
    }
    const { position, line } = this
    this.#addLines(window, isLast, to)
    this.#noteJoined(bytes.subarray(position, this.position), line)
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
    if (schemas === undefined && bytes.length >= LOOP_FROM_BYTES)
      this.#loop ??= findLineLoop(delimiter, separator)
    for (let start = this.position; start < bytes.length && !to.isFull; start = this.position) {
      if (this.#loop !== undefined && this.#addInLoop(this.#loop, window, to)) continue
      let end = bytes.indexOf(sought, start)
      if (end === -1) {
        if (!isLast) return
        end = bytes.length
        this.#noteUnended(bytes.subarray(start))
      }
      this.position = Math.min(end + delimiter.length, bytes.length)
      if (end > start && bytes[end - 1] === CARRIAGE_RETURN && this.#dropsCarriageReturn()) end--
      const keyEnd = separator === undefined ? -1 : indexIn(bytes, start, end, separator)
      const valueStart = keyEnd === -1 ? start : keyEnd + separatorBytes
      if (keyEnd !== -1) this.#hasKeys = true
      to.setRange(to.count, KEY, window, start, keyEnd === -1 ? -1 : keyEnd - start)
      to.setRange(to.count, VALUE, window, valueStart, end - valueStart)
      if (schemas !== undefined) noteOrigin(to, { line: this.line, file, unit: to.input.unit })
      to.lines[to.count] = this.line++
      to.endRow(undefined, undefined)
    }
  }

  /** Returns false if the loop leaves the next line to TypeScript, which also notes the first carriage return. */
  #addInLoop(loop: LineLoop, window: Views, to: InputTable): boolean {
    const before = to.count
    this.position = loop.split(window, this.position, this.#returns, to)
    const { lines, count } = to
    for (let row = before, { line } = this; row < count; row++) lines[row] = line++
    this.line += count - before
    this.#hasKeys ||= loop.hasKeys
    return to.count > before
  }

  #dropsCarriageReturn(): boolean {
    if (this.#returns === 'stop') {
      this.#returns = 'keep'
      this.#options.onNote(
        `line ${this.line} ends with a carriage return (CR LF), which stays in the value; --input text removes it`,
      )
    }
    return this.#returns === 'drop'
  }

  /** Notes the first record that goes on after a delimiter because that has carriage returns. */
  #noteJoined(records: Buffer, firstLine: number): void {
    const pattern = this.#withReturns
    if (pattern === undefined || !records.includes(CARRIAGE_RETURN)) return
    const at = records
      .toString('latin1')
      .split(this.delimiter.toString('latin1'))
      .findIndex((record) => pattern.test(record))
    if (at === -1) return
    this.#withReturns = undefined
    this.#options.onNote(
      `record ${firstLine + at} has the delimiter ${quoted(String(this.delimiter))} with carriage returns (CR LF), and does not end there; --input text removes them`,
    )
  }

  /** A last line without a delimiter may show that the input has other delimiters than the user thinks. */
  #noteUnended(line: Buffer): void {
    const { delimiter, onNote } = this.#options
    if (delimiter === undefined) {
      if (this.line > 1 || !line.subarray(0, -1).includes(CARRIAGE_RETURN)) return
      if (this.#returns === 'stop') this.#returns = 'keep'
      onNote(
        String.raw`the input has carriage returns (CR) but no line feed, so it is one record; -D '\r' ends a record at each`,
      )
    } else if (this.line === 1) {
      const hasReturns = this.#withReturns?.test(line.toString('latin1')) === true
      this.#withReturns = undefined
      const cause = hasReturns ? '; its lines end with CR LF, which --input text converts' : ''
      onNote(`the input has no delimiter ${quoted(String(delimiter))}, so it is one record${cause}`)
    } else if (line.at(-1) === LINE_FEED) {
      onNote(
        `the line feed at the end of the input ${line.length === 1 ? 'becomes a record' : 'stays in the last record'}`,
      )
    }
  }

  /** Lines are bytes, because scripts rely on that. These notes are for whoever has a text file instead. */
  #noteStart(line: Buffer): void {
    const { isText, onNote } = this.#options
    if (isConsoleOutput(line)) {
      onNote(
        'this looks like the output of kafka-console-consumer, whose records "kafkats import" reads',
      )
    }
    if (isText) return
    const charset = byteOrderMarkOf(line)?.charset
    if (charset === 'utf-8') {
      onNote(
        'the input begins with a byte order mark (BOM), which stays in the first record; --input text removes it',
      )
    } else if (charset !== undefined || utf16WithoutMark(line) !== undefined) {
      onNote(
        'the input looks like UTF-16, and its bytes are appended as they are, with any byte order mark; --input text converts it to UTF-8',
      )
    }
  }
}

/** Matches a delimiter in ISO 8859-1, with or without a CR before each line feed. Undefined if it has no line feed, or has a CR. */
function withReturns(delimiter: Buffer | undefined): RegExp | undefined {
  if (!delimiter?.includes(LINE_FEED) || delimiter.includes(CARRIAGE_RETURN)) return undefined
  const parts = Array.from(delimiter, (byte) =>
    byte === LINE_FEED ? String.raw`\r?\n` : `\\x${byte.toString(16).padStart(2, '0')}`,
  )
  return new RegExp(parts.join(''))
}

/** Where `part` first stands between `start` and `end`, or -1. Keys are short, so a loop is quicker than a call. */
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

const ESCAPES: Readonly<Record<string, string>> = { t: '\t', r: '\r', n: '\n', '\\': '\\' }

/** The bytes of a separator as it is typed. As in kcat, `\t`, `\r`, `\n` and `\x1f` are escapes; `\\` is a backslash. */
export function parseSeparator(text: string, escapes = ESCAPES): Buffer {
  const bytes = Buffer.from(text)
    .toString('latin1')
    .replace(/\\(?:x([0-9a-fA-F]{2})|(.))/g, (typed, hex: string | undefined, letter: string) =>
      hex === undefined
        ? (escapes[letter] ?? typed)
        : String.fromCharCode(Number.parseInt(hex, 16)),
    )
  return Buffer.from(bytes, 'latin1')
}

/** A delimiter also has the escape `\0`. In a separator, releases have taken that as two characters. */
export function parseDelimiter(text: string): Buffer {
  return parseSeparator(text, { ...ESCAPES, 0: '\0' })
}

/** Header of `--header`: `key=value`, or `key` for a null value. */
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
