/**
 * Reads the checkpoints of a log directory, and maintains its clean marker, `.kafka_cleanshutdown`,
 * whose presence lets the next start skip recovery.
 */
import { join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  readOffsetCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
  writeOffsetCheckpoint,
} from '../checkpoints/offset-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { replaceFile } from '../files/file-operations.ts'
import { CLEAN_SHUTDOWN_NAME, isLogDir } from '../locks/log-dir-state.ts'

/**
 * Returns the offsets of one checkpoint of a log directory by `topic-partition`. A missing or
 * damaged file counts as empty, as it does for a broker. A failed read is thrown, because the
 * offsets may prove that records were lost.
 */
export function readLogDirCheckpoint(
  fs: FileSystem,
  logDir: string,
  name: string,
): Map<string, bigint> {
  const path = join(logDir, name)
  if (!fs.exists(path)) return new Map()
  return ifIntact(() => readOffsetCheckpoint(fs, path)) ?? new Map<string, bigint>()
}

/**
 * Removes the clean marker, so that the next opening recovers the logs after a crash. Call it on a
 * locked log directory, before the first change of a log.
 */
export function markOpen(fs: FileSystem, logDir: string): void {
  // A new directory gets an empty checkpoint. Writers of single partitions recognize a log
  // directory by its checkpoints, and only then respect its lock.
  if (!isLogDir(fs, logDir)) {
    writeOffsetCheckpoint(fs, join(logDir, RECOVERY_POINT_CHECKPOINT_NAME), new Map())
  }
  const marker = join(logDir, CLEAN_SHUTDOWN_NAME)
  if (!fs.exists(marker)) return
  fs.remove(marker)
  fs.syncDirectory(logDir)
}

/**
 * Writes the clean marker, so that the next opening need not recover the logs. Call it after their
 * last change.
 * @param brokerEpoch the broker's epoch, or −1 if it has not registered
 */
export function markClosed(fs: FileSystem, logDir: string, brokerEpoch = -1n): void {
  const marker = Buffer.from(`{"version":0,"brokerEpoch":${brokerEpoch}}`)
  replaceFile(fs, join(logDir, CLEAN_SHUTDOWN_NAME), marker)
}
