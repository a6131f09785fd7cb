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

/** What a log loses when it is recovered. */
export interface LostRecords {
  /** Records of the intact batches among the bytes that go; a compressed message of an old format counts as one. */
  readonly records: number
  /** Set if they go because the log ends below this start. Otherwise those below the start do not count. */
  readonly startBeyondEnd: bigint | undefined
  /** The offset after the last of them; undefined if there is none. */
  readonly endOffset: bigint | undefined
  /** Bytes that go, damaged ones and zeros too. */
  readonly bytes: number
  /** These bytes are zeros. */
  readonly onlyZeros: boolean
}

/** Counts the intact records in what a loader that ran in memory has cut and removed. `fs` still has them. */
export function lostRecords(
  fs: FileSystem,
  findings: readonly LoadFinding[],
  { heldBelow, logStartOffset }: { readonly heldBelow: bigint; readonly logStartOffset: bigint },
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
      ? lostByCompaction(fs, { swap, position, sources, logStartOffset })
      : intactRecords(fs, file, { start: position, from: heldBelow, logStartOffset })
  })
  const endOffset = found.reduce<bigint | undefined>(
    (max, { end }) => (end === undefined ? max : highest(end, max)),
    undefined,
  )
  // A log that had reached its start has lost the records below that on purpose.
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
 * What goes if a compacted log is cut that has just taken its place: its sources go, too, and may have what it has lost. On the
 * disk all still have their names.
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
  /** How many of them are in batches below the log start. */
  readonly deleted: number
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
