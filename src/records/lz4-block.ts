/**
 * A decoder of raw LZ4 blocks in JavaScript, which records/lz4-frame.ts uses for small blocks
 * instead of the native library.
 */

/**
 * The length of the shortest match. A raw LZ4 block is a series of sequences with this layout:
 *
 *   token     uint8      bits 4-7 the count of literals, bits 0-3 the length of the match minus 4
 *   count     bytes      only after a count of 15: each is added, up to the first below 255
 *   literals  bytes      the last sequence ends here
 *   distance  uint16 LE  how far back in the output the match begins
 *   length    bytes      extends the length of the match in the same way as the count
 */
export const MIN_MATCH_BYTES = 4
const STEP_BYTES = 8

/** A range of `words` from `start` up to `end`, which is excluded, to be read or written. */
export interface Lz4Span {
  readonly words: DataView
  readonly start: number
  readonly end: number
}

/**
 * Decompresses a small block into `target`, because for such a block the library's buffers cost
 * more than the decoding. Returns the position after the content, or -1 if the block is left to the
 * library, which then decides whether it is valid.
 *
 * Bytes are copied in steps of `STEP_BYTES`, so a block whose content comes within a step of the
 * end of `target` also gives -1. At least one readable byte must follow the block.
 */
export function readSmallBlock(block: Lz4Span, target: Lz4Span): number {
  const { words: from, end } = block
  const { words: to, start: first } = target
  const limit = target.end - STEP_BYTES
  for (let at = block.start, out = first; at < end;) {
    const token = from.getUint8(at++)
    let length = token >> 4
    if (length === 15)
      for (let byte = 255; byte === 255 && at <= end; length += byte) byte = from.getUint8(at++)
    if (at + length > end || out + length > limit) return -1
    if (at + length + STEP_BYTES <= end) copyInSteps(from, at, to, out, length)
    else for (let i = 0; i < length; i++) to.setUint8(out + i, from.getUint8(at + i))
    at += length
    out += length
    if (at === end) return out
    const distance = from.getUint16(at, true)
    at += 2
    length = token & 15
    if (length === 15)
      for (let byte = 255; byte === 255 && at <= end; length += byte) byte = from.getUint8(at++)
    length += MIN_MATCH_BYTES
    if (distance === 0 || out - distance < first || out + length > limit) return -1
    // A match may overlap its own output. The steps move 4 bytes at a time, so a nearer match is
    // copied byte by byte.
    if (distance >= 4) copyInSteps(to, out - distance, to, out, length)
    else for (let i = out; i < out + length; i++) to.setUint8(i, to.getUint8(i - distance))
    out += length
  }
  return -1
}

/**
 * Copies `length` bytes in whole steps, and so may write past their end. Most lengths need one
 * step, and taking it even for 0 saves a branch that the processor cannot predict.
 */
function copyInSteps(from: DataView, at: number, to: DataView, out: number, length: number): void {
  const end = at + length
  do {
    to.setInt32(out, from.getInt32(at, true), true)
    to.setInt32(out + 4, from.getInt32(at + 4, true), true)
    at += STEP_BYTES
    out += STEP_BYTES
  } while (at < end)
}
