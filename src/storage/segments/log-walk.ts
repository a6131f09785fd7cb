/**
 * Reads a `.log` file that may be damaged, and accounts for every byte as an intact batch, a
 * damaged batch or an unreadable range. Unlike `BatchScanner`, which stops at damage as Kafka does,
 * it continues at the next intact batch. Commands such as `verify`, `dump` and `read` are built on
 * it.
 */
import { basename } from 'node:path'
import { CorruptBatchError } from '../../base/errors.ts'
import type { Advice } from '../../base/hint-parts.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { Batch } from '../../records/batch.ts'
import { batchAt, offsetAfter } from '../../records/batches.ts'
import {
  HEADER_SIZE_UP_TO_MAGIC,
  LEGACY_HEADER_V0_BYTES,
  LEGACY_HEADER_V1_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  MAX_OFFSET_DELTA,
  RECORD_BATCH_OVERHEAD,
} from '../../records/layout.ts'
import type { RecordBatch } from '../../records/record-batch.ts'
import { crcMismatch } from '../../records/batch-view.ts'
import type { OpenFile } from '../files/file-system.ts'
import { offsetOfFileName } from '../files/names.ts'
import { isZero } from '../files/zeros.ts'
import { BatchScanner } from './batch-scanner.ts'
import {
  findNextBatch,
  hasRightCrc,
  mayBeBatch,
  type OffsetBounds,
  searchBudget,
  type SearchBudget,
} from './batch-search.ts'
import { FROM_REPLICA_HINT } from './loss-hints.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** The size of the two length fields of a legacy message with a null key and a null value. */
const LEGACY_LENGTHS_BYTES = 8
const OFFSET_BYTES = 8
const CRASH_HINT = advice`a crash or "preallocate" leaves such an end; ${kafkats('recover')} truncates it, as a broker does`
const endHint = (isTail: boolean): Advice => (isTail ? CRASH_HINT : FROM_REPLICA_HINT)

/**
 * The error for a file that has only zeros from the error's position on. That need not be damage,
 * because the segment may be preallocated.
 */
export class ZerosError extends CorruptBatchError {}

/** The problem at a position where a batch should begin. */
export interface LogProblem {
  /**
   * The kind of the problem.
   *
   * - `size`: the size field is too small for a batch.
   * - `magic`: the format is unknown.
   * - `crc`: the checksum does not match.
   * - `incomplete`: fewer bytes are left than the batch needs.
   * - `given-up`: there is too much damage to continue the search.
   */
  readonly kind: 'size' | 'magic' | 'crc' | 'incomplete' | 'given-up'
  readonly error: CorruptBatchError
}

/**
 * A batch without a known problem. Its checksum is correct if the walk checks checksums. It is
 * valid until the next call of the walk.
 */
export interface IntactBatch {
  readonly kind: 'batch'
  readonly batch: Batch
  /** The byte position of the batch in the file. */
  readonly position: number
}

/**
 * A batch with damaged contents. Its size can be trusted, because the file ends or another batch
 * can begin where it ends.
 */
export interface DamagedBatch {
  readonly kind: 'damaged'
  readonly batch: Batch
  readonly position: number
  /** The byte position after the batch. */
  readonly end: number
  readonly problem: LogProblem
}

/** Bytes that hold no batch. */
export interface UnreadableRange {
  readonly kind: 'unreadable'
  readonly position: number
  /** The byte position after the range. */
  readonly end: number
  readonly problem: LogProblem
  /**
   * How the range ends. Except with `batch`, it reaches to the end of the file.
   *
   * - `batch`: an intact batch follows at `end`.
   * - `zeros`: the range consists of zeros.
   * - `nothing`: the range holds no intact batch.
   * - `unknown`: the search stopped at {@link searchedTo}.
   */
  readonly next: 'batch' | 'zeros' | 'nothing' | 'unknown'
  readonly searchedTo: number
  /**
   * Whether the range is a torn tail, as a writer leaves it that has crashed or is still writing:
   * the last segment ends in zeros, or inside a batch.
   */
  readonly isTail: boolean
}

