/**
 * The records of a share partition that are in flight: those from the start offset, before which
 * all are finished, up to the last one that has been fetched. They are kept as ranges of offsets
 * that have the same state, so that the work does not grow with the number of records.
 */
import { countWhile } from '../../base/collections/binary-search.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import {
  lengthOf,
  type OffsetRange,
  overlay,
  type OverlayRules,
} from '../../kafka/internal-topics/groups/offset-ranges.ts'
import { DELIVERY_STATES } from '../../kafka/internal-topics/groups/share-state.ts'
import type { StateBatch } from '../../kafka/protocol/messages/share-snapshot-value.ts'

/** A member's hold on acquired records. Locks are not stored, so a restart ends them. */
export interface RecordLock {
  readonly memberId: string
  readonly expiresAtMs: number
}

export interface InFlightRange extends StateBatch {
  /**
   * The offsets that were first acquired together with these, which Kafka calls an in-flight batch
   * and delivers again as a unit. It is undefined for offsets that the stored state does not name,
   * which count as never fetched.
   */
  readonly batch: OffsetRange | undefined
  /** The lock of acquired records, and undefined in every other state. */
  readonly lock: RecordLock | undefined
}

const RULES: OverlayRules<InFlightRange> = {
  replaces: () => true,
  isAlike: (a, b) =>
    a.deliveryState === b.deliveryState &&
    a.deliveryCount === b.deliveryCount &&
    a.lock === b.lock &&
    (a.batch === b.batch || isFinished(a)),
}

/** Whether records are never delivered again. This broker has no dead-letter topics, so `archiving` counts too. */
export function isFinished({ deliveryState }: StateBatch): boolean {
  return deliveryState >= DELIVERY_STATES.acknowledged
}

export function isAvailable(range: InFlightRange): boolean {
  return range.lock === undefined && !isFinished(range)
}

/** Counts the finished records from `startOffset` on. */
export function finishedCount(ranges: readonly StateBatch[], startOffset: bigint): number {
  let count = 0
  for (const range of ranges) {
    if (!isFinished(range) || range.lastOffset < startOffset) continue
    count += Number(range.lastOffset - highest(range.firstOffset, startOffset)) + 1
  }
  return count
}

/** Returns a range of records that no member has fetched. */
export function unfetched(firstOffset: bigint, lastOffset: bigint): InFlightRange {
  const deliveryState = DELIVERY_STATES.available
  return {
    firstOffset,
    lastOffset,
    deliveryState,
    deliveryCount: 0,
    batch: undefined,
    lock: undefined,
  }
}

/** The records in flight at one moment. A change makes a new object, which replaces this one once the change is stored. */
export class InFlight {
  /** The first offset that is not finished. */
  readonly startOffset: bigint
  /** The ranges, which follow each other without gaps from the start offset on. */
  readonly ranges: readonly InFlightRange[]

  private constructor(startOffset: bigint, ranges: readonly InFlightRange[]) {
    this.startOffset = startOffset
    this.ranges = ranges
  }

  static fromStored(startOffset: bigint, stored: readonly StateBatch[]): InFlight {
    const ranges = stored.map((batch) => ({ ...batch, batch, lock: undefined }))
    return new InFlight(startOffset, []).with(ranges)
  }

  /** The offset after the last one that has been fetched. */
  get endOffset(): bigint {
    return (this.ranges.at(-1)?.lastOffset ?? this.startOffset - 1n) + 1n
  }

  /** The first offset that a member may acquire. */
  get nextFetchOffset(): bigint {
    return this.ranges.find(isAvailable)?.firstOffset ?? this.endOffset
  }

  /** The number of offsets in flight, which includes the finished ones behind an unfinished one. */
  get count(): number {
    return lengthOf({ firstOffset: this.startOffset, lastOffset: this.endOffset - 1n })
  }

  /** Returns the ranges between two offsets, cut to them. */
  between(firstOffset: bigint, lastOffset: bigint): InFlightRange[] {
    const found: InFlightRange[] = []
    const { ranges } = this
    const start = countWhile(
      ranges.length,
      (n) => (ranges[n] as InFlightRange).lastOffset < firstOffset,
    )
    for (let i = start; i < ranges.length; i++) {
      const range = ranges[i] as InFlightRange
      if (range.firstOffset > lastOffset) break
      found.push({
        ...range,
        firstOffset: highest(range.firstOffset, firstOffset),
        lastOffset: lowest(range.lastOffset, lastOffset),
      })
    }
    return found
  }

  /**
   * Returns the records in flight after some have changed, with the start offset moved past the
   * finished ones.
   * @param changes sorted ranges that do not overlap
   * @param logStartOffset the records below this offset are dropped, because they are deleted
   */
  with(changes: readonly InFlightRange[], logStartOffset = this.startOffset): InFlight {
    let startOffset = highest(this.startOffset, logStartOffset)
    const lastOffset = changes.at(-1)?.lastOffset ?? -1n
    const { endOffset } = this
    const extended =
      lastOffset < endOffset ? this.ranges : [...this.ranges, unfetched(endOffset, lastOffset)]
    const ranges = overlay(extended, changes, startOffset, RULES)
    let finished = 0
    for (const range of ranges) {
      if (!isFinished(range)) break
      startOffset = range.lastOffset + 1n
      finished++
    }
    return new InFlight(startOffset, ranges.slice(finished))
  }
}
