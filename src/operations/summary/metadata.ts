import { join } from 'node:path'
import { byTopic, isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import { readMetadataLog } from '../../internal-topics/metadata/log.ts'
import type { NewerRecords } from '../../internal-topics/metadata/newer-records.ts'
import type { LogEnd } from '../../internal-topics/metadata/observed-log.ts'
import type { PartitionState } from '../../internal-topics/metadata/partition-state.ts'
import type { MetadataState } from '../../internal-topics/metadata/state.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { type FileSystem, META_PROPERTIES_NAME, readMetaProperties } from '../../storage/index.ts'
import type { NodePaths } from '../../sources/locate/nodes.ts'
import { isChosen, requireChosen, type TopicChoice } from '../../sources/locate/source.ts'
import type { Quorum } from '../../internal-topics/metadata/quorum.ts'
import { isOfZooKeeper } from '../../internal-topics/placement/zookeeper.ts'
import { aclSummaries, type AclSummary, appliesToTopic } from './acls.ts'
import { brokerConfigsOf, type BrokerConfigSummary } from './broker-configs.ts'

/** The metadata of a cluster, from a log directory or from its controllers. */
export interface ClusterMetadata {
  /** Null if the root does not say. */
  readonly clusterId: string | null
  /** The controller that leads; null if that is not known. */
  readonly leaderId: number | null
  /** Where the log ends that the state comes from. */
  readonly end: LogEnd
  readonly state: MetadataState
  /** Records that a newer Kafka wrote; the state leaves out what is unknown in them. */
  readonly newerRecords: NewerRecords
  /** Absent for a running cluster. */
  readonly stored?: Pick<MetadataSummary, 'quorum' | 'copies'>
}

/** One node's metadata log with its snapshots. */
export interface MetadataCopySummary {
  readonly path: string
  /** Null outside of a log directory. */
  readonly nodeId: number | null
  readonly lastEpoch: number
  /** The offset after the last record of the log or the newest snapshot. */
  readonly endOffset: bigint
  /** Where the newest snapshot ends; null without one. */
  readonly snapshotOffset: bigint | null
  /** Why the copy cannot be read by itself; null if it can. */
  readonly damage: string | null
  /** What shows that it has another history than the best copy; null if nothing does. */
  readonly conflict: string | null
}

export interface ListenerSummary<Unknown = null> {
  /** Null from --bootstrap-server: a client learns only the address of the listener that it uses. */
  readonly name: string | Unknown
  readonly host: string
  readonly port: number
}

export interface BrokerSummary<Unknown = null> {
  readonly id: number
  /** Fenced brokers serve no clients: they are starting, stopped or cut off. */
  readonly state: 'active' | 'stopping' | 'fenced'
  readonly rack: string | null
  readonly listeners: readonly ListenerSummary<Unknown>[]
  /** Of its registration; null from --bootstrap-server. */
  readonly epoch: bigint | Unknown
}

/** What only the metadata log has is null from --bootstrap-server. */
type OfLogAlone = 'directories' | 'leaderRecoveryState' | 'partitionEpoch'

export interface PartitionSummary<Unknown = null> extends Omit<
  PartitionState,
  'leader' | OfLogAlone
> {
  readonly topic: string
  readonly partition: number
  /** Null for none. */
  readonly leader: number | null
  readonly directories: readonly string[] | Unknown
  readonly leaderRecoveryState: number | Unknown
  readonly partitionEpoch: number | Unknown
}

/** `Unknown` is `never` for a summary of the metadata log, which has every field. */
export interface MetadataSummary<Unknown = null> {
  readonly clusterId: string | null
  /** The offset after the last metadata record; null like `epoch` if a cluster does not describe its controllers, and -1 for a snapshot whose name lacks it. */
  readonly endOffset: bigint | Unknown
  readonly epoch: number | Unknown
  readonly features: Readonly<Record<string, number>>
  readonly controllers: readonly {
    readonly id: number
    /** Null if it is not known which one leads. */
    readonly isLeader: boolean | null
    readonly listeners: readonly ListenerSummary<Unknown>[]
  }[]
  /** Absent for a running cluster, like `copies`. */
  readonly quorum?: Quorum
  /** The best comes first, and all other fields are from it. */
  readonly copies?: readonly MetadataCopySummary[]
  readonly brokers: readonly BrokerSummary<Unknown>[]
  readonly partitions: readonly PartitionSummary<Unknown>[]
  /** Only with --acls. */
  readonly acls?: readonly AclSummary[]
  /** Only with --configs. */
  readonly configs?: readonly BrokerConfigSummary[]
}

/** What a summary lists beyond the nodes and the users' topics. */
export interface MetadataParts {
  /** The topics that Kafka keeps for itself. */
  readonly internal: boolean
  readonly acls?: boolean
  readonly configs?: boolean
}

/** @throws InvalidArgumentError for a root without a metadata log */
export function metadataOfRoot({ node, roots }: NodePaths): ClusterMetadata {
  const { fs } = node
  const dir = node.metadataDir ?? roots[0]?.dir ?? ''
  const log = readMetadataLog(fs, dir, { withoutQuorumState: true })
  if (log === undefined) throw withoutMetadata(dir, fs)
  const path = join(dir, META_PROPERTIES_NAME)
  const clusterId = ifIntact(() => readMetaProperties(fs, path))?.clusterId
  const end = { offset: log.endOffset, epoch: log.lastEpoch }
  const { state, newerRecords } = log
  return { clusterId: clusterId ?? null, leaderId: null, end, state, newerRecords }
}

/** Says whose the root is, as far as it says so itself, and who has the metadata. */
function withoutMetadata(dir: string, fs: FileSystem): InvalidArgumentError {
  const path = join(dir, META_PROPERTIES_NAME)
  const { version, nodeId = '' } = ifIntact(() => readMetaProperties(fs, path)) ?? {}
  const [owner, hint] =
    version === undefined
      ? ['', ASK_CONTROLLERS]
      : isOfZooKeeper(fs, dir)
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
    .filter(({ name }) => options.internal || !isKafkasOwn(name))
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

/** Throws InvalidArgumentError for a topic or a partition that the cluster does not have. */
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
