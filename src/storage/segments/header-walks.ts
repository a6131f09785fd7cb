import type { Batch } from '../../records/batch.ts'
import type { BatchScanner } from './batch-scanner.ts'
import type { Steps } from './in-one-go.ts'
import type { TimeIndex, TimestampOffset } from './time-index.ts'

/** Also the distance of waypoints. */
const HEADERS_A_STEP = 1000

/** What a walk needs of a segment. */
interface WalkedSegment {
  readonly timeIndex: TimeIndex
  indexedPosition(offset: bigint): number
  scanner(options: { readonly start: number; readonly read: 'headers' }): BatchScanner
}

/** The last entry of the time index, unless a batch after it has a larger timestamp. */
export function* readLargestTimestamp(segment: WalkedSegment): Steps<TimestampOffset> {
  let largest: TimestampOffset = segment.timeIndex.lastEntry
  const start = segment.indexedPosition(largest.offset)
  const scanner = segment.scanner({ start, read: 'headers' })
  let count = 0
  try {
    for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
      if (batch.maxTimestamp > largest.timestamp)
        largest = { timestamp: batch.maxTimestamp, offset: batch.lastOffset }
      if (++count % HEADERS_A_STEP === 0) yield
    }
    return largest
  } finally {
    scanner.close()
  }
}

interface Waypoint {
  readonly position: number
  /** No batch that was passed on the way to it ends above this. */
  readonly lastOffset: bigint
}

/** Places that searches have passed in a segment that is only read. Its offset index may be missing or far behind, and cannot be rebuilt. */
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
      if (++count % HEADERS_A_STEP !== 0) return false
      const position = start + batch.sizeInBytes
      const at = this.#all.findLastIndex((each) => each.position < position) + 1
      this.#all.splice(at, Number(this.#all[at]?.position === position), { position, lastOffset })
      return true
    }
  }

  /** Walks to `offset`, so that a search for it is quick afterwards. Without a step if it is so already. */
  *approach(segment: WalkedSegment, offset: bigint): Steps<void> {
    const scanner = segment.scanner({ start: segment.indexedPosition(offset), read: 'headers' })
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
