import { createHash } from 'node:crypto'
import { join, resolve } from 'node:path'
import { keepRegistered } from '../../internal-topics/placement/keep-registered.ts'
import {
  asideName,
  diskFileSystem as fs,
  refuseUnfinishedRoot,
  STRAY_FOLDER_SUFFIX,
  takeBackCopy,
  unfinishedIn,
} from '../../storage/index.ts'

/**
 * Takes back an adoption that was killed, if this one has all its partitions.
 * Throws NotAPartitionError if other work in the log directory is unfinished.
 */
export function beginAgain(root: string, names: ReadonlySet<string>): void {
  for (const work of unfinishedIn(fs, resolve(root))) {
    const listed = Object.keys(work.partitions)
    if (work.kind !== 'copy' || !listed.every((name) => names.has(name))) continue
    takeBackCopy(fs, work, {})
    keepRegistered(fs, work.dir, listed)
  }
  refuseUnfinishedRoot(fs, root)
}

/** Where releases up to 0.7.0 have staged the copy of a partition, and have left it if they were killed. */
export function formerStagingOf(root: string, name: string): string {
  const id = createHash('sha256').update(name).digest().toString('base64url', 0, 16)
  return join(root, asideName(name, id, STRAY_FOLDER_SUFFIX))
}
