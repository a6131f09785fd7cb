/**
 * The types that connect the input of an append to its destination. A feed reads the input, and
 * pushes its records into a sink, as rows of an `InputTable` (records/input-table.ts). The sink
 * collects them in batches, and appends those to a partition directory, to a log directory or to a
 * topic of a cluster.
 */
import type { PreviousRetention } from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { InputRows } from '../../records/input-table.ts'
import type { AppendTotals } from '../../storage/index.ts'

/**
 * The destination of an append, which takes records and collects them in batches. Its methods throw
 * if a record or a batch is refused, and it accepts nothing after that.
 */
export interface RecordSink {
  /**
   * Whether some records have not been appended yet, because their batch is not full or is waiting
   * for `appendReady`.
   */
  readonly hasPending: boolean
  /**
   * Whether the codec pool's threads compress the batches, and the choice of batches to append does
   * not depend on when `appendReady` is called. A feed may then call it less often.
   */
  readonly usesPool?: boolean
  /**
   * Adds the rows to the open batches. It copies them, so the caller may then reuse their table.
   */
  add(rows: InputRows): void
  /** Appends the batches that are full. */
  appendReady(): void | Promise<void>
  /**
   * Appends all pending records, including those of batches that are not full. This does not sync a
   * file.
   */
  flush(): void | Promise<void>
}

/**
 * The input of an append, as a function that adds all its records to a sink. An error that it
 * throws ends the append.
 */
export type RecordFeed = (sink: RecordSink) => Promise<void>

/**
 * Opens a second, independent reading of a feed's input, for checks that must see the rows before
 * they are written. It repeats no notes. A pipe has no preview, unless its beginning was spooled.
 */
export type FeedPreview = () => Promise<RecordFeed>

/** Runs a feed and passes all its rows to `add`, without appending any. */
export function walkFeed(feed: RecordFeed, add: (rows: InputRows) => void): Promise<void> {
  const nothing = (): undefined => undefined
  return feed({ hasPending: false, add, appendReady: nothing, flush: nothing })
}

/**
 * The totals of an append, and the error that ended it early, if any. After a failure, the totals
 * count only the records that stay.
 */
export interface FeedOutcome<T> {
  readonly totals: T
  readonly failure?: unknown
}

/** The totals of the records that were appended to one partition of a topic. */
export interface PartitionTotals {
  /** The partition's name, as `topic-partition`. */
  readonly partition: string
  readonly firstOffset: bigint
  /**
   * The offset of the last appended record. In a cluster, other producers may have appended between
   * the first and the last.
   */
  readonly lastOffset: bigint
  readonly records: number
  readonly batches: number
  /** The size of the batches as they were sent or written. */
  readonly bytes: number
  /** The topic's number of partitions, present only if the command has created the topic. */
  readonly createdPartitions?: number
  /**
   * The retention configs that the topic had, present only if the command has turned retention off
   * for it. Null stands for the brokers' default.
   */
  readonly retention?: PreviousRetention
}

/**
 * The totals of an append to one partition directory, or a list with the totals of each partition
 * of a topic that got records.
 */
export type AppendedTotals = AppendTotals | readonly PartitionTotals[]

/** Returns the number of appended records. A dry run against a cluster gives only that number. */
export function recordCountOf(outcome: FeedOutcome<AppendedTotals> | number): number {
  if (typeof outcome === 'number') return outcome
  return [outcome.totals].flat().reduce((sum, { records }) => sum + records, 0)
}

/** A batch that the leader of a partition has acknowledged. */
export interface AppendedBatch {
  readonly baseOffset: bigint
  readonly count: number
  readonly sizeInBytes: number
}

/** Adds a batch to the totals of its partition, which are undefined before the first one. */
export function totalsWith(
  totals: PartitionTotals | undefined,
  partition: string,
  { baseOffset, count, sizeInBytes }: AppendedBatch,
): PartitionTotals {
  return {
    partition,
    firstOffset: totals?.firstOffset ?? baseOffset,
    lastOffset: baseOffset + BigInt(count - 1),
    records: (totals?.records ?? 0) + count,
    batches: (totals?.batches ?? 0) + 1,
    bytes: (totals?.bytes ?? 0) + sizeInBytes,
  }
}

/** The fields that the result has for a topic that the command has created. */
export type TopicCreation = Pick<PartitionTotals, 'createdPartitions' | 'retention'>

/**
 * Adds the creation of a topic to each entry of the totals, because the user may have mistyped the
 * topic's name. If no record was appended there is no entry, so a note reports it instead.
 */
export function withCreation(
  outcome: FeedOutcome<readonly PartitionTotals[]>,
  topic: string,
  creation: TopicCreation | undefined,
  onNote?: (text: string) => void,
): FeedOutcome<readonly PartitionTotals[]> {
  if (creation === undefined) return outcome
  if (outcome.totals.length === 0)
    onNote?.(
      `the topic ${topic} was created${creation.retention ? ' with retention turned off' : ''}`,
    )
  return { ...outcome, totals: outcome.totals.map((each) => ({ ...each, ...creation })) }
}
