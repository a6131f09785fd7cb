import type { FileSystem } from './file-system.ts'
import { LOG_SUFFIX, offsetOfFileName } from './names.ts'

/** Base offsets of the segments in a partition directory, in order. */
export function segmentBases(fs: FileSystem, dir: string): readonly bigint[] {
  return fs
    .list(dir)
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .map(offsetOfFileName)
    .filter((offset) => offset !== undefined)
    .sort((a, b) => (a < b ? -1 : a > b ? 1 : 0))
}
