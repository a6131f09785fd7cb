/**
 * Merges the offset, time and transaction indexes of a segment into the rows of the table that
 * `dump-index` prints. Each row has the entries for one offset.
 */
import type { AbortedTxn, OffsetPosition, TimestampOffset } from '../../storage/index.ts'
import type { SegmentEntries } from '../dump/index-entries.ts'

interface Numbered<T> {
  /** The number of the entry in its own index file, counted from 0. */
  readonly n: number
  readonly entry: T
}

/**
 * The entries that a segment's indexes have for one offset. At least one of the three is present.
 */
export interface IndexRow {
  readonly offset: bigint
  readonly position?: Numbered<OffsetPosition>
  readonly time?: Numbered<TimestampOffset>
  /** The aborted transaction whose marker is at this offset. */
  readonly txn?: Numbered<AbortedTxn>
}

/**
 * Merges the entries of the three indexes into rows. The rows are in offset order if each index is.
 */
export function* indexRows(entries: SegmentEntries): Generator<IndexRow, void, void> {
  const positions = new Cursor(entries.offset, (entry) => entry.offset)
  const times = new Cursor(entries.time, (entry) => entry.offset)
  const txns = new Cursor(entries.txn, (entry) => entry.lastOffset)
  for (;;) {
    let offset: bigint | undefined
    for (const { key } of [positions, times, txns]) {
      if (key !== undefined && (offset === undefined || key < offset)) offset = key
    }
    if (offset === undefined) return
    const position = positions.takeAt(offset)
    const time = times.takeAt(offset)
    const txn = txns.takeAt(offset)
    yield {
      offset,
      ...(position !== undefined && { position }),
      ...(time !== undefined && { time }),
      ...(txn !== undefined && { txn }),
    }
  }
}

/** An iterator over one index that can look at the next entry without consuming it. */
class Cursor<T> {
  readonly #entries: Iterator<T, void, void>
  readonly #keyOf: (entry: T) => bigint
  #next: Numbered<T> | undefined
  #count = 0

  constructor(entries: Iterator<T, void, void>, keyOf: (entry: T) => bigint) {
    this.#entries = entries
    this.#keyOf = keyOf
    this.#advance()
  }

  /** The offset of the next entry, or undefined after the last one. */
  get key(): bigint | undefined {
    return this.#next === undefined ? undefined : this.#keyOf(this.#next.entry)
  }

  /** Consumes and returns the next entry if it has this offset. */
  takeAt(offset: bigint): Numbered<T> | undefined {
    if (this.key !== offset) return undefined
    const taken = this.#next
    this.#advance()
    return taken
  }

  #advance(): void {
    const result = this.#entries.next()
    this.#next = result.done === true ? undefined : { n: this.#count++, entry: result.value }
  }
}
