import { realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { dataRootOf, type FileSystem } from '../../storage/index.ts'

/**
 * Throws InvalidArgumentError for a partition directory of a log directory that is a symbolic link out of the root. Reading follows
 * it, as a broker does; a write must be requested, because the directory may belong to another root.
 *
 * @param folder `dir` is absolute, `shown` is the directory as it was given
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
