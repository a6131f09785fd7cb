/** A copy to keep. A short one by `Buffer.from` would keep 8 KB of Node's pool alive. */
export function lastingCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.alloc(bytes.length)
  copy.set(bytes)
  return copy
}
