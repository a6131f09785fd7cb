/**
 * Builds the responses with which a test's interceptor fails a request with a chosen error.
 * server/interceptors/error-responses/index.ts collects those of all APIs.
 */
import { ZERO_UUID } from '../../../base/bytes/uuid.ts'
import { ALTER_SHARE_GROUP_OFFSETS_REQUEST } from '../../../kafka/protocol/messages/alter-share-group-offsets-request.ts'
import { ALTER_SHARE_GROUP_OFFSETS_RESPONSE } from '../../../kafka/protocol/messages/alter-share-group-offsets-response.ts'
import { CONSUMER_GROUP_DESCRIBE_REQUEST } from '../../../kafka/protocol/messages/consumer-group-describe-request.ts'
import { CONSUMER_GROUP_DESCRIBE_RESPONSE } from '../../../kafka/protocol/messages/consumer-group-describe-response.ts'
import { CONSUMER_GROUP_HEARTBEAT_REQUEST } from '../../../kafka/protocol/messages/consumer-group-heartbeat-request.ts'
import { CONSUMER_GROUP_HEARTBEAT_RESPONSE } from '../../../kafka/protocol/messages/consumer-group-heartbeat-response.ts'
import { DELETE_GROUPS_REQUEST } from '../../../kafka/protocol/messages/delete-groups-request.ts'
import { DELETE_GROUPS_RESPONSE } from '../../../kafka/protocol/messages/delete-groups-response.ts'
import { DELETE_SHARE_GROUP_OFFSETS_REQUEST } from '../../../kafka/protocol/messages/delete-share-group-offsets-request.ts'
import { DELETE_SHARE_GROUP_OFFSETS_RESPONSE } from '../../../kafka/protocol/messages/delete-share-group-offsets-response.ts'
import { DESCRIBE_GROUPS_REQUEST } from '../../../kafka/protocol/messages/describe-groups-request.ts'
import { DESCRIBE_GROUPS_RESPONSE } from '../../../kafka/protocol/messages/describe-groups-response.ts'
import { DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST } from '../../../kafka/protocol/messages/describe-share-group-offsets-request.ts'
import { DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE } from '../../../kafka/protocol/messages/describe-share-group-offsets-response.ts'
import { FIND_COORDINATOR_REQUEST } from '../../../kafka/protocol/messages/find-coordinator-request.ts'
import { FIND_COORDINATOR_RESPONSE } from '../../../kafka/protocol/messages/find-coordinator-response.ts'
import { HEARTBEAT_REQUEST } from '../../../kafka/protocol/messages/heartbeat-request.ts'
import { HEARTBEAT_RESPONSE } from '../../../kafka/protocol/messages/heartbeat-response.ts'
import { JOIN_GROUP_REQUEST } from '../../../kafka/protocol/messages/join-group-request.ts'
import { JOIN_GROUP_RESPONSE } from '../../../kafka/protocol/messages/join-group-response.ts'
import { LEAVE_GROUP_REQUEST } from '../../../kafka/protocol/messages/leave-group-request.ts'
import { LEAVE_GROUP_RESPONSE } from '../../../kafka/protocol/messages/leave-group-response.ts'
import { LIST_GROUPS_REQUEST } from '../../../kafka/protocol/messages/list-groups-request.ts'
import { LIST_GROUPS_RESPONSE } from '../../../kafka/protocol/messages/list-groups-response.ts'
import { OFFSET_COMMIT_REQUEST } from '../../../kafka/protocol/messages/offset-commit-request.ts'
import { OFFSET_COMMIT_RESPONSE } from '../../../kafka/protocol/messages/offset-commit-response.ts'
import { OFFSET_DELETE_REQUEST } from '../../../kafka/protocol/messages/offset-delete-request.ts'
import { OFFSET_DELETE_RESPONSE } from '../../../kafka/protocol/messages/offset-delete-response.ts'
import { OFFSET_FETCH_REQUEST } from '../../../kafka/protocol/messages/offset-fetch-request.ts'
import { OFFSET_FETCH_RESPONSE } from '../../../kafka/protocol/messages/offset-fetch-response.ts'
import { SHARE_GROUP_DESCRIBE_REQUEST } from '../../../kafka/protocol/messages/share-group-describe-request.ts'
import { SHARE_GROUP_DESCRIBE_RESPONSE } from '../../../kafka/protocol/messages/share-group-describe-response.ts'
import { SHARE_GROUP_HEARTBEAT_REQUEST } from '../../../kafka/protocol/messages/share-group-heartbeat-request.ts'
import { SHARE_GROUP_HEARTBEAT_RESPONSE } from '../../../kafka/protocol/messages/share-group-heartbeat-response.ts'
import { SYNC_GROUP_REQUEST } from '../../../kafka/protocol/messages/sync-group-request.ts'
import { SYNC_GROUP_RESPONSE } from '../../../kafka/protocol/messages/sync-group-response.ts'
import { NO_BYTES } from '../../../kafka/protocol/reader.ts'
import { failing, onPartitions } from './failure.ts'

