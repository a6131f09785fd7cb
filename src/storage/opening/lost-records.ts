/**
 * Counts the valid records that the recovery of a log would remove. A trial, which runs the loader
 * in memory (storage/opening/trial.ts), uses the count to decide whether the user's consent is
 * needed.
 */
import { basename } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest } from '../../base/collections/highest.ts'
import type { FileSystem } from '../files/file-system.ts'
import { LOG_SUFFIX, offsetOfFileName, SWAP_SUFFIX } from '../files/names.ts'
import { isZero } from '../files/zeros.ts'
import type { LoadFinding } from './permit.ts'
import { BatchScanner } from '../segments/batch-scanner.ts'
import { findNextBatch, searchBudget } from '../segments/batch-search.ts'

/** The records and bytes that recovery removes from a log. */
export interface LostRecords {
  /**
   * The number of records in the intact batches among the removed bytes. A compressed message of
   * magic 0 or 1 counts as one.
   */
  readonly records: number
  /**
   * The stored log start, if the records are removed because the log ends below it. Otherwise it is
   * undefined, and records below the log start are not counted.
   */
  readonly startBeyondEnd: bigint | undefined
  /** The offset after the last removed intact batch, or undefined if there is none. */
  readonly endOffset: bigint | undefined
  /** The number of removed bytes, including damaged bytes and zeros. */
  readonly bytes: number
  /** Whether all removed bytes are zeros. */
  readonly onlyZeros: boolean
}

/**
 * Counts the intact records in the bytes that an in-memory load has truncated or removed.
 * @param fs the file system that still has those bytes
 * @param findings the changes that the loader has reported
 */
export function lostRecords(
  fs: FileSystem,
  findings: readonly LoadFinding[],
  {
    snapshotEndOffset,
    logStartOffset,
  }: { readonly snapshotEndOffset: bigint; readonly logStartOffset: bigint },
): LostRecords {
  // The segments that the loader has changed without a loss are the sources of a compaction that it
  // has finished.
  const sources = findings
    .filter(({ isLoss, file }) => isLoss !== true && file.endsWith(LOG_SUFFIX))
    .map(({ file }) => file)
  const losses = findings.filter(({ isLoss }) => isLoss === true)
  // A file may have two findings, and the later one wins: a log that ends below its start after a
  // truncation is then removed whole.
  const positions = new Map(losses.map(({ file, position = 0 }) => [file, position]))
  const found = Array.from(positions, ([file, position]): IntactRecords => {
    const swap = `${file}${SWAP_SUFFIX}`
    return fs.exists(swap)
      ? lostByCompaction(fs, { swap, position, sources, logStartOffset })
      : intactRecords(fs, file, { start: position, from: snapshotEndOffset, logStartOffset })
  })
  const endOffset = found.reduce<bigint | undefined>(
    (max, { end }) => (end === undefined ? max : highest(end, max)),
    undefined,
  )
  // The records below the log start count only if the log has never reached that start. Otherwise
  // they were deleted on purpose.
  const isEmptied = endOffset !== undefined && endOffset < logStartOffset
  return {
    records: found.reduce((sum, each) => sum + each.records - (isEmptied ? 0 : each.deleted), 0),
    startBeyondEnd: isEmptied ? logStartOffset : undefined,
    endOffset,
    bytes: losses.reduce((sum, { bytes = 0 }) => sum + bytes, 0),
    onlyZeros: found.every(({ onlyZeros }) => onlyZeros),
  }
}

/**
 * Counts the loss if the loader truncates a compacted segment that it has just swapped in. The
 * segment's sources are removed too, and may have intact copies of the records that it has lost, so
 * the larger count is returned. On the disk, all these files still have their old names.
 */
function lostByCompaction(
  fs: FileSystem,
  log: {
    readonly swap: string
    readonly position: number
    readonly sources: readonly string[]
    readonly logStartOffset: bigint
  },
): IntactRecords {
  const { swap, position, sources, logStartOffset } = log
  const rest = intactRecords(fs, swap, { start: position, logStartOffset })
  const { end: from } = intactRecords(fs, swap, { start: 0, to: position, logStartOffset })
  const inSources = sources.map((source) =>
    intactRecords(fs, source, { start: 0, from, logStartOffset }),
  )
  const records = inSources.reduce((sum, each) => sum + each.records, 0)
  if (records <= rest.records) return rest
  const deleted = inSources.reduce((sum, each) => sum + each.deleted, 0)
  const end = inSources.findLast(({ end }) => end !== undefined)?.end
  return { records, deleted, end, onlyZeros: false }
}

interface IntactRecords {
  readonly records: number
  /** How many of the records are in batches below the log start. */
  readonly deleted: number
  /** The offset after the last intact batch, or undefined if there is none. */
  readonly end: bigint | undefined
  /** Whether all examined bytes are zeros. */
  readonly onlyZeros: boolean
}

/**
 * Searches a part of a segment for intact batches, also beyond damage, and counts their records.
 * @param range `start` and `to` are byte positions, and `from` is the lowest offset that counts
 */
function intactRecords(
  fs: FileSystem,
  path: string,
  range: {
    readonly start: number
    readonly to?: number
    readonly from?: bigint | undefined
    readonly logStartOffset: bigint
  },
): IntactRecords {
  const { start, from: least = 0n } = range
  let [records, deleted] = [0, 0]
  let end: bigint | undefined
  if (fs.stat(path)?.isFile !== true) return { records, deleted, end, onlyZeros: true }
  return closeAfter(fs.open(path, 'read'), (file) => {
    const size = Math.min(range.to ?? Infinity, file.size())
    using scanner = new BatchScanner(file, { start, read: 'headers' })
    if (isZero(file, start, size)) return { records, deleted, end, onlyZeros: true }
    const budget = searchBudget(size - start)
    const bounds = { first: offsetOfFileName(basename(path)) ?? 0n, last: MAX_INT64 }
    for (let from = start; from < size; from = scanner.position) {
      const { found } = findNextBatch(file, { from, end: size, bounds, budget })
      if (found === undefined) break
      scanner.seek(found)
      const batch = scanner.nextLazy()
      if (batch === undefined) break
      if (batch.lastOffset < least) continue
      const count = batch.isControl ? 0 : (batch.count ?? 1)
      records += count
      if (batch.lastOffset < range.logStartOffset) deleted += count
      end = batch.lastOffset + 1n
    }
    return { records, deleted, end, onlyZeros: false }
  })
}
