import { basename, dirname } from 'node:path'
import {
  type FileSystem,
  isZero,
  LOG_SUFFIX,
  offsetOfFileName,
  type OpenFile,
} from '../../storage/index.ts'

/**
 * Whether a log that cannot be read from `position` on ends there in zeros, as the last segment of a partition may after a crash
 * or when it is preallocated. In any other segment zeros are lost records.
 */
export function endsInZeros(fs: FileSystem, file: OpenFile, position: number): boolean {
  return isZero(file, position, file.size()) && isLastSegment(fs, file.path)
}

/** Whether no segment in the directory of a log begins above it. */
export function isLastSegment(fs: FileSystem, path: string): boolean {
  const own = offsetOfFileName(basename(path))
  return fs.list(dirname(path)).every((name) => {
    const base = name.endsWith(LOG_SUFFIX) ? offsetOfFileName(name) : undefined
    return base === undefined || own === undefined || base <= own
  })
}
