/**
 * Reads one segment for `Log.batches`, and throws instead of silently returning damaged batches or
 * skipping lost ones.
 */
import { CorruptBatchError } from '../../base/errors.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { type BatchScanner, beyondSegmentError, damageError } from '../segments/batch-scanner.ts'
import type { LossProof, ProvenLoss } from '../segments/loss-proof.ts'
import type { LogSegment } from '../segments/segment.ts'
import { eventAfter, isTornTail } from '../segments/log-walk.ts'

export interface CheckedRange {
  /** Batches that end below this offset are left out. */
  readonly startOffset: bigint
  /**
   * Batches that begin at or above this offset are left out. If it is undefined, the iteration
   * reads to the end of the files.
   */
  readonly endOffset: bigint | undefined
  readonly checkCrcs: boolean
  /** Tells from the log's indexes, snapshots and checkpoints whether absent offsets are lost. */
  readonly proof: LossProof
}

/**
 * Iterates over the batches of one segment, which are temporary views, like those of a
 * `BatchScanner`. It throws CorruptBatchError at a damaged batch, and where offsets are provably
 * lost. No checksum covers a batch's size, base offset and magic, so those are checked against the
 * surrounding batches.
 */
export class CheckedBatches {
  readonly #segment: LogSegment
  /** The base offset of the next segment; undefined for the last one. */
  readonly #nextBaseOffset: bigint | undefined
  readonly #range: CheckedRange
  readonly #scanner: BatchScanner
  readonly #start: number
  #nextOffset: bigint

  constructor(segment: LogSegment, limit: bigint | undefined, range: CheckedRange) {
    this.#segment = segment
    this.#nextBaseOffset = limit
    this.#range = range
    this.#nextOffset = segment.baseOffset
    this.#start = startPosition(segment, range.startOffset)
    this.#scanner = segment.scanner({ start: this.#start, read: 'whole' })
  }

  /**
   * Returns the next batch of the range, or undefined at the end of the range or of the segment.
   */
  next(): Batch | undefined {
    const scanner = this.#scanner
    const { startOffset, endOffset, checkCrcs } = this.#range
    while (endOffset === undefined || this.#nextOffset < endOffset) {
      const { position } = scanner
      const batch = checkCrcs ? scanner.nextValid() : scanner.next()
      if (batch === undefined) return void this.#checkEnd()
      const { lastOffset } = batch
      this.#checkHeader(batch, lastOffset, position)
      this.#nextOffset = lastOffset + 1n
      if (endOffset !== undefined && beginsAtOrAbove(batch, endOffset)) break
      if (lastOffset >= startOffset) return batch
    }
    return undefined
  }

  [Symbol.dispose](): void {
    this.#scanner.close()
  }

  #checkHeader(batch: Batch, lastOffset: bigint, position: number): void {
    const { magic } = batch
    if (magic < 0 || magic > MAGIC_VALUE_V2)
      throw damageError(`a batch has magic ${magic}; Kafka knows 0, 1 and 2`, batch.place)
    // The first offset of a compressed message would cost a decompression.
    const baseOffset = magic === MAGIC_VALUE_V2 ? batch.baseOffset : lastOffset
    const expected = this.#nextOffset
    const limit = this.#nextBaseOffset
    let problem: string | undefined
    if (baseOffset < expected || lastOffset < baseOffset) problem = `begin below ${expected}`
    else if (limit !== undefined && lastOffset >= limit)
      problem = `reach into the next segment, which begins at ${limit}`
    else if (baseOffset > expected) problem = this.#problemAfterGap(batch, position)
    if (problem !== undefined)
      throw damageError(`a batch's offsets ${baseOffset} to ${lastOffset} ${problem}`, batch.place)
  }

  /**
   * Checks a batch that follows a gap in the offsets, and describes its problem if it has one.
   * Compaction leaves gaps too, so only the next batch, or the snapshot at the log end, can show
   * that the base offset is damaged.
   */
  #problemAfterGap(batch: Batch, position: number): string | undefined {
    const following = this.#scanner.peekOffset()
    if (following !== undefined)
      return following > batch.lastOffset ? undefined : `overlap the next batch, at ${following}`
    // No batch follows in this segment. The snapshot can judge only the log's last batch, and only
    // if `#nextOffset` is the true end of its predecessor, which it is not for the first batch of a
    // scan that began in the middle.
    const knowsPredecessor = position === 0 || position > this.#start
    const isLast =
      this.#nextBaseOffset === undefined && knowsPredecessor && batch.count !== undefined
    return isLast &&
      this.#range.proof.hasDamagedBaseOffset(this.#segment.baseOffset, batch, this.#nextOffset)
      ? 'contradict the producer snapshot at the log end'
      : undefined
  }

  /**
   * Throws if the segment's batches end early: at damage other than a torn last write of the log,
   * or before offsets that are provably lost.
   */
  #checkEnd(): void {
    const { file, baseOffset, logPath } = this.#segment
    const { position, end } = this.#scanner
    const { proof } = this.#range
    const [nextOffset, limit] = [this.#nextOffset, this.#nextBaseOffset]
    // No offset is missing if the batches reach the next segment.
    if (nextOffset === limit) return
    // `after` describes the bytes that follow the last whole batch, and is undefined if there are
    // none.
    const after = eventAfter(file, { position, nextOffset }, end)
    if (after !== undefined && (limit !== undefined || !isTornTail(after)))
      throw beyondSegmentError(logPath, position)
    const loss =
      limit === undefined
        ? proof.findLaterEnd(baseOffset, { position, nextOffset }, after)
        : proof.findInGap(nextOffset, limit, baseOffset)
    if (loss !== undefined) throw provenLossError(loss)
  }
}

export function provenLossError({ file, message }: ProvenLoss): CorruptBatchError {
  return new CorruptBatchError(message, {
    file,
    ...advice`${kafkats('verify')} names the repair`,
  })
}

/**
 * Returns the position at which to start reading for `offset`. That is the batch that holds the
 * offset, because earlier damage does not matter. If no batch holds it, a damaged one may hide it,
 * so reading starts at the preceding index entry.
 */
function startPosition(segment: LogSegment, offset: bigint): number {
  if (offset <= segment.baseOffset) return 0
  const found = segment.translateOffset(offset)
  return found !== undefined && found.baseOffset <= offset
    ? found.position
    : segment.indexedPosition(offset - 1n)
}

export function beginsAtOrAbove(batch: Batch, offset: bigint): boolean {
  // The first offset of a compressed message costs a decompression, so the last one is checked first.
  return batch.lastOffset >= offset && batch.baseOffset >= offset
}
