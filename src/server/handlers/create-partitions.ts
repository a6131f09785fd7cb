import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  CREATE_PARTITIONS_REQUEST,
  type CreatePartitionsTopic,
} from '../../kafka/protocol/messages/create-partitions-request.ts'
import {
  CREATE_PARTITIONS_RESPONSE,
  type CreatePartitionsTopicResult,
} from '../../kafka/protocol/messages/create-partitions-response.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import {
  apiError,
  type ApiError,
  attemptedInSteps,
  NO_ERROR,
  TOPIC_REFUSED,
} from '../replicas/api-error.ts'
import { isInternalTopic } from '../replicas/partition.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { type AdminServices, brokerIdsOf } from '../services.ts'
import { assignmentFault } from '../topics/replica-assignment.ts'
import { MAX_NEW_PARTITIONS } from '../../base/partition-limit.ts'
import { TOO_MANY_PARTITIONS } from './create-topics.ts'

/**
 * Adds partitions to topics. Existing keys may then belong to another partition.
 *
 * Kafka: core/server/ControllerApis.scala and controller/ReplicationControlManager.java, createPartitions
 */
export function createPartitionsHandler(services: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.CreatePartitions,
    request: CREATE_PARTITIONS_REQUEST,
    response: CREATE_PARTITIONS_RESPONSE,
    writes: true,
    cost: { namesPartitions: true },
    *handle({ topics, validateOnly }, { rights }) {
      // A topic that the request names more than once maps to undefined.
      const wanted = new Map<string, CreatePartitionsTopic | undefined>()
      for (const topic of topics) {
        wanted.set(topic.name, wanted.has(topic.name) ? undefined : topic)
      }
      const results: CreatePartitionsTopicResult[] = []
      for (const [name, topic] of wanted) {
        const outcome =
          topic === undefined
            ? apiError('INVALID_REQUEST', 'Duplicate topic name.')
            : rights.may('alter', 'topic', name)
              ? yield* add(services, topic, validateOnly)
              : TOPIC_REFUSED
        results.push({ name, ...outcome })
        yield
      }
      return { throttleTimeMs: 0, results }
    },
  })
}

function* add(
  services: AdminServices,
  wanted: CreatePartitionsTopic,
  validateOnly: boolean,
): Steps<ApiError> {
  const { metadata, topics } = services
  const { name, count, assignments } = wanted
  const topic = metadata.image.topics.get(name)
  if (topic === undefined) return apiError('UNKNOWN_TOPIC_OR_PARTITION')
  const before = topic.partitions.length
  const added = count - before
  if (added === 0) {
    return apiError('INVALID_PARTITIONS', `Topic already has ${before} partition(s).`)
  }
  if (added < 0) {
    return apiError(
      'INVALID_PARTITIONS',
      `The topic ${name} currently has ${before} partition(s); ${count} would not be an increase.`,
    )
  }
  // Kafka allows this, but after its next start the groups and transactional ids map to other
  // partitions than those that hold their records.
  if (isInternalTopic(name)) {
    return apiError(
      'INVALID_PARTITIONS',
      `The coordinators find their records in ${name} by its number of partitions, which cannot be changed.`,
    )
  }
  if (assignments !== null) {
    if (assignments.length !== added) {
      return apiError(
        'INVALID_REPLICA_ASSIGNMENT',
        `Attempted to add ${added} additional partition(s), but only ${assignments.length} assignment(s) were specified.`,
      )
    }
    for (const { brokerIds } of assignments) {
      const fault = assignmentFault(brokerIds, brokerIdsOf(services))
      if (fault !== undefined) return apiError('INVALID_REPLICA_ASSIGNMENT', fault)
    }
  }
  // The limit is Kafka's, although Kafka answers UNKNOWN_SERVER_ERROR above it.
  if (added > MAX_NEW_PARTITIONS) return apiError('POLICY_VIOLATION', TOO_MANY_PARTITIONS)
  if (validateOnly) return NO_ERROR
  const how = { assignments: assignments?.map(({ brokerIds }) => brokerIds) }
  const outcome = yield* attemptedInSteps(
    topics.addPartitionsInSteps(topic, count, how),
    (isAdded) => (isAdded ? NO_ERROR : undefined),
  )
  // Without an outcome, another request has changed the topic meanwhile, so validate again.
  return outcome ?? (yield* add(services, wanted, false))
}
