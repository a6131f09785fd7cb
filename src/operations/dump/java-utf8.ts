import { isUtf8 } from 'node:buffer'

/**
 * Decodes bytes as Java's UTF-8 decoder does, so that a dump matches the output of
 * kafka-dump-log.sh. Java differs from Node in one case: an encoded surrogate (three bytes that
 * begin with 0xed and 0xa0 to 0xbf), or its first two bytes, becomes a single replacement character
 * instead of one for each byte.
 */
export function javaUtf8(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString('utf8')
  let text = ''
  let from = 0
  for (let at = bytes.indexOf(0xed); at >= 0; at = bytes.indexOf(0xed, Math.max(from, at + 1))) {
    const second = bytes[at + 1] ?? 0
    if (second < 0xa0 || second > 0xbf) continue
    text += `${bytes.toString('utf8', from, at)}\ufffd`
    from = at + (isContinuation(bytes[at + 2]) ? 3 : 2)
  }
  return text + bytes.toString('utf8', from)
}

function isContinuation(byte: number | undefined): boolean {
  return byte !== undefined && (byte & 0xc0) === 0x80
}
