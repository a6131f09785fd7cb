import { HASHED_CHARS } from '../../../base/collections/safe-key.ts'
import { lastingCopy } from '../../../base/bytes/lasting-copy.ts'
import { AccessControlList } from './access-control-list.ts'
import type { BrokerRegistrationChangeRecord } from '../../protocol/messages/broker-registration-change-record.ts'
import type { ClientQuotaRecord } from '../../protocol/messages/client-quota-record.ts'
import type { DelegationTokenRecord } from '../../protocol/messages/delegation-token-record.ts'
import type { MetadataRecord } from '../../protocol/messages/metadata-records.ts'
import type { PartitionChangeRecord } from '../../protocol/messages/partition-change-record.ts'
import type { PartitionRecord } from '../../protocol/messages/partition-record.ts'
import type { RegisterBrokerRecord } from '../../protocol/messages/register-broker-record.ts'
import type { RegisterControllerRecord } from '../../protocol/messages/register-controller-record.ts'
import { isValidTopicName } from '../../../storage/index.ts'
import { runToCompletion, type Steps } from '../../../base/concurrency/steps.ts'
import { listsPolicy } from '../placement/destination-configs.ts'
import {
  type ClientQuota,
  type ConfigValues,
  type MetadataImage,
  type PartitionImage,
  quotaKey,
  type ScramCredential,
  type TopicImage,
} from './image.ts'
import { MapVersions } from './map-versions.ts'
import { KRAFT_VERSION_FEATURE } from './releases.ts'
import { mergePartition, partitionOf, type PartitionState, withoutElr } from './partition-state.ts'

const PARTITIONS_PER_STEP = 200
const ENTRIES_PER_STEP = 1000
const NO_CONFIGS: ConfigValues = new Map()

export interface TopicState {
  readonly name: string
  readonly topicId: string
  readonly partitions: Map<number, PartitionState>
}

/** The codes of the resource types in a ConfigRecord. Kafka: common/config/ConfigResource.java */
export const RESOURCE_TYPES = {
  topic: 2,
  broker: 4,
  brokerLogger: 8,
  'client-metrics': 16,
  group: 32,
} as const

/**
 * The number of deleted topics that the state remembers. A crash during a deletion may leave the
 * topic's directories and committed offsets behind.
 */
export const REMEMBERED_REMOVALS = 10_000

/**
 * The cluster's metadata after all records up to some offset. {@link replay} changes it in place,
 * and {@link image} makes an immutable copy of the parts that the broker needs.
 *
 * Kafka: image/MetadataDelta.java
 */
export class MetadataState {
  /** The topics, by topic id. */
  readonly topics = new Map<string, TopicState>()
  readonly #topicIds = new Map<string, string>()
  /** The names of the last {@link REMEMBERED_REMOVALS} topics that were deleted, by id. */
  readonly removedTopics = new Map<string, string>()
  /**
   * The configs that the `removedTopics` had, by topic id.
   * @internal
   */
  readonly removedConfigs = new Map<string, ConfigValues>()
  readonly topicConfigs = new Map<string, Map<string, string>>()
  /**
   * The topics whose `cleanup.policy` has included `compact` in any record. Their logs may have
   * gaps that the cleaner left.
   * @internal
   */
  readonly onceCompactedTopics = new Set<string>()
  /**
   * For each partition of a topic, the leader epoch of the last record that set its replicas.
   * @internal
   */
  readonly assignmentEpochs = new WeakMap<TopicState, number[]>()
  /** The dynamic configs of brokers, by node id. The key '' has the cluster's default. */
  readonly brokerConfigs = new Map<string, Map<string, string>>()
  readonly clientMetricsConfigs = new Map<string, Map<string, string>>()
  readonly groupConfigs = new Map<string, Map<string, string>>()
  /** The client quotas, by the {@link quotaKey} of their entities. */
  readonly clientQuotas = new Map<string, ClientQuota>()
  /** The SCRAM credentials, by user and then by mechanism. */
  readonly scramCredentials = new Map<string, Map<number, ScramCredential>>()
  readonly features = new Map<string, number>()
  /**
   * The level of kraft.version. At 1, the log names the voters. A control record sets it, but
   * clients see it as a feature.
   */
  kraftVersion = 0
  /** The registrations of brokers by node id, with later changes applied. */
  readonly brokers = new Map<number, RegisterBrokerRecord>()
  readonly controllers = new Map<number, RegisterControllerRecord>()
  readonly accessControl = new AccessControlList()
  /** The delegation tokens, by token id. */
  readonly delegationTokens = new Map<string, DelegationTokenRecord>()
  /**
   * The cached images of the topics whose partitions have not changed since. A cluster may have
   * 300,000 partitions, and a change usually concerns a few.
   */
  readonly #images = new WeakMap<TopicState, TopicImage>()
  /**
   * The maps of configs that no image refers to yet, and that can therefore be changed in place.
   */
  #unpublished = new WeakSet<ConfigValues>()
  readonly #byName = new MapVersions<TopicImage>()
  readonly #byId = new MapVersions<TopicImage>()
  #topicsRevision = {}
  #creationRevision = {}
  nextProducerId = 0n
  /** The number of replayed records, without the NoOpRecords that idle controllers write. */
  changes = 0

