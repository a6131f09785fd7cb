/**
 * Walks the batches of one `.log` file or KRaft snapshot for the `dump` command. It decides which
 * batches are shown and what is reported as damage, and leaves the text to the caller.
 *
 * `LogWalk` reports three kinds of event: `batch` is an intact batch, `damaged` is a batch that has
 * a header but fails a check, and `unreadable` is a range of bytes that is no batch. A batch's
 * claim is what its header says about its offsets, which no checksum confirms.
 */
import { basename, dirname } from 'node:path'
import {
  CorruptBatchError,
  type KafkatsError,
  UnsupportedCompressionError,
} from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import {
  type DamagedBatch,
  type FileSystem,
  hasLeaderEpochs,
  KRAFT_SNAPSHOT_SUFFIX,
  LOG_SUFFIX,
  logFileName,
  LogWalk,
  type UnreadableRange,
  type OffsetBounds,
  offsetOfFileName,
  segmentBases,
} from '../../storage/index.ts'
import type { BatchClaim } from '../../sources/scan/later-batches.ts'
import {
  claimOf,
  type BatchEndPosition,
  HeaderCheck,
  type OffsetProblem,
  type Predecessor,
} from '../../sources/scan/header-check.ts'
import { isLastSegment } from '../../sources/scan/segment-walk.ts'
import { unprovenBatches } from '../../sources/scan/unproven-batches.ts'
import { type FileRange, overlaps } from './range.ts'
import type { LogRecord } from '../../records/record.ts'

export interface LogDumpOptions {
  /**
   * The dump is limited to the batches that lie within the first `maxBytes` bytes of the file. By
   * default there is no limit.
   */
  readonly maxBytes?: number | undefined
  /**
   * The range of offsets and times to dump. Intact batches outside it are left out. This relies on
   * their offsets, so a batch with impossible offsets is then reported as damage.
   */
  readonly range?: FileRange | undefined
  /** Whether each batch is returned with all its bytes, so that its records can be read. */
  readonly whole: boolean
  /** Whether to continue after damage, at the next batch with a correct checksum. */
  readonly skipDamaged: boolean
  /**
   * Whether to also return batches with a wrong checksum. Without `skipDamaged`, the walk continues
   * where their size field says that they end.
   */
  readonly showInvalid: boolean
  /**
   * Whether to fill in `DumpedBatch.unproven`, with the records that still parse in damaged batches
   * and with intact batches whose offsets cannot be right.
   */
  readonly unproven?: boolean
  /**
   * Whether the base offset in the file's name is only a guess. No batch is then reported as
   * `misplaced`.
   */
  readonly isBaseGuessed?: boolean | undefined
  /**
   * Whether another process is appending to the file, so that an incomplete last batch is an append
   * in progress.
   */
  readonly isBeingWritten?: boolean
}

/** A batch of the file. It is valid only until the next item is requested. */
export interface DumpedBatch {
  readonly kind: 'batch'
  /** The byte position of the batch in the file. */
  readonly position: number
  readonly batch: Batch
  /** Whether the size and the checksum of the batch are correct. */
  readonly valid: boolean
  /**
   * The records that can be shown but not trusted. For a damaged batch these are the records that
   * still parse, whose bytes no checksum confirms. For a `misplaced` batch it is the batch itself.
   */
  readonly unproven?: Batch | undefined
  /**
   * The records of the batch with their keys and values decoded, if the user has named decoders.
   */
  readonly decoded?: readonly LogRecord[] | undefined
  /**
   * The reason why the offsets of an intact batch cannot be right, worded to follow "its" in a
   * message. No checksum covers a base offset.
   */
  readonly misplaced?: string | undefined
}

/** Damage in the batch that was just returned, or in bytes that should have been a batch. */
export interface LogDamage {
  readonly kind: 'damage'
  readonly error: KafkatsError
}

/**
 * The last `bytes` bytes of the file, which begin with an incomplete batch. No item follows this
 * one.
 */
export interface TornTail {
  readonly kind: 'tail'
  readonly bytes: number
  readonly error: KafkatsError
  /** Whether intact batches follow the incomplete one, which rules out an append in progress. */
  readonly isDamage: boolean
}

export type LogDumpItem = DumpedBatch | LogDamage | TornTail

const MAX_OFFSET = 0x7fff_ffff_ffff_ffffn

