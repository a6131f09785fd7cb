const MAX_BYTES = 64
const SLOTS = 1024
/**
 * A cache of recently decoded strings, indexed by a hash of their bytes. It holds only ASCII, so
 * that each character can be compared with one byte.
 */
const recent = new Array<string>(SLOTS).fill('')

/**
 * Decodes UTF-8, and caches short strings, because every request to the broker repeats its client
 * id and its topic names. A cached string needs no native call, and V8 has already computed its
 * hash for Map lookups.
 */
export function textAt(bytes: Buffer, at: number, length: number): string {
  if (length > MAX_BYTES) return bytes.toString('utf8', at, at + length)
  let slot = 0
  let bits = 0
  for (let i = at; i < at + length; i++) {
    const byte = bytes[i] ?? 0
    bits |= byte
    slot = (slot * 31 + byte) & (SLOTS - 1)
  }
  const cachedText = recent[slot] ?? ''
  if (cachedText.length === length && isAt(bytes, at, cachedText)) return cachedText
  const text = bytes.toString('utf8', at, at + length)
  // `bits` is the OR of all bytes, so it is below 0x80 only for ASCII.
  if (bits < 0x80) recent[slot] = text
  return text
}

function isAt(bytes: Buffer, at: number, ascii: string): boolean {
  for (let i = 0; i < ascii.length; i++) if (ascii.charCodeAt(i) !== bytes[at + i]) return false
  return true
}
