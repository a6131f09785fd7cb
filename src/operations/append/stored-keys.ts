import { join } from 'node:path'
import { isDataError } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { RecordReader } from '../../sources/read/record-reader.ts'
import { diskFileSystem, holdsSegments, partitionFolderName } from '../../storage/index.ts'
import { type LogEnd, SAMPLED_PARTITIONS } from './key-sample.ts'
import type { KeySearch, KeySearchEnd } from './partition-chooser.ts'
import { logPlace } from '../../sources/locate/log-place.ts'

/** No more of a partition is read for its keys. */
const MAX_READ_BYTES = 8 * 1024 * 1024

/** Samples the partitions of a topic that are in a directory. It locks nothing, and passes over damage. */
export function sampleStoredKeys(root: string, search: KeySearch): KeySearchEnd {
  const { topic, partitions, sample, appended } = search
  let usedCount = 0
  let outcome: KeySearchEnd = 'read'
  /** Returns whether the partition has records. */
  const look = (partition: number, end: LogEnd): boolean => {
    const dir = join(root, partitionFolderName(topic, partition))
    if (!diskFileSystem.exists(dir) || !holdsSegments(diskFileSystem, dir)) return false
    const last = sample.recordsPerPartition + (appended[partition] ?? 0)
    const add = (batch: Batch): boolean => sample.add(partition, end, batch)
    try {
      return sampleLog(dir, end === 'last' ? { last } : {}, add)
    } catch (error) {
      if (!isDataError(error)) throw error
      outcome = error
      return false
    }
  }
  for (let partition = 0; partition < partitions && usedCount < SAMPLED_PARTITIONS; partition++)
    usedCount += Number(look(partition, 'last'))
  if (usedCount > 0 && sample.needsFirstKeys)
    for (let partition = partitions - 1; partition >= 0; partition--)
      if (look(partition, 'first')) break
  return outcome
}

/** Returns whether the log has records. */
function sampleLog(
  dir: string,
  selection: { readonly last?: number },
  add: (batch: Batch) => boolean,
): boolean {
  const reader = new RecordReader(logPlace({ fs: diskFileSystem, dir }))
  if (reader.logEndOffset <= reader.logStartOffset) return false
  const pass = reader.read(selection)
  try {
    let bytes = 0
    for (let event; bytes < MAX_READ_BYTES && (event = pass.next()) !== undefined;) {
      if (event.kind !== 'batch') continue
      if (!add(event.batch)) break
      bytes += event.batch.sizeInBytes
    }
    return true
  } finally {
    pass.close()
  }
}
