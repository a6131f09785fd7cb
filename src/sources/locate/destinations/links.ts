import { realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.ts'
import { logDirOf, type FileSystem } from '../../../storage/index.ts'

/**
 * Throws InvalidArgumentError if a partition directory in a log directory is a symbolic link that
 * leads out of that log directory. Readers follow such a link, as a broker does. A writer needs
 * `--follow-links`, because the target may belong to another log directory.
 *
 * @param partitionDir the directory's absolute path `dir`, and its `displayPath` as the user gave
 * it
 */
export function refuseLinkOutOfLogDir(
  fs: FileSystem,
  partitionDir: { readonly dir: string; readonly displayPath: string },
): void {
  const { dir, displayPath } = partitionDir
  if (fs.stat(dir)?.isSymbolicLink !== true) return
  const logDir = logDirOf(fs, dir)
  if (logDir === undefined) return
  const target = realpathSync(dir)
  if (dirname(target) === realpathSync(logDir)) return
  throw new InvalidArgumentError(
    `${displayPath} is a symbolic link out of the log directory ${logDir}, to ${target}`,
    { file: displayPath, hint: 'give --follow-links to write through the link' },
  )
}
