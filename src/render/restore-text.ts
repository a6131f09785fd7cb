/**
 * Renders the plan and the result of a `restore` into a running cluster. A restore may turn a
 * topic's retention off, so that old records are not deleted at once, and the result then says how
 * to turn it on again.
 */
import { namesText } from '../kafka/internal-topics/placement/notes.ts'
import type {
  ClusterRestore,
  RestoreDamage,
  RestoredOffset,
  RestoredTopic,
} from '../operations/restore/result.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { formatCount, formatTime, plural } from './format.ts'
import { configsCommand, placeholderFlags } from './retention-text.ts'
import { renderTable, textWidth } from './table.ts'
import { wrap } from './wrap.ts'

interface Layout {
  readonly width: number
  readonly color: boolean
}

/** The topics and groups that a restore into a cluster is going to write. */
export function restorePlanText(
  { topics, offsets, schemas, mirror }: ClusterRestore,
  layout: Layout,
): string {
  const topicTable = renderTable({
    head: ['topic', 'state', 'partitions', 'replicas', 'records', 'to send'],
    align: ['left', 'left', 'right', 'right', 'right', 'right'],
    rows: topics.map((each) => [
      each.topic === each.sourceTopic ? each.topic : `${each.sourceTopic} as ${each.topic}`,
      each.existed ? 'exists' : 'new',
      each.partitions.length === each.partitionCount
        ? String(each.partitionCount)
        : `${each.partitions.length} of ${each.partitionCount}`,
      String(each.replicationFactor ?? 'default'),
      formatCount(sumOf([each], 'records')),
      formatCount(recordsToSend([each])),
    ]),
    ...layout,
  })
  const configs = [...Map.groupBy(topics, ({ config }) => pairsOf(config).join(', '))]
    .filter(([text]) => text !== '')
    .map(([text, own]) =>
      wrap(`${own.map(({ topic }) => topic).join(', ')}: ${text}`, textWidth(layout.width)),
    )
  const groupTable = renderTable({
    head: ['group', 'offsets', 'plan'],
    align: ['left', 'right', 'left'],
    rows: Array.from(
      Map.groupBy(offsets, ({ groupId }) => groupId),
      ([groupId, own]) => [groupId, String(own.length), groupPlanText(own)],
    ),
    ...layout,
  })
  // The oldest time counts. A topic that the cluster has deleted was last complete before the
  // mirror's last run.
  const times = mirror?.topics.map((each) => each.lastCompleteTimestamp ?? -1) ?? []
  const [oldest = -1] = times.sort((a, b) => a - b)
  const age =
    oldest < 0 ? '' : `The backup was last complete at ${formatTime(BigInt(Math.floor(oldest)))}.`
  const parts = [age, topicTable, configs.join('\n'), offsets.length > 0 ? groupTable : '']
  if (schemas !== undefined) {
    const imports = formatCount(schemas.versions - schemas.versionsBefore)
    parts.push(
      `${plural(schemas.versions, 'schema version')}: ${imports} to import, ${formatCount(schemas.deletions)} to delete softly; ${plural(schemas.configs, 'config')} to set`,
    )
  }
  return `${parts.filter((part) => part !== '').join('\n\n')}\n\n`
}

function groupPlanText(offsets: readonly RestoredOffset[]): string {
  if (offsets.some(({ outcome }) => outcome === 'has-members')) return 'left alone: it has members'
  // The outcome `kept` means that the group was already at or beyond the restored offset, and stays
  // there.
  const ahead = offsets.filter(
    ({ offset, offsetBefore, outcome }) => outcome === 'kept' && offsetBefore !== offset,
  ).length
  const moves = offsets.some(({ outcome }) => outcome === 'committed')
  if (ahead > 0) return `${moves ? 'commit, but ' : ''}stays ahead in ${plural(ahead, 'partition')}`
  return moves ? 'commit' : 'there already'
}

/**
 * Returns the summary of a finished restore, with advice about the topics whose retention is off.
 *
 * @param connection the arguments with which Kafka's tools connect to the cluster
 */
