/**
 * Reads and writes big-endian int16s and int32s, for code that runs for each batch. These functions
 * are faster than Buffer's methods, which V8 looks up at each call and does not inline. An index or
 * value that is out of range is passed to Buffer's method, which throws its usual RangeError.
 */

export function int32At(bytes: Buffer, at: number): number {
  if (at < 0 || at + 4 > bytes.length) return bytes.readInt32BE(at)
  return (
    ((bytes[at] ?? 0) << 24) |
    ((bytes[at + 1] ?? 0) << 16) |
    ((bytes[at + 2] ?? 0) << 8) |
    (bytes[at + 3] ?? 0)
  )
}

export function int16At(bytes: Buffer, at: number): number {
  if (at < 0 || at + 2 > bytes.length) return bytes.readInt16BE(at)
  return (((bytes[at] ?? 0) << 24) >> 16) | (bytes[at + 1] ?? 0)
}

export function putInt16(bytes: Buffer, at: number, value: number): void {
  if ((value << 16) >> 16 !== value || at < 0 || at + 2 > bytes.length) {
    bytes.writeInt16BE(value, at)
    return
  }
  bytes[at] = value >> 8
  bytes[at + 1] = value
}

export function putInt32(bytes: Buffer, at: number, value: number): void {
  if ((value | 0) !== value || at < 0 || at + 4 > bytes.length) {
    bytes.writeInt32BE(value, at)
    return
  }
  bytes[at] = value >> 24
  bytes[at + 1] = value >> 16
  bytes[at + 2] = value >> 8
  bytes[at + 3] = value
}