export type LogEvent = IntactBatch | DamagedBatch | UnreadableRange

export interface LogWalkOptions {
  /** The byte position of the first batch; 0 by default. */
  readonly start?: number
  /** The byte position after the last byte to read; the file's size by default. */
  readonly end?: number
  /** The file's name in error messages; its path by default. */
  readonly name?: string
  /**
   * With `checked`, every checksum is verified. With `headers`, only the headers are read, and they
   * are trusted.
   */
  readonly read: 'checked' | 'headers'
  /** The most bytes that are read at once, unless a batch is larger; 1 MiB by default. */
  readonly readAheadBytes?: number | undefined
  /** Returns the offsets with which the next batch may begin. It is called only after damage. */
  readonly bounds: () => OffsetBounds
  /**
   * Returns whether another segment follows, in which case an incomplete end means lost records. It
   * is called only after damage.
   */
  readonly isFollowed?: () => boolean
  /**
   * Whether the size field of every batch is trusted, even that of a damaged one, as in Kafka's own
   * tools.
   */
  readonly trustSizes?: boolean
}

/**
 * Walks through one `.log` file that may be damaged. The events that it returns cover the file
 * without a gap, and after damage it continues at the next intact batch.
 *
 * All searches for a next batch share one budget, so that the work stays within a few times the
 * size of the file whatever the bytes are. When the budget is used up, the rest of the file is one
 * unreadable range. The walk takes 1 MiB of memory, plus the batch for which {@link whole} is
 * called. The caller must close it.
 *
 * This is the one place that distinguishes a clean end, a torn tail and damage.
 */
export class LogWalk {
  readonly #file: OpenFile
  readonly #name: string
  readonly #options: LogWalkOptions
  readonly #scanner: BatchScanner
  readonly #budget: SearchBudget
  readonly end: number
  #batch: Batch | undefined
  #batchPosition = -1
  #batchEnd = -1
  #fault: DamagedBatch | UnreadableRange | undefined

