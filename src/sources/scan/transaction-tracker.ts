import type { Batch } from '../../records/batch.ts'
import { AbortedRanges, baseOffsetOf, int64From, producerIdOf } from './aborted-ranges.ts'
import type { CompletedTransaction, OpenTransactions } from './open-transactions.ts'

/** What ties a batch, or the rest of one, to its transaction. */
export type TransactionPart = Pick<
  Batch,
  'isTransactional' | 'isControl' | 'producerId' | 'baseOffset'
>

/**
 * Which transactions are open and which were aborted, as a walk over the batches finds them: it also works if a transaction
 * index is missing or wrong. The walk is ahead of the batches that {@link isAborted} is asked about.
 */
export class TransactionTracker {
  #highWatermark: bigint
  readonly #open: OpenTransactions
  /** Transactions that ended at or above the high watermark, which is not final. */
  #unreplicated: CompletedTransaction[] = []
  readonly aborted = new AbortedRanges()

  /** @param open the walk keeps it up to date */
  constructor(highWatermark: bigint, open: OpenTransactions) {
    this.#highWatermark = highWatermark
    this.#open = open
  }

  /** Takes in the next transaction that has ended. */
  add(txn: CompletedTransaction, isReplicated = txn.lastOffset < this.#highWatermark): void {
    const { producerId, firstOffset, lastOffset, outcome } = txn
    if (!isReplicated) this.#unreplicated.push(txn)
    if (outcome === 'abort')
      this.aborted.add(int64From(producerId), int64From(firstOffset), int64From(lastOffset))
  }

  get highWatermark(): bigint {
    return this.#highWatermark
  }

  raiseHighWatermark(offset: bigint): void {
    this.#highWatermark = offset
    this.#unreplicated = this.#unreplicated.filter(({ lastOffset }) => lastOffset >= offset)
  }

  /** Where readers of committed records stop: at the first transaction not decided below the high watermark. */
  get lastStableOffset(): bigint {
    let stable = this.#highWatermark
    for (const { firstOffset } of this.#open.byProducer.values()) {
      if (firstOffset < stable) stable = firstOffset
    }
    for (const { firstOffset } of this.#unreplicated) {
      if (firstOffset < stable) stable = firstOffset
    }
    return stable
  }

  /** Whether the records of a batch are of no transaction, or of one that was committed, as far as batches after it have been observed. */
  isCommitted(batch: TransactionPart): boolean {
    if (!batch.isTransactional || batch.isControl) return true
    const openFrom = this.#open.byProducer.get(batch.producerId)?.firstOffset
    return !this.isAborted(batch) && (openFrom === undefined || batch.baseOffset < openFrom)
  }

  /** Whether the records of a batch were aborted, as far as batches after it have been observed. */
  isAborted(batch: TransactionPart): boolean {
    if (!batch.isTransactional || batch.isControl) return false
    return this.aborted.has(producerIdOf(batch), baseOffsetOf(batch))
  }
}
