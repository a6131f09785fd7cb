/**
 * Applies a `MetadataChange` to a `MetadataImage`, which is the broker's immutable view of the
 * cluster's metadata. Each change yields a new image that shares its unchanged maps with the old
 * one.
 *
 * `topicsRevision` and `creationRevision` are empty objects of which only the identity counts. A
 * change of any topic replaces the first, and the creation of a topic also replaces the second.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  type ConfigValues,
  type MetadataChange,
  type MetadataImage,
  type PartitionImage,
  type QuotaEntity,
  quotaKey,
  type TopicImage,
} from '../../kafka/internal-topics/metadata/image.ts'
import { eachInSteps, type Steps } from '../../base/concurrency/steps.ts'

/** The field of an image that holds the configs of each resource type. */
export const RESOURCE_LAYERS = {
  topic: 'topicConfigs',
  'client-metrics': 'clientMetricsConfigs',
  group: 'groupConfigs',
} as const
const NEW_PARTITION: PartitionImage = { leaderEpoch: 0, partitionEpoch: 0 }

/** Returns the image of a single-node cluster without topics. */
export function emptyImage(clusterId: string, nodeId: number): MetadataImage {
  return {
    clusterId,
    nodeId,
    topics: new Map(),
    topicsById: new Map(),
    topicsRevision: {},
    creationRevision: {},
    topicConfigs: new Map(),
    brokerConfigs: new Map(),
    clusterConfigs: new Map(),
    nodeConfigs: new Map(),
    clientMetricsConfigs: new Map(),
    groupConfigs: new Map(),
    clientQuotas: new Map(),
    scramCredentials: new Map(),
    otherBrokers: new Map(),
    features: new Map(),
    nextProducerId: 0n,
  }
}

type AnyMap = ReadonlyMap<unknown, unknown>

/**
 * Copy-on-write state for a list of changes. Each map of the image is copied at most once, and the
 * later changes of the list modify that copy in place.
 */
export class MapCopies {
  /** The copy of each original map. Each copy also maps to itself. */
  readonly #copies = new Map<AnyMap, AnyMap>()

