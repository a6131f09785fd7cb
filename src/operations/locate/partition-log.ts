import { Log } from '../../storage/index.ts'
import { rootStateOf, type PartitionPath } from './resolve-path.ts'
import { remoteOffsetsOf } from '../../internal-topics/placement/tiering.ts'

/**
 * Opens a partition read-only, with the log start and the high watermark of its log directory, and with all producers, however
 * old. With tiered storage the log start may lie below the first segment. Close it.
 */
export function openToInspect(partition: PartitionPath): Log {
  const { fs } = partition
  const state = rootStateOf(partition)
  const log = Log.open(partition.dir, {
    fs,
    readOnly: true,
    logStartOffset: state?.logStartOffset ?? fs.mounts?.remotePartOf(partition.dir)?.logStartOffset,
    isTiered: remoteOffsetsOf(partition.node, partition.dir) !== undefined,
    highWatermark: 'manual',
    // Expiry depends on the clock, and would drop every producer of a log that is a day old.
    now: () => 0n,
  })
  log.updateHighWatermark(state?.highWatermark ?? log.logEndOffset)
  return log
}

/** {@link openToInspect}, closed again when `work` is done. */
export function inspectLog<T>(partition: PartitionPath, work: (log: Log) => T): T {
  const log = openToInspect(partition)
  try {
    return work(log)
  } finally {
    log.close()
  }
}
