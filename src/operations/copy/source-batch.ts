import type { Batch } from '../../records/batch.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { LogRecord } from '../../records/record.ts'
import type { SelectedBatch } from '../../read/partition/listing-pass.ts'

/** The records of one batch that a restore or a copy sends. They are valid until the next batch is read. */
export interface SourceBatch {
  readonly batch: Batch
  readonly count: number
  /**
   * The batch again, if a producer can send its records as they are encoded: all are selected, have
   * no gaps in their offsets, and have CreateTime timestamps. Otherwise undefined.
   */
  readonly whole: RecordBatch | undefined
  readonly records: () => Iterable<LogRecord>
}

/** Receives a batch, and returns whether it wants another. */
export type TakeBatch = (batch: SourceBatch) => boolean | Promise<boolean>

/**
 * The batches of one partition. They are pushed to a callback, because a promise for each would
 * cost more than a batch of one record.
 */
export interface BatchSource {
  /** Gives the next batches to `take` until that returns false. Resolves to false at the end of the partition. */
  read(take: TakeBatch): Promise<boolean>
  close(): unknown
}

/**
 * Returns the records to send of a batch that was read.
 * @param untilTimestamp leaves out the records at or after this time. It does not apply to the
 * records of a transaction, whose marker decides for all of them.
 */
export function sourceBatchOf(
  { batch, count, records }: SelectedBatch,
  untilTimestamp?: bigint,
): SourceBatch {
  const until = batch.isTransactional ? undefined : untilTimestamp
  const isWhole =
    batch instanceof RecordBatch &&
    count === batch.lastOffsetDelta + 1 &&
    batch.timestampType === 'CreateTime' &&
    // Some producers leave the largest timestamp out of the header.
    (until === undefined || (batch.maxTimestamp >= 0n && batch.maxTimestamp < until))
  if (isWhole) return { batch, count, whole: batch, records }
  const taken = [...records()].filter(({ timestamp }) => until === undefined || timestamp < until)
  return { batch, count: taken.length, whole: undefined, records: () => taken }
}
