import { bestEffort } from '../../base/machine-failure.ts'
import assert from 'node:assert'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { OpenFile } from '../files/file-system.ts'
import { locateOffset, type OffsetMetadata } from './fetch.ts'
import { deleteSegments, removeSegmentFiles, detachEmptySegment } from './segment-operations.ts'
import { LogSegment, type SegmentContext } from './segment.ts'
import type { LogSegments } from './segments.ts'
import type { TimestampOffset } from './time-index.ts'

/**
 * The segments of a partition and its log end, without producers, epochs or a high watermark. At least one segment is
 * always there; the last one is the active one.
 *
 * Kafka: storage/internals/log/LocalLog.java
 */
export class LocalLog {
  readonly context: SegmentContext
  readonly segments: LogSegments
  #logEnd: OffsetMetadata
  #recoveryPoint: bigint
  #truncationCount = 0

  constructor(params: {
    readonly context: SegmentContext
    readonly segments: LogSegments
    readonly logEndOffset: bigint
    readonly recoveryPoint: bigint
    /**
     * The byte position at which the last segment's valid part ends, if that may be before the end
     * of the file.
     */
    readonly logEndPosition?: number | undefined
  }) {
    this.context = params.context
    this.segments = params.segments
    this.#recoveryPoint = params.recoveryPoint
    this.#logEnd = { offset: params.logEndOffset }
    this.updateLogEndOffset(params.logEndOffset)
    const { logEndPosition: position } = params
    if (position !== undefined) this.#logEnd = { ...this.#logEnd, position }
  }

  get activeSegment(): LogSegment {
    const { last } = this.segments
    if (last === undefined) assert.fail('a log has an active segment')
    return last
  }

  /** The log end offset, with its segment and byte position. */
  get logEnd(): OffsetMetadata {
    return this.#logEnd
  }

  /** The offset below which all records have been flushed to disk. */
  get recoveryPoint(): bigint {
    return this.#recoveryPoint
  }

  /**
   * The number of truncations so far. While it stays the same, each offset refers to the same
   * record.
   */
  get truncationCount(): number {
    return this.#truncationCount
  }

  updateLogEndOffset(offset: bigint): void {
    const active = this.activeSegment
    this.#logEnd = { offset, segmentBaseOffset: active.baseOffset, position: active.size }
    this.lowerRecoveryPoint(offset)
  }

