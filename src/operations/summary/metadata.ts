/**
 * Builds the result of the `metadata` command from a cluster's metadata state.
 * operations/summary/stored-metadata.ts reads that state from files, and
 * operations/cluster/summary/metadata.ts gets it from a running cluster.
 */
import { join } from 'node:path'
import { byTopic, isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { readMetadataLog } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import type { NewerRecords } from '../../kafka/internal-topics/metadata/newer-records.ts'
import type { LogEnd } from '../../kafka/internal-topics/metadata/observed-log.ts'
import type { PartitionState } from '../../kafka/internal-topics/metadata/partition-state.ts'
import type { MetadataState } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { type FileSystem, META_PROPERTIES_NAME, readMetaProperties } from '../../storage/index.ts'
import type { NodePaths } from '../../sources/locate/cluster/nodes.ts'
import { isChosen, requireChosen, type TopicChoice } from '../../sources/locate/source.ts'
import type { Quorum } from '../../kafka/internal-topics/metadata/quorum.ts'
import { usesZooKeeper } from '../../kafka/internal-topics/placement/zookeeper.ts'
import { aclSummaries, type AclSummary, appliesToTopic } from './acls.ts'
import { brokerConfigsOf, type BrokerConfigSummary } from './broker-configs.ts'

/** The metadata of a cluster, from a log directory or from its controllers. */
export interface ClusterMetadata {
  /** The cluster id, or null if the files do not have it. */
  readonly clusterId: string | null
  /** The id of the leading controller, or null if it is unknown. */
  readonly leaderId: number | null
  /** The end of the log from which the state comes. */
  readonly end: LogEnd
  readonly state: MetadataState
  /** The records that a newer Kafka wrote. The state lacks their unknown parts. */
  readonly newerRecords: NewerRecords
  /** The facts that only files provide. Absent for a running cluster. */
  readonly stored?: Pick<MetadataSummary, 'quorum' | 'copies'>
}

/** One node's copy of the metadata log, with its snapshots. */
export interface MetadataCopySummary {
  readonly path: string
  /** The node's id, or null if the copy is not in a log directory. */
  readonly nodeId: number | null
  readonly lastEpoch: number
  /** The offset after the last record of the log or the newest snapshot. */
  readonly endOffset: bigint
  /** The end offset of the newest snapshot, or null if there is none. */
  readonly snapshotOffset: bigint | null
  /** The reason why the copy cannot be read by itself, or null if it can. */
  readonly damage: string | null
  /**
   * The evidence that the copy's history differs from the best copy's, or null if there is none.
   */
  readonly conflict: string | null
}

export interface ListenerSummary<Unknown = null> {
  /**
   * The listener's name. Null with --bootstrap-server, because a client learns only the address of
   * the listener that it uses.
   */
  readonly name: string | Unknown
  readonly host: string
  readonly port: number
}

export interface BrokerRegistrationSummary<Unknown = null> {
  readonly id: number
  /** The broker's state. A fenced broker serves no clients: it is starting, stopped or cut off. */
  readonly state: 'active' | 'stopping' | 'fenced'
  readonly rack: string | null
  readonly listeners: readonly ListenerSummary<Unknown>[]
  /** The epoch of the broker's registration. Null with --bootstrap-server. */
  readonly epoch: bigint | Unknown
}

/** The fields that only the metadata log has, and that are null with --bootstrap-server. */
type LogOnlyFields = 'directories' | 'leaderRecoveryState' | 'partitionEpoch'

export interface PartitionSummary<Unknown = null> extends Omit<
  PartitionState,
  'leader' | LogOnlyFields
> {
  readonly topic: string
  readonly partition: number
  /** The leader's id, or null if there is none. */
  readonly leader: number | null
  readonly directories: readonly string[] | Unknown
  readonly leaderRecoveryState: number | Unknown
  readonly partitionEpoch: number | Unknown
}

/**
 * The result of the `metadata` command. `Unknown` is the type of a value that the source cannot
 * provide: `null` in general, and `never` for the metadata log, which has every field.
 */
export interface MetadataSummary<Unknown = null> {
  readonly clusterId: string | null
  /**
   * The offset after the last metadata record. This and `epoch` are null if a cluster does not
   * describe its controllers, and -1 for a snapshot whose name lacks them.
   */
  readonly endOffset: bigint | Unknown
  readonly epoch: number | Unknown
  readonly features: Readonly<Record<string, number>>
  readonly controllers: readonly {
    readonly id: number
    /** Whether this controller leads, or null if the leader is unknown. */
    readonly isLeader: boolean | null
    readonly listeners: readonly ListenerSummary<Unknown>[]
  }[]
  /** The quorum. This and `copies` are absent for a running cluster. */
  readonly quorum?: Quorum
  /** The copies of the metadata log. The best comes first, and all other fields are from it. */
  readonly copies?: readonly MetadataCopySummary[]
  readonly brokers: readonly BrokerRegistrationSummary<Unknown>[]
  readonly partitions: readonly PartitionSummary<Unknown>[]
  /** The ACL entries, present only with --acls. */
  readonly acls?: readonly AclSummary[]
  /** The brokers' dynamic configs, present only with --configs. */
  readonly configs?: readonly BrokerConfigSummary[]
}

/** The optional parts that a summary lists besides the nodes and the users' topics. */
export interface MetadataParts {
  /** Whether to list Kafka's internal topics. */
  readonly internal: boolean
  readonly acls?: boolean
  readonly configs?: boolean
}

/**
 * Reads the metadata log of one node.
 * @throws InvalidArgumentError if its log directories have none
 */
export function metadataOfNode({ node, logDirs }: NodePaths): ClusterMetadata {
  const { fs } = node
  const dir = node.metadataDir ?? logDirs[0]?.dir ?? ''
  const log = readMetadataLog(fs, dir, { withoutQuorumState: true })
  if (log === undefined) throw noMetadataError(dir, fs)
  const path = join(dir, META_PROPERTIES_NAME)
  const clusterId = ifIntact(() => readMetaProperties(fs, path))?.clusterId
  const end = { offset: log.endOffset, epoch: log.lastEpoch }
  const { state, newerRecords } = log
  return { clusterId: clusterId ?? null, leaderId: null, end, state, newerRecords }
}

/**
 * Returns the error for a log directory without a metadata log. It names the directory's broker, if
 * that is known, and says where the metadata is.
 */
function noMetadataError(dir: string, fs: FileSystem): InvalidArgumentError {
  const path = join(dir, META_PROPERTIES_NAME)
  const { version, nodeId = '' } = ifIntact(() => readMetaProperties(fs, path)) ?? {}
  const [owner, hint] =
    version === undefined
      ? ['', ASK_CONTROLLERS]
      : usesZooKeeper(fs, dir)
        ? [`: it belongs to broker ${nodeId} of a cluster with ZooKeeper`, LIST_TOPICS]
        : [
            `: it belongs to broker ${nodeId} of a cluster whose controllers keep that log`,
            ASK_CONTROLLERS,
          ]
  return new InvalidArgumentError(`${dir} has no metadata log${owner}`, { file: dir, hint })
}

const ASK_CONTROLLERS =
  '"kafkats metadata --bootstrap-controller HOST:PORT" asks the controllers of a running cluster'
const LIST_TOPICS = '"kafkats topics" lists the topics of the directory'

export function summaryOfMetadata(
  { clusterId, leaderId, end, state, stored }: ClusterMetadata,
  options: MetadataParts,
): MetadataSummary<never> {
  const controllers = Array.from(state.controllers.values(), ({ controllerId: id, endPoints }) => ({
    id,
    isLeader: leaderId === null ? null : id === leaderId,
    listeners: endPoints.map(listenerOf),
  }))
  const brokers = Array.from(state.brokers.values(), (broker) => ({
    id: broker.brokerId,
    state: broker.fenced
      ? ('fenced' as const)
      : broker.inControlledShutdown
        ? ('stopping' as const)
        : ('active' as const),
    rack: broker.rack,
    listeners: broker.endPoints.map(listenerOf),
    epoch: broker.brokerEpoch,
  }))
  const topics = [...state.topics.values()]
    .filter(({ name }) => options.internal || !isKafkaInternalTopic(name))
    .sort((a, b) => byTopic(a.name, b.name))
  return {
    clusterId,
    endOffset: end.offset,
    epoch: end.epoch,
    features: Object.fromEntries([...state.features].sort()),
    controllers: controllers.sort(byId),
    ...stored,
    brokers: brokers.sort(byId),
    partitions: topics.flatMap(({ name, partitions }) =>
      [...partitions]
        .sort(([a], [b]) => a - b)
        .map(([partition, { leader, ...rest }]) => ({
          topic: name,
          partition,
          leader: leader < 0 ? null : leader,
          ...rest,
        })),
    ),
    ...(options.acls === true && { acls: aclSummaries(state.accessControl.values()) }),
    ...(options.configs === true && { configs: brokerConfigsOf(state) }),
  }
}

/**
 * Narrows a summary to the selected partitions and their ACLs. Throws InvalidArgumentError for a
 * topic or a partition that the cluster does not have.
 */
export function withChosenPartitions(
  summary: MetadataSummary,
  choice: TopicChoice,
): MetadataSummary {
  requireChosen(choice, summary.partitions, 'the cluster')
  const { topic } = choice
  const acls = summary.acls?.filter((each) => topic === undefined || appliesToTopic(each, topic))
  return {
    ...summary,
    partitions: summary.partitions.filter((each) => isChosen(choice, each)),
    ...(acls && { acls }),
  }
}

const byId = (a: { readonly id: number }, b: { readonly id: number }): number => a.id - b.id

function listenerOf({ name, host, port }: ListenerSummary<never>): ListenerSummary<never> {
  return { name, host, port }
}
