/** Like `readInt32BE`, also in its RangeError, but small enough for V8 to inline many times in one function. */
export function int32At(bytes: Buffer, at: number): number {
  const last = bytes[at + 3]
  if (last === undefined) return bytes.readInt32BE(at)
  return (
    ((bytes[at] as number) << 24) |
    ((bytes[at + 1] as number) << 16) |
    ((bytes[at + 2] as number) << 8) |
    last
  )
}