export function restoredText(
  { topics, offsets, schemas, compared }: ClusterRestore,
  connection: readonly string[],
  { width }: Layout,
): string {
  const groups = new Set(
    offsets.filter(({ outcome }) => outcome === 'committed').map(({ groupId }) => groupId),
  )
  const before = sumOf(topics, 'recordsBefore')
  const sentences = [
    `Restored ${plural(recordsToSend(topics), 'record')}, and the offsets of ${plural(groups.size, 'group')}.`,
    ...(before > 0 ? [`The cluster had ${plural(before, 'record')} already.`] : []),
    ...(compared ? ['The records in the cluster equal those of the source.'] : []),
    ...(schemas === undefined
      ? []
      : [`Imported ${plural(schemas.versions - schemas.versionsBefore, 'schema version')}.`]),
  ]
  const advised = topics.filter((each) => retentionFlags(each) !== '')
  // The topics fall into up to three groups: their retention would delete restored records (true),
  // would not (0), or that is unknown (null).
  const adviceGroups = [
    ...Map.groupBy(advised, ({ expiringRecords: count }) => count && count > 0).values(),
  ]
  // These topics have retention off, but no previous limits are known from which a command could be
  // made.
  const withUnknownRetention = topics.filter(
    (each) =>
      !each.hasSourceConfigs && each.config['retention.ms'] === '-1' && retentionFlags(each) === '',
  )
  const warning = `Retention is off for ${namesText(withUnknownRetention.map(({ topic }) => topic))}, whose configs in the source are unknown. Check cleanup.policy before you set a limit.`
  return [
    wrap(sentences.join(' '), width),
    ...(withUnknownRetention.length > 0 ? ['', wrap(warning, width)] : []),
    ...adviceGroups.flatMap((own) => ['', ...retentionLines(own, connection, width)]),
  ].join('\n')
}

/**
 * Returns the advice on turning retention on again.
 *
 * @param topics topics in the same situation: their retention would delete restored records, or
 * would not, or it is unknown
 */
function retentionLines(
  topics: readonly RestoredTopic[],
  connection: readonly string[],
  width: number,
): string[] {
  const namesOf = (own: readonly RestoredTopic[]): string[] => own.map(({ topic }) => topic)
  // The previous limits are proposed only if they are known to delete nothing. Otherwise the user
  // fills in placeholders.
  const flagsOf = (topic: RestoredTopic): string =>
    topic.expiringRecords === 0 ? retentionFlags(topic) : placeholderFlags(topic.retention)
  const commands = Array.from(Map.groupBy(topics, flagsOf), ([flags, own]) =>
    configsCommand(connection, namesOf(own), flags, width),
  )
  return [
    wrap(`Retention is off for ${namesText(namesOf(topics))}. ${expiryText(topics)}`, width),
    'To turn it on:',
    ...commands,
  ]
}

function expiryText(topics: readonly RestoredTopic[]): string {
  if (topics[0]?.expiringRecords === null)
    return 'The cluster does not tell its default, which may delete restored records at once.'
  const count = topics.reduce((sum, { expiringRecords }) => sum + (expiringRecords ?? 0), 0)
  if (count === 0) return 'Turning it on would delete none of the restored records now.'
  const all = sumOf(topics, 'records')
  const share = count === all ? 'all' : `up to ${formatCount(count)} of the`
  const limits = topics.flatMap(({ retention }) => pairsOf(retention))
  const named = topics.length === 1 && limits.length > 0 ? ` (${limits.join(', ')})` : ''
  return `The former limits${named} would delete ${share} ${plural(all, 'restored record')} at once, so choose higher ones.`
}

/**
 * Returns the flags of `kafka-configs.sh` that give a topic its previous retention again, or an
 * empty string if there are none.
 */
function retentionFlags({ retention, hasSourceConfigs }: RestoredTopic): string {
  const added = pairsOf(retention)
  // Null stands for the brokers' default. Returning to it is proposed only if the source's configs
  // are known, because it might otherwise delete records that the topic used to keep.
  const deleted = Object.keys(retention).filter(
    (name) => hasSourceConfigs && retention[name] === null,
  )
  return [
    ...(added.length > 0 ? ['--add-config', shellQuoted(added.join())] : []),
    ...(deleted.length > 0 ? ['--delete-config', shellQuoted(deleted.join())] : []),
  ].join(' ')
}

export function damageText({ partition, firstOffset, lastOffset, message }: RestoreDamage): string {
  if (firstOffset === null) return `${partition} is damaged: ${message}`
  if (lastOffset === null)
    return `${partition} lacks the records from offset ${firstOffset} on: ${message}`
  const offsets =
    firstOffset === lastOffset ? `offset ${firstOffset}` : `offsets ${firstOffset} to ${lastOffset}`
  return `${partition} lacks ${offsets}: ${message}`
}

/**
 * Returns the configs as sorted `name=value` pairs, without those that are null for the brokers'
 * default.
 */
function pairsOf(configs: RestoredTopic['retention']): string[] {
  return Object.entries(configs)
    .flatMap(([name, value]) => (value === null ? [] : `${name}=${value}`))
    .sort()
}

function sumOf(topics: readonly RestoredTopic[], field: 'records' | 'recordsBefore'): number {
  return topics.flatMap(({ partitions }) => partitions).reduce((sum, each) => sum + each[field], 0)
}

/** Returns the number of the source's records that the cluster did not have before this run. */
function recordsToSend(topics: readonly RestoredTopic[]): number {
  return sumOf(topics, 'records') - sumOf(topics, 'recordsBefore')
}
