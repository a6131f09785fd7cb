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
  PartitionOffsets,
  readStoredStart,
  updateCheckpoint,
} from '../checkpoints/stored-offsets.ts'
import type { FileSystem } from '../files/file-system.ts'
import { checkpointedName, isCheckpointedFolder } from '../files/names.ts'
import { dataRootOf } from '../locks/data-root.ts'
import { RootSession } from './root-session.ts'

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
  const root = dataRootOf(fs, dir)
  if (root === undefined) {
    new PartitionOffsets(log, readConfirmedOffsets(fs, dir)).write({ logStartOffset })
    return
  }
  if (!isCheckpointedFolder(basename(resolve(dir)))) {
    throw new InvalidArgumentError(`the log directory ${root} stores no log start for ${dir}`, {
      file: dir,
      hint: 'move the partition out of the log directory',
    })
  }
  const session = RootSession.begin(fs, root, {})
  try {
    const path = join(root, LOG_START_OFFSET_CHECKPOINT_NAME)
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
  const root = dataRootOf(fs, dir)
  const folder = basename(resolve(dir))
  if (root === undefined || !isCheckpointedBeyond(fs, { root, folder }, endOffset)) return
  const session = RootSession.begin(fs, root, {})
  try {
    lowerEndCheckpoints(fs, { root, folder }, endOffset)
  } finally {
    session.end()
  }
}