  constructor(file: OpenFile, options: LogWalkOptions) {
    this.#file = file
    this.#name = options.name ?? file.path
    this.#options = options
    this.end = options.end ?? file.size()
    const { start = 0 } = options
    this.#budget = searchBudget(this.end - start)
    this.#scanner = new BatchScanner(file, {
      start,
      end: this.end,
      name: this.#name,
      read: options.read === 'checked' ? 'buffered' : 'headers',
      readAheadBytes: options.readAheadBytes,
    })
  }

  /** The byte position at which the next event begins. */
  get position(): number {
    return this.#scanner.position
  }

  /**
   * Whether damage has used up the search budget, so that the rest of the file counts as
   * unreadable.
   */
  get hasGivenUp(): boolean {
    return this.#budget.bytes < 0
  }

  /** Continues at another position, at which a batch must begin. */
  seek(position: number): void {
    this.#scanner.seek(position)
  }

  /** Returns the batch that the walk returned last, with all its bytes. */
  whole(batch: Batch): Batch {
    return this.#scanner.whole(batch)
  }

  /** Whether the checksum of the batch returned last is right. */
  isIntact(batch: Batch): boolean {
    return this.#scanner.computeCrc(batch) === batch.crc
  }

  close(): void {
    this.#scanner.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /**
   * Moves to the next batch, and returns whether it is intact. If not, {@link fault} says what is
   * there. For an intact batch of magic 2 it creates no event, no view of the batch and no bigint.
   */
  advance(): boolean {
    const { position } = this.#scanner
    this.#batch = undefined
    this.#fault = position < this.end ? this.#faultAt(position) : undefined
    if (position >= this.end || this.#fault !== undefined) return false
    this.#batchPosition = position
    this.#batchEnd = this.#scanner.position
    return true
  }

  /**
   * Consumes the intact batches that are already in the buffer, as long as `take` returns true. The
   * next {@link advance} examines whatever stopped it.
   */
  consumeBuffered(take: (batch: RecordBatch) => boolean): void {
    if (!this.hasGivenUp) this.#scanner.consumeBuffered(take)
  }

  /** The batch that {@link advance} has found. It is valid until the walk continues. */
  get batch(): Batch {
    return (this.#batch ??= this.#scanner.current())
  }

  /** The byte position of the last intact batch, or -1 before the first. */
  get batchPosition(): number {
    return this.#batchPosition
  }

  /**
   * The damage that {@link advance} has found instead of an intact batch, or undefined at a clean
   * end.
   */
  get fault(): DamagedBatch | UnreadableRange | undefined {
    return this.#fault
  }

  /**
   * Moves on like {@link advance}, and returns what it found as an event. Returns undefined at the
   * end.
   */
  next(): LogEvent | undefined {
    if (!this.advance()) return this.#fault
    return { kind: 'batch', batch: this.batch, position: this.#batchPosition }
  }

  /**
   * Moves the scanner past the batch at `position`. Returns undefined if that batch is intact, and
   * otherwise the damage, which has then been skipped.
   */
  #faultAt(position: number): DamagedBatch | UnreadableRange | undefined {
    if (this.hasGivenUp) return this.#giveUp(position)
    const scanner = this.#scanner
    let isComplete: boolean
    try {
      isComplete = scanner.advance()
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
      return this.#unreadable(position, { kind: 'size', error })
    }
    if (!isComplete) return this.#unreadable(position, undefined)
    // This is the fast path for an intact v2 batch. Any other batch gets the full checks below.
    if (scanner.isRecordBatch && (this.#options.read === 'headers' || scanner.hasVerifiedCrc()))
      return undefined
    const { batch } = this
    const problem = headerProblem(batch) ?? this.#crcProblem(batch)
    return problem && this.#skipDamaged(batch, position, problem)
  }

  #crcProblem(batch: Batch): LogProblem | undefined {
    if (this.#options.read === 'headers') return undefined
    const { crc } = batch
    const computed = this.#scanner.computeCrc(batch)
    if (crc === computed) return undefined
    this.#budget.bytes -= batch.sizeInBytes
    return { kind: 'crc', error: crcMismatch(crc, computed, batch.place) }
  }

  /**
   * Skips a batch that has a problem: to where it claims to end, or to the next intact batch if
   * that claim is false.
   */
  #skipDamaged(
    batch: Batch,
    position: number,
    problem: LogProblem,
  ): DamagedBatch | UnreadableRange {
    const end = position + batch.sizeInBytes
    if (this.#options.trustSizes === true) {
      return { kind: 'damaged', batch, position, end, problem }
    }
    if (problem.kind === 'size' || !this.#mayContinueAt(end))
      return this.#unreadable(position, problem)
    const hidden = this.#hiddenBatch(position, end)
    this.#scanner.seek(hidden ?? end)
    if (hidden === undefined) return { kind: 'damaged', batch, position, end, problem }
    return {
      kind: 'unreadable',
      position,
      end: hidden,
      problem,
      next: 'batch',
      searchedTo: hidden,
      isTail: false,
    }
  }

  /** Whether at `position` the file ends or a batch can begin. */
  #mayContinueAt(position: number): boolean {
    if (this.end - position <= HEADER_SIZE_UP_TO_MAGIC) return true
    return mayBeBatch(this.#file, position, this.end, this.#options.bounds())
  }

  /**
   * Searches the range that a damaged batch claims for an intact batch, and returns its position. A
   * wrong size field may happen to lead to the start of a later batch, and would then hide the
   * intact batches in between.
   */
  #hiddenBatch(position: number, end: number): number | undefined {
    const bounds = this.#options.bounds()
    const next = this.#offsetAt(end)
    const last = next === undefined || next > bounds.last ? bounds.last : next - 1n
    // The damaged batch has at least one offset of its own. The number that its header claims may
    // be as wrong as its size.
    const first = bounds.first + 1n
    if (first > last) return undefined
    // A hidden batch begins before the claimed end, and may reach beyond it.
    return findNextBatch(this.#file, {
      from: position + 1,
      to: end,
      end: this.end,
      bounds: { first, last },
      budget: this.#budget,
    }).found
  }

  #offsetAt(position: number): bigint | undefined {
    if (this.end - position <= HEADER_SIZE_UP_TO_MAGIC) return undefined
    const bytes = zeroedBuffer(OFFSET_BYTES)
    this.#file.read(bytes, 0, bytes.length, position)
    return bytes.readBigInt64BE()
  }

  /**
   * Searches for the next intact batch after `position`, continues the walk there, and returns the
   * bytes in between as an unreadable range.
   * @param problem undefined if the file ends before the batch does
   */
  #unreadable(position: number, problem: LogProblem | undefined): UnreadableRange {
    const { end } = this
    if (isZero(this.#file, position, end)) {
      this.#scanner.seek(end)
      const isTail = this.#options.isFollowed?.() !== true
      const message = `the last ${end - position} bytes are zeros`
      const error = this.#error(position, message, endHint(isTail), ZerosError)
      const kind = problem?.kind ?? 'incomplete'
      return {
        kind: 'unreadable',
        position,
        end,
        problem: { kind, error },
        next: 'zeros',
        searchedTo: end,
        isTail,
      }
    }
    const { found, searchedTo } = findNextBatch(this.#file, {
      from: position + 1,
      end,
      bounds: this.#options.bounds(),
      budget: this.#budget,
    })
    this.#scanner.seek(found ?? end)
    const next = found !== undefined ? 'batch' : searchedTo < end ? 'unknown' : 'nothing'
    // Only an incomplete batch, with no intact batch after it, can be a torn tail.
    const isTail = problem === undefined && next === 'nothing' && this.#isTorn(position)
    return {
      kind: 'unreadable',
      position,
      end: found ?? end,
      problem: problem ?? this.#incomplete(position, found ?? end, { next, isTail }),
      next,
      searchedTo,
      isTail,
    }
  }

  /**
   * Whether the incomplete batch at `position` is a torn tail. A damaged size field makes the end
   * of a file look incomplete too. In that case either the last batch has a correct checksum up to
   * the end of the file, or the batch before it has a wrong one.
   */
  #isTorn(position: number): boolean {
    if (this.#options.isFollowed?.() === true || this.#holdsBatch(position, this.end)) return false
    // A walk of headers has not verified the preceding batch, so its checksum is checked now.
    const isUnchecked = this.#options.read === 'headers' && this.#batchEnd === position
    return !isUnchecked || this.#holdsBatch(this.#batchPosition, position)
  }

  /**
   * Whether a range matches the checksum in the header at its start, whatever size that header
   * claims.
   */
  #holdsBatch(position: number, end: number): boolean {
    if (end - position < LEGACY_HEADER_V0_BYTES + LEGACY_LENGTHS_BYTES) return false
    const magic = zeroedBuffer(1)
    this.#file.read(magic, 0, 1, position + MAGIC_POSITION)
    return hasRightCrc(this.#file, position, end, magic.readInt8())
  }

  #incomplete(
    position: number,
    end: number,
    { next, isTail }: Pick<UnreadableRange, 'next' | 'isTail'>,
  ): LogProblem {
    const bytes = end - position
    if (next === 'batch') {
      return { kind: 'incomplete', error: this.#error(position, `${bytes} bytes are not a batch`) }
    }
    if (next === 'unknown') return { kind: 'given-up', error: this.#tooMuchDamageError(position) }
    const message = `the last ${bytes} bytes are an incomplete batch`
    return { kind: 'incomplete', error: this.#error(position, message, endHint(isTail)) }
  }

  #tooMuchDamageError(position: number): CorruptBatchError {
    return this.#error(
      position,
      `there is too much damage: the search for batches in the last ${this.end - position} bytes was given up`,
      advice`a replica or a backup may hold the segment`,
    )
  }

  #giveUp(position: number): UnreadableRange {
    const { end } = this
    this.#scanner.seek(end)
    return {
      kind: 'unreadable',
      position,
      end,
      problem: { kind: 'given-up', error: this.#tooMuchDamageError(position) },
      next: 'unknown',
      searchedTo: position,
      isTail: false,
    }
  }

  #error(
    position: number,
    message: string,
    hint?: Advice,
    Kind = CorruptBatchError,
  ): CorruptBatchError {
    const { first } = this.#options.bounds()
    return new Kind(message, {
      file: this.#name,
      position,
      ...(first > 0n && { offset: first }),
      ...hint,
    })
  }
}

