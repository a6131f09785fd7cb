/**
 * Cleans up after a `kafkats adopt` that was killed. Such a run leaves a journal in the log
 * directory, which names the partitions that it was writing (storage/opening/unfinished.ts).
 */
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
 * Rolls back a killed adoption, if all its partitions are among `names`, which the new adoption
 * will copy again.
 * @throws NotAPartitionError if other work in the log directory is unfinished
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

/**
 * Returns the directory in which kafkats 0.7.0 and earlier stage the copy of a partition. A killed
 * run of such a release leaves it behind.
 */
export function formerStagingOf(root: string, name: string): string {
  const id = createHash('sha256').update(name).digest().toString('base64url', 0, 16)
  return join(root, asideName(name, id, STRAY_FOLDER_SUFFIX))
}
