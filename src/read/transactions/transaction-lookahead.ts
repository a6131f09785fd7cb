/**
 * Finds the outcomes of transactions for a read without `--isolation`, by scanning ahead of the
 * reader only as far as each marker. sources/outcomes/transaction-outcomes.ts explains the whole
 * scheme.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import type { TransactionInDoubt } from '../../sources/outcomes/lost-marker.ts'
import { baseOffsetOf, type Int64, int64From, producerIdOf } from '../../sources/outcomes/int64.ts'
import type {
  OngoingTransaction,
  TransactionPart,
} from '../../sources/outcomes/open-transactions.ts'
import type { IndexedAborts } from '../../sources/outcomes/indexed-aborts.ts'
import { TransactionScan, type TransactionScanOptions } from './transaction-scan.ts'

export interface LookaheadOptions extends Omit<
  TransactionScanOptions,
  'start' | 'highWatermark' | 'checkpoint'
> {
  /**
   * Returns where a scan begins that has to decide the batch at `offset`. If that is after the
   * batch, `before` decides the earlier batches from the transaction indexes.
   */
  readonly startFor: (
    offset: bigint,
  ) => Pick<TransactionScanOptions, 'start'> & { readonly before?: IndexedAborts }
}

type Outcome = 'committed' | 'aborted' | 'open'

interface Doubt extends TransactionInDoubt {
  /**
   * Whether damage or a proven loss may have destroyed the marker; see
   * `TransactionOutcomes.isAtLoss`.
   */
  readonly isAtLoss: boolean
}

/** The scan that is under way. */
interface ActiveScan {
  /** The first offset that the scan can decide. */
  from: Int64
  readonly scan: TransactionScan
  readonly before: IndexedAborts | undefined
  isFinished: boolean
  /** The offset below which every batch belongs to a transaction that has ended. */
  decidedBelow: Int64
}

/**
 * Finds out how the transaction of a batch has ended. It reads nothing until it is asked, and at
 * first only from that batch to its marker. It forgets the transactions before the batch, and
 * begins again if it is asked for one of them. A marker counts even above the high watermark. Close
 * it.
 */
export class TransactionLookahead {
  readonly #options: LookaheadOptions
  #active: ActiveScan | undefined
  #mustCheck = false

  constructor(options: LookaheadOptions) {
    this.#options = options
  }

  /**
   * Returns the outcome of a batch's transaction, which is `open` if the log has no marker for it.
   * @param batch a transactional batch that is not a marker
   */
  outcomeOf(batch: TransactionPart): Outcome {
    const offset = baseOffsetOf(batch)
    const active = this.#activeScanFor(offset)
    if (active.before?.isAborted(batch) === true) return 'aborted'
    if (offset >= active.decidedBelow && !this.#scanToMarker(active, batch)) return 'open'
    return active.scan.aborted.has(producerIdOf(batch), offset) ? 'aborted' : 'committed'
  }

  /**
   * Returns the doubt if the outcome that {@link outcomeOf} has just given for a batch is a guess,
   * because the marker is missing.
   */
  doubtOf(batch: TransactionPart): Doubt | undefined {
    const outcomes = this.#active?.scan.outcomes
    const doubt = outcomes?.doubtOf(batch)
    return outcomes && doubt && { ...doubt, isAtLoss: outcomes.isAtLoss(doubt) }
  }

  /**
   * Returns the transactions that are still open after `offset`. The scan must not have passed that
   * offset yet.
   */
  openAfter(offset: bigint): OngoingTransaction[] {
    const { scan } = this.#activeScanFor(offset)
    while (scan.nextOffset <= offset && scan.advance(offset + 1n));
    return scan.outcomes.open.values().filter(({ firstOffset }) => firstOffset <= offset)
  }

  /**
   * Records that the reader has found damage. A header next to damage may be false, so the scan
   * begins again and checks each batch.
   */
  damaged(): void {
    this.#mustCheck = true
    if (this.#active?.scan.isChecked !== false) return
    this.close()
    this.#active = undefined
  }

  /** Forgets the cached evidence, because the log may have grown. */
  refresh(): void {
    this.#active?.scan.outcomes.refresh()
  }

  close(): void {
    this.#active?.scan.close()
  }

  /** Scans until the transaction of a batch has ended. Returns false if the log ends first. */
  #scanToMarker(active: ActiveScan, batch: TransactionPart): boolean {
    const offset = baseOffsetOf(batch)
    const { scan } = active
    const isUndecided = (): boolean => scan.nextOffset <= offset || scan.outcomes.open.has(batch)
    if (!isUndecided()) return true
    // At damage the scan begins again and forgets its outcomes, so nothing counts as decided until
    // it has finished.
    active.decidedBelow = 0
    while (isUndecided()) {
      if (active.isFinished) return false
      // Once the earlier aborts are dropped, this scan can no longer decide earlier batches.
      if (scan.aborted.forgetBelow(offset)) active.from = offset
      if (scan.advance()) continue
      // In a followed log the marker may still be appended, so the scan is not finished.
      if (this.#options.follow) return false
      scan.finish()
      active.isFinished = true
    }
    active.decidedBelow = int64From(lowest(scan.nextOffset, scan.lastStableOffset))
    return true
  }

  #activeScanFor(offset: Int64): ActiveScan {
    if (this.#active !== undefined && this.#active.from <= offset) return this.#active
    this.close()
    const { start, before } = this.#options.startFor(BigInt(offset))
    const scan = new TransactionScan({
      ...this.#options,
      start,
      highWatermark: MAX_INT64,
      checkpoint: undefined,
    })
    if (this.#mustCheck) scan.beginChecked()
    const from = before === undefined ? int64From(start.from) : 0
    return (this.#active = { from, scan, before, isFinished: false, decidedBelow: 0 })
  }
}