  /** Returns the writable copy of a map, and makes it if necessary. */
  of<Key, Value>(map: ReadonlyMap<Key, Value>): Map<Key, Value> {
    return (this.#copies.get(map) ?? this.#keep(map, new Map(map))) as Map<Key, Value>
  }

  /**
   * Makes the copies that a change will need, and yields meanwhile, because a map may have 50,000
   * entries.
   */
  *prepare(image: MetadataImage, change: MetadataChange): Steps<void> {
    for (const map of mapsOf(image, change)) {
      if (this.#copies.has(map)) continue
      const copy = new Map<unknown, unknown>()
      yield* eachInSteps(map, ([key, value]) => copy.set(key, value))
      this.#keep(map, copy)
    }
  }

  #keep(map: AnyMap, copy: AnyMap): AnyMap {
    this.#copies.set(map, copy).set(copy, copy)
    return copy
  }
}

/** Returns the large maps that a change modifies. */
function mapsOf(image: MetadataImage, change: MetadataChange): readonly AnyMap[] {
  const { topics, topicsById, topicConfigs } = image
  if (change.kind === 'set-client-quotas') return [image.clientQuotas]
  if (change.kind === 'set-scram-credential') return [image.scramCredentials]
  if (change.kind === 'configure') {
    const { type } = change.resource
    return type === 'broker' ? [] : [image[RESOURCE_LAYERS[type]]]
  }
  const hasConfigs =
    change.kind === 'delete-topic' || (change.kind === 'create-topic' && change.configs.size > 0)
  if (hasConfigs) return [topics, topicsById, topicConfigs]
  return 'topicId' in change ? [topics, topicsById] : []
}

/**
 * Returns the image after a change.
 * @param copies may be shared by all changes of a list; only the image after the last change may
 * then be kept
 * @throws InvalidArgumentError for a change that does not fit the image
 */
export function applyChange(
  image: MetadataImage,
  change: MetadataChange,
  copies = new MapCopies(),
): MetadataImage {
  switch (change.kind) {
    case 'create-topic': {
      const { name, topicId, partitionCount, configs } = change
      if (image.topics.has(name)) throw new InvalidArgumentError(`there is a topic ${name} already`)
      const partitions = Array.from({ length: partitionCount }, () => NEW_PARTITION)
      const imageWithTopic = withTopic(
        { ...image, creationRevision: {} },
        { name, topicId, partitions },
        copies,
      )
      return configs.size === 0
        ? imageWithTopic
        : withTopicConfigs(imageWithTopic, name, configs, copies)
    }
    case 'create-partitions': {
      const topic = topicOf(image, change.topicId)
      const added = Math.max(0, change.partitionCount - topic.partitions.length)
      const partitions = [
        ...topic.partitions,
        ...Array.from({ length: added }, () => NEW_PARTITION),
      ]
      return withTopic(image, { ...topic, partitions }, copies)
    }
    case 'begin-epoch': {
      const topic = topicOf(image, change.topicId)
      const partitions = topic.partitions.with(change.partition, {
        leaderEpoch: change.leaderEpoch,
        partitionEpoch: 0,
      })
      return withTopic(image, { ...topic, partitions }, copies)
    }
    case 'delete-topic': {
      const { name, topicId } = topicOf(image, change.topicId)
      return {
        ...image,
        topics: without(copies.of(image.topics), name),
        topicsById: without(copies.of(image.topicsById), topicId),
        topicsRevision: {},
        topicConfigs: without(copies.of(image.topicConfigs), name),
      }
    }
    case 'configure': {
      const { type, name } = change.resource
      if (type === 'broker') {
        // An empty resource name stands for the default of all brokers.
        const layer = name === '' ? 'clusterConfigs' : 'nodeConfigs'
        const next = { ...image, [layer]: withChanges(image[layer], change.values) }
        return { ...next, brokerConfigs: new Map([...next.clusterConfigs, ...next.nodeConfigs]) }
      }
      const layer = RESOURCE_LAYERS[type]
      const own = image[layer].get(name) ?? new Map<string, string>()
      const values = withChanges(own, change.values)
      const configs = copies.of(image[layer])
      if (values.size === 0 && type !== 'topic') configs.delete(name)
      else configs.set(name, values)
      return { ...image, [layer]: configs }
    }
    case 'set-client-quotas':
      return withClientQuotas(image, change.entity, change.values, copies)
    case 'set-scram-credential': {
      const { user, mechanism, credential } = change
      const own = new Map(image.scramCredentials.get(user))
      if (credential === undefined) own.delete(mechanism)
      else own.set(mechanism, credential)
      const scramCredentials = copies.of(image.scramCredentials)
      if (own.size === 0) scramCredentials.delete(user)
      else scramCredentials.set(user, own)
      return { ...image, scramCredentials }
    }
    // The image does not hold ACLs.
    case 'add-acl':
    case 'remove-acl':
      return image
    case 'unregister-broker': {
      const otherBrokers = new Map(image.otherBrokers)
      otherBrokers.delete(change.brokerId)
      return { ...image, otherBrokers }
    }
    case 'set-feature': {
      const features = new Map(image.features)
      if (change.level === 0) features.delete(change.name)
      else features.set(change.name, change.level)
      return { ...image, features }
    }
    case 'reserve-producer-ids':
      return { ...image, nextProducerId: change.nextProducerId }
  }
}

/**
 * Returns the image after some quotas of an entity have changed. A value of undefined removes a
 * quota.
 */
function withClientQuotas(
  image: MetadataImage,
  entity: QuotaEntity,
  changes: ReadonlyMap<string, number | undefined>,
  copies: MapCopies,
): MetadataImage {
  const key = quotaKey(entity)
  const values = withChanges(
    image.clientQuotas.get(key)?.values ?? new Map<string, number>(),
    changes,
  )
  const clientQuotas = copies.of(image.clientQuotas)
  if (values.size === 0) clientQuotas.delete(key)
  else clientQuotas.set(key, { entity, values })
  return { ...image, clientQuotas }
}

export function withTopic(
  image: MetadataImage,
  topic: TopicImage,
  copies = new MapCopies(),
): MetadataImage {
  return {
    ...image,
    topics: copies.of(image.topics).set(topic.name, topic),
    topicsById: copies.of(image.topicsById).set(topic.topicId, topic),
    topicsRevision: {},
  }
}

function withTopicConfigs(
  image: MetadataImage,
  name: string,
  values: ConfigValues,
  copies: MapCopies,
): MetadataImage {
  return { ...image, topicConfigs: copies.of(image.topicConfigs).set(name, values) }
}

function topicOf(image: MetadataImage, topicId: string): TopicImage {
  const topic = image.topicsById.get(topicId)
  if (topic === undefined) throw new InvalidArgumentError(`there is no topic with id ${topicId}`)
  return topic
}

function without<V>(map: Map<string, V>, key: string): Map<string, V> {
  map.delete(key)
  return map
}

function withChanges<V>(
  values: ReadonlyMap<string, V>,
  changes: ReadonlyMap<string, V | undefined>,
): ReadonlyMap<string, V> {
  const copy = new Map(values)
  for (const [name, value] of changes) {
    if (value === undefined) copy.delete(name)
    else copy.set(name, value)
  }
  return copy
}
