/**
 * Keeps a partition's checkpointed high watermark and recovery point from lying beyond its log end.
 * kafkats takes such an offset as proof that records were lost, so whoever shortens a log on
 * purpose lowers both first.
 */
import { join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import type { FileSystem } from '../files/file-system.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import { checkpointedName, isCheckpointedDir } from '../files/names.ts'
import {
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from './offset-checkpoint.ts'
import { rereadOffsetCheckpoint, setCheckpointedOffsets } from './parsed-checkpoints.ts'

/** The checkpoints whose offsets show that a log has reached at least that far. */
export const END_CHECKPOINT_NAMES = [
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
] as const

/**
 * Returns the offset of a partition in the checkpoint at `path`. Returns undefined if the partition
 * has no line, or the file is missing or damaged.
 */
export function findCheckpointed(
  fs: FileSystem,
  path: string,
  dirName: string,
): bigint | undefined {
  if (!isCheckpointedDir(dirName) || !fs.exists(path)) return undefined
  return ifIntact(() => rereadOffsetCheckpoint(fs, path).get(checkpointedName(dirName)))
}

/**
 * Lowers the checkpointed high watermark and recovery point of a partition to `endOffset`, before
 * the log is truncated. If the process were killed in the truncation, offsets beyond the log end
 * would look like proof of lost records. The caller has locked the log directory.
 */
export function lowerEndCheckpoints(
  fs: FileSystem,
  { logDir, dirName }: { readonly logDir: string; readonly dirName: string },
  endOffset: bigint,
): void {
  for (const name of END_CHECKPOINT_NAMES) {
    const path = join(logDir, name)
    if ((findCheckpointed(fs, path, dirName) ?? 0n) <= endOffset) continue
    try {
      setCheckpointedOffsets(fs, path, new Map([[checkpointedName(dirName), endOffset]]))
    } catch (error) {
      // A full disk is ignored, because a truncation must remain a way to free space.
      if (!isOutOfSpace(error)) throw error
    }
  }
}

/** Whether {@link lowerEndCheckpoints} would change a file. */
export function isCheckpointedBeyond(
  fs: FileSystem,
  { logDir, dirName }: { readonly logDir: string; readonly dirName: string },
  endOffset: bigint,
): boolean {
  return END_CHECKPOINT_NAMES.some(
    (name) => (findCheckpointed(fs, join(logDir, name), dirName) ?? 0n) > endOffset,
  )
}
