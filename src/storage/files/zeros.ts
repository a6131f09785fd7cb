import type { ByteRange } from '../../base/platform/file-holes.ts'
import type { OpenFile } from './file-system.ts'

const FIRST_WINDOW_BYTES = 4096
const WINDOW_BYTES = 256 * 1024
const ZEROS = Buffer.alloc(WINDOW_BYTES)

/** Whether every byte of `bytes` is zero. Runs at the speed of memory. */
export function isZeroBytes(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length; at += WINDOW_BYTES) {
    const end = Math.min(at + WINDOW_BYTES, bytes.length)
    if (bytes.compare(ZEROS, 0, end - at, at, end) !== 0) return false
  }
  return true
}

/** Preallocated space is a hole, and reading it would fill the page cache with zeros. A short range is not worth the calls. */
function dataRanges(file: OpenFile, from: number, end: number): readonly ByteRange[] {
  const range = [from, end] as const
  return (end - from > FIRST_WINDOW_BYTES ? file.dataRanges?.(range) : undefined) ?? [range]
}

/** Whether every byte of a file from `from` up to but excluding `end` is zero, as a preallocated file ends. */
export function isZero(file: OpenFile, from: number, end: number): boolean {
  // Most bytes are not zero, and finding the holes of a large log costs more than a small read.
  const rest = Math.min(from + FIRST_WINDOW_BYTES, end)
  const readsZeros = (range: ByteRange): boolean => isZeroRange(file, range)
  return readsZeros([from, rest]) && dataRanges(file, rest, end).every(readsZeros)
}

function isZeroRange(file: OpenFile, [from, end]: ByteRange): boolean {
  const window = Buffer.allocUnsafe(Math.min(WINDOW_BYTES, Math.max(0, end - from)))
  for (let at = from; at < end;) {
    const length = file.read(window, 0, Math.min(window.length, end - at), at)
    if (length === 0) return true
    if (!isZeroBytes(window.subarray(0, length))) return false
    at += length
  }
  return true
}

/**
 * How many of the first `slots` slots of an index file there are without the slots of zeros at the end. The index of an
 * active segment ends in megabytes of them, which are too many to look at one byte at a time.
 */
export function usedSlots(file: OpenFile, slots: number, entryBytes: number): number {
  let window = Buffer.allocUnsafe(FIRST_WINDOW_BYTES)
  for (const [from, to] of dataRanges(file, 0, slots * entryBytes).toReversed()) {
    for (let end = to; end > from;) {
      const start = Math.max(from, end - window.length)
      const bytes = window.subarray(0, file.read(window, 0, end - start, start))
      if (!isZeroBytes(bytes)) return Math.floor((start + lastNonZero(bytes)) / entryBytes) + 1
      if (window.length < WINDOW_BYTES) window = Buffer.allocUnsafe(WINDOW_BYTES)
      end = start
    }
  }
  return 0
}

/** The position of the last byte that is not zero, in bytes that have one. */
function lastNonZero(bytes: Buffer): number {
  let end = bytes.length
  while (end > FIRST_WINDOW_BYTES && isZeroBytes(bytes.subarray(end - FIRST_WINDOW_BYTES, end))) {
    end -= FIRST_WINDOW_BYTES
  }
  return bytes.subarray(0, end).findLastIndex((byte) => byte !== 0)
}
