import type { FileSystem } from './file-system.ts'
import { LOG_SUFFIX, offsetsOfFiles } from './names.ts'

/** Returns the base offsets of the segments in a partition directory, in rising order. */
export function segmentBases(fs: FileSystem, dir: string): readonly bigint[] {
  return offsetsOfFiles(fs.list(dir), LOG_SUFFIX)
}
