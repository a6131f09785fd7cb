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
 * Whether a broker makes this change whenever it loads the partition, after a clean stop too: it removes files that were
 * deleted from the log, forgets leader epochs without a record yet and producers that were silent for a day, and removes
 * snapshots that are not above the log start, or that are below the log end and belong to no segment. It also lowers
 * a high watermark that lies beyond the log end.
 *
 * Kafka: LogLoader.load, ProducerStateManager.removeStraySnapshots, .truncateAndReload
 */
export function isRoutine(change: FileChange, context: RoutineContext): boolean {
  const { path, sizeBefore, sizeAfter } = change
  const name = basename(path)
  if (name.endsWith(SNAPSHOT_SUFFIX) && isStraySnapshot(path, context)) return true
  // A log of an old message format has no leader epochs, and gets an empty file for them.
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
  // Where recovery leaves nothing of a log, its epochs had records.
  return used.length > 0 || segmentsOf(context).areKept
}

function isStraySnapshot(path: string, context: RoutineContext): boolean {
  const offset = offsetOfFileName(basename(path))
  if (offset === undefined) return false
  const { bases, isBase } = segmentsOf(context)
  const isBelowEnd = offset < context.logEndOffset || offset < (bases.at(-1) ?? 0n)
  return offset <= context.logStartOffset || (!isBase(offset) && isBelowEnd)
}

/** A replay finds producers again that the broker had forgotten when it took the snapshot. */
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

/** The segments before a repair. They are listed once for all its changes. */
export const segmentsOf = weaklyMemoized(({ dir, before, after }: RoutineContext) => {
  const bases = segmentBases(before, dir)
  const all = new Set(bases)
  const logs = bases.map((base) => join(dir, logFileName(base)))
  return {
    bases,
    isBase: (offset: bigint): boolean => all.has(offset),
    /** Whether the repair leaves each in its size. */
    areKept: logs.every((log) => before.stat(log)?.size === (after.stat(log)?.size ?? 0)),
  }
})

export interface RoutineContext {
  /** The partition directory. */
  readonly dir: string
  /** The partition as it is. */
  readonly before: FileSystem
  /** The partition as it will be. */
  readonly after: FileSystem
  /** Afterwards. */
  readonly logStartOffset: bigint
  /** Afterwards. */
  readonly logEndOffset: bigint
  /** Milliseconds since 1970. */
  readonly now: bigint
}

/** Undefined if the file is damaged. */
export function epochsIn(fs: FileSystem, path: string): readonly EpochEntry[] | undefined {
  return ifIntact(() => LeaderEpochs.read(fs, path).entries)
}
