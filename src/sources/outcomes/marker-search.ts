import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { countWhile } from '../../base/collections/count-while.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import type { OffsetSpan } from '../losses/missing-offsets.ts'
import { type OngoingTransaction, OpenTransactions, outcomeOf } from './open-transactions.ts'
import type { PartitionWalk } from '../scan/partition-walk.ts'
import type { SnapshotBounds, TransactionEvidence } from './evidence.ts'
import type { LostMarker, TransactionInDoubt } from './lost-marker.ts'

/** Missing offsets that may have held markers. */
interface Hole extends OffsetSpan {
  /** False if compaction or a truncation explains them. Then only a snapshot or an index can prove that a marker is lost. */
  readonly mayBeLoss: boolean
  /** They are damaged, or proven to be lost. */
  readonly isLoss: boolean
  /** A file was probably left out here. Only proof lets a transaction continue after it. */
  readonly isLeftOut?: boolean
}

/** A transaction that was open at a hole, and may have ended there. */
interface Undecided extends SnapshotBounds {
  /** The search replaces it at each later batch of the transaction. */
  transaction: OngoingTransaction
  readonly endedBy: bigint
  /** The offset of its last record before the latest hole. */
  lastBeforeHole: bigint
  mayBeLoss: boolean
}

/** A transaction whose marker is lost. */
interface Ended extends Pick<LostMarker, 'outcome' | 'isInDoubt'> {
  readonly transaction: OngoingTransaction
  /** Where the marker may have been. */
  readonly spans: readonly OffsetSpan[]
  /** Where it ends if other markers have taken all offsets of the spans. */
  readonly sharedOffset?: bigint | undefined
}

export interface SearchResult {
  /** In the order of their offsets. */
  readonly markers: readonly LostMarker[]
  readonly doubts: readonly TransactionInDoubt[]
  /** All holes below it are decided. */
  readonly endOffset: bigint
  /** The end of the last hole that is damage or a proven loss; 0 if there is none. */
  readonly lossEnd: bigint
}

/**
 * Reads on from a hole until it knows of each open transaction whether its marker is lost. A transaction index lists every abort, so
 * a transaction that has ended and is not listed was committed. It has ended if a snapshot, a later abort or a new epoch of its
 * producer says so. Further holes on the way are decided too, so that no batch is searched twice.
 */
export class MarkerSearch {
  readonly #evidence: TransactionEvidence
  readonly #open: OpenTransactions
  readonly #holes: Hole[] = []
  /** By producer id. */
  readonly #undecided = new Map<bigint, Undecided>()
  readonly #ended: Ended[] = []
  readonly #doubts: TransactionInDoubt[] = []
  #lossEnd = 0n

  constructor(evidence: TransactionEvidence, open: OpenTransactions) {
    this.#evidence = evidence
    this.#open = new OpenTransactions(open.values())
  }

  /**
   * @param walk begins before `start`, which is the first missing offset
   * @param isLacking whether a gap stands for damage that the walk does not meet
   */
  run(walk: PartitionWalk, start: bigint, isLacking: (gap: OffsetSpan) => boolean): SearchResult {
    let from = start
    let [isDamaged, isSegmentDamaged] = [false, false]
    let segment: string | undefined
    for (const event of walk) {
      if (event.kind === 'damage') isDamaged = true
      if (event.kind !== 'batch' || event.batch.lastOffset < start) continue
      const { batch } = event
      if (batch.isControl && ifIntact(() => [outcomeOf(batch)]) === undefined) {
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
      // The next search could not seek in a damaged segment, and would read it from its start.
      isSegmentDamaged ||= isDamaged
      isDamaged = false
      if (this.#undecided.size === 0 && !isSegmentDamaged) return this.#result(from)
    }
    this.#passLogEnd(from, isDamaged || isLacking({ from, to: MAX_INT64 }))
    return this.#result(MAX_INT64)
  }

  #passGap(gap: OffsetSpan, isDamaged: boolean): void {
    if (this.#open.size === 0) return
    const span = isDamaged ? gap : this.#evidence.betweenSegments(gap)
    if (span === undefined) return
    const { missing, completeness } = this.#evidence
    const absence = isDamaged ? undefined : missing.between(span)
    const fate = isDamaged ? 'lost' : absence?.fate
    // The cleaner removes aborted records, so only a transaction that it has passed may continue.
    const isUncleaned = (): boolean => !missing.isCleanedAt(span.from - 1n)
    const isLeftOut =
      completeness === 'collected' && (fate === 'unknown' || (fate === 'removed' && isUncleaned()))
    const mayBeLoss =
      fate !== 'removed' ||
      (absence?.evidence === 'compaction' && completeness !== 'whole' && isUncleaned())
    this.#passHole({ ...span, mayBeLoss, isLoss: fate === 'lost', isLeftOut })
  }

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
      if (hole.isLeftOut === true && this.#undecided.delete(transaction.producerId)) {
        this.#abortInDoubt(transaction, [hole])
        this.#open.end(transaction.producerId)
      }
    }
  }

