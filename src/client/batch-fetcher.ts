import { CorruptBatchError } from '../errors.ts'
import type { PartitionData } from '../protocol/messages/fetch-response.ts'
import type { Batch } from '../records/batch.ts'
import { batchesIn } from '../records/batches.ts'
import { MAGIC_VALUE_V2 } from '../records/layout.ts'
import { AbortedFilter } from '../storage/index.ts'
import { refusal } from './refusal.ts'
import type { Isolation, TopicPartition } from './topic-partition.ts'

const FETCH_BYTES = 4 * 1024 * 1024
const WAIT_MS = 500
/** A broker returns records that it has at once; after this many empty answers it has none. */
const EMPTY_ANSWERS = 20

export interface OffsetRange {
  readonly startOffset: bigint
  /** The first offset that is not read; undefined to continue with what is appended. */
  readonly endOffset: bigint | undefined
}

interface CheckedBatch {
  readonly batch: Batch
  /** Its offsets, which no checksum covers, cannot be right. */
  readonly error: CorruptBatchError | undefined
}

export interface FoundBatch extends CheckedBatch {
  readonly isAborted: boolean
}

/**
 * Fetches batch after batch, one answer ahead. Reading either reaches the end of the range or fails: a batch with offsets that
 * are not possible comes with its error, and does not move the place where reading continues.
 */
export class BatchFetcher {
  readonly #from: TopicPartition
  readonly #isolation: Isolation
  readonly #endOffset: bigint | undefined
  /** The smallest offset that the next batch can end with. */
  #nextOffset: bigint
  /** Only the first batch of a reading may begin before the offset that was asked for. */
  #isFirst = true
  #ready: Iterator<FoundBatch> | undefined
  #ahead: Promise<PartitionData> | undefined
  #empty = 0

  constructor(from: TopicPartition, range: OffsetRange, isolation: Isolation) {
    this.#from = from
    this.#isolation = isolation
    this.#nextOffset = range.startOffset
    this.#endOffset = range.endOffset
  }

  get name(): string {
    return this.#from.name
  }

  /** Nothing that is appended can belong to the range. */
  get isAtEnd(): boolean {
    return this.#isEnd(this.#nextOffset) && this.#ready === undefined
  }

