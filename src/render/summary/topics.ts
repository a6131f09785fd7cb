import { escapeLine } from '../../base/text/escape.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { ListedTopic } from '../../operations/summary/topics.ts'
import { renderTable, textWidth } from '../table.ts'
import { wrap } from '../wrap.ts'
import { INCOMPLETE_NOTE } from './brokers.ts'
import { topicTable } from './topic-table.ts'

/**
 * Renders the result of the `topics` command: a row for each topic, the topics' configs below the
 * table, and the number of internal topics that were left out.
 */
export function topicsText(
  topics: readonly ListedTopic[],
  options: { readonly leftOut?: number; readonly width?: number; readonly color?: boolean } = {},
): string {
  const { leftOut = 0, width = 80, color = false } = options
  const hidden =
    leftOut === 0 ? [] : [`Kafka's own topics (${leftOut}) are left out: --internal lists them.`]
  if (topics.length === 0) return `${['No topics.', ...hidden].join('\n')}\n`
  const isCounted = topics.some(({ records }) => records !== null)
  const sums = topics.filter(({ replicatedBytes }) => replicatedBytes !== null)
  const isIncomplete = sums.some((each) => !each.isReplicatedBytesComplete)
  // The size with all replicas is shown only if it is incomplete for some topic, or differs from
  // that topic's `bytes`.
  const hasSums = isIncomplete || sums.some((each) => each.replicatedBytes !== each.bytes)
  const table = topicTable(topics, { hasSums, width, color })
  const settings = topics.flatMap(({ topic, settings: own }) =>
    Object.entries(own ?? {}).map(([name, value]) => [topic, `${name}=${value}`]),
  )
  const parts = [table.text]
  if (settings.length > 0) {
    parts.push(
      renderTable({ head: ['topic', 'configs'], rows: settings, omitsRepeats: true, ...options }),
    )
  }
  const unknown = unknownConfigsText(topics)
  if (unknown !== undefined) parts.push(wrap(unknown, textWidth(width)))
  const hasRemote = topics.some(({ remoteOffsets = 0n }) => remoteOffsets > 0n)
  const notes = [
    ...hidden,
    ...(table.leftOut.length === 0 ? [] : [wrap(noRoomNote(table.leftOut), textWidth(width))]),
    ...(hasSums ? [REPLICATED_NOTE] : []),
    ...(isIncomplete ? [INCOMPLETE_NOTE] : []),
    ...(isCounted ? [] : ['Records were not counted.']),
    ...(topics.some((each) => each.recordsAreEstimated)
      ? [wrap(ESTIMATE_NOTE, textWidth(width))]
      : []),
    ...(hasRemote ? [wrap(REMOTE_NOTE, textWidth(width))] : []),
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
  // The number of segments is unknown only for a running cluster.
  const reason = unknown.every(({ segments }) => segments === null)
    ? 'the user is not authorized to describe them, or the cluster does not tell them'
    : 'there is no metadata log that can be read'
  return `The configs${which} are not known, because ${reason}.`
}

function noRoomNote(titles: readonly string[]): string {
  return `There is no room for ${namesText(titles.map((title) => `"${title}"`))}: a wider terminal, a pipe or --json shows all.`
}

const REPLICATED_NOTE = '"replicated" is the size of a topic with all its replicas.'

const REMOTE_NOTE =
  '"remote" counts the offsets that are only in remote storage. All other figures are those of the local segments.'

const ESTIMATE_NOTE =
  '"~" marks a number of offsets instead of records. Transaction markers and compaction leave fewer records than that.'
