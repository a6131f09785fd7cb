import { escapeLine } from '../../base/text/escape.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import type { ListedTopic } from '../../operations/summary/topics.ts'
import { formatBytes, formatCount, formatMinute, renderTable, textWidth } from '../table.ts'
import { wrap } from '../wrap.ts'
import { INCOMPLETE_NOTE, sumText } from './brokers.ts'

/**
 * A narrower table has no room for another column, and shows the replicated bytes below the bytes.
 */
const WIDE_COLUMNS = 100

/** A row for each topic, its settings below the table, and how many of Kafka's own are not there. */
export function topicsText(
  topics: readonly ListedTopic[],
  options: { readonly leftOut?: number; readonly width?: number; readonly color?: boolean } = {},
): string {
  const { leftOut = 0 } = options
  const hidden =
    leftOut === 0 ? [] : [`Kafka's own topics (${leftOut}) are left out: --internal lists them.`]
  if (topics.length === 0) return `${['No topics.', ...hidden].join('\n')}\n`
  const isCounted = topics.some(({ records }) => records !== null)
  const sums = topics.filter(({ replicatedBytes }) => replicatedBytes !== null)
  const isIncomplete = sums.some((each) => !each.isReplicatedBytesComplete)
  const hasSums = isIncomplete || sums.some((each) => each.replicatedBytes !== each.bytes)
  const isWide = (options.width ?? 0) >= WIDE_COLUMNS
  const below = (first: string, sum: string): string =>
    hasSums && !isWide ? `${first}\n${sum}` : first
  const last = (sum: string): string => (hasSums && isWide ? sum : '')
  const sumOf = (topic: ListedTopic): string =>
    sumText(topic.replicatedBytes, topic.isReplicatedBytesComplete)
  const table = renderTable({
    head: [
      'topic',
      'partitions',
      'records',
      below('bytes', 'replicated'),
      'segments',
      'epoch',
      'first and last',
      last('replicated'),
    ],
    align: ['left', 'right', 'right', 'right', 'right', 'right', 'left', 'right'],
    rows: topics.map((topic) => [
      topic.topic,
      partitionsText(topic),
      recordsText(topic),
      below(topic.bytes === null ? '' : formatBytes(topic.bytes), sumOf(topic)),
      topic.segments === null ? '' : formatCount(topic.segments),
      topic.leaderEpoch < 0 ? '' : String(topic.leaderEpoch),
      [topic.firstTimestamp, topic.lastTimestamp].map(formatMinute).join('\n').trimEnd(),
      last(sumOf(topic)),
    ]),
    ...options,
  })
  const settings = topics.flatMap(({ topic, settings: own }) =>
    Object.entries(own ?? {}).map(([name, value]) => [topic, `${name}=${value}`]),
  )
  const parts = [table]
  if (settings.length > 0) {
    parts.push(
      renderTable({ head: ['topic', 'configs'], rows: settings, omitsRepeats: true, ...options }),
    )
  }
  const unknown = unknownConfigsText(topics)
  if (unknown !== undefined) parts.push(wrap(unknown, textWidth(options.width)))
  const hasRemote = topics.some(({ remoteOffsets = 0n }) => remoteOffsets > 0n)
  const notes = [
    ...hidden,
    ...(hasSums ? [REPLICATED_NOTE] : []),
    ...(isIncomplete ? [INCOMPLETE_NOTE] : []),
    ...(isCounted ? [] : ['Records were not counted.']),
    ...(topics.some((each) => each.recordsAreEstimated)
      ? [wrap(ESTIMATE_NOTE, textWidth(options.width))]
      : []),
    ...(hasRemote ? [wrap(REMOTE_NOTE, textWidth(options.width))] : []),
  ]
  if (notes.length > 0) parts.push(notes.join('\n'))
  return `${parts.join('\n\n')}\n`
}

function unknownConfigsText(topics: readonly ListedTopic[]): string | undefined {
  const unknown = topics.filter(({ settings }) => settings === null)
  if (unknown.length === 0) return undefined
  const which =
    unknown.length === topics.length
      ? ''
      : ` of ${escapeLine(namesText(unknown.map(({ topic }) => topic)))}`
  // Only a running cluster leaves out the segments.
  const reason = unknown.every(({ segments }) => segments === null)
    ? 'the user is not authorized to describe them, or the cluster does not tell them'
    : 'there is no metadata log that can be read'
  return `The configs${which} are not known, because ${reason}.`
}

const REPLICATED_NOTE = '"replicated" is the size of a topic with all its replicas.'

const REMOTE_NOTE =
  '"remote" counts the offsets that are only in remote storage. All other figures are those of the local segments.'

const ESTIMATE_NOTE =
  '"~" marks a number of offsets instead of records. Transaction markers and compaction leave fewer records than that.'

function recordsText({ records, recordsAreEstimated, remoteOffsets = 0n }: ListedTopic): string {
  const local = records === null ? [] : [`${recordsAreEstimated ? '~' : ''}${formatCount(records)}`]
  if (remoteOffsets === 0n) return local.join('')
  return [...local.map((count) => `${count} local`), `${formatCount(remoteOffsets)} remote`].join(
    '\n',
  )
}

/** `3`, or `3 of 12` where the rest is elsewhere. */
function partitionsText({ partitions, partitionsOfCluster: all }: ListedTopic): string {
  return all === null || all === partitions ? String(partitions) : `${partitions} of ${all}`
}
