/**
 * Samples the keys of a topic in a log directory, so that an append can put new keys where the
 * topic has them (operations/append/partition-chooser.ts).
 */
import { join } from 'node:path'
import { isDataError } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { ListingReader } from '../../read/partition/listing-reader.ts'
import { diskFileSystem, holdsSegments, partitionDirName } from '../../storage/index.ts'
import { type SampledEnd, SAMPLED_PARTITIONS } from './key-sample.ts'
import type { KeySearch, KeySearchEnd } from './partition-chooser.ts'
import { logPlace } from '../../sources/locate/log-place.ts'

/** The largest number of bytes that are read from one end of a partition. */
const MAX_READ_BYTES = 8 * 1024 * 1024

/**
 * Adds the last batches of the topic's partitions to `search.sample`, and if necessary the first
 * batches of its highest partition. It takes no lock, and skips damaged batches.
 * @returns `read`, or the error of a partition whose data could not be read
 */
export function sampleStoredKeys(logDir: string, search: KeySearch): KeySearchEnd {
  const { topic, partitions, sample, appended } = search
  let usedCount = 0
  let outcome: KeySearchEnd = 'read'
  /** Samples one end of a partition, and returns whether the partition has records. */
  const samplePartition = (partition: number, end: SampledEnd): boolean => {
    const dir = join(logDir, partitionDirName(topic, partition))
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
    usedCount += Number(samplePartition(partition, 'last'))
  if (usedCount > 0 && sample.needsFirstKeys)
    for (let partition = partitions - 1; partition >= 0; partition--)
      if (samplePartition(partition, 'first')) break
  return outcome
}

/**
 * Passes the selected batches of a log to `add`, until that returns false. Returns whether the log
 * has records.
 */
function sampleLog(
  dir: string,
  selection: { readonly last?: number },
  add: (batch: Batch) => boolean,
): boolean {
  const reader = new ListingReader(logPlace({ fs: diskFileSystem, dir }))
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
