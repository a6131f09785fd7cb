/**
 * Decides how the transactions of a log have ended.
 *
 * A transaction begins with a transactional batch of a producer, and ends with that producer's next
 * marker, which says commit or abort. Until then it is open. `OpenTransactions` pairs the two, and
 * an intact log needs no more than that.
 *
 * A marker may be missing: in damage, in a lost segment, or in a file that the user has not given.
 * The producer's next marker would then decide a transaction that is not its own. So where a
 * transaction is open at missing offsets, `MarkerSearch` reads on, and consults the files beside
 * the log (`TransactionEvidence`). Producer snapshots show whether the transaction had ended, and
 * transaction indexes list every abort (`ListedAborts`). If it had ended, the result is a
 * `LostMarker`, which takes the place of the real one. If nothing proves the outcome, the
 * transaction is also in doubt (`TransactionInDoubt`), and the caller must report that or refuse.
 *
 * A command that sees every batch, such as a copy, a restore or a salvage, passes each to
 * `TransactionOutcomes`, and learns an outcome at the marker. A read needs the outcome before it
 * delivers the records, so read/transactions/transaction-scan.ts runs a second walk ahead of the reader,
 * in one of two ways:
 *
 * - `TransactionLookahead` scans only as far as the marker that is asked for. The default isolation
 *   uses it.
 * - `TransactionView` scans to the log end, because `read_committed` needs the last stable offset.
 *
 * Both skip segments that would be fetched twice over a network, and trust the transaction indexes
 * of those (`IndexedAborts`). read/transactions/committed-records.ts decides what the default isolation
 * does with each outcome.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import type { FileSystem } from '../../storage/index.ts'
import type { LogPlace } from '../locate/log-place.ts'
import type { OffsetSpan } from '../losses/missing-offsets.ts'
import {
  type BatchOffsets,
  type CompletedTransaction,
  ongoingIn,
  OpenTransactions,
} from './open-transactions.ts'
import { readOnlyContext } from '../scan/partition-walk.ts'
import { RepeatedWalks } from '../scan/repeated-walks.ts'
import { TransactionEvidence } from './transaction-evidence.ts'
import type { LostMarker, TransactionInDoubt } from './lost-marker.ts'
import { MarkerSearch } from './marker-search.ts'
import type { ProducersAt } from './side-files.ts'

const NONE: readonly LostMarker[] = []

export interface OutcomesOptions {
  /**
   * The producer state at the offset where the walk begins. By default the walk begins at 0 without
   * open transactions.
   */
  readonly start?: ProducersAt | undefined
  /**
   * Present if the batches come from a repaired view of the log, which has gaps where the damage
   * was. `isLacking` says whether a gap is such a place.
   */
  readonly repaired?: { readonly fs: FileSystem; isLacking(gap: OffsetSpan): boolean }
}

/**
 * The outcomes of the transactions that one walk over a log finds. The walk calls
 * {@link lostBefore} and then {@link observe} for each intact batch, and {@link lostAtEnd} after
 * the last. This class reads nothing itself unless a transaction is open at damage, at a gap
 * between segments, or at the log end.
 */
export class TransactionOutcomes {
  readonly open: OpenTransactions
  /**
   * The transactions in doubt that were found so far. The list grows during the walk, and may be
   * ahead of it.
   */
  readonly doubts: TransactionInDoubt[] = []
  readonly #log: LogPlace
  readonly #repaired: OutcomesOptions['repaired']
  #knownEvidence: TransactionEvidence | undefined
  #walks: RepeatedWalks | undefined
  /** The offset after the last batch. It is kept only while a transaction is open. */
  #nextOffset: bigint
  #isDamaged = false
  /** The offset below which searches have decided all missing offsets. */
  #searchedTo = 0n
  /** The exclusive end of the last damaged or lost range that a search has found. */
  #lossEnd = 0n
  /** The offset after the last record that is in doubt. */
  #doubtsEnd = 0n
  /**
   * The lost markers that a search has found and the walk has not reached, in falling order of
   * their offsets.
   */
  #markersAhead: LostMarker[] = []

  constructor(log: LogPlace, { start, repaired }: OutcomesOptions = {}) {
    this.#log = log
    this.#repaired = repaired
    this.open = new OpenTransactions(ongoingIn(start?.producers ?? []))
    this.#nextOffset = start?.from ?? 0n
  }

  /**
   * Records that the walk has found damage after the last batch. Do not call it for a torn tail.
   */
  damaged(): void {
    this.#isDamaged = true
  }

