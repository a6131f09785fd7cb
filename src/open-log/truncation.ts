/**
 * The two steps of `truncate` for a log that was opened with `openLog`: finding the new log end,
 * and removing the records after it.
 */
import { highest } from '../base/collections/highest.ts'
import { InvalidArgumentError, OffsetOutOfRangeError } from '../base/errors.ts'
import type { Log, PartitionWriter } from '../storage/index.ts'
import { truncateEnd, endOfEpoch } from '../operations/truncate/run.ts'
import type { TruncationTarget } from './arguments.ts'

/**
 * Returns the offset at which the log is to end. Throws where Kafka would remove more than was
 * asked for: for an offset below the log start, or inside a batch.
 * @param epoch the leader epoch of new batches, which may have no records yet
 */
export function truncationOffset(log: Log, goal: TruncationTarget, epoch: number): bigint {
  const { dir: file, logEndOffset } = log
  const offset =
    goal.kind === 'to-offset'
      ? goal.offset
      : endOfEpoch(log, [{ epoch, startOffset: logEndOffset }], goal.epoch)
  const start = highest(log.logStartOffset, log.segments[0]?.baseOffset)
  if (offset < start) {
    throw new OffsetOutOfRangeError(
      `the log was not truncated to offset ${offset}, because it begins at ${start}`,
      {
        file,
        offset,
        hint: `toOffset: ${start} removes all records`,
      },
    )
  }
  const [batch] = log.uncheckedBatches({ startOffset: offset })
  if (batch === undefined || batch.baseOffset >= offset || offset === start) return offset
  const { baseOffset, lastOffset } = batch
  const first = highest(baseOffset, start)
  throw new InvalidArgumentError(
    `the log was not truncated to offset ${offset}, which is inside the batch from offset ${baseOffset} to ${lastOffset}`,
    {
      file,
      offset: first,
      hint: `toOffset: ${first} removes the whole batch, and ${lastOffset + 1n} keeps it`,
    },
  )
}

/**
 * Truncates a log that stays open. No clean close follows, so the stored offsets are kept valid for
 * a crash at any time.
 */
export function truncateOpenLog(
  writer: PartitionWriter,
  offset: bigint,
  onNote: (text: string) => void,
): void {
  const { log, offsets } = writer
  const { dir } = log
  offsets.beforeTruncation(offset)
  for (const { message } of truncateEnd(log, { dir, displayPath: dir }, offset, undefined))
    onNote(`${dir}: ${message}`)
  offsets.lowerEnd(log.logEndOffset)
  offsets.lowerCleanerOffset()
}
