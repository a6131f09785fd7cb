/**
 * Computes the map that `dump-index` draws for a segment. The `.log` file is divided into cells of
 * equal size, and the map counts the index entries that point into each cell.
 */
import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import type { IndexType } from '../../sources/locate/files/segment-index.ts'
import type { IndexRow } from './rows.ts'

/** The distribution of a segment's index entries over its `.log` file. */
export interface IndexMap {
  /** The number of bytes of the `.log` file that one cell represents. */
  readonly cellBytes: number
  /**
   * For each index, the number of entries that point into each cell. A time or transaction entry
   * points to the batch that holds its offset.
   */
  readonly counts: Readonly<Record<IndexType, readonly number[]>>
  /**
   * The largest distance between two neighbouring entries of the offset index, or between an entry
   * and the start or end of the `.log` file.
   */
  readonly widestGapBytes: number
  readonly largestOffset: bigint
  readonly firstTimestamp: bigint | undefined
  readonly lastTimestamp: bigint | undefined
}

/** The input of a map. Each call of one of its functions reads the files again. */
export interface MappedSegment {
  readonly logBytes: number
  /**
   * Returns the entries of the indexes, merged by offset. They include those of the offset index
   * even if the user has not selected it.
   */
  readonly rows: () => Iterable<IndexRow>
  readonly headers: () => Generator<Batch, void, void>
}

/**
 * Builds the map of a segment. Only the offset index has byte positions. If it has no gap wider
 * than a cell, the entries of the other indexes are placed at the preceding offset entry, so that a
 * large log need not be read. Otherwise their positions come from the batch headers.
 *
 * @param cells the number of cells into which the log is divided
 */
export function mapIndexes({ logBytes, rows, headers }: MappedSegment, cells: number): IndexMap {
  const byIndex = mapRows(rows(), logBytes, cells, (_, indexedPosition) => indexedPosition)
  if (byIndex.widestGapBytes <= byIndex.cellBytes) return byIndex
  const batches = headers()
  let position = 0
  let batch: Batch | undefined
  const positionOf = (offset: bigint, indexedPosition: number): number => {
    while (batch === undefined || batch.lastOffset < offset) {
      position += batch?.sizeInBytes ?? 0
      batch = ifIntact(() => batches.next().value ?? undefined)
      // The headers have ended or are damaged, so only the offset index can give a later position.
      if (batch === undefined) return Math.max(position, indexedPosition)
    }
    return position
  }
  try {
    return mapRows(rows(), logBytes, cells, positionOf)
  } finally {
    batches.return()
  }
}

/**
 * Counts the rows into cells.
 *
 * @param positionOf returns the byte position of an offset, given the position in the last offset
 * index entry at or before it
 */
function mapRows(
  rows: Iterable<IndexRow>,
  logBytes: number,
  cells: number,
  positionOf: (offset: bigint, indexedPosition: number) => number,
): IndexMap {
  const counts = {
    offset: new Array<number>(cells).fill(0),
    time: new Array<number>(cells).fill(0),
    txn: new Array<number>(cells).fill(0),
  }
  const mark = (type: IndexType, position: number): void => {
    const cell = logBytes === 0 ? 0 : Math.floor((position * cells) / logBytes)
    const count = counts[type][cell]
    // An index entry that points outside the log has no cell.
    if (count !== undefined) counts[type][cell] = count + 1
  }
  let position = 0
  let widestGapBytes = 0
  let largestOffset = 0n
  let firstTimestamp: bigint | undefined
  let lastTimestamp: bigint | undefined
  for (const row of rows) {
    if (row.offset > largestOffset) largestOffset = row.offset
    if (row.position !== undefined) {
      const next = row.position.entry.position
      widestGapBytes = Math.max(widestGapBytes, next - position)
      position = next
      mark('offset', position)
    }
    if (row.time !== undefined) {
      firstTimestamp ??= row.time.entry.timestamp
      lastTimestamp = row.time.entry.timestamp
      mark('time', positionOf(row.offset, position))
    }
    if (row.txn !== undefined) mark('txn', positionOf(row.offset, position))
  }
  widestGapBytes = Math.max(widestGapBytes, logBytes - position)
  return {
    cellBytes: logBytes / cells,
    counts,
    widestGapBytes,
    largestOffset,
    firstTimestamp,
    lastTimestamp,
  }
}
