import type { Batch } from '../../records/batch.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { LogWalk } from '../../storage/index.ts'
import type { CompletedTransaction } from '../../sources/outcomes/open-transactions.ts'
import { type OnCountedBatch, SegmentSums } from '../summary/segment-stats.ts'
import { addRate, newRate } from '../summary/record-rate.ts'
import { type TransactionOverview, TransactionTracker } from '../transactions/run.ts'

/** The maximum number of completed transactions in a picture. The longest are kept. */
const MAX_SPANS = 200

export interface TransactionSpans extends Pick<TransactionOverview, 'open' | 'holder'> {
  readonly committed: number
  readonly aborted: number
  /** The transactions that span the most offsets, in the order of their ends. */
  readonly longest: readonly CompletedTransaction[]
}

/**
 * Accumulates, batch by batch, the figures from which `report` draws a partition
 * (operations/report/partition-picture.ts): the totals of each segment, the write rate and the
 * transactions.
 */
export class PictureSums {
  /** The totals of each segment, by base offset. */
  readonly segments = new Map<bigint, SegmentSums>()
  readonly rate = newRate()
  readonly transactions: TransactionTracker
  hasTransactions = false
  readonly #counts = { commit: 0, abort: 0 }
  #completed: CompletedTransaction[] = []
  #segment: SegmentSums | undefined

  constructor(partition: PartitionPath) {
    this.transactions = new TransactionTracker(partition.fs, partition, this.onCompleted)
  }

  readonly onCounted: OnCountedBatch = (batch, records) => {
    this.hasTransactions ||= batch.isTransactional
    if (!batch.isControl) addRate(this.rate, batch.maxTimestamp, records)
  }

  readonly onCompleted = (transaction: CompletedTransaction): void => {
    this.#counts[transaction.outcome]++
    if (this.#completed.push(transaction) >= 2 * MAX_SPANS)
      this.#completed = longest(this.#completed)
  }

  beginSegment(baseOffset: bigint): void {
    this.#segment = new SegmentSums(baseOffset, this.onCounted)
    this.segments.set(baseOffset, this.#segment)
  }

  add(batch: Batch, reader: Pick<LogWalk, 'whole'>): void {
    this.transactions.add(batch, reader)
    this.#segment?.add(batch, reader)
  }

  spans(overview: Pick<TransactionOverview, 'open' | 'holder'> | undefined): TransactionSpans {
    return {
      open: overview?.open ?? [],
      holder: overview?.holder ?? { kind: 'log-end' },
      committed: this.#counts.commit,
      aborted: this.#counts.abort,
      longest: longest(this.#completed).sort((a, b) => Number(a.lastOffset - b.lastOffset)),
    }
  }
}

function longest(transactions: readonly CompletedTransaction[]): CompletedTransaction[] {
  const lengthOf = (each: CompletedTransaction): bigint => each.lastOffset - each.firstOffset
  return transactions.toSorted((a, b) => Number(lengthOf(b) - lengthOf(a))).slice(0, MAX_SPANS)
}
