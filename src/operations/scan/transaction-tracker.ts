import type { Batch } from '../../records/batch.ts'
import type { ProducerSnapshotEntry } from '../../storage/index.ts'
import { type CompletedTransaction, OpenTransactions } from './open-transactions.ts'

/**
 * Which transactions are open and which were aborted, found from the batches alone: it also works if a transaction
 * index is missing or wrong. Batches are observed in offset order, ahead of those that {@link isAborted} is asked about.
 */
export class TransactionTracker {
  #highWatermark: bigint
  readonly #open: OpenTransactions
  /** Transactions that ended at or above the high watermark, which is not final. */
  #unreplicated: CompletedTransaction[] = []
  /** Aborted transactions by producer id, in offset order. */
  readonly #aborted = new Map<bigint, CompletedTransaction[]>()

  /** @param producers the state where the observed batches begin */
  constructor(highWatermark: bigint, producers: readonly ProducerSnapshotEntry[] = []) {
    this.#highWatermark = highWatermark
    this.#open = new OpenTransactions(producers)
  }

  /** Takes in the next batch; a control batch must be whole. */
  observe(batch: Batch): void {
    const txn = this.#open.observe(batch)
    if (txn === undefined) return
    const { producerId, outcome } = txn
    if (txn.lastOffset >= this.#highWatermark) this.#unreplicated.push(txn)
    if (outcome === 'commit') return
    const aborted = this.#aborted.get(producerId)
    if (aborted === undefined) this.#aborted.set(producerId, [txn])
    else aborted.push(txn)
  }

  raiseHighWatermark(offset: bigint): void {
    this.#highWatermark = offset
    this.#unreplicated = this.#unreplicated.filter(({ lastOffset }) => lastOffset >= offset)
  }

  /** Where readers of committed records stop: at the first transaction not decided below the high watermark. */
  get lastStableOffset(): bigint {
    let stable = this.#highWatermark
    for (const firstOffset of this.#open.firstOffsets.values()) {
      if (firstOffset < stable) stable = firstOffset
    }
    for (const { firstOffset } of this.#unreplicated) {
      if (firstOffset < stable) stable = firstOffset
    }
    return stable
  }

  /** Whether the records of a batch are of no transaction, or of one that was committed, as far as batches after it have been observed. */
  isCommitted(batch: Batch): boolean {
    if (!batch.isTransactional || batch.isControl) return true
    const openFrom = this.#open.firstOffsets.get(batch.producerId)
    return !this.isAborted(batch) && (openFrom === undefined || batch.baseOffset < openFrom)
  }

  /** Whether the records of a batch were aborted, as far as batches after it have been observed. */
  isAborted(batch: Batch): boolean {
    if (!batch.isTransactional || batch.isControl) return false
    const aborted = this.#aborted.get(batch.producerId) ?? []
    const { baseOffset } = batch
    let low = 0
    let high = aborted.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((aborted[middle]?.lastOffset ?? 0n) < baseOffset) low = middle + 1
      else high = middle
    }
    const txn = aborted[low]
    return txn !== undefined && txn.firstOffset <= baseOffset
  }
}
