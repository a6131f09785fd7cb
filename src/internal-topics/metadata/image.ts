import { textKey } from '../../base/collections/safe-key.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { AccessControlEntryRecord } from '../../protocol/messages/access-control-entry-record.ts'

/** A partition as the cluster knows it. On a single node leader, replicas and ISR are always that node. */
export interface PartitionImage {
  /** Raised each time the partition gets a leader, so at each writable start. */
  readonly leaderEpoch: number
  readonly partitionEpoch: number
}

export interface TopicImage {
  readonly name: string
  /** 22 characters of base64url. */
  readonly topicId: string
  /** By partition number, without gaps. */
  readonly partitions: readonly PartitionImage[]
}

/** Settings that were set, by Kafka's names; settings that were not set are absent. */
export type ConfigValues = ReadonlyMap<string, string>

/** The entity of client quotas: names by type (`user`, `client-id`, `ip`); null is the default of its type. */
export type QuotaEntity = ReadonlyMap<string, string | null>

/** The quotas of one entity, by Kafka's names. */
export interface ClientQuota {
  readonly entity: QuotaEntity
  readonly values: ReadonlyMap<string, number>
}

/** A user's SCRAM verifier. */
export interface ScramCredential {
  readonly salt: Buffer
  readonly storedKey: Buffer
  readonly serverKey: Buffer
  readonly iterations: number
}

/** Resources whose settings are in the metadata. A broker's name is its node id; '' is the cluster's default. */
export interface ConfiguredResource {
  readonly type: 'topic' | 'broker' | 'client-metrics' | 'group'
  readonly name: string
}

/** Topics, settings and features of the cluster at one moment. Never changed in place: each change makes a new one. */
export interface MetadataImage {
  readonly clusterId: string
  readonly nodeId: number
  readonly topics: ReadonlyMap<string, TopicImage>
  readonly topicsById: ReadonlyMap<string, TopicImage>
  /** The same object until a topic comes, goes or gets partitions. To keep it does not keep the topics. */
  readonly topicsRevision: object
  /** The same object until a topic is created. */
  readonly creationRevision: object
  readonly topicConfigs: ReadonlyMap<string, ConfigValues>
  /** Dynamic settings of the broker: the cluster's default, with the node's own before it. */
  readonly brokerConfigs: ConfigValues
  /** Of {@link brokerConfigs} the cluster's default alone. */
  readonly clusterConfigs: ConfigValues
  /** Of {@link brokerConfigs} the node's own alone. */
  readonly nodeConfigs: ConfigValues
  /** By the name of the subscription. */
  readonly clientMetricsConfigs: ReadonlyMap<string, ConfigValues>
  /** By the group's id. */
  readonly groupConfigs: ReadonlyMap<string, ConfigValues>
  /** By {@link quotaKey} of their entities. */
  readonly clientQuotas: ReadonlyMap<string, ClientQuota>
  /** By user, then by Kafka's number of the mechanism. */
  readonly scramCredentials: ReadonlyMap<string, ReadonlyMap<number, ScramCredential>>
  /** The epochs of the registrations of other brokers, by their ids: they have been here once, and hold no replica. */
  readonly otherBrokers: ReadonlyMap<number, bigint>
  /** Finalized features, such as `metadata.version`. */
  readonly features: ReadonlyMap<string, number>
  /** The first producer id that was not handed out in a block yet. */
  readonly nextProducerId: bigint
}

/** A change of the metadata. All of one call become durable together, before anybody sees them. */
export type MetadataChange =
  | {
      readonly kind: 'create-topic'
      readonly name: string
      readonly topicId: string
      readonly partitionCount: number
      readonly configs: ConfigValues
      /** 1 unless given. A single node ignores it, and the assignments too. */
      readonly replicationFactor?: number
      /** The replicas of each partition, if the controller is not to choose them. */
      readonly assignments?: readonly (readonly number[])[] | undefined
    }
  | { readonly kind: 'delete-topic'; readonly topicId: string }
  /** `partitionCount` is the new total. */
  | {
      readonly kind: 'create-partitions'
      readonly topicId: string
      readonly partitionCount: number
    }
  /** Gives a partition whose log comes from elsewhere an epoch above those in it. */
  | {
      readonly kind: 'begin-epoch'
      readonly topicId: string
      readonly partition: number
      readonly leaderEpoch: number
    }
  /** A value of undefined removes the setting. */
  | {
      readonly kind: 'configure'
      readonly resource: ConfiguredResource
      readonly values: ReadonlyMap<string, string | undefined>
    }
  /** A value of undefined removes the quota. */
  | {
      readonly kind: 'set-client-quotas'
      readonly entity: QuotaEntity
      readonly values: ReadonlyMap<string, number | undefined>
    }
  /** Without a credential the user's for this mechanism is removed. */
  | {
      readonly kind: 'set-scram-credential'
      readonly user: string
      readonly mechanism: number
      readonly credential: ScramCredential | undefined
    }
  /** ACLs are not in the image: the caller also applies these two to its `AccessControlList`. */
  | { readonly kind: 'add-acl'; readonly entry: AccessControlEntryRecord }
  | { readonly kind: 'remove-acl'; readonly id: string }
  /** Removes the registration of another broker. */
  | { readonly kind: 'unregister-broker'; readonly brokerId: number; readonly brokerEpoch: bigint }
  /** Level 0 removes the feature. */
  | { readonly kind: 'set-feature'; readonly name: string; readonly level: number }
  | { readonly kind: 'reserve-producer-ids'; readonly nextProducerId: bigint }

export type NewTopic = Extract<MetadataChange, { readonly kind: 'create-topic' }>

/** Keeps the metadata. */
export interface MetadataStore {
  readonly image: MetadataImage
  /** Of the last record; undefined for metadata that is not in a log. */
  readonly lastOffset?: bigint
  /** Of the metadata log's leader, which is this node. */
  readonly leaderEpoch?: number
  /** Of this node as a voter, if the log names the voters. */
  readonly voterDirectoryId?: string | undefined
  /** Of the node's registration, if it is registered. */
  readonly brokerEpoch?: bigint
  /** Waits for the disk itself. Throws if it cannot be made durable, or a {@link change} is under way; then nothing has changed. */
  apply(changes: readonly MetadataChange[]): MetadataImage
  /**
   * {@link apply} in short steps, for which other threads wait for the disk. The steps must be done to their end.
   * @param decide called when earlier changes have ended; the image stays as it is from then until the last step
   * @param isUrgent it passes those that wait: producers and consumers need it, and it is rare
   * @returns whether `decide` wanted a change
   */
  change(decide: () => readonly MetadataChange[], isUrgent?: boolean): Steps<boolean>
  close(): void
}

/** The same text for the same entity, whatever the order of its types. */
export function quotaKey(entity: QuotaEntity): string {
  return textKey(JSON.stringify([...entity].sort(([a], [b]) => (a < b ? -1 : 1))))
}
