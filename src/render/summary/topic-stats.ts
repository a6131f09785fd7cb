import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { UncountedLog } from '../../operations/stats/uncounted-logs.ts'
import { escapeLine } from '../../base/text/escape.ts'
import type { TopicStats } from '../../operations/stats/by-topic.ts'
import { formatBytes, formatCount, renderTable } from '../table.ts'

/**
 * The terminal width below which the headings are shortened, to leave more room for the names of
 * topics.
 */
const WIDE_COLUMNS = 100

/** Renders the result of the `stats` command for several topics, with one row for each. */
export function topicStatsText(
  topics: readonly TopicStats[],
  options: { readonly width: number },
): string {
  const [partitions, batch] =
    options.width < WIDE_COLUMNS ? ['parts', 'batch'] : ['partitions', 'mean batch']
  return renderTable({
    ...options,
    head: ['topic', partitions, 'records', 'bytes', 'codecs', 'ratio', batch, 'headers'],
    align: ['left', 'right', 'right', 'right', 'left', 'right', 'right', 'right'],
    rows: topics.map(({ ratio, meanBatchBytes, headerShare, ...each }) => [
      escapeLine(each.topic),
      formatCount(each.partitions),
      formatCount(each.records),
      formatBytes(each.bytes),
      each.codecs.join(', ') || '-',
      ratio === null ? '-' : `${ratio.toFixed(1)}x`,
      meanBatchBytes === null ? '-' : formatBytes(meanBatchBytes),
      headerShare === null ? '-' : `${(100 * headerShare).toFixed(1)} %`,
    ]),
  })
}

const UNCOUNTED_DIR_KINDS: Readonly<Record<UncountedLog['suffix'], string>> = {
  '-stray': 'stray',
  '-future': 'future',
  '-delete': 'deleted',
}

/**
 * Returns a note for each kind of directory that uses disk space but is in no row: `-stray`,
 * `-future` and `-delete`.
 */
export function uncountedDirNotes(logs: readonly UncountedLog[]): string[] {
  return Array.from(
    Map.groupBy(logs, ({ suffix }) => suffix),
    ([suffix, all]) => {
      const total = formatBytes(all.reduce((sum, { bytes }) => sum + bytes, 0))
      const names = all.map(({ path, bytes }) =>
        all.length === 1 ? path : `${path} (${formatBytes(bytes)})`,
      )
      return `no row counts the ${total} in ${UNCOUNTED_DIR_KINDS[suffix]} partitions: ${namesText(names)}`
    },
  )
}
