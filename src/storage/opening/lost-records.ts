import { basename } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import type { FileSystem } from '../files/file-system.ts'
import { LOG_SUFFIX, offsetOfFileName, SWAP_SUFFIX } from '../files/names.ts'
import { isZero } from '../files/zeros.ts'
import type { LoadFinding } from './loader.ts'
import { BatchScanner } from '../segments/batch-scanner.ts'
import { findNextBatch, searchBudget } from '../segments/batch-search.ts'

/** What a log loses when it is recovered. */
export interface LostRecords {
  /** Records of the intact batches among the bytes that go; a compressed message of an old format counts as one. */
  readonly records: number
  /** The offset after the last of them; undefined if there is none. */
  readonly endOffset: bigint | undefined
  /** Bytes that go, damaged ones and zeros too. */
  readonly bytes: number
  /** These bytes are zeros. */
  readonly onlyZeros: boolean
}

/**
 * Counts the intact records in what a loader cuts and removes. Call it before that happens, with the findings of a loader
 * that ran in memory.
 *
 * @param from the least offset that counts
 */
export function lostRecords(
  fs: FileSystem,
  findings: readonly LoadFinding[],
  from?: bigint,
): LostRecords {
  const sources = findings
    .filter(({ isLoss, file }) => isLoss !== true && file.endsWith(LOG_SUFFIX))
    .map(({ file }) => file)
  const losses = findings.filter(({ isLoss }) => isLoss === true)
  // A log that then ends below its start is first cut, and then removed whole.
  const positions = new Map(losses.map(({ file, position = 0 }) => [file, position]))
  const found = Array.from(positions, ([file, position]): IntactRecords => {
    const swap = `${file}${SWAP_SUFFIX}`
    return fs.exists(swap)
      ? lostByCompaction(fs, { swap, position, sources })
      : intactRecords(fs, file, { start: position, from })
  })
  const ends = found.flatMap(({ end }) => end ?? [])
  return {
    records: found.reduce((sum, { records }) => sum + records, 0),
    endOffset: ends.reduce<bigint | undefined>(
      (max, end) => (max === undefined || end > max ? end : max),
      undefined,
    ),
    bytes: losses.reduce((sum, { bytes = 0 }) => sum + bytes, 0),
    onlyZeros: found.every(({ onlyZeros }) => onlyZeros),
  }
}

/**
 * What goes if a compacted log is cut that has just taken its place: its sources go, too, and may have what it has lost. On the
 * disk all still have their names.
 */
function lostByCompaction(
  fs: FileSystem,
  log: {
    readonly swap: string
    readonly position: number
    readonly sources: readonly string[]
  },
): IntactRecords {
  const { swap, position, sources } = log
  const rest = intactRecords(fs, swap, { start: position })
  const { end: from } = intactRecords(fs, swap, { start: 0, to: position })
  const inSources = sources.map((source) => intactRecords(fs, source, { start: 0, from }))
  const records = inSources.reduce((sum, each) => sum + each.records, 0)
  if (records <= rest.records) return rest
  return { records, end: inSources.findLast(({ end }) => end !== undefined)?.end, onlyZeros: false }
}

interface IntactRecords {
  readonly records: number
  /** The offset after the last of them. */
  readonly end: bigint | undefined
  /** The bytes are zeros. */
  readonly onlyZeros: boolean
}

/** @param range positions in the file; `from` is the least offset that counts */
function intactRecords(
  fs: FileSystem,
  path: string,
  range: {
    readonly start: number
    readonly to?: number
    readonly from?: bigint | undefined
  },
): IntactRecords {
  const { start, from: least = 0n } = range
  let records = 0
  let end: bigint | undefined
  if (fs.stat(path)?.isFile !== true) return { records, end, onlyZeros: true }
  const file = fs.open(path, 'read')
  const size = Math.min(range.to ?? Infinity, file.size())
  const scanner = new BatchScanner(file, { start, read: 'headers' })
  try {
    if (isZero(file, start, size)) return { records, end, onlyZeros: true }
    const budget = searchBudget(size - start)
    const bounds = { first: offsetOfFileName(basename(path)) ?? 0n, last: MAX_INT64 }
    for (let from = start; from < size; from = scanner.position) {
      const { found } = findNextBatch(file, { from, end: size, bounds, budget })
      if (found === undefined) break
      scanner.seek(found)
      const batch = scanner.nextLazy()
      if (batch === undefined) break
      if (batch.lastOffset < least) continue
      if (!batch.isControl) records += batch.count ?? 1
      end = batch.lastOffset + 1n
    }
    return { records, end, onlyZeros: false }
  } finally {
    scanner.close()
    file.close()
  }
}
