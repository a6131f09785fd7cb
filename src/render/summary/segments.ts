import type { CodecStats, SegmentStats } from '../../operations/summary/segment-stats.ts'
import { formatBytes, formatCount, formatTime, renderTable } from '../table.ts'

const DIGITS_TO_SECOND = 19

/** Two lines for each segment, so that a row fits 80 columns. */
export function segmentsText(segments: readonly SegmentStats[]): string {
  const table = renderTable({
    head: [
      'first\nlast',
      'records\nbatches',
      'bytes',
      'first time\nlast time',
      'codec',
      'index\nentries',
    ],
    align: ['right', 'right', 'right', 'left', 'left', 'left'],
    rows: segments.map((segment) => [
      `${segment.baseOffset}\n${segment.lastOffset ?? 'empty'}`,
      `${formatCount(segment.records)}\n${formatCount(segment.batches)}`,
      formatBytes(segment.size),
      [segment.firstTimestamp, segment.lastTimestamp].map(timeText).join('\n'),
      Object.entries(segment.compression).map(codecText).join('\n'),
      indexesText(segment),
    ]),
  })
  return `${table}\n`
}

/** The entries of each index, by its name. Few segments have a transaction index. */
function indexesText({ indexEntries, timeIndexEntries, txnIndexEntries }: SegmentStats): string {
  const txn = txnIndexEntries === 0 ? [] : [`txn ${txnIndexEntries}`]
  return [`offset ${indexEntries}`, `time ${timeIndexEntries}`, ...txn].join('\n')
}

function codecText([type, { ratio }]: [string, CodecStats]): string {
  return type === 'none' || ratio === null ? type : `${type} ${ratio}x`
}

/** To the second, which is all that fits 80 columns. */
function timeText(ms: bigint | null): string {
  if (ms === null) return ''
  const text = formatTime(ms)
  return text.endsWith('Z') ? text.slice(0, DIGITS_TO_SECOND).replace('T', ' ') : text
}
