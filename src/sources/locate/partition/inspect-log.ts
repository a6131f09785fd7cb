/**
 * Opens a partition as a read-only `Log`, for commands that summarize its offsets, epochs or
 * producers.
 */
import { CorruptBatchError } from '../../../base/errors.ts'
import { Log } from '../../../storage/index.ts'
import { logDirStateOf, type PartitionPath } from '../resolve-path.ts'
import { remoteOffsetsOf } from '../../../kafka/internal-topics/placement/tiering.ts'
import { onListing } from './live-partition.ts'
import { storedStartOf } from './log-start.ts'

interface InspectOptions {
  /** Passed on to `LogOptions`, which describes it. Here the default is true. */
  readonly usesUntrimmedIndexes?: boolean
}

/**
 * Opens a partition read-only, with the log start offset and the high watermark from the
 * checkpoints of its log directory, and without expiring any producer. With tiered storage, the log
 * start may be below the first segment. The caller must close the log.
 */
export function openToInspect(
  partition: PartitionPath,
  { usesUntrimmedIndexes = true }: InspectOptions = {},
): Log {
  const { fs } = partition
  const state = logDirStateOf(partition)
  const log = Log.load(partition.dir, {
    fs,
    readOnly: true,
    usesUntrimmedIndexes,
    logStartOffset: storedStartOf(partition, state) ?? partition.origin.remotePart?.logStartOffset,
    isTiered: remoteOffsetsOf(partition.node, partition.dir) !== undefined,
    highWatermark: 'manual',
    // The clock is stopped, because expiry by the real time would drop every producer of a log that
    // is a day old.
    now: () => 0n,
  })
  log.updateHighWatermark(state?.highWatermark ?? log.logEndOffset)
  return log
}

/**
 * Opens a partition with {@link openToInspect}, runs `work` on it and closes it. If the work meets
 * damage in a segment that was not closed, it is repeated on a log that ends before the damage, as
 * it will after recovery. It is also repeated if a broker changes the files.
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
