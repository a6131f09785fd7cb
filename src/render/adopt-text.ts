/**
 * Renders the result of the `adopt` command, which copies partition directories into a log
 * directory that a broker can start on.
 */
import {
  hasPolicy,
  type PreviousRetention,
} from '../kafka/internal-topics/placement/destination-configs.ts'
import { namesText } from '../kafka/internal-topics/placement/notes.ts'
import { formatCount, plural } from './format.ts'
import { retentionOffText } from './retention-text.ts'
import { renderTable, textWidth } from './table.ts'
import { wrap } from './wrap.ts'

/** The fields of the result of `adopt` that the text uses. */
export interface AdoptionSummary {
  readonly root: string
  readonly node?: {
    readonly nodeId: number
    readonly clusterId: string
    readonly releaseVersion: string
  }
  readonly topics: readonly {
    readonly topic: string
    readonly topicId: string
    readonly config: Readonly<Record<string, string>>
    readonly retention: PreviousRetention
    readonly hadUnknownConfig: boolean
  }[]
  readonly partitions: readonly {
    readonly partition: string
    readonly logStartOffset: bigint
    readonly logEndOffset: bigint
    readonly recordsRemoved: number
    readonly lost: readonly string[]
  }[]
}

/**
 * Returns a table of the adopted partitions, followed by notes on what the user still has to do.
 */
export function adoptionText({ node, topics, partitions }: AdoptionSummary, width: number): string {
  const ids = new Map(topics.map(({ topic, topicId }) => [topic, topicId]))
  const table = renderTable({
    head: ['partition', 'log start', 'log end', 'topic id'],
    align: ['left', 'right', 'right', 'left'],
    rows: partitions.map(({ partition, logStartOffset, logEndOffset }) => [
      partition,
      formatCount(logStartOffset),
      formatCount(logEndOffset),
      ids.get(partition.slice(0, partition.lastIndexOf('-'))) ?? '',
    ]),
    width,
  })
  const withUnknownConfigs = topics.filter(({ hadUnknownConfig }) => hadUnknownConfig)
  const compacted = withUnknownConfigs.filter(({ config }) => hasPolicy(config, 'compact'))
  const compaction =
    compacted.length === 0
      ? 'compaction is off'
      : `compaction is on only for ${namesText(compacted.map(({ topic }) => topic))}`
  const notes = [
    ...partitions.flatMap(({ partition, lost, recordsRemoved }) => [
      ...lost.map((what) => `Recovery truncated the copy of ${partition}: ${what}`),
      ...(recordsRemoved === 0
        ? []
        : [`The copy of ${partition} lacks ${plural(recordsRemoved, 'valid record')} after that.`]),
    ]),
    ...(withUnknownConfigs.length === 0
      ? []
      : [
          `The configs of ${plural(withUnknownConfigs.length, 'topic')} are unknown, and ${compaction}. Set the configs before clients depend on them. Users, quotas and ACLs were not copied either.`,
        ]),
    ...(node === undefined
      ? []
      : [
          `The log directory is for Kafka ${node.releaseVersion} or later, with node.id=${node.nodeId} and the cluster id ${node.clusterId}.`,
        ]),
  ]
  const lines = notes.map((note) => wrap(note, textWidth(width)))
  return [table, '', ...retentionLines(topics, textWidth(width)), ...lines].join('\n')
}

function retentionLines(topics: AdoptionSummary['topics'], width: number): string[] {
  const withRetentionOff = topics.filter(({ retention }) => Object.keys(retention).length > 0)
  const [first, second] = withRetentionOff
  if (first === undefined) return []
  const [subject, name] =
    second === undefined
      ? [first.topic, first.topic]
      : [plural(withRetentionOff.length, 'topic'), 'TOPIC']
  return [retentionOffText(subject, name, first.retention, width), '']
}
