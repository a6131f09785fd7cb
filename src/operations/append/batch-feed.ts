/**
 * Implements `append --input batches`, whose input is already encoded record batches, as in a
 * `.log` file.
 */
import { InvalidArgumentError, KafkatsError } from '../../base/errors.ts'
import { HEADER_SIZE_UP_TO_MAGIC } from '../../records/layout.ts'
import { batchAt } from '../../records/batches.ts'
import type { BatchAppender, Log } from '../../storage/index.ts'
import type { Input } from '../../formats/input/input.ts'
import type { InputFiles } from '../../formats/input/input-files.ts'
import { BatchSplitter, type GroupSize } from './batch-splitter.ts'
import { sizeAhead, writeEpochsAhead } from './epochs-ahead.ts'
import type { PartitionFeed } from './partition-dir.ts'
import type { ThroughputLimit } from './throughput.ts'
import { untilAborted } from '../../base/concurrency/unless-aborted.ts'

/**
 * Returns a feed for `appendToPartitionDir` (operations/append/partition-dir.ts) that appends the batches
 * of the files without encoding them again. Each batch is one append to the log, which validates it
 * as the role `options.as` would.
 */
export function batchFeed(
  files: InputFiles,
  options: {
    readonly as: 'leader' | 'coordinator' | 'follower'
    readonly allowLowerEpoch: boolean
    readonly signal?: AbortSignal | undefined
    /** The rate limit of `--throughput`. Each batch waits until its first record is due. */
    readonly limit?: ThroughputLimit | undefined
    /** Is called with the number of input bytes that have been read so far. */
    readonly onProgress?: ((doneBytes: number) => void) | undefined
  },
): PartitionFeed {
  const { as, allowLowerEpoch, limit, onProgress } = options
  let dueRecords = 0
  // The limit is charged by the appender's totals, and not by the batches' headers. Only the log
  // knows how many records a damaged, a duplicate or a compressed legacy batch adds.
  const waitUntilDue = async (rate: ThroughputLimit, appender: BatchAppender): Promise<void> => {
    appender.appendReady()
    dueRecords += await rate.take(appender.totals.records + 1 - dueRecords)
  }
  const append = async (input: Input, appender: BatchAppender, log: Log): Promise<void> => {
    const { segmentBytes, maxMessageBytes } = log.config
    const splitter = new BatchSplitter(input.name, Math.max(segmentBytes, maxMessageBytes))
    const groupSize = (): GroupSize => (as === 'follower' ? sizeAhead(log, input) : { bytes: 0 })
    const chunks = untilAborted(input.chunks(), options.signal)
    let nextPosition = 0
    try {
      for await (const group of splitter.groups(chunks, groupSize)) {
        // A follower's new leader epochs are written to the checkpoint for many batches at once
        // (operations/append/epochs-ahead.ts). This is the index of the first batch of the group
        // that no such write has covered.
        let writtenAhead = 0
        for (const [index, bytes] of group.entries()) {
          if (as === 'follower' && !allowLowerEpoch) refuseLowerEpoch(log, bytes)
          if (limit !== undefined) await waitUntilDue(limit, appender)
          if (as === 'follower' && index >= writtenAhead)
            writtenAhead = writeEpochsAhead(log, group, index)
          const place = { file: input.name, position: nextPosition }
          nextPosition += bytes.length
          // An error that names no file gets the batch's position in the input.
          appender.appendBatch(bytes, as, (error) =>
            error instanceof KafkatsError && error.file === undefined
              ? Object.assign(error, place)
              : error,
          )
        }
        appender.appendReady()
        onProgress?.(files.doneBytes)
      }
    } finally {
      appender.appendReady()
    }
  }
  return async (appender, log) => {
    for (const input of files) await append(input, appender, log)
  }
}

/**
 * Throws InvalidArgumentError if the batch's leader epoch is below the latest of the log. A
 * follower's append accepts every epoch, and a lower one would erase the later epochs from the
 * log's history.
 */
function refuseLowerEpoch(log: Log, bytes: Buffer): void {
  if (bytes.length < HEADER_SIZE_UP_TO_MAGIC) return
  const batch = batchAt(bytes)
  const latest = log.leaderEpochs.latestEpoch
  if (batch.magic < 2 || latest === undefined || batch.partitionLeaderEpoch >= latest) return
  throw new InvalidArgumentError(
    `a batch has leader epoch ${batch.partitionLeaderEpoch}, below ${latest}, the latest of the log`,
    {
      offset: batch.baseOffset,
      hint: '--allow-lower-epoch accepts it, and erases the later epochs',
    },
  )
}
