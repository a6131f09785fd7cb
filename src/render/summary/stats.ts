import type { SizeStats } from '../../operations/stats/size-histogram.ts'
import type { DistinctCount } from '../../operations/stats/distinct-counter.ts'
import type { CodecShare, PartitionStats } from '../../operations/stats/sums.ts'
import { bar, sparkline } from '../bars.ts'
import { bytesToText } from '../record-text.ts'
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatTime,
  plural,
  renderTable,
} from '../table.ts'
import { escapeLine, escapeText } from '../../base/text/escape.ts'

const BAR = 24
const SHOWN_KEYS = 5

/**
 * Renders the result of the `stats` command for one partition: totals, codecs, sizes with bars, and
 * the most frequent keys.
 */
export function statsText(stats: PartitionStats, options: { readonly width: number }): string {
  const { width } = options
  const parts = [sumsText(stats), rateText(stats), codecTable(stats, width)]
  parts.push(sizeTable(stats, width))
  for (const [name, sizes] of [
    ['batches', stats.batchBytes],
    ['records', stats.recordBytes],
  ] as const) {
    if (sizes !== null) parts.push(histogramTable(name, sizes, width))
  }
  parts.push(keyTable(stats, width))
  return `${parts.filter((part) => part !== '').join('\n\n')}\n`
}

function sumsText(stats: PartitionStats): string {
  const { firstTimestamp: first, lastTimestamp: last } = stats
  const counted = ({ count, approximate }: DistinctCount): string =>
    `${approximate ? 'about ' : ''}${formatCount(count)}`
  return [
    `${escapeLine(stats.partition)}: ${formatBytes(stats.bytes)} in ${plural(stats.segments, 'segment')}, ${plural(stats.batches, 'batch', 'batches')}, ${plural(stats.records, 'record')}`,
    ...(first === null || last === null
      ? []
      : [`from ${formatTime(first)} to ${formatTime(last)}`]),
    `different keys ${counted(stats.keys)}, producers ${counted(stats.producers)}, null keys ${formatCount(stats.nullKeys)}, null values ${formatCount(stats.nullValues)}`,
  ].join('\n')
}

/** A sparkline of records over time, if there is more than one period. */
function rateText({ rate }: PartitionStats): string {
  if (rate === null || rate.records.length < 2) return ''
  const most = formatCount(Math.max(...rate.records))
  const each = formatDuration(rate.periodMs)
  return `records over time, at most ${most} in ${each}\n${sparkline(rate.records)}`
}

/** The most frequent keys with bars. */
function keyTable({ frequentKeys, records }: PartitionStats, width: number): string {
  const [most] = frequentKeys
  if (most === undefined) return ''
  return renderTable({
    width,
    head: ['most frequent keys', 'records', '', 'share'],
    align: ['left', 'right', 'left', 'right'],
    rows: frequentKeys
      .slice(0, SHOWN_KEYS)
      .map(({ key, records: count }) => [
        typeof key === 'string'
          ? escapeText(key)
          : bytesToText(Buffer.from(key.base64, 'base64'), 'utf8'),
        formatCount(count),
        bar(count, most.records, BAR).padEnd(BAR),
        `${((count / records) * 100).toFixed(1)} %`,
      ]),
  })
}

function codecTable({ compression }: PartitionStats, width: number): string {
  const codecs = Object.entries<CodecShare>(compression)
  if (codecs.length === 0) return ''
  return renderTable({
    width,
    head: ['codec', 'batches', 'on disk', 'uncompressed', 'ratio'],
    align: ['left', 'right', 'right', 'right', 'right'],
    rows: codecs.map(([name, { batches, bytes, uncompressedBytes, ratio }]) => [
      name,
      formatCount(batches),
      formatBytes(bytes),
      formatBytes(uncompressedBytes),
      `${ratio}x`,
    ]),
  })
}

function sizeTable(stats: PartitionStats, width: number): string {
  const { batchBytes, recordBytes, keyBytes, valueBytes } = stats
  const rows = Object.entries({
    batch: batchBytes,
    record: recordBytes,
    key: keyBytes,
    value: valueBytes,
  })
  if (batchBytes === null) return ''
  return renderTable({
    width,
    head: ['size of a', 'min', 'mean', 'max'],
    align: ['left', 'right', 'right', 'right'],
    rows: rows.flatMap(([name, sizes]) =>
      sizes === null ? [] : [[name, ...[sizes.min, sizes.mean, sizes.max].map(formatBytes)]],
    ),
  })
}

function histogramTable(name: string, { count, histogram }: SizeStats, width: number): string {
  const most = Math.max(...histogram.map((bucket) => bucket.count))
  return renderTable({
    width,
    head: ['up to', name, '', 'share'],
    align: ['right', 'right', 'left', 'right'],
    rows: histogram.map((bucket) => [
      formatBytes(bucket.upTo),
      formatCount(bucket.count),
      bar(bucket.count, most, BAR).padEnd(BAR),
      `${((bucket.count / count) * 100).toFixed(1)} %`,
    ]),
  })
}
