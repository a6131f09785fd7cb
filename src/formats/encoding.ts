/**
 * Turns keys, values and headers that a file or a flag gives as UTF-8, hex or base64 text back into
 * bytes. Unlike `Buffer.from`, these functions reject invalid text.
 */
import { asBuffer } from '../base/bytes/views.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import type { Encoding } from '../read/print/record-json.ts'

/** A large text is decoded in chunks of this size, because a string can hold at most 512 MiB. */
const CHUNK_BYTES = 64 * 1024
const PADDING = 0x3d
const APOSTROPHE = 0x27

/**
 * The encoding of a key or value in a cell of a table. An `escaped` text has an apostrophe before
 * it, so that a spreadsheet does not take it for a formula.
 */
export type CellEncoding = Encoding | 'escaped'

/**
 * Matches the apostrophe that protects a topic name such as `-old` from being taken for a formula.
 * The topic has no column that states its encoding.
 */
export const ESCAPED_TOPIC = /^'(?=-)/

/**
 * Returns the bytes of the key or value in a cell of a table. Files that were exported by versions
 * up to 0.6.0 can have an apostrophe before base64 too.
 */
export function decodeCell(text: Uint8Array, encoding: CellEncoding, what: string): Uint8Array {
  if (encoding === 'utf8' || encoding === 'hex') return decodeBytes(text, encoding, what)
  const bare = text[0] === APOSTROPHE ? text.subarray(1) : text
  return encoding === 'escaped' ? bare : decodeBytes(bare, encoding, what)
}

/**
 * Works like {@link decodeEncodedText}, and throws the same errors, for a text that is given as
 * bytes. The text may be larger than a string can be.
 */
export function decodeBytes(text: Uint8Array, encoding: Encoding, what: string): Uint8Array {
  if (encoding === 'utf8') return text
  const source = asBuffer(text)
  if (source.length <= CHUNK_BYTES)
    return decodeEncodedText(source.toString('latin1'), encoding, what)
  if (source.subarray(0, -2).includes(PADDING))
    throw new InvalidArgumentError(`${what} is not ${encoding}`)
  const bytes = Buffer.allocUnsafe(Math.ceil(source.length * (encoding === 'hex' ? 0.5 : 0.75)))
  let length = 0
  for (let at = 0; at < source.length; at += CHUNK_BYTES)
    length += decodeEncodedText(
      source.toString('latin1', at, at + CHUNK_BYTES),
      encoding,
      what,
    ).copy(bytes, length)
  return bytes.subarray(0, length)
}

/**
 * Returns the bytes that `text` stands for in `encoding`. Throws InvalidArgumentError for invalid
 * text, with a message that begins with `what`.
 */
export function decodeEncodedText(text: string, encoding: Encoding, what: string): Buffer {
  const bytes = Buffer.from(text, encoding)
  switch (encoding) {
    case 'utf8':
      // Half a surrogate pair has no UTF-8; Buffer.from would put U+FFFD in its place.
      if (/[\uD800-\uDFFF]/u.test(text)) {
        throw new InvalidArgumentError(`${what} has half a surrogate pair, which is not text`)
      }
      return bytes
    case 'hex':
      // Buffer.from stops at the first invalid digit.
      if (bytes.length * 2 !== text.length) throw new InvalidArgumentError(`${what} is not hex`)
      return bytes
    case 'base64':
      // Buffer.from skips characters that are not base64, so only valid base64 survives the round
      // trip.
      if (bytes.toString('base64') !== text) {
        throw new InvalidArgumentError(`${what} is not base64 (with its padding)`)
      }
      return bytes
  }
}
