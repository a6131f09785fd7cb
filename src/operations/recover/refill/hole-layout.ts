/**
 * Works out where the batches from another copy of a partition go in a hole of the damaged log, for
 * `recover --from`. A hole is a place where batches are damaged or missing
 * (operations/recover/refill/holes.ts). The `expectedLog` is what the side files of the damaged log
 * say that it held.
 *
 * A hole has the offsets `from` to `to` and the damaged bytes `position` to `end`, both without
 * their ends. Its `where` is `inside` a segment, at a `segment-end` or at the `log-end`. `isLoss`
 * says that more than the damaged bytes may be missing, `removal` names what may have removed
 * records there on purpose, and `model` is the log whose segments are copied if the whole directory
 * is lost. A `PlacedBatch` is an intact batch with its position in its own log.
 */
import { highest } from '../../../base/collections/highest.ts'
import { crc32c } from '../../../base/bytes/checksum.ts'
import { countWhile } from '../../../base/collections/binary-search.ts'
import { MAX_OFFSET_DELTA } from '../../../records/layout.ts'
import {
  type LogConfig,
  offsetIndexFileName,
  parseLogConfig,
  TIME_INDEX_ENTRY_BYTES,
  timeIndexFileName,
} from '../../../storage/index.ts'
import type { ExaminedLog, Hole } from './holes.ts'
import type { Remains } from './remains.ts'
import type { PlacedBatch } from './log-copy.ts'
import type { OffsetRange } from '../../offset-range.ts'

/** Consecutive batches in one file of another log that are copied into one segment. */
export interface BatchRun {
  /** The base offset of the segment that receives the batches. */
  readonly segment: bigint
  readonly first: PlacedBatch
  endOffset: bigint
  bytes: number
  /** The CRC-32C of all bytes of the run, to notice if they change before they are copied. */
  crc: number
}

export function batchRunOf(batch: PlacedBatch, segment: bigint): BatchRun {
  const { endOffset, size: bytes, view } = batch
  return { segment, first: batch, endOffset, bytes, crc: crc32c(view.buffer) }
}

/**
 * Places batches into a hole at the segments and positions that they must have had, and checks that
 * against the damaged bytes and the surviving indexes. Batches must be added in offset order.
 */
export class HoleLayout {
  readonly runs: BatchRun[] = []
  /**
   * The reason why these cannot be the original batches, worded to follow the name of their log in
   * a message. It is undefined while nothing contradicts them.
   */
  problem: string | undefined
  /** Whether the batches need more room than the damaged bytes take. */
  overflows = false
  /** Whether an index entry confirms the position of a batch beyond the damaged bytes. */
  isIndexed = false
  readonly #examined: ExaminedLog
  readonly #hole: Hole
  readonly #remains: Remains | undefined
  /** The offsets in the hole at which a segment may have begun, in descending order. */
  readonly #possibleBases: bigint[]
  readonly #segmentBytes: number
  /** The offsets that may have had records which the added batches lack. */
  readonly #lacking: OffsetRange[] = []
  readonly #config: LogConfig
  /** The byte positions that recovery will put into the indexes of the current segment. */
  #indexedPositions: number[]
  /**
   * Whether the added batches skip an offset, or one of them was rewritten by compaction or
   * `erase`.
   */
  #hasSkipped = false
  /** The base offset of the segment that receives the next batch, at the byte `#position`. */
  #segment: bigint
  #position: number
  #nextOffset: bigint

  /**
   * @param remains the damaged bytes of the hole. It is omitted if the batches are known not to be
   * the original ones, and `problem` is then meaningless.
   */
  constructor(examined: ExaminedLog, hole: Hole, remains?: Remains) {
    const { expectedLog, options } = examined
    this.#examined = examined
    this.#hole = hole
    this.#remains = remains
    this.#possibleBases = (
      hole.model?.bases ?? [...expectedLog.lostBases, ...expectedLog.snapshots]
    )
      .filter((base) => base >= hole.from && base > hole.segment && base < hole.to)
      .sort((a, b) => (a > b ? -1 : 1))
    this.#config = parseLogConfig(options.config)
    this.#indexedPositions =
      hole.where === 'inside'
        ? []
        : expectedLog
            .segment(hole.segment)
            .entries.map(({ position }) => position)
            .filter((at) => at < hole.position)
    this.#segmentBytes = hole.model
      ? Infinity
      : Math.max(expectedLog.largestBytes, this.#config.segmentBytes)
    this.#segment = hole.segment
    this.#position = hole.position
    this.#nextOffset = hole.from
  }

