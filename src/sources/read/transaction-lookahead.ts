import { MAX_INT64 } from '../../base/bytes/limits.ts'
import type { TransactionInDoubt } from '../outcomes/lost-marker.ts'
import type { OngoingTransaction } from '../scan/open-transactions.ts'
import type { TransactionPart } from '../scan/transaction-tracker.ts'
import type { IndexedAborts } from './indexed-aborts.ts'
import { TransactionScan, type TransactionScanOptions } from './transaction-scan.ts'

export interface LookaheadOptions extends Omit<
  TransactionScanOptions,
  'start' | 'highWatermark' | 'checkpoint'
> {
  /** Where a scan begins that has to decide the batch at an offset, and what decides the batches before the scan. */
  readonly startFor: (
    offset: bigint,
  ) => Pick<TransactionScanOptions, 'start'> & { readonly before?: IndexedAborts }
}

type Outcome = 'committed' | 'aborted' | 'open'

interface Doubt extends TransactionInDoubt {
  /** See `TransactionOutcomes.isAtLoss`. */
  readonly isAtLoss: boolean
}

interface Begun {
  /** The first offset that it can decide. */
  readonly from: bigint
  readonly scan: TransactionScan
  readonly before: IndexedAborts | undefined
  isFinished: boolean
}

/**
 * Finds out how the transaction of a batch has ended. It reads nothing until it is asked, and then only from that batch to its marker.
 * A marker counts wherever the high watermark is. Close it.
 */
export class TransactionLookahead {
  readonly #options: LookaheadOptions
  #begun: Begun | undefined
  #mustCheck = false

  constructor(options: LookaheadOptions) {
    this.#options = options
  }

  /** @param batch has records of a transaction */
  outcomeOf({ producerId, baseOffset }: TransactionPart): Outcome {
    // Each read of these two fields of a stored batch makes a bigint.
    const batch = { isTransactional: true, isControl: false, producerId, baseOffset }
    const begun = this.#begunFor(baseOffset)
    const { scan, before } = begun
    if (before?.isAborted(batch) === true) return 'aborted'
    while (isOpen(scan, batch)) {
      if (begun.isFinished) return 'open'
      if (scan.advance()) continue
      if (this.#options.follow) return 'open'
      scan.finish()
      begun.isFinished = true
    }
    return scan.tracker.isAborted(batch) ? 'aborted' : 'committed'
  }

  /** After {@link outcomeOf}: defined if that outcome is a guess, because the marker is missing. */
  doubtOf(batch: TransactionPart): Doubt | undefined {
    const outcomes = this.#begun?.scan.outcomes
    if (outcomes === undefined || outcomes.doubts.length === 0) return undefined
    const { producerId, baseOffset } = batch
    const doubt = outcomes.doubts.findLast(
      (it) =>
        it.producerId === producerId && it.firstOffset <= baseOffset && baseOffset <= it.lastOffset,
    )
    return doubt && { ...doubt, isAtLoss: outcomes.isAtLoss(doubt) }
  }

  /** The transactions that have a batch up to an offset, and no marker there. The scan must not have passed that offset. */
  openAfter(offset: bigint): OngoingTransaction[] {
    const { scan } = this.#begunFor(offset)
    while (scan.nextOffset <= offset && scan.advance());
    return [...scan.outcomes.open.byProducer.values()]
      .filter(({ firstOffset }) => firstOffset <= offset)
      .map((it) => ({ ...it }))
  }

  /** The reader has met damage, next to which a header may be false. */
  damaged(): void {
    this.#mustCheck = true
    if (this.#begun?.scan.isChecked !== false) return
    this.close()
    this.#begun = undefined
  }

  /** The log may have grown. */
  refresh(): void {
    this.#begun?.scan.outcomes.refresh()
  }

  close(): void {
    this.#begun?.scan.close()
  }

  #begunFor(offset: bigint): Begun {
    if (this.#begun !== undefined && this.#begun.from <= offset) return this.#begun
    this.close()
    const { start, before } = this.#options.startFor(offset)
    const scan = new TransactionScan({
      ...this.#options,
      start,
      highWatermark: MAX_INT64,
      checkpoint: undefined,
    })
    if (this.#mustCheck) scan.beginChecked()
    const from = before === undefined ? start.from : 0n
    return (this.#begun = { from, scan, before, isFinished: false })
  }
}

/** Whether a scan has yet to reach a batch, or the end of its transaction. */
function isOpen(scan: TransactionScan, { producerId, baseOffset }: TransactionPart): boolean {
  if (scan.nextOffset <= baseOffset) return true
  const open = scan.outcomes.open.byProducer.get(producerId)
  return open !== undefined && open.firstOffset <= baseOffset
}
