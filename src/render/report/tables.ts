/** Renders the tables of topics and consumer groups in the HTML page of the `report` command. */
import type { Report, TopicRow } from '../../operations/report/run.ts'
import type { GroupSummary } from '../../operations/groups/list-groups.ts'
import { formatBytes, formatCount, formatMinute, formatTime, plural } from '../format.ts'
import { BEYOND_END, PROBLEMS } from '../summary/groups.ts'
import { steps } from './charts.ts'
import { type HtmlContent, type Html, markup } from './html.ts'

const MAX_TOPICS = 500
const MAX_GROUPS = 200
const MAX_OFFSETS = 100

interface Column {
  readonly title: string
  readonly isNumber?: boolean
}

/**
 * Returns a table that scrolls sideways if the screen is too narrow, and can be scrolled with the
 * keyboard.
 */
export function table(options: {
  readonly label: string
  readonly columns: readonly Column[]
  readonly rows: readonly (readonly HtmlContent[])[]
  /** The number of rows that were left out. */
  readonly more?: number
}): Html {
  const { label, columns, rows, more = 0 } = options
  const classOf = (i: number): Html | undefined =>
    columns[i]?.isNumber === true ? markup` class="n"` : undefined
  const head = columns.map(({ title }, i) => markup`<th scope="col"${classOf(i)}>${title}</th>`)
  const body = rows.map(([first, ...others]) => {
    const cells = others.map((cell, i) => markup`<td${classOf(i + 1)}>${cell}</td>`)
    return markup`<tr><th scope="row"${classOf(0)}>${first}</th>${cells}</tr>\n`
  })
  const rest = more > 0 ? markup`<p class="more">… and ${formatCount(more)} more.</p>` : undefined
  return markup`<div class="scroll" tabindex="0" role="region" aria-label="${label}"><table><thead><tr>${head}</tr></thead><tbody>
${body}</tbody></table></div>${rest}
`
}

/** Returns a cell with a text and a bar whose length is `value` as a share of `most`. */
function barCell(text: string, value: number, most: number): Html {
  const width = most > 0 && value > 0 ? Math.max(1, Math.round((value / most) * 100)) : 0
  return markup`${text}<svg class="cell" width="100%" height="4" aria-hidden="true"><rect class="bar" x="${100 - width}%" width="${width}%" height="4"/></svg>`
}

export function topicsSection({ topics, verified }: Report): Html | undefined {
  if (topics === undefined) return undefined
  const listed = topics.slice(0, MAX_TOPICS)
  const most = Math.max(0, ...listed.map(({ bytes }) => bytes))
  const rows = listed.map((topic) => {
    const { rate, partitionsOfCluster: all, partitions } = topic
    return [
      topic.topic,
      all === null || all === partitions ? partitions : `${partitions} of ${all}`,
      topic.records === null ? '' : formatCount(topic.records),
      barCell(formatBytes(topic.bytes), topic.bytes, most),
      formatMinute(topic.firstTimestamp),
      formatMinute(topic.lastTimestamp),
      rate === null || rate.records.length < 2
        ? ''
        : markup`<svg class="spark" width="120" height="22" aria-hidden="true">${steps(rate.records, { y: 0, height: 22, kind: 'density' })}</svg>`,
    ]
  })
  const columns = [
    { title: 'Topic' },
    { title: 'Partitions', isNumber: true },
    { title: 'Records', isNumber: true },
    { title: 'Size', isNumber: true },
    { title: 'First' },
    { title: 'Last' },
    { title: 'From first to last' },
  ]
  const total = topics.reduce((sum, { records }) => sum + (records ?? 0n), 0n)
  const difference =
    total === BigInt(verified.records)
      ? undefined
      : markup`<p class="more">The topics have ${formatCount(total)} records by the batch headers from each log start offset on, whatever their checksums. The ${formatCount(verified.records)} valid records above are those of all intact batches.</p>`
  return markup`<section id="topics"><h2>Topics</h2>
${table({ label: 'Topics', columns, rows, more: topics.length - listed.length })}${difference}${settingsTable(listed)}</section>
`
}

