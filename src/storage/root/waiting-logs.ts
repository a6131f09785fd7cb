import { basename } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { KafkatsError } from '../../base/errors.ts'
import { readPartitionMetadata } from '../checkpoints/partition-metadata.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  offsetInFileName,
  offsetsOfFiles,
  PARTITION_METADATA_NAME,
  partitionFolderName,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
} from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { isIntact, type UnflushedLog } from '../opening/intact-log.ts'
import { checkSnapshotFile } from '../producers/snapshot.ts'
import type { IdentifiedPartition, TopicPartition } from './managed-log.ts'

/** A larger time index was probably not trimmed, and its segment is recovered. */
const MAX_TRIMMED_BYTES = 4 * 1024 * 1024
/** A log is opened in one step, which takes some 20 ms with so many. */
const MAX_FILES = 1200
/** And with so many bytes of producers. */
const MAX_SNAPSHOT_BYTES = 500_000
/** And with so many bytes of small batches that no index leads past. */
const MAX_UNINDEXED_BYTES = 2_000_000

/** And with so many bytes of leader epochs, of which each has an offset of its own. */
const MAX_EPOCH_BYTES = 40_000
const FEW_OFFSETS = 4000n

/** How the last stop left a log. */
export interface LeftLog {
  readonly recoveryPoint: bigint
  /** Only of a log that was not closed. */
  readonly verifiedLogs?: UnflushedLog['verifiedLogs']
}

/** Logs of a log directory that lose nothing when they are opened, and wait for that; by `topic-partition`. */
export class WaitingLogs extends Map<string, IdentifiedPartition> {
  /**
   * Adds a log if opening it takes no record away.
   * @returns false for a log that may have something to repair, or that takes long to open
   */
  accept(
    fs: FileSystem,
    dir: string,
    { topic, partition }: TopicPartition,
    left: LeftLog,
  ): boolean {
    const { recoveryPoint, verifiedLogs } = left
    const unflushed = verifiedLogs && { recoveryPoint, verifiedLogs }
    const name = partitionFolderName(topic, partition)
    try {
      const names = fs.list(dir)
      if (names.length > MAX_FILES || name !== basename(dir) || !looksClosed(names)) return false
      if (snapshotBytes(fs, dir, names, unflushed?.recoveryPoint) > MAX_SNAPSHOT_BYTES) return false
      if (needsWalk(fs, dir, names, left) || hasManyEpochs(fs, dir, left)) return false
      // A closed log with a snapshot beyond its recovery point has lost its end.
      const losesNothing =
        unflushed === undefined
          ? offsetsOfFiles(names, SNAPSHOT_SUFFIX).every((offset) => offset <= recoveryPoint)
          : isIntact(fs, dir, { names, ...unflushed })
      if (!losesNothing) return false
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

function hasManyEpochs(
  fs: FileSystem,
  dir: string,
  { recoveryPoint, verifiedLogs }: LeftLog,
): boolean {
  if (verifiedLogs === undefined && recoveryPoint <= FEW_OFFSETS) return false
  return (fs.stat(pathIn(dir, LEADER_EPOCH_CHECKPOINT_NAME))?.size ?? 0) > MAX_EPOCH_BYTES
}

/** Of the snapshots that an opening reads: the last one, and with a recovery one for each segment. */
function snapshotBytes(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
  recoveryPoint: bigint | undefined,
): number {
  const point = offsetInFileName(recoveryPoint ?? MAX_INT64)
  const begins = (name: string): boolean => name.endsWith(LOG_SUFFIX) && name <= point + LOG_SUFFIX
  const first = recoveryPoint === undefined ? point : (names.findLast(begins) ?? '')
  return names
    .filter((name) => name.endsWith(SNAPSHOT_SUFFIX))
    .filter((name, i, all) => name >= first || i === all.length - 1)
    .reduce((sum, name) => sum + (fs.stat(`${dir}/${name}`)?.size ?? 0), 0)
}

/**
 * Whether an opening would read many batches in the place of an index or a snapshot of the producers that is lost.
 * @throws KafkatsError if that snapshot cannot be read
 */
function needsWalk(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
  { recoveryPoint, verifiedLogs }: LeftLog,
): boolean {
  const sizeOf = (name: string): number => fs.stat(pathIn(dir, name))?.size ?? 0
  const stems = names
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .map((name) => name.slice(0, -LOG_SUFFIX.length))
    .sort()
  const point = offsetInFileName(recoveryPoint)
  /** Of the snapshot that the opening begins with. */
  let stem: string | undefined
  if (verifiedLogs === undefined) {
    const [last = ''] = stems.slice(-1)
    const isLong = sizeOf(last + LOG_SUFFIX) > MAX_UNINDEXED_BYTES
    if (isLong && sizeOf(last + OFFSET_INDEX_SUFFIX) === 0) return true
    if (isLong && sizeOf(last + TIME_INDEX_SUFFIX) > MAX_TRIMMED_BYTES) return true
    // A log that was closed without any snapshot has no producers.
    if ((isLong || stems.length > 1) && names.some((name) => name.endsWith(SNAPSHOT_SUFFIX)))
      stem = point
  } else stem = stems.slice(1).findLast((each) => each <= point)
  if (stem !== undefined) checkSnapshotFile(fs, pathIn(dir, stem + SNAPSHOT_SUFFIX))
  return false
}

const STEM = /^\d{20}$/
const LAST_STEM = offsetInFileName(MAX_INT64)

/** Whether a partition directory has just the files of a log without aborted transactions, of which nothing was being removed. */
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