  /**
   * Applies one record. Throws a plain Error if the record contradicts the state, and the caller
   * adds the record's place to it.
   */
  replay(record: MetadataRecord): void {
    if (record.type !== 'NoOpRecord') this.changes++
    switch (record.type) {
      case 'TopicRecord': {
        const { name, topicId } = record.value
        // The name is checked because it becomes the name of a directory.
        if (!isValidTopicName(name))
          throw new Error(`${JSON.stringify(name)} is not a valid topic name`)
        if (this.topics.has(topicId)) throw new Error(`there is a topic ${topicId} already`)
        this.topics.set(topicId, { name, topicId, partitions: new Map() })
        this.#topicIds.set(name, topicId)
        this.#topicsRevision = this.#creationRevision = {}
        return
      }
      case 'PartitionRecord':
        return this.#addPartition(record.value)
      case 'PartitionChangeRecord':
        return this.#changePartition(record.value)
      case 'RemoveTopicRecord': {
        const { name, topicId } = this.#topic(record.value.topicId)
        this.topics.delete(topicId)
        this.#topicsRevision = {}
        if (this.#topicIds.get(name) === topicId) this.#topicIds.delete(name)
        this.removedConfigs.set(topicId, this.topicConfigs.get(name) ?? NO_CONFIGS)
        this.topicConfigs.delete(name)
        this.onceCompactedTopics.delete(name)
        // The removal is remembered. A Map keeps the order of insertion, so its first key is the
        // oldest removal.
        const [oldest = ''] = this.removedTopics.set(topicId, name).keys()
        if (this.removedTopics.size > REMEMBERED_REMOVALS) {
          this.removedTopics.delete(oldest)
          this.removedConfigs.delete(oldest)
        }
        return
      }
      case 'ConfigRecord': {
        const { resourceType, resourceName, name, value } = record.value
        const configs = this.#configsOf(resourceType)
        if (configs !== undefined) this.#setConfig(configs, resourceName, name, value)
        if (
          configs === this.topicConfigs &&
          name === 'cleanup.policy' &&
          listsPolicy(value ?? undefined, 'compact')
        )
          this.onceCompactedTopics.add(resourceName)
        return
      }
      case 'FeatureLevelRecord': {
        const { name, featureLevel } = record.value
        if (featureLevel === 0) this.features.delete(name)
        else this.features.set(name, featureLevel)
        return
      }
      case 'ClientQuotaRecord':
        return this.#setQuota(record.value)
      case 'UserScramCredentialRecord': {
        const { name, mechanism, salt, storedKey, serverKey, iterations } = record.value
        const own = this.scramCredentials.get(name) ?? new Map<number, ScramCredential>()
        this.scramCredentials.set(name, own)
        // The bytes are copied, because the record is a view of a buffer that is reused.
        own.set(mechanism, {
          salt: lastingCopy(salt),
          storedKey: lastingCopy(storedKey),
          serverKey: lastingCopy(serverKey),
          iterations,
        })
        return
      }
      case 'RemoveUserScramCredentialRecord': {
        const own = this.scramCredentials.get(record.value.name)
        own?.delete(record.value.mechanism)
        if (own?.size === 0) this.scramCredentials.delete(record.value.name)
        return
      }
      case 'ProducerIdsRecord':
        this.nextProducerId = record.value.nextProducerId
        return
      case 'RegisterBrokerRecord':
        this.brokers.set(record.value.brokerId, record.value)
        return
      case 'UnregisterBrokerRecord':
        this.brokers.delete(record.value.brokerId)
        return
      case 'BrokerRegistrationChangeRecord':
        return this.#changeBroker(record.value)
      case 'FenceBrokerRecord':
      case 'UnfenceBrokerRecord': {
        const { id, epoch } = record.value
        const fenced = record.type === 'FenceBrokerRecord'
        this.brokers.set(id, { ...this.#broker(id, epoch), fenced })
        return
      }
      case 'RegisterControllerRecord':
        this.controllers.set(record.value.controllerId, record.value)
        return
      case 'UnregisterControllerRecord':
        this.controllers.delete(record.value.controllerId)
        return
      case 'ClearElrRecord':
        return this.#clearElr(record.value.topicName)
      case 'AccessControlEntryRecord':
        this.accessControl.add(record.value)
        return
      case 'RemoveAccessControlEntryRecord':
        this.accessControl.delete(record.value.id)
        return
      case 'DelegationTokenRecord':
        this.delegationTokens.set(record.value.tokenId, record.value)
        return
      case 'RemoveDelegationTokenRecord':
        this.delegationTokens.delete(record.value.tokenId)
        return
      // These records change nothing here. `MetadataReplay` handles the transactions.
      case 'BeginTransactionRecord':
      case 'EndTransactionRecord':
      case 'AbortTransactionRecord':
      case 'NoOpRecord':
      case 'ZkMigrationStateRecord':
        return
    }
  }

  /** Returns a broker's registration, and throws unless it exists and has this epoch. */
  #broker(id: number, epoch: bigint): RegisterBrokerRecord {
    const broker = this.brokers.get(id)
    if (broker?.brokerEpoch === epoch) return broker
    const reason = broker === undefined ? 'is not registered' : `has epoch ${broker.brokerEpoch}`
    throw new Error(`broker ${id} changes in epoch ${epoch}, but ${reason}`)
  }

  #changeBroker(record: BrokerRegistrationChangeRecord): void {
    const { brokerId, brokerEpoch, fenced, inControlledShutdown, logDirs, cordonedLogDirs } = record
    const broker = this.#broker(brokerId, brokerEpoch)
    this.brokers.set(brokerId, {
      ...broker,
      // In the record, 0 means unchanged, 1 fences the broker and −1 unfences it.
      fenced: fenced === 0 ? broker.fenced : fenced > 0,
      inControlledShutdown: broker.inControlledShutdown || inControlledShutdown > 0,
      logDirs: logDirs.length > 0 ? logDirs : broker.logDirs,
      cordonedLogDirs: cordonedLogDirs ?? broker.cordonedLogDirs,
    })
  }

  /** @param topicName the topic, or '' for all topics */
  #clearElr(topicName: string): void {
    const named = this.topics.get(this.#topicIds.get(topicName) ?? '')
    if (named === undefined && topicName !== '') throw new Error(`there is no topic ${topicName}`)
    for (const topic of named === undefined ? this.topics.values() : [named]) {
      const partitions = this.#partitionsToChange(topic)
      for (const [id, partition] of partitions) partitions.set(id, withoutElr(partition))
    }
  }

  #configsOf(resourceType: number): Map<string, Map<string, string>> | undefined {
    switch (resourceType) {
      case RESOURCE_TYPES.topic:
        return this.topicConfigs
      case RESOURCE_TYPES.broker:
        return this.brokerConfigs
      case RESOURCE_TYPES['client-metrics']:
        return this.clientMetricsConfigs
      case RESOURCE_TYPES.group:
        return this.groupConfigs
      default:
        return undefined
    }
  }

