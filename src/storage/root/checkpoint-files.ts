import { join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  readOffsetCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
  writeOffsetCheckpoint,
} from '../checkpoints/offset-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { replaceFile } from '../files/file-operations.ts'
import { CLEAN_SHUTDOWN_NAME, isDataRoot } from '../locks/data-root.ts'

/** A missing or damaged checkpoint counts as empty, as for a broker. A failed read is thrown, because the offsets may prove a loss. */
export function readRootCheckpoint(
  fs: FileSystem,
  root: string,
  name: string,
): Map<string, bigint> {
  const path = join(root, name)
  if (!fs.exists(path)) return new Map()
  return ifIntact(() => readOffsetCheckpoint(fs, path)) ?? new Map<string, bigint>()
}

/** Before the first change of a log in a locked root: a crash from here on must be one for the next opening. */
export function markOpen(fs: FileSystem, root: string): void {
  // Writers of single partitions know a log directory by its checkpoints, and then respect its lock.
  if (!isDataRoot(fs, root)) {
    writeOffsetCheckpoint(fs, join(root, RECOVERY_POINT_CHECKPOINT_NAME), new Map())
  }
  const marker = join(root, CLEAN_SHUTDOWN_NAME)
  if (!fs.exists(marker)) return
  fs.remove(marker)
  fs.syncDirectory(root)
}

/**
 * After the last change of the logs: the next opening need not recover them.
 * @param brokerEpoch −1 if none was registered
 */
export function markClosed(fs: FileSystem, root: string, brokerEpoch = -1n): void {
  const marker = Buffer.from(`{"version":0,"brokerEpoch":${brokerEpoch}}`)
  replaceFile(fs, join(root, CLEAN_SHUTDOWN_NAME), marker)
}
