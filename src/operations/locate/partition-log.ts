import { NotAPartitionError } from '../../errors.ts'
import {
  currentMounts,
  diskFileSystem,
  type FileSystem,
  Log,
  parseFileName,
} from '../../storage/index.ts'
import {
  currentPartitions,
  needLog,
  resolvePath,
  rootStateOf,
  type PartitionPath,
} from './resolve-path.ts'
import { remoteOffsetsOf } from '../../internal-topics/placement/tiering.ts'

/**
 * The partitions with a log that paths refer to: themselves, that of a file, or all in a log directory.
 *
 * Throws NotAPartitionError for a path that is none of them, and for a partition without a log that is named by itself.
 */
export function partitionsOf(
  paths: readonly string[],
  fs: FileSystem = diskFileSystem,
): readonly PartitionPath[] {
  return paths.flatMap((path) => {
    const found = resolvePath(path, fs)
    switch (found.kind) {
      case 'partition':
        return [needLog(found)]
      case 'file':
        if (parseFileName(found.name) !== undefined) return [needLog(found.partition)]
        throw new NotAPartitionError(`${path} is not a file of a partition`, {
          file: path,
          hint: 'name the partition directory',
        })
      case 'data-root':
        return currentPartitions(found).filter(({ hasLog }) => hasLog)
    }
  })
}

/**
 * Opens a partition read-only, with the log start and the high watermark of its log directory, and with all producers, however
 * old. With tiered storage the log start may lie below the first segment. Close it.
 */
export function openToInspect(partition: PartitionPath, fs: FileSystem = diskFileSystem): Log {
  const state = rootStateOf(partition, fs)
  const log = Log.open(partition.dir, {
    fs,
    readOnly: true,
    logStartOffset:
      state?.logStartOffset ?? currentMounts()?.remotePartOf(partition.dir)?.logStartOffset,
    isTiered: remoteOffsetsOf(partition.node, partition.dir) !== undefined,
    highWatermark: 'manual',
    // Expiry depends on the clock, and would drop every producer of a log that is a day old.
    now: () => 0n,
  })
  log.updateHighWatermark(state?.highWatermark ?? log.logEndOffset)
  return log
}

/** {@link openToInspect}, closed again when `work` is done. */
export function inspectLog<T>(
  partition: PartitionPath,
  work: (log: Log) => T,
  fs: FileSystem = diskFileSystem,
): T {
  const log = openToInspect(partition, fs)
  try {
    return work(log)
  } finally {
    log.close()
  }
}
