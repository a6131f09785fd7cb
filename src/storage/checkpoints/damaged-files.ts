/**
 * Finds out which of the small text files beside the segments cannot be read, and why: the offset
 * checkpoints of a log directory, and a partition's `leader-epoch-checkpoint` and
 * `partition.metadata`.
 */
import { CorruptCheckpointError, StorageIoError } from '../../base/errors.ts'
import { ifIntact, throwIfMachineFailure } from '../../base/machine-failure.ts'
import type { FileSystem } from '../files/file-system.ts'
import { LEADER_EPOCH_CHECKPOINT_NAME, PARTITION_METADATA_NAME } from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { LeaderEpochs } from './leader-epochs.ts'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from './offset-checkpoint.ts'
import { rereadOffsetCheckpoint } from './parsed-checkpoints.ts'
import { readPartitionMetadata } from './partition-metadata.ts'
import { readCheckpointBytes } from './text-checkpoint.ts'

/** A checkpoint or `partition.metadata` that cannot be read. */
export interface DamagedFile {
  readonly file: string
  readonly reason: string
  /**
   * Whether the contents are damaged, which `kafkats reindex` repairs. It is false if the read
   * itself has failed.
   */
  readonly isCorrupt: boolean
}

type Reader = (fs: FileSystem, path: string) => unknown

/** The files of a log directory that hold an offset for each partition. */
export const LOG_DIR_CHECKPOINTS = [
  RECOVERY_POINT_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  CLEANER_OFFSET_CHECKPOINT_NAME,
] as const

/**
 * Returns why a file cannot be read, whether its contents or the disk are at fault. Returns
 * undefined if the file is readable or missing.
 */
export function readFailureOf(fs: FileSystem, path: string, read: Reader): string | undefined {
  return failureOf(fs, path, read)?.message
}

/**
 * Returns why the contents of a file are damaged, or undefined if the file is intact or missing. It
 * is for callers that would rewrite the file, which does not help against a failed read.
 * @throws StorageIoError if the read fails, or the path is a directory
 */
export function corruptionOf(fs: FileSystem, path: string, read: Reader): string | undefined {
  const failure = failureOf(fs, path, read)
  if (failure instanceof StorageIoError) throw failure
  return failure?.message
}

function failureOf(
  fs: FileSystem,
  path: string,
  read: Reader,
): CorruptCheckpointError | StorageIoError | undefined {
  try {
    if (fs.exists(path)) read(fs, path)
    return undefined
  } catch (error) {
    throwIfMachineFailure(error)
    if (error instanceof CorruptCheckpointError || error instanceof StorageIoError) return error
    throw error
  }
}

/**
 * Returns the topic id in the `partition.metadata` of a partition directory, or undefined if that
 * file is missing or damaged. A failed read is thrown.
 */
export function topicIdIn(fs: FileSystem, dir: string): string | undefined {
  const path = pathIn(dir, PARTITION_METADATA_NAME)
  return ifIntact(() => (fs.exists(path) ? readPartitionMetadata(fs, path).topicId : undefined))
}

/**
 * The facts in a partition's `leader-epoch-checkpoint` and `partition.metadata`. A field is
 * undefined if its file is missing or unreadable.
 */
export interface SideFiles {
  readonly latestEpoch: number | undefined
  readonly topicId: string | undefined
  readonly damageOfFile: readonly DamagedFile[]
}

export function readSideFiles(fs: FileSystem, dir: string): SideFiles {
  let latestEpoch: number | undefined
  let topicId: string | undefined
  const damagedEpochs = damageOfFile(fs, pathIn(dir, LEADER_EPOCH_CHECKPOINT_NAME), (_, path) => {
    latestEpoch = LeaderEpochs.parse(readCheckpointBytes(fs, path), path).latestEpoch
  })
  const damagedMetadata = damageOfFile(fs, pathIn(dir, PARTITION_METADATA_NAME), (_, path) => {
    topicId = readPartitionMetadata(fs, path).topicId
  })
  return { latestEpoch, topicId, damageOfFile: [...damagedEpochs, ...damagedMetadata] }
}

/** Returns the files of {@link LOG_DIR_CHECKPOINTS} that exist and cannot be read. */
export function damagedLogDirFiles(fs: FileSystem, logDir: string): readonly DamagedFile[] {
  return LOG_DIR_CHECKPOINTS.flatMap((name) =>
    damageOfFile(fs, pathIn(logDir, name), rereadOffsetCheckpoint),
  )
}

function damageOfFile(fs: FileSystem, file: string, read: Reader): DamagedFile[] {
  const failure = failureOf(fs, file, read)
  if (failure === undefined) return []
  const isCorrupt = failure instanceof CorruptCheckpointError
  return [{ file, reason: failure.message, isCorrupt }]
}
