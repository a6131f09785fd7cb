import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  OFFSET_DELETE_REQUEST,
  type OffsetDeleteRequest,
} from '../../kafka/protocol/messages/offset-delete-request.ts'
import {
  OFFSET_DELETE_RESPONSE,
  type OffsetDeleteResponse,
} from '../../kafka/protocol/messages/offset-delete-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { filterInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'

/**
 * Deletes committed offsets of a group. The request is refused if a mirror has copied both the
 * group and one of the topics from another cluster.
 *
 * Kafka: core/server/KafkaApis.scala, handleOffsetDeleteRequest
 */
export function offsetDeleteHandler({ groups, metadata, mirrored }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.OffsetDelete,
    request: OFFSET_DELETE_REQUEST,
    response: OFFSET_DELETE_RESPONSE,
    cost: { namesPartitions: true, takesLong: ({ groupId }) => groups.isLarge(groupId) },
    handle: (request, { rights }) => answer(request, rights),
  })

  function* answer(
    { groupId, topics }: OffsetDeleteRequest,
    rights: Rights,
  ): Steps<OffsetDeleteResponse> {
    const { image } = metadata
    if (!rights.may('delete', 'group', groupId)) {
      return { errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED, topics: [] }
    }
    if (mirrored?.hasGroup(groupId) === true && topics.some(({ name }) => mirrored.hasTopic(name)))
      return { errorCode: ERROR_CODES.POLICY_VIOLATION, topics: [] }
    const denied = new Set(
      yield* filterInSteps(topics, ({ name }) => !rights.may('read', 'topic', name)),
    )
    const refusal = (topic: (typeof topics)[number], partition: number): ErrorName | undefined => {
      if (denied.has(topic)) return 'TOPIC_AUTHORIZATION_FAILED'
      const isKnown = image.topics.get(topic.name)?.partitions[partition] !== undefined
      return isKnown ? undefined : 'UNKNOWN_TOPIC_OR_PARTITION'
    }
    const known = topics.flatMap((topic) =>
      topic.partitions
        .filter(({ partitionIndex }) => refusal(topic, partitionIndex) === undefined)
        .map(({ partitionIndex }) => ({ topic: topic.name, partition: partitionIndex })),
    )
    const outcome = yield* groups.deleteOffsets(groupId, known)
    if (typeof outcome === 'string') return { errorCode: ERROR_CODES[outcome], topics: [] }
    yield
    let next = 0
    return {
      errorCode: ERROR_CODES.NONE,
      topics: topics.map((topic) => ({
        name: topic.name,
        partitions: topic.partitions.map(({ partitionIndex }) => {
          const error = refusal(topic, partitionIndex) ?? outcome[next++] ?? 'UNKNOWN_SERVER_ERROR'
          return { partitionIndex, errorCode: ERROR_CODES[error] }
        }),
      })),
    }
  }
}
