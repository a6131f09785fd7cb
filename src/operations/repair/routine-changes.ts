/**
 * Recognizes routine changes: the cleanup that a broker does to a healthy partition at every start.
 * A repair makes the same changes when it opens the log, but they are no sign of damage, so they
 * need no backup and do not make a dry run of `recover` fail.
 */
import { basename, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { weaklyMemoized } from '../../base/collections/memoized.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  DEFAULT_PRODUCER_ID_EXPIRATION_MS,
  DELETED_SUFFIX,
  type EpochEntry,
  type FileChange,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  logFileName,
  offsetOfFileName,
  readSnapshotFile,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  segmentBases,
  SNAPSHOT_SUFFIX,
} from '../../storage/index.ts'

/**
 * Whether a broker makes this change whenever it loads the partition, even after a clean shutdown.
 * A broker then does these things:
 *
 * - It removes the `.deleted` files.
 * - It drops the leader epochs that have no record yet, and the producers that have been silent for
 *   a day.
 * - It removes the snapshots that are not above the log start, or that are below the log end and
 *   belong to no segment.
 * - It lowers a high watermark that lies beyond the log end.
 *
 * Kafka: LogLoader.load, ProducerStateManager.removeStraySnapshots, .truncateAndReload
 */
export function isRoutine(change: FileChange, context: RoutineContext): boolean {
  const { path, sizeBefore, sizeAfter } = change
  const name = basename(path)
  if (name.endsWith(SNAPSHOT_SUFFIX) && isStraySnapshot(path, context)) return true
  // A log in an old message format has no leader epochs, and gets an empty file for them.
  if (sizeBefore === undefined) return name === LEADER_EPOCH_CHECKPOINT_NAME && sizeAfter === 0
  if (name === REPLICATION_OFFSET_CHECKPOINT_NAME) return true
  if (name.endsWith(DELETED_SUFFIX)) return sizeAfter === undefined
  if (name === LEADER_EPOCH_CHECKPOINT_NAME) {
    return sizeAfter !== undefined && losesUnusedEpochs(path, context)
  }
  if (!name.endsWith(SNAPSHOT_SUFFIX)) return false
  return sizeAfter !== undefined && differsInExpiredProducers(path, context)
}

function losesUnusedEpochs(path: string, context: RoutineContext): boolean {
  const { before, after, logEndOffset } = context
  const used = epochsIn(before, path)?.filter(({ startOffset }) => startOffset < logEndOffset)
  if (used === undefined || !isDeepStrictEqual(used, epochsIn(after, path) ?? [])) return false
  // If no epoch is left because recovery has emptied the log, the dropped epochs did have records.
  return used.length > 0 || segmentsBeforeRepair(context).areKept
}

function isStraySnapshot(path: string, context: RoutineContext): boolean {
  const offset = offsetOfFileName(basename(path))
  if (offset === undefined) return false
  const { bases, isBase } = segmentsBeforeRepair(context)
  const isBelowEnd = offset < context.logEndOffset || offset < (bases.at(-1) ?? 0n)
  return offset <= context.logStartOffset || (!isBase(offset) && isBelowEnd)
}

/**
 * Whether the old and the rebuilt snapshot differ only in expired producers. Replaying the log
 * finds producers that the broker had already forgotten when it took the snapshot.
 */
function differsInExpiredProducers(path: string, { before, after, now }: RoutineContext): boolean {
  const [old, rebuilt] = [before, after].map((fs) =>
    ifIntact(() => readSnapshotFile(fs, path))
      ?.filter(
        ({ currentTxnFirstOffset, timestamp }) =>
          currentTxnFirstOffset >= 0n || now - timestamp < DEFAULT_PRODUCER_ID_EXPIRATION_MS,
      )
      .sort((a, b) => Number(a.producerId - b.producerId)),
  )
  return old !== undefined && isDeepStrictEqual(old, rebuilt)
}

/**
 * Describes the segments as they are before a repair. The directory is listed once for all changes
 * of the repair.
 */
export const segmentsBeforeRepair = weaklyMemoized(({ dir, before, after }: RoutineContext) => {
  const bases = segmentBases(before, dir)
  const all = new Set(bases)
  const logs = bases.map((base) => join(dir, logFileName(base)))
  return {
    bases,
    isBase: (offset: bigint): boolean => all.has(offset),
    /** Whether the repair leaves every segment at its size. */
    areKept: logs.every((log) => before.stat(log)?.size === (after.stat(log)?.size ?? 0)),
  }
})

/** The facts about one repair that are needed to classify its changes. */
export interface RoutineContext {
  /** The partition directory. */
  readonly dir: string
  /** The files as they are before the repair. */
  readonly before: FileSystem
  /** The files as they will be after the repair. */
  readonly after: FileSystem
  /** The log start offset after the repair. */
  readonly logStartOffset: bigint
  /** The log end offset after the repair. */
  readonly logEndOffset: bigint
  /** The current time, in milliseconds since 1970. */
  readonly now: bigint
}

/** Reads a `leader-epoch-checkpoint`. Returns undefined if the file is damaged. */
export function epochsIn(fs: FileSystem, path: string): readonly EpochEntry[] | undefined {
  return ifIntact(() => LeaderEpochs.read(fs, path).entries)
}
