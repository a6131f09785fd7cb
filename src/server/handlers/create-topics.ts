import type { NewTopic } from '../../kafka/internal-topics/metadata/image.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  CREATE_TOPICS_REQUEST,
  type CreatableTopic,
  type CreateTopicsRequest,
} from '../../kafka/protocol/messages/create-topics-request.ts'
import {
  CREATE_TOPICS_RESPONSE,
  type CreatableTopicResult,
  type CreateTopicsResponse,
} from '../../kafka/protocol/messages/create-topics-response.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import {
  apiError,
  type ApiError,
  attemptedInSteps,
  isApiFailure,
  NO_ERROR,
  TOPIC_REFUSED,
} from '../replicas/api-error.ts'
import type { Rights } from '../security/authorizer.ts'
import { type AdminServices, brokerIdsOf } from '../services.ts'
import { assignmentFault, unequalAssignment } from '../topics/replica-assignment.ts'
import { newTopic } from '../topics/topic-manager.ts'
import { topicNameFault } from '../topics/names.ts'
import { int32Key } from '../../base/collections/safe-key.ts'
import { MAX_NEW_PARTITIONS } from '../../base/partition-limit.ts'

export const TOO_MANY_PARTITIONS = 'Excessively large number of partitions per request.'
/** The partition count or replication factor with which a request asks for the broker's default. */
const USE_DEFAULT = -1

/** The layout and configs of a requested topic that has passed validation. */
type TopicPlan = Pick<NewTopic, 'assignments' | 'configs' | 'partitionCount'> & {
  readonly replicationFactor: number
}

/**
 * Creates topics, each on its own: one may be refused and the others created. Answers when their logs are open.
 *
 * Kafka: core/server/ControllerApis.scala, createTopics; controller/ReplicationControlManager.java, createTopics
 */
export function createTopicsHandler(services: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.CreateTopics,
    request: CREATE_TOPICS_REQUEST,
    response: CREATE_TOPICS_RESPONSE,
    writes: true,
    cost: { namesPartitions: true },
    handle: (request, { rights }) => createAll(services, request, rights),
  })
}

function* createAll(
  services: AdminServices,
  request: CreateTopicsRequest,
  rights: Rights,
): Steps<CreateTopicsResponse> {
  // All topics are checked before the first is created: names of one request do not collide with each other.
  const plans = new Map<string, TopicPlan | ApiError>()
  const check = planner(services, request, plans)
  const mayCreateAny = rights.may('create', 'cluster')
  for (const topic of request.topics) {
    if (mayCreateAny || rights.may('create', 'topic', topic.name)) check(topic)
    else plans.set(topic.name, apiError('TOPIC_AUTHORIZATION_FAILED', 'Authorization failed.'))
    yield
  }
  const topics: CreatableTopicResult[] = []
  for (const [name, plan] of plans) {
    const how = { ...request, mayDescribe: rights.may('describeConfigs', 'topic', name) }
    topics.push(
      'errorCode' in plan ? { name, ...plan } : yield* createOne(services, name, plan, how),
    )
    yield
  }
  return { topics }
}

/**
 * Returns a function that validates one topic of the request, and adds its plan or error to
 * `plans`.
 */
function planner(
  services: AdminServices,
  { topics }: CreateTopicsRequest,
  plans: Map<string, TopicPlan | ApiError>,
): (topic: CreatableTopic) => void {
  const defaultCount = services.config.number('num.partitions')
  const total = topics.reduce((sum, topic) => sum + Math.max(0, countOf(topic, defaultCount)), 0)
  return (topic) => {
    const isRepeated = plans.has(topic.name)
    if (isRepeated) plans.set(topic.name, apiError('INVALID_REQUEST', 'Duplicate topic name.'))
    else if (total > MAX_NEW_PARTITIONS) {
      plans.set(topic.name, apiError('POLICY_VIOLATION', TOO_MANY_PARTITIONS))
    } else plans.set(topic.name, plan(services, topic))
  }
}

function countOf(topic: CreatableTopic, defaultCount: number): number {
  if (topic.assignments.length > 0) return topic.assignments.length
  return topic.numPartitions === USE_DEFAULT ? defaultCount : topic.numPartitions
}

function plan(services: AdminServices, topic: CreatableTopic): TopicPlan | ApiError {
  const { metadata, topics, config, configs } = services
  const { name } = topic
  if (name === METADATA_TOPIC) {
    return apiError('INVALID_REQUEST', `Creation of internal topic ${name} is prohibited.`)
  }
  const nameFault = topicNameFault(name)
  if (nameFault !== undefined) return apiError('INVALID_TOPIC_EXCEPTION', nameFault)
  if (metadata.image.topics.has(name)) return alreadyExistsError(name)
  const collision = topics.collision(name)
  if (collision !== undefined) {
    return apiError(
      'INVALID_TOPIC_EXCEPTION',
      `Topic '${name}' collides with existing topic: ${collision}`,
    )
  }
  const own = new Map<string, string>()
  const withoutValue: string[] = []
  for (const { name: key, value } of topic.configs) {
    if (value === null) withoutValue.push(key)
    else own.set(key, value)
  }
  if (withoutValue.length > 0) {
    const names = withoutValue.join(',')
    return apiError('INVALID_CONFIG', `Null value not supported for topic configs: ${names}`)
  }
  return (
    configs.checkNewTopic(own) ??
    layoutFault(services, topic) ?? {
      partitionCount: countOf(topic, config.number('num.partitions')),
      configs: own,
      ...layoutOf(services, topic),
    }
  )
}

