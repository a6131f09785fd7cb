import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import type { SegmentContext } from '../../storage/index.ts'
import type { LogPlace } from '../locate/former-log.ts'
import type { LostMarker, TransactionInDoubt } from '../outcomes/lost-marker.ts'
import { type ProducersAt, TransactionOutcomes } from '../outcomes/transaction-outcomes.ts'
import type { BatchOffsets } from '../scan/open-transactions.ts'
import { PartitionWalk, type WalkEvent } from '../scan/partition-walk.ts'
import { type TransactionPart, TransactionTracker } from '../scan/transaction-tracker.ts'
import { isDamage } from './damage.ts'
import type { IndexedAborts } from './indexed-aborts.ts'

/** The size of a batch with a transaction marker. */
const MARKER_BYTES = 78

export interface TransactionViewOptions {
  readonly context: SegmentContext
  readonly node: LogPlace['node']
  readonly isChosen: LogPlace['isChosen']
  readonly start: ProducersAt
  /** The state at or below an offset. With it the walk begins again further back when an earlier transaction matters. */
  readonly earlierStart: ((offset: bigint) => ProducersAt) | undefined
  readonly follow: boolean
  /** For the batches before the walk, if it begins later than the reader does. */
  readonly before: IndexedAborts | undefined
  readonly highWatermark: bigint
  /** The high watermark as the log directory has it, which is beyond the log end if that is lost. */
  readonly checkpoint: bigint | undefined
}

interface Scan {
  readonly isChecked: boolean
  readonly walker: PartitionWalk
  readonly outcomes: TransactionOutcomes
  readonly tracker: TransactionTracker
  /** Two batches overlap, and either may be false: the lowest offset that they can have, and the byte position between them. */
  overlap?: { readonly from: bigint; readonly position: number } | undefined
}

/**
 * The transactions of a partition as far as they have been decided, kept up to date from its own walk. That reads headers, and begins
 * again with all checks if it meets damage, because a header next to damage may be false.
 */
export class TransactionView {
  #options: TransactionViewOptions
  #scan: Scan
  lastStableOffset = 0n

  constructor(options: TransactionViewOptions) {
    this.#options = options
    this.#scan = this.#begin('headers')
    this.#walkToEnd()
  }

  #walkToEnd(): void {
    this.#observe()
    if (!this.#scan.isChecked && this.#isHeldByDamage()) {
      this.#beginChecked()
      this.#observe()
    }
    if (!this.#options.follow) this.#addLost(this.#scan.outcomes.lostAtEnd())
    this.lastStableOffset = this.#scan.tracker.lastStableOffset
    this.#include(this.lastStableOffset)
  }

  /** Each new walk covers at least twice the offsets of the one before, so that the work stays linear. */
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
    this.#scan = this.#begin('headers')
    this.#walkToEnd()
  }

  #begin(read: 'headers' | 'whole'): Scan {
    const { context, node, isChosen, start, follow, highWatermark } = this.#options
    const isChecked = read === 'whole'
    const corrects = isChecked && !follow
    const outcomes = new TransactionOutcomes({ ...context, node, isChosen }, { start })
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
      tracker: new TransactionTracker(highWatermark, outcomes.open),
    }
  }

  #beginChecked(): void {
    this.close()
    this.#scan = this.#begin('whole')
  }

  /** A damaged producer id looks like a transaction that never ends. */
  #isHeldByDamage(): boolean {
    const { context, start, highWatermark } = this.#options
    const startOffset = this.#scan.tracker.lastStableOffset
    if (startOffset < start.from || startOffset >= highWatermark) return false
    const [first] = new PartitionWalk(context, { read: 'whole', startOffset })
    return first?.kind === 'damage'
  }

  #observe(): void {
    for (;;) {
      const { walker, outcomes, isChecked } = this.#scan
      const expected = walker.nextOffset
      const event = walker.next()
      if (event === undefined || event.kind === 'tail') return
      if (event.kind === 'batch') {
        if (event.position + event.batch.sizeInBytes !== this.#scan.overlap?.position)
          this.#scan.overlap = undefined
        const isInOrder = isChecked || event.claim.baseOffset >= expected
        if (isInOrder && this.#take(event.batch, event.claim)) continue
      } else if (event.kind !== 'damage') {
        this.#followOverlap(event, expected)
        continue
      }
      if (isChecked) outcomes.damaged()
      else this.#beginChecked()
    }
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

  /** Takes in what was appended; the high watermark is the log end then, or that of the log directory. */
  refresh(highWatermark: bigint | undefined): void {
    this.#scan.outcomes.refresh()
    this.#observe()
    const { tracker, walker } = this.#scan
    tracker.raiseHighWatermark(highWatermark ?? walker.nextOffset)
    this.lastStableOffset = tracker.lastStableOffset
  }

  /** It grows with {@link refresh}. */
  get doubts(): readonly TransactionInDoubt[] {
    return this.#scan.outcomes.doubts
  }

  isAborted(batch: TransactionPart): boolean {
    if (batch.isTransactional) this.#include(batch.baseOffset)
    return this.#scan.tracker.isAborted(batch) || this.#options.before?.isAborted(batch) === true
  }

  isCommitted(batch: TransactionPart): boolean {
    return !this.isAborted(batch) && this.#scan.tracker.isCommitted(batch)
  }

  close(): void {
    this.#scan.walker.close()
  }
}
