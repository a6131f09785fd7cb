/** What a mirror has recorded of the records that it lacks. */
import { join } from 'node:path'
import { ifReadable } from '../../../base/machine-failure.ts'
import { isPlaceholder } from '../../../internal-topics/placement/mirror-directory.ts'
import {
  type LostOffsets,
  missingRecordNotes,
  readMirrorState,
} from '../../../internal-topics/placement/mirror-state.ts'
import { type FileSystem, logFileName, partitionFolderName } from '../../../storage/index.ts'
import { believedHeaders } from '../../scan/believed-headers.ts'
import type { PartitionPath } from '../resolve-path.ts'

/** The sentences on the gaps and losses of those partitions that are in a mirror. */
export function mirrorGapNotes(fs: FileSystem, partitions: readonly PartitionPath[]): string[] {
  return [...Map.groupBy(partitions, ({ root }) => root)].flatMap(([root, own]) => {
    const state = root === undefined ? undefined : readMirrorState(fs, root)
    if (root === undefined || state === undefined) return []
    const topics = new Set(own.map(({ topic }) => topic))
    const names = new Set(own.map(({ name }) => name))
    const isLost = stillLostIn(fs, root)
    return missingRecordNotes(
      state.topics.filter(({ topic }) => topics.has(topic)),
      (topic, lost) => names.has(partitionFolderName(topic, lost.partition)) && isLost(topic, lost),
    )
  })
}

/** Tells whether a recorded loss still holds. `recover --from` brings the segment back, and leaves the mirror's state as it is. */
export function stillLostIn(
  fs: FileSystem,
  root: string,
): (topic: string, lost: LostOffsets) => boolean {
  return (topic, { partition, firstOffset, lastOffset }) => {
    const path = join(root, partitionFolderName(topic, partition), logFileName(firstOffset))
    const isBack = ifReadable(() => {
      for (const batch of fs.exists(path) ? believedHeaders(fs, path) : [])
        return batch.baseOffset <= lastOffset && !isPlaceholder(batch)
      return false
    })
    return isBack !== true
  }
}
