import { lowest } from '../../base/collections/highest.ts'
import { OffsetOutOfRangeError } from '../../base/errors.ts'
import type { Selection } from './arguments.ts'
import type { StoredRecord } from './record-log.ts'

/**
 * Finds out whether a compaction has overtaken a pass. It then may have removed records that the
 * pass had yet to read, in favour of newer ones beyond its end.
 */
export class CompactionWatch {
  #nextOffset = 0n
  /** The last offset that the pass has skipped. */
  #lastGap = -1n
  #changedFrom: bigint | undefined

  /** Takes the offset from which on segments were replaced before they were read. */
  readonly onRemoved = (from: bigint): void => {
    this.#changedFrom = lowest(from, this.#changedFrom)
  }

  beginAt(offset: bigint): void {
    this.#nextOffset = offset
  }

  onRead(records: readonly StoredRecord[]): void {
    const next = (records.at(-1)?.offset ?? this.#nextOffset - 1n) + 1n
    if (next - this.#nextOffset > records.length) this.#lastGap = next - 2n
    this.#nextOffset = next
  }

  /** Segments that were only rewritten do not count. */
  hasRemovedBelow(endOffset: bigint): boolean {
    const lastGap = this.#nextOffset < endOffset ? endOffset - 1n : this.#lastGap
    return this.#changedFrom !== undefined && lastGap >= this.#changedFrom
  }
}

/** Throws unless a range has all records below an offset, which may have replaced earlier ones. */
export function ensureReaches(range: Selection, dir: string, offset: bigint): void {
  const { last, endOffset = offset, endTimestamp = Infinity } = range
  if (last === undefined && endOffset >= offset && endTimestamp > Date.now()) return
  throw new OffsetOutOfRangeError(
    `${dir} was compacted while it was read, so keys may be missing whose newer records lie beyond the range; read it again`,
    { file: dir },
  )
}
