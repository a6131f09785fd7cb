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

/**
 * Whether every byte of a file from `from` up to but excluding `end` is zero, as a preallocated file ends. The first
 * read is small, because most bytes are not zero; memory is 256 KiB at most.
 */
export function isZero(file: OpenFile, from: number, end: number): boolean {
  let windowBytes = FIRST_WINDOW_BYTES
  let window = Buffer.allocUnsafe(Math.min(windowBytes, Math.max(0, end - from)))
  for (let at = from; at < end;) {
    const length = file.read(window, 0, Math.min(window.length, end - at), at)
    if (length === 0) return true
    if (!isZeroBytes(window.subarray(0, length))) return false
    at += length
    if (windowBytes < WINDOW_BYTES && at < end) {
      windowBytes = WINDOW_BYTES
      window = Buffer.allocUnsafe(Math.min(windowBytes, end - at))
    }
  }
  return true
}

/**
 * How many of the first `slots` slots of an index file there are without the slots of zeros at the end. The index of an
 * active segment ends in megabytes of them, which are too many to look at one byte at a time.
 */
export function usedSlots(file: OpenFile, slots: number, entryBytes: number): number {
  let window = Buffer.allocUnsafe(FIRST_WINDOW_BYTES)
  for (let end = slots * entryBytes; end > 0;) {
    const start = Math.max(0, end - window.length)
    const bytes = window.subarray(0, file.read(window, 0, end - start, start))
    if (!isZeroBytes(bytes)) return Math.floor((start + lastNonZero(bytes)) / entryBytes) + 1
    if (window.length < WINDOW_BYTES) window = Buffer.allocUnsafe(WINDOW_BYTES)
    end = start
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
