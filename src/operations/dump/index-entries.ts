/**
 * Finds the three index files of a segment and reads their entries, for the commands `dump`,
 * `dump-index` and `report`.
 */
import { basename } from 'node:path'
import type {
  AbortedTxn,
  FileSystem,
  OffsetPosition,
  TimestampOffset,
} from '../../storage/index.ts'
import {
  INDEX_TYPES,
  type IndexType,
  type SegmentIndex,
} from '../../sources/locate/files/segment-index.ts'
import { indexUse, offsetEntries, timeEntries, txnEntries } from './entries.ts'
import type { SegmentPaths } from '../../sources/locate/files/segment-paths.ts'

const KINDS = { offset: 'offset-index', time: 'time-index', txn: 'txn-index' } as const

/**
 * Describes the index files of the given types for a segment, whether they exist or not, in the
 * order of `INDEX_TYPES`.
 */
export function segmentIndexes(
  fs: FileSystem,
  segment: SegmentPaths,
  types: readonly IndexType[] = INDEX_TYPES,
): SegmentIndex[] {
  const paths = { offset: segment.offsetIndex, time: segment.timeIndex, txn: segment.txnIndex }
  return INDEX_TYPES.filter((type) => types.includes(type)).map((type) => {
    const path = paths[type]
    const { baseOffset } = segment
    return {
      type,
      target: { path, name: basename(path), kind: KINDS[type], baseOffset },
      exists: fs.exists(path),
      use: indexUse(fs, path, KINDS[type]),
    }
  })
}

/**
 * The entries in use in each index of a segment. An absent index has none. They are generators, so
 * that an index is read only as far as the caller needs.
 */
export interface SegmentEntries {
  readonly offset: Generator<OffsetPosition, void, void>
  readonly time: Generator<TimestampOffset, void, void>
  readonly txn: Generator<AbortedTxn, void, void>
}

export function segmentEntries(fs: FileSystem, indexes: readonly SegmentIndex[]): SegmentEntries {
  const of = (type: IndexType): SegmentIndex | undefined =>
    indexes.find((index) => index.type === type)
  const [offset, time, txn] = [of('offset'), of('time'), of('txn')]
  return {
    offset: offset === undefined ? noEntries() : offsetEntries(fs, offset.target, offset.use.used),
    time: time === undefined ? noEntries() : timeEntries(fs, time.target, time.use.used),
    txn: txn === undefined ? noEntries() : txnEntries(fs, txn.target),
  }
}

function* noEntries(): Generator<never, void, void> {
  // An index that was not selected has no entries.
}
