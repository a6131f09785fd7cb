/**
 * Lays out the table of the `topics` command, with at most two lines for each topic. If the figures
 * do not fit beside the names, the narrow layout puts each name above its figures. Only a name that
 * is wider than the table takes more lines.
 */
import { escapeLine } from '../../base/text/escape.ts'
import type { ListedTopic } from '../../operations/summary/topics.ts'
import { paint } from '../color.ts'
import {
  type Align,
  cellLines,
  formatBytes,
  formatCount,
  formatMinute,
  GAP,
  largestOf,
  renderTable,
  widthOf,
} from '../table.ts'
import { sumText } from './brokers.ts'

/**
 * The width below which the replicated bytes are shown under the bytes, and not in a column of
 * their own.
 */
const WIDE_COLUMNS = 100
/** The lines of the head of a narrow table: two of titles, and the rule. */
const HEAD_LINES = 3

interface Column {
  readonly title: string
  readonly align: Align
  readonly cells: readonly string[]
}

/** The columns of a table whose names stand above the figures. */
interface NarrowLayout {
  /** The columns that use only the second line of a row, and leave the first to the name. */
  readonly below: readonly Column[]
  /** The columns to the right of those, which use both lines. */
  readonly beside: readonly Column[]
  /** The titles of the columns for which there is no room. */
  readonly leftOut: readonly string[]
}

interface TopicTableOptions {
  /** Whether the replicated bytes are shown. */
  readonly hasSums: boolean
  readonly width: number
  readonly color: boolean
}

interface TopicTable extends Pick<NarrowLayout, 'leftOut'> {
  readonly text: string
}

export function topicTable(topics: readonly ListedTopic[], options: TopicTableOptions): TopicTable {
  const { hasSums, width, color } = options
  const all = columnsOf(topics, hasSums)
  const isStacked = hasSums && width < WIDE_COLUMNS
  const columns = [
    all.topic,
    all.partitions,
    all.localAndRemote,
    // A running cluster does not report its segments, and may not report its sizes.
    ...[isStacked ? stacked(all.bytes, all.replicated) : all.bytes, all.segments, all.epoch].filter(
      hasAnyText,
    ),
    { ...stacked(all.first, all.last), title: 'first and last' },
    ...(hasSums && !isStacked ? [all.replicated] : []),
  ]
  // The table is tried with all these columns, and then without the empty ones.
  const fitting = [columns, columns.filter(hasAnyText)].find(
    (each) => spanOf(each) - GAP.length <= width,
  )
  if (fitting === undefined) return narrowTable(all, options)
  return { text: drawn(fitting, width, color), leftOut: [] }
}

function narrowTable(all: Columns, { width, color }: TopicTableOptions): TopicTable {
  const names = all.topic.cells.map((name) => cellLines(escapeLine(name), width))
  const nameSpan = largestOf(names.map((lines) => widthOf(lines.at(-1) ?? ''))) + GAP.length
  const indentOf = ({ below, beside }: NarrowLayout): number =>
    beside.length === 0 ? 0 : Math.max(0, nameSpan - spanOf(below))
  const widthOfLayout = (each: NarrowLayout): number =>
    indentOf(each) + spanOf([...each.below, ...each.beside]) - GAP.length
  // Choose the first layout that fits, or else the last.
  const layout = narrowLayoutsOf(all).reduce((best, next) =>
    widthOfLayout(best) <= width ? best : next,
  )
  const indent = ' '.repeat(indentOf(layout))
  const lower = layout.below.map((column) => stacked({ ...column, title: '', cells: [] }, column))
  const lines = drawn([...lower, ...layout.beside], widthOfLayout(layout), color)
    .split('\n')
    .map((line) => indent + line)
  // The first line of the head and of each row begins with enough blanks for its name.
  const label = (at: number, text: string, above: readonly string[] = []): void => {
    lines[at] = [...above, text + (lines[at] ?? '').slice(widthOf(text))].join('\n').trimEnd()
  }
  label(0, paint('bold', all.topic.title, color))
  for (const [row, name] of names.entries())
    label(HEAD_LINES + 2 * row, name.at(-1) ?? '', name.slice(0, -1))
  return { text: lines.join('\n'), leftOut: layout.leftOut }
}

/**
 * Returns the narrow layouts, from the one that shows everything to the one that needs the least
 * room.
 */