  /** See {@link OpenTransactions.observe}. */
  observe(batch: Batch, offsets: BatchOffsets = batch): CompletedTransaction | undefined {
    const completed = this.open.observe(batch, offsets)
    if (this.open.size > 0) this.#nextOffset = offsets.lastOffset + 1n
    this.#isDamaged = false
    return completed
  }

  /**
   * Records that the walk has passed batches up to `nextOffset` without a gap, and has updated
   * {@link open} itself.
   */
  passed(nextOffset: bigint): void {
    this.#nextOffset = nextOffset
  }

  /**
   * Ends the transactions whose markers are lost between the last batch and `next`, and returns
   * those markers in offset order.
   */
  lostBefore(next: Pick<Batch, 'baseOffset'>): readonly LostMarker[] {
    if (this.open.size === 0) return NONE
    const to = next.baseOffset
    const from = this.#nextOffset
    if (to <= from) return NONE
    if (from >= this.#searchedTo && this.#mayLackMarkers({ from, to })) this.#search(from)
    const lost: LostMarker[] = []
    for (
      let marker = this.#markersAhead.at(-1);
      marker !== undefined;
      marker = this.#markersAhead.at(-1)
    ) {
      if (marker.lastOffset >= to) break
      this.#markersAhead.pop()
      if (marker.lastOffset >= from && this.open.end(marker.producerId)) lost.push(marker)
    }
    return lost
  }

  /** Like {@link lostBefore}, for the offsets after the last batch of the log. */
  lostAtEnd(): readonly LostMarker[] {
    return this.lostBefore({ baseOffset: MAX_INT64 })
  }

  /** Returns the transaction in doubt that a batch belongs to, if one has been found so far. */
  doubtOf(batch: Pick<Batch, 'producerId' | 'baseOffset'>): TransactionInDoubt | undefined {
    if (this.doubts.length === 0) return undefined
    const { producerId, baseOffset } = batch
    if (baseOffset >= this.#doubtsEnd) return undefined
    return this.doubts.findLast(
      (it) =>
        it.producerId === producerId && it.firstOffset <= baseOffset && baseOffset <= it.lastOffset,
    )
  }

  /**
   * Whether damage or a proven loss may have destroyed the marker of a transaction in doubt.
   * Otherwise the marker may be in a file that was not given, or may have been compacted away.
   */
  isAtLoss({ firstOffset }: Pick<TransactionInDoubt, 'firstOffset'>): boolean {
    return this.#lossEnd > firstOffset
  }

  /** Whether the outcome is only a guess, because the real marker may be in a file that was not given. */
  isGuessed(marker: LostMarker): boolean {
    return marker.isInDoubt && !this.isAtLoss(marker) && this.#evidence.completeness !== 'whole'
  }

  /**
   * Forgets the cached evidence. Call it when the log may have grown since the walk reached its
   * end.
   */
  refresh(): void {
    this.#knownEvidence = this.#walks = undefined
    this.#searchedTo = 0n
  }

  get #evidence(): TransactionEvidence {
    return (this.#knownEvidence ??= new TransactionEvidence(this.#log))
  }

  /**
   * Whether a gap may have contained markers: it is at damage, between segments, or a missing end
   * of the log.
   */
  #mayLackMarkers(gap: OffsetSpan): boolean {
    if (this.#isDamaged || this.#repaired?.isLacking(gap) === true) return true
    if (this.#evidence.betweenSegments(gap) !== undefined) return true
    return gap.to === MAX_INT64 && this.#evidence.afterEnd(gap.from) !== undefined
  }

  /**
   * Searches from the first missing offset on, and keeps the lost markers until the walk reaches
   * them.
   */
  #search(from: bigint): void {
    this.#walks ??= new RepeatedWalks(
      readOnlyContext(this.#repaired?.fs ?? this.#log.fs, this.#log.dir),
    )
    const search = new MarkerSearch(this.#evidence, this.open)
    const { markers, doubts, endOffset, lossEnd } = search.run(
      this.#walks.begin({ read: 'whole', startOffset: from - 1n, corrects: true }),
      from,
      (gap) => this.#repaired?.isLacking(gap) === true,
    )
    this.#markersAhead = markers.toReversed()
    this.#searchedTo = endOffset
    this.#lossEnd = highest(this.#lossEnd, lossEnd)
    for (const doubt of doubts) {
      this.doubts.push(doubt)
      this.#doubtsEnd = highest(this.#doubtsEnd, doubt.lastOffset + 1n)
    }
  }
}