export type WalkRange = Pick<LogWalkOptions, 'read' | 'start' | 'end' | 'isFollowed' | 'trustSizes'>

/**
 * Opens a walk over one `.log` file without a log around it. The bounds of the offsets come from
 * the file's name and the last intact batch. The caller must close it.
 */
export function openWalk(file: OpenFile, options: WalkRange): LogWalk {
  const walk: LogWalk = new LogWalk(file, {
    ...options,
    bounds: () => boundsAfter(file, walk.batchPosition),
  })
  return walk
}

/** The byte position and the offset at which the intact batches of a segment end. */
export interface GoodEnd {
  readonly position: number
  readonly nextOffset: bigint
}

/**
 * Returns the first event, with checksums verified, after the intact batches of a segment. Returns
 * undefined if no bytes follow them.
 */
export function eventAfter(
  file: OpenFile,
  { position: start, nextOffset: first }: GoodEnd,
  end: number,
): LogEvent | undefined {
  if (start >= end) return undefined
  const bounds = { first, last: first + BigInt(MAX_OFFSET_DELTA) }
  using walk = new LogWalk(file, { start, end, read: 'checked', bounds: () => bounds })
  return walk.next()
}

/** Whether an event is a torn tail, as a writer leaves it that has crashed or is still writing. */
export function isTornTail(event: LogEvent): event is UnreadableRange {
  return event.kind === 'unreadable' && event.isTail
}

