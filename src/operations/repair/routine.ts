import { basename, dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { isDataError } from '../../base/machine-failure.ts'
import {
  DEFAULT_PRODUCER_ID_EXPIRATION_MS,
  DELETED_SUFFIX,
  type EpochEntry,
  type FileChange,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  LOG_SUFFIX,
  offsetOfFileName,
  readSnapshotFile,
  SNAPSHOT_SUFFIX,
} from '../../storage/index.ts'

/**
 * Whether a broker makes this change whenever it loads the partition, after a clean stop too: it removes files that were
 * deleted from the log, forgets leader epochs without a record yet and producers that were silent for a day, and removes
 * snapshots that are not above the log start, or that are below the log end and belong to no segment.
 *
 * Kafka: LogLoader.load, ProducerStateManager.removeStraySnapshots, .truncateAndReload
 */
export function isRoutine(change: FileChange, context: RoutineContext): boolean {
  const { path, sizeBefore, sizeAfter } = change
  const name = basename(path)
  if (name.endsWith(SNAPSHOT_SUFFIX) && isStraySnapshot(path, context)) return true
  // A log of an old message format has no leader epochs, and gets an empty file for them.
  if (sizeBefore === undefined) return name === LEADER_EPOCH_CHECKPOINT_NAME && sizeAfter === 0
  if (name.endsWith(DELETED_SUFFIX)) return sizeAfter === undefined
  if (name === LEADER_EPOCH_CHECKPOINT_NAME) {
    return sizeAfter !== undefined && losesUnusedEpochs(path, context)
  }
  if (!name.endsWith(SNAPSHOT_SUFFIX)) return false
  return sizeAfter !== undefined && losesExpiredProducers(path, context)
}

function losesUnusedEpochs(path: string, { before, after, logEndOffset }: RoutineContext): boolean {
  const used = epochsIn(before, path)?.filter(({ startOffset }) => startOffset < logEndOffset)
  if (used === undefined || !isDeepStrictEqual(used, epochsIn(after, path) ?? [])) return false
  // Where recovery leaves nothing of a log, its epochs had records.
  const isKept = (log: string): boolean => before.stat(log)?.size === (after.stat(log)?.size ?? 0)
  return used.length > 0 || logsBeside(before, path).every(isKept)
}

function isStraySnapshot(
  path: string,
  { before, logStartOffset, logEndOffset }: RoutineContext,
): boolean {
  const offset = offsetOfFileName(basename(path))
  if (offset === undefined) return false
  const bases = logsBeside(before, path).flatMap((log) => offsetOfFileName(basename(log)) ?? [])
  const isBelowEnd = offset < logEndOffset || bases.some((base) => base > offset)
  return offset <= logStartOffset || (!bases.includes(offset) && isBelowEnd)
}

/** Whether all others are as before. */
function losesExpiredProducers(path: string, { before, after, now }: RoutineContext): boolean {
  const left = readable(() => readSnapshotFile(after, path))
  const ids = new Set(left?.map(({ producerId }) => producerId))
  const kept = readable(() => readSnapshotFile(before, path))?.filter(
    ({ producerId, currentTxnFirstOffset, timestamp }) =>
      ids.has(producerId) ||
      currentTxnFirstOffset >= 0n ||
      now - timestamp < DEFAULT_PRODUCER_ID_EXPIRATION_MS,
  )
  return kept !== undefined && isDeepStrictEqual(kept, left)
}

function logsBeside(fs: FileSystem, path: string): string[] {
  const dir = dirname(path)
  return fs.list(dir).flatMap((name) => (name.endsWith(LOG_SUFFIX) ? join(dir, name) : []))
}

export interface RoutineContext {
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

function epochsIn(fs: FileSystem, path: string): readonly EpochEntry[] | undefined {
  return readable(() => LeaderEpochs.read(fs, path).entries)
}

/** Undefined if the file cannot be read. */
function readable<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (isDataError(error)) return undefined
    throw error
  }
}
