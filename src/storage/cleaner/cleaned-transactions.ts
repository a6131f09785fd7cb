import { int64Key } from '../../base/collections/safe-key.ts'
import type { Batch } from '../../records/batch.ts'
import { readControlRecordType } from '../../records/control-record.ts'
import type { AbortedTxn, TransactionIndex } from '../segments/txn-index.ts'

/**
 * The most aborted transactions that {@link CleanedTransactions.catchUp} processes in one call.
 * Hundreds of thousands may be open where a segment begins.
 */
const ABORTS_PER_STEP = 500

interface OngoingAbort {
  readonly txn: AbortedTxn
  /** Whether a data batch of the transaction was seen, in which case its marker is still needed. */
  isObserved: boolean
}

/**
 * Tracks the transactions of a log while the cleaner reads it from the start, to tell which batches
 * were aborted, and which markers have no data left. Batches must be given in the order of their
 * offsets.
 *
 * Kafka: storage/internals/log/CleanedTransactionMetadata.java
 */
export class CleanedTransactions {
  /** The producers that have had a batch of a committed transaction since their last marker. */
  readonly #committed = new Set<string>()
  /** The aborted transactions that are open at the current offset, by producer id. */
  readonly #aborted = new Map<string, OngoingAbort>()
  /**
   * The aborted transactions that have not been reached yet, as a binary min-heap by first offset.
   */
  readonly #pending: AbortedTxn[] = []
  /**
   * The transaction index of the cleaned segment, to which the aborted transactions that are still
   * needed are written.
   */
  cleanedIndex: TransactionIndex | undefined

  add(txn: AbortedTxn): void {
    const heap = this.#pending
    let at = heap.length
    for (; at > 0; at = (at - 1) >> 1) {
      const parent = heap[(at - 1) >> 1] ?? txn
      if (parent.firstOffset <= txn.firstOffset) break
      heap[at] = parent
    }
    heap[at] = txn
  }

  #removeFirst(): void {
    const heap = this.#pending
    const last = heap.pop()
    if (last === undefined || heap.length === 0) return
    let at = 0
    for (let left = heap[1]; left !== undefined; left = heap[2 * at + 1]) {
      const right = heap[2 * at + 2]
      const child = right !== undefined && right.firstOffset < left.firstOffset ? right : left
      if (last.firstOffset <= child.firstOffset) break
      heap[at] = child
      at = 2 * at + (child === left ? 1 : 2)
    }
    heap[at] = last
  }

  /**
   * Tracks a data batch. Returns true if its transaction was aborted, so that all its records can
   * be removed.
   */
  onDataBatch(batch: Batch): boolean {
    this.#consumeUpTo(batch.lastOffset)
    if (!batch.isTransactional) return false
    const aborted = this.#aborted.get(int64Key(batch.producerId))
    if (aborted !== undefined) {
      aborted.isObserved = true
      return true
    }
    this.#committed.add(int64Key(batch.producerId))
    return false
  }

  /**
   * Tracks a control batch, which must have all its bytes. Returns true if the batch is no longer
   * needed.
   */
  onControlBatch(batch: Batch): boolean {
    this.#consumeUpTo(batch.lastOffset)
    const first = batch.records().next()
    if (first.done === true) return true
    const producer = int64Key(batch.producerId)
    switch (readControlRecordType(first.value.key, batch.place)) {
      case 'ABORT': {
        const aborted = this.#aborted.get(producer)
        this.#aborted.delete(producer)
        if (aborted?.isObserved !== true) return true
        this.cleanedIndex?.append(aborted.txn)
        return false
      }
      case 'COMMIT':
        return !this.#committed.delete(producer)
      default:
        return false
    }
  }

  /**
   * Opens up to `ABORTS_PER_STEP` of the aborted transactions that begin at or below `offset`, and
   * returns whether more are left. Calling it before a batch that ends at `offset` spreads that
   * work over several steps.
   */
  catchUp(offset: bigint): boolean {
    return this.#consumeUpTo(offset, ABORTS_PER_STEP)
  }

  #consumeUpTo(offset: bigint, maxCount = Infinity): boolean {
    for (let txn = this.#pending[0]; txn !== undefined; txn = this.#pending[0]) {
      if (txn.firstOffset > offset) break
      if (maxCount-- === 0) return true
      this.#removeFirst()
      const producer = int64Key(txn.producerId)
      if (!this.#aborted.has(producer)) this.#aborted.set(producer, { txn, isObserved: false })
    }
    return false
  }
}