  #examine(transaction: OngoingTransaction, hole: Hole): void {
    const { producerId, lastOffset } = transaction
    const bounds = this.#evidence.boundsOf(transaction, hole)
    if (bounds.openAt >= hole.to) return
    const abort = this.#evidence.aborts.next(transaction)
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
      else if (outcomeOf(batch) !== undefined) this.#follow(undecided, batch)
    }
    this.#open.observe(batch)
    if (undecided !== undefined)
      undecided.transaction = this.#open.get(batch.producerId) ?? undecided.transaction
  }

  /** @param batch the next one of its producer */
  #hasEndedBefore(undecided: Undecided, batch: Batch): boolean {
    const { transaction, endedBy, mayBeLoss, lastBeforeHole } = undecided
    if (endedBy <= batch.baseOffset) return true
    if (!mayBeLoss || lastBeforeHole < transaction.lastOffset) return false
    // The index would list the transaction if this marker had ended it.
    if (outcomeOf(batch) === 'abort') return this.#evidence.aborts.hasEntriesAt(batch.baseOffset)
    // With KIP-890, a transaction's own marker has the next epoch.
    const lastEpoch = transaction.producerEpoch + Number(batch.isControl)
    return !batch.isTransactional || batch.producerEpoch > lastEpoch
  }

  /** Leaves a transaction to its producer's next marker. That is right if it is its own, or if both are commits. */
  #follow(undecided: Undecided, marker: Batch): void {
    const { transaction, openAt, mayBeLoss, lastBeforeHole } = undecided
    this.#undecided.delete(transaction.producerId)
    // Among collected files, that compaction explains a gap is only a guess.
    if (!mayBeLoss && this.#evidence.completeness !== 'collected') return
    const isCommit = outcomeOf(marker) === 'commit'
    // If a commit raises the epoch, all batches of the epoch before are one transaction.
    const isOwn =
      lastBeforeHole < transaction.lastOffset && marker.producerEpoch > transaction.producerEpoch
    if (isCommit && (isOwn || this.#isCovered({ from: openAt, to: marker.baseOffset }))) return
    const before = { ...transaction, lastOffset: lastBeforeHole }
    if (isCommit && this.#needsProof(undecided)) {
      const spans = this.#missingIn({ from: lastBeforeHole, to: marker.baseOffset }).slice(0, 1)
      this.#abortInDoubt(before, spans)
    } else this.#doubt(before, isCommit ? 'committed' : 'aborted')
  }

  /** Whether the marker may be in a file that was not given. No error reports such a gap, so a commit must not be guessed. */
  #needsProof({ transaction, mayBeLoss }: Undecided): boolean {
    const isUnreported = mayBeLoss && this.#lossEnd <= transaction.firstOffset
    return isUnreported && this.#evidence.completeness !== 'whole'
  }

  #abortInDoubt(transaction: OngoingTransaction, spans: readonly OffsetSpan[]): void {
    const last = spans.at(-1)
    const sharedOffset = last && last.to - 1n
    this.#ended.push({ transaction, outcome: 'abort', isInDoubt: true, spans, sharedOffset })
  }

  /** Ends a transaction that no index lists. @param before its marker is below this offset too */
  #end(undecided: Undecided, before?: bigint): void {
    const { transaction, openAt, endedBy } = undecided
    const to = lowest(endedBy, before)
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
      const expiredAt = forgottenAt > lastOffset ? forgottenAt : undefined
      const endedBy = mayBeLoss
        ? lowest(each.endedBy, expiredAt, aborts.stableAt(lastOffset))
        : each.endedBy
      if (endedBy < MAX_INT64) this.#end(each, endedBy)
      else if (mayBeLoss) this.#doubt({ ...transaction, lastOffset: lastBeforeHole }, 'open')
    }
  }

  #isCovered(span: OffsetSpan): boolean {
    return this.#missingIn(span).every((part) => this.#evidence.aborts.covers(part))
  }

  #missingIn({ from, to }: OffsetSpan): OffsetSpan[] {
    const holes = this.#holes
    const first = countWhile(holes.length, (n) => (holes[n]?.to ?? 0n) <= from)
    const end = countWhile(holes.length, (n) => (holes[n]?.from ?? 0n) < to)
    return holes
      .slice(first, end)
      .map((hole) => ({ from: highest(from, hole.from), to: lowest(to, hole.to) }))
  }

  #doubt(
    { producerId, firstOffset, lastOffset }: OngoingTransaction,
    countsAs: TransactionInDoubt['countsAs'],
  ): void {
    this.#doubts.push({ producerId, firstOffset, lastOffset, countsAs })
  }

  /** Each marker had an offset of its own, so all find one if those that must come earliest choose first. */
  #result(endOffset: bigint): SearchResult {
    const endOf = ({ spans }: Ended): bigint => spans.at(-1)?.to ?? 0n
    const free = new FreeOffsets()
    const markers: LostMarker[] = []
    for (const ended of this.#ended.sort((a, b) => Number(endOf(a) - endOf(b)))) {
      const { transaction, spans, outcome, isInDoubt } = ended
      const lastOffset = free.take(spans) ?? ended.sharedOffset
      // Without an offset, the files contradict the log.
      if (lastOffset === undefined) this.#doubt(transaction, 'open')
      else {
        markers.push({ ...transaction, lastOffset, outcome, isInDoubt })
        if (isInDoubt) this.#doubt(transaction, outcome === 'commit' ? 'committed' : 'aborted')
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

class FreeOffsets {
  /** For each offset that is taken, a later one below which all are taken too. */
  readonly #next = new Map<bigint, bigint>()

  /** The lowest offset of the spans that was not taken before. */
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
