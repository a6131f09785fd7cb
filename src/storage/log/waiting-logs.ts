import { basename } from 'node:path'
import { MAX_INT64 } from '../../bytes/limits.ts'
import { KafkatsError } from '../../errors.ts'
import { readPartitionMetadata } from '../checkpoints/partition-metadata.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_SUFFIX,
  logFileName,
  OFFSET_INDEX_SUFFIX,
  offsetInFileName,
  PARTITION_METADATA_NAME,
  partitionFolderName,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
} from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { isIntact, type UnflushedLog } from '../opening/intact-log.ts'
import type { IdentifiedPartition, TopicPartition } from './managed-log.ts'

/** A log is opened in one step, which takes some 20 ms with so many. */
const MAX_FILES = 1200
/** And with so many bytes of producers. */
const MAX_SNAPSHOT_BYTES = 500_000
/** And with so many bytes of small batches that no index leads past. */
const MAX_UNINDEXED_BYTES = 2_000_000

/** Logs of a data root that lose nothing when they are opened, and wait for that; by `topic-partition`. */
export class WaitingLogs extends Map<string, IdentifiedPartition> {
  /**
   * Adds a log if opening it takes no record away.
   * @param unflushed of a log that was not closed: what its recovery begins with
   * @returns false for a log that may have something to repair, or that takes long to open
   */
  accept(
    fs: FileSystem,
    dir: string,
    { topic, partition }: TopicPartition,
    unflushed?: Omit<UnflushedLog, 'names'>,
  ): boolean {
    const name = partitionFolderName(topic, partition)
    try {
      const names = fs.list(dir)
      if (names.length > MAX_FILES || name !== basename(dir) || !looksClosed(names)) return false
      if (snapshotBytes(fs, dir, names, unflushed?.recoveryPoint) > MAX_SNAPSHOT_BYTES) return false
      if (unflushed === undefined && needsWalk(fs, dir, names)) return false
      if (unflushed !== undefined && lacksSnapshot(fs, dir, names, unflushed.recoveryPoint))
        return false
      if (unflushed !== undefined && !isIntact(fs, dir, { names, ...unflushed })) return false
      const { topicId } = readPartitionMetadata(fs, pathIn(dir, PARTITION_METADATA_NAME))
      this.set(name, { topic, partition, topicId })
      return true
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
      return false
    }
  }

  /** What a checkpoint has of these logs, which stays there. @param read is only called if there are any */
  offsetsIn(read: () => ReadonlyMap<string, bigint>): Map<string, bigint> {
    if (this.size === 0) return new Map()
    return new Map([...read()].filter(([name]) => this.has(name)))
  }
}

/** Of the snapshots that an opening reads: the last one, and with a recovery one for each segment. */
function snapshotBytes(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
  recoveryPoint = MAX_INT64,
): number {
  const firstStem = offsetInFileName(recoveryPoint)
  return names
    .filter((name) => name.endsWith(SNAPSHOT_SUFFIX))
    .filter((name, i, all) => name >= firstStem || i === all.length - 1)
    .reduce((sum, name) => sum + (fs.stat(`${dir}/${name}`)?.size ?? 0), 0)
}

/** Whether the snapshot that recovery begins with is missing or empty: the segments before it are replayed then, however long they are. */
function lacksSnapshot(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
  recoveryPoint: bigint,
): boolean {
  const lastName = logFileName(recoveryPoint)
  const logs = names.filter((name) => name.endsWith(LOG_SUFFIX) && name <= lastName).sort()
  const stem = logs.slice(1).at(-1)?.slice(0, -LOG_SUFFIX.length)
  return stem !== undefined && (fs.stat(pathIn(dir, stem + SNAPSHOT_SUFFIX))?.size ?? 0) === 0
}

/** Whether a log that was closed has lost what its last snapshot or its last offset index held: batches are read in their place. */
function needsWalk(fs: FileSystem, dir: string, names: readonly string[]): boolean {
  const sizeOfLast = (suffix: string): number | undefined => {
    const name = names.findLast((each) => each.endsWith(suffix))
    return name === undefined ? undefined : fs.stat(pathIn(dir, name))?.size
  }
  if (sizeOfLast(SNAPSHOT_SUFFIX) === 0) return true
  return (
    (sizeOfLast(LOG_SUFFIX) ?? 0) > MAX_UNINDEXED_BYTES && sizeOfLast(OFFSET_INDEX_SUFFIX) === 0
  )
}

const STEM = /^\d{20}$/
const LAST_STEM = offsetInFileName(MAX_INT64)

/** Whether a partition folder has just the files of a log without aborted transactions, of which nothing was being removed. */
function looksClosed(names: readonly string[]): boolean {
  const all = new Set(names)
  if (!all.delete(LEADER_EPOCH_CHECKPOINT_NAME) || !all.delete(PARTITION_METADATA_NAME))
    return false
  let segments = 0
  let indexes = 0
  for (const name of all) {
    const stem = name.slice(0, LAST_STEM.length)
    if (!STEM.test(stem) || stem > LAST_STEM) return false
    switch (name.slice(LAST_STEM.length)) {
      case LOG_SUFFIX:
        segments++
        if (!all.has(stem + OFFSET_INDEX_SUFFIX) || !all.has(stem + TIME_INDEX_SUFFIX)) return false
        break
      case OFFSET_INDEX_SUFFIX:
      case TIME_INDEX_SUFFIX:
        indexes++
        break
      case SNAPSHOT_SUFFIX:
        break
      default:
        return false
    }
  }
  return segments > 0 && indexes === 2 * segments
}
