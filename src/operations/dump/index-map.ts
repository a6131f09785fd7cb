import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import type { IndexType } from '../../sources/locate/segment-index.ts'
import type { IndexRow } from './index-rows.ts'

/** Where a segment's index entries point, for a picture of the log as a row of cells. */
export interface IndexMap {
  /** Bytes of the log that a cell represents. */
  readonly cellBytes: number
  /** How many entries point into each cell. A time or transaction entry points to the batch with its offset. */
  readonly counts: Readonly<Record<IndexType, readonly number[]>>
  /** Widest stretch of the log between two offset entries, or an entry and an end. */
  readonly widestGapBytes: number
  readonly largestOffset: bigint
  readonly firstTimestamp: bigint | undefined
  readonly lastTimestamp: bigint | undefined
}

/** What a map is made from. Each call of a function reads the files again. */
export interface MappedSegment {
  readonly logBytes: number
  /** With the entries of the offset index, even if that is not shown. */
  readonly rows: () => Iterable<IndexRow>
  readonly headers: () => Generator<Batch, void, void>
}

/**
 * Only the offset index has byte positions. It places the entries of the others if it has no gap
 * wider than a cell, so that a large log need not be read. Otherwise the batches do.
 *
 * @param cells how many cells the log is cut into
 */
export function mapIndexes({ logBytes, rows, headers }: MappedSegment, cells: number): IndexMap {
  const byIndex = mapRows(rows(), logBytes, cells, (_, indexed) => indexed)
  if (byIndex.widestGapBytes <= byIndex.cellBytes) return byIndex
  const batches = headers()
  let position = 0
  let batch: Batch | undefined
  const positionOf = (offset: bigint, indexed: number): number => {
    while (batch === undefined || batch.lastOffset < offset) {
      position += batch?.sizeInBytes ?? 0
      batch = ifIntact(() => batches.next().value ?? undefined)
      // After damage, only the offset index leads further.
      if (batch === undefined) return Math.max(position, indexed)
    }
    return position
  }
  try {
    return mapRows(rows(), logBytes, cells, positionOf)
  } finally {
    batches.return()
  }
}

/** @param positionOf finds an offset, given the position of the last offset entry up to it */
function mapRows(
  rows: Iterable<IndexRow>,
  logBytes: number,
  cells: number,
  positionOf: (offset: bigint, indexed: number) => number,
): IndexMap {
  const counts = {
    offset: new Array<number>(cells).fill(0),
    time: new Array<number>(cells).fill(0),
    txn: new Array<number>(cells).fill(0),
  }
  const mark = (type: IndexType, position: number): void => {
    const cell = logBytes === 0 ? 0 : Math.floor((position * cells) / logBytes)
    const count = counts[type][cell]
    if (count !== undefined) counts[type][cell] = count + 1 // one that points outside has no cell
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
