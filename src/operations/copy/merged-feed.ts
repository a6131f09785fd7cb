import type { PartitionSource } from '../../read/partition-source.ts'
import type { RecordFeed } from '../append/sink.ts'
import { QueuedLogReader, type QueuedLogReaderOptions } from './queued-log-reader.ts'
import type { RecordChanges } from './record-queue.ts'
import type { SentOffsets } from './sent-offsets.ts'
import { TimeMerge } from './time-merge.ts'

/**
 * The memory budget that the record queues of all logs share. Each queue can exceed its share by
 * one batch.
 */
const QUEUED_BYTES = 32 * 1024 * 1024
/** The size limit of one queue. A larger queue would not fit the processor's cache. */
const MAX_QUEUE_BYTES = 256 * 1024
/** The number of logs that keep their files open, and large buffers, while their records wait. */
const MAX_OPEN_LOGS = 8
/** The number of bytes read after which the sink is asked to append the records that are ready. */
const APPEND_EVERY_BYTES = 1024 * 1024

export interface MergeOptions extends Pick<
  QueuedLogReaderOptions,
  'skipDamaged' | 'signal' | 'onNote' | 'onOmission' | 'yieldToEventLoop'
> {
  readonly selection?: QueuedLogReaderOptions['selection']
  /**
   * Returns the most records to take from a partition. `maxTotal` is the limit for all partitions
   * together.
   */
  readonly maxRecordsOf?: (partition: number) => number | undefined
  readonly maxTotal?: number | undefined
  readonly changes?: RecordChanges
  /**
   * Whether the reads must stay open, because they could not continue after being closed, as those
   * of a cluster cannot.
   */
  readonly staysOpen?: boolean
  /** The tracker of how far each partition has been acknowledged. */
  readonly sent?: SentOffsets | undefined
  readonly onProgress?: ((doneBytes: number) => void) | undefined
}

/**
 * Returns the selected records of partitions as a feed, a function that passes them to the sink of
 * an append, which gives them new offsets. The partitions are merged by timestamp, because a key
 * has records in several partitions if its topic has grown. The records of one log keep their
 * order, and at equal times the earlier source goes first.
 */
export function mergedFeedOf(
  sources: readonly PartitionSource[],
  options: MergeOptions,
): RecordFeed {
  const {
    selection = {},
    maxRecordsOf,
    maxTotal = Infinity,
    changes = {},
    staysOpen,
    sent,
  } = options
  // Files that the user has named, and that are joined into one log, share a reader. Any other
  // source is a log of its own.
  const logs = [...Map.groupBy(sources, (source) => source.joined?.reader ?? source).values()]
  const queueBytes = Math.min(MAX_QUEUE_BYTES, Math.ceil(QUEUED_BYTES / logs.length))
  return async (sink) => {
    let doneBytes = 0
    let appendedAt = 0
    const readers = logs.map(
      (parts, index) =>
        new QueuedLogReader(parts, {
          ...options,
          selection,
          maxRecords: maxRecordsOf?.(parts[0]?.partition ?? -1) ?? Infinity,
          queueBytes,
          usesWindows: index < MAX_OPEN_LOGS,
          closesFiles: index >= MAX_OPEN_LOGS && staysOpen !== true,
          onRead: (bytes) => {
            doneBytes += bytes
            options.onProgress?.(doneBytes)
          },
        }),
    )
    try {
      for (const reader of readers) await reader.refill()
      const merge = new TimeMerge(readers, maxTotal, changes, sent?.watch(readers))
      for (
        let emptiedReader = merge.addTo(sink);
        emptiedReader !== undefined;
        emptiedReader = merge.addTo(sink)
      ) {
        if (doneBytes >= appendedAt + APPEND_EVERY_BYTES) {
          appendedAt = doneBytes
          await sink.appendReady()
        }
        await emptiedReader.refill()
        merge.reorder()
      }
    } finally {
      for (const reader of readers) reader.close()
      if (sink.hasPending) await sink.flush()
    }
  }
}
