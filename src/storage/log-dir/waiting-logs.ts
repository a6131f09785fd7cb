/**
 * Lets a broker with many partitions start quickly. A log may wait to be opened until its first use
 * if a cheap look at its files shows that opening it will remove no record, and will be short. The
 * opening then runs in one step on the event loop, and the limits in this file keep that step to
 * some 20 ms.
 */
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
  partitionDirName,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
} from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { isIntact, type UnflushedLog } from '../opening/intact-log.ts'
import { checkSnapshotFile } from '../producers/snapshot.ts'
import type { IdentifiedPartition, TopicPartition } from './managed-log.ts'

/**
 * The size above which a time index was probably not trimmed, so that its segment would be
 * recovered.
 */
const MAX_TRIMMED_BYTES = 4 * 1024 * 1024
/** The most files in the directory of a waiting log. */
const MAX_FILES = 1200
/** The most bytes of producer snapshots that the opening may have to read. */
const MAX_SNAPSHOT_BYTES = 500_000
/** The most bytes of batches that the opening may have to walk because no index leads past them. */
const MAX_UNINDEXED_BYTES = 2_000_000

/** The largest `leader-epoch-checkpoint` of a waiting log. */
const MAX_EPOCH_BYTES = 40_000
/**
 * The log end up to which a closed log cannot have too many epochs, because each epoch has an
 * offset of its own.
 */
const FEW_OFFSETS = 4000n

/** The state in which the last stop has left a log. */
export interface LogStopState {
  readonly recoveryPoint: bigint
  /** The cache for the checksums that are checked. It is set only for a log that was not closed. */
  readonly verifiedLogs?: UnflushedLog['verifiedLogs']
}

/**
 * The logs of a log directory that wait to be opened until their first use, by `topic-partition`.
 * Opening any of them removes no record.
 */
export class WaitingLogs extends Map<string, IdentifiedPartition> {
  /**
   * Adds a log if opening it will remove no record, and will be short.
   * @returns false for a log that may have something to repair, or that takes long to open
   */
  accept(
    fs: FileSystem,
    dir: string,
    { topic, partition }: TopicPartition,
    stopState: LogStopState,
  ): boolean {
    const { recoveryPoint, verifiedLogs } = stopState
    const unflushed = verifiedLogs && { recoveryPoint, verifiedLogs }
    const name = partitionDirName(topic, partition)
    try {
      const names = fs.list(dir)
      if (names.length > MAX_FILES || name !== basename(dir) || !looksClosed(names)) return false
      if (snapshotBytes(fs, dir, names, unflushed?.recoveryPoint) > MAX_SNAPSHOT_BYTES) return false
      if (needsWalk(fs, dir, names, stopState) || hasManyEpochs(fs, dir, stopState)) return false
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

  /**
   * Returns the entries of a checkpoint for the waiting logs, which a new checkpoint must keep.
   * @param read reads the checkpoint, and is called only if any log waits
   */
  offsetsIn(read: () => ReadonlyMap<string, bigint>): Map<string, bigint> {
    if (this.size === 0) return new Map()
    return new Map([...read()].filter(([name]) => this.has(name)))
  }
}

function hasManyEpochs(
  fs: FileSystem,
  dir: string,
  { recoveryPoint, verifiedLogs }: LogStopState,
): boolean {
  if (verifiedLogs === undefined && recoveryPoint <= FEW_OFFSETS) return false
  return (fs.stat(pathIn(dir, LEADER_EPOCH_CHECKPOINT_NAME))?.size ?? 0) > MAX_EPOCH_BYTES
}

/**
 * Returns the size of the snapshots that an opening reads: the last one and, in a recovery, one for
 * each recovered segment.
 */
function snapshotBytes(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
  recoveryPoint: bigint | undefined,
): number {
  // Names of 20 digits sort like their offsets. A closed log has no `recoveryPoint` here, so only
  // its last snapshot counts.
  const point = offsetInFileName(recoveryPoint ?? MAX_INT64)
  const begins = (name: string): boolean => name.endsWith(LOG_SUFFIX) && name <= point + LOG_SUFFIX
  const first = recoveryPoint === undefined ? point : (names.findLast(begins) ?? '')
  return names
    .filter((name) => name.endsWith(SNAPSHOT_SUFFIX))
    .filter((name, i, all) => name >= first || i === all.length - 1)
    .reduce((sum, name) => sum + (fs.stat(`${dir}/${name}`)?.size ?? 0), 0)
}

/**
 * Whether an opening would have to read many batches because an index is empty or untrimmed.
 * @throws KafkatsError if the producer snapshot that the opening begins with cannot be read, which
 * also means such a walk
 */
function needsWalk(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
  { recoveryPoint, verifiedLogs }: LogStopState,
): boolean {
  const sizeOf = (name: string): number => fs.stat(pathIn(dir, name))?.size ?? 0
  const stems = names
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .map((name) => name.slice(0, -LOG_SUFFIX.length))
    .sort()
  const point = offsetInFileName(recoveryPoint)
  /** The name, without its suffix, of the snapshot that the opening begins with. */
  let stem: string | undefined
  // A closed log, which has no `verifiedLogs`, begins with the snapshot at its recovery point. Any
  // other begins with the snapshot of the segment that holds that point, unless that is the first
  // segment.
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

/**
 * Whether a partition directory has exactly the usual files of a log: no transaction index, no
 * lock, and nothing that was being removed or replaced.
 */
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
