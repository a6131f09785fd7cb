/** The partitions whose whole directory a writer would give up. */
import { basename, dirname, join, resolve } from 'node:path'
import {
  checkpointedName,
  type FileSystem,
  findCheckpointed,
  ROOT_CHECKPOINTS,
  updateCheckpoint,
} from '../../storage/index.ts'
import type { PartitionDir } from '../locate/log-place.ts'
import { partitionPath } from '../locate/resolve-path.ts'
import { Source } from '../locate/source.ts'
import { type LostLog, lostLogs } from './loss-report.ts'
import { checkpointedEnd } from './lost-partitions.ts'

/** The chosen ones of a source. A broker fetches a replica again that is out of sync, so that is not among them. */
export function lostDirectories({ fs, named, clusters, chooses }: Source): LostLog[] {
  return lostLogs({ fs, named, clusters, allReplicas: true }, chooses).filter(
    ({ isOutOfSync }) => isOutOfSync !== true,
  )
}

/** What the partition at a path that does not exist has lost. */
export function findLostDirectory({
  fs,
  dir,
  node,
  shown = dir,
}: PartitionDir & { readonly shown?: string }): LostLog | undefined {
  if (node === undefined) return undefined
  const path = partitionPath(fs, resolve(dir), shown, node)
  if (path.root === undefined || checkpointedEnd(path) === 0n) return undefined
  const all = lostDirectories(new Source(fs, [path.root]))
  const lost = all.find((each) => each.path.dir === path.dir)
  return lost && { ...lost, path }
}

/** Takes a partition out of the checkpoints, as a broker does when it deletes one. The caller has locked the log directory. */
export function forgetPartition(fs: FileSystem, dir: string): void {
  const [root, name] = [dirname(resolve(dir)), basename(dir)]
  for (const path of ROOT_CHECKPOINTS.map((file) => join(root, file))) {
    if (findCheckpointed(fs, path, name) !== undefined)
      updateCheckpoint(fs, path, checkpointedName(name), () => undefined)
  }
}