function narrowLayoutsOf(all: Columns): readonly NarrowLayout[] {
  const { partitions, records, remote, bytes, replicated, segments, epoch, first, last } = all
  const layoutOf = (
    below: readonly Column[],
    pairs: readonly (readonly [Column, Column])[] = [],
    without: readonly Column[] = [],
  ): NarrowLayout => ({
    below: [partitions, records, remote, ...below].filter(
      (it) => hasAnyText(it) && !without.includes(it),
    ),
    beside: pairs.filter((pair) => pair.some(hasAnyText)).map((pair) => stacked(...pair)),
    leftOut: without.filter(hasAnyText).map(({ title }) => title),
  })
  const figures = [bytes, replicated, segments, epoch]
  const [firstDay, lastDay] = [withoutClock(first), withoutClock(last)]
  const dispensable = [epoch, segments, firstDay, lastDay]
  return [
    layoutOf(figures, [[first, last]]),
    ...(hasAnyText(replicated)
      ? [
          layoutOf(
            [segments, epoch],
            [
              [bytes, replicated],
              [first, last],
            ],
          ),
        ]
      : []),
    layoutOf([...figures, first, last]),
    // The last layouts show dates without times, and leave out more and more of the dispensable
    // columns.
    ...[0, 1, 2, 3, 4].map((count) =>
      layoutOf([...figures, firstDay, lastDay], [], dispensable.slice(0, count)),
    ),
  ]
}

type ColumnName =
  | 'topic'
  | 'partitions'
  | 'records'
  | 'remote'
  | 'localAndRemote'
  | 'bytes'
  | 'replicated'
  | 'segments'
  | 'epoch'
  | 'first'
  | 'last'

type Columns = Readonly<Record<ColumnName, Column>>

function columnsOf(topics: readonly ListedTopic[], hasSums: boolean): Columns {
  const column = (
    title: string,
    cellOf: (topic: ListedTopic) => string,
    align: Align = 'right',
  ): Column => ({ title, align, cells: topics.map(cellOf) })
  return {
    topic: column('topic', ({ topic }) => topic, 'left'),
    partitions: column('partitions', partitionsText),
    records: column('records', recordsText),
    remote: column('remote', remoteText),
    localAndRemote: column('records', localAndRemoteText),
    bytes: column('bytes', ({ bytes }) => (bytes === null ? '' : formatBytes(bytes))),
    replicated: column('replicated', (each) =>
      hasSums ? sumText(each.replicatedBytes, each.isReplicatedBytesComplete) : '',
    ),
    segments: column('segments', ({ segments }) =>
      segments === null ? '' : formatCount(segments),
    ),
    epoch: column('epoch', ({ leaderEpoch }) => (leaderEpoch < 0 ? '' : String(leaderEpoch))),
    first: column('first', ({ firstTimestamp }) => formatMinute(firstTimestamp), 'left'),
    last: column('last', ({ lastTimestamp }) => formatMinute(lastTimestamp), 'left'),
  }
}

/** Returns `3`, or `3 of 12` if the topic's other partitions are on other brokers. */
function partitionsText({ partitions, partitionsOfCluster: all }: ListedTopic): string {
  return all === null || all === partitions ? String(partitions) : `${partitions} of ${all}`
}

function recordsText({ records, recordsAreEstimated }: ListedTopic): string {
  return records === null ? '' : `${recordsAreEstimated ? '~' : ''}${formatCount(records)}`
}

function remoteText({ remoteOffsets = 0n }: ListedTopic): string {
  return remoteOffsets === 0n ? '' : formatCount(remoteOffsets)
}

function localAndRemoteText(topic: ListedTopic): string {
  const [local, remote] = [recordsText(topic), remoteText(topic)]
  if (remote === '') return local
  return `${local === '' ? '' : `${local} local\n`}${remote} remote`
}

function withoutClock(column: Column): Column {
  return { ...column, cells: column.cells.map((text) => text.replace(/ \d\d:\d\d$/, '')) }
}

/** Merges two columns into one, with the cells of `upper` above those of `lower`. */
function stacked(upper: Column, lower: Column): Column {
  return {
    title: `${upper.title}\n${lower.title}`,
    align: lower.align,
    cells: lower.cells.map((text, row) => `${upper.cells[row] ?? ''}\n${text}`.trimEnd()),
  }
}

function hasAnyText({ cells }: Column): boolean {
  return cells.some((text) => text !== '')
}

/** The width of columns, with the gap after each. */
function spanOf(columns: readonly Column[]): number {
  return columns.reduce(
    (sum, { title, cells }) => sum + largestOf([title, ...cells].map(widthOf)) + GAP.length,
    0,
  )
}

function drawn(columns: readonly Column[], width: number, color: boolean): string {
  return renderTable({
    head: columns.map(({ title }) => title),
    align: columns.map(({ align }) => align),
    rows: (columns[0]?.cells ?? []).map((_, row) => columns.map(({ cells }) => cells[row] ?? '')),
    width,
    color,
  })
}
