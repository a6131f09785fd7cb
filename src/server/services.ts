/**
 * Defines the services that request handlers use, and creates those that a single node and a broker
 * in a cluster have in common.
 */
import type { MirroredContent } from './start/served-mirror.ts'
import type { Steps } from '../base/concurrency/steps.ts'
import type { BrokerLogs } from '../storage/index.ts'
import type { BrokerOptions } from './broker-options.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import { ConfigDescriber } from './topics/config-description.ts'
import { ConfigManager } from './topics/config-manager.ts'
import type { FetchObserver } from './replicas/fetch-reader.ts'
import { type FetchSessionCache, fetchSessionsOf } from './replicas/fetch-session.ts'
import { GroupCoordinator } from './groups/coordinator.ts'
import type {
  MetadataImage,
  MetadataStore,
  NewTopic,
  TopicImage,
} from '../kafka/internal-topics/metadata/image.ts'
import type { Nodes } from './nodes.ts'
import type { ProducerIdManager } from './replicas/producer-id-manager.ts'
import { type ClientQuotas, clientQuotas } from './quotas/client-quotas.ts'
import type { ReplicaManager } from './replicas/replica-manager.ts'
import type { Authorizer } from './security/authorizer.ts'
import { ShareGroups } from './share/share-groups.ts'
import type { AddPartitionsOptions, TopicManager } from './topics/topic-manager.ts'
import { TransactionCoordinator } from './transactions/coordinator.ts'
import type { WriteMarkers } from './transactions/markers.ts'
import {
  type CoordinatorQuery,
  askOwnCoordinator,
  TransactionVerification,
} from './transactions/verification.ts'
import type { ListenerSpec } from './pending-listener.ts'
import { withPromptTimers } from './scheduling/test-clock.ts'

/** The parts of the broker that handlers use. */
export interface BrokerServices {
  /** The authorizer, or undefined if every client may do everything. */
  readonly authorizer?: Authorizer | undefined
  readonly config: BrokerConfig
  /** Alters the settings of topics and of the broker. */
  readonly configs: ConfigManager
  /** Describes the settings of topics and of the broker. */
  readonly descriptions: ConfigDescriber
  readonly logs: BrokerLogs
  /**
   * Whether a request may ask for more replicas than there are brokers. The topic still gets one
   * replica.
   */
  readonly lenientReplication: boolean
  readonly metadata: MetadataStore
  readonly nodes: Nodes
  /** This node's `process.roles`, and the name of its listener. */
  readonly node: { readonly roles: string; readonly listenerName: string }
  readonly topics: TopicManager
  readonly replicas: ReplicaManager
  readonly fetchSessions: FetchSessionCache
  /** @internal */
  readonly fetchObservers: Set<FetchObserver>
  readonly quotas: ClientQuotas
  readonly producerIds: Pick<ProducerIdManager, 'next'> &
    Partial<Pick<ProducerIdManager, 'reserve'>>
  readonly groups: GroupCoordinator
  /**
   * The delivery of records to share groups, or undefined in a cluster, which has none.
   * @internal
   */
  readonly shares: ShareGroups | undefined
  readonly transactions: TransactionCoordinator
  /** Checks with the transaction coordinator before a transactional batch is appended. */
  readonly verification: TransactionVerification
  /** Whether nothing may be written, as with `serve --read-only`. */
  readonly readOnly: boolean
  /**
   * Whether the log directory is a mirror's backup, from which clients may not delete copied
   * records or committed offsets.
   */
  readonly keepsRecords?: boolean
  /**
   * The content that the mirror has copied, if the log directory is such a backup.
   * @internal
   */
  readonly mirrored?: MirroredContent | undefined
}

/**
 * Creates topics, adds partitions and deletes topics. `TopicManager` implements this for a single
 * node.
 */
export interface TopicAdministration extends Pick<TopicManager, 'collision'> {
  createInSteps(topic: NewTopic): Steps<TopicImage | undefined>
  addPartitionsInSteps(
    topic: TopicImage,
    partitionCount: number,
    how?: AddPartitionsOptions,
  ): Steps<boolean>
  deleteInSteps(topic: TopicImage): Steps<boolean>
}

/**
 * The services that the handlers of a controller's admin APIs use. A single node has them, and so
 * has the controller of a test cluster.
 */
export interface AdminServices extends Pick<
  BrokerServices,
  'authorizer' | 'config' | 'configs' | 'descriptions' | 'lenientReplication' | 'metadata'
> {
  /** @internal */
  readonly mirrored?: MirroredContent | undefined
  readonly logs: Pick<BrokerLogs, 'syncLogDir'>
  readonly topics: TopicAdministration
  /** Returns the brokers that can hold replicas. If it is absent, this node is the only broker. */
  readonly brokerIds?: () => readonly number[]
}

export function brokerIdsOf({ brokerIds, metadata }: AdminServices): readonly number[] {
  return brokerIds?.() ?? [metadata.image.nodeId]
}

/** The services that differ between a single node and a broker of a cluster. */
export interface ModeSpecificServices extends Pick<
  BrokerServices,
  | 'authorizer'
  | 'config'
  | 'keepsRecords'
  | 'logs'
  | 'metadata'
  | 'node'
  | 'nodes'
  | 'producerIds'
  | 'replicas'
  | 'topics'
> {
  /** @internal */
  readonly mirrored?: MirroredContent | undefined
  /** The listeners that clients use. */
  readonly listeners: readonly ListenerSpec[]
  /**
   * Sends transaction markers to the leaders on other brokers. It is absent on a single node, which
   * writes all markers itself.
   */
  readonly writeMarkers?: WriteMarkers
  /**
   * Makes the function that asks the right coordinator to verify a transaction. It is absent on a
   * single node, which always asks its own coordinator.
   */
  readonly coordinatorOf?: (own: TransactionCoordinator) => CoordinatorQuery
}

/**
 * Completes the services with those that are the same in every broker. The caller must start the
 * coordinators.
 */
export function createServices(
  options: Pick<BrokerOptions, 'clock' | 'lenientReplication' | 'onTaskFailure' | 'readOnly'>,
  { listeners, writeMarkers, coordinatorOf = askOwnCoordinator, ...own }: ModeSpecificServices,
): BrokerServices {
  const { config, logs, metadata, producerIds, replicas, topics } = own
  const clock = options.clock && withPromptTimers(options.clock)
  const { onTaskFailure, readOnly = false, lenientReplication = false } = options
  replicas.onMachineFailure = ({ key }, error) => onTaskFailure?.(key, error)
  const image = (): MetadataImage => metadata.image
  const common = { config, replicas, image, readOnly, clock }
  const shares =
    topics.controllers === undefined
      ? new ShareGroups({
          ...common,
          topics,
          onFailure: (error) => onTaskFailure?.('share groups', error),
        })
      : undefined
  const groups = new GroupCoordinator({
    ...common,
    shares,
    metadataOffset: () => metadata.lastOffset ?? 0n,
    onFailure: (error) => onTaskFailure?.('groups', error),
  })
  const transactions = new TransactionCoordinator({
    ...common,
    producerIds,
    groups,
    writeMarkers,
    onFailure: (error) => onTaskFailure?.('transactions', error),
  })
  return {
    ...own,
    groups,
    shares,
    transactions,
    lenientReplication,
    readOnly,
    configs: new ConfigManager({ config, metadata, logs, listeners }),
    descriptions: new ConfigDescriber(config, image),
    fetchSessions: fetchSessionsOf(config),
    fetchObservers: new Set(),
    quotas: clientQuotas(config, image, clock),
    verification: new TransactionVerification(coordinatorOf(transactions), config),
  }
}
