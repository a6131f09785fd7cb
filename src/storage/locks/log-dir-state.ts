/**
 * Recognizes a log directory, which is one entry of a broker's `log.dirs`, and reads what its
 * checkpoints record about a partition. A writer must respect the lock and the checkpoints of the
 * log directory that its partition is in.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import { checkpointedName, parsePartitionDir, PARTITION_METADATA_NAME } from '../files/names.ts'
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

/** The clean marker. Its existence in a log directory means that every log there was closed. */
export const CLEAN_SHUTDOWN_NAME = '.kafka_cleanshutdown'
/**
 * The lock file of a log directory. A broker holds an OS lock on it while it runs, and removes it
 * at an orderly stop.
 */
export const LOG_DIR_LOCK_NAME = '.lock'

const MARKS_OF_A_LOG_DIR = [
  META_PROPERTIES_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  CLEAN_SHUTDOWN_NAME,
]

/**
 * The offsets that a log directory records for one of its partitions. An offset is undefined if its
 * checkpoint has no line for the partition.
 */
export interface LogDirState {
  /** The absolute path of the log directory. */
  readonly logDir: string
  readonly recoveryPoint: bigint | undefined
  readonly logStartOffset: bigint | undefined
  readonly highWatermark: bigint | undefined
  /** Whether the clean marker exists, so that the broker has closed all logs. */
  readonly cleanShutdown: boolean
}

/** Whether a directory is an entry of a broker's `log.dirs`: it holds `meta.properties`, a checkpoint or a clean marker. */
export function isLogDir(fs: FileSystem, dir: string): boolean {
  return MARKS_OF_A_LOG_DIR.some((name) => fs.exists(join(dir, name)))
}

/**
 * Whether the lock and the checkpoints of a log directory apply to a directory in it. They do if it
 * is named like a partition, or has a topic id, as the renamed copy of a broker's partition does.
 * No broker opens a program's log with another name, so such a log behaves the same wherever it
 * lies.
 */
export function belongsToLogDir(fs: FileSystem, logDir: string, dirName: string): boolean {
  return (
    parsePartitionDir(dirName) !== undefined ||
    ifIntact(() => fs.exists(join(logDir, dirName, PARTITION_METADATA_NAME))) === true
  )
}

/**
 * Returns the log directory of a partition directory, or undefined if it belongs to none. The
 * partition directory need not exist.
 */
export function logDirOf(fs: FileSystem, partitionDir: string): string | undefined {
  const dir = resolve(partitionDir)
  const logDir = dirname(dir)
  return isLogDir(fs, logDir) && belongsToLogDir(fs, logDir, basename(dir)) ? logDir : undefined
}

/**
 * Reads what the log directory of a partition directory records about it, and changes nothing.
 * @returns undefined for a directory that is in no log directory
 * @throws CorruptCheckpointError for a checkpoint that cannot be read
 */
export function readLogDirState(
  fs: FileSystem,
  partitionDir: string,
  read: typeof rereadOffsetCheckpoint = rereadOffsetCheckpoint,
): LogDirState | undefined {
  const logDir = logDirOf(fs, partitionDir)
  if (logDir === undefined) return undefined
  const name = checkpointedName(basename(resolve(partitionDir)))
  const offsetIn = (checkpoint: string): bigint | undefined => {
    const path = join(logDir, checkpoint)
    return fs.exists(path) ? read(fs, path).get(name) : undefined
  }
  const hasStarts = !isBlankCheckpoint(fs, join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME))
  const state = {
    logDir,
    recoveryPoint: offsetIn(RECOVERY_POINT_CHECKPOINT_NAME),
    logStartOffset: hasStarts
      ? offsetIn(LOG_START_OFFSET_CHECKPOINT_NAME)
      : findStartInEpochs(fs, partitionDir),
    highWatermark: offsetIn(REPLICATION_OFFSET_CHECKPOINT_NAME),
    cleanShutdown: fs.exists(join(logDir, CLEAN_SHUTDOWN_NAME)),
  }
  // A dry run beside a running broker ignores the high watermark. That checkpoint lags by seconds,
  // and the broker will write a later one when it stops.
  return isDryRunBesideWriter(fs, partitionDir) ? { ...state, highWatermark: undefined } : state
}
