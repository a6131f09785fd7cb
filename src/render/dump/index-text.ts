import type { IndexDump } from '../../operations/dump-index/run.ts'
import type { IndexType, SegmentIndex } from '../../sources/locate/files/segment-index.ts'
import { formatCount, formatTime, plural } from '../format.ts'
import type { IndexCheck, IndexProblem } from '../../operations/verify/indexes.ts'
import type { IndexMap } from '../../operations/dump-index/map.ts'
import type { IndexRow } from '../../operations/dump-index/rows.ts'
import { escapeLine } from '../../base/text/escape.ts'

export interface IndexTextOptions {
  /** The width in characters of the picture of the log, including its labels. */
  readonly width: number
}

const NAMES: Readonly<Record<IndexType, string>> = {
  offset: 'offset index',
  time: 'time index',
  txn: 'txn index',
}
const LABEL_WIDTH = 14

/**
 * Renders the result of `dump-index` for one segment: a summary of each index, a picture of where
 * its entries point into the log, and the entries side by side by offset, each followed by the
 * problems that a check found. Every yielded string ends with a newline.
 */
export function* indexText(
  dump: IndexDump,
  options: IndexTextOptions,
): Generator<string, void, void> {
  const { log, logBytes, indexes, check } = dump
  const cells = Math.max(10, options.width - LABEL_WIDTH - 2)
  const map = dump.map(cells)
  yield `${escapeLine(log)}  ${logBytes === undefined ? 'absent' : `${formatCount(logBytes)} bytes`}\n`
  for (const index of indexes) yield `  ${indexLine(index, map, logBytes)}\n`
  if (logBytes !== undefined && logBytes > 0) yield* picture(indexes, map, cells)
  yield* table(dump, map)
  if (check !== undefined) yield* verdict(check)
}

function indexLine(index: SegmentIndex, map: IndexMap, logBytes: number | undefined): string {
  const { type, use, exists } = index
  const name = NAMES[type].padEnd(LABEL_WIDTH - 2)
  if (!exists) return `${name}  absent`
  const parts = [plural(use.used, 'entry', 'entries')]
  if (type === 'offset' && use.used > 0 && logBytes !== undefined) {
    const every = Math.round(logBytes / (use.used + 1))
    parts.push(
      `one every ${formatCount(every)} bytes, widest gap ${formatCount(map.widestGapBytes)}`,
    )
  }
  if (type === 'time' && map.firstTimestamp !== undefined && map.lastTimestamp !== undefined) {
    parts.push(`${formatTime(map.firstTimestamp)}..${formatTime(map.lastTimestamp)}`)
  }
  if (use.oddBytes > 0) parts.push(`${plural(use.oddBytes, 'odd byte')} at the end`)
  const unused = use.slots - use.used
  const more =
    unused === 0
      ? ''
      : `\n  ${' '.repeat(LABEL_WIDTH)}${plural(unused, 'preallocated slot follows', 'preallocated slots follow')}, not in use`
  return `${name}  ${parts.join(', ')}${more}`
}

const LEVELS = '▁▂▃▄▅▆▇█'

/** A row of cells for each index: the higher a block, the more entries point into that part of the log. */
function* picture(
  indexes: readonly SegmentIndex[],
  map: IndexMap,
  cells: number,
): Generator<string, void, void> {
  const perCell =
    map.cellBytes < 10 ? map.cellBytes.toFixed(1) : formatCount(Math.round(map.cellBytes))
  const legend = ` ${perCell} bytes a cell `
  const left = Math.floor((cells - legend.length - 2) / 2)
  const right = cells - legend.length - 2 - left
  yield `\n  ${'log'.padEnd(LABEL_WIDTH)}├${'─'.repeat(left)}${legend}${'─'.repeat(right)}┤\n`
  for (const { type, use } of indexes) {
    if (use.used === 0) continue
    const counts = map.counts[type]
    const most = Math.max(...counts)
    const row = counts.map((n) => (n === 0 ? '·' : level(n, most))).join('')
    yield `  ${NAMES[type].padEnd(LABEL_WIDTH)}${row}\n`
  }
}

function level(n: number, most: number): string {
  return LEVELS.charAt(Math.ceil((n / most) * LEVELS.length) - 1)
}

