import { basename, dirname } from 'node:path'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  levelName,
  METADATA_VERSION_FEATURE,
} from '../../kafka/internal-topics/metadata/releases.ts'
import type {
  ListenerSummary,
  MetadataSummary,
  PartitionSummary,
} from '../../operations/summary/metadata.ts'
import { renderTable, type TableInput, textWidth } from '../table.ts'
import { wrap } from '../wrap.ts'
import { escapeLine } from '../../base/text/escape.ts'
import type { AclSummary } from '../../operations/summary/acls.ts'
import type { BrokerConfigSummary } from '../../operations/summary/broker-configs.ts'

type Layout = Pick<TableInput, 'width' | 'color'>

/**
 * Renders the result of the `metadata` command: a line about the cluster, its nodes, and a row for
 * each partition. If ACLs or configs were requested, they replace the nodes and partitions.
 */
export function metadataText(metadata: MetadataSummary, options: Layout = {}): string {
  const { clusterId, endOffset, epoch, features, controllers, brokers, partitions } = metadata
  const level = features[METADATA_VERSION_FEATURE]
  const facts = [
    `Cluster ${clusterId ?? 'of unknown id'}`,
    ...(level === undefined ? [] : [`${METADATA_VERSION_FEATURE} ${levelName(level)}`]),
    ...(endOffset === null || endOffset < 0n
      ? []
      : [`metadata up to offset ${endOffset} in epoch ${epoch}`]),
  ]
  const title = wrap(facts.join(', '), textWidth(options.width))
  const { acls, configs } = metadata
  const lists = [acls && aclsText(acls, options), configs && configsText(configs, options)].filter(
    (each) => each !== undefined,
  )
  if (lists.length > 0) return `${[title, ...lists].join('\n\n')}\n`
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
    omitsRepeats: true,
    rows: partitions.map((partition) => [
      partition.topic,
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
  return `${[title, ...quorumParts(metadata, options), nodeTable, topics].join('\n\n')}\n`
}

function aclsText(acls: readonly AclSummary[], layout: Layout): string {
  if (acls.length === 0) return 'No ACLs.'
  return renderTable({
    head: ['principal', 'permission', 'operation', 'resource', 'pattern', 'host'],
    names: [0, 3],
    rows: acls.map((acl) =>
      [
        acl.principal,
        acl.permissionType,
        acl.operation,
        `${acl.resourceType} ${acl.resourceName}`,
        acl.patternType,
        acl.host,
      ].map(escapeLine),
    ),
    ...layout,
  })
}

function configsText(configs: readonly BrokerConfigSummary[], layout: Layout): string {
  if (configs.length === 0)
    return 'No broker has dynamic configs. Those of server.properties are not listed.'
  return renderTable({
    head: ['config', 'broker', 'value'],
    align: ['left', 'right'],
    rows: configs.map(({ name, broker, value, isSensitive }) =>
      [name, String(broker ?? 'all'), isSensitive ? '(hidden)' : (value ?? '')].map(escapeLine),
    ),
    ...layout,
  })
}

/**
 * Returns the tables of the quorum's voters and of the copies of the metadata log, the best first.
 * A cluster of one node needs neither.
 */
function quorumParts({ quorum, copies = [], brokers }: MetadataSummary, options: Layout): string[] {
  if (quorum === undefined) return []
  const { kind, voters } = quorum
  if (copies.length < 2 && new Set([...voters, ...brokers].map(({ id }) => id)).size < 2) return []
  const isDynamic = kind === 'dynamic'
  const voterTable = renderTable({
    head: ['voter', ...(isDynamic ? ['directory id'] : []), 'listeners'],
    align: ['right'],
    rows: voters.map(({ id, directoryId, listeners }) => [
      String(id),
      ...(isDynamic ? [directoryId ?? ''] : []),
      listenersText(listeners),
    ]),
    ...options,
  })
  const copyTable = renderTable({
    head: ['copy', 'node', 'epoch', 'end', 'snapshot', ''],
    align: ['left', 'right', 'right', 'right', 'right'],
    rows: copies.map(
      ({ path, nodeId, lastEpoch, endOffset, snapshotOffset, damage, conflict }, i) => [
        basename(path) === METADATA_DIR_NAME ? dirname(path) : path,
        ...[nodeId, lastEpoch, endOffset, snapshotOffset].map((each) => String(each ?? '')),
        [i === 0 && 'best', damage !== null && 'damaged', conflict !== null && 'other history']
          .filter(Boolean)
          .join(', '),
      ],
    ),
    ...options,
  })
  return [
    `The quorum is ${kind}: ${isDynamic ? 'the metadata log' : 'controller.quorum.voters'} names the voters.`,
    ...(voters.length > 0 ? [voterTable] : []),
    ...(copies.length > 1 ? [copyTable] : []),
  ]
}

function listenersText(listeners: readonly ListenerSummary[]): string {
  return listeners
    .map(({ name, host, port }) => `${name === null ? '' : `${name}://`}${host}:${port}`)
    .join('\n')
}

/** Returns the replica lists that a partition has only during a reassignment or after failures. */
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
