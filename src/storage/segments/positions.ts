/**
 * Translates offsets to byte positions in a segment. Where the offset index cannot be relied on,
 * the searches remember positions that they have passed, called waypoints, as an index in memory.
 */
import { CorruptBatchError, CorruptIndexError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { BatchScanner } from './batch-scanner.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { OffsetIndex } from './offset-index.ts'
import type { LogFile } from './log-file.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/**
 * An offset index counts as sparse if it has less than one entry for this many bytes of the log.
 */
const SPARSE_BYTES = 2 * 1024 * 1024

/**
 * The number of batch headers that a scan reads in one step. It is also the number of batches
 * between two waypoints.
 */
export const HEADERS_PER_STEP = 1000

export interface BatchPosition {
  readonly position: number
  readonly sizeInBytes: number
  readonly baseOffset: bigint
}

export type VisitHeader = (
  batch: Batch,
  position: number,
  scanner: BatchScanner,
) => 'stop' | undefined

/** The parts of a segment that a search needs. */
interface SearchedSegment {
  readonly baseOffset: bigint
  readonly size: number
  readonly isReadOnly: boolean
  readonly logPath: string
  readonly offsetIndex: OffsetIndex
  scanner(options: { readonly start: number; readonly read: 'headers' }): BatchScanner
}

/**
 * Finds the byte position of an offset in a segment: first in the offset index, and from there by
 * scanning the batch headers.
 */
export class SegmentPositions {
  readonly #segment: SearchedSegment
  readonly #log: LogFile
  #waypoints: Waypoints | undefined
  /** The callback that records waypoints for appended batches. */
  #recordAppended: ReturnType<Waypoints['recorderFor']> | undefined

  constructor(segment: SearchedSegment, log: LogFile) {
    this.#segment = segment
    this.#log = log
  }

  /**
   * The segment's waypoints. They are undefined unless the segment is read-only or its offset index
   * is sparse.
   */
  get waypoints(): Waypoints | undefined {
    const segment = this.#segment
    const { size } = segment
    const areNeeded =
      segment.isReadOnly ||
      (size > SPARSE_BYTES && size > SPARSE_BYTES * (segment.offsetIndex.entries + 1))
    return areNeeded ? (this.#waypoints ??= new Waypoints()) : undefined
  }

  /**
   * Records waypoints during appends if `index.interval.bytes` is large, because no search would
   * keep up with a busy producer.
   */
  noteAppended(batch: Batch, position: number, indexIntervalBytes: number): void {
    if (indexIntervalBytes < SPARSE_BYTES) return
    this.#recordAppended ??= (this.#waypoints ??= new Waypoints()).recorderFor(batch.lastOffset)
    this.#recordAppended(batch, position)
  }

  /** Forgets the waypoints, because the segment is truncated or recovered. */
  reset(): void {
    this.#waypoints = this.#recordAppended = undefined
  }

  #scan(start: number, visit: VisitHeader): number {
    return this.#log.scan({ start, name: this.#segment.logPath }, visit)
  }

  /**
   * Finds the first batch whose last offset is at or above `offset`. See
   * `LogSegment.translateOffset`.
   */
  find(offset: bigint, unpacks: boolean): BatchPosition | undefined {
    let found: BatchPosition | undefined
    const { waypoints } = this
    const recordPassed = waypoints?.recorderFor(offset)
    const start = Math.max(this.#positionFor(offset), waypoints?.positionFor(offset) ?? 0)
    this.#scan(start, (batch, position, scanner) => {
      if (batch.lastOffset < offset) return void recordPassed?.(batch, position)
      const isWrapper = batch instanceof LegacyBatch && batch.isCompressed
      const known = isWrapper && unpacks ? scanner.whole(batch) : batch
      const baseOffset = isWrapper && !unpacks ? offset : known.baseOffset
      found = { position, sizeInBytes: batch.sizeInBytes, baseOffset }
      return 'stop'
    })
    return found
  }

  /** Like {@link find}, but with Kafka's own search, {@link searchAsKafka}. */
  findAsKafka(offset: bigint): BatchPosition | undefined {
    // A read-only log may be damaged, so its batches are not decompressed just to find an offset.
    if (this.#segment.isReadOnly) return this.find(offset, false)
    const start = Math.max(this.#positionFor(offset), 0)
    return searchAsKafka(offset, (visit) => this.#scan(start, visit))
  }

  /**
   * Returns the byte position at which a scan for `offset` starts.
   * @throws CorruptIndexError if the index has a negative position, which Kafka refuses too
   */
  indexedPosition(offset: bigint): number {
    const position = this.#positionFor(offset)
    if (position >= 0) return position
    throw new CorruptIndexError(`the entry for offset ${offset} has position ${position}`, {
      file: this.#segment.offsetIndex.path,
      offset,
      ...advice`${kafkats('reindex')} rebuilds the indexes from the log`,
    })
  }

  /**
   * Returns the position at which a scan for `offset` starts. A read-only segment uses an index
   * entry only if it agrees with the log. A writable one trusts the entry, so the result may be
   * anything, even negative.
   */
  #positionFor(offset: bigint): number {
    const readOnly = this.#segment.isReadOnly
    const entry = this.#segment.offsetIndex.lookup(offset, readOnly)
    if (!readOnly) return entry.position
    const waypointPosition = this.waypoints?.positionFor(offset) ?? 0
    const isBetter =
      entry.position > waypointPosition && this.#isBatchAt(entry.position, entry.offset)
    return isBetter ? entry.position : waypointPosition
  }

  #isBatchAt(position: number, lastOffset: bigint): boolean {
    if (position < 0 || position > this.#segment.size - RECORD_BATCH_OVERHEAD) return false
    let fits = false
    try {
      const readTo = position + RECORD_BATCH_OVERHEAD
      this.#log.scan({ start: position, readTo, name: this.#segment.logPath }, (batch) => {
        // Before Kafka 4.1, an entry held the last offset of the whole append, which may be a few
        // batches later.
        fits =
          batch.magic <= 2 &&
          batch.lastOffset <= lastOffset &&
          batch.lastOffset >= this.#segment.baseOffset
        return 'stop'
      })
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
    }
    return fits
  }
}

