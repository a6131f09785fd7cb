import { constants } from 'node:os'
import { linuxCalls } from './linux.ts'

const SEEK_DATA = 3
const SEEK_HOLE = 4

/** Bytes of a file, without the one at `end`. */
export type ByteRange = readonly [start: number, end: number]

/**
 * The parts of a range that are no holes, in order; all of it if the system cannot tell. The descriptor's own position moves.
 *
 * The blocks that `stat` counts cannot replace this, because they do not say where the data is, and compression reduces them.
 */
export function dataRangesOf(fd: number, range: ByteRange): ByteRange[] {
  const lseek = linuxCalls()?.lseek
  if (lseek === undefined) return [range]
  const [from, to] = range
  const ranges: ByteRange[] = []
  for (let at = from; at < to;) {
    const start = lseek(fd, at, SEEK_DATA)
    if (start === -constants.errno.ENXIO || start >= to) break
    const end = lseek(fd, start, SEEK_HOLE)
    if (start < at || end <= start) return [range]
    ranges.push([start, Math.min(end, to)])
    at = end
  }
  return ranges
}
