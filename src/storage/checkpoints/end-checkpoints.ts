import { join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import type { FileSystem } from '../files/file-system.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import { checkpointedName, isCheckpointedFolder } from '../files/names.ts'
import {
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from './offset-checkpoint.ts'
import { rereadOffsetCheckpoint, setCheckpointedOffsets } from './parsed-checkpoints.ts'

/** The checkpoints that show how far a log has reached. */
export const END_CHECKPOINT_NAMES = [
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
] as const

/** The offset of a partition in a checkpoint. A missing or damaged file has none. */
export function findCheckpointed(fs: FileSystem, path: string, folder: string): bigint | undefined {
  if (!isCheckpointedFolder(folder) || !fs.exists(path)) return undefined
  return ifIntact(() => rereadOffsetCheckpoint(fs, path).get(checkpointedName(folder)))
}

/**
 * Lowers the high watermark and the recovery point of a partition before it is truncated. After a
 * kill, offsets beyond the log end would prove a loss. The caller has locked the log directory.
 */
export function lowerEndCheckpoints(
  fs: FileSystem,
  { root, folder }: { readonly root: string; readonly folder: string },
  endOffset: bigint,
): void {
  for (const name of END_CHECKPOINT_NAMES) {
    const path = join(root, name)
    if ((findCheckpointed(fs, path, folder) ?? 0n) <= endOffset) continue
    try {
      setCheckpointedOffsets(fs, path, new Map([[checkpointedName(folder), endOffset]]))
    } catch (error) {
      // A truncation must remain a way to free a full disk.
      if (!isOutOfSpace(error)) throw error
    }
  }
}

/** Whether {@link lowerEndCheckpoints} would change a file. */
export function isCheckpointedBeyond(
  fs: FileSystem,
  { root, folder }: { readonly root: string; readonly folder: string },
  endOffset: bigint,
): boolean {
  return END_CHECKPOINT_NAMES.some(
    (name) => (findCheckpointed(fs, join(root, name), folder) ?? 0n) > endOffset,
  )
}
