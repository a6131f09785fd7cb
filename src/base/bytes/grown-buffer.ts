/**
 * Returns a new buffer of at least `needed` bytes that begins with the first `used` bytes of
 * `buffer`. The size at least doubles, so that writing byte by byte copies each byte only a few
 * times.
 */
export function grownBuffer(buffer: Buffer, used: number, needed: number): Buffer<ArrayBuffer> {
  const grown = Buffer.allocUnsafe(Math.max(needed, buffer.length * 2))
  grown.set(buffer.subarray(0, used))
  return grown
}
