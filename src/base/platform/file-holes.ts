import { constants } from 'node:os'
import { linuxCalls } from './linux.ts'

const SEEK_DATA = 3
const SEEK_HOLE = 4

/** A range of byte positions in a file. `end` is exclusive. */
export type FileExtent = readonly [start: number, end: number]

/**
 * Returns the parts of a range of a sparse file that hold data and are not holes, in order. Returns
 * the whole range if the system cannot tell. The call moves the descriptor's file position.
 *
 * The block count of `stat` cannot replace this, because it does not say where the data is, and
 * compression reduces it.
 */
export function dataRangesOf(fd: number, range: FileExtent): FileExtent[] {
  const lseek = linuxCalls()?.lseek
  if (lseek === undefined) return [range]
  const [from, to] = range
  const ranges: FileExtent[] = []
  for (let at = from; at < to;) {
    const start = lseek(fd, at, SEEK_DATA)
    // ENXIO means that no data follows `at`.
    if (start === -constants.errno.ENXIO || start >= to) break
    const end = lseek(fd, start, SEEK_HOLE)
    // A failed call returns a negative errno, so the holes are unknown.
    if (start < at || end <= start) return [range]
    ranges.push([start, Math.min(end, to)])
    at = end
  }
  return ranges
}