/**
 * Returns the assignments and the replication factor of a validated topic. The factor is capped at
 * the number of brokers, which matters only if `lenientReplication` has let a larger one pass.
 */
function layoutOf(
  services: AdminServices,
  topic: CreatableTopic,
): Pick<TopicPlan, 'assignments' | 'replicationFactor'> {
  const assignments = topic.assignments
    .toSorted((a, b) => a.partitionIndex - b.partitionIndex)
    .map(({ brokerIds }) => brokerIds)
  const [first] = assignments
  if (first !== undefined) return { assignments, replicationFactor: first.length }
  const { length } = brokerIdsOf(services)
  return { replicationFactor: Math.min(replicasOf(topic, services), length) }
}

function replicasOf({ replicationFactor }: CreatableTopic, { config }: AdminServices): number {
  return replicationFactor === USE_DEFAULT
    ? config.number('default.replication.factor')
    : replicationFactor
}

function alreadyExistsError(name: string): ApiError {
  return apiError('TOPIC_ALREADY_EXISTS', `Topic '${name}' already exists.`)
}

/**
 * Returns the error for an invalid number of partitions or replicas, or for an invalid assignment.
 * Returns undefined if all are valid.
 */
function layoutFault(services: AdminServices, topic: CreatableTopic): ApiError | undefined {
  const brokers = brokerIdsOf(services)
  if (topic.assignments.length > 0) return assignmentsFault(topic, brokers)
  const { numPartitions, replicationFactor } = topic
  if (replicationFactor < USE_DEFAULT || replicationFactor === 0) {
    return apiError(
      'INVALID_REPLICATION_FACTOR',
      'Replication factor must be larger than 0, or -1 to use the default value.',
    )
  }
  if (numPartitions < USE_DEFAULT || numPartitions === 0) {
    return apiError(
      'INVALID_PARTITIONS',
      'Number of partitions was set to an invalid non-positive value.',
    )
  }
  const replicas = replicasOf(topic, services)
  if (replicas <= brokers.length || services.lenientReplication) return undefined
  return apiError(
    'INVALID_REPLICATION_FACTOR',
    `Unable to replicate the partition ${replicas} time(s): The target replication factor of ${replicas} cannot be reached because only ${brokers.length} broker(s) are registered.`,
  )
}

function assignmentsFault(topic: CreatableTopic, brokers: readonly number[]): ApiError | undefined {
  const refused = (message: string): ApiError => apiError('INVALID_REPLICA_ASSIGNMENT', message)
  if (topic.replicationFactor !== USE_DEFAULT) {
    return apiError(
      'INVALID_REQUEST',
      'A manual partition assignment was specified, but replication factor was not set to -1.',
    )
  }
  if (topic.numPartitions !== USE_DEFAULT) {
    return apiError(
      'INVALID_REQUEST',
      'A manual partition assignment was specified, but numPartitions was not set to -1.',
    )
  }
  const seen = new Set<number>()
  const replicas = topic.assignments[0]?.brokerIds.length ?? 0
  for (const { partitionIndex, brokerIds } of topic.assignments) {
    if (seen.has(int32Key(partitionIndex))) {
      return refused(`Found multiple manual partition assignments for partition ${partitionIndex}`)
    }
    const fault = assignmentFault(brokerIds, brokers)
    if (fault !== undefined) return refused(fault)
    if (brokerIds.length !== replicas) return refused(unequalAssignment(brokerIds.length, replicas))
    seen.add(int32Key(partitionIndex))
  }
  for (let i = 0; i < seen.size; i++) {
    if (!seen.has(int32Key(i))) {
      return refused('partitions should be a consecutive 0-based integer sequence')
    }
  }
  return undefined
}

function* createOne(
  { topics, descriptions, metadata }: AdminServices,
  name: string,
  plan: TopicPlan,
  { validateOnly, mayDescribe }: { readonly validateOnly: boolean; readonly mayDescribe: boolean },
): Steps<CreatableTopicResult> {
  const { partitionCount, configs, replicationFactor } = plan
  const change = { ...newTopic(name, partitionCount, configs), ...plan }
  // Another request may have created the topic since it was validated, or may do so while this
  // creation is queued.
  if (metadata.image.topics.has(name)) return { name, ...alreadyExistsError(name) }
  if (!validateOnly) {
    const creationOutcome = yield* attemptedInSteps(topics.createInSteps(change), (topic) =>
      topic === undefined ? alreadyExistsError(name) : NO_ERROR,
    )
    if (isApiFailure(creationOutcome)) return { name, ...creationOutcome }
  }
  // With validateOnly Kafka returns an id, too.
  const result = { name, topicId: change.topicId, ...NO_ERROR }
  if (!mayDescribe) return { ...result, topicConfigErrorCode: TOPIC_REFUSED.errorCode }
  return {
    ...result,
    numPartitions: partitionCount,
    replicationFactor,
    configs: descriptions.topic(configs).map((each) => ({
      name: each.name,
      value: configs.get(each.name) ?? each.value,
      readOnly: each.readOnly,
      configSource: each.source,
      isSensitive: each.isSensitive,
    })),
  }
}
