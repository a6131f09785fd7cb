import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  DELETE_TOPICS_REQUEST,
  type DeleteTopicsRequest,
} from '../../kafka/protocol/messages/delete-topics-request.ts'
import {
  DELETE_TOPICS_RESPONSE,
  type DeletableTopicResult,
  type DeleteTopicsResponse,
} from '../../kafka/protocol/messages/delete-topics-response.ts'
import { ZERO_UUID } from '../../kafka/protocol/reader.ts'
import {
  apiError,
  type ApiError,
  attemptedInSteps,
  DEFAULT_MESSAGES,
  NO_ERROR,
  TOPIC_REFUSED,
} from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { Rights } from '../security/authorizer.ts'
import type { AdminServices } from '../services.ts'
import type { TopicImage } from '../../kafka/internal-topics/metadata/image.ts'
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'

/** First version that may name topics by their ids. */
const TOPIC_ID_VERSION = 6
/** First version with an error for `delete.topic.enable=false`. */
const DISABLED_VERSION = 3

/**
 * Deletes topics by their names or ids.
 *
 * Kafka: core/server/ControllerApis.scala, deleteTopics
 */
export function deleteTopicsHandler(services: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.DeleteTopics,
    request: DELETE_TOPICS_REQUEST,
    response: DELETE_TOPICS_RESPONSE,
    writes: true,
    handle: (request, { apiVersion, rights }) => {
      const wanted = wantedTopics(request, apiVersion)
      const responses: DeletableTopicResult[] = []
      const refusal =
        apiVersion < DISABLED_VERSION
          ? apiError('INVALID_REQUEST', 'This version does not support topic deletion.')
          : apiError('TOPIC_DELETION_DISABLED', 'Topic deletion is disabled.')
      if (!services.config.boolean('delete.topic.enable')) {
        return { responses: wanted.map(({ name, topicId }) => result(name, topicId, refusal)) }
      }
      const found = resolve(services, authorized(services, wanted, rights, responses), responses)
      return deleteAll(services, found, responses, refusal)
    },
  })
}

interface RequestedTopic {
  readonly name: string | null
  readonly topicId: string
}

function wantedTopics(request: DeleteTopicsRequest, apiVersion: number): readonly RequestedTopic[] {
  return apiVersion < TOPIC_ID_VERSION
    ? request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }))
    : request.topics
}

/**
 * Returns the topics that pass authorization, and adds an error to `responses` for the others. A
 * topic that the client may not even describe is refused whether it exists or not.
 */
function authorized(
  { metadata }: AdminServices,
  wanted: readonly RequestedTopic[],
  rights: Rights,
  responses: DeletableTopicResult[],
): readonly RequestedTopic[] {
  if (rights.may('delete', 'cluster')) return wanted
  return wanted.filter(({ name: given, topicId }) => {
    const name = given ?? metadata.image.topicsById.get(topicId)?.name
    if (name === undefined || rights.may('delete', 'topic', name)) return true
    const isVisible = rights.may('describe', 'topic', name)
    // A missing topic that the client may describe passes, so that it is reported as unknown.
    if (isVisible && !metadata.image.topics.has(name)) return true
    responses.push(result(isVisible ? name : given, topicId, TOPIC_REFUSED))
    return false
  })
}

/**
 * Looks up the topics to delete. Each unknown, duplicate or invalid entry gets one error in
 * `responses`.
 */
function resolve(
  { metadata }: AdminServices,
  wanted: readonly RequestedTopic[],
  responses: DeletableTopicResult[],
): readonly TopicImage[] {
  const { image } = metadata
  const refuse = (name: string | null, topicId: string, error: ApiError): void => {
    responses.push(result(name, topicId, error))
  }
  const names = new Map<string, number>()
  const ids = new Map<string, number>()
  for (const { name, topicId } of wanted) {
    if (name !== null && topicId !== ZERO_UUID) {
      const text = 'You may not specify both topic name and topic id.'
      refuse(name, topicId, apiError('INVALID_REQUEST', text))
    } else if (name !== null) names.set(name, (names.get(name) ?? 0) + 1)
    else if (topicId !== ZERO_UUID) ids.set(topicId, (ids.get(topicId) ?? 0) + 1)
    else {
      const text = 'Neither topic name nor id were specified.'
      refuse(null, ZERO_UUID, apiError('INVALID_REQUEST', text))
    }
  }
  const found = new Set<TopicImage>()
  for (const [topicId, count] of ids) {
    const topic = image.topicsById.get(topicId)
    if (count > 1) refuse(null, topicId, apiError('INVALID_REQUEST', 'Duplicate topic id.'))
    else if (topic === undefined) {
      refuse(null, topicId, apiError('UNKNOWN_TOPIC_ID', DEFAULT_MESSAGES.UNKNOWN_TOPIC_ID))
    } else found.add(topic)
  }
  for (const [name, count] of names) {
    const topic = image.topics.get(name)
    if (count > 1) refuse(name, ZERO_UUID, apiError('INVALID_REQUEST', 'Duplicate topic name.'))
    else if (topic === undefined) {
      const text = DEFAULT_MESSAGES.UNKNOWN_TOPIC_OR_PARTITION
      refuse(name, ZERO_UUID, apiError('UNKNOWN_TOPIC_OR_PARTITION', text))
      // A topic that is named both by id and by name is not deleted.
    } else if (found.delete(topic) || ids.has(topic.topicId)) {
      const text = 'The provided topic name maps to an ID that was already supplied.'
      refuse(name, topic.topicId, apiError('INVALID_REQUEST', text))
    } else found.add(topic)
  }
  return [...found]
}

/**
 * Deletes the topics one by one, and returns the response.
 * @param refusal the error for a topic that a mirror has copied from another cluster, which is not
 * deleted
 */
function* deleteAll(
  services: AdminServices,
  found: readonly TopicImage[],
  responses: DeletableTopicResult[],
  refusal: ApiError,
): Steps<DeleteTopicsResponse> {
  for (const topic of found) {
    const isMirrored = services.mirrored?.hasTopic(topic.name) === true
    responses.push(
      result(topic.name, topic.topicId, isMirrored ? refusal : yield* deleteOne(services, topic)),
    )
    yield
  }
  return { responses }
}

function* deleteOne({ topics, logs }: AdminServices, topic: TopicImage): Steps<ApiError> {
  const steps = function* (): Steps<boolean> {
    // Another request may have deleted the topic since it was looked up.
    if (!(yield* topics.deleteInSteps(topic))) return false
    yield* awaitInSteps(logs.syncLogDir())
    return true
  }
  return yield* attemptedInSteps(steps(), (isDeleted) =>
    isDeleted ? NO_ERROR : apiError('UNKNOWN_TOPIC_ID', DEFAULT_MESSAGES.UNKNOWN_TOPIC_ID),
  )
}

function result(name: string | null, topicId: string, error: ApiError): DeletableTopicResult {
  return { name, topicId, ...error }
}
