import { escapeText } from './escape.ts'
import { isPlain } from './plain-text.ts'

const CODE_POINTS = 0x110000
/** UTF-8 writes no smaller code point with 2, 3 and 4 bytes. */
const LEAST_BY_LENGTH = [0, 0, 0x80, 0x800, 0x10000]
const MAX_ASCII_BYTES = 4
const VISIBLE = 1
const OTHER = 2

/** The kind of each code point beyond ASCII that has occurred, and 0 for the others. */
let kinds: Uint8Array | undefined

/**
 * The index after characters from `start` on that are valid UTF-8, and that {@link escapeText} leaves as they are. It passes the
 * few bytes of ASCII between words, and leaves longer runs to a caller that takes them faster.
 */
export function endOfVisibleUtf8(bytes: Buffer, start: number, end: number): number {
  const known = (kinds ??= new Uint8Array(CODE_POINTS))
  let at = start
  for (let asciiBytes = 0; at < end;) {
    const first = bytes[at] ?? 0
    if (first < 0x80) {
      if (++asciiBytes > MAX_ASCII_BYTES || !isPlain(first, true)) break
      at++
      continue
    }
    asciiBytes = 0
    // The letters of most alphabets have two bytes.
    const second = at + 1 < end ? (bytes[at + 1] ?? 0) : 0
    const isPair = (first & 0xe0) === 0xc0 && (second & 0xc0) === 0x80
    if (isPair && known[((first & 0x1f) << 6) | (second & 0x3f)] === VISIBLE) {
      at += 2
      continue
    }
    const length = Math.clz32(~first << 24)
    if (length < 2 || length > 4 || at + length > end) break
    let code = first & (0x7f >> length)
    for (let i = 1; i < length; i++) {
      const byte = bytes[at + i] ?? 0
      if ((byte & 0xc0) !== 0x80) return at
      code = (code << 6) | (byte & 0x3f)
    }
    if (code < (LEAST_BY_LENGTH[length] ?? 0) || code >= CODE_POINTS) break
    if ((known[code] ||= kindOf(code)) !== VISIBLE) break
    at += length
  }
  return at
}

function kindOf(code: number): number {
  const isSurrogate = code >= 0xd800 && code <= 0xdfff
  const character = String.fromCodePoint(code)
  return !isSurrogate && escapeText(character) === character ? VISIBLE : OTHER
}
