import { join, resolve } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.ts'
import {
  type FileSystem,
  holdsLog,
  isLogDir,
  isConfirmedLogWithSegments,
  UNFINISHED_NAME,
} from '../../../storage/index.ts'
import { refuseNewForeignDir } from './foreign-dir.ts'
import { refuseVolume } from '../nested-log-dirs.ts'
import { bestEffort } from '../../../base/machine-failure.ts'

/**
 * Throws InvalidArgumentError for a path that cannot be used as a log directory: a file, a volume
 * with log directories further down, or a partition directory, in which a broker would put its own
 * files among the segments. A path that does not exist is accepted as a new log directory, unless
 * it is inside another log directory.
 * @param isAdopting whether the command is an adoption, which replaces the files that a killed
 * command has staged in the directory
 */
export function requireLogDir(dir: string, fs: FileSystem, isAdopting = false): void {
  refuseNewForeignDir(fs, dir)
  const stat = fs.stat(dir)
  if (stat?.isFile === true) {
    throw new InvalidArgumentError(`${dir} is a file, a log directory is needed`, {
      file: dir,
      hint: 'give a directory of partition directories, or a new name for an empty one',
    })
  }
  if (stat === undefined) return
  const names = fs.list(dir)
  // An entry that cannot be read, such as `lost+found`, does not make a log directory.
  const holdsPartitions =
    isLogDir(fs, dir) || names.some((name) => bestEffort(() => holdsLog(fs, join(dir, name))))
  if (!holdsLog(fs, dir) && !isConfirmedLogWithSegments(fs, dir)) {
    if (!holdsPartitions && !(isAdopting && names.includes(UNFINISHED_NAME)))
      refuseVolume(fs, resolve(dir), dir)
    return
  }
  throw new InvalidArgumentError(`${dir} is a partition directory, a log directory is needed`, {
    file: dir,
    hint: 'give the directory that contains it',
  })
}
