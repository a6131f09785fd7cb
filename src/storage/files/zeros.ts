/**
 * Finds and skips the runs of zeros that preallocation leaves at the end of indexes and segments.
 */
import { closeAfter } from '../../base/close-after.ts'
import { StorageIoError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { FileExtent } from '../../base/platform/file-holes.ts'
import type { FileSystem, OpenFile } from './file-system.ts'

const FIRST_WINDOW_BYTES = 4096
const WINDOW_BYTES = 256 * 1024
const ZEROS = zeroedBuffer(WINDOW_BYTES)

/** Whether every byte of `bytes` is zero. Runs at the speed of memory. */
export function isZeroBytes(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length; at += WINDOW_BYTES) {
    const end = Math.min(at + WINDOW_BYTES, bytes.length)
    if (bytes.compare(ZEROS, 0, end - at, at, end) !== 0) return false
  }
  return true
}

/**
 * Whether every byte of a file from `from` up to but excluding `end` is zero. All bytes are read,
 * because some file systems report holes where there is data.
 */
export function isZero(file: OpenFile, from: number, end: number): boolean {
  // A small first read usually finds a byte that is not zero.
  const rest = Math.min(from + FIRST_WINDOW_BYTES, end)
  return isZeroRange(file, [from, rest]) && isZeroRange(file, [rest, end])
}

/**
 * Returns the ranges below `end` of an index that may have entries. Preallocated space is a hole,
 * and reading it would fill the page cache with zeros. Entries follow each other from the start, so
 * reading the first bytes of the last hole shows whether the file system has reported it correctly.
 *
 * Only Linux reports holes. On other systems, and in a copy without holes, all the zeros are read.
 */
function dataRanges(file: OpenFile, end: number): readonly FileExtent[] {
  const whole = [0, end] as const
  const ranges = end > FIRST_WINDOW_BYTES ? file.dataRanges?.(whole) : undefined
  if (ranges === undefined) return [whole]
  const [, holeStart = 0] = ranges.at(-1) ?? []
  return isZero(file, holeStart, Math.min(holeStart + FIRST_WINDOW_BYTES, end)) ? ranges : [whole]
}

function isZeroRange(file: OpenFile, [from, end]: FileExtent): boolean {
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
 * Returns how many of the first `slots` slots of an index file are in use, which excludes the slots
 * of zeros at the end. The index of an active segment ends in megabytes of zeros, too many to
 * examine byte by byte.
 */
export function usedSlots(file: OpenFile, slots: number, entryBytes: number): number {
  let window = Buffer.allocUnsafe(FIRST_WINDOW_BYTES)
  for (const [from, to] of dataRanges(file, slots * entryBytes).toReversed()) {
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

/** Returns the position of the last byte that is not zero, or -1 if there is none. */
function lastNonZero(bytes: Buffer): number {
  let end = bytes.length
  while (end > FIRST_WINDOW_BYTES && isZeroBytes(bytes.subarray(end - FIRST_WINDOW_BYTES, end))) {
    end -= FIRST_WINDOW_BYTES
  }
  return bytes.subarray(0, end).findLastIndex((byte) => byte !== 0)
}

/**
 * Copies a range of a file to the end of another file, and leaves holes for runs of zeros. An index
 * may end in 10 MB of them, and a preallocated segment in a gigabyte.
 *
 * @param source the file and the range. With `isIndex`, its holes are not even read.
 * @param position the present size of the target
 */
export function copyWithHoles(
  source: { readonly file: OpenFile; readonly range: FileExtent; readonly isIndex: boolean },
  target: OpenFile,
  position: number,
): void {
  const {
    file,
    range: [from, end],
    isIndex,
  } = source
  const usedEnd = isIndex ? usedSlots(file, end, 1) : end
  const window = Buffer.allocUnsafe(Math.min(WINDOW_BYTES, Math.max(0, usedEnd - from)))
  for (let at = from; at < usedEnd;) {
    const length = file.read(window, 0, Math.min(window.length, usedEnd - at), at)
    if (length === 0)
      throw new StorageIoError(`${file.path} ends at byte ${at}, not at ${end}`, {
        file: file.path,
      })
    const bytes = window.subarray(0, length)
    target.write(bytes.subarray(0, lastNonZero(bytes) + 1), position + at - from)
    at += length
  }
  target.truncate(position + end - from)
}

/**
 * Whether the last slot of an index is all zeros, which shows that the index was not trimmed to its
 * entries.
 */
export function endsInZeroSlot(fs: FileSystem, path: string, entryBytes: number): boolean {
  return closeAfter(fs.open(path, 'read'), (file) => {
    const entries = Math.floor(file.size() / entryBytes)
    if (entries === 0) return false
    const slot = zeroedBuffer(entryBytes)
    file.read(slot, 0, slot.length, (entries - 1) * entryBytes)
    return isZeroBytes(slot)
  })
}
