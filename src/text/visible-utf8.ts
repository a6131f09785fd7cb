import { escapeText } from './escape.ts'

const CODE_POINTS = 0x110000
/** UTF-8 writes no smaller code point with 2, 3 and 4 bytes. */
const LEAST_BY_LENGTH = [0, 0, 0x80, 0x800, 0x10000]
const VISIBLE = 1
const OTHER = 2

/** The kind of each code point that has occurred, and 0 for the others. */
let kinds: Uint8Array | undefined

/** The index after the characters from `start` on that are valid UTF-8 beyond ASCII, and that {@link escapeText} leaves as they are. */
export function endOfVisibleUtf8(bytes: Buffer, start: number, end: number): number {
  let at = start
  while (at < end) {
    const first = bytes[at] ?? 0
    const length = Math.clz32(~first << 24)
    if (length < 2 || length > 4 || at + length > end) break
    let code = first & (0x7f >> length)
    for (let i = 1; i < length; i++) {
      const byte = bytes[at + i] ?? 0
      if ((byte & 0xc0) !== 0x80) return at
      code = (code << 6) | (byte & 0x3f)
    }
    if (code < (LEAST_BY_LENGTH[length] ?? 0) || code >= CODE_POINTS) break
    kinds ??= new Uint8Array(CODE_POINTS)
    if ((kinds[code] ||= kindOf(code)) !== VISIBLE) break
    at += length
  }
  return at
}

function kindOf(code: number): number {
  const isSurrogate = code >= 0xd800 && code <= 0xdfff
  const character = String.fromCodePoint(code)
  return !isSurrogate && escapeText(character) === character ? VISIBLE : OTHER
}
