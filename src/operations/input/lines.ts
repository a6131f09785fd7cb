import { InvalidArgumentError } from '../../errors.ts'
import { RecordSpans } from '../../records/record-spans.ts'
import { byteOrderMarkOf, utf16WithoutMark } from '../../text/charset.ts'
import type { Encodings } from '../read/record-json.ts'
import { isConsoleOutput } from './console-consumer.ts'
import { decodeBytes } from './encoding.ts'
import { MAX_LINE_BYTES } from './limits.ts'
import { atLine, NO_HEADERS, type ParsedRecord } from './record.ts'
import { CARRIAGE_RETURN, LINE_FEED, type TextReader } from './text-reader.ts'

export interface LineOptions {
  /** Separates key and value; a line without it has a null key. */
  readonly separator: Buffer | undefined
  readonly encodings: Encodings
  /** A carriage return before the line feed is not part of the line. Otherwise every byte is. */
  readonly isText: boolean
  readonly onNote: (text: string) => void
}

class LineRecord extends RecordSpans implements ParsedRecord {
  readonly timestamp = undefined
  readonly headers = NO_HEADERS
  readonly partition = undefined
}

/** Makes a record of each line. The last line needs no line feed. */
export class LineReader implements TextReader {
  position = 0
  line = 1
  readonly maxRowBytes = MAX_LINE_BYTES
  readonly #options: LineOptions
  #hasKeys = false
  #isCarriageReturnNoted = false

  constructor(options: LineOptions) {
    this.#options = options
  }

  *read(bytes: Buffer, isLast: boolean): Generator<ParsedRecord, void, void> {
    const record = new LineRecord(bytes)
    const { separator, encodings, onNote } = this.#options
    const isEncoded = encodings.key !== 'utf8' || encodings.value !== 'utf8'
    for (this.position = 0; this.position < bytes.length; this.line++) {
      const lineFeed = bytes.indexOf(LINE_FEED, this.position)
      if (lineFeed === -1 && !isLast) return
      const end = lineFeed === -1 ? bytes.length : lineFeed
      if (this.line === 1) this.#noteStart(bytes.subarray(0, end + 1))
      this.#split(record, bytes, end)
      yield isEncoded ? this.#decoded(record) : record
      this.position = Math.min(end + 1, bytes.length)
    }
    if (isLast && separator !== undefined && !this.#hasKeys && this.line > 1) {
      onNote(
        `no line has the key separator ${JSON.stringify(String(separator))}, so all keys are null`,
      )
    }
  }

  /** Moves the record to the line that begins at {@link position}. */
  #split(record: LineRecord, bytes: Buffer, lineEnd: number): void {
    const { separator } = this.#options
    const start = this.position
    const hasReturn = lineEnd > start && bytes[lineEnd - 1] === CARRIAGE_RETURN
    const end = hasReturn && this.#dropsCarriageReturn() ? lineEnd - 1 : lineEnd
    const keyEnd = separator === undefined ? -1 : indexIn(bytes, start, end, separator)
    this.#hasKeys ||= keyEnd !== -1
    record.keyStart = start
    record.keyLength = keyEnd === -1 ? -1 : keyEnd - start
    record.valueStart = keyEnd === -1 ? start : keyEnd + (separator?.length ?? 0)
    record.valueLength = end - record.valueStart
  }

  #decoded({ key, value, timestamp, headers, partition }: LineRecord): ParsedRecord {
    const { encodings } = this.#options
    try {
      return {
        timestamp,
        key: key === null ? null : decodeBytes(key, encodings.key, 'the key'),
        value: decodeBytes(value, encodings.value, 'the value'),
        headers,
        partition,
      }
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
  for (let at = start; at + part.length <= end; at++) {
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
