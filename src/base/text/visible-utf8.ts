/**
 * Finds runs of non-ASCII text that are safe to print as they are, without decoding them to a
 * string. This is the fast path of `escapeText` (base/text/escape.ts) for keys and values.
 */
import { escapeText } from './escape.ts'
import { isPlainByte } from './plain-text.ts'

const CODE_POINTS = 0x110000
/**
 * The smallest code point that UTF-8 encodes with each number of bytes. A smaller one is an invalid
 * overlong form.
 */
const LEAST_BY_LENGTH = [0, 0, 0x80, 0x800, 0x10000]
const MAX_ASCII_BYTES = 4
const VISIBLE = 1
const OTHER = 2

/**
 * A cache of `VISIBLE` or `OTHER` for each code point beyond ASCII. It has 0 for one that has not
 * occurred yet.
 */
let kinds: Uint8Array | undefined

/**
 * Returns the end of the run from `start` that is valid UTF-8, and that {@link escapeText} leaves
 * unchanged. The run includes the few ASCII bytes between words, but stops in longer ASCII text,
 * which the caller handles faster.
 */
export function endOfVisibleUtf8(bytes: Buffer, start: number, end: number): number {
  const knownKinds = (kinds ??= new Uint8Array(CODE_POINTS))
  let at = start
  for (let asciiBytes = 0; at < end;) {
    const first = bytes[at] ?? 0
    if (first < 0x80) {
      if (++asciiBytes > MAX_ASCII_BYTES || !isPlainByte(first, true)) break
      at++
      continue
    }
    asciiBytes = 0
    // The letters of most alphabets have two bytes.
    const second = at + 1 < end ? (bytes[at + 1] ?? 0) : 0
    const isPair = (first & 0xe0) === 0xc0 && (second & 0xc0) === 0x80
    if (isPair && knownKinds[((first & 0x1f) << 6) | (second & 0x3f)] === VISIBLE) {
      at += 2
      continue
    }
    // The number of leading 1 bits in a character's first byte is its length in bytes.
    const length = Math.clz32(~first << 24)
    if (length < 2 || length > 4 || at + length > end) break
    let code = first & (0x7f >> length)
    for (let i = 1; i < length; i++) {
      const byte = bytes[at + i] ?? 0
      if ((byte & 0xc0) !== 0x80) return at
      code = (code << 6) | (byte & 0x3f)
    }
    if (code < (LEAST_BY_LENGTH[length] ?? 0) || code >= CODE_POINTS) break
    if ((knownKinds[code] ||= kindOf(code)) !== VISIBLE) break
    at += length
  }
  return at
}

function kindOf(code: number): number {
  const isSurrogate = code >= 0xd800 && code <= 0xdfff
  const character = String.fromCodePoint(code)
  return !isSurrogate && escapeText(character) === character ? VISIBLE : OTHER
}
