import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ifReadable } from '../../base/machine-failure.ts'
import { performance } from '../../base/platform/timers.ts'
import { isLivePartitionFolder, parsePartitionFolder } from '../../storage/index.ts'
import { type PartitionPath, partitionPath } from '../locate/resolve-path.ts'
import { partitionsAt, type Source } from '../locate/source.ts'
import { folderSource, type RecordSource, type TopicChanges } from './record-source.ts'

/** A log directory may have thousands of entries, so it is not listed at every poll. */
const LISTING_MS = 1000

/**
 * The chosen partitions that appear in the log directories of a source while it is followed. Of a
 * new partition with several replicas, the one that is found first is read.
 */
export function addedFolders(source: Source): TopicChanges {
  const { fs, allReplicas } = source
  const keyOf = ({ dir, name }: Pick<PartitionPath, 'dir' | 'name'>): string =>
    allReplicas ? dir : name
  const roots = source.chosen.filter((found) => found.kind === 'data-root')
  const present = source.chosen.flatMap(partitionsAt).filter(({ hasLog }) => hasLog)
  const known = new Set(present.map(keyOf))
  let listedAtMs = performance.now()

  const addedIn = (root: (typeof roots)[number]): RecordSource[] =>
    (ifReadable(() => fs.list(root.dir)) ?? []).filter(isLivePartitionFolder).flatMap((name) => {
      const dir = join(root.dir, name)
      const folder = parsePartitionFolder(name)
      if (known.has(keyOf({ dir, name })) || folder === undefined || !source.chooses(folder))
        return []
      const path = partitionPath(fs, dir, join(root.shown, name))
      // A broker creates the directory before its first segment.
      if (!path.hasLog) return []
      known.add(keyOf(path))
      return folderSource(path)
    })

  return {
    added: () => {
      if (performance.now() < listedAtMs + LISTING_MS) return []
      listedAtMs = performance.now()
      return roots.flatMap(addedIn)
    },
    wait: (ms) => sleep(ms),
  }
}
