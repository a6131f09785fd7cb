import { join } from 'node:path'
import {
  type FileSystem,
  isBackupPointer,
  PARTITION_LOCK_NAME,
  UNSHARED_DRAFT_END,
} from '../../storage/index.ts'

/**
 * Returns a text with the names, sizes and modification times of the files in a partition
 * directory. Two calls give the same text if nothing was written between them. The lock, pointers
 * to backups and temporary drafts are ignored.
 */
export function fingerprint(fs: FileSystem, dir: string): string {
  return fs
    .list(dir)
    .filter((name) => !UNSHARED_DRAFT_END.test(name) && !isBackupPointer(name))
    .map((name) => ({ name, stat: fs.stat(join(dir, name)) }))
    .filter(({ name, stat }) => stat?.isFile === true && name !== PARTITION_LOCK_NAME)
    .map(({ name, stat }) => `${name} ${stat?.size} ${stat?.mtimeMs}`)
    .join('\n')
}
