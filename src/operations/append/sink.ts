import type { FormerRetention } from '../../internal-topics/placement/destination-configs.ts'
import type { InputRows } from '../../records/input-table.ts'
import type { AppendTotals } from '../../storage/index.ts'

/** Takes records to append: the appender of a partition directory or of a topic. Throws what is refused, and takes nothing after it. */
export interface RecordSink {
  /** Whether records wait, for their batch to become full or to be appended. */
  readonly hasPending: boolean
  /** The codec pool compresses its batches, and which of them are appended does not depend on when that happens. */
  readonly usesPool?: boolean
  /** Copies the records, whose table the caller may then fill again. */
  add(rows: InputRows): void
  /** Appends the full batches. */
  appendReady(): void | Promise<void>
  /** Appends everything that waits. */
  flush(): void | Promise<void>
}

/** A source of records: adds all of them to the sink. What it throws ends the append. */
export type RecordFeed = (sink: RecordSink) => Promise<void>

/** Opens a second, independent reading of a feed's input, which prints no note twice. A pipe has none. */
export type FeedPreview = () => Promise<RecordFeed>

/** Shows all rows of a feed to a function, and appends none. */
export function walkFeed(feed: RecordFeed, add: (rows: InputRows) => void): Promise<void> {
  const nothing = (): undefined => undefined
  return feed({ hasPending: false, add, appendReady: nothing, flush: nothing })
}

/** The result of an append, and what ended it early. After a failure, the totals are those of the records that stay. */
export interface AppendOutcome<T> {
  readonly totals: T
  readonly failure?: unknown
}

/** What was appended to one partition of a topic. */
export interface PartitionTotals {
  /** `topic-partition`. */
  readonly partition: string
  readonly firstOffset: bigint
  /** Included. Other producers may have appended in between. */
  readonly lastOffset: bigint
  readonly records: number
  readonly batches: number
  /** Of the batches as they were sent. */
  readonly bytes: number
  /** Present if the command has created the topic: its number of partitions. */
  readonly createdPartitions?: number
  /** Present if the command has turned retention off for the topic: the configs that it had. Null stands for the brokers' default. */
  readonly retention?: FormerRetention
}

/** What was appended to a directory, or to each partition of a topic that got something. */
export type AppendedTotals = AppendTotals | readonly PartitionTotals[]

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

/** What the result says of a topic that the command has created. */
export type Creation = Pick<PartitionTotals, 'createdPartitions' | 'retention'>

/** Adds the creation of a topic to the result, because its name may be mistyped. A result without records has no place for that. */
export function withCreation(
  outcome: AppendOutcome<readonly PartitionTotals[]>,
  topic: string,
  creation: Creation | undefined,
  onNote?: (text: string) => void,
): AppendOutcome<readonly PartitionTotals[]> {
  if (creation === undefined) return outcome
  if (outcome.totals.length === 0)
    onNote?.(
      `the topic ${topic} was created${creation.retention ? ' with retention turned off' : ''}`,
    )
  return { ...outcome, totals: outcome.totals.map((each) => ({ ...each, ...creation })) }
}