  lowerRecoveryPoint(offset: bigint): void {
    if (this.#recoveryPoint > offset) this.#recoveryPoint = offset
  }

  raiseRecoveryPoint(offset: bigint): void {
    if (this.#recoveryPoint < offset) this.#recoveryPoint = offset
  }

  /**
   * Returns the base offset, segment and byte position of the batch that holds `offset`. See
   * {@link locateOffset}.
   */
  locate(offset: bigint): OffsetMetadata {
    return locateOffset(this.segments, offset, this.#logEnd)
  }

  /**
   * Returns the base offset for a new segment: the log end offset, or `expectedNextOffset` if that
   * is larger. Throws InvalidArgumentError if a segment with data already begins there or later.
   */
  rollBase(expectedNextOffset: bigint): bigint {
    const { offset } = this.#logEnd
    const base = expectedNextOffset > offset ? expectedNextOffset : offset
    const active = this.activeSegment
    if (base > active.baseOffset || (base === active.baseOffset && active.size === 0)) return base
    throw new InvalidArgumentError(
      `a segment cannot begin at offset ${base}: the active one begins at ${active.baseOffset}`,
      { file: active.logPath, offset: base },
    )
  }

  /**
   * Finishes the active segment, and opens a new one at `base`. An empty active segment that begins
   * there is replaced. The old segment is flushed first, because a new file after a segment that
   * lost its end in a crash would leave a hole in the log.
   * @param defersIndexSync whether the indexes are left to a later flush, as far as a recovery
   * would rebuild them
   */
  roll(base: bigint, defersIndexSync = false): void {
    const active = this.activeSegment
    if (active.baseOffset === base) detachEmptySegment(this.context, this.segments, active)
    else {
      removeSegmentFiles(this.context, base, '')
      active.onBecomeInactiveSegment()
      for (const segment of this.segments.range(this.#recoveryPoint)) {
        if (defersIndexSync && !this.#isFlushed) segment.file.sync()
        else segment.flush()
      }
    }
    this.#addSegment(base)
    this.updateLogEndOffset(this.#logEnd.offset)
  }

  /**
   * Whether the recovery point is at the log end. Recovery then skips the active segment once
   * another follows it, so its indexes must be durable before a roll.
   */
  get #isFlushed(): boolean {
    return this.#recoveryPoint >= this.#logEnd.offset
  }

  /**
   * Returns the files that a {@link roll} with `defersIndexSync` would sync, after writing to them
   * all that the roll would write. The caller can then sync them in the background.
   */
  prepareRoll(): readonly OpenFile[] {
    const active = this.activeSegment
    if (active.size === 0) return []
    if (this.#isFlushed) {
      // This trims the indexes, which then count as full, so the next append rolls.
      active.onBecomeInactiveSegment()
      return active.filesToFlush()
    }
    active.trimLog()
    return this.segments.range(this.#recoveryPoint).map(({ file }) => file)
  }

  #addSegment(base: bigint): void {
    const { preallocate } = this.context.config
    this.segments.add(LogSegment.open(this.context, base, { preallocate }))
  }

  /**
   * Removes every batch that reaches `offset` or beyond. It works from the end backwards, so that
   * an interruption leaves a log without a hole. Returns the segments that were deleted whole.
   * @param largest the largest timestamp that remains in the last segment, if the caller has found
   * it in advance
   */
  truncateTo(offset: bigint, largest?: TimestampOffset): readonly LogSegment[] {
    const toDelete = this.segments.all.filter(({ baseOffset }) => baseOffset > offset)
    this.#deleteFromEnd(toDelete)
    this.activeSegment.truncateTo(offset, largest)
    this.updateLogEndOffset(offset)
    return toDelete
  }

  /**
   * Like {@link truncateTo}, for the base offset of a segment. That segment is deleted and created
   * again, because removing a large file is faster than truncating it.
   */
  truncateToBase(base: bigint): readonly LogSegment[] {
    const toDelete = this.segments.range(base)
    this.#deleteFromEnd(toDelete)
    this.#addSegment(base)
    this.updateLogEndOffset(base)
    return toDelete.slice(1)
  }

  /**
   * Removes everything and starts again, empty, at `offset`.
   * @param previousStart the log start offset until now. The segments that end below it are deleted
   * first, because a crash must not leave a log that ends before its start.
   */
  truncateFullyAndStartAt(offset: bigint, previousStart: bigint): void {
    const { all } = this.segments
    const at = all.findLastIndex(({ baseOffset }) => baseOffset < previousStart)
    // The segment's end only decides the order of the deletions, and a bad sector must not keep a
    // replica from discarding its segments.
    const reachesStart =
      (bestEffort(() => all[at]?.readNextOffset()) ?? previousStart) >= previousStart
    // `below` holds the segments that end before `previousStart`. They are deleted oldest first,
    // and then the others newest first, because `#deleteFromEnd` reverses the list.
    const below = all.slice(0, Math.max(0, reachesStart ? at : at + 1))
    this.#deleteFromEnd([...all.slice(below.length), ...below.toReversed()])
    this.#addSegment(offset)
    this.updateLogEndOffset(offset)
  }

  #deleteFromEnd(toDelete: readonly LogSegment[]): void {
    this.#truncationCount++
    if (toDelete.length === 0) return
    deleteSegments(this.segments, [...toDelete].reverse())
    this.context.fs.syncDirectory(this.context.dir)
  }

  /**
   * Syncs the segments with data from the recovery point up to `offset` (excluded), and the
   * directory if one of them is new. `offset` then becomes the recovery point.
   */
  flushUpTo(offset: bigint): void {
    if (offset <= this.#recoveryPoint) return
    const toFlush = this.segments.range(this.#recoveryPoint, offset)
    for (const segment of toFlush) segment.flush()
    if (toFlush.some(({ baseOffset }) => baseOffset >= this.#recoveryPoint)) {
      this.context.fs.syncDirectory(this.context.dir)
    }
    this.raiseRecoveryPoint(offset)
  }

  /**
   * Opens the indexes that a flush would open. Closing trims only the open indexes, so this makes
   * it leave the same files as after a flush.
   */
  openUnflushedIndexes(): void {
    for (const segment of this.segments.range(this.#recoveryPoint)) segment.openIndexes()
  }

  /** Closes every segment with its closing index entry and trimmed indexes. */
  close(options: { readonly sync: boolean }): void {
    const unflushed = new Set(options.sync ? this.segments.range(this.#recoveryPoint) : [])
    if (this.context.rules?.closeEndsActiveSegment === true)
      this.activeSegment.onBecomeInactiveSegment()
    for (const segment of this.segments.all) segment.close({ sync: unflushed.has(segment) })
  }

  /** Closes the files without writing, trimming or syncing them. */
  closeHandles(): void {
    for (const segment of this.segments.all) segment.closeHandles()
  }
}
