import { basename, dirname, join, resolve } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import { checkpointedName, parsePartitionFolder, PARTITION_METADATA_NAME } from '../files/names.ts'
import type { FileSystem } from '../files/file-system.ts'
import { META_PROPERTIES_NAME } from '../checkpoints/meta-properties.ts'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from '../checkpoints/offset-checkpoint.ts'
import { rereadOffsetCheckpoint } from '../checkpoints/parsed-checkpoints.ts'
import { findStartInEpochs, isBlankCheckpoint } from '../checkpoints/salvaged-starts.ts'
import { isDryRunBesideWriter } from './dry-run-locks.ts'

/** Its existence in a log directory means that every log there was closed. */
export const CLEAN_SHUTDOWN_NAME = '.kafka_cleanshutdown'
/** A broker holds an OS lock on it while it runs, and removes it when it stops orderly. */
export const ROOT_LOCK_NAME = '.lock'

const MARKS_OF_A_ROOT = [
  META_PROPERTIES_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  CLEAN_SHUTDOWN_NAME,
]

/** What a log directory records about one of its partitions; undefined if it records nothing. */
export interface RootState {
  /** The log directory, absolute. */
  readonly root: string
  readonly recoveryPoint: bigint | undefined
  readonly logStartOffset: bigint | undefined
  readonly highWatermark: bigint | undefined
  /** The broker closed all logs. */
  readonly cleanShutdown: boolean
}

/** Whether a directory is an entry of a broker's `log.dirs`: it holds `meta.properties`, a checkpoint or a clean marker. */
export function isDataRoot(fs: FileSystem, dir: string): boolean {
  return MARKS_OF_A_ROOT.some((name) => fs.exists(join(dir, name)))
}

/**
 * Whether the lock and the checkpoints of a log directory apply to a directory in it. No broker opens a program's log with a free
 * name, so that is the same log wherever it lies. The renamed copy of a broker's partition has a topic id.
 */
export function belongsToRoot(fs: FileSystem, root: string, folder: string): boolean {
  return (
    parsePartitionFolder(folder) !== undefined ||
    ifIntact(() => fs.exists(join(root, folder, PARTITION_METADATA_NAME))) === true
  )
}

/** The log directory of a partition directory, which need not exist; undefined for a directory that belongs to none. */
export function dataRootOf(fs: FileSystem, partitionDir: string): string | undefined {
  const dir = resolve(partitionDir)
  const root = dirname(dir)
  return isDataRoot(fs, root) && belongsToRoot(fs, root, basename(dir)) ? root : undefined
}

/**
 * Reads what the log directory of a partition directory knows about it; changes nothing.
 * @returns undefined for a directory that is in no log directory
 * @throws CorruptCheckpointError for a checkpoint that cannot be read
 */
export function readRootState(
  fs: FileSystem,
  partitionDir: string,
  read: typeof rereadOffsetCheckpoint = rereadOffsetCheckpoint,
): RootState | undefined {
  const root = dataRootOf(fs, partitionDir)
  if (root === undefined) return undefined
  const name = checkpointedName(basename(resolve(partitionDir)))
  const offsetIn = (checkpoint: string): bigint | undefined => {
    const path = join(root, checkpoint)
    return fs.exists(path) ? read(fs, path).get(name) : undefined
  }
  const hasStarts = !isBlankCheckpoint(fs, join(root, LOG_START_OFFSET_CHECKPOINT_NAME))
  const state = {
    root,
    recoveryPoint: offsetIn(RECOVERY_POINT_CHECKPOINT_NAME),
    logStartOffset: hasStarts
      ? offsetIn(LOG_START_OFFSET_CHECKPOINT_NAME)
      : findStartInEpochs(fs, partitionDir),
    highWatermark: offsetIn(REPLICATION_OFFSET_CHECKPOINT_NAME),
    cleanShutdown: fs.exists(join(root, CLEAN_SHUTDOWN_NAME)),
  }
  // A running broker's checkpoint lags by seconds, and it will write a later one when it stops.
  return isDryRunBesideWriter(fs, partitionDir) ? { ...state, highWatermark: undefined } : state
}
