import { isAscii, isUtf8 } from 'node:buffer'
import { TextDecoder } from 'node:util'
import { InvalidArgumentError } from '../errors.ts'
import { throwIfMachineFailure } from '../machine-failure.ts'

/** The byte order marks, longest first, because that of UTF-32LE begins with that of UTF-16LE. */
const MARKS = [
  { charset: 'utf-32le', bytes: Buffer.from([0xff, 0xfe, 0, 0]) },
  { charset: 'utf-32be', bytes: Buffer.from([0, 0, 0xfe, 0xff]) },
  { charset: 'utf-8', bytes: Buffer.from([0xef, 0xbb, 0xbf]) },
  { charset: 'utf-16le', bytes: Buffer.from([0xff, 0xfe]) },
  { charset: 'utf-16be', bytes: Buffer.from([0xfe, 0xff]) },
] as const

/** The first bytes of a text that show a byte order mark, or UTF-16 without one. */
const START_BYTES = 4
/** So much of a text is searched for a character that tells UTF-8 from Windows-1252. */
const MAX_DOUBTFUL_BYTES = 2 * 1024 * 1024
const NEWLINE = 0x0a
const NO_BYTES = Buffer.alloc(0)

/** The byte order mark that `bytes` begin with, and the charset that it stands for. */
export function byteOrderMarkOf(bytes: Uint8Array): (typeof MARKS)[number] | undefined {
  return MARKS.find((mark) => mark.bytes.equals(bytes.subarray(0, mark.bytes.length)))
}

/** What to say of a file that Kafka reads too, if it begins with a byte order mark. Kafka takes the mark for text. */
export function byteOrderMarkProblem(bytes: Uint8Array): string | undefined {
  const mark = byteOrderMarkOf(bytes)
  if (mark === undefined) return undefined
  return `the file begins with the byte order mark (BOM) of ${mark.charset.toUpperCase()}, which Kafka reads as text; save it as UTF-8 without a BOM`
}

/** The standard name of a charset, such as `windows-1250` for `CP1250`. Throws InvalidArgumentError for an unknown one. */
export function parseCharset(name: string): string {
  const label = name
    .trim()
    .toLowerCase()
    .replace(/^(?:utf-?16-?)/, 'utf-16')
  for (const each of [label, label.replaceAll('_', '-'), label.replace(/[-_]/g, '')]) {
    try {
      return new TextDecoder(each).encoding
    } catch {
      // The next spelling may be known.
    }
  }
  throw new InvalidArgumentError(`"${name}" is not a known charset`, {
    hint: 'give a name such as utf-8, utf-16le, windows-1250, iso-8859-15, macintosh, shift_jis or gbk',
  })
}

export interface CharsetOptions {
  /** The charset of a text without a byte order mark, from {@link parseCharset}. It is found out by default. */
  readonly charset?: string | undefined
  /** Called once if the text is not UTF-8 and is therefore read as Windows-1252. */
  readonly onWindows1252: () => void
  /** Called once if the text is read as UTF-8, although Windows-1252 would make more sense of it. */
  readonly onDoubt?: (() => void) | undefined
}

/** Bytes that are not text in the charset of the bytes before them. */
export class CharsetError extends InvalidArgumentError {}

/**
 * Converts a text to UTF-8 without a byte order mark, chunk by chunk. A mark decides the charset, then the option. Without both, the
 * first character that is not valid in both decides between UTF-8 and Windows-1252, which is what Excel and Notepad save in the West.
 *
 * No character is ever replaced. `push` and `end` return the text before a fault and then throw {@link CharsetError}.
 */
export class Utf8Converter {
  readonly #options: CharsetOptions
  /** `start` before the first bytes, `ascii` while both UTF-8 and Windows-1252 are possible. */
  #charset = 'start'
  #isGuessed = false
  #decoder: TextDecoder | undefined
  /** Bytes that cannot be judged without those that follow. */
  #held: Buffer = NO_BYTES

  constructor(options: CharsetOptions) {
    this.#options = options
  }

