import { MAX_INT64 } from '../../../base/bytes/limits.ts'
import { isPlaceholder } from '../../../records/placeholder.ts'
import type { DamagedBytes, PlacedBatch, Replica } from './replica.ts'

const MAX_DOUBTED_RUN = 16

/** A place between two intact batches, in one segment or after it, that may have held others. */
export interface Gap {
  readonly segment: bigint
  /** The damaged bytes in the segment; there may be none. */
  readonly position: number
  readonly end: number
  /** The first offset that can be missing. */
  readonly from: bigint
  /** The offset after the last one; the largest int64 at the log end. */
  readonly to: bigint
  /** Only `inside` a segment is it certain how many bytes are missing. */
  readonly where: 'inside' | 'segment-end' | 'log-end'
  /** The bytes are what a writer leaves that died. */
  readonly isTail: boolean
  /** The nearest intact batches, in whatever segment. */
  readonly before: PlacedBatch | undefined
  after: PlacedBatch | undefined
  /** The rest of the segment is markers that an earlier repair has put in the place of lost ones. */
  readonly hasPlaceholders?: boolean
}

/** A batch next to a gap, whose offsets adjoin no other batch. Nothing in its own log would show that they are false. */
export interface LoneBatch {
  readonly batch: PlacedBatch
  /** The offset after the batch before it. */
  readonly from: bigint
}

/** What one walk over a whole log finds. */
export class Survey {
  /** In order. The log end is the last one, whether anything is missing there or not. */
  readonly gaps: Gap[] = []
  readonly loneBatches: LoneBatch[] = []
  /** Batches whose leader epoch may be false. */
  readonly doubtedEpochs = new Set<PlacedBatch>()
  first: PlacedBatch | undefined
  /** The last segment from within which compaction or `erase` has removed records. */
  lastRewritten: bigint | undefined
  hasTransactions = false
  readonly #log: Replica
  #index = 0
  #last: PlacedBatch | undefined
  /** The last batch, apart from markers that replace lost ones. */
  #lastOriginal: PlacedBatch | undefined
  /** The epoch that the checkpoint has for the last batch. */
  #listed: number | undefined
  #sinceChange = 0
  #lone: LoneBatch | undefined
  #damage: DamagedBytes | undefined
  /** So many gaps know the batch after them. */
  #closed = 0

  /** @param misplaced batches that count as damage */
  constructor(log: Replica, misplaced: readonly PlacedBatch[] = []) {
    this.#log = log
    for (const found of log.walk(0n, misplaced)) {
      while (this.#segment < found.segment) this.#endSegment()
      if (found.kind === 'batch') this.#take(found)
      else this.#damage = found
    }
    while (this.#index < log.bases.length) this.#endSegment()
    this.#keepLone()
  }

  get #segment(): bigint {
    return this.#log.bases[this.#index] ?? MAX_INT64
  }

  get #nextOffset(): bigint {
    return this.#last?.segment === this.#segment ? this.#last.endOffset : this.#segment
  }

  #take(batch: PlacedBatch): void {
    const from = this.#nextOffset
    const skipsOffsets = batch.baseOffset > from
    if (batch.isRewritten || (skipsOffsets && this.#damage === undefined)) {
      this.lastRewritten = batch.segment
    }
    if (this.#damage !== undefined) this.#addGap('inside', batch.baseOffset)
    if (batch.baseOffset !== this.#last?.endOffset) this.#keepLone()
    const followsGap = this.#closed < this.gaps.length
    this.#lone = skipsOffsets || (followsGap && batch.position > 0) ? { batch, from } : undefined
    if (followsGap) for (const gap of this.gaps.slice(this.#closed)) gap.after = batch
    this.#closed = this.gaps.length
    this.#checkEpoch(batch)
    this.hasTransactions ||= batch.view.isTransactional
    this.first ??= batch
    this.#last = batch
    if (!batch.view.isControl || !isPlaceholder(batch.view)) this.#lastOriginal = batch
  }

  #keepLone(): void {
    const [lone, gap] = [this.#lone, this.gaps.at(-1)]
    if (lone !== undefined && (gap?.before === lone.batch || gap?.after === lone.batch)) {
      this.loneBatches.push(lone)
    }
  }

  /** Only the first batches after a change are looked at, because a wrong checkpoint contradicts every batch. */
  #checkEpoch(batch: PlacedBatch): void {
    const last = this.#last
    const listed = this.#log.listedEpoch(batch.baseOffset)
    this.#sinceChange =
      batch.epoch === last?.epoch && listed === this.#listed ? this.#sinceChange + 1 : 0
    if (this.#sinceChange >= MAX_DOUBTED_RUN) return
    this.#listed = listed
    if (last !== undefined && batch.epoch < last.epoch) this.doubtedEpochs.add(last).add(batch)
    else if (!this.#log.believesEpoch(batch)) this.doubtedEpochs.add(batch)
  }

  #endSegment(): void {
    const next = this.#log.bases[this.#index + 1]
    if (next === undefined) this.#addGap('log-end', MAX_INT64)
    else if (this.#damage !== undefined || this.#nextOffset < next)
      this.#addGap('segment-end', next)
    this.#index++
  }

  #addGap(where: Gap['where'], to: bigint): void {
    const hasPlaceholders =
      where === 'segment-end' &&
      this.#damage === undefined &&
      this.#last?.segment === this.#segment &&
      this.#last !== this.#lastOriginal
    if (hasPlaceholders) this.#last = this.#lastOriginal
    const [segment, before, damage] = [this.#segment, this.#last, this.#damage]
    const position = before?.segment === segment ? before.position + before.size : 0
    this.gaps.push({
      segment,
      position,
      end: damage?.end ?? position,
      from: this.#nextOffset,
      to,
      where,
      isTail: damage?.kind === 'tail' && damage.position === position,
      before,
      after: undefined,
      hasPlaceholders,
    })
    this.#damage = undefined
  }
}
