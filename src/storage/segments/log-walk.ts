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

/** Of a key and a value that are both null. */
const LEGACY_LENGTHS_BYTES = 8
const OFFSET_BYTES = 8
const CRASH_HINT = advice`a crash or "preallocate" leaves such an end; ${kafkats('recover')} truncates it, as a broker does`
const endHint = (isTail: boolean): Advice => (isTail ? CRASH_HINT : FROM_REPLICA_HINT)

/** A file has nothing but zeros from the error's position on. `preallocated.ts` tells whether that is damage. */
export class ZerosError extends CorruptBatchError {}

/** What is wrong at a position at which a batch should begin. */
export interface LogProblem {
  /**
   * `size`: the size is too small for a batch. `magic`: the format is unknown. `crc`: the checksum differs.
   * `incomplete`: fewer bytes are left than the batch needs. `given-up`: there is too much damage to search on.
   */
  readonly kind: 'size' | 'magic' | 'crc' | 'incomplete' | 'given-up'
  readonly error: CorruptBatchError
}

/** A batch; its checksum is right if the walk checks checksums. Valid until the next call. */
export interface IntactBatch {
  readonly kind: 'batch'
  readonly batch: Batch
  /** Byte position in the file. */
  readonly position: number
}

/** A batch whose size can be believed, because a batch can begin where it ends, but not its contents. */
export interface DamagedBatch {
  readonly kind: 'damaged'
  readonly batch: Batch
  readonly position: number
  /** Byte position after it. */
  readonly end: number
  readonly problem: LogProblem
}

/** Bytes that hold no batch. */
export interface UnreadableRange {
  readonly kind: 'unreadable'
  readonly position: number
  /** Byte position after the range. */
  readonly end: number
  readonly problem: LogProblem
  /**
   * What follows: `batch` at `end`. Otherwise the range reaches to the end of the file: `zeros`: it consists of them;
   * `nothing`: the range holds no intact batch; `unknown`: the search stopped at {@link searchedTo}.
   */
  readonly next: 'batch' | 'zeros' | 'nothing' | 'unknown'
  readonly searchedTo: number
  /** It is what a writer leaves that has died or is still writing: the last segment ends in zeros, or inside a batch. */
  readonly isTail: boolean
}

export type LogEvent = IntactBatch | DamagedBatch | UnreadableRange

export interface LogWalkOptions {
  /** Byte position of the first batch; 0 by default. */
  readonly start?: number
  /** Byte position after the last byte to read; the file's size by default. */
  readonly end?: number
  /** Name for errors; the file's path by default. */
  readonly name?: string
  /** `checked`: every checksum is computed. `headers`: only headers are read, and believed. */
  readonly read: 'checked' | 'headers'
  /** At most so many bytes are read at once, unless a batch has more; 1 MiB by default. */
  readonly readAheadBytes?: number | undefined
  /** Which offsets the next batch may begin with; asked after damage. */
  readonly bounds: () => OffsetBounds
  /** Whether another segment follows, so that an incomplete end means lost records; asked after damage. */
  readonly isFollowed?: () => boolean
  /** Believe the size of every batch, as Kafka's own tools do. */
  readonly trustSizes?: boolean
}

