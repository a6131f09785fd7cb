/**
 * Whether `bytes` contains `wanted` at index `start`. The comparison runs backwards, because ids
 * tend to share a prefix.
 */
export function hasBytesAt(bytes: Buffer, start: number, wanted: Buffer): boolean {
  for (let at = wanted.length - 1; at >= 0; at--) if (bytes[start + at] !== wanted[at]) return false
  return true
}
