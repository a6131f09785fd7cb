/**
 * The second walk over a log, which runs ahead of a reader to find the transaction markers before
 * the records are delivered. `TransactionLookahead` and `TransactionView` drive it, and
 * sources/outcomes/transaction-outcomes.ts explains the whole scheme.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import type { SegmentContext } from '../../storage/index.ts'
import type { LogPlace } from '../../sources/locate/log-place.ts'
import { AbortedRanges } from '../../sources/outcomes/aborted-ranges.ts'
import { int64From } from '../../sources/outcomes/int64.ts'
import type { LostMarker } from '../../sources/outcomes/lost-marker.ts'
import type { ProducersAt } from '../../sources/outcomes/side-files.ts'
import { TransactionOutcomes } from '../../sources/outcomes/transaction-outcomes.ts'
import type {
  BatchOffsets,
  CompletedTransaction,
} from '../../sources/outcomes/open-transactions.ts'
import { PartitionWalk, type WalkEvent } from '../../sources/scan/partition-walk.ts'
import { isBatchDamage } from '../damage.ts'

/** The size of a batch with a transaction marker. */
const MARKER_BYTES = 78

export interface TransactionScanOptions {
  readonly log: LogPlace
  /** The files of that log as the reader sees them. */
  readonly context: SegmentContext
  /** The offset at which the scan begins, with the producer state there. */
  readonly start: ProducersAt
  readonly follow: boolean
  readonly highWatermark: bigint
  /**
   * The high watermark in the log directory's checkpoint, if any. Unlike `highWatermark`, it lies
   * beyond the log end if that end is lost.
   */
  readonly checkpoint: bigint | undefined
}

/** The state of one attempt, which is replaced when the scan begins again. */
interface ScanState {
  readonly isChecked: boolean
  readonly walker: PartitionWalk
  readonly outcomes: TransactionOutcomes
  readonly aborted: AbortedRanges
  highWatermark: bigint
  /** The transactions whose markers are at or above the high watermark, and so still hold the last stable offset back. */
  unreplicated: CompletedTransaction[]
  /**
   * Present while the scan is at two batches whose offsets overlap, so that either may be false. It
   * has the lowest offset that they can have, and the byte position between them.
   */
  overlap?: { readonly from: bigint; readonly position: number } | undefined
}

/**
 * Finds the open and the aborted transactions from their markers, even if a transaction index is
 * missing or wrong. It reads only headers at first. If it finds damage, it begins again and checks
 * every batch, because a header next to damage may be false. Close it.
 */
export class TransactionScan {
  readonly #options: TransactionScanOptions
  #scan: ScanState

  constructor(options: TransactionScanOptions) {
    this.#options = options
    this.#scan = this.#begin('headers')
  }

  get isChecked(): boolean {
    return this.#scan.isChecked
  }

  get aborted(): AbortedRanges {
    return this.#scan.aborted
  }

  get outcomes(): TransactionOutcomes {
    return this.#scan.outcomes
  }

  /** The offset below which all batches have been scanned. */
  get nextOffset(): bigint {
    return this.#scan.walker.wantedOffset
  }

  /** The offset of the first transaction that has not ended below the high watermark, or else the high watermark. */
  get lastStableOffset(): bigint {
    const { outcomes, unreplicated, highWatermark } = this.#scan
    let stable = lowest(highWatermark, outcomes.open.firstOffset)
    for (const { firstOffset } of unreplicated) if (firstOffset < stable) stable = firstOffset
    return stable
  }

  raiseHighWatermark(offset: bigint): void {
    const scan = this.#scan
    scan.highWatermark = offset
    scan.unreplicated = scan.unreplicated.filter(({ lastOffset }) => lastOffset >= offset)
  }

