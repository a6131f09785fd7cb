/**
 * Decides the transactions that are open at a hole, which is a range of missing offsets that may
 * have contained their markers. The evidence is the later batches, the producer snapshots and the
 * transaction indexes. sources/outcomes/transaction-outcomes.ts starts the search, and explains the
 * whole scheme.
 *
 * A log's completeness (sources/locate/log-place.ts) matters here: it is `whole` for the writer's
 * own directory, and `collected` if somebody has picked the files, so that a gap is probably a file
 * that was left out.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { countWhile } from '../../base/collections/binary-search.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import type { OffsetSpan } from '../losses/missing-offsets.ts'
import { type OngoingTransaction, OpenTransactions, markerOutcomeOf } from './open-transactions.ts'
import type { PartitionWalk } from '../scan/partition-walk.ts'
import type { SnapshotBounds, TransactionEvidence } from './transaction-evidence.ts'
import type { LostMarker, TransactionInDoubt } from './lost-marker.ts'

/** A range of missing offsets that may have contained markers. */
interface Hole extends OffsetSpan {
  /**
   * Whether the offsets may be lost. It is false if compaction or a truncation explains them, and
   * then only a snapshot or an index can prove that a marker is lost.
   */
  readonly mayBeLoss: boolean
  /** Whether the offsets are damaged, or proven to be lost. */
  readonly isLoss: boolean
  /**
   * Whether the user has probably left out a file here. A transaction then continues after the hole
   * only if that is proven.
   */
  readonly isLeftOut?: boolean
}

/** A transaction that was open at a hole, and may have ended there. */
interface UndecidedTransaction extends SnapshotBounds {
  /**
   * The transaction as far as it was read. The search replaces this at each of its later batches.
   */
  transaction: OngoingTransaction
  /** An offset that the marker is known to lie below; `MAX_INT64` if none is known. */
  readonly endedBy: bigint
  /** The offset of the transaction's last record before the latest hole. */
  lastBeforeHole: bigint
  /** Whether one of the holes at which the transaction was open may be a loss. */
  mayBeLoss: boolean
}

/** A transaction whose marker is lost. */
interface EndedTransaction extends Pick<LostMarker, 'outcome' | 'isInDoubt'> {
  readonly transaction: OngoingTransaction
  /** The ranges of missing offsets in which the marker may have been. */
  readonly spans: readonly OffsetSpan[]
  /** The offset that the marker gets if other markers have taken all offsets of `spans`. */
  readonly sharedOffset?: bigint | undefined
}

export interface MarkerSearchResult {
  /** The lost markers, in the order of their offsets. */
  readonly markers: readonly LostMarker[]
  readonly doubts: readonly TransactionInDoubt[]
  /** The offset that the search has reached. All holes below it are decided. */
  readonly endOffset: bigint
  /** The end of the last hole that is damage or a proven loss; 0 if there is none. */
  readonly lossEnd: bigint
}

/**
 * One search, which reads on from a hole until it is known for each open transaction whether its
 * marker is lost. A transaction has ended if a snapshot, a later abort or a new epoch of its
 * producer shows that. A transaction index lists every abort, so a transaction that has ended and
 * is not listed was committed. Further holes on the way are decided too, so that no batch is
 * searched twice.
 */
export class MarkerSearch {
  readonly #evidence: TransactionEvidence
  readonly #open: OpenTransactions
  readonly #holes: Hole[] = []
  /** The transactions that are still undecided, by producer id. */
  readonly #undecided = new Map<bigint, UndecidedTransaction>()
  readonly #ended: EndedTransaction[] = []
  readonly #doubts: TransactionInDoubt[] = []
  #lossEnd = 0n

  constructor(evidence: TransactionEvidence, open: OpenTransactions) {
    this.#evidence = evidence
    this.#open = new OpenTransactions(open.values())
  }

