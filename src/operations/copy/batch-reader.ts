import { REPORTED_ELSEWHERE } from '../../sources/omission.ts'
import { consume, type ConsumeOptions } from '../../read/consume.ts'
import { openSelected } from '../../read/last/last-matches.ts'
import type { PartitionPass } from '../../read/partition/listing-pass.ts'
import type { PartitionSource, SourceSelection } from '../../read/partition-source.ts'
import { selectedCountOf } from '../../read/selection/selected-records.ts'
import type { SentPartition } from './sent-offsets.ts'
import {
  type BatchSource,
  type SourceBatch,
  sourceBatchOf,
  type TakeBatch,
} from './source-batch.ts'

export interface BatchReaderOptions extends Pick<
  ConsumeOptions,
  'skipDamaged' | 'signal' | 'onNote' | 'onOmission' | 'yieldToEventLoop'
> {
  readonly selection: SourceSelection
  /** The start of the range that is copied. */
  readonly startAt: SourceSelection['startAt']
  readonly maxRecords: number
  /** A callback that receives the size of each batch that was read. */
  readonly onRead: (bytes: number) => void
}

/** A run of records with consecutive offsets. */
interface Run {
  offset: bigint
  count: number
}

/**
 * Reads the selected batches of one partition for a `copy` to a running cluster in which the
 * records keep their partitions. It also tracks which records are acknowledged, so that a copy that
 * ends early can say where to continue.
 */
export class BatchReader implements BatchSource {
  readonly source: PartitionSource
  readonly #options: BatchReaderOptions
  /** The records that were read and are not acknowledged, in order. */
  readonly #runs: Run[] = []
  #acknowledged = 0
  /** The number of records that may still be read. */
  #remainingCount: number
  #pass: PartitionPass | undefined
  /** The offset below which no selected record is left to read; null after the last record. */
  #nextOffset: bigint | null = 0n

  constructor(source: PartitionSource, options: BatchReaderOptions) {
    this.source = source
    this.#options = options
    this.#remainingCount = options.maxRecords
  }

  /** How far the partition has been acknowledged. */
  get sent(): SentPartition {
    const nextOffset = this.#runs[0]?.offset ?? this.#nextOffset
    return { partition: this.source.name, nextOffset, records: this.#acknowledged }
  }

  /**
   * Finds the offset at which the range begins, so that {@link sent} is right even if the copy ends
   * before this partition's turn.
   * @throws OffsetOutOfRangeError for a start outside the log
   */
  async findStart(): Promise<void> {
    const { startAt, selection } = this.#options
    if (typeof startAt === 'bigint') {
      const pass = await this.source.open(selection)
      pass.close()
      this.#nextOffset = startAt
    } else if (startAt === 'latest' || selection.last !== undefined) {
      this.#nextOffset = null
      await this.#consume({ ...this.#options, ...REPORTED_ELSEWHERE }, ({ records }) => {
        const [first] = records()
        this.#nextOffset = first?.offset ?? null
        return first === undefined
      }).finally(() => this.close())
    }
  }

  /**
   * Passes the next batches to `take`, without those that have no selected record. Resolves to
   * false at the end. Throws as {@link consume}.
   */
  async read(take: TakeBatch): Promise<boolean> {
    const { skipDamaged, onRead } = this.#options
    const hasMore = await this.#consume(this.#options, (selected) => {
      // The records are decoded here, because malformed ones behind a valid checksum can be skipped
      // only if they are found before the leader refuses them.
      if (skipDamaged) selectedCountOf(selected.records())
      if (this.#remainingCount === 0) return false
      const found = firstOf(sourceBatchOf(selected), this.#remainingCount)
      this.#remainingCount -= found.count
      onRead(found.batch.sizeInBytes)
      if (found.count === 0) return true
      if (found.whole !== undefined) this.#trackUnacknowledged(found.whole.baseOffset, found.count)
      else for (const { offset } of found.records()) this.#trackUnacknowledged(offset, 1)
      const takesMore = take(found)
      return this.#remainingCount > 0 ? takesMore : Promise.resolve(takesMore).then(() => false)
    })
    if (hasMore && this.#remainingCount > 0) return true
    this.#nextOffset = null
    return false
  }

  close(): void {
    this.#pass?.close()
    this.#pass = undefined
  }

  /** Counts the next records as stored in the destination. */
  acknowledge(count: number): void {
    this.#acknowledged += count
    let [left, doneRuns] = [count, 0]
    for (const run of this.#runs) {
      const part = Math.min(left, run.count)
      run.offset += BigInt(part)
      run.count -= part
      left -= part
      if (run.count > 0) break
      doneRuns++
    }
    this.#runs.splice(0, doneRuns)
  }

  #trackUnacknowledged(offset: bigint, count: number): void {
    const last = this.#runs.at(-1)
    if (last !== undefined && offset === this.#nextOffset) last.count += count
    else this.#runs.push({ offset, count })
    this.#nextOffset = offset + BigInt(count)
  }

  /**
   * Continues reading the partition, and returns whether `take` has stopped the read before its
   * end.
   */
  async #consume(options: BatchReaderOptions, take: ConsumeOptions['take']): Promise<boolean> {
    this.#pass ??= await openSelected(this.source, options.selection)
    const end = await consume(this.#pass, this.source, { ...options, take })
    options.signal?.throwIfAborted()
    return end === 'stopped'
  }
}

function firstOf(found: SourceBatch, count: number): SourceBatch {
  if (found.count <= count) return found
  const records = [...found.records()].slice(0, count)
  return { ...found, count, whole: undefined, records: () => records }
}
