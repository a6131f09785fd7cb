import { getBOMEncoding, normalizeEncoding, TextDecoder } from '@exodus/bytes/encoding-lite.js'
import { isUtf8 } from 'node:buffer'
import { InvalidArgumentError } from '../errors.ts'
import { throwIfMachineFailure } from '../machine-failure.ts'

const NEWLINE = 0x0a
/** The byte order mark in UTF-8. */
export const UTF8_MARK: Buffer = Buffer.from('\ufeff')

/** The standard name of a charset, such as `windows-1250` for `CP1250`. Throws InvalidArgumentError for an unknown one. */
export async function parseCharset(name: string): Promise<string> {
  // This gives TextDecoder the charsets of East Asia, whose tables would slow down the start of every command.
  await import('@exodus/bytes/encoding.js')
  const label = name.replace(/^\s*utf-?16-?/i, 'utf-16')
  for (const each of [label, label.replaceAll('_', '-'), label.replace(/[-_]/g, '')]) {
    const charset = normalizeEncoding(each)
    // The standard gives this name to the charsets that it does not decode.
    if (charset !== null && charset !== 'replacement') return charset
  }
  throw new InvalidArgumentError(`"${name}" is not a known charset`, {
    hint: 'give a name such as utf-8, utf-16le, windows-1250, iso-8859-15, macintosh, shift_jis or gbk',
  })
}

/** The input has bytes that are not valid in its charset. */
export class CharsetError extends InvalidArgumentError {}

/**
 * Converts a text to UTF-8 without a byte order mark, chunk by chunk. No invalid character is ever
 * replaced: `push` and `end` throw {@link CharsetError}. If the input is UTF-8, they first yield
 * the lines before the invalid one.
 */
export class Utf8Converter {
  readonly #decoder: InstanceType<typeof TextDecoder>
  /**
   * Whether the first line is still being checked for NULs. UTF-32, and UTF-16 without a byte order
   * mark, decode without an error, but then contain NULs.
   */
  #refusesNul: boolean
  #isAtStart = true
  /** The first bytes of a UTF-8 character that the previous chunk ended in. */
  #partialCharacter = Buffer.alloc(0)

  /**
   * @param start the first bytes of the text, with the whole of its byte order mark
   *
   * @param charset the charset to assume if there is no byte order mark, from {@link parseCharset}
   */
  constructor(start: Uint8Array, charset?: string) {
    this.#decoder = new TextDecoder(getBOMEncoding(start) ?? charset ?? 'utf-8', { fatal: true })
    this.#refusesNul = charset !== this.#decoder.encoding
  }

  *push(chunk: Buffer, isLast = false): Generator<Buffer, void, void> {
    // Decoding UTF-8 would make an import a quarter slower than checking it.
    const isDecoded = this.#decoder.encoding !== 'utf-8'
    const text = isDecoded ? this.#decoded(chunk, isLast) : this.#wholeCharacters(chunk, isLast)
    if (this.#refusesNul) this.#checkFirstLine(text)
    if (isDecoded || isUtf8(text)) return yield text
    yield text.subarray(0, startOfInvalidLine(text))
    throw new CharsetError('it is not UTF-8')
  }

  end(): Generator<Buffer, void, void> {
    return this.push(Buffer.alloc(0), true)
  }

  #decoded(chunk: Buffer, isLast: boolean): Buffer {
    try {
      return Buffer.from(this.#decoder.decode(chunk, { stream: !isLast }))
    } catch (cause) {
      throwIfMachineFailure(cause)
      const name = this.#decoder.encoding.toUpperCase()
      throw new CharsetError(`from here on there are bytes that are not ${name}`, { cause })
    }
  }

  /**
   * Returns the UTF-8 of a chunk without a byte order mark. An incomplete last character is held
   * back for the next chunk.
   */
  #wholeCharacters(chunk: Buffer, isLast: boolean): Buffer {
    const bytes =
      this.#partialCharacter.length === 0 ? chunk : Buffer.concat([this.#partialCharacter, chunk])
    const end = isLast ? bytes.length : endOfWholeCharacters(bytes)
    // The caller may use the memory of the chunk again.
    this.#partialCharacter = Buffer.from(bytes.subarray(end))
    const hasMark = this.#isAtStart && getBOMEncoding(bytes) === 'utf-8'
    this.#isAtStart &&= end === 0
    return bytes.subarray(hasMark ? UTF8_MARK.length : 0, end)
  }

  #checkFirstLine(text: Buffer): void {
    const end = text.indexOf(NEWLINE)
    this.#refusesNul = end === -1
    if (text.subarray(0, end === -1 ? text.length : end).includes(0))
      throw new CharsetError('it has a NUL, as UTF-32 has, and UTF-16 without a byte order mark')
  }
}

/** Returns the length of `bytes` without an incomplete UTF-8 character at their end. */
function endOfWholeCharacters(bytes: Buffer): number {
  for (let at = bytes.length - 1; at >= Math.max(0, bytes.length - 3); at--) {
    const byte = bytes[at] ?? 0
    if (byte < 0x80) break
    // This is the first byte of a character, and its high bits say how many bytes the character
    // has.
    if (byte >= 0xc0)
      return at + (byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2) > bytes.length ? at : bytes.length
  }
  return bytes.length
}

function startOfInvalidLine(bytes: Buffer): number {
  let start = 0
  for (let end; (end = bytes.indexOf(NEWLINE, start) + 1) > 0; start = end)
    if (!isUtf8(bytes.subarray(start, end))) break
  return start
}
