import { join } from 'node:path'
import { type FileSystem, LOG_SUFFIX } from '../../storage/index.ts'

/** Returns the total size of the `.log` files in a partition directory. */
export function logBytesIn(dir: string, fs: FileSystem): number {
  return fs
    .list(dir)
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .reduce((sum, name) => sum + (fs.stat(join(dir, name))?.size ?? 0), 0)
}