function settingsTable(topics: readonly TopicRow[]): Html | undefined {
  const rows = topics.flatMap(({ topic, settings }) => {
    const own = Object.entries(settings ?? {})
    if (own.length === 0) return []
    return [[topic, own.map(([name, value]) => markup`<code>${name}=${value}</code><br>`)]]
  })
  if (rows.length === 0) return undefined
  const columns = [{ title: 'Topic' }, { title: 'Settings' }]
  return markup`<details><summary>Configs that differ from Kafka's defaults <span class="soft">${plural(rows.length, 'topic')}</span></summary>${table({ label: 'Configs', columns, rows })}</details>`
}

export function groupsSection({ groups: found }: Report): Html | undefined {
  if (found === undefined) return undefined
  const { groups, unreadable } = found
  if (groups.length === 0) {
    return markup`<section id="groups"><h2>Groups</h2><p>No group has committed an offset here.</p></section>\n`
  }
  const lagOf = ({ lag }: GroupSummary): number => Number(lag ?? 0n)
  const listed = [...groups].sort((a, b) => lagOf(b) - lagOf(a)).slice(0, MAX_GROUPS)
  const most = Math.max(0, ...listed.map(lagOf))
  const rows = listed.map((group) => [
    group.groupId,
    group.type,
    group.state,
    group.members.length,
    group.offsets.length,
    group.lag === null ? '' : barCell(formatCount(group.lag), lagOf(group), most),
  ])
  const columns = [
    { title: 'Group' },
    { title: 'Type' },
    { title: 'State' },
    { title: 'Members', isNumber: true },
    { title: 'Offsets', isNumber: true },
    { title: 'Lag', isNumber: true },
  ]
  const newer =
    unreadable === 0
      ? undefined
      : markup`<p>${plural(unreadable, 'record of __consumer_offsets is', 'records of __consumer_offsets are')} of a newer Kafka, or not valid.</p>`
  return markup`<section id="groups"><h2>Groups</h2>
<p>The lag is the number of offsets between a committed offset and the high watermark of the log here.</p>
${table({ label: 'Groups', columns, rows, more: groups.length - listed.length })}${newer}${listed.map(groupDetails)}</section>
`
}

function groupDetails({ groupId, offsets, members }: GroupSummary): Html {
  const listed = offsets.slice(0, MAX_OFFSETS)
  const most = Math.max(0, ...listed.map(({ lag }) => Number(lag ?? 0n)))
  const rows = listed.map((each) => [
    `${each.topic}-${each.partition}`,
    each.offset,
    each.logEndOffset ?? '',
    each.lag === null ? '' : barCell(formatCount(each.lag), Number(each.lag), most),
    formatTime(each.commitTimestamp),
    each.isBeyondLogEnd === true ? BEYOND_END : each.problem === null ? '' : PROBLEMS[each.problem],
  ])
  const columns = [
    { title: 'Partition' },
    { title: 'Committed', isNumber: true },
    { title: 'High watermark', isNumber: true },
    { title: 'Lag', isNumber: true },
    { title: 'Committed at' },
    { title: 'Note' },
  ]
  const clients = members
    .slice(0, MAX_OFFSETS)
    .map((member) => [
      member.groupInstanceId ?? member.memberId,
      member.clientId,
      member.clientHost,
      member.partitions.length,
    ])
  const memberColumns = [
    { title: 'Member' },
    { title: 'Client' },
    { title: 'Host' },
    { title: 'Partitions', isNumber: true },
  ]
  return markup`<details><summary>${groupId}</summary>
${table({ label: `Offsets of ${groupId}`, columns, rows, more: offsets.length - listed.length })}${
    clients.length === 0
      ? undefined
      : table({
          label: `Members of ${groupId}`,
          columns: memberColumns,
          rows: clients,
          more: members.length - clients.length,
        })
  }</details>
`
}
