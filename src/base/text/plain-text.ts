/**
 * Finds runs of "plain" bytes quickly: printable ASCII that no output format escapes, and that can
 * therefore be copied to the output unchanged.
 */

const QUOTE = 0x22
const BACKSLASH = 0x5c
const DELETE = 0x7f
/**
 * The minimum length at which bytes are checked four at a time. Shorter runs are checked byte by
 * byte.
 */
const WORDS_FROM_BYTES = 64

/** Each of these constants repeats one value in all four bytes of a word. */
const LOW_BITS = 0x01010101
const HIGH_BITS = 0x80808080 | 0
const BLANKS = 0x20202020
const BACKSLASHES = 0x5c5c5c5c
const QUOTES = 0x22222222

/**
 * Returns how many bytes at the start are plain: 0x20 to 0x7e, except the backslash and, unless
 * `withQuotes`, the double quote.
 *
 * Checks four bytes at a time, by the usual tests for a zero byte and for one below a limit ("Bit
 * Twiddling Hacks"). A loop over bytes takes three times as long, and `JSON.stringify` of their
 * string eight times.
 */
export function plainTextBytes(bytes: Buffer, withQuotes = false): number {
  const { length } = bytes
  let at = 0
  if (length >= WORDS_FROM_BYTES) {
    // An Int32Array must begin at a multiple of 4, so the bytes before that are checked singly.
    const firstWordAt = -bytes.byteOffset & 3
    const count = (length - firstWordAt) >> 2
    const words = new Int32Array(bytes.buffer, bytes.byteOffset + firstWordAt, count)
    while (at < firstWordAt && isPlainByte(bytes[at] ?? 0, withQuotes)) at++
    if (at < firstWordAt) return at
    let i = 0
    while (i < count && isPlainWord(words[i] ?? 0, withQuotes)) i++
    at += i * 4
  }
  while (at < length && isPlainByte(bytes[at] ?? 0, withQuotes)) at++
  return at
}

/** Whether all four bytes of a word satisfy {@link isPlainByte}. */
export function isPlainWord(word: number, withQuotes: boolean): boolean {
  const backslash = word ^ BACKSLASHES
  // If quotes are plain, the test for a backslash is simply repeated in place of theirs.
  const quote = withQuotes ? backslash : word ^ QUOTES
  // A carry or a borrow can mark a plain byte too, but it comes only from a byte that is not plain.
  const found =
    word | // from 0x80 on
    (word + LOW_BITS) | // 0x7f
    (word - BLANKS) |
    (backslash - LOW_BITS) |
    (quote - LOW_BITS)
  return (found & HIGH_BITS) === 0
}

/** Whether {@link plainTextBytes} counts a byte. */
export function isPlainByte(byte: number, withQuotes: boolean): boolean {
  return byte >= 0x20 && byte < DELETE && byte !== BACKSLASH && (withQuotes || byte !== QUOTE)
}