  *push(chunk: Buffer): Generator<Buffer, void, void> {
    yield* this.#convert(
      this.#held.length === 0 ? chunk : Buffer.concat([this.#held, chunk]),
      false,
    )
    // The caller may use the memory of the chunk again.
    this.#held = Buffer.from(this.#held)
  }

  *end(): Generator<Buffer, void, void> {
    yield* this.#convert(this.#held, true)
  }

  *#convert(chunk: Buffer, isLast: boolean): Generator<Buffer, void, void> {
    let bytes = chunk
    this.#held = NO_BYTES
    if (this.#charset === 'start') {
      // A short first line of a pipe must not wait for the second.
      if (bytes.length < START_BYTES && !isLast && !isShortLine(bytes)) {
        this.#held = bytes
        return
      }
      bytes = this.#start(bytes)
    }
    if (this.#charset === 'ascii' || this.#charset === 'utf-8') {
      const end = isLast ? bytes.length : endOfWholeCharacters(bytes)
      const whole = bytes.subarray(0, end)
      if (this.#charset === 'ascii' && !isAscii(whole)) {
        // A whole line of a pipe must not wait for the next one.
        const mayWait = !isLast && bytes.at(-1) !== NEWLINE && bytes.length < MAX_DOUBTFUL_BYTES
        if (mayWait && isDoubtful(whole)) {
          this.#held = bytes
          return
        }
        this.#guess(whole)
      }
      if (this.#decoder === undefined) {
        this.#held = bytes.subarray(end)
        yield* this.#checked(whole)
        return
      }
    }
    yield* this.#decoded(bytes, isLast)
  }

  /** Chooses the charset by the first bytes, and returns them without their mark. */
  #start(bytes: Buffer): Buffer {
    const mark = byteOrderMarkOf(bytes)
    if (mark?.charset.startsWith('utf-32') === true) {
      throw new CharsetError('the text is in UTF-32, which is not read; save it as UTF-8')
    }
    this.#use(mark?.charset ?? this.#options.charset ?? utf16WithoutMark(bytes) ?? 'ascii')
    return bytes.subarray(mark?.bytes.length ?? 0)
  }

  #use(charset: string): void {
    this.#charset = charset
    if (charset === 'ascii' || charset === 'utf-8') return
    this.#decoder = new TextDecoder(charset, { fatal: true, ignoreBOM: true })
  }

  #guess(bytes: Buffer): void {
    const telling = withoutWordEnds(bytes)
    const first = telling.findIndex((byte) => byte >= 0x80)
    const character = telling.subarray(first, first + sequenceBytes(telling[first] ?? 0))
    this.#isGuessed = !isUtf8(first === -1 ? bytes : character)
    if (!this.#isGuessed && isDoubtful(bytes)) this.#options.onDoubt?.()
    this.#use(this.#isGuessed ? 'windows-1252' : 'utf-8')
    if (this.#isGuessed) this.#options.onWindows1252()
  }

  *#checked(bytes: Buffer): Generator<Buffer, void, void> {
    const end = isUtf8(bytes) ? undefined : findLine(bytes, (line) => !isUtf8(line))
    yield bytes.subarray(0, end)
    if (end !== undefined) throw new CharsetError('it is not UTF-8, although the earlier lines are')
  }

  *#decoded(bytes: Buffer, isLast: boolean): Generator<Buffer, void, void> {
    const mayBeMixed = this.#isGuessed && UTF8_PAIR.test(bytes.toString('latin1'))
    const end = mayBeMixed
      ? findLine(bytes, (line) => isUtf8(line) && !isAscii(withoutWordEnds(line)))
      : undefined
    let text: string
    try {
      // Without `stream`, some releases of Node decode Windows-1252 as ISO 8859-1, which has no euro sign.
      text = this.#decoder?.decode(bytes.subarray(0, end), { stream: true }) ?? ''
      if (isLast) text += this.#decoder?.decode() ?? ''
    } catch (cause) {
      throwIfMachineFailure(cause)
      const name = this.#charset.toUpperCase()
      throw new CharsetError(`from here on there are bytes that are not ${name}`, { cause })
    }
    yield Buffer.from(text)
    if (end !== undefined) throw new CharsetError('it is UTF-8, but an earlier line is not')
  }
}

/** How every character of UTF-8 outside ASCII begins, in bytes that are read as ISO 8859-1. */
const UTF8_PAIR = /[\xc2-\xf4][\x80-\xbf]/

/** The punctuation of Windows-1252 that can follow a word: an ellipsis, quotes, dashes, a no-break space and trade marks. */
const PUNCTUATION = '[\\x85\\x91-\\x94\\x96\\x97\\x99\\xa0\\xab\\xae\\xb0\\xb2\\xb4\\xbb]'
/** The ends of words such as `Spaß…`, `CAFÉ®` and `été…»` in Windows-1252 are valid UTF-8 too. */
const WORD_END = new RegExp(
  `(?:(?<=[A-Z])[\\xc4-\\xde]|(?<=[A-Za-z])(?:\\xdf|[\\xe0\\xe1\\xe8-\\xed]${PUNCTUATION}))${PUNCTUATION}`,
  'g',
)
/** In UTF-8 these bytes begin phonetic signs, and scripts that hardly follow a Latin letter. */
const RARE_IN_UTF8 = /[\xc9\xd6-\xdf]/

function isDoubtful(bytes: Buffer): boolean {
  return RARE_IN_UTF8.test(bytes.toString('latin1')) && isAscii(withoutWordEnds(bytes))
}

function withoutWordEnds(bytes: Buffer): Buffer {
  return Buffer.from(bytes.toString('latin1').replace(WORD_END, ''), 'latin1')
}

function isShortLine(bytes: Buffer): boolean {
  return bytes.at(-1) === NEWLINE && isAscii(bytes) && !bytes.includes(0)
}

/** UTF-16 that begins with two characters of ASCII has a NUL in each of them. */
export function utf16WithoutMark([a, b, c, d]: Buffer): string | undefined {
  if (a && b === 0 && c && d === 0) return 'utf-16le'
  return a === 0 && b && c === 0 && d ? 'utf-16be' : undefined
}

/** The length of the UTF-8 sequence that begins with this byte. */
function sequenceBytes(first: number): number {
  return first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : first >= 0xc0 ? 2 : 1
}

/** Where the bytes end without a last character of UTF-8 that is cut off. */
function endOfWholeCharacters(bytes: Buffer): number {
  for (let at = bytes.length - 1; at >= Math.max(0, bytes.length - 3); at--) {
    const byte = bytes[at] ?? 0
    if (byte < 0x80) break
    if (byte >= 0xc0) return at + sequenceBytes(byte) > bytes.length ? at : bytes.length
  }
  return bytes.length
}

/** Where the first line begins that passes the test. */
function findLine(bytes: Buffer, test: (line: Buffer) => boolean): number | undefined {
  for (let start = 0; start < bytes.length;) {
    const end = bytes.indexOf(NEWLINE, start) + 1 || bytes.length
    if (test(bytes.subarray(start, end))) return start
    start = end
  }
  return undefined
}
