/**
 * The types of the cluster metadata that the broker works with: an immutable image of it, the
 * changes that lead to the next image, and the store that makes them durable.
 */
import { textKey } from '../../../base/collections/safe-key.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import type { AccessControlEntryRecord } from '../../protocol/messages/access-control-entry-record.ts'

/**
 * The epochs of a partition. On a single node the leader, the replicas and the ISR are always that
 * node.
 */
export interface PartitionImage {
  /**
   * The leader epoch, which rises whenever the partition gets a leader, and so at each writable
   * start.
   */
  readonly leaderEpoch: number
  readonly partitionEpoch: number
}

export interface TopicImage {
  readonly name: string
  /** The topic id, as 22 characters of base64url. */
  readonly topicId: string
  /** The partitions, indexed by their numbers, without gaps. */
  readonly partitions: readonly PartitionImage[]
}

/** The settings that have been set explicitly, by Kafka's names. */
export type ConfigValues = ReadonlyMap<string, string>

/**
 * The entity to which client quotas apply: a name for each of its types (`user`, `client-id`,
 * `ip`). A null name stands for the default of that type.
 */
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

/**
 * A resource whose settings are in the metadata. A broker's name is its node id, or '' for the
 * cluster's default.
 */
export interface ConfiguredResource {
  readonly type: 'topic' | 'broker' | 'client-metrics' | 'group'
  readonly name: string
}

/**
 * The topics, settings and features of the cluster at one moment. An image is immutable, and each
 * change makes a new one.
 */
export interface MetadataImage {
  readonly clusterId: string
  readonly nodeId: number
  readonly topics: ReadonlyMap<string, TopicImage>
  readonly topicsById: ReadonlyMap<string, TopicImage>
  /**
   * A token that stays the same object until a topic is created, is deleted or gets more
   * partitions. A cache can hold it without keeping the topics in memory.
   */
  readonly topicsRevision: object
  /** A token that stays the same object until a topic is created. */
  readonly creationRevision: object
  readonly topicConfigs: ReadonlyMap<string, ConfigValues>
  /** The broker's dynamic settings: {@link clusterConfigs}, overridden by {@link nodeConfigs}. */
  readonly brokerConfigs: ConfigValues
  /** The dynamic settings that are the default for all brokers. */
  readonly clusterConfigs: ConfigValues
  /** The dynamic settings that are set for this node. */
  readonly nodeConfigs: ConfigValues
  /** The settings of client metrics subscriptions, by subscription name. */
  readonly clientMetricsConfigs: ReadonlyMap<string, ConfigValues>
  /** The settings of groups, by group id. */
  readonly groupConfigs: ReadonlyMap<string, ConfigValues>
  /** The client quotas, by the {@link quotaKey} of their entities. */
  readonly clientQuotas: ReadonlyMap<string, ClientQuota>
  /** The SCRAM credentials, by user and then by Kafka's code for the mechanism. */
  readonly scramCredentials: ReadonlyMap<string, ReadonlyMap<number, ScramCredential>>
  /**
   * The broker epochs of other registered brokers, by node id. They once belonged to the cluster,
   * and hold no replica.
   */
  readonly otherBrokers: ReadonlyMap<number, bigint>
  /** The levels of the finalized features, such as `metadata.version`. */
  readonly features: ReadonlyMap<string, number>
  /** The first producer id that has not been handed out in a block yet. */
  readonly nextProducerId: bigint
}

/**
 * A change of the metadata. All changes of one call become durable together, before they are
 * visible.
 */
export type MetadataChange =
  | {
      readonly kind: 'create-topic'
      readonly name: string
      readonly topicId: string
      readonly partitionCount: number
      readonly configs: ConfigValues
      /** The replication factor, 1 by default. A single node ignores it, and `assignments` too. */
      readonly replicationFactor?: number
      /** The replicas of each partition, if the controller is not to choose them. */
      readonly assignments?: readonly (readonly number[])[] | undefined
    }
  | { readonly kind: 'delete-topic'; readonly topicId: string }
  /** Adds partitions to a topic. `partitionCount` is the new total. */
  | {
      readonly kind: 'create-partitions'
      readonly topicId: string
      readonly partitionCount: number
    }
  /**
   * Raises the leader epoch of a partition whose log was copied from elsewhere above the epochs in
   * that log.
   */
  | {
      readonly kind: 'begin-epoch'
      readonly topicId: string
      readonly partition: number
      readonly leaderEpoch: number
    }
  /** Changes settings. A value of undefined removes the setting. */
  | {
      readonly kind: 'configure'
      readonly resource: ConfiguredResource
      readonly values: ReadonlyMap<string, string | undefined>
    }
  /** Changes quotas. A value of undefined removes the quota. */
  | {
      readonly kind: 'set-client-quotas'
      readonly entity: QuotaEntity
      readonly values: ReadonlyMap<string, number | undefined>
    }
  /** Sets a user's credential for a mechanism, or removes it if `credential` is undefined. */
  | {
      readonly kind: 'set-scram-credential'
      readonly user: string
      readonly mechanism: number
      readonly credential: ScramCredential | undefined
    }
  /**
   * The image holds no ACLs, so the caller also applies `add-acl` and `remove-acl` to its
   * `AccessControlList`.
   */
  | { readonly kind: 'add-acl'; readonly entry: AccessControlEntryRecord }
  | { readonly kind: 'remove-acl'; readonly id: string }
  /** Removes the registration of another broker. */
  | { readonly kind: 'unregister-broker'; readonly brokerId: number; readonly brokerEpoch: bigint }
  /** Sets a feature's level. Level 0 removes the feature. */
  | { readonly kind: 'set-feature'; readonly name: string; readonly level: number }
  | { readonly kind: 'reserve-producer-ids'; readonly nextProducerId: bigint }

export type NewTopic = Extract<MetadataChange, { readonly kind: 'create-topic' }>

/** Holds the current image of the metadata, and applies changes to it durably. */
export interface MetadataStore {
  readonly image: MetadataImage
  /**
   * The offset of the metadata log's last record. Undefined if the metadata is not kept in a log.
   */
  readonly lastOffset?: bigint
  /** The epoch of the metadata log's leader, which is this node. */
  readonly leaderEpoch?: number
  /** The directory id of this node as a voter, if the log names the voters. */
  readonly voterDirectoryId?: string | undefined
  /** The epoch of this node's registration, if it is registered. */
  readonly brokerEpoch?: bigint
  /**
   * Applies changes, blocks until they are durable, and returns the new image. It throws, and
   * changes nothing, if they cannot be made durable or a {@link change} is under way.
   */
  apply(changes: readonly MetadataChange[]): MetadataImage
  /**
   * Does the work of {@link apply} in short steps, while other threads wait for the disk. The
   * caller must run the steps to their end.
   * @param decide returns the changes. It is called once earlier changes have ended, and the image
   * stays the same from then until the last step.
   * @param isUrgent lets this change overtake those that wait. It is for rare changes that
   * producers and consumers need.
   * @returns whether `decide` returned any change
   */
  change(decide: () => readonly MetadataChange[], isUrgent?: boolean): Steps<boolean>
  close(): void
}

/** Returns a map key for an entity, which does not depend on the order of its types. */
export function quotaKey(entity: QuotaEntity): string {
  return textKey(JSON.stringify([...entity].sort(([a], [b]) => (a < b ? -1 : 1))))
}
