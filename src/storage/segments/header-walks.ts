import { CorruptBatchError } from '../../errors.ts'
import type { Batch } from '../../records/batch.ts'
import { offsetAfter } from '../../records/batches.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { BatchScanner } from './batch-scanner.ts'
import type { Steps } from '../../concurrency/steps.ts'
import type { OffsetIndex } from './offset-index.ts'
import type { TimeIndex, TimestampOffset } from './time-index.ts'

/** Also the distance of waypoints. */
const HEADERS_PER_STEP = 1000

/** What a walk needs of a segment. */
interface WalkedSegment {
  readonly baseOffset: bigint
  readonly isReadOnly: boolean
  readonly offsetIndex: OffsetIndex
  readonly timeIndex: TimeIndex
  translateOffsetAsKafka(offset: bigint): BatchPosition | undefined
  indexedPosition(offset: bigint): number
  scanner(options: {
    readonly start: number
    readonly end?: number
    readonly read: 'headers'
  }): BatchScanner
}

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

/**
 * The batch that holds `offset` or follows it. Base offsets decide, the last offset only of the batch before. That costs one more
 * header, and in a log with other offsets than it should have it finds another batch. Old batches are decompressed.
 *
 * Kafka: common/record/FileRecords.java, searchForOffsetFromPosition
 * @param scan walks the headers from where the search begins
 */
export function searchAsKafka(
  offset: bigint,
  scan: (visit: VisitHeader) => void,
): BatchPosition | undefined {
  let found: BatchPosition | undefined
  // Of the batch before, in pieces: this runs for every batch between two index entries.
  let positionBefore = -1
  let sizeBefore = 0
  let baseBefore = 0n
  let lastBefore: number | bigint = 0
  const before = (): BatchPosition | undefined => {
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
    found = (baseOffset > offset ? before() : undefined) ?? { position, sizeInBytes, baseOffset }
    return 'stop'
  })
  return found ?? before()
}

/**
 * The last entry of the time index, unless a batch after it has a larger timestamp.
 * @param cut what it would be after a truncation to that offset, whose batch begins at that position
 */
export function* readLargestTimestamp(
  segment: WalkedSegment,
  cut?: { readonly offset: bigint; readonly position: number },
): Steps<TimestampOffset> {
  const { timeIndex } = segment
  let largest = cut === undefined ? timeIndex.lastEntry : timeIndex.lastBelow(cut.offset)
  const start = segment.indexedPosition(largest.offset)
  const scanner = segment.scanner({ start, read: 'headers', ...(cut && { end: cut.position }) })
  let count = 0
  try {
    for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
      if (batch.maxTimestamp > largest.timestamp)
        largest = { timestamp: batch.maxTimestamp, offset: batch.lastOffset }
      if (++count % HEADERS_PER_STEP === 0) yield
    }
    return largest
  } finally {
    scanner.close()
  }
}

/** See `LogSegment.readNextOffset`. The last entry of the index may lie millions of batches before the end. */
export function* readNextOffset(segment: WalkedSegment): Steps<bigint> {
  let next = segment.baseOffset
  let scanner: BatchScanner | undefined
  let count = 0
  try {
    const first = segment.translateOffsetAsKafka(segment.offsetIndex.lastOffset)
    if (first === undefined) return next
    scanner = segment.scanner({ start: first.position, read: 'headers' })
    for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
      next = offsetAfter(batch)
      if (++count % HEADERS_PER_STEP === 0) yield
    }
  } catch (error) {
    // Read-only, the log ends before the damage; reading further reports it.
    if (!segment.isReadOnly || !(error instanceof CorruptBatchError)) throw error
  } finally {
    scanner?.close()
  }
  return next
}

/** Whether no bytes follow the batch at which {@link readNextOffset} ends. */
export function* endsWithWholeBatch(segment: WalkedSegment): Steps<boolean> {
  const start = segment.translateOffsetAsKafka(segment.offsetIndex.lastOffset)?.position
  if (start === undefined) return false
  const scanner = segment.scanner({ start, read: 'headers' })
  try {
    for (let count = 1; scanner.next() !== undefined; count++)
      if (count % HEADERS_PER_STEP === 0) yield
    return scanner.position === scanner.end
  } finally {
    scanner.close()
  }
}

interface Waypoint {
  readonly position: number
  /** No batch that was passed on the way to it ends above this. */
  readonly lastOffset: bigint
}

/** Places that searches have passed in a segment whose offset index may be missing, sparse or far behind. */
export class Waypoints {
  /** By position. */
  readonly #all: Waypoint[] = []

  /** Byte position from which on to look for `offset`; 0 if none is known. */
  positionFor(offset: bigint): number {
    return this.#before(offset)?.position ?? 0
  }

  #before(offset: bigint): Waypoint | undefined {
    return this.#all.findLast(({ lastOffset }) => lastOffset < offset)
  }

  /** For one search for `offset`. @returns takes each batch that it passes, and says whether a step is over */
  passing(offset: bigint): (batch: Batch, position: number) => boolean {
    let count = 0
    let lastOffset = this.#before(offset)?.lastOffset ?? -1n
    return (batch, start) => {
      if (batch.lastOffset > lastOffset) lastOffset = batch.lastOffset
      if (++count % HEADERS_PER_STEP !== 0) return false
      const position = start + batch.sizeInBytes
      const at = this.#all.findLastIndex((each) => each.position < position) + 1
      this.#all.splice(at, Number(this.#all[at]?.position === position), { position, lastOffset })
      return true
    }
  }

  /** Walks to `offset`, so that a search for it is quick afterwards. Without a step if it is so already. */
  *approach(segment: WalkedSegment, offset: bigint): Steps<void> {
    const start = Math.max(segment.indexedPosition(offset), this.positionFor(offset))
    const scanner = segment.scanner({ start, read: 'headers' })
    const pass = this.passing(offset)
    try {
      for (;;) {
        const { position } = scanner
        const batch = scanner.next()
        if (batch === undefined || batch.lastOffset >= offset) return
        if (pass(batch, position)) yield
      }
    } finally {
      scanner.close()
    }
  }
}