/**
 * Yields the batches of a `.log` file or KRaft snapshot in file order, and the damage found among
 * them. The walk ends at the first damage unless the options ask to continue. Memory is bounded by
 * the largest batch.
 *
 * Kafka: kafka/tools/DumpLogSegments.scala
 */
export function* dumpLog(
  fs: FileSystem,
  path: string,
  options: LogDumpOptions,
): Generator<LogDumpItem, void, void> {
  const { skipDamaged, showInvalid, range } = options
  const unprovenIn = (event: DamagedBatch | UnreadableRange): Iterable<Batch> =>
    options.unproven === true ? unprovenBatches(file, event) : []
  const segment = offsetOfFileName(basename(path))
  // `headerCheck` finds misplaced batches, which are shown as unproven. `rangeCheck` verifies the
  // offsets that decide whether a batch is in the range.
  const headerCheck =
    options.unproven === true &&
    options.isBaseGuessed !== true &&
    segment !== undefined &&
    path.endsWith(LOG_SUFFIX)
      ? HeaderCheck.ofPartition(fs, dirname(path))
      : undefined
  const base = basename(path).includes(KRAFT_SNAPSHOT_SUFFIX) ? 0n : (segment ?? 0n)
  const rangeCheck = range && HeaderCheck.ofLog(fs, path, base)
  const file = fs.open(path, 'read')
  const size = file.size()
  const end = Math.min(size, options.maxBytes ?? size)
  // These are the offset and the byte position that follow the last intact batch whose offsets were
  // accepted.
  let nextOffset: bigint | undefined
  let nextPosition = 0
  const walk = new LogWalk(file, {
    start: Math.min(range?.position ?? 0, end),
    end,
    read: 'checked',
    trustSizes: showInvalid && !skipDamaged,
    bounds: () => boundsAfter(nextOffset),
    isFollowed: () => !isLastSegment(fs, path),
  })
  try {
    for (let event = walk.next(); event !== undefined; event = walk.next()) {
      if (range !== undefined && (nextOffset ?? 0n) >= range.endOffset) return
      const { kind, position } = event
      if (kind === 'unreadable') {
        const { problem, next } = event
        const isIncomplete = problem.kind === 'incomplete'
        // The batch is only cut off by `maxBytes`, which is not damage.
        if (isIncomplete && end < size) return
        // `next` is 'batch' if an intact batch follows the unreadable bytes. If none does, a live
        // writer may still be appending them, and they are not searched for records.
        const isAppend = options.isBeingWritten === true && next !== 'batch'
        for (const unproven of isAppend ? [] : unprovenIn(event)) {
          const at = unproven.place.position ?? position
          yield { kind: 'batch', position: at, batch: unproven, valid: false, unproven }
        }
        // An incomplete batch ends the dump as a torn tail, unless an intact batch follows and the
        // options ask to continue there.
        if (isIncomplete && (next !== 'batch' || !skipDamaged)) {
          const isDamage = next === 'batch'
          yield { kind: 'tail', bytes: end - position, error: problem.error, isDamage }
          return
        }
        yield { kind: 'damage', error: problem.error }
        if (!skipDamaged) return
        continue
      }
      const { batch } = event
      // The offsets decide whether a batch is in the range, so they are checked before it is
      // skipped.
      if (kind === 'batch' && range !== undefined) {
        const place = { segment: base, end: walk.position }
        const before = { nextOffset: nextOffset ?? base, isAdjacent: position === nextPosition }
        const claim = claimOf(batch)
        const problem =
          rangeCheck?.offsetProblemOrDoubt(claim, place, before) ??
          (claim.lastOffset >= range.endOffset ? nextSegmentOverlap(fs, path, claim) : undefined)
        if (problem !== undefined) {
          yield {
            kind: 'damage',
            error: new CorruptBatchError(`a batch's ${problem.text}`, batch.place),
          }
          if (!skipDamaged) return
          // Offsets that are only in doubt are still used below. Offsets that are certainly wrong
          // cannot place the batch in the range, so it is shown only if it is misplaced.
          if (problem.kind !== 'doubt') {
            const whole = walk.whole(batch)
            const misplaced = misplacementOf(headerCheck, whole, place, before)
            if (misplaced !== undefined)
              yield {
                kind: 'batch',
                position,
                batch: whole,
                valid: true,
                unproven: whole,
                misplaced,
              }
            continue
          }
        }
        if (!overlaps(walk.whole(batch), range)) {
          nextOffset = batch.lastOffset + 1n
          nextPosition = place.end
          continue
        }
      }
      const codec = codecProblem(batch)
      if (codec === undefined && (kind === 'batch' || showInvalid)) {
        // A compressed legacy batch has its first offset inside, so even its header needs all its
        // bytes.
        const needsAll = options.whole || (batch instanceof LegacyBatch && batch.isCompressed)
        // No checksum covers the magic byte, so a batch with an unknown one still counts as valid
        // if its checksum is correct.
        const valid = kind === 'batch' || (event.problem.kind === 'magic' && walk.isIntact(batch))
        const dumpedBatch = needsAll ? walk.whole(batch) : batch
        const place = { segment: segment ?? 0n, end: walk.position }
        const before = {
          nextOffset: nextOffset ?? place.segment,
          isAdjacent: position === nextPosition,
        }
        const misplaced =
          kind === 'batch' ? misplacementOf(headerCheck, dumpedBatch, place, before) : undefined
        if (misplaced !== undefined) {
          yield {
            kind: 'batch',
            position,
            batch: dumpedBatch,
            valid,
            unproven: dumpedBatch,
            misplaced,
          }
          continue
        }
        if (kind === 'batch') [nextOffset, nextPosition] = [dumpedBatch.lastOffset + 1n, place.end]
        const [unproven] = kind === 'damaged' && !valid ? unprovenIn(event) : []
        yield { kind: 'batch', position, batch: dumpedBatch, valid, unproven }
      }
      const error = codec ?? (kind === 'damaged' ? event.problem.error : undefined)
      if (error === undefined) continue
      yield { kind: 'damage', error }
      if (!showInvalid && !skipDamaged) return
    }
  } finally {
    headerCheck?.close()
    rangeCheck?.close()
    walk.close()
    file.close()
  }
}