  /**
   * Runs the search.
   * @param walk a walk that begins before `start`
   * @param start the first missing offset
   * @param isLacking whether a gap stands for damage that the walk cannot see, because it reads a
   * repaired view of the log
   */
  run(
    walk: PartitionWalk,
    start: bigint,
    isLacking: (gap: OffsetSpan) => boolean,
  ): MarkerSearchResult {
    let from = start
    let [isDamaged, isSegmentDamaged] = [false, false]
    let segment: string | undefined
    for (const event of walk) {
      if (event.kind === 'damage') isDamaged = true
      if (event.kind !== 'batch' || event.batch.lastOffset < start) continue
      const { batch } = event
      // A marker that cannot be decoded counts as damage.
      if (batch.isControl && ifIntact(() => [markerOutcomeOf(batch)]) === undefined) {
        isDamaged = true
        continue
      }
      const gap = { from, to: batch.baseOffset }
      if (gap.to > from) this.#passGap(gap, isDamaged || isLacking(gap))
      if (event.segment !== segment) {
        for (const each of this.#undecided.values()) if (each.endedBy <= gap.to) this.#end(each)
        isSegmentDamaged = false
        segment = event.segment
      }
      this.#take(batch)
      from = batch.lastOffset + 1n
      // The search continues to the end of a damaged segment, because the next search could not
      // seek in it, and would read it from its start.
      isSegmentDamaged ||= isDamaged
      isDamaged = false
      if (this.#undecided.size === 0 && !isSegmentDamaged) return this.#result(from)
    }
    this.#passLogEnd(from, isDamaged || isLacking({ from, to: MAX_INT64 }))
    return this.#result(MAX_INT64)
  }

  /**
   * Handles a gap between two batches. It is a hole only if it is damage or lies between segments.
   */
  #passGap(gap: OffsetSpan, isDamaged: boolean): void {
    if (this.#open.size === 0) return
    const span = isDamaged ? gap : this.#evidence.betweenSegments(gap)
    if (span === undefined) return
    const { missing, completeness } = this.#evidence
    const absence = isDamaged ? undefined : missing.between(span)
    // The fate says whether the offsets are `lost`, were `removed` on purpose, or neither is proven
    // (`unknown`).
    const fate = isDamaged ? 'lost' : absence?.fate
    // The cleaner removes aborted records, so a transaction may safely continue across a gap only
    // if the cleaner has passed the records before it.
    const isUncleaned = (): boolean => !missing.isCleanedAt(span.from - 1n)
    const isLeftOut =
      completeness === 'collected' && (fate === 'unknown' || (fate === 'removed' && isUncleaned()))
    const mayBeLoss =
      fate !== 'removed' ||
      (absence?.evidence === 'compaction' && completeness !== 'whole' && isUncleaned())
    this.#passHole({ ...span, mayBeLoss, isLoss: fate === 'lost', isLeftOut })
  }

  /** Records a hole, and examines each transaction that is open at it. */
  #passHole(hole: Hole): void {
    const { mayBeLoss } = hole
    this.#holes.push(hole)
    if (hole.isLoss) this.#lossEnd = hole.to
    for (const transaction of this.#open.values()) {
      const known = this.#undecided.get(transaction.producerId)
      if (known === undefined) this.#examine(transaction, hole)
      else {
        known.lastBeforeHole = transaction.lastOffset
        known.mayBeLoss ||= mayBeLoss
      }
      // A transaction that is still undecided at a left-out file ends here, as aborted and in
      // doubt.
      if (hole.isLeftOut === true && this.#undecided.delete(transaction.producerId)) {
        this.#abortInDoubt(transaction, [hole])
        this.#open.end(transaction.producerId)
      }
    }
  }

  /**
   * Looks up a transaction that is open at a hole in the snapshots and indexes. It continues after
   * the hole, was aborted in it, or becomes undecided.
   */
  #examine(transaction: OngoingTransaction, hole: Hole): void {
    const { producerId, lastOffset } = transaction
    const bounds = this.#evidence.boundsOf(transaction, hole)
    // A snapshot shows that the transaction was still open after the hole.
    if (bounds.openAt >= hole.to) return
    const abort = this.#evidence.aborts.next(transaction)
    // If the producer's next listed abort is of a later transaction, this one had ended when that
    // began. If it is this transaction's own, its marker is either in the hole, or still to come.
    if (abort === undefined || abort.firstOffset > lastOffset) {
      this.#undecided.set(producerId, {
        ...bounds,
        transaction,
        endedBy: lowest(MAX_INT64, bounds.endedBy, abort?.firstOffset),
        lastBeforeHole: lastOffset,
        mayBeLoss: hole.mayBeLoss,
      })
    } else if (abort.lastOffset < hole.to) {
      const spans = this.#missingIn({ from: abort.lastOffset, to: abort.lastOffset + 1n })
      this.#ended.push({ transaction, outcome: 'abort', isInDoubt: false, spans })
      this.#open.end(producerId)
    }
  }

  #take(batch: Batch): void {
    const undecided = this.#undecided.get(batch.producerId)
    if (undecided !== undefined) {
      if (this.#hasEndedBefore(undecided, batch)) this.#end(undecided, batch.baseOffset)
      else if (markerOutcomeOf(batch) !== undefined) this.#endAtNextMarker(undecided, batch)
    }
    this.#open.observe(batch)
    if (undecided !== undefined)
      undecided.transaction = this.#open.get(batch.producerId) ?? undecided.transaction
  }

  /**
   * Whether the transaction must have ended before `batch`, which is the next batch of its
   * producer.
   */
  #hasEndedBefore(undecided: UndecidedTransaction, batch: Batch): boolean {
    const { transaction, endedBy, mayBeLoss, lastBeforeHole } = undecided
    if (endedBy <= batch.baseOffset) return true
    // The signs below count only at a possible loss, and only for the producer's first batch after
    // the hole.
    if (!mayBeLoss || lastBeforeHole < transaction.lastOffset) return false
    // The index would list the transaction if this marker had ended it.
    if (markerOutcomeOf(batch) === 'abort')
      return this.#evidence.aborts.hasEntriesAt(batch.baseOffset)
    // With KIP-890, a transaction's own marker has the next epoch.
    const lastEpoch = transaction.producerEpoch + Number(batch.isControl)
    return !batch.isTransactional || batch.producerEpoch > lastEpoch
  }

  /**
   * Lets the producer's next marker end an undecided transaction. That is right if the marker is
   * the transaction's own, or if the lost one was a commit too. Where neither is proven, the
   * records before the hole are in doubt.
   */
  #endAtNextMarker(undecided: UndecidedTransaction, marker: Batch): void {
    const { transaction, openAt, mayBeLoss, lastBeforeHole } = undecided
    this.#undecided.delete(transaction.producerId)
    // Among files that the user has picked, it is only a guess that compaction explains a gap.
    if (!mayBeLoss && this.#evidence.completeness !== 'collected') return
    const isCommit = markerOutcomeOf(marker) === 'commit'
    // If a commit raises the epoch, all batches of the epoch before are one transaction.
    const isOwn =
      lastBeforeHole < transaction.lastOffset && marker.producerEpoch > transaction.producerEpoch
    if (isCommit && (isOwn || this.#isCovered({ from: openAt, to: marker.baseOffset }))) return
    const before = { ...transaction, lastOffset: lastBeforeHole }
    // The records before the hole must not be committed on a guess, so they get an abort of their
    // own in the first hole after them.
    if (isCommit && this.#needsProof(undecided)) {
      const spans = this.#missingIn({ from: lastBeforeHole, to: marker.baseOffset }).slice(0, 1)
      this.#abortInDoubt(before, spans)
    } else this.#addDoubt(before, isCommit ? 'committed' : 'aborted')
  }

  /** Whether the marker may be in a file that was not given. No error reports such a gap, so a commit must not be guessed. */
  #needsProof({ transaction, mayBeLoss }: UndecidedTransaction): boolean {
    const isUnreported = mayBeLoss && this.#lossEnd <= transaction.firstOffset
    return isUnreported && this.#evidence.completeness !== 'whole'
  }

  /**
   * Ends a transaction as aborted, although nothing proves that. Its marker gets an offset in
   * `spans`.
   */
  #abortInDoubt(transaction: OngoingTransaction, spans: readonly OffsetSpan[]): void {
    const last = spans.at(-1)
    const sharedOffset = last && last.to - 1n
    this.#ended.push({ transaction, outcome: 'abort', isInDoubt: true, spans, sharedOffset })
  }

  /**
   * Ends a transaction whose marker is lost, and which no index lists as aborted. It counts as
   * committed unless an index may be lost too.
   * @param before a further offset that the marker is known to lie below
   */
  #end(undecided: UndecidedTransaction, before?: bigint): void {
    const { transaction, openAt, endedBy } = undecided
    const to = lowest(endedBy, before)
    // The outcome is proven only if the indexes would certainly list an abort. If they probably
    // would, the guess is a commit.
    const isInDoubt = !this.#isCovered({ from: openAt, to })
    const isCommit = this.#missingIn({ from: openAt, to }).every((part) =>
      this.#evidence.aborts.probablyCovers(part),
    )
    const spans = this.#missingIn({ from: highest(openAt, transaction.lastOffset), to })
    if (isInDoubt && this.#needsProof(undecided)) this.#abortInDoubt(transaction, spans)
    else this.#ended.push({ transaction, outcome: isCommit ? 'commit' : 'abort', isInDoubt, spans })
    this.#undecided.delete(transaction.producerId)
    this.#open.end(transaction.producerId)
  }

  /**
   * Handles the offsets that are missing after the last intact batch, and settles all transactions
   * that are still undecided.
   */
  #passLogEnd(from: bigint, isDamaged: boolean): void {
    if (this.#open.size === 0) return
    const { aborts } = this.#evidence
    const absence = this.#evidence.afterEnd(from, isDamaged)
    const gap = this.#evidence.betweenSegments({ from, to: MAX_INT64 })
    if (isDamaged || absence !== undefined) {
      const to = highest(from + 1n, absence?.to, gap?.to, aborts.endOffset)
      const isLoss = isDamaged || absence?.fate === 'lost'
      this.#passHole({ from, to, mayBeLoss: isLoss, isLoss })
    } else if (gap !== undefined) this.#passGap(gap, false)

    for (const each of this.#undecided.values()) {
      const { transaction, mayBeLoss, forgottenAt = 0n, lastBeforeHole } = each
      const { lastOffset } = transaction
      // At a possible loss, weaker signs show the end too: a later snapshot without the producer,
      // and a listed abort whose last stable offset is beyond the transaction.
      const expiredAt = forgottenAt > lastOffset ? forgottenAt : undefined
      const endedBy = mayBeLoss
        ? lowest(each.endedBy, expiredAt, aborts.stableAt(lastOffset))
        : each.endedBy
      if (endedBy < MAX_INT64) this.#end(each, endedBy)
      else if (mayBeLoss) this.#addDoubt({ ...transaction, lastOffset: lastBeforeHole }, 'open')
    }
  }

  /** Whether the transaction indexes would list any abort in the holes of `span`. */
  #isCovered(span: OffsetSpan): boolean {
    return this.#missingIn(span).every((part) => this.#evidence.aborts.covers(part))
  }

  /** Returns the parts of the holes that lie in a span. */
  #missingIn({ from, to }: OffsetSpan): OffsetSpan[] {
    const holes = this.#holes
    const first = countWhile(holes.length, (n) => (holes[n]?.to ?? 0n) <= from)
    const end = countWhile(holes.length, (n) => (holes[n]?.from ?? 0n) < to)
    return holes
      .slice(first, end)
      .map((hole) => ({ from: highest(from, hole.from), to: lowest(to, hole.to) }))
  }

  #addDoubt(
    { producerId, firstOffset, lastOffset }: OngoingTransaction,
    countsAs: TransactionInDoubt['countsAs'],
  ): void {
    this.#doubts.push({ producerId, firstOffset, lastOffset, countsAs })
  }

  /**
   * Gives each lost marker one of the missing offsets, and returns the result. Every marker had an
   * offset of its own, so there is one for each if the markers whose ranges end first choose first.
   */
  #result(endOffset: bigint): MarkerSearchResult {
    const endOf = ({ spans }: EndedTransaction): bigint => spans.at(-1)?.to ?? 0n
    const free = new FreeOffsets()
    const markers: LostMarker[] = []
    for (const ended of this.#ended.sort((a, b) => Number(endOf(a) - endOf(b)))) {
      const { transaction, spans, outcome, isInDoubt } = ended
      const lastOffset = free.take(spans) ?? ended.sharedOffset
      // If no offset is left for the marker, the side files contradict the log, and the transaction
      // stays open.
      if (lastOffset === undefined) this.#addDoubt(transaction, 'open')
      else {
        markers.push({ ...transaction, lastOffset, outcome, isInDoubt })
        if (isInDoubt) this.#addDoubt(transaction, outcome === 'commit' ? 'committed' : 'aborted')
      }
    }
    return {
      markers: markers.sort((a, b) => Number(a.lastOffset - b.lastOffset)),
      doubts: this.#doubts.sort((a, b) => Number(a.firstOffset - b.firstOffset)),
      endOffset,
      lossEnd: this.#lossEnd,
    }
  }
}

/** Hands out each missing offset at most once. */
class FreeOffsets {
  /** Maps each taken offset to a later one, such that all offsets between the two are taken too. */
  readonly #next = new Map<bigint, bigint>()

  /**
   * Takes and returns the lowest offset of the spans that is still free; undefined if there is
   * none.
   */
  take(spans: readonly OffsetSpan[]): bigint | undefined {
    for (const { from, to } of spans) {
      let offset = from
      while (this.#next.has(offset)) offset = this.#next.get(offset) ?? to
      if (offset >= to) continue
      this.#next.set(from, offset + 1n).set(offset, offset + 1n)
      return offset
    }
    return undefined
  }
}
