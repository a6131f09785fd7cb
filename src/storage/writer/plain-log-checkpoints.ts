/**
 * Keeps the stored offsets right when a program that uses the library deletes records from a plain
 * `Log`, or truncates it. Such a `Log` has no `LogManager` and does not hold the lock of its log
 * directory, so these functions take that lock for a moment.
 */
import { basename, join, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { CheckpointedLog } from '../checkpoints/checkpointed-log.ts'
import { readConfirmedOffsets } from '../checkpoints/confirmed-offsets.ts'
import { isCheckpointedBeyond, lowerEndCheckpoints } from '../checkpoints/end-checkpoints.ts'
import { LOG_START_OFFSET_CHECKPOINT_NAME } from '../checkpoints/offset-checkpoint.ts'
import {
  type OffsetUpdate,
  OwnCheckpointOffsets,
  readStoredStart,
  updateCheckpoint,
} from '../checkpoints/stored-offsets.ts'
import type { FileSystem } from '../files/file-system.ts'
import { checkpointedName, isCheckpointedDir } from '../files/names.ts'
import { logDirOf } from '../locks/log-dir-state.ts'
import { LogDirSession } from './log-dir-session.ts'

/**
 * Stores the log start where `readStoredStart` finds it.
 * @throws PartitionLockedError if the start changes, and a broker or another writer has the log
 * directory
 */
export function updateLogStart(log: CheckpointedLog, next: OffsetUpdate): void {
  const { fs, dir } = log
  const before = readStoredStart(fs, dir)
  const logStartOffset = next(before)
  if (logStartOffset === before) return
  const logDir = logDirOf(fs, dir)
  if (logDir === undefined) {
    new OwnCheckpointOffsets(log, readConfirmedOffsets(fs, dir)).write({ logStartOffset })
    return
  }
  if (!isCheckpointedDir(basename(resolve(dir)))) {
    throw new InvalidArgumentError(`the log directory ${logDir} stores no log start for ${dir}`, {
      file: dir,
      hint: 'move the partition out of the log directory',
    })
  }
  const session = LogDirSession.begin(fs, logDir, {})
  try {
    const path = join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME)
    updateCheckpoint(fs, path, checkpointedName(basename(resolve(dir))), next)
  } finally {
    session.end()
  }
}

/**
 * Lowers the checkpointed high watermark and recovery point of a partition to `endOffset`, because
 * higher ones would look like proof of lost records.
 * @throws PartitionLockedError if a checkpoint changes, and a broker or another writer has the log
 * directory
 */
export function lowerStoredEnd(fs: FileSystem, dir: string, endOffset: bigint): void {
  const logDir = logDirOf(fs, dir)
  const dirName = basename(resolve(dir))
  if (logDir === undefined || !isCheckpointedBeyond(fs, { logDir, dirName }, endOffset)) return
  const session = LogDirSession.begin(fs, logDir, {})
  try {
    lowerEndCheckpoints(fs, { logDir, dirName }, endOffset)
  } finally {
    session.end()
  }
}
