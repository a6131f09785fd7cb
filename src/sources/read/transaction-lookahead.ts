import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import type { TransactionInDoubt } from '../outcomes/lost-marker.ts'
import type { OngoingTransaction } from '../scan/open-transactions.ts'
import type { TransactionPart } from '../scan/transaction-tracker.ts'
import type { IndexedAborts } from './indexed-aborts.ts'
import { TransactionScan, type TransactionScanOptions } from './transaction-scan.ts'

/** A long read takes less time if it seldom changes between the scan and its own walk. */
const MAX_STEP_BATCHES = 16_384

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
  /** Each transaction with a batch below this offset has ended. */
  decidedBelow: bigint
  /** At least so many batches are scanned when the next marker is needed. */
  leastCount: number
}

/**
 * Finds out how the transaction of a batch has ended. It reads nothing until it is asked, and at first only from that batch to its marker.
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
    if (baseOffset >= begun.decidedBelow && !this.#scanToMarker(begun, batch)) return 'open'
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

  /** False if the log ends first. */
  #scanToMarker(begun: Begun, batch: TransactionPart): boolean {
    const { scan } = begun
    if (!isOpen(scan, batch)) return true
    // At damage the scan begins again, and forgets what it has decided.
    begun.decidedBelow = 0n
    for (let left = begun.leastCount; left > 0 && !begun.isFinished && scan.advance(); left--);
    begun.leastCount = Math.min(2 * begun.leastCount + 1, MAX_STEP_BATCHES)
    while (isOpen(scan, batch)) {
      if (begun.isFinished) return false
      if (scan.advance()) continue
      if (this.#options.follow) return false
      scan.finish()
      begun.isFinished = true
    }
    begun.decidedBelow = lowest(scan.nextOffset, scan.tracker.lastStableOffset)
    return true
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
    return (this.#begun = {
      from,
      scan,
      before,
      isFinished: false,
      decidedBelow: 0n,
      leastCount: 0,
    })
  }
}

/** Whether a scan has yet to reach a batch, or the end of its transaction. */
function isOpen(scan: TransactionScan, { producerId, baseOffset }: TransactionPart): boolean {
  if (scan.nextOffset <= baseOffset) return true
  const open = scan.outcomes.open.byProducer.get(producerId)
  return open !== undefined && open.firstOffset <= baseOffset
}
