import { levelName, METADATA_VERSION_FEATURE } from '../../internal-topics/metadata/releases.ts'
import type {
  ListenerSummary,
  MetadataSummary,
  PartitionSummary,
} from '../../operations/summary/metadata.ts'
import { renderTable } from '../table.ts'
import { wrap } from '../wrap.ts'

/** The cluster in a line, its nodes, and a row for each partition. */
export function metadataText(
  metadata: MetadataSummary,
  options: { readonly width?: number; readonly color?: boolean } = {},
): string {
  const { clusterId, endOffset, epoch, features, controllers, brokers, partitions } = metadata
  const level = features[METADATA_VERSION_FEATURE]
  const facts = [
    `Cluster ${clusterId ?? 'of unknown id'}`,
    ...(level === undefined ? [] : [`${METADATA_VERSION_FEATURE} ${levelName(level)}`]),
    ...(endOffset === null ? [] : [`metadata up to offset ${endOffset} in epoch ${epoch}`]),
  ]
  const nodes = [
    ...controllers.map(({ id, isLeader, listeners }) => {
      const state = isLeader === null ? '' : isLeader ? 'leader' : 'follower'
      return [String(id), 'controller', state, '', listenersText(listeners)]
    }),
    ...brokers.map(({ id, state, rack, listeners }) => {
      return [String(id), 'broker', state, rack ?? '', listenersText(listeners)]
    }),
  ]
  const nodeTable = renderTable({
    head: ['node', 'role', 'state', 'rack', 'listeners'],
    align: ['right'],
    rows: nodes,
    ...options,
  })
  const partitionTable = renderTable({
    head: ['topic', 'partition', 'leader', 'epoch', 'replicas', 'in sync', ''],
    align: ['left', 'right', 'right', 'right'],
    rows: partitions.map((partition, i) => [
      partitions[i - 1]?.topic === partition.topic ? '' : partition.topic,
      String(partition.partition),
      partition.leader === null ? 'none' : String(partition.leader),
      String(partition.leaderEpoch),
      partition.replicas.join(' '),
      partition.isr.join(' '),
      remarksOn(partition),
    ]),
    ...options,
  })
  const topics = partitions.length === 0 ? 'No topics.' : partitionTable
  return `${[wrap(facts.join(', '), options.width ?? 80), nodeTable, topics].join('\n\n')}\n`
}

function listenersText(listeners: readonly ListenerSummary[]): string {
  return listeners
    .map(({ name, host, port }) => `${name === null ? '' : `${name}://`}${host}:${port}`)
    .join('\n')
}

/** What a partition has only during changes and after failures. */
function remarksOn(partition: PartitionSummary): string {
  const lists: readonly (readonly [string, readonly number[]])[] = [
    ['adding', partition.addingReplicas],
    ['removing', partition.removingReplicas],
    ['eligible', partition.eligibleLeaderReplicas],
    ['last known leader', partition.lastKnownElr],
  ]
  return lists
    .filter(([, ids]) => ids.length > 0)
    .map(([what, ids]) => `${what} ${ids.join(' ')}`)
    .join(', ')
}
