/**
 * Walks a whole log once for `recover --from`, and lists the places where batches may be damaged,
 * missing or mislabelled. operations/recover/refill/holes.ts then decides which of these gaps are
 * losses.
 */
import { MAX_INT64 } from '../../../base/bytes/limits.ts'
import { isPlaceholder } from '../../../records/placeholder.ts'
import type { DamagedSegmentBytes, PlacedBatch, LogCopy } from './log-copy.ts'

/** The number of batches after a change of the leader epoch whose epochs are checked. */
const MAX_DOUBTED_RUN = 16

/**
 * A place between two intact batches, inside a segment or after it, that may have held other
 * batches.
 */
export interface Gap {
  readonly segment: bigint
  /**
   * The byte position at which the damaged bytes begin in the segment. They reach up to `end`,
   * which equals `position` if there are none.
   */
  readonly position: number
  readonly end: number
  /** The first offset that may be missing. */
  readonly from: bigint
  /** The offset after the last one that may be missing. At the log end it is the largest int64. */
  readonly to: bigint
  /** The place of the gap. The number of missing bytes is certain only `inside` a segment. */
  readonly where: 'inside' | 'segment-end' | 'log-end'
  /** Whether the bytes are the incomplete last write of a writer that crashed. */
  readonly isTail: boolean
  /**
   * The nearest intact batch before the gap, in any segment. `after` is the nearest one after it.
   */
  readonly before: PlacedBatch | undefined
  after: PlacedBatch | undefined
  /**
   * Whether the rest of the segment consists of markers that an earlier repair has put in place of
   * lost ones.
   */
  readonly hasPlaceholders?: boolean
}

/**
 * A batch next to a gap, whose offsets adjoin those of no other batch. If its offsets were wrong,
 * nothing in its own log would show that.
 */
export interface LoneBatch {
  readonly batch: PlacedBatch
  /** The offset after the previous batch. */
  readonly from: bigint
}

/** The findings of one walk over a whole log, which the constructor makes. */
export class LogSurvey {
  /**
   * The gaps in log order. The last one is always the log end, whether or not anything is missing
   * there.
   */
  readonly gaps: Gap[] = []
  readonly loneBatches: LoneBatch[] = []
  /** The batches whose leader epoch may be wrong. */
  readonly doubtedEpochs = new Set<PlacedBatch>()
  first: PlacedBatch | undefined
  /**
   * The base offset of the last segment from within which compaction or `erase` has removed
   * records.
   */
  lastRewritten: bigint | undefined
  hasTransactions = false
  readonly #log: LogCopy
  #segmentIndex = 0
  #last: PlacedBatch | undefined
  /** The last batch, apart from markers that replace lost ones. */
  #lastOriginal: PlacedBatch | undefined
  /** The epoch that `leader-epoch-checkpoint` has for the last batch. */
  #checkpointedEpoch: number | undefined
  /**
   * The number of batches since the leader epoch last changed, in the batches or in the checkpoint.
   */
  #batchesSinceEpochChange = 0
  /**
   * The last batch, if it does not adjoin the one before it. It is lone unless the next batch
   * adjoins it.
   */
  #lone: LoneBatch | undefined
  /** The latest damaged bytes that are not yet part of a gap. */
  #damage: DamagedSegmentBytes | undefined
  /** The number of gaps whose `after` has been set. */
  #closedGapCount = 0

  /** @param misplaced batches that are known to have wrong offsets, and count as damage */
  constructor(log: LogCopy, misplaced: readonly PlacedBatch[] = []) {
    this.#log = log
    for (const found of log.walk(0n, misplaced)) {
      while (this.#segment < found.segment) this.#endSegment()
      if (found.kind === 'batch') this.#addBatch(found)
      else this.#damage = found
    }
    while (this.#segmentIndex < log.bases.length) this.#endSegment()
    this.#keepLone()
  }

  get #segment(): bigint {
    return this.#log.bases[this.#segmentIndex] ?? MAX_INT64
  }

  get #nextOffset(): bigint {
    return this.#last?.segment === this.#segment ? this.#last.endOffset : this.#segment
  }

  #addBatch(batch: PlacedBatch): void {
    const from = this.#nextOffset
    const skipsOffsets = batch.baseOffset > from
    // Offsets that are skipped inside a segment without any damage were removed on purpose.
    if (batch.isRewritten || (skipsOffsets && this.#damage === undefined)) {
      this.lastRewritten = batch.segment
    }
    if (this.#damage !== undefined) this.#addGap('inside', batch.baseOffset)
    if (batch.baseOffset !== this.#last?.endOffset) this.#keepLone()
    const followsGap = this.#closedGapCount < this.gaps.length
    this.#lone = skipsOffsets || (followsGap && batch.position > 0) ? { batch, from } : undefined
    if (followsGap) for (const gap of this.gaps.slice(this.#closedGapCount)) gap.after = batch
    this.#closedGapCount = this.gaps.length
    this.#checkEpoch(batch)
    this.hasTransactions ||= batch.view.isTransactional
    this.first ??= batch
    this.#last = batch
    if (!batch.view.isControl || !isPlaceholder(batch.view)) this.#lastOriginal = batch
  }

  /** Adds the candidate in `#lone` to `loneBatches`, if it lies next to the latest gap. */
  #keepLone(): void {
    const [lone, gap] = [this.#lone, this.gaps.at(-1)]
    if (lone !== undefined && (gap?.before === lone.batch || gap?.after === lone.batch)) {
      this.loneBatches.push(lone)
    }
  }

  /**
   * Notes a batch whose leader epoch is doubtful. Only the first batches after a change are
   * examined, because a wrong checkpoint would contradict every batch.
   */
  #checkEpoch(batch: PlacedBatch): void {
    const last = this.#last
    const listed = this.#log.listedEpoch(batch.baseOffset)
    this.#batchesSinceEpochChange =
      batch.epoch === last?.epoch && listed === this.#checkpointedEpoch
        ? this.#batchesSinceEpochChange + 1
        : 0
    if (this.#batchesSinceEpochChange >= MAX_DOUBTED_RUN) return
    this.#checkpointedEpoch = listed
    if (last !== undefined && batch.epoch < last.epoch) this.doubtedEpochs.add(last).add(batch)
    else if (!this.#log.hasPlausibleEpoch(batch)) this.doubtedEpochs.add(batch)
  }

  #endSegment(): void {
    const next = this.#log.bases[this.#segmentIndex + 1]
    if (next === undefined) this.#addGap('log-end', MAX_INT64)
    else if (this.#damage !== undefined || this.#nextOffset < next)
      this.#addGap('segment-end', next)
    this.#segmentIndex++
  }

  #addGap(where: Gap['where'], to: bigint): void {
    const hasPlaceholders =
      where === 'segment-end' &&
      this.#damage === undefined &&
      this.#last?.segment === this.#segment &&
      this.#last !== this.#lastOriginal
    // The segment ends in markers that replace lost ones, so the gap begins before them.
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
