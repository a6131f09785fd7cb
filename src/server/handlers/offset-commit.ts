import { APIS } from '../../kafka/protocol/api-keys.ts'
import { OFFSET_COMMIT_REQUEST } from '../../kafka/protocol/messages/offset-commit-request.ts'
import { OFFSET_COMMIT_RESPONSE } from '../../kafka/protocol/messages/offset-commit-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'
import { commitValidOffsets } from './commit-valid-offsets.ts'

/** First version in which topics have ids instead of names. */
const TOPIC_ID_VERSION = 10

/**
 * Commits offsets. Unknown partitions are refused, and the others are committed.
 *
 * Kafka: KafkaApis.scala, handleOffsetCommitRequest
 */
export function offsetCommitHandler({ groups, metadata }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.OffsetCommit,
    request: OFFSET_COMMIT_REQUEST,
    response: OFFSET_COMMIT_RESPONSE,
    cost: { namesPartitions: true },
    handle: (request, { apiVersion, rights }) => {
      const { groupId, memberId, groupInstanceId, topics } = request
      const isAllowed = rights.may('read', 'group', groupId)
      const refused = isAllowed ? undefined : 'GROUP_AUTHORIZATION_FAILED'
      const asked = { topics, byId: apiVersion >= TOPIC_ID_VERSION, rights, refused } as const
      return commitValidOffsets(metadata, asked, (offsets) =>
        groups.commitOffsets({
          groupId,
          memberId,
          groupInstanceId,
          generation: request.generationIdOrMemberEpoch,
          retentionMs: request.retentionTimeMs,
          apiVersion,
          offsets,
        }),
      )
    },
  })
}
