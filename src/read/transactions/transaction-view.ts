/**
 * Finds the last stable offset and the aborted transactions for `read_committed`, by scanning the
 * log to its end before the read begins. sources/outcomes/transaction-outcomes.ts explains the
 * whole scheme.
 */
import { lowest } from '../../base/collections/highest.ts'
import { baseOffsetOf, producerIdOf } from '../../sources/outcomes/int64.ts'
import type { TransactionInDoubt } from '../../sources/outcomes/lost-marker.ts'
import type { ProducersAt } from '../../sources/outcomes/side-files.ts'
import { PartitionWalk } from '../../sources/scan/partition-walk.ts'
import type { TransactionPart } from '../../sources/outcomes/open-transactions.ts'
import type { IndexedAborts } from '../../sources/outcomes/indexed-aborts.ts'
import { TransactionScan, type TransactionScanOptions } from './transaction-scan.ts'

export interface TransactionViewOptions extends TransactionScanOptions {
  /**
   * Returns the producer state at or below an offset. If it is given, the scan begins again further
   * back when an earlier transaction matters, as for `--last`.
   */
  readonly earlierStart: ((offset: bigint) => ProducersAt) | undefined
  /**
   * The aborts for the batches before the scan's start, if the scan begins later than the reader
   * does.
   */
  readonly before: IndexedAborts | undefined
}

/**
 * The outcomes of a partition's transactions as far as they are decided. The constructor scans to
 * the log end. Close it.
 */
export class TransactionView {
  #options: TransactionViewOptions
  #scan: TransactionScan
  lastStableOffset = 0n

  constructor(options: TransactionViewOptions) {
    this.#options = options
    this.#scan = new TransactionScan(options)
    this.#walkToEnd()
  }

  #walkToEnd(): void {
    while (this.#scan.advance());
    if (!this.#scan.isChecked && this.#isBlockedByDamage()) {
      this.#scan.beginChecked()
      while (this.#scan.advance());
    }
    if (!this.#options.follow) this.#scan.finish()
    this.lastStableOffset = this.#scan.lastStableOffset
    this.#include(this.lastStableOffset)
  }

  /**
   * Scans again from further back if `offset` lies before the scan's start. Each new scan covers at
   * least twice the offsets of the one before, so that the total work stays linear.
   */
  #include(offset: bigint): void {
    const {
      start: { from },
      earlierStart,
      highWatermark,
    } = this.#options
    if (earlierStart === undefined || offset >= from) return
    const start = earlierStart(lowest(offset, from - (highWatermark - from)))
    if (start.from >= from) return
    this.#options = { ...this.#options, start }
    this.close()
    this.#scan = new TransactionScan(this.#options)
    this.#walkToEnd()
  }

  /**
   * Whether the batch at the last stable offset is damaged. A damaged producer id looks like a
   * transaction that never ends.
   */
  #isBlockedByDamage(): boolean {
    const { context, start, highWatermark } = this.#options
    const startOffset = this.#scan.lastStableOffset
    if (startOffset < start.from || startOffset >= highWatermark) return false
    const [first] = new PartitionWalk(context, { read: 'whole', startOffset })
    return first?.kind === 'damage'
  }

  /**
   * Scans what was appended.
   * @param highWatermark the high watermark from the log directory's checkpoint; without one, the
   * log end counts
   */
  refresh(highWatermark: bigint | undefined): void {
    this.#scan.outcomes.refresh()
    while (this.#scan.advance());
    this.#scan.raiseHighWatermark(highWatermark ?? this.#scan.nextOffset)
    this.lastStableOffset = this.#scan.lastStableOffset
  }

  /**
   * The transactions whose outcome is a guess, because their marker is missing. The list grows with
   * {@link refresh}.
   */
  get doubts(): readonly TransactionInDoubt[] {
    return this.#scan.outcomes.doubts
  }

  isAborted(batch: TransactionPart): boolean {
    if (!batch.isTransactional) return false
    this.#include(batch.baseOffset)
    if (batch.isControl) return false
    if (this.#scan.aborted.has(producerIdOf(batch), baseOffsetOf(batch))) return true
    return this.#options.before?.isAborted(batch) === true
  }

  isCommitted(batch: TransactionPart): boolean {
    return !this.isAborted(batch) && !this.#scan.outcomes.open.has(batch)
  }

  close(): void {
    this.#scan.close()
  }
}