/**
 * Returns the possible offsets of the batch after the one at `batchPosition`. That header is read
 * again here, so that a walk without damage need not decode any offset.
 */
function boundsAfter(file: OpenFile, batchPosition: number): OffsetBounds {
  let first = offsetOfFileName(basename(file.path)) ?? 0n
  if (batchPosition >= 0) {
    const header = zeroedBuffer(RECORD_BATCH_OVERHEAD)
    file.read(header, 0, header.length, batchPosition)
    first = offsetAfter(batchAt(header))
  }
  return { first, last: first + BigInt(MAX_OFFSET_DELTA) }
}

/**
 * Returns the problem that makes a header invalid whatever its checksum, or undefined if it has
 * none.
 */
export function headerProblem(batch: Batch): LogProblem | undefined {
  const { magic, sizeInBytes } = batch
  if (magic < 0 || magic > MAGIC_VALUE_V2) {
    const error = new CorruptBatchError(
      `a batch has magic ${magic}; Kafka knows 0, 1 and 2`,
      batch.place,
    )
    return { kind: 'magic', error }
  }
  const minBytes =
    magic === MAGIC_VALUE_V2
      ? RECORD_BATCH_OVERHEAD
      : LEGACY_LENGTHS_BYTES + (magic === 0 ? LEGACY_HEADER_V0_BYTES : LEGACY_HEADER_V1_BYTES)
  if (sizeInBytes >= minBytes) return undefined
  const error = new CorruptBatchError(
    `a batch of magic ${magic} has ${sizeInBytes} bytes, but needs at least ${minBytes}`,
    batch.place,
  )
  return { kind: 'size', error }
}