  /** Whether the next batch would replace damaged bytes. */
  get isInDamage(): boolean {
    return this.#segment === this.#hole.segment && this.#position < this.#hole.end
  }

  /** Whether the damaged bytes show that this batch comes next. */
  recognizes(batch: PlacedBatch): boolean {
    return this.isInDamage && this.#remains?.compare(batch, this.#position) === 'same'
  }

  /** The offsets that are still missing, without those below the log start. */
  get lacking(): OffsetRange[] {
    const { to, isLoss } = this.#hole
    const { logStartOffset } = this.#examined.expectedLog
    // If only damaged bytes are replaced and the batches fill them exactly, nothing is missing
    // after the last batch.
    const isExact = !isLoss && !this.overflows && !this.isInDamage
    const rest = isExact ? [] : [{ firstOffset: this.#nextOffset, lastOffset: to - 1n }]
    return [...this.#lacking, ...rest]
      .map((range) => ({ ...range, firstOffset: highest(logStartOffset, range.firstOffset) }))
      .filter(({ firstOffset, lastOffset }) => firstOffset <= lastOffset)
  }

  /** Whether any offset of the hole has no record, be it lost or removed on purpose. */
  get lacksRecords(): boolean {
    return this.#hasSkipped || this.#nextOffset < this.#hole.to
  }

  add(batch: PlacedBatch): void {
    const { baseOffset, endOffset, size } = batch
    this.#hasSkipped ||= batch.isRewritten || baseOffset > this.#nextOffset
    if (baseOffset > this.#nextOffset) {
      this.#lacking.push({ firstOffset: this.#nextOffset, lastOffset: baseOffset - 1n })
    }
    const isSame = this.isInDamage ? this.#replaceDamage(batch) : this.#extend(batch)
    // A rewritten batch may lack records that the original one had, unless it is proven to be the
    // original.
    if (batch.isRewritten && !isSame) {
      this.#lacking.push({ firstOffset: baseOffset, lastOffset: endOffset - 1n })
    }
    // The batch extends the last run if it directly follows it in the same source file and goes
    // into the same segment.
    const run = this.runs.at(-1)
    const isSameFile = run?.first.replica === batch.replica && run.first.segment === batch.segment
    if (
      isSameFile &&
      run.segment === this.#segment &&
      run.first.position + run.bytes === batch.position
    ) {
      run.endOffset = endOffset
      run.bytes += size
      run.crc = crc32c(batch.view.buffer, run.crc)
    } else this.runs.push(batchRunOf(batch, this.#segment))
    if (this.#position - (this.#indexedPositions.at(-1) ?? 0) > this.#config.indexIntervalBytes)
      this.#indexedPositions.push(this.#position)
    this.#position += size
    this.#nextOffset = endOffset
  }

  /**
   * Checks a batch that takes the place of damaged bytes.
   * @returns whether the batch is proven to be the original one
   */
  #replaceDamage(batch: PlacedBatch): boolean {
    const { end, where, segment, removal } = this.#hole
    // The verdict is `same` if the damaged bytes are this batch, `other` if they are a different
    // one, `cut` if only its first few bytes are left, and undefined if they do not tell.
    const verdict = this.#remains?.compare(batch, this.#position)
    const excess = this.#position + batch.size - end
    if (verdict === 'other') this.problem ??= `has another batch at offset ${batch.baseOffset}`
    if (excess > 0 && verdict === undefined) {
      const indexed = this.#examined.expectedLog.segment(segment).entries.at(-1)?.position ?? 0
      // A batch may reach beyond the damaged bytes only if the segment may have been cut short:
      // earlier batches are missing, or its index points at or beyond the end of the bytes.
      const mayBeCut = where !== 'inside' && (this.#hasShifted || indexed >= end)
      if (!mayBeCut) this.#reportExcess(batch)
    }
    this.overflows ||= excess > 0
    // An exact fit is no proof at the damaged end of a segment. More may be lost after it, so later
    // batches could fill the bytes by chance.
    const isSame =
      verdict === 'same' || (excess === 0 && (where === 'inside' || removal !== undefined))
    if (isSame) this.#confirm()
    return isSame
  }

  /**
   * Checks a batch that goes beyond the damaged bytes, and starts a new segment for it if
   * necessary. Nothing can prove such a batch to be the original one.
   */
  #extend(batch: PlacedBatch): false {
    const { where, isLoss } = this.#hole
    if (where === 'inside' || !(isLoss || this.overflows)) this.#reportExcess(batch)
    this.overflows = true
    const base = this.#newBase(batch)
    if (base !== undefined) [this.#segment, this.#position, this.#indexedPositions] = [base, 0, []]
    if (this.#hole.model === undefined) this.#checkIndexes(batch)
    return false
  }

  #reportExcess({ baseOffset }: PlacedBatch): void {
    this.problem ??= `has more at offset ${baseOffset} than the damaged bytes held, and that may be deleted records`
  }

  /** Whether batches may be missing from the current segment, so that the later ones lie before their old positions. */
  get #hasShifted(): boolean {
    return (this.#lacking.at(-1)?.lastOffset ?? -1n) >= this.#segment
  }

  /**
   * Records that a batch is at its original position, so that nothing is missing before it in its
   * segment.
   */
  #confirm(): void {
    while ((this.#lacking.at(-1)?.firstOffset ?? -1n) >= this.#segment) this.#lacking.pop()
  }

  /**
   * Returns the base offset of the new segment that a batch begins, or undefined if it continues
   * the current one.
   */
  #newBase({ baseOffset, endOffset, size, maxTimestamp }: PlacedBatch): bigint | undefined {
    const { expectedLog } = this.#examined
    const { segment, end, where } = this.#hole
    // A lost first segment is named after the log start offset, which may lie inside a batch.
    if (baseOffset < this.#segment) return baseOffset
    let knownBase: bigint | undefined
    while ((this.#possibleBases.at(-1) ?? endOffset) <= baseOffset)
      knownBase = this.#possibleBases.pop()
    const { endOffset: indexedEnd, newest } = expectedLog.segment(this.#segment)
    // The indexes of the current segment show that it reached beyond this offset.
    if (baseOffset < indexedEnd && this.#hole.model === undefined) return undefined
    // A lost segment's index, a producer snapshot or the model shows that a segment began here.
    // Without such evidence, the rules below estimate where a broker would have rolled.
    if (knownBase !== undefined && knownBase >= this.#nextOffset) return knownBase
    const sizeWithBatch = this.#position + size
    // The time index of a rolled segment ends with its largest timestamp, so a newer batch cannot
    // have been in it.
    const wasWhole =
      where === 'segment-end' &&
      this.#segment === segment &&
      this.#position === end &&
      (maxTimestamp > (newest?.timestamp ?? maxTimestamp) ||
        sizeWithBatch > expectedLog.largestBytes)
    // The time index reserves its last slot for the entry that is written when the segment rolls.
    const isIndexFull =
      this.#hole.model === undefined &&
      (this.#indexedPositions.length + 2) * TIME_INDEX_ENTRY_BYTES > this.#config.segmentIndexBytes
    const isFull =
      this.#position > 0 && (wasWhole || isIndexFull || sizeWithBatch > this.#segmentBytes)
    return isFull || endOffset - this.#segment > MAX_OFFSET_DELTA ? baseOffset : undefined
  }

  /**
   * Checks a batch against the surviving indexes of its segment. Older brokers index several
   * batches at once, with the position of the first and the offset of the last.
   */
  #checkIndexes({ baseOffset, endOffset, size, maxTimestamp }: PlacedBatch): void {
    const position = this.#position
    const { entries, newest } = this.#examined.expectedLog.segment(this.#segment)
    const entry = entries[countWhile(entries.length, (i) => (entries[i]?.position ?? 0) < position)]
    const contradicts = (name: string): void => {
      this.problem ??= `has batches up to offset ${endOffset - 1n} that do not fit ${name}`
    }
    // An entry with this batch's position and last offset confirms the batch. Any other entry
    // within its bytes must point at its start and not below its offsets, unless missing batches
    // have shifted the positions.
    if (entry?.position === position && entry.offset === endOffset - 1n) {
      this.isIndexed = true
      this.#confirm()
    } else if (entry !== undefined && entry.position < position + size && !this.#hasShifted) {
      const fits = entry.position === position && entry.offset >= baseOffset
      if (!fits) contradicts(offsetIndexFileName(this.#segment))
    }
    if (
      newest !== undefined &&
      endOffset - 1n <= newest.offset &&
      maxTimestamp > newest.timestamp
    ) {
      contradicts(timeIndexFileName(this.#segment))
    }
  }
}
