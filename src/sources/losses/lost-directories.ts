/**
 * Finds the partitions whose whole directory is lost, for writers. A writer that continues without
 * such a partition gives up its records, and needs the user's consent for that.
 */
import { basename, dirname, join, resolve } from 'node:path'
import {
  checkpointedName,
  type FileSystem,
  findCheckpointed,
  LOG_DIR_CHECKPOINTS,
  updateCheckpoint,
} from '../../storage/index.ts'
import type { PartitionDir } from '../locate/log-place.ts'
import { partitionPath } from '../locate/resolve-path.ts'
import { Source } from '../locate/source.ts'
import { type LostLog, lostLogs } from './loss-report.ts'
import { checkpointedEnd } from './lost-partitions.ts'

/**
 * Returns the chosen partitions of a source whose directories are lost. An out-of-sync replica is
 * left out, because its broker fetches it again.
 */
export function lostDirectories({ fs, named, clusters, chooses }: Source): LostLog[] {
  return lostLogs({ fs, named, clusters, allReplicas: true }, chooses).filter(
    ({ isOutOfSync }) => isOutOfSync !== true,
  )
}

/**
 * Returns the loss of the partition at a path that does not exist. Returns undefined if nothing
 * proves that it had records.
 */
export function findLostDirectory({
  fs,
  dir,
  node,
  displayPath = dir,
}: PartitionDir & { readonly displayPath?: string }): LostLog | undefined {
  if (node === undefined) return undefined
  const path = partitionPath(fs, resolve(dir), displayPath, node)
  if (path.logDir === undefined || checkpointedEnd(path) === 0n) return undefined
  const all = lostDirectories(new Source(fs, [path.logDir]))
  const lost = all.find((each) => each.path.dir === path.dir)
  return lost && { ...lost, path }
}

/**
 * Removes a partition from the checkpoints of its log directory, as a broker does when it deletes
 * one. The caller must have locked the log directory.
 */
export function forgetPartition(fs: FileSystem, dir: string): void {
  const [logDir, name] = [dirname(resolve(dir)), basename(dir)]
  for (const path of LOG_DIR_CHECKPOINTS.map((file) => join(logDir, file))) {
    if (findCheckpointed(fs, path, name) !== undefined)
      updateCheckpoint(fs, path, checkpointedName(name), () => undefined)
  }
}