  #begin(read: 'headers' | 'whole'): ScanState {
    const { log, context, start, follow, highWatermark } = this.#options
    const isChecked = read === 'whole'
    const corrects = isChecked && !follow
    return {
      isChecked,
      outcomes: new TransactionOutcomes({ ...log, fs: context.fs }, { start }),
      walker: new PartitionWalk(context, {
        read,
        startOffset: start.from,
        follow,
        corrects,
        doubtsBelow: MAX_INT64,
      }),
      aborted: new AbortedRanges(),
      highWatermark,
      unreplicated: [],
    }
  }

  /** Begins again from the start, and checks each batch's checksum and offsets. */
  beginChecked(): void {
    this.close()
    this.#scan = this.#begin('whole')
  }

  /**
   * Takes in the next event of the walk, and the following batches that are already in memory.
   * Returns false at the log end.
   * @param endOffset the offset below which those following batches must end
   */
  advance(endOffset = MAX_INT64): boolean {
    const { walker, outcomes, isChecked } = this.#scan
    const expected = walker.nextOffset
    const event = walker.next()
    if (event === undefined || event.kind === 'tail') return false
    if (event.kind === 'batch') {
      // An overlap lasts only while the scan is at the first of its two batches.
      if (event.position + event.batch.sizeInBytes !== this.#scan.overlap?.position)
        this.#scan.overlap = undefined
      const isInOrder = isChecked || event.claim.baseOffset >= expected
      if (isInOrder && this.#take(event.batch, event.claim)) {
        this.#passBuffered(endOffset)
        return true
      }
    } else if (event.kind !== 'damage') {
      this.#followOverlap(event, expected)
      return true
    }
    // The walk has reported damage, or the batch was out of order or unreadable. A scan of headers
    // begins again, and a checked one records that a marker may be lost here.
    if (isChecked) outcomes.damaged()
    else this.beginChecked()
    return true
  }

  /**
   * Ends the transactions whose markers are lost after the last batch. Call it at the end of a log
   * that is not followed.
   */
  finish(): void {
    this.#addLost(this.#scan.outcomes.lostAtEnd())
  }

  close(): void {
    this.#scan.walker.close()
  }

  #passBuffered(endOffset: bigint): void {
    const { walker, outcomes, highWatermark, overlap } = this.#scan
    if (overlap !== undefined) return
    const from = walker.nextOffset
    walker.passBuffered(Number(lowest(endOffset, highWatermark)), this.#takeBuffered)
    if (walker.nextOffset > from) outcomes.passed(walker.nextOffset)
  }

  /**
   * Takes in a batch that was already in memory. It has a right checksum, follows no gap and is
   * below the high watermark, so it needs none of the checks of `#take`.
   */
  readonly #takeBuffered = (batch: Batch): boolean => {
    const { outcomes, aborted } = this.#scan
    try {
      const ended = outcomes.open.track(batch)
      if (ended?.outcome === 'abort')
        aborted.add(ended.producerId, ended.firstOffset, ended.lastOffset)
      return true
    } catch (error) {
      if (!isBatchDamage(error)) throw error
      return false
    }
  }

  /**
   * Handles the events of two overlapping batches. If the skipped one is a marker, it still ends
   * its transaction: it may be the true batch, and its checksum proves the outcome in any case.
   */
  #followOverlap(event: WalkEvent, nextOffset: bigint): void {
    const scan = this.#scan
    if (event.kind === 'doubted')
      scan.overlap = { from: nextOffset, position: event.position + event.batch.sizeInBytes }
    if (event.kind !== 'skipped' || event.position !== scan.overlap?.position) return
    const batch = event.batch?.()
    if (batch?.isControl !== true || !batch.isValid()) return
    this.#take(batch, { baseOffset: nextOffset - 1n, lastOffset: nextOffset - 1n })
    scan.outcomes.damaged()
  }

  /**
   * Takes in one batch.
   * @returns false for a damaged batch, which the reader will find too, and report
   */
  #take(header: Batch, offsets: BatchOffsets): boolean {
    const { walker, outcomes, isChecked, overlap } = this.#scan
    try {
      const needsCheck = !isChecked && this.#mayBeMarker(header)
      const batch = needsCheck ? walker.whole(header) : header
      if (needsCheck && !batch.isValid()) return false
      this.#addLost(outcomes.lostBefore(offsets))
      const completed = outcomes.observe(batch, offsets)
      // An overlapping marker counts by its lowest possible offset. If damage has raised its offset
      // above the high watermark, reading would otherwise end before the damage is reported.
      const isReplicated = overlap && overlap.from < this.#options.highWatermark
      if (completed !== undefined) this.#add(completed, isReplicated)
      return true
    } catch (error) {
      if (!isBatchDamage(error)) throw error
      return false
    }
  }

  /**
   * Whether a batch may be a marker, and so has to be read whole. A marker with damaged attributes
   * still has a marker's size.
   */
  #mayBeMarker({ isControl, sizeInBytes }: Batch): boolean {
    return isControl || (sizeInBytes === MARKER_BYTES && this.#scan.outcomes.open.size > 0)
  }

  /**
   * Records the transactions whose markers are lost. Such a marker may lie beyond the log end, so
   * it is compared with the checkpoint and not with the high watermark.
   */
  #addLost(markers: readonly LostMarker[]): void {
    const { checkpoint } = this.#options
    for (const marker of markers)
      this.#add(marker, checkpoint === undefined || marker.lastOffset < checkpoint)
  }

  #add(txn: CompletedTransaction, isReplicated = txn.lastOffset < this.#scan.highWatermark): void {
    const { producerId, firstOffset, lastOffset, outcome } = txn
    if (!isReplicated) this.#scan.unreplicated.push(txn)
    if (outcome === 'abort')
      this.aborted.add(int64From(producerId), int64From(firstOffset), int64From(lastOffset))
  }
}
