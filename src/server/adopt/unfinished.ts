/**
 * Cleans up after a `kafkats adopt` that was killed. Such a run leaves a journal in the log
 * directory, which names the partitions that it was writing (storage/journal/journal.ts).
 */
import { createHash } from 'node:crypto'
import { join, resolve } from 'node:path'
import { createRegisteredPartitions } from '../../kafka/internal-topics/placement/create-registered-partitions.ts'
import {
  retiredDirName,
  diskFileSystem as fs,
  refuseUnfinishedLogDir,
  STRAY_DIR_SUFFIX,
  rollBackCopy,
  journalsIn,
} from '../../storage/index.ts'

/**
 * Rolls back a killed adoption, if all its partitions are among `names`, which the new adoption
 * will copy again.
 * @throws NotAPartitionError if other work in the log directory is unfinished
 */
export function rollBackKilledAdoption(logDir: string, names: ReadonlySet<string>): void {
  for (const work of journalsIn(fs, resolve(logDir))) {
    const journaled = Object.keys(work.partitions)
    if (work.kind !== 'copy' || !journaled.every((name) => names.has(name))) continue
    rollBackCopy(fs, work, {})
    createRegisteredPartitions(fs, work.dir, journaled)
  }
  refuseUnfinishedLogDir(fs, logDir)
}

/**
 * Returns the directory in which kafkats 0.7.0 and earlier stage the copy of a partition. A killed
 * run of such a release leaves it behind.
 */
export function legacyStagingDirOf(logDir: string, name: string): string {
  const id = createHash('sha256').update(name).digest().toString('base64url', 0, 16)
  return join(logDir, retiredDirName(name, id, STRAY_DIR_SUFFIX))
}
