import type { BrokerLogs } from '../storage/index.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import type { ConfigDescriber } from './topics/config-description.ts'
import type { ConfigManager } from './topics/config-manager.ts'
import type { FetchSessionCache } from './replicas/fetch-session.ts'
import type { GroupCoordinator } from './groups/coordinator.ts'
import type { MetadataStore } from '../internal-topics/metadata/image.ts'
import type { Nodes } from './nodes.ts'
import type { ProducerIdManager } from './replicas/producer-id-manager.ts'
import type { ClientQuotas } from './quotas/client-quotas.ts'
import type { ReplicaManager } from './replicas/replica-manager.ts'
import type { Authorizer } from './security/authorizer.ts'
import type { TopicManager } from './topics/topic-manager.ts'
import type { TransactionCoordinator } from './transactions/coordinator.ts'
import type { TransactionVerification } from './transactions/verification.ts'

/** The parts of the broker that handlers use. */
export interface BrokerServices {
  /** Undefined if everybody may do everything. */
  readonly authorizer?: Authorizer | undefined
  readonly config: BrokerConfig
  /** Alters the settings of topics and of the broker. */
  readonly configs: ConfigManager
  /** Describes them. */
  readonly descriptions: ConfigDescriber
  readonly logs: BrokerLogs
  /** A request may ask for more replicas than there are brokers; a topic has one replica all the same. */
  readonly lenientReplication: boolean
  readonly metadata: MetadataStore
  readonly nodes: Nodes
  /** This one: its `process.roles`, and the name of its listener. */
  readonly node: { readonly roles: string; readonly listenerName: string }
  readonly topics: TopicManager
  readonly replicas: ReplicaManager
  readonly fetchSessions: FetchSessionCache
  readonly quotas: ClientQuotas
  readonly producerIds: Pick<ProducerIdManager, 'next'> &
    Partial<Pick<ProducerIdManager, 'reserve'>>
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  /** Asked before a transactional batch is appended. */
  readonly verification: TransactionVerification
  /** A mount: nothing may be written. */
  readonly readOnly: boolean
}
