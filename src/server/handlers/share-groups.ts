import { ERROR_CODES } from '../../base/error-codes.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ALTER_SHARE_GROUP_OFFSETS_REQUEST } from '../../kafka/protocol/messages/alter-share-group-offsets-request.ts'
import { ALTER_SHARE_GROUP_OFFSETS_RESPONSE } from '../../kafka/protocol/messages/alter-share-group-offsets-response.ts'
import { DELETE_SHARE_GROUP_OFFSETS_REQUEST } from '../../kafka/protocol/messages/delete-share-group-offsets-request.ts'
import { DELETE_SHARE_GROUP_OFFSETS_RESPONSE } from '../../kafka/protocol/messages/delete-share-group-offsets-response.ts'
import { DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST } from '../../kafka/protocol/messages/describe-share-group-offsets-request.ts'
import { DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE } from '../../kafka/protocol/messages/describe-share-group-offsets-response.ts'
import { SHARE_GROUP_DESCRIBE_REQUEST } from '../../kafka/protocol/messages/share-group-describe-request.ts'
import { SHARE_GROUP_DESCRIBE_RESPONSE } from '../../kafka/protocol/messages/share-group-describe-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'

const REFUSED = { throttleTimeMs: 0, errorCode: ERROR_CODES.UNSUPPORTED_VERSION } as const
const MESSAGE = 'The version of API is not supported.'

/**
 * Returns handlers that answer the admin requests of share groups (KIP-932) with
 * UNSUPPORTED_VERSION, as Kafka 4.1 does when the feature `share.version` is off.
 *
 * The APIs that share consumers use have no handler on purpose. ApiVersions lists every API that
 * has a handler, and a client that finds these APIs in that list assumes that the broker supports
 * share groups.
 *
 * Kafka: core/server/KafkaApis.scala, isShareGroupProtocolEnabled
 */
export function shareGroupHandlers(): readonly ApiHandler[] {
  return [
    serveApi({
      api: APIS.ShareGroupDescribe,
      request: SHARE_GROUP_DESCRIBE_REQUEST,
      response: SHARE_GROUP_DESCRIBE_RESPONSE,
      handle: ({ groupIds }) => ({
        throttleTimeMs: 0,
        groups: groupIds.map((groupId) => ({
          errorCode: REFUSED.errorCode,
          groupId,
          groupState: '',
          groupEpoch: 0,
          assignmentEpoch: 0,
          assignorName: '',
          members: [],
        })),
      }),
    }),
    serveApi({
      api: APIS.DescribeShareGroupOffsets,
      request: DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST,
      response: DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE,
      cost: { namesPartitions: true },
      handle: ({ groups }) => ({
        throttleTimeMs: 0,
        groups: groups.map(({ groupId }) => ({
          groupId,
          topics: [],
          errorCode: REFUSED.errorCode,
        })),
      }),
    }),
    serveApi({
      api: APIS.AlterShareGroupOffsets,
      request: ALTER_SHARE_GROUP_OFFSETS_REQUEST,
      response: ALTER_SHARE_GROUP_OFFSETS_RESPONSE,
      cost: { namesPartitions: true },
      handle: () => ({ ...REFUSED, errorMessage: MESSAGE, responses: [] }),
    }),
    serveApi({
      api: APIS.DeleteShareGroupOffsets,
      request: DELETE_SHARE_GROUP_OFFSETS_REQUEST,
      response: DELETE_SHARE_GROUP_OFFSETS_RESPONSE,
      handle: () => ({ ...REFUSED, errorMessage: MESSAGE, responses: [] }),
    }),
  ]
}