  #isEnd(offset: bigint): boolean {
    return this.#endOffset !== undefined && offset >= this.#endOffset
  }

  /**
   * Undefined at the end, and while an open range has nothing more. Throws CorruptBatchError for an answer after which reading
   * cannot continue.
   */
  async next(): Promise<FoundBatch | undefined> {
    for (;;) {
      const found = this.#ready?.next()
      if (found?.done === false) return found.value
      this.#ready = undefined
      if (this.isAtEnd) return undefined
      const answer = await (this.#ahead ?? this.#fetch())
      this.#ahead = undefined
      if (!Buffer.isBuffer(answer.records) || answer.records.length === 0) {
        if (this.#endOffset === undefined) return undefined
        if (++this.#empty === EMPTY_ANSWERS) throw this.#nothing()
        continue
      }
      this.#empty = 0
      const asked = this.#nextOffset
      const checked = this.#checked(wholeBatches(answer.records), answer.highWatermark)
      // Another fetch of the same offset would return the same.
      const isStuck = this.#nextOffset === asked
      if (!isStuck) this.#fetchAhead()
      this.#ready = this.#found(checked, answer, isStuck ? asked : undefined)
    }
  }

  /** The batches of an answer from the next offset on, which moves after them. */
  #checked(batches: readonly Batch[], highWatermark: bigint): CheckedBatch[] {
    const checked: CheckedBatch[] = []
    /** The next offset before the last valid batch; undefined if there are not two. */
    let previous: bigint | undefined
    let hasValid = false
    for (const [index, batch] of batches.entries()) {
      if (this.#isEnd(this.#nextOffset)) return checked
      // A broker that finds its place by an offset that is too high answers with what comes before.
      if (!hasValid && this.#isBefore(batch)) continue
      const error = this.#offsetProblem(batch, batches[index + 1], highWatermark)
      checked.push({ batch, error })
      if (error !== undefined) continue
      previous = hasValid ? this.#nextOffset : undefined
      hasValid = true
      this.#nextOffset = batch.lastOffset + 1n
      this.#isFirst = false
    }
    // Whether offsets are right shows only with the batch that follows: the last one comes again, with it.
    const last = checked.at(-1)
    if (previous !== undefined && last?.error === undefined && this.#nextOffset < highWatermark) {
      checked.pop()
      this.#nextOffset = previous
    }
    return checked
  }

  /** @param stuckAt the offset that was asked for, if the answer does not lead further */
  *#found(
    checked: readonly CheckedBatch[],
    answer: PartitionData,
    stuckAt: bigint | undefined,
  ): Generator<FoundBatch, void, void> {
    const aborted = new AbortedFilter(
      this.#isolation === 'read_committed' ? (answer.abortedTransactions ?? []) : [],
    )
    for (const { batch, error } of checked) {
      yield { batch, error, isAborted: error === undefined && aborted.isAborted(batch) }
    }
    if (stuckAt === undefined) return
    throw new CorruptBatchError(
      `the broker returns no valid batch of ${this.name} that continues at offset ${stuckAt}`,
      { offset: stuckAt, hint: DAMAGE_HINT },
    )
  }

  #isBefore(batch: Batch): boolean {
    return batch.lastOffset < this.#nextOffset
  }

  #offsetProblem(
    batch: Batch,
    following: Batch | undefined,
    highWatermark: bigint,
  ): CorruptBatchError | undefined {
    const { lastOffset } = batch
    const isPossible =
      this.#follows(batch) &&
      lastOffset < highWatermark &&
      (following === undefined || !this.#isRefutedBy(batch, following))
    if (isPossible) return undefined
    return new CorruptBatchError(
      `a batch of ${this.name} ends at offset ${lastOffset}, but it must end at or after offset ${this.#nextOffset} and below the high watermark ${highWatermark}`,
      { offset: this.#nextOffset, hint: DAMAGE_HINT },
    )
  }

  /** Of two batches that exclude each other the first is wrong if it leaves a gap that the second would fill. */
  #isRefutedBy(batch: Batch, following: Batch): boolean {
    const { lastOffset } = batch
    const isV2 = batch.magic >= MAGIC_VALUE_V2 && following.magic >= MAGIC_VALUE_V2
    const isOverlap = isV2 && following.baseOffset <= lastOffset
    if (!isOverlap && following.lastOffset > lastOffset) return false
    return this.#follows(following) && !(isV2 && batch.baseOffset <= this.#nextOffset)
  }

  /** Whether the batch can be the next one: gaps are possible, overlaps are not. */
  #follows(batch: Batch): boolean {
    if (this.#isBefore(batch)) return false
    return this.#isFirst || batch.magic < MAGIC_VALUE_V2 || batch.baseOffset >= this.#nextOffset
  }

  #fetch(): Promise<PartitionData> {
    return this.#from.fetch({
      offset: this.#nextOffset,
      isolation: this.#isolation,
      maxBytes: FETCH_BYTES,
      maxWaitMs: WAIT_MS,
    })
  }

  /** While these are printed the next ones are on their way. At an open end that would only wait. */
  #fetchAhead(): void {
    if (this.#endOffset === undefined || this.#isEnd(this.#nextOffset)) return
    this.#ahead = this.#fetch()
    this.#ahead.catch(() => undefined) // reported where it is awaited
  }

  #nothing(): Error {
    return refusal(
      'OFFSET_NOT_AVAILABLE',
      `${this.name} has records from offset ${this.#nextOffset}, but the broker returns none`,
      { offset: this.#nextOffset },
    )
  }
}

const DAMAGE_HINT = '"kafkats verify" on the directory of the partition shows what is damaged'

/** The whole batches before what is none, which the next answer begins with. */
function wholeBatches(records: Buffer): Batch[] {
  const batches: Batch[] = []
  try {
    for (const batch of batchesIn(records)) batches.push(batch)
  } catch (error) {
    if (!(error instanceof CorruptBatchError) || batches.length === 0) throw error
  }
  return batches
}
