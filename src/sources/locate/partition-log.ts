import { CorruptBatchError } from '../../base/errors.ts'
import { Log } from '../../storage/index.ts'
import { rootStateOf, type PartitionPath } from './resolve-path.ts'
import { remoteOffsetsOf } from '../../internal-topics/placement/tiering.ts'
import { onListing } from './live-partition.ts'
import { storedStartOf } from './log-start.ts'

interface InspectOptions {
  /** See `LogOptions`. Here it is true by default. */
  readonly usesUntrimmedIndexes?: boolean
}

/**
 * Opens a partition read-only, with the log start and the high watermark of its log directory, and with all producers, however
 * old. With tiered storage the log start may lie below the first segment. Close it.
 */
export function openToInspect(
  partition: PartitionPath,
  { usesUntrimmedIndexes = true }: InspectOptions = {},
): Log {
  const { fs } = partition
  const state = rootStateOf(partition)
  const log = Log.load(partition.dir, {
    fs,
    readOnly: true,
    usesUntrimmedIndexes,
    logStartOffset: storedStartOf(partition, state) ?? partition.origin.remotePart?.logStartOffset,
    isTiered: remoteOffsetsOf(partition.node, partition.dir) !== undefined,
    highWatermark: 'manual',
    // Expiry depends on the clock, and would drop every producer of a log that is a day old.
    now: () => 0n,
  })
  log.updateHighWatermark(state?.highWatermark ?? log.logEndOffset)
  return log
}

/**
 * {@link openToInspect}, closed again when `work` is done. If the work meets damage in a segment that was not closed, it is repeated
 * on a log that ends there, as it will after recovery. It is also repeated if a broker changes the files.
 */
export function inspectLog<T>(
  partition: PartitionPath,
  work: (log: Log) => T,
  options?: InspectOptions,
): T {
  return onListing(partition, (listed) => inspectOnce(listed, work, options))
}

function inspectOnce<T>(
  partition: PartitionPath,
  work: (log: Log) => T,
  options?: InspectOptions,
): T {
  const log = openToInspect(partition, options)
  try {
    return work(log)
  } catch (error) {
    if (!(error instanceof CorruptBatchError)) throw error
    if (log.segments.every(({ untrimmedEnd }) => untrimmedEnd === undefined)) throw error
    return inspectOnce(partition, work, { usesUntrimmedIndexes: false })
  } finally {
    log.close()
  }
}