  #setConfig(
    configs: Map<string, Map<string, string>>,
    resource: string,
    name: string,
    value: string | null,
  ): void {
    let own = configs.get(resource)
    // A map that an image refers to is copied before it is changed. Brokers' configs are exempt:
    // they may be very many, so each image copies them itself, in steps.
    if (own === undefined || (configs !== this.brokerConfigs && !this.#unpublished.has(own))) {
      own = new Map(own)
      this.#unpublished.add(own)
    }
    if (value === null) own.delete(name)
    else own.set(name, value)
    if (own.size === 0) configs.delete(resource)
    else configs.set(resource, own)
  }

  #setQuota({ entity, key: name, value, remove }: ClientQuotaRecord): void {
    const names = new Map(entity.map(({ entityType, entityName }) => [entityType, entityName]))
    const key = quotaKey(names)
    const values = new Map(this.clientQuotas.get(key)?.values)
    if (remove) values.delete(name)
    else values.set(name, value)
    if (values.size === 0) this.clientQuotas.delete(key)
    else this.clientQuotas.set(key, { entity: names, values })
  }

  #topic(topicId: string): TopicState {
    const topic = this.topics.get(topicId)
    if (topic === undefined) throw new Error(`there is no topic ${topicId}`)
    return topic
  }

  /** Returns a topic's partitions for a change, and drops its cached image. */
  #partitionsToChange(topic: TopicState): TopicState['partitions'] {
    this.#images.delete(topic)
    return topic.partitions
  }

  #addPartition(record: PartitionRecord): void {
    const topic = this.#topic(record.topicId)
    this.#partitionsToChange(topic).set(record.partitionId, partitionOf(record))
    this.#setAssignmentEpoch(topic, record.partitionId, record.leaderEpoch)
    this.#topicsRevision = {}
  }

  #changePartition(record: PartitionChangeRecord): void {
    const topic = this.#topic(record.topicId)
    const { name } = topic
    const partitions = this.#partitionsToChange(topic)
    const before = partitions.get(record.partitionId)
    if (before === undefined) throw new Error(`there is no partition ${name}-${record.partitionId}`)
    const after = mergePartition(before, record)
    partitions.set(record.partitionId, after)
    if (record.replicas !== null)
      this.#setAssignmentEpoch(topic, record.partitionId, after.leaderEpoch)
  }

  #setAssignmentEpoch(topic: TopicState, partition: number, leaderEpoch: number): void {
    const epochs = this.assignmentEpochs.get(topic) ?? []
    epochs[partition] = leaderEpoch
    this.assignmentEpochs.set(topic, epochs)
  }

  topicIdOf(name: string): string | undefined {
    return this.#topicIds.get(name)
  }

  /** Returns the ids of the brokers that hold at least one replica. */
  replicaBrokers(): Set<number> {
    const found = new Set<number>()
    for (const { partitions } of this.topics.values()) {
      for (const { replicas } of partitions.values()) for (const id of replicas) found.add(id)
    }
    return found
  }

  /**
   * Returns an immutable image of the state. A topic whose partitions have not changed keeps the
   * same `TopicImage` object. Throws an Error if a topic lacks one of its partitions.
   */
  image(clusterId: string, nodeId: number): MetadataImage {
    return runToCompletion(this.imageInSteps(clusterId, nodeId))
  }

  /** Does the work of {@link image} in steps. No record may be replayed between them. */
  *imageInSteps(clusterId: string, nodeId: number): Steps<MetadataImage> {
    const topics = this.#byName.next(this.#topicsRevision, this.topics.size)
    const topicsById = this.#byId.next(this.#topicsRevision, this.topics.size)
    for (const state of this.topics.values()) {
      const { name, topicId, partitions } = state
      let topic = this.#images.get(state)
      if (topic === undefined) {
        topic = { name, topicId, partitions: yield* partitionImages(name, partitions) }
        this.#images.set(state, topic)
      }
      topics.set(name, topic)
      // Both large maps resize at the same topic, so each insertion gets a step of its own.
      if (topics.size > ENTRIES_PER_STEP) yield
      topicsById.set(topicId, topic)
      yield
    }
    this.#unpublished = new WeakSet()
    const clusterConfigs = yield* mergeMaps(this.brokerConfigs.get(''))
    const nodeConfigs = yield* mergeMaps(this.brokerConfigs.get(String(nodeId)))
    return {
      clusterId,
      nodeId,
      topics,
      topicsById,
      topicsRevision: this.#topicsRevision,
      creationRevision: this.#creationRevision,
      topicConfigs: yield* mergeMaps(this.topicConfigs),
      brokerConfigs: yield* mergeMaps(clusterConfigs, nodeConfigs),
      clusterConfigs,
      nodeConfigs,
      clientMetricsConfigs: yield* mergeMaps(this.clientMetricsConfigs),
      groupConfigs: yield* mergeMaps(this.groupConfigs),
      clientQuotas: yield* mergeMaps(this.clientQuotas),
      scramCredentials: yield* mergeMaps(this.scramCredentials),
      otherBrokers: new Map(
        Array.from(
          this.brokers.values(),
          ({ brokerId, brokerEpoch }) => [brokerId, brokerEpoch] as const,
        ).filter(([id]) => id !== nodeId),
      ),
      features: new Map([
        ...this.features,
        ...(this.kraftVersion > 0 ? [[KRAFT_VERSION_FEATURE, this.kraftVersion] as const] : []),
      ]),
      nextProducerId: this.nextProducerId,
    }
  }
}

/**
 * Copies maps into one, in which later maps win. It works in steps, because a cluster's maps may
 * have any size.
 */
function* mergeMaps<Value>(
  ...maps: readonly (ReadonlyMap<string, Value> | undefined)[]
): Steps<Map<string, Value>> {
  const all = new Map<string, Value>()
  let count = 0
  for (const map of maps) {
    for (const [key, value] of map ?? []) {
      all.set(key, value)
      if (++count % ENTRIES_PER_STEP === 0 || key.length > HASHED_CHARS) yield
    }
  }
  return all
}

function* partitionImages(
  topic: string,
  partitions: ReadonlyMap<number, PartitionState>,
): Steps<PartitionImage[]> {
  const images = new Array<PartitionImage>(partitions.size)
  for (let id = 0; id < partitions.size; id++) {
    const partition = partitions.get(id)
    if (partition === undefined) {
      throw new Error(`${topic} has ${partitions.size} partitions, but no partition ${id}`)
    }
    images[id] = { leaderEpoch: partition.leaderEpoch, partitionEpoch: partition.partitionEpoch }
    if ((id + 1) % PARTITIONS_PER_STEP === 0) yield
  }
  return images
}
