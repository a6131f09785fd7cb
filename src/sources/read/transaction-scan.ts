import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import type { SegmentContext } from '../../storage/index.ts'
import type { LostMarker } from '../outcomes/lost-marker.ts'
import { type ProducersAt, TransactionOutcomes } from '../outcomes/transaction-outcomes.ts'
import type { BatchOffsets } from '../scan/open-transactions.ts'
import { PartitionWalk, type WalkEvent } from '../scan/partition-walk.ts'
import { TransactionRun } from '../scan/transaction-run.ts'
import { TransactionTracker } from '../scan/transaction-tracker.ts'
import { isDamage } from './damage.ts'
import type { LogPlace } from '../locate/log-place.ts'

/** The size of a batch with a transaction marker. */
const MARKER_BYTES = 78

export interface TransactionScanOptions {
  readonly log: LogPlace
  /** The files of that log as the reader sees them. */
  readonly context: SegmentContext
  readonly start: ProducersAt
  readonly follow: boolean
  readonly highWatermark: bigint
  /** The high watermark as the log directory has it, which is beyond the log end if that is lost. */
  readonly checkpoint: bigint | undefined
}

interface Scan {
  readonly isChecked: boolean
  readonly walker: PartitionWalk
  readonly outcomes: TransactionOutcomes
  readonly tracker: TransactionTracker
  readonly run: TransactionRun
  /** Two batches overlap, and either may be false: the lowest offset that they can have, and the byte position between them. */
  overlap?: { readonly from: bigint; readonly position: number } | undefined
}

/**
 * A walk that finds out how transactions have ended. It reads headers, and begins again with all checks if it meets damage, because a
 * header next to damage may be false. Close it.
 */
export class TransactionScan {
  readonly #options: TransactionScanOptions
  #scan: Scan

  constructor(options: TransactionScanOptions) {
    this.#options = options
    this.#scan = this.#begin('headers')
  }

  get isChecked(): boolean {
    return this.#scan.isChecked
  }

  get tracker(): TransactionTracker {
    return this.#scan.tracker
  }

  get outcomes(): TransactionOutcomes {
    return this.#scan.outcomes
  }

  /** All batches below this offset were passed. */
  get nextOffset(): bigint {
    return this.#scan.walker.wantedOffset
  }

  #begin(read: 'headers' | 'whole'): Scan {
    const { log, context, start, follow, highWatermark } = this.#options
    const isChecked = read === 'whole'
    const corrects = isChecked && !follow
    const outcomes = new TransactionOutcomes({ ...log, fs: context.fs }, { start })
    const tracker = new TransactionTracker(highWatermark, outcomes.open)
    return {
      isChecked,
      walker: new PartitionWalk(context, {
        read,
        startOffset: start.from,
        follow,
        corrects,
        doubtsBelow: MAX_INT64,
      }),
      outcomes,
      tracker,
      run: new TransactionRun(outcomes.open, tracker.aborted),
    }
  }

  /** Begins again, and checks each batch. */
  beginChecked(): void {
    this.close()
    this.#scan = this.#begin('whole')
  }

  /**
   * Takes in the next event of the walk, and the batches after it that were read with it; false at the log end.
   * @param endOffset those batches end below it
   */
  advance(endOffset = MAX_INT64): boolean {
    const { walker, outcomes, isChecked } = this.#scan
    const expected = walker.nextOffset
    const event = walker.next()
    if (event === undefined || event.kind === 'tail') return false
    if (event.kind === 'batch') {
      if (event.position + event.batch.sizeInBytes !== this.#scan.overlap?.position)
        this.#scan.overlap = undefined
      const isInOrder = isChecked || event.claim.baseOffset >= expected
      if (isInOrder && this.#take(event.batch, event.claim)) {
        this.#takeBuffered(endOffset)
        return true
      }
    } else if (event.kind !== 'damage') {
      this.#followOverlap(event, expected)
      return true
    }
    if (isChecked) outcomes.damaged()
    else this.beginChecked()
    return true
  }

  /** At the end of a log that is not followed: ends the transactions whose markers are lost there. */
  finish(): void {
    this.#addLost(this.#scan.outcomes.lostAtEnd())
  }

  close(): void {
    this.#scan.walker.close()
  }

  #takeBuffered(endOffset: bigint): void {
    const { walker, outcomes, tracker, run, overlap } = this.#scan
    if (overlap !== undefined) return
    const from = walker.nextOffset
    walker.passBuffered(Number(lowest(endOffset, tracker.highWatermark)), run.take)
    run.end()
    if (walker.nextOffset > from) outcomes.passed(walker.nextOffset)
  }

  /** A marker that is left out for an overlap may be the true batch, and its checksum proves the outcome in any case. */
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

  /** @returns false for a damaged batch, which reading comes upon too, and reports */
  #take(header: Batch, offsets: BatchOffsets): boolean {
    const { walker, outcomes, tracker, isChecked, overlap } = this.#scan
    try {
      const needsCheck = !isChecked && this.#mayBeMarker(header)
      const batch = needsCheck ? walker.whole(header) : header
      if (needsCheck && !batch.isValid()) return false
      this.#addLost(outcomes.lostBefore(offsets))
      const completed = outcomes.observe(batch, offsets)
      // A marker whose offset has grown beyond the high watermark would end reading before the damage.
      const isReplicated = overlap && overlap.from < this.#options.highWatermark
      if (completed !== undefined) tracker.add(completed, isReplicated)
      return true
    } catch (error) {
      if (!isDamage(error)) throw error
      return false
    }
  }

  /** A marker with damaged attributes still has its size. */
  #mayBeMarker({ isControl, sizeInBytes }: Batch): boolean {
    return (
      isControl || (sizeInBytes === MARKER_BYTES && this.#scan.outcomes.open.byProducer.size > 0)
    )
  }

  #addLost(markers: readonly LostMarker[]): void {
    const { checkpoint } = this.#options
    for (const marker of markers)
      this.#scan.tracker.add(marker, checkpoint === undefined || marker.lastOffset < checkpoint)
  }
}
