import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  METADATA_REQUEST,
  type MetadataRequest,
  type MetadataRequestTopic,
} from '../../kafka/protocol/messages/metadata-request.ts'
import {
  METADATA_RESPONSE,
  type MetadataResponse,
  type MetadataResponsePartition,
  type MetadataResponseTopic,
} from '../../kafka/protocol/messages/metadata-response.ts'
import { ZERO_UUID } from '../../kafka/protocol/reader.ts'
import { isValidTopicName } from '../../storage/index.ts'
import { filterInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { errorNameOf } from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { ELEMENT_BYTES, FEW_ELEMENTS, MANY_ELEMENTS } from '../scheduling/request-cost.ts'
import { withoutRepetitions } from '../network/repetitions.ts'
import { authorizedOperations, clusterOperations, type Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'
import { MAX_NEW_PARTITIONS } from '../../base/partition-limit.ts'
import type { MetadataImage, TopicImage } from '../../kafka/internal-topics/metadata/image.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { isInternalTopic } from '../replicas/partition.ts'

/** The first version in which null asks for all topics. Before it, an empty list does. */
const NULL_FOR_ALL_VERSION = 1
const TOPIC_ID_VERSION = 10
/**
 * The first version that reports LISTENER_NOT_FOUND for a leader without the client's listener.
 * Earlier versions get LEADER_NOT_AVAILABLE.
 */
const LISTENER_VERSION = 6
const NULL_NAME_VERSION = 12
const AUTO_CREATE_VERSION = 4
/**
 * The first version that may ask for authorized operations. Those of the cluster can be asked for
 * only up to version 10.
 */
const OPERATIONS_VERSION = 8

/**
 * Describes the brokers and topics, and auto-creates missing topics. A single node creates them
 * itself, and a broker in a cluster asks the controllers.
 *
 * Kafka: core/server/KafkaApis.scala, handleTopicMetadataRequest
 */
export function metadataHandler(services: BrokerServices): ApiHandler {
  const { metadata, topics, config, readOnly } = services
  return serveApi({
    api: APIS.Metadata,
    request: METADATA_REQUEST,
    response: METADATA_RESPONSE,
    cost: {
      namesPartitions: true,
      listsAll: (request, apiVersion) =>
        asksForAll(request, apiVersion) && partitionCountOf(metadata.image) > MANY_ELEMENTS,
      responseBytes: (request, apiVersion) => {
        const { image } = metadata
        if (asksForAll(request, apiVersion)) return partitionCountOf(image) * ELEMENT_BYTES
        const found = request.topics?.map(({ name, topicId }) =>
          topicId === ZERO_UUID ? image.topics.get(name ?? '') : image.topicsById.get(topicId),
        )
        let partitions = 0
        for (const topic of found ?? []) partitions += topic?.partitions.length ?? 0
        return partitions * ELEMENT_BYTES
      },
    },
    handle: (request, context) => {
      const { apiVersion, advertised, connection, schedule, rights } = context
      const mayCreate =
        !readOnly &&
        config.boolean('auto.create.topics.enable') &&
        (apiVersion < AUTO_CREATE_VERSION || request.allowAutoTopicCreation)
      const isAll = asksForAll(request, apiVersion)
      const asksTopicOperations =
        apiVersion >= OPERATIONS_VERSION && request.includeTopicAuthorizedOperations
      const asksClusterOperations =
        apiVersion >= OPERATIONS_VERSION && request.includeClusterAuthorizedOperations
      const finish = function* (
        answers: MetadataResponseTopic[],
      ): Generator<void, MetadataResponse, void> {
        for (const [i, topic] of asksTopicOperations ? answers.entries() : []) {
          answers[i] = withOperations(topic, rights)
          yield
        }
        const { nodeId, clusterId } = metadata.image
        return {
          brokers: services.nodes.all(advertised).filter(({ isFenced }) => !isFenced),
          clusterId,
          // The broker names itself as the controller. Clients then send it their admin requests,
          // which it forwards in a cluster.
          controllerId: nodeId,
          topics: answers,
          throttleTimeMs: 0,
          ...(asksClusterOperations && { clusterAuthorizedOperations: clusterOperations(rights) }),
        }
      }
      if (isAll) {
        return describeAll(rights, apiVersion, finish)
      }
      const { controllers } = topics
      const describeRequested = function* (): Steps<MetadataResponse> {
        const wanted = yield* distinctTopics(request.topics ?? [])
        // Infinity stands for a request for which this broker creates no topic itself.
        const newPartitionCount =
          mayCreate && controllers === undefined ? createdPartitions(services, wanted) : Infinity
        let createsHere = newPartitionCount <= MAX_NEW_PARTITIONS
        // Creating thousands of topics takes minutes, so let other large Metadata requests start
        // meanwhile.
        if (createsHere && newPartitionCount > 0) schedule.releasePermit()
        // Many requests may be waiting for new topics. To bound their memory, partitions are
        // described only after the wait, and `readmit` lets only a few requests continue at a time.
        const found: (TopicImage | MetadataResponseTopic)[] = []
        for (const topic of wanted) {
          found.push(
            yield* findOrCreateTopic(services, topic, {
              mayCreate,
              createsHere,
              apiVersion,
              rights,
            }),
          )
          // Stop creating topics for a client that has gone, or that is leaving and has named many.
          if (connection.isClosed || (connection.leaving.aborted && found.length > FEW_ELEMENTS))
            createsHere = false
          yield
        }
        if (newPartitionCount <= MAX_NEW_PARTITIONS && found.some((each) => 'errorCode' in each)) {
          yield schedule.readmit()
        }
        const answers: MetadataResponseTopic[] = []
        for (const each of found) {
          answers.push(
            'errorCode' in each ? each : yield* describeTopic(services, each, apiVersion),
          )
          yield
        }
        if (mayCreate) controllers?.create(missingOf(answers), context)
        return yield* finish(answers)
      }
      return describeRequested()
    },
  })

  function* describeAll(
    rights: Rights,
    apiVersion: number,
    finish: (answers: MetadataResponseTopic[]) => Generator<void, MetadataResponse, void>,
  ): Generator<void, MetadataResponse, void> {
    const answers: MetadataResponseTopic[] = []
    for (const topic of metadata.image.topics.values()) {
      if (rights.may('describe', 'topic', topic.name))
        answers.push(yield* describeTopic(services, topic, apiVersion))
      yield
    }
    return yield* finish(answers)
  }

  /**
   * Removes repeated topics, so that each is answered once. If an entry has an id, its name is
   * ignored.
   */
  function distinctTopics(wanted: readonly MetadataRequestTopic[]): Steps<MetadataRequestTopic[]> {
    const keyOf = ({ topicId, name }: MetadataRequestTopic): string =>
      topicId === ZERO_UUID ? ` ${name ?? ''}` : topicId
    const isNew = withoutRepetitions()
    return filterInSteps(wanted, (topic) => isNew(keyOf(topic)))
  }

  /** Returns an upper bound for the number of partitions that the request would auto-create. */
  function createdPartitions(
    { metadata: store }: BrokerServices,
    wanted: readonly MetadataRequestTopic[],
  ): number {
    const unknown = wanted.filter(({ name }) => name !== null && !store.image.topics.has(name))
    return unknown.length * config.number('num.partitions')
  }

  function* findOrCreateTopic(
    { metadata: store }: BrokerServices,
    wanted: MetadataRequestTopic,
    options: {
      readonly mayCreate: boolean
      /**
       * Whether this broker creates a missing topic itself, as opposed to the controllers or
       * nobody.
       */
      readonly createsHere: boolean
      readonly apiVersion: number
      readonly rights: Rights
    },
  ): Steps<TopicImage | MetadataResponseTopic> {
    const { mayCreate, createsHere, apiVersion, rights } = options
    // The metadata image is not kept in a variable, because each of many waiting requests might
    // then keep a different image in memory.
    if (apiVersion >= TOPIC_ID_VERSION && wanted.topicId !== ZERO_UUID) {
      const topic = store.image.topicsById.get(wanted.topicId)
      if (topic === undefined) return refused('UNKNOWN_TOPIC_ID', null, wanted.topicId, apiVersion)
      return rights.may('describe', 'topic', topic.name)
        ? topic
        : refused('TOPIC_AUTHORIZATION_FAILED', null, wanted.topicId, apiVersion)
    }
    const name = wanted.name ?? ''
    // Whether the topic exists is not disclosed.
    if (!rights.may('describe', 'topic', name)) {
      const answer = refused('TOPIC_AUTHORIZATION_FAILED', name, ZERO_UUID, apiVersion)
      return { ...answer, isInternal: false }
    }
    const topic = store.image.topics.get(name)
    if (topic !== undefined) return topic
    if (mayCreate && !rights.may('create', 'cluster') && !rights.may('create', 'topic', name)) {
      return refused('TOPIC_AUTHORIZATION_FAILED', name, ZERO_UUID, apiVersion)
    }
    if (!isValidTopicName(name))
      return refused('INVALID_TOPIC_EXCEPTION', name, ZERO_UUID, apiVersion)
    if (!createsHere || name === METADATA_TOPIC)
      return refused('UNKNOWN_TOPIC_OR_PARTITION', name, ZERO_UUID, apiVersion)
    const isInternal = isInternalTopic(name)
    if (!isInternal && topics.collision(name) !== undefined) {
      return refused('INVALID_TOPIC_EXCEPTION', name, ZERO_UUID, apiVersion)
    }
    try {
      yield* isInternal ? topics.ensureInternal(name) : topics.createByDefault(name)
    } catch (error) {
      return refused(errorNameOf(error), name, ZERO_UUID, apiVersion)
    }
    // Kafka gives this error too, because it has the topic only a moment later. Clients then retry.
    return refused('UNKNOWN_TOPIC_OR_PARTITION', name, ZERO_UUID, apiVersion)
  }
}

/**
 * Estimates the number of partitions in the cluster, for the scheduler. With many topics it counts
 * one for each, because the estimate runs while the request still counts as cheap.
 */
function partitionCountOf({ topics }: MetadataImage): number {
  if (topics.size > MANY_ELEMENTS) return topics.size
  let count = 0
  for (const { partitions } of topics.values()) count += partitions.length
  return count
}

/**
 * Returns the names of the topics that were answered as unknown, which are valid but do not exist.
 */
function missingOf(answers: readonly MetadataResponseTopic[]): readonly string[] {
  return answers.flatMap(({ errorCode, name }) =>
    errorCode === ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION && name !== null ? [name] : [],
  )
}

function* describeTopic(
  services: BrokerServices,
  topic: TopicImage,
  apiVersion: number,
): Generator<void, MetadataResponseTopic, void> {
  const partitions: MetadataResponsePartition[] = []
  for (const partition of topic.partitions) {
    const row = services.nodes.partitionRow(topic.name, partitions.length, partition)
    const isUnknownError =
      apiVersion < LISTENER_VERSION && row.errorCode === ERROR_CODES.LISTENER_NOT_FOUND
    partitions.push(isUnknownError ? { ...row, errorCode: ERROR_CODES.LEADER_NOT_AVAILABLE } : row)
    if (partitions.length % MANY_ELEMENTS === 0) yield
  }
  return {
    errorCode: ERROR_CODES.NONE,
    name: topic.name,
    ...(apiVersion >= TOPIC_ID_VERSION && { topicId: topic.topicId }),
    isInternal: isInternalTopic(topic.name),
    partitions,
  }
}

/**
 * Adds the operations that the client may perform on a topic, unless it may not even describe the
 * topic.
 */
function withOperations(topic: MetadataResponseTopic, rights: Rights): MetadataResponseTopic {
  const { errorCode, name } = topic
  if (name === null || errorCode === ERROR_CODES.TOPIC_AUTHORIZATION_FAILED) return topic
  return { ...topic, topicAuthorizedOperations: authorizedOperations(rights, 'topic', name) }
}

function refused(
  error: ErrorName,
  name: string | null,
  topicId: string,
  apiVersion: number,
): MetadataResponseTopic {
  return {
    errorCode: ERROR_CODES[error],
    name: name === null && apiVersion < NULL_NAME_VERSION ? '' : name,
    ...(apiVersion >= TOPIC_ID_VERSION && { topicId }),
    isInternal: name !== null && isInternalTopic(name),
    partitions: [],
  }
}

function asksForAll({ topics }: MetadataRequest, apiVersion: number): boolean {
  return topics === null || (apiVersion < NULL_FOR_ALL_VERSION && topics.length === 0)
}