/**
 * Returns the reason why the offsets of an intact batch are wrong, or undefined if they are
 * plausible or can be corrected. `recover --salvage` leaves out the same batches.
 */
function misplacementOf(
  check: HeaderCheck | undefined,
  batch: Batch,
  place: BatchEndPosition,
  before: Predecessor,
): string | undefined {
  if (check === undefined || batch.isControl) return undefined
  const problem = check.offsetProblem(claimOf(batch), place, before)
  const isOffsetKnown =
    problem === undefined || check.correctOffset(batch, place, before.nextOffset) !== undefined
  return isOffsetKnown ? undefined : problem.text
}

/**
 * Returns the offsets that a batch may have when the walk searches for one after damage.
 * `nextOffset` follows the last intact batch, and is undefined before the first.
 */
function boundsAfter(nextOffset: bigint | undefined): OffsetBounds {
  if (nextOffset === undefined) return { first: 0n, last: MAX_OFFSET }
  return { first: nextOffset, last: nextOffset + BigInt(MAX_OFFSET_DELTA) }
}

/**
 * Returns the error for a batch with an unknown compression codec. Not even its header can be
 * printed, because that includes the codec's name.
 */
function codecProblem(batch: Batch): UnsupportedCompressionError | undefined {
  try {
    void batch.compressionType
    return undefined
  } catch (error) {
    if (error instanceof UnsupportedCompressionError) return error
    throw error
  }
}

/**
 * Returns a problem if the offsets of the batch that ends a range reach into the next segment.
 * Damage may have raised them beyond the range, and only the next segment's base offset shows that.
 * The check is made only in a directory with leader epochs, which marks it as a writer's directory.
 */
function nextSegmentOverlap(
  fs: FileSystem,
  path: string,
  { baseOffset, lastOffset }: BatchClaim,
): OffsetProblem | undefined {
  const [dir, base = 0n] = [dirname(path), offsetOfFileName(basename(path))]
  if (basename(path) !== logFileName(base) || !hasLeaderEpochs(fs, dir)) return undefined
  const next = segmentBases(fs, dir).find((each) => each > base)
  if (next === undefined || lastOffset < next) return undefined
  const text = `offsets ${baseOffset} to ${lastOffset} reach into the next segment, which begins at ${next}`
  return { kind: 'next-segment', text }
}