/**
 * Finds the batch that holds `offset` or follows it, as Kafka does. The search compares base
 * offsets, and looks at the last offset only of the preceding batch. That costs one more header,
 * and in a log with damaged offsets it can find another batch than `find` does. Legacy batches are
 * decompressed.
 *
 * Kafka: common/record/FileRecords.java, searchForOffsetFromPosition
 * @param scan visits the headers from the position at which the search begins
 */
function searchAsKafka(
  offset: bigint,
  scan: (visit: VisitHeader) => void,
): BatchPosition | undefined {
  let found: BatchPosition | undefined
  // The preceding batch is kept in separate variables and not in an object, because this runs for
  // every batch between two index entries.
  let positionBefore = -1
  let sizeBefore = 0
  let baseBefore = 0n
  let lastBefore: number | bigint = 0
  const precedingIfItHolds = (): BatchPosition | undefined => {
    if (positionBefore < 0) return undefined
    const last =
      typeof lastBefore === 'bigint'
        ? lastBefore
        : BigInt.asIntN(64, baseBefore + BigInt(lastBefore))
    if (last < offset) return undefined
    return { position: positionBefore, sizeInBytes: sizeBefore, baseOffset: baseBefore }
  }
  scan((batch, position, scanner) => {
    const { sizeInBytes } = batch
    const { baseOffset } = batch.magic < MAGIC_VALUE_V2 ? scanner.whole(batch) : batch
    if (baseOffset < offset) {
      positionBefore = position
      sizeBefore = sizeInBytes
      baseBefore = baseOffset
      lastBefore = batch instanceof RecordBatch ? batch.lastOffsetDelta : batch.lastOffset
      return undefined
    }
    found = (baseOffset > offset ? precedingIfItHolds() : undefined) ?? {
      position,
      sizeInBytes,
      baseOffset,
    }
    return 'stop'
  })
  return found ?? precedingIfItHolds()
}

interface Waypoint {
  readonly position: number
  /** The highest last offset of the batches that were scanned on the way to this position. */
  readonly lastOffset: bigint
}

/**
 * Positions that earlier searches have passed, which shorten later searches in a segment whose
 * offset index may be missing, sparse or far behind.
 */
export class Waypoints {
  /** The waypoints, sorted by position. */
  readonly #all: Waypoint[] = []

  /**
   * Returns the byte position at which a scan for `offset` can start, or 0 if no waypoint precedes
   * it.
   */
  positionFor(offset: bigint): number {
    return this.#before(offset)?.position ?? 0
  }

  #before(offset: bigint): Waypoint | undefined {
    return this.#all.findLast(({ lastOffset }) => lastOffset < offset)
  }

  /**
   * Returns a callback for one search for `offset`, to be called with each batch that the search
   * passes. After every `HEADERS_PER_STEP` batches it adds a waypoint and returns true, which is
   * when a stepwise search should yield.
   */
  recorderFor(offset: bigint): (batch: Batch, position: number) => boolean {
    let count = 0
    let lastOffset = this.#before(offset)?.lastOffset ?? -1n
    return (batch, start) => {
      if (batch.lastOffset > lastOffset) lastOffset = batch.lastOffset
      if (++count % HEADERS_PER_STEP !== 0) return false
      const position = start + batch.sizeInBytes
      const at = this.#all.findLastIndex((each) => each.position < position) + 1
      // A waypoint at the same position is replaced.
      this.#all.splice(at, Number(this.#all[at]?.position === position), { position, lastOffset })
      return true
    }
  }

  /**
   * Scans up to `offset` in steps and sets waypoints, so that a search for it is quick afterwards.
   * It does not yield if that search is quick already.
   */
  *approach(
    segment: Pick<SearchedSegment, 'scanner'> & Pick<SegmentPositions, 'indexedPosition'>,
    offset: bigint,
  ): Steps<void> {
    const start = Math.max(segment.indexedPosition(offset), this.positionFor(offset))
    const scanner = segment.scanner({ start, read: 'headers' })
    const recordPassed = this.recorderFor(offset)
    try {
      for (;;) {
        const { position } = scanner
        const batch = scanner.nextLazy()
        if (batch === undefined || batch.lastOffset >= offset) return
        if (recordPassed(batch, position)) yield
      }
    } finally {
      scanner.close()
    }
  }
}
