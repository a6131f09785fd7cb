import { realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { dataRootOf, type FileSystem } from '../../storage/index.ts'

/**
 * Throws InvalidArgumentError if a partition directory in a log directory is a symbolic link that
 * leads out of that log directory. Readers follow such a link, as a broker does. A writer needs
 * `--follow-links`, because the target may belong to another log directory.
 *
 * @param partitionDir the directory's absolute path `dir`, and its `displayPath` as the user gave
 * it
 */
export function refuseLinkOutOfRoot(
  fs: FileSystem,
  folder: { readonly dir: string; readonly shown: string },
): void {
  const { dir, shown } = folder
  if (fs.stat(dir)?.isSymbolicLink !== true) return
  const root = dataRootOf(fs, dir)
  if (root === undefined) return
  const target = realpathSync(dir)
  if (dirname(target) === realpathSync(root)) return
  throw new InvalidArgumentError(
    `${shown} is a symbolic link out of the log directory ${root}, to ${target}`,
    { file: shown, hint: 'give --follow-links to write through the link' },
  )
}
