import type { PartitionName } from '../../read/partition/listing-pass.ts'
import type { QueuedLogReader } from './queued-log-reader.ts'
import type { RecordQueue } from './record-queue.ts'

/** How far a copy has come in one partition of its source. */
export interface SentPartition {
  /** The partition's name, such as `orders-0`. */
  readonly partition: string
  /**
   * The offset below which all selected records were acknowledged; null if no selected record is
   * left.
   */
  readonly nextOffset: bigint | null
  /** The number of selected records that were acknowledged below that offset. */
  readonly records: number
}

/** A reader that tracks by itself how far its partition was acknowledged. */
interface TrackingReader {
  readonly source: PartitionName
  readonly sent: SentPartition
}

/**
 * The indexes of the three numbers that are kept for a record: the index of its reader, the count
 * of that reader's earlier records, and its offset.
 */
const LOG = 0
const INDEX = 1
const OFFSET = 2
const FIELD_COUNT = 3

/**
 * A queue of records that have left the merge, in one typed array. An object for each would outlive
 * the young generation, and cost a sixth of a copy's time.
 */
class TakenRecords {
  #numbers = new Float64Array(16 * FIELD_COUNT)
  #head = 0
  #end = 0

  get isEmpty(): boolean {
    return this.#head >= this.#end
  }

  /** Returns one of the numbers of the first record. */
  field(field: number): number {
    return this.#numbers[this.#head + field] ?? 0
  }

  push(log: number, index: number, offset: number): void {
    if (this.#end === this.#numbers.length) this.#makeRoom()
    this.#numbers[this.#end + LOG] = log
    this.#numbers[this.#end + INDEX] = index
    this.#numbers[this.#end + OFFSET] = offset
    this.#end += FIELD_COUNT
  }

  drop(count: number): void {
    this.#head += count * FIELD_COUNT
  }

  #makeRoom(): void {
    const kept = this.#numbers.subarray(this.#head)
    if (this.#head < kept.length) this.#numbers = new Float64Array(2 * this.#numbers.length)
    this.#numbers.set(kept)
    this.#head = 0
    this.#end = kept.length
  }
}

/**
 * Tracks how far each source partition of a `copy` has been acknowledged, so that a copy that ends
 * early can say where to continue. It follows each record from the merge of the sources
 * (operations/copy/time-merge.ts) to its acknowledgement. A sink takes the records in the order of
 * the merge, and each partition of the destination acknowledges its own in that order.
 */
export class SentOffsets {
  #readers: readonly QueuedLogReader[] = []
  #batchReaders: readonly TrackingReader[] = []
  /** The records that have left the merge, and have no partition of the destination yet. */
  readonly #unplaced = new TakenRecords()
  /**
   * The records that wait for their acknowledgement, indexed by the partition of the destination.
   */
  readonly #unacknowledged: (TakenRecords | undefined)[] = []

  /**
   * Registers the readers of the merge, and returns the callback that the merge calls before it
   * takes a record from a reader's queue.
   */
  watch(readers: readonly QueuedLogReader[]): (log: number, queue: RecordQueue) => void {
    this.#readers = readers
    return (log, queue) => this.#unplaced.push(log, queue.takenCount, queue.offsetDelta)
  }

  /**
   * Registers the readers of a copy in whole batches, which has no merge. Those readers track their
   * own records.
   */
  watchBatches(readers: readonly TrackingReader[]): void {
    this.#batchReaders = readers
  }

  /** Records that the next record of the merge goes to this partition of the destination. */
  place(partition: number): void {
    const from = this.#unplaced
    const to = (this.#unacknowledged[partition] ??= new TakenRecords())
    to.push(from.field(LOG), from.field(INDEX), from.field(OFFSET))
    from.drop(1)
  }

  acknowledge(partition: number, count: number): void {
    this.#unacknowledged[partition]?.drop(count)
  }

  /** Returns the progress of each source partition. Call it once, after the copy has ended. */
  finish(): ReadonlyMap<PartitionName, SentPartition> {
    // For each reader, this finds the earliest record that has left its queue and was not
    // acknowledged.
    const firstOpen = new Map<number, { readonly index: number; readonly offsetDelta: number }>()
    for (const queue of [this.#unplaced, ...this.#unacknowledged]) {
      for (; queue?.isEmpty === false; queue.drop(1)) {
        const [log, index] = [queue.field(LOG), queue.field(INDEX)]
        if (index < (firstOpen.get(log)?.index ?? Infinity))
          firstOpen.set(log, { index, offsetDelta: queue.field(OFFSET) })
      }
    }
    const sent = new Map<PartitionName, SentPartition>()
    for (const [log, { queue, source, isAtEnd }] of this.#readers.entries()) {
      const open = firstOpen.get(log)
      const isDone = open === undefined && queue.isEmpty && isAtEnd
      sent.set(source, {
        partition: source.name,
        nextOffset: isDone
          ? null
          : queue.baseOffset + BigInt(open?.offsetDelta ?? queue.offsetDelta),
        records: open?.index ?? queue.takenCount,
      })
    }
    for (const reader of this.#batchReaders) sent.set(reader.source, reader.sent)
    return sent
  }
}
