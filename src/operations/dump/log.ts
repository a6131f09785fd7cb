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
import type { BatchClaim } from '../../sources/scan/false-offsets.ts'
import {
  claimOf,
  type BatchPlace,
  HeaderCheck,
  type OffsetProblem,
  type Predecessor,
} from '../../sources/scan/header-check.ts'
import { isLastSegment } from '../../sources/scan/segment-walk.ts'
import { unprovenBatches } from '../../sources/scan/unproven-batches.ts'
import { type FileRange, overlaps } from './range.ts'
import type { LogRecord } from '../../records/record.ts'

export interface LogDumpOptions {
  /** Batches that lie within the first `maxBytes` bytes; all by default. */
  readonly maxBytes?: number | undefined
  /** Intact batches outside it are left out. Their offsets then decide, so false ones are damage. */
  readonly range?: FileRange | undefined
  /** Batches come with all their bytes, so that their records can be read. */
  readonly whole: boolean
  /** Continue after damage, at the next batch whose checksum is right. */
  readonly skipDamaged: boolean
  /** Return batches with a wrong checksum, too, and continue where they claim to end. */
  readonly showInvalid: boolean
  /** Find what still parses in damaged batches, too, and intact batches whose offsets cannot be right. */
  readonly unproven?: boolean
  /** The base offset in the file's name is a guess, so no batch is called misplaced. */
  readonly isBaseGuessed?: boolean | undefined
  /** An incomplete last batch is an append that is under way. */
  readonly isBeingWritten?: boolean
}

/** A batch and its position. It is valid until the next one is requested. */
export interface DumpedBatch {
  readonly kind: 'batch'
  /** Byte position in the file. */
  readonly position: number
  readonly batch: Batch
  /** Size and checksum are right. */
  readonly valid: boolean
  /** Of a damaged batch, those records that still parse; nothing proves their bytes. Or the batch, if it has a `misplaced`. */
  readonly unproven?: Batch | undefined
  /** The same records with their keys and values decoded, if decoders were named. */
  readonly decoded?: readonly LogRecord[] | undefined
  /** Why its offsets cannot be right, after "its". */
  readonly misplaced?: string | undefined
}

/** Something wrong with the batch just returned, or with the bytes in place of one. */
export interface LogDamage {
  readonly kind: 'damage'
  readonly error: KafkatsError
}

/** Bytes up to the end of the file that begin with an incomplete batch; no item follows. */
export interface TornTail {
  readonly kind: 'tail'
  readonly bytes: number
  readonly error: KafkatsError
  /** Intact batches follow: this is damage, and not what an append leaves that is under way. */
  readonly isDamage: boolean
}

export type LogDumpItem = DumpedBatch | LogDamage | TornTail

const MAX_OFFSET = 0x7fff_ffff_ffff_ffffn

/**
 * The batches of a `.log` file or KRaft snapshot in the order of their positions, and the damage found among them. The
 * walk ends at the first damage unless the options ask to continue. Memory is bounded by the largest batch.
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
  const check =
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
        if (isIncomplete && end < size) return
        const isAppend = options.isBeingWritten === true && next !== 'batch'
        for (const unproven of isAppend ? [] : unprovenIn(event)) {
          const at = unproven.place.position ?? position
          yield { kind: 'batch', position: at, batch: unproven, valid: false, unproven }
        }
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
      if (kind === 'batch' && range !== undefined) {
        const place = { segment: base, end: walk.position }
        const before = { nextOffset: nextOffset ?? base, isAdjacent: position === nextPosition }
        const claim = claimOf(batch)
        const problem =
          rangeCheck?.offsetProblemOrDoubt(claim, place, before) ??
          (claim.lastOffset >= range.endOffset ? grownProblem(fs, path, claim) : undefined)
        if (problem !== undefined) {
          yield {
            kind: 'damage',
            error: new CorruptBatchError(`a batch's ${problem.text}`, batch.place),
          }
          if (!skipDamaged) return
          if (problem.kind !== 'doubt') {
            const whole = walk.whole(batch)
            const misplaced = misplacementOf(check, whole, place, before)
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
        const needsAll = options.whole || (batch instanceof LegacyBatch && batch.isCompressed)
        const valid = kind === 'batch' || (event.problem.kind === 'magic' && walk.isIntact(batch))
        const shown = needsAll ? walk.whole(batch) : batch
        const place = { segment: segment ?? 0n, end: walk.position }
        const before = {
          nextOffset: nextOffset ?? place.segment,
          isAdjacent: position === nextPosition,
        }
        const misplaced = kind === 'batch' ? misplacementOf(check, shown, place, before) : undefined
        if (misplaced !== undefined) {
          yield { kind: 'batch', position, batch: shown, valid, unproven: shown, misplaced }
          continue
        }
        if (kind === 'batch') [nextOffset, nextPosition] = [shown.lastOffset + 1n, place.end]
        const [unproven] = kind === 'damaged' && !valid ? unprovenIn(event) : []
        yield { kind: 'batch', position, batch: shown, valid, unproven }
      }
      const error = codec ?? (kind === 'damaged' ? event.problem.error : undefined)
      if (error === undefined) continue
      yield { kind: 'damage', error }
      if (!showInvalid && !skipDamaged) return
    }
  } finally {
    check?.close()
    rangeCheck?.close()
    walk.close()
    file.close()
  }
}

/** Why no offset is known for an intact batch: `recover --salvage` leaves it out, too. */
function misplacementOf(
  check: HeaderCheck | undefined,
  batch: Batch,
  place: BatchPlace,
  before: Predecessor,
): string | undefined {
  if (check === undefined || batch.isControl) return undefined
  const problem = check.offsetProblem(claimOf(batch), place, before)
  const isKnown =
    problem === undefined || check.correctOffset(batch, place, before.nextOffset) !== undefined
  return isKnown ? undefined : problem.text
}

function boundsAfter(nextOffset: bigint | undefined): OffsetBounds {
  if (nextOffset === undefined) return { first: 0n, last: MAX_OFFSET }
  return { first: nextOffset, last: nextOffset + BigInt(MAX_OFFSET_DELTA) }
}

/** The error for a codec that is unknown, of which not even the name can be shown. */
function codecProblem(batch: Batch): UnsupportedCompressionError | undefined {
  try {
    void batch.compressionType
    return undefined
  } catch (error) {
    if (error instanceof UnsupportedCompressionError) return error
    throw error
  }
}

/** The batch that ends a range may have grown beyond it, which only the next segment of a writer's directory shows. */
function grownProblem(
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
