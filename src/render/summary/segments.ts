import type { CodecStats, SegmentStats } from '../../operations/summary/segment-stats.ts'
import { formatBytes, formatCount, formatTime, renderTable } from '../table.ts'

const DIGITS_TO_SECOND = 19

/**
 * Renders the result of the `segments` command, with one line for each segment if that fits
 * `width`, and otherwise with two, which fit 80 columns.
 */
export function segmentsText(segments: readonly SegmentStats[], width: number): string {
  const wide = wideTable(segments)
  const fits = wide.split('\n').every((line) => line.length <= width)
  return `${fits ? wide : narrowTable(segments)}\n`
}

function wideTable(segments: readonly SegmentStats[]): string {
  return renderTable({
    head: [
      'first',
      'last',
      'records',
      'batches',
      'bytes',
      'first time',
      'last time',
      'codec',
      'index entries',
    ],
    align: ['right', 'right', 'right', 'right', 'right'],
    rows: segments.map((segment) => cellsOf(segment, ', ').flat()),
    width: Infinity,
  })
}

function narrowTable(segments: readonly SegmentStats[]): string {
  return renderTable({
    head: [
      'first\nlast',
      'records\nbatches',
      'bytes',
      'first time\nlast time',
      'codec',
      'index\nentries',
    ],
    align: ['right', 'right', 'right', 'left', 'left', 'left'],
    rows: segments.map((segment) => cellsOf(segment, '\n').map((cells) => cells.join('\n'))),
  })
}

/** The cells of the wide table, grouped by the column that they share in the narrow one. */
function cellsOf(segment: SegmentStats, separator: string): string[][] {
  return [
    [`${segment.baseOffset}`, `${segment.lastOffset ?? 'empty'}`],
    [formatCount(segment.records), formatCount(segment.batches)],
    [formatBytes(segment.size)],
    [segment.firstTimestamp, segment.lastTimestamp].map(timeText),
    [Object.entries(segment.compression).map(codecText).join(separator)],
    [indexTexts(segment).join(separator)],
  ]
}

/**
 * Returns the name and the number of entries of each index. The transaction index is left out if it
 * is empty, as it mostly is.
 */
function indexTexts({ indexEntries, timeIndexEntries, txnIndexEntries }: SegmentStats): string[] {
  const txn = txnIndexEntries === 0 ? [] : [`txn ${txnIndexEntries}`]
  return [`offset ${indexEntries}`, `time ${timeIndexEntries}`, ...txn]
}

function codecText([type, { ratio }]: [string, CodecStats]): string {
  return type === 'none' || ratio === null ? type : `${type} ${ratio}x`
}

/** Formats a time to the second, which is all that fits 80 columns. */
function timeText(ms: bigint | null): string {
  if (ms === null) return ''
  const text = formatTime(ms)
  return text.endsWith('Z') ? text.slice(0, DIGITS_TO_SECOND).replace('T', ' ') : text
}
