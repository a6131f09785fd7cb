import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ifIntact } from '../../base/machine-failure.ts'
import { performance } from '../../base/platform/timers.ts'
import { isLivePartitionDir, parsePartitionDir, topicIdIn } from '../../storage/index.ts'
import { type PartitionPath, partitionPath } from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import {
  partitionDirSource,
  type PartitionSource,
  type FollowedTopicChanges,
} from '../partition-source.ts'

/**
 * The minimum interval between two listings of a log directory. It may have thousands of entries,
 * so it is not listed at every poll.
 */
const LISTING_MS = 1000

/**
 * Watches the log directories of a source for new partitions of the selected topics, for `read
 * --follow`. If a new partition has several replicas, reading begins in the replica that is found
 * first.
 * @param alreadyRead the partitions that the reader has already
 */
export function watchAddedPartitions(
  source: Source,
  alreadyRead: readonly PartitionSource[],
): FollowedTopicChanges {
  const { fs, allReplicas } = source
  const keyOf = ({ dir, name }: Pick<PartitionPath, 'dir' | 'name'>): string =>
    allReplicas ? dir : name
  const logDirs = source.chosen.filter((found) => found.kind === 'data-root')
  const present = source.chosen.flatMap(partitionsAt).filter(({ hasLog }) => hasLog)
  const known = new Set(
    alreadyRead.flatMap(({ partitionDir }) => (partitionDir ? keyOf(partitionDir) : [])),
  )
  // The directories that a deleted topic has left on a broker stay unread. Their topic ids are
  // kept, so that they do not hide a new topic of the same name.
  const leftOver = new Map(
    present
      .filter((it) => !known.has(keyOf(it)) && source.chooses(it))
      .map(({ dir }) => [dir, topicIdIn(fs, dir)]),
  )
  let listedAtMs = performance.now()

  const addedIn = (logDir: (typeof logDirs)[number]): PartitionSource[] =>
    (ifIntact(() => fs.list(logDir.dir)) ?? []).filter(isLivePartitionDir).flatMap((name) => {
      const dir = join(logDir.dir, name)
      const partitionDir = parsePartitionDir(name)
      if (
        known.has(keyOf({ dir, name })) ||
        partitionDir === undefined ||
        !source.chooses(partitionDir)
      )
        return []
      if (leftOver.has(dir) && leftOver.get(dir) === topicIdIn(fs, dir)) return []
      const path = partitionPath(fs, dir, join(logDir.displayPath, name))
      // A broker creates the directory before its first segment.
      if (!path.hasLog) return []
      known.add(keyOf(path))
      return partitionDirSource(path, { findCluster: () => source.choosingCluster(path) })
    })

  return {
    added: () => {
      if (performance.now() < listedAtMs + LISTING_MS) return []
      listedAtMs = performance.now()
      return logDirs.flatMap(addedIn)
    },
    wait: (ms) => sleep(ms),
  }
}
