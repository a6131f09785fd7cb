import type { Views } from '../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import { byteOrderMarkOf, utf16WithoutMark } from '../../base/text/charset.ts'
import type { Encodings } from '../../sources/read/record-json.ts'
import { isConsoleOutput } from './console-consumer.ts'
import { decodeBytes } from './encoding.ts'
import { MAX_LINE_BYTES } from './limits.ts'
import { findLineLoop, type LineLoop } from './line-loop.ts'
import { noteOrigin, type OriginOptions } from './origin.ts'
import { atLine } from './record.ts'
import { CARRIAGE_RETURN, LINE_FEED, LOOP_FROM_BYTES, type TextReader } from './text-reader.ts'

export interface LineOptions extends OriginOptions {
  /** Separates key and value; a line without it has a null key. */
  readonly separator: Buffer | undefined
  readonly encodings: Encodings
  /** A carriage return before the line feed is not part of the line. Otherwise every byte is. */
  readonly isText: boolean
  readonly onNote: (text: string) => void
}

/** Makes a record of each line. The last line needs no line feed. */
export class LineReader implements TextReader {
  position = 0
  line = 1
  readonly maxRowBytes = MAX_LINE_BYTES
  readonly #options: LineOptions
  #loop: LineLoop | undefined
  #hasKeys = false
  #isCarriageReturnNoted = false

  constructor(options: LineOptions) {
    this.#options = options
  }

  read(window: Views, isLast: boolean, to: InputTable): void {
    const { bytes } = window
    const { separator, onNote } = this.#options
    if (this.line === 1) {
      const end = bytes.indexOf(LINE_FEED) + 1
      if (end > 0 || isLast) this.#noteStart(bytes.subarray(0, end || bytes.length))
    }
    this.#addLines(window, isLast ? bytes.length : bytes.lastIndexOf(LINE_FEED) + 1, to)
    if (isLast && !to.isFull && separator !== undefined && !this.#hasKeys && this.line > 1) {
      onNote(
        `no line has the key separator ${JSON.stringify(String(separator))}, so all keys are null`,
      )
    }
  }

  #addLines(window: Views, linesEnd: number, to: InputTable): void {
    const { bytes } = window
    const { separator, encodings, schemas } = this.#options
    const isEncoded = encodings.key !== 'utf8' || encodings.value !== 'utf8'
    const separatorBytes = separator?.length ?? 0
    if (!isEncoded && schemas === undefined && linesEnd >= LOOP_FROM_BYTES)
      this.#loop ??= findLineLoop(separator)
    for (let start = this.position; start < linesEnd && !to.isFull; start = this.position) {
      if (this.#loop !== undefined && this.#addInLoop(this.#loop, window, to)) continue
      const lineFeed = bytes.indexOf(LINE_FEED, start)
      let end = lineFeed === -1 ? linesEnd : lineFeed
      this.position = Math.min(end + 1, linesEnd)
      if (end > start && bytes[end - 1] === CARRIAGE_RETURN && this.#dropsCarriageReturn()) end--
      const keyEnd = separator === undefined ? -1 : indexIn(bytes, start, end, separator)
      const valueStart = keyEnd === -1 ? start : keyEnd + separatorBytes
      if (keyEnd !== -1) this.#hasKeys = true
      to.setRange(to.count, KEY, window, start, keyEnd === -1 ? -1 : keyEnd - start)
      to.setRange(to.count, VALUE, window, valueStart, end - valueStart)
      if (isEncoded) this.#decode(to)
      if (schemas !== undefined) noteOrigin(to, { line: this.line })
      to.lines[to.count] = this.line++
      to.endRow(undefined, undefined)
    }
  }

  /** Returns false if the loop leaves the next line to TypeScript, which also notes the first carriage return. */
  #addInLoop(loop: LineLoop, window: Views, to: InputTable): boolean {
    const returns = this.#options.isText ? 'drop' : this.#isCarriageReturnNoted ? 'keep' : 'stop'
    const before = to.count
    this.position = loop.split(window, this.position, returns, to)
    const { lines, count } = to
    for (let row = before, { line } = this; row < count; row++) lines[row] = line++
    this.line += count - before
    this.#hasKeys ||= loop.hasKeys
    return to.count > before
  }

  #decode(table: InputTable): void {
    const { encodings } = this.#options
    const row = table.count
    const key = table.bytesOf(row, KEY)
    const value = table.bytesOf(row, VALUE)
    try {
      table.setBytes(row, KEY, key && decodeBytes(key, encodings.key, 'the key'))
      table.setBytes(row, VALUE, value && decodeBytes(value, encodings.value, 'the value'))
    } catch (error) {
      throw atLine(error, this.line)
    }
  }

  #dropsCarriageReturn(): boolean {
    const { isText, onNote } = this.#options
    if (isText || this.#isCarriageReturnNoted) return isText
    this.#isCarriageReturnNoted = true
    onNote(
      `line ${this.line} ends with a carriage return (CR LF), which stays in the value; --input text removes it`,
    )
    return false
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
export function parseSeparator(text: string): Buffer {
  const bytes = Buffer.from(text)
    .toString('latin1')
    .replace(/\\(?:([trn\\])|x([0-9a-fA-F]{2}))/g, (_, letter: string | undefined, hex: string) =>
      letter === undefined
        ? String.fromCharCode(Number.parseInt(hex, 16))
        : (ESCAPES[letter] ?? ''),
    )
  return Buffer.from(bytes, 'latin1')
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