function* table({ indexes, check, rows }: IndexDump, map: IndexMap): Generator<string, void, void> {
  const has = (type: IndexType): boolean =>
    indexes.some((index) => index.type === type && index.use.used > 0)
  if (!has('offset') && !has('time') && !has('txn')) return
  const problems = problemsByEntry(check)
  const offsetWidth = Math.max(6, String(map.largestOffset).length)
  const line = (cells: readonly string[]): string => {
    const [offset = '', position = '', time = '', txn = ''] = cells
    const parts = [offset.padStart(offsetWidth)]
    if (has('offset')) parts.push(position.padStart(10))
    if (has('time')) parts.push(time.padEnd(24))
    if (has('txn')) parts.push(txn)
    return `  ${parts.join('  ').trimEnd()}\n`
  }
  yield `\n${line(['OFFSET', 'POSITION', 'MAX TIMESTAMP', 'ABORTED TRANSACTION'])}`
  for (const row of rows()) {
    yield line(cellsOf(row))
    for (const problem of problemsOf(row, problems)) yield `    ! ${describe(problem)}\n`
  }
}

function cellsOf({ offset, position, time, txn }: IndexRow): string[] {
  const aborted = txn?.entry
  return [
    String(offset),
    position === undefined ? '' : String(position.entry.position),
    time === undefined ? '' : formatTime(time.entry.timestamp),
    aborted === undefined
      ? ''
      : `${aborted.producerId}: ${aborted.firstOffset}..${aborted.lastOffset}, LSO ${aborted.lastStableOffset}`,
  ]
}

/**
 * The problems of each index entry, by a key of the index type and the entry's number, such as
 * `offset 3`.
 */
export type ProblemsByEntry = ReadonlyMap<string, readonly IndexProblem[]>

export function problemsByEntry(check: IndexCheck | undefined): ProblemsByEntry {
  const byEntry = new Map<string, IndexProblem[]>()
  for (const problem of check?.problems ?? []) {
    if (problem.entry === undefined) continue
    const key = `${problem.type} ${problem.entry}`
    const list = byEntry.get(key)
    if (list === undefined) byEntry.set(key, [problem])
    else list.push(problem)
  }
  return byEntry
}

function problemsOf(row: IndexRow, problems: ProblemsByEntry): readonly IndexProblem[] {
  if (problems.size === 0) return []
  const keys = [
    row.position && `offset ${row.position.n}`,
    row.time && `time ${row.time.n}`,
    row.txn && `txn ${row.txn.n}`,
  ]
  return keys.flatMap((key) => (key === undefined ? [] : (problems.get(key) ?? [])))
}

function describe({ code, type, message }: IndexProblem): string {
  return `${type === 'log' ? 'log' : NAMES[type]}: ${message} [${code}]`
}

function* verdict(check: IndexCheck): Generator<string, void, void> {
  const { problems, problemCount, notes, checkedEntries } = check
  yield '\n'
  for (const problem of problems) {
    if (problem.entry === undefined) yield `  ! ${describe(problem)}\n`
  }
  for (const note of notes) yield `  ${note}\n`
  const entries = plural(checkedEntries, 'entry', 'entries')
  yield problemCount === 0
    ? `  checked ${entries} against the log: all intact\n`
    : `  checked ${entries} against the log: ${plural(problemCount, 'problem')}\n`
}

/** The last line of a check of several segments, so that the verdict of the last one is not taken for that of all. */
export function checkTotalText(total: {
  readonly segments: number
  /** The number of segments that have problems. */
  readonly damaged: number
  readonly entries: number
  readonly problems: number
  /** The number of segments and paths that could not be read. */
  readonly failures: number
}): string {
  const { segments, damaged, entries, problems, failures } = total
  const found = [
    ...(problems === 0 ? [] : [`${plural(problems, 'problem')} in ${plural(damaged, 'segment')}`]),
    ...(failures === 0 ? [] : [`${formatCount(failures)} could not be read`]),
  ]
  const checked = `${plural(entries, 'entry', 'entries')} of ${plural(segments, 'segment')}`
  return `\nTotal: checked ${checked}: ${found.length === 0 ? 'all intact' : found.join(', ')}\n`
}
