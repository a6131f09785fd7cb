import { join } from 'node:path'
import { ifReadable } from '../../base/machine-failure.ts'
import { RecordReader } from '../../sources/read/record-reader.ts'
import { diskFileSystem, holdsSegments, partitionFolderName } from '../../storage/index.ts'
import { type KeySample, SAMPLED_PARTITIONS } from './key-sample.ts'
import type { KeySearch } from './partition-chooser.ts'

/** No more of a partition is read for its keys. */
const MAX_READ_BYTES = 8 * 1024 * 1024

/** Samples the partitions of a topic that are in a directory. It locks nothing, and passes over damage. */
export function sampleStoredKeys(root: string, search: KeySearch): 'read' | 'unreadable' {
  const { topic, partitions, sample, appended } = search
  let [usedCount, isWhole] = [0, true]
  for (let partition = 0; partition < partitions && usedCount < SAMPLED_PARTITIONS; partition++) {
    const dir = join(root, partitionFolderName(topic, partition))
    if (!diskFileSystem.exists(dir) || !holdsSegments(diskFileSystem, dir)) continue
    const last = sample.recordsPerPartition + (appended[partition] ?? 0)
    const isUsed = ifReadable(() => sampleLog(dir, partition, last, sample))
    isWhole &&= isUsed !== undefined
    if (isUsed === true) usedCount++
  }
  return isWhole ? 'read' : 'unreadable'
}

/** Returns whether the log has records. */
function sampleLog(dir: string, partition: number, last: number, sample: KeySample): boolean {
  const reader = new RecordReader(dir, { fs: diskFileSystem })
  if (reader.logEndOffset <= reader.logStartOffset) return false
  const pass = reader.read({ last })
  try {
    let bytes = 0
    for (let event; bytes < MAX_READ_BYTES && (event = pass.next()) !== undefined;) {
      if (event.kind !== 'batch') continue
      if (!sample.add(partition, event.batch)) break
      bytes += event.batch.sizeInBytes
    }
    return true
  } finally {
    pass.close()
  }
}