const NO_OFFSET = { committedOffset: -1n, committedLeaderEpoch: -1, metadata: '' }
/**
 * The errors that a group coordinator reports for each partition instead of for the whole group.
 */
const PARTITION_LEVEL_ERRORS = [
  'TOPIC_AUTHORIZATION_FAILED',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
] as const

const failedHeartbeat = (_: unknown, { errorCode }: { readonly errorCode: number }) => ({
  throttleTimeMs: 0,
  errorCode,
  memberEpoch: 0,
  heartbeatIntervalMs: 0,
})

const failedDescription = (
  { groupIds }: { readonly groupIds: readonly string[] },
  { errorCode }: { readonly errorCode: number },
) => {
  const unknown = { groupState: '', groupEpoch: 0, assignmentEpoch: 0, assignorName: '' }
  return {
    throttleTimeMs: 0,
    groups: groupIds.map((groupId) => ({ ...unknown, groupId, errorCode, members: [] })),
  }
}

/** The error responses of the APIs of the group coordinator. */
export const GROUP_ERRORS = {
  FindCoordinator: failing(
    FIND_COORDINATOR_REQUEST,
    FIND_COORDINATOR_RESPONSE,
    ({ coordinatorKeys }, { errorCode, version }) => {
      const nowhere = { nodeId: -1, host: '', port: -1, errorCode, errorMessage: null }
      if (version < 4) return { ...nowhere, coordinators: [] }
      const coordinators = coordinatorKeys.map((key) => ({ key, ...nowhere }))
      return { errorCode: 0, nodeId: 0, host: '', port: 0, coordinators }
    },
  ),
  JoinGroup: failing(
    JOIN_GROUP_REQUEST,
    JOIN_GROUP_RESPONSE,
    ({ memberId }, { errorCode, version }) => ({
      errorCode,
      protocolName: version >= 7 ? null : '',
      leader: '',
      memberId,
      members: [],
    }),
  ),
  SyncGroup: failing(SYNC_GROUP_REQUEST, SYNC_GROUP_RESPONSE, (_, { errorCode }) => ({
    errorCode,
    assignment: NO_BYTES,
  })),
  Heartbeat: failing(HEARTBEAT_REQUEST, HEARTBEAT_RESPONSE, (_, { errorCode }) => ({ errorCode })),
  ConsumerGroupHeartbeat: failing(
    CONSUMER_GROUP_HEARTBEAT_REQUEST,
    CONSUMER_GROUP_HEARTBEAT_RESPONSE,
    failedHeartbeat,
  ),
  ShareGroupHeartbeat: failing(
    SHARE_GROUP_HEARTBEAT_REQUEST,
    SHARE_GROUP_HEARTBEAT_RESPONSE,
    failedHeartbeat,
  ),
  LeaveGroup: failing(LEAVE_GROUP_REQUEST, LEAVE_GROUP_RESPONSE, ({ members }, { errorCode, is }) =>
    members.length > 0 && is('FENCED_INSTANCE_ID', 'UNKNOWN_MEMBER_ID')
      ? { errorCode: 0, members: members.map((member) => ({ ...member, errorCode })) }
      : { errorCode, members: [] },
  ),
  OffsetCommit: failing(
    OFFSET_COMMIT_REQUEST,
    OFFSET_COMMIT_RESPONSE,
    ({ topics }, { errorCode }) => ({ topics: onPartitions(topics, { errorCode }) }),
  ),
  OffsetFetch: failing(
    OFFSET_FETCH_REQUEST,
    OFFSET_FETCH_RESPONSE,
    async (request, { errorCode, is, version, served }) => {
      // Before version 2 only a partition can have an error.
      if (version >= 2 && !is(...PARTITION_LEVEL_ERRORS, 'UNSTABLE_OFFSET_COMMIT')) {
        const groups = request.groups.map(({ groupId }) => ({ groupId, topics: [], errorCode }))
        return { topics: [], groups, ...(version < 8 && { errorCode }) }
      }
      const fields = { ...NO_OFFSET, errorCode }
      const failed = <Topic extends { readonly partitionIndexes: readonly number[] }>(
        topic: Topic,
      ) => ({
        ...topic,
        partitions: topic.partitionIndexes.map((partitionIndex) => ({ partitionIndex, ...fields })),
      })
      // A request for all offsets of a group does not name the partitions.
      const found = await served()
      if (request.topics === null) return { ...found, topics: onPartitions(found.topics, fields) }
      const named = new Map(request.groups.map(({ groupId, topics }) => [groupId, topics]))
      const groups = found.groups.map((group) => {
        const topics = named.get(group.groupId)?.map(failed)
        return topics === undefined
          ? { ...group, topics: onPartitions(group.topics, fields) }
          : { ...group, topics, errorCode: 0 }
      })
      return { topics: request.topics.map(failed), groups }
    },
  ),
  OffsetDelete: failing(
    OFFSET_DELETE_REQUEST,
    OFFSET_DELETE_RESPONSE,
    ({ topics }, { errorCode, is }) =>
      is(...PARTITION_LEVEL_ERRORS, 'GROUP_SUBSCRIBED_TO_TOPIC')
        ? { errorCode: 0, topics: onPartitions(topics, { errorCode }) }
        : { errorCode, topics: [] },
  ),
  ListGroups: failing(LIST_GROUPS_REQUEST, LIST_GROUPS_RESPONSE, (_, { errorCode }) => ({
    errorCode,
    groups: [],
  })),
  DescribeGroups: failing(
    DESCRIBE_GROUPS_REQUEST,
    DESCRIBE_GROUPS_RESPONSE,
    ({ groups }, { errorCode }) => {
      const unknown = { groupState: '', protocolType: '', protocolData: '', members: [] }
      return { groups: groups.map((groupId) => ({ ...unknown, groupId, errorCode })) }
    },
  ),
  ConsumerGroupDescribe: failing(
    CONSUMER_GROUP_DESCRIBE_REQUEST,
    CONSUMER_GROUP_DESCRIBE_RESPONSE,
    failedDescription,
  ),
  ShareGroupDescribe: failing(
    SHARE_GROUP_DESCRIBE_REQUEST,
    SHARE_GROUP_DESCRIBE_RESPONSE,
    failedDescription,
  ),
  DescribeShareGroupOffsets: failing(
    DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST,
    DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE,
    async ({ groups }, { errorCode, is, served }) => {
      const fields = { startOffset: -1n, lag: -1n, errorCode }
      return {
        throttleTimeMs: 0,
        groups: is(...PARTITION_LEVEL_ERRORS)
          ? (await served()).groups.map((each) => ({
              ...each,
              topics: onPartitions(each.topics, fields),
            }))
          : groups.map(({ groupId }) => ({ groupId, topics: [], errorCode })),
      }
    },
  ),
  AlterShareGroupOffsets: failing(
    ALTER_SHARE_GROUP_OFFSETS_REQUEST,
    ALTER_SHARE_GROUP_OFFSETS_RESPONSE,
    ({ topics }, { errorCode, is }) => {
      if (!is(...PARTITION_LEVEL_ERRORS)) return { throttleTimeMs: 0, errorCode, responses: [] }
      const named = topics.map((topic) => ({ ...topic, topicId: ZERO_UUID }))
      return { throttleTimeMs: 0, errorCode: 0, responses: onPartitions(named, { errorCode }) }
    },
  ),
  DeleteShareGroupOffsets: failing(
    DELETE_SHARE_GROUP_OFFSETS_REQUEST,
    DELETE_SHARE_GROUP_OFFSETS_RESPONSE,
    ({ topics }, { errorCode, is }) => {
      if (!is(...PARTITION_LEVEL_ERRORS)) return { throttleTimeMs: 0, errorCode, responses: [] }
      const responses = topics.map((topic) => ({ ...topic, topicId: ZERO_UUID, errorCode }))
      return { throttleTimeMs: 0, errorCode: 0, responses }
    },
  ),
  DeleteGroups: failing(
    DELETE_GROUPS_REQUEST,
    DELETE_GROUPS_RESPONSE,
    ({ groupsNames }, { errorCode }) => ({
      throttleTimeMs: 0,
      results: groupsNames.map((groupId) => ({ groupId, errorCode })),
    }),
  ),
}
