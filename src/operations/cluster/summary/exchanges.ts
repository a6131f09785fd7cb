import { CONSUMER_GROUP_DESCRIBE_REQUEST } from '../../../kafka/protocol/messages/consumer-group-describe-request.ts'
import { CONSUMER_GROUP_DESCRIBE_RESPONSE } from '../../../kafka/protocol/messages/consumer-group-describe-response.ts'
import { DESCRIBE_ACLS_REQUEST } from '../../../kafka/protocol/messages/describe-acls-request.ts'
import { DESCRIBE_ACLS_RESPONSE } from '../../../kafka/protocol/messages/describe-acls-response.ts'
import { DESCRIBE_GROUPS_REQUEST } from '../../../kafka/protocol/messages/describe-groups-request.ts'
import { DESCRIBE_GROUPS_RESPONSE } from '../../../kafka/protocol/messages/describe-groups-response.ts'
import { DESCRIBE_LOG_DIRS_REQUEST } from '../../../kafka/protocol/messages/describe-log-dirs-request.ts'
import { DESCRIBE_LOG_DIRS_RESPONSE } from '../../../kafka/protocol/messages/describe-log-dirs-response.ts'
import { DESCRIBE_QUORUM_REQUEST } from '../../../kafka/protocol/messages/describe-quorum-request.ts'
import { DESCRIBE_QUORUM_RESPONSE } from '../../../kafka/protocol/messages/describe-quorum-response.ts'
import { DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST } from '../../../kafka/protocol/messages/describe-share-group-offsets-request.ts'
import { DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE } from '../../../kafka/protocol/messages/describe-share-group-offsets-response.ts'
import { DESCRIBE_TOPIC_PARTITIONS_REQUEST } from '../../../kafka/protocol/messages/describe-topic-partitions-request.ts'
import { DESCRIBE_TOPIC_PARTITIONS_RESPONSE } from '../../../kafka/protocol/messages/describe-topic-partitions-response.ts'
import { LIST_PARTITION_REASSIGNMENTS_REQUEST } from '../../../kafka/protocol/messages/list-partition-reassignments-request.ts'
import { LIST_PARTITION_REASSIGNMENTS_RESPONSE } from '../../../kafka/protocol/messages/list-partition-reassignments-response.ts'
import { SHARE_GROUP_DESCRIBE_REQUEST } from '../../../kafka/protocol/messages/share-group-describe-request.ts'
import { SHARE_GROUP_DESCRIBE_RESPONSE } from '../../../kafka/protocol/messages/share-group-describe-response.ts'
import { STREAMS_GROUP_DESCRIBE_REQUEST } from '../../../kafka/protocol/messages/streams-group-describe-request.ts'
import { STREAMS_GROUP_DESCRIBE_RESPONSE } from '../../../kafka/protocol/messages/streams-group-describe-response.ts'
import { OFFSET_FETCH } from '../../../kafka/client/exchanges.ts'

/**
 * The APIs that only the summaries of a running cluster use. Each is an exchange: a request, its
 * response, and the versions in which they may be sent (kafka/client/exchanges.ts).
 */

export const CONSUMER_GROUP_DESCRIBE = {
  request: CONSUMER_GROUP_DESCRIBE_REQUEST,
  response: CONSUMER_GROUP_DESCRIBE_RESPONSE,
  lastVersion: 1,
} as const
export const DESCRIBE_ACLS = {
  request: DESCRIBE_ACLS_REQUEST,
  response: DESCRIBE_ACLS_RESPONSE,
  lastVersion: 3,
} as const
export const DESCRIBE_GROUPS = {
  request: DESCRIBE_GROUPS_REQUEST,
  response: DESCRIBE_GROUPS_RESPONSE,
  lastVersion: 5,
} as const
export const DESCRIBE_LOG_DIRS = {
  request: DESCRIBE_LOG_DIRS_REQUEST,
  response: DESCRIBE_LOG_DIRS_RESPONSE,
  lastVersion: 4,
} as const
export const DESCRIBE_QUORUM = {
  request: DESCRIBE_QUORUM_REQUEST,
  response: DESCRIBE_QUORUM_RESPONSE,
  lastVersion: 2,
} as const
export const DESCRIBE_SHARE_GROUP_OFFSETS = {
  request: DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST,
  response: DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE,
  lastVersion: 1,
} as const
export const DESCRIBE_TOPIC_PARTITIONS = {
  request: DESCRIBE_TOPIC_PARTITIONS_REQUEST,
  response: DESCRIBE_TOPIC_PARTITIONS_RESPONSE,
  lastVersion: 0,
} as const
export const LIST_PARTITION_REASSIGNMENTS = {
  request: LIST_PARTITION_REASSIGNMENTS_REQUEST,
  response: LIST_PARTITION_REASSIGNMENTS_RESPONSE,
  lastVersion: 0,
} as const
export const SHARE_GROUP_DESCRIBE = {
  request: SHARE_GROUP_DESCRIBE_REQUEST,
  response: SHARE_GROUP_DESCRIBE_RESPONSE,
  lastVersion: 1,
} as const
export const STREAMS_GROUP_DESCRIBE = {
  request: STREAMS_GROUP_DESCRIBE_REQUEST,
  response: STREAMS_GROUP_DESCRIBE_RESPONSE,
  lastVersion: 1,
} as const
/** OffsetFetch for a single group, which every Kafka since 0.10.2 understands. */
export const OFFSET_FETCH_OF_GROUP = { ...OFFSET_FETCH, firstVersion: 2, lastVersion: 7 } as const
