import { basename, resolve } from 'node:path'
import { InvalidArgumentError, NotAPartitionError } from '../../errors.ts'
import {
  diskFileSystem,
  type FileSystem,
  isLivePartitionFolder,
  parsePartitionFolder,
} from '../../storage/index.ts'
import { refuseNewStranger } from './foreign-folder.ts'
import { resolvePath } from './resolve-path.ts'

/**
 * Throws InvalidArgumentError for a path that cannot be a log directory: a file, or the directory of one partition, in which a
 * broker would write its files between those of the log. A path that does not exist is a new log directory, but not in another one.
 */
export function requireDataRoot(dir: string, fs: FileSystem = diskFileSystem): void {
  refuseNewStranger(fs, dir)
  const stat = fs.stat(dir)
  if (stat?.isFile === true) {
    throw new InvalidArgumentError(`${dir} is a file, a log directory is needed`, {
      file: dir,
      hint: 'give a directory of partition directories, or a new name for an empty one',
    })
  }
  if (stat === undefined || parsePartitionFolder(basename(resolve(dir))) === undefined) return
  if (!fs.list(dir).some((name) => name.endsWith('.log'))) return
  throw new InvalidArgumentError(`${dir} is a partition directory, a log directory is needed`, {
    file: dir,
    hint: 'give the directory that contains it',
  })
}

/** The directories of the live partitions that a path names: a partition directory, or a log directory. Throws NotAPartitionError for a file. */
export function partitionsIn(path: string, fs: FileSystem = diskFileSystem): string[] {
  const found = resolvePath(path, fs)
  if (found.kind === 'partition') return [found.shown]
  if (found.kind === 'data-root') {
    return found.partitions
      .map(({ shown }) => shown)
      .filter((dir) => isLivePartitionFolder(basename(dir)))
  }
  throw new NotAPartitionError(`${path} is a file, not a partition`, { file: path })
}