/**
 * Walks the batches of one `.log` file that may be damaged, from byte to byte: what it returns covers the file without a
 * gap. After damage it continues at the next intact batch. All searches share one budget, so that the work stays within a
 * few times the size of the file whatever the bytes are; when the budget is used up, the rest of the file is one unreadable range.
 * Memory is 1 MiB, and the batch for which {@link whole} is called. Close it.
 *
 * This is the one place that tells a clean end, a torn tail and damage apart.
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

  /** Byte position that the next event begins at. */
  get position(): number {
    return this.#scanner.position
  }

  /** Damage has used up the budget, so the rest of the file counts as unreadable. */
  get hasGivenUp(): boolean {
    return this.#budget.bytes < 0
  }

  /** Continues at another position, at which a batch must begin. */
  seek(position: number): void {
    this.#scanner.seek(position)
  }

  /** The batch returned last, with all its bytes. */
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
   * Goes to the next batch, and returns whether that is intact. If not, {@link fault} says what is there. For an intact batch of
   * magic 2 it creates no event, no view of the batch and no bigint.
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

  /** Passes intact batches that were read already, as long as `take` returns true. {@link advance} judges whatever stops it. */
  passBuffered(take: (batch: RecordBatch) => boolean): void {
    if (!this.hasGivenUp) this.#scanner.passBuffered(take)
  }

  /** The batch that {@link advance} has found. It is valid until the walk continues. */
  get batch(): Batch {
    return (this.#batch ??= this.#scanner.current())
  }

  /** Byte position of the last intact batch; -1 before the first. */
  get batchPosition(): number {
    return this.#batchPosition
  }

  /** What {@link advance} has found in place of an intact batch; undefined at a clean end. */
  get fault(): DamagedBatch | UnreadableRange | undefined {
    return this.#fault
  }

  /** {@link advance} as an event; undefined at the end. */
  next(): LogEvent | undefined {
    if (!this.advance()) return this.#fault
    return { kind: 'batch', batch: this.batch, position: this.#batchPosition }
  }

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
    if (scanner.isRecordBatch && (this.#options.read === 'headers' || scanner.provesCrc()))
      return undefined
    const { batch } = this
    const problem = headerProblem(batch) ?? this.#crcProblem(batch)
    return problem && this.#pass(batch, position, problem)
  }

  #crcProblem(batch: Batch): LogProblem | undefined {
    if (this.#options.read === 'headers') return undefined
    const { crc } = batch
    const computed = this.#scanner.computeCrc(batch)
    if (crc === computed) return undefined
    this.#budget.bytes -= batch.sizeInBytes
    return { kind: 'crc', error: crcMismatch(crc, computed, batch.place) }
  }

  /** Skips a batch with a problem: to where it claims to end, or to the next intact one if that claim is false. */
  #pass(batch: Batch, position: number, problem: LogProblem): DamagedBatch | UnreadableRange {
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
   * The size of a damaged batch may be wrong, and still lead to the start of another batch. Then intact batches with the
   * offsets between the two are in between.
   */
  #hiddenBatch(position: number, end: number): number | undefined {
    const bounds = this.#options.bounds()
    const next = this.#offsetAt(end)
    const last = next === undefined || next > bounds.last ? bounds.last : next - 1n
    // The batch has at least one offset of its own; how many its header claims may be as wrong as its size.
    const first = bounds.first + 1n
    if (first > last) return undefined
    // It begins before the claimed end, and may reach over it.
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

  /** @param problem undefined if the file ends before the batch does */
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

  /** A false size makes the end of a file look incomplete too. Then the last batch is whole, or the one before it is not. */
  #isTorn(position: number): boolean {
    if (this.#options.isFollowed?.() === true || this.#holdsBatch(position, this.end)) return false
    const isUnchecked = this.#options.read === 'headers' && this.#batchEnd === position
    return !isUnchecked || this.#holdsBatch(this.#batchPosition, position)
  }

  /** Whether a range has the checksum that it begins with, whatever size it claims. */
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
    if (next === 'unknown') return { kind: 'given-up', error: this.#tooMuch(position) }
    const message = `the last ${bytes} bytes are an incomplete batch`
    return { kind: 'incomplete', error: this.#error(position, message, endHint(isTail)) }
  }

  #tooMuch(position: number): CorruptBatchError {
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
      problem: { kind: 'given-up', error: this.#tooMuch(position) },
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

/** A walk over one `.log` file by itself. Close it. */
export function openWalk(file: OpenFile, options: WalkRange): LogWalk {
  const walk: LogWalk = new LogWalk(file, {
    ...options,
    bounds: () => boundsAfter(file, walk.batchPosition),
  })
  return walk
}

/** Where the good batches of a segment end. */
export interface GoodEnd {
  readonly position: number
  readonly nextOffset: bigint
}

/** The first event of a walk with checksums that begins after the good batches; undefined if no bytes follow them. */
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

/** Whether an event is what a writer leaves that has died or is still writing. */
export function isTornTail(event: LogEvent): event is UnreadableRange {
  return event.kind === 'unreadable' && event.isTail
}

/** The header is read again, so that a walk without damage need not look at any offset. */
function boundsAfter(file: OpenFile, batchPosition: number): OffsetBounds {
  let first = offsetOfFileName(basename(file.path)) ?? 0n
  if (batchPosition >= 0) {
    const header = zeroedBuffer(RECORD_BATCH_OVERHEAD)
    file.read(header, 0, header.length, batchPosition)
    first = offsetAfter(batchAt(header))
  }
  return { first, last: first + BigInt(MAX_OFFSET_DELTA) }
}

/** What makes a header impossible whatever its checksum. */
export function headerProblem(batch: Batch): LogProblem | undefined {
  const { magic, sizeInBytes } = batch
  if (magic < 0 || magic > MAGIC_VALUE_V2) {
    const error = new CorruptBatchError(
      `a batch has magic ${magic}; Kafka knows 0, 1 and 2`,
      batch.place,
    )
    return { kind: 'magic', error }
  }
  const least =
    magic === MAGIC_VALUE_V2
      ? RECORD_BATCH_OVERHEAD
      : LEGACY_LENGTHS_BYTES + (magic === 0 ? LEGACY_HEADER_V0_BYTES : LEGACY_HEADER_V1_BYTES)
  if (sizeInBytes >= least) return undefined
  const error = new CorruptBatchError(
    `a batch of magic ${magic} has ${sizeInBytes} bytes, but needs at least ${least}`,
    batch.place,
  )
  return { kind: 'size', error }
}
