/**
 * The lowest layer of reading a partition directory: it yields every batch in offset order, and
 * reports damage as events instead of throwing. It runs a `LogWalk` on each segment, which checks
 * sizes and checksums, and adds the check of offsets (sources/scan/header-check.ts). `read`,
 * `export` and `diff` are built on it.
 */
import { join } from 'node:path'
import { countUpTo } from '../../base/collections/binary-search.ts'
import { CorruptBatchError, NotAPartitionError, StorageIoError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { Batch } from '../../records/batch.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { MAX_OFFSET_DELTA, OFFSET_POSITION, SIZE_POSITION } from '../../records/layout.ts'
import type { RecordBatch } from '../../records/record-batch.ts'
import {
  type DamagedBatch,
  type FileSystem,
  logFileName,
  LogSegment,
  LogWalk,
  originOf,
  type UnreadableRange,
  type OffsetBounds,
  type OpenFile,
  readingContext,
  segmentBases,
  type SegmentContext,
  SwapView,
} from '../../storage/index.ts'
import type { BatchClaim } from './later-batches.ts'
import {
  type BatchEndPosition,
  claimOf,
  HeaderCheck,
  type OffsetDoubt,
  type OffsetProblem,
} from './header-check.ts'
import { type CorrectedBatch, withOffset, withRightSize } from './header-correction.ts'
import { countUnproven, type DamagedRange } from './unproven-batches.ts'
import { findWalkStart } from './walk-start.ts'
import {
  comparePositions,
  findLastHeader,
  headerAt,
  type LogPosition,
  type WalkedRange,
} from './walked-range.ts'
import { highest } from '../../base/collections/highest.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** An event of a walk. A batch is valid until the walk continues. */
export type WalkEvent =
  | {
      readonly kind: 'batch'
      readonly batch: Batch
      /**
       * The batch's offsets as its header states them. They are read only once, because bigints are
       * costly.
       */
      readonly claim: BatchClaim
      /** The name of the `.log` file. */
      readonly segment: string
      readonly position: number
    }
  /**
   * A report that no intact batch is here. The next event is `skipped`, `corrected` or `doubted`.
   */
  | { readonly kind: 'damage'; readonly error: CorruptBatchError }
  /** The bytes that the walk has skipped because of damage. */
  | {
      readonly kind: 'skipped'
      readonly file: string
      readonly position: number
      readonly bytes: number
      /**
       * Counts the records in these bytes that can still be decoded; see {@link unprovenBatches}.
       */
      readonly unproven?: () => number
      /** Returns the damaged batch, if the bytes are one batch whose size can be trusted. */
      readonly batch?: () => Batch | undefined
    }
  /**
   * A report that a damaged header field was replaced by the only value that fits. The corrected
   * batch follows.
   */
  | {
      readonly kind: 'corrected'
      readonly file: string
      readonly position: number
      readonly correction: CorrectedBatch
    }
  /**
   * A report that the following batch is delivered as it is, although its offsets may be false; see
   * {@link PartitionWalkOptions.doubtsBelow}.
   */
  | {
      readonly kind: 'doubted'
      readonly file: string
      readonly position: number
      readonly batch: Batch
    }
  /**
   * A signal that the walk has reached the position that was given to {@link PartitionWalk.stopAt}.
   */
  | { readonly kind: 'stop' }
  /**
   * The missing offsets between the last batch of a segment and the next segment, with
   * {@link PartitionWalkOptions.reportsGaps}. `to` is exclusive.
   */
  | { readonly kind: 'gap'; readonly from: bigint; readonly to: bigint }
  /**
   * A torn tail: the last segment ends inside a batch, or in zeros. A writer leaves that if it has
   * died, or is still writing.
   */
  | { readonly kind: 'tail'; readonly error: CorruptBatchError }

export interface PartitionWalkOptions {
  /**
   * With `whole`, batches come with all their bytes, after their checksums and offsets were
   * checked. With `headers`, only the headers are read, and they are not checked.
   */
  readonly read: 'whole' | 'headers'
  /** See {@link LogWalkOptions}. */
  readonly readAheadBytes?: number | undefined
  /** The first wanted offset. Batches that end below it are skipped without an event. */
  readonly startOffset: bigint
  /**
   * Returns for each segment the offset from which it is walked, which counts if it is above
   * `startOffset`. `MAX_INT64` skips the segment.
   */
  readonly startIn?: ((segment: LogSegment) => bigint) | undefined
  /**
   * Whether all batches since the preceding index entry are checked if no batch seems to contain
   * `startOffset`. By default only the last of them is.
   */
  readonly doubtsGaps?: boolean
  /**
   * If two batches overlap and either may be the false one, both are reported as damage, as far as
   * they may have offsets below this one. By default only the skipped one is, which is enough for a
   * walk over the whole log.
   */
  readonly doubtsBelow?: bigint | undefined
  /**
   * Returns whether the caller knows that the offsets of a batch are false.
   * @param expected the offset after the previous batch
   */
  readonly isMisplaced?:
    | ((claim: BatchClaim, place: BatchEndPosition, expected: bigint) => boolean)
    | undefined
  /** The base offsets of all segments, from a caller that makes many walks. By default the directory is listed. */
  readonly bases?: readonly bigint[] | undefined
  /** A header check from such a caller. The walk only reuses what it has read of the directory. */
  readonly headers?: HeaderCheck | undefined
  /**
   * The base offset of the segment to begin in. By default the walk begins in the segment that
   * contains `startOffset`.
   */
  readonly fromSegment?: bigint | undefined
  /** The base offset from which segments are left out. */
  readonly toSegment?: bigint | undefined
  /**
   * Called with each batch that is delivered, its position, and the offset after it. Of a large
   * batch, only the header has been read by then.
   */
  readonly onBatch?: ((batch: Batch, at: LogPosition, nextOffset: number) => void) | undefined
  /**
   * Whether a damaged batch is delivered if only its size or its base offset was false, and exactly
   * one value fits. The log must not be followed.
   */
  readonly corrects?: boolean | undefined
  /** Whether missing offsets between two segments come as `gap` events. */
  readonly reportsGaps?: boolean | undefined
  /**
   * Whether the walk may be resumed after its end, and then sees what was appended to its last
   * segment.
   */
  readonly follow?: boolean
}

const SIZE_BYTES = 4

/**
 * Returns the context for reading the segments of a partition directory. It shows the `.swap` files
 * of a finished compaction under their final names.
 */
export function readOnlyContext(fs: FileSystem, dir: string): SegmentContext {
  return readingContext(SwapView.over(fs, dir), dir)
}

/**
 * Walks the batches of a partition directory in offset order, segment by segment with one file open at a time, and continues
 * after damage. Unlike the engine's reader it finds out whether what it cannot read is a torn tail or damage in the middle.
 * Close it.
 */
export class PartitionWalk {
  readonly #context: SegmentContext
  readonly #options: PartitionWalkOptions
  readonly #bases: readonly bigint[]
  #index = 0
  /** The first wanted offset in the current segment. Batches that end below it are skipped. */
  #startOffset = 0n
  #segment: LogSegment | undefined
  #log: LogWalk | undefined
  /** The base offset, the name and the path of the current `.log` file. */
  #base = 0n
  #name = ''
  #file = ''
  #check: HeaderCheck | undefined
  /** The byte position of the next batch in the current segment. */
  #position = 0
  /** The smallest offset that the next batch can have. */
  #minOffset = 0n
  /**
   * The byte position at which the batch ends that has set `#minOffset`. If `#position` differs,
   * damaged or unread bytes lie in between.
   */
  #knownTo = 0
  /** The state before the last delivered batch, to which {@link unread} returns. */
  #last: { readonly position: number; readonly minOffset: bigint } | undefined
  /**
   * The last batch of the current segment that was rejected for its offsets, and the byte position
   * after it.
   */
  #leftOut: { readonly claim: BatchClaim; readonly end: number } | undefined
  /**
   * The byte position of the last batch of the current segment that was reported as `doubted`, or
   * -1.
   */
  #doubtedAt = -1
  /**
   * The events that are delivered before the walk continues, such as those that describe the last
   * damage.
   */
  #waiting: WalkEvent[] = []
  /**
   * The file size and the `tail` event from the last time that the file was found to end in zeros.
   */
  #zeros: { readonly end: number; readonly event: WalkEvent } | undefined
  #stop: LogPosition | undefined
  /**
   * The byte position of `#stop` in the current segment; Infinity if it lies in a later one, or
   * there is none.
   */
  #stopPosition = Infinity

  /** Throws NotAPartitionError for a directory without segments. */
  constructor(context: SegmentContext, options: PartitionWalkOptions) {
    this.#context = context
    this.#options = options
    this.#bases = options.bases ?? segmentBases(context.fs, context.dir)
    if (this.#bases.length === 0) {
      throw new NotAPartitionError(`${context.dir} holds no .log file`, { file: context.dir })
    }
    const from = options.fromSegment ?? options.startOffset
    const index = countUpTo(this.#bases, from) - 1
    try {
      this.#enter(Math.max(index, 0))
    } catch (error) {
      this.close()
      throw error
    }
  }

  get #isLast(): boolean {
    return this.#index === this.#bases.length - 1
  }

  /** Whether segments may be read over a network, where each read is a request. */
  get #isRemote(): boolean {
    const origin = originOf(this.#context.fs, this.#context.dir)
    return origin.isOverNetwork || origin.remotePart !== undefined
  }

  #enter(index: number): void {
    this.#index = index
    this.#base = this.#bases[index] ?? 0n
    this.#minOffset = this.#base
    this.#knownTo = 0
    this.#leftOut = undefined
    this.#doubtedAt = -1
    this.stopAt(this.#stop)
    this.#name = logFileName(this.#base)
    this.#file = join(this.#context.dir, this.#name)
    const { startOffset, startIn, read, doubtsGaps = false } = this.#options
    this.#startOffset = highest(startOffset, startIn?.(this.#openSegment()))
    if (this.#startOffset === MAX_INT64) {
      this.#position = this.#openSegment().size
      return
    }
    this.#position = 0
    if (this.#startOffset <= this.#base) return
    const { position, nextOffset } = findWalkStart(this.#openSegment(), {
      sought: this.#startOffset,
      isChecked: read === 'whole',
      doubtsGaps,
      isRemote: this.#isRemote,
    })
    this.#position = position
    if (nextOffset !== undefined) this.#raiseMinOffset(nextOffset - 1n)
  }

  #openSegment(): LogSegment {
    return (this.#segment ??= LogSegment.open(this.#context, this.#base))
  }

  #openLog(): LogWalk {
    if (this.#log !== undefined) return this.#log
    const segment = this.#openSegment()
    const end = this.#options.follow === true ? segment.file.size() : segment.size
    if (end < this.#position) {
      throw new StorageIoError(
        `${this.#file} was truncated to ${end} bytes while it was being read at byte ${this.#position}`,
        { file: this.#file, position: end, hint: 'the log was truncated; read it again' },
      )
    }
    return (this.#log = new LogWalk(segment.file, {
      start: this.#position,
      end,
      name: segment.logPath,
      read: this.#options.read === 'whole' ? 'checked' : 'headers',
      readAheadBytes: this.#options.readAheadBytes,
      bounds: () => this.#bounds(),
      isFollowed: () => !this.#isLast,
    }))
  }

  /**
   * Returns the next event, or undefined at the end. With `follow`, it may be called again later.
   */
  next(): WalkEvent | undefined {
    for (;;) {
      if (this.#waiting.length > 0) return this.#waiting.shift()
      const zeros = this.#knownZeros()
      if (zeros !== undefined) return zeros
      if (this.#position >= this.#stopPosition) {
        this.stopAt(undefined)
        return { kind: 'stop' }
      }
      const log = this.#openLog()
      if (log.advance()) {
        const found = this.#eventOfBatch(log)
        if (found !== undefined) return found
        continue
      }
      const event = log.fault
      if (event === undefined) {
        if (!this.#advance()) return undefined
        continue
      }
      // No intact batch is here. The bytes are a batch with only a false size, a torn tail, or
      // damage to skip, which is tried in that order.
      const corrected = this.#withRightSize(event, log)
      if (corrected !== undefined) return corrected
      if (event.kind === 'unreadable' && event.isTail) return this.#tail(event)
      return this.#skipDamage(
        event.problem.error,
        event,
        event.kind === 'damaged' ? event.batch : undefined,
      )
    }
  }

  /**
   * The fast path after a batch: passes the following batches that are already in memory to `take`,
   * without events, for as long as that returns true and nothing has to be judged. Each is intact,
   * begins at the offset after the one before, and ends below `endOffset` and the next segment.
   */
  passBuffered(endOffset: number, take: (batch: RecordBatch) => boolean): void {
    const log = this.#log
    if (log === undefined || this.#options.isMisplaced !== undefined) return
    const nextSegment = Number(this.#bases[this.#index + 1] ?? Infinity)
    const limit = Math.min(endOffset, nextSegment, Number.MAX_SAFE_INTEGER)
    const { position } = log
    let expected = Number(this.#minOffset)
    let at = position
    const { onBatch } = this.#options
    log.consumeBuffered((batch) => {
      if (at >= this.#stopPosition) return false
      const next = expected + batch.lastOffsetDelta + 1
      if (batch.int64Number(OFFSET_POSITION) !== expected) return false
      if (next <= expected || next > limit || !take(batch)) return false
      onBatch?.(batch, { segment: this.#base, position: at }, next)
      at += batch.end - batch.start
      expected = next
      return true
    })
    if (log.position === position) return
    this.#position = log.position
    this.#raiseMinOffset(BigInt(expected - 1))
  }

  /**
   * Yields the events up to the end of the log, or up to and including a `tail`. Leaving the loop
   * closes the walk.
   */
  *[Symbol.iterator](): Generator<WalkEvent, void, void> {
    try {
      for (let event = this.next(); event !== undefined; event = this.next()) {
        yield event
        if (event.kind === 'tail') return
      }
    } finally {
      this.close()
    }
  }

  /** Makes the walk return `stop` once, between two batches, as soon as it is at this position or beyond it. */
  stopAt(stop: LogPosition | undefined): void {
    this.#stop = stop
    if (stop === undefined || stop.segment > this.#base) this.#stopPosition = Infinity
    else this.#stopPosition = stop.segment === this.#base ? stop.position : 0
  }

  /**
   * Skips a range that begins here and that another walk has read, such as a worker thread's.
   * Returns the header of its last batch, or undefined without skipping if this walk might find
   * something else in it.
   */
  skip(range: WalkedRange): Batch | undefined {
    const { files, last, nextOffset } = range
    const { toSegment = MAX_INT64 } = this.#options
    // The range must begin where this walk is, at the same wanted offset, and cover the same
    // segments, without reaching into the next one.
    const fits =
      comparePositions(range.from, this.at) === 0 &&
      highest(range.startOffset, this.#minOffset) === this.wantedOffset &&
      files.every(({ segment }, n) => segment === this.#bases[this.#index + n]) &&
      last.segment < toSegment &&
      nextOffset <= (this.#bases[this.#index + files.length] ?? MAX_INT64) &&
      this.#log?.hasGivenUp !== true
    const { file, size } = this.#openSegment()
    if (!fits || (files.length === 1 && last.position >= size)) return undefined
    const header = findLastHeader(this.#context, file, range)
    if (header === undefined || !this.#isNextInOrder(file)) return undefined
    this.moveTo({ ...last, position: last.position + header.sizeInBytes }, nextOffset)
    return header
  }

  /**
   * Whether the next batch's offsets fit those before it. The other walk has begun at that batch,
   * and so could not check this.
   */
  #isNextInOrder(file: OpenFile): boolean {
    const batchPosition = this.#position
    if (batchPosition === 0) return true
    const header = headerAt(file, batchPosition)
    const position = batchPosition + header.sizeInBytes
    return this.#offsetProblem(claimOf(header), { batchPosition, position }) === undefined
  }

  /**
   * Continues at a later batch.
   * @param nextOffset the offset after the batch before that one
   */
  moveTo({ segment, position }: LogPosition, nextOffset: bigint): void {
    if (segment !== this.#base) {
      this.#closeSegment()
      this.#enter(this.#bases.indexOf(segment, this.#index))
    }
    this.#log?.seek(position)
    this.#position = position
    this.#raiseMinOffset(nextOffset - 1n)
  }

  /**
   * Returns the event for the batch that `log` has just read; undefined if it ends below the start.
   */
  #eventOfBatch(log: LogWalk): WalkEvent | undefined {
    const { batch, batchPosition: position } = log
    this.#position = log.position
    const claim = claimOf(batch)
    const { lastOffset } = claim
    const isWhole = this.#options.read === 'whole'
    const problem = isWhole ? this.#offsetProblem(claim, log) : undefined
    const isBelowStart = lastOffset < this.#startOffset
    if (problem !== undefined) {
      const isDoubt = problem.kind === 'doubt'
      if (!isDoubt) this.#leftOut = { claim, end: log.position }
      // False offsets are reported unless the batch lies before the start both by its claim and by
      // its neighbours.
      if (!isBelowStart || !this.#endsBeforeStart(log)) return this.#falseOffsets(problem, log)
      if (!isDoubt) return undefined
    }
    // A batch below the start is passed silently, but only if its offsets rise.
    if (isBelowStart && lastOffset >= this.#minOffset) {
      this.#raiseMinOffset(lastOffset)
      return undefined
    }
    this.#last = { position, minOffset: this.#minOffset }
    this.#raiseMinOffset(lastOffset)
    this.#options.onBatch?.(batch, { segment: this.#base, position }, Number(this.#minOffset))
    return {
      kind: 'batch',
      batch: isWhole ? log.whole(batch) : batch,
      claim,
      segment: this.#name,
      position,
    }
  }

  /** Whether the batches around the current one show that it has no wanted offset, whatever it claims. */
  #endsBeforeStart(log: LogWalk): boolean {
    const limit = highest(this.#minOffset, this.#headerCheck.offsetLimit(this.#placeIn(log)))
    return limit <= this.#startOffset
  }

  /**
   * Returns the `damage` event for a batch whose offsets are false or in doubt. A false batch is
   * corrected or skipped, and one in doubt is delivered after its `doubted` event.
   */
  #falseOffsets({ kind, text }: OffsetProblem | OffsetDoubt, log: LogWalk): WalkEvent {
    const { batch, batchPosition: position, position: end } = log
    const error = new CorruptBatchError(`a batch's ${text}`, {
      ...batch.place,
      ...advice`${kafkats('verify')} shows how much of the file is intact`,
    })
    if (kind !== 'doubt') {
      return (
        this.#withRightOffset(log.whole(batch), error, end) ??
        this.#skipDamage(error, { position, end }, batch, batch.isControl ? 0 : batch.count)
      )
    }
    // The walk seeks back to the batch, so that it does not count as passed before it is delivered.
    log.seek(position)
    this.#position = this.#doubtedAt = position
    this.#waiting = [{ kind: 'doubted', file: this.#file, position, batch }]
    return { kind: 'damage', error }
  }

  /**
   * Returns the event for a damaged range, and queues its `skipped` event.
   * @param count the number of records in the range, if it is known
   */
  #skipDamage(
    error: CorruptBatchError,
    range: DamagedRange,
    header: Batch | undefined,
    count?: number,
  ): WalkEvent {
    const { position, end } = range
    const { file } = this.#openSegment()
    const unproven = (): number => count ?? countUnproven(file, range)
    const batch = (): Batch | undefined => header && this.whole(header)
    this.#position = end
    this.#waiting = [
      { kind: 'skipped', file: this.#file, position, bytes: end - position, unproven, batch },
    ]
    return { kind: 'damage', error }
  }

  /**
   * Returns the `damage` event for a batch in which only the size is false, and queues its
   * correction; undefined if the batch is not corrected.
   */
  #withRightSize(event: DamagedBatch | UnreadableRange, log: LogWalk): WalkEvent | undefined {
    if (this.#options.corrects !== true) return undefined
    const { position, end, problem } = event
    const { file } = this.#openSegment()
    const correction = withRightSize(file, { position, end, logEnd: log.end })
    if (correction === undefined) return undefined
    log.seek(correction.end)
    return this.#corrected(correction, position, problem.error)
  }

  /** Like `#withRightSize`, for a false base offset. */
  #withRightOffset(batch: Batch, error: CorruptBatchError, end: number): WalkEvent | undefined {
    if (this.#options.corrects !== true) return undefined
    const place = { segment: this.#base, end }
    const offset = this.#headerCheck.correctOffset(batch, place, this.#minOffset)
    if (offset === undefined) return undefined
    return this.#corrected(withOffset(batch, offset, end), batch.place.position ?? 0, error)
  }

  /**
   * Queues the `corrected` event and the batch, and returns the `damage` event that precedes them.
   */
  #corrected(correction: CorrectedBatch, position: number, error: CorruptBatchError): WalkEvent {
    const { batch, end } = correction
    this.#position = end
    this.#leftOut = undefined
    const isSelected = batch.lastOffset >= this.#startOffset
    this.#raiseMinOffset(batch.lastOffset)
    this.#waiting = [
      { kind: 'corrected', file: this.#file, position, correction },
      ...(isSelected
        ? [{ kind: 'batch', batch, claim: claimOf(batch), segment: this.#name, position } as const]
        : []),
    ]
    return { kind: 'damage', error }
  }

  /**
   * Returns the event for a torn tail. The walk stays before it, because the file may have grown by
   * the next call.
   */
  #tail({ position, end, next, problem }: UnreadableRange): WalkEvent {
    this.#closeLog()
    this.#position = position
    const event = { kind: 'tail', error: problem.error } as const
    this.#zeros = next === 'zeros' ? { end, event } : undefined
    return event
  }

  /**
   * Returns the last `tail` event again if the file still ends in the same zeros, so that a
   * preallocated file is not read again and again.
   */
  #knownZeros(): WalkEvent | undefined {
    const zeros = this.#zeros
    if (zeros === undefined) return undefined
    const { file } = this.#openSegment()
    const size = zeroedBuffer(SIZE_BYTES)
    file.read(size, 0, SIZE_BYTES, this.#position + SIZE_POSITION)
    if (size.readInt32BE() === 0 && file.size() === zeros.end) return zeros.event
    this.#zeros = undefined
    return undefined
  }

  /** The byte position of the next batch in the current segment. */
  get position(): number {
    return this.#position
  }

  get at(): LogPosition {
    return { segment: this.#base, position: this.#position }
  }

  /** The offset after the last batch that was passed. */
  get nextOffset(): bigint {
    return this.#minOffset
  }

  /** The smallest offset that the walk may still deliver. */
  get wantedOffset(): bigint {
    return this.#minOffset > this.#startOffset ? this.#minOffset : this.#startOffset
  }

  /** Makes the walk return the last batch again. */
  unread(): void {
    if (this.#last === undefined) return
    this.#closeLog()
    this.#position = this.#last.position
    this.#minOffset = this.#last.minOffset
  }

  /** Returns the batch that was delivered last, with all its bytes. */
  whole(batch: Batch): Batch {
    return this.#log?.whole(batch) ?? batch
  }

  get #headerCheck(): HeaderCheck {
    return (this.#check ??=
      this.#options.headers?.forNewWalk() ??
      HeaderCheck.ofPartition(this.#context.fs, this.#context.dir))
  }

  #placeIn(log: Pick<LogWalk, 'position'>): BatchEndPosition {
    return { segment: this.#base, end: log.position }
  }

  /**
   * Returns the problem with the offsets of a batch, which no checksum covers; undefined if there
   * is none to report.
   */
  #offsetProblem(
    claim: BatchClaim,
    log: Pick<LogWalk, 'batchPosition' | 'position'>,
  ): OffsetProblem | OffsetDoubt | undefined {
    const { isMisplaced, doubtsBelow } = this.#options
    const { batchPosition } = log
    const place = this.#placeIn(log)
    const nextOffset = this.#minOffset
    if (isMisplaced?.(claim, place, nextOffset) === true)
      return { kind: 'contradicted', text: 'offsets are false' }
    const leftOut = this.#leftOut?.end === batchPosition ? this.#leftOut.claim : undefined
    const before = { nextOffset, isAdjacent: this.#knownTo === batchPosition, leftOut }
    const found = this.#headerCheck.offsetProblemOrDoubt(claim, place, before)
    if (found?.kind !== 'doubt') return found
    // A doubt is reported only if the caller has asked for it, and only once, because the batch is
    // read again after the report.
    const isWanted = doubtsBelow !== undefined && nextOffset < doubtsBelow
    return isWanted && batchPosition !== this.#doubtedAt ? found : undefined
  }

  /** Returns the range of offsets that the next batch of the current segment can have. */
  #bounds(): OffsetBounds {
    const first = this.#minOffset
    // A segment's offsets normally lie within 31 bits of its base. If this one has already exceeded
    // that, any offset is possible.
    const usual = this.#base + BigInt(MAX_OFFSET_DELTA)
    const most = first > usual ? MAX_INT64 : usual
    const next = this.#bases[this.#index + 1]
    return { first, last: next !== undefined && next <= most ? next - 1n : most }
  }

  /**
   * Records that a batch ends at the current position.
   * @param lastOffset the last offset of that batch
   */
  #raiseMinOffset(lastOffset: bigint): void {
    this.#knownTo = this.#position
    if (lastOffset >= this.#minOffset) this.#minOffset = lastOffset + 1n
  }

  /** Continues with appended bytes or with the next segment. Returns false if there is neither. */
  #advance(): boolean {
    this.#closeLog()
    if (this.#options.follow === true && this.#openSegment().file.size() > this.#position)
      return true
    const next = this.#bases[this.#index + 1]
    const { toSegment } = this.#options
    if (next === undefined || (toSegment !== undefined && next >= toSegment)) return false
    // Missing offsets count as a gap only if the segment ends with an accepted batch, or is empty.
    // Otherwise they may be in its damaged or unread bytes.
    const isGap = this.#knownTo === this.#position && this.#minOffset < next
    if (isGap && this.#options.reportsGaps === true)
      this.#waiting.push({ kind: 'gap', from: this.#minOffset, to: next })
    this.#closeSegment()
    this.#enter(this.#index + 1)
    return true
  }

  #closeLog(): void {
    this.#log?.close()
    this.#log = undefined
  }

  #closeSegment(): void {
    this.#closeLog()
    this.#segment?.closeHandles()
    this.#segment = undefined
  }

  close(): void {
    this.#closeSegment()
    this.#check?.close()
    this.#check = undefined
  }
}
