// The requests of attacks, each with its response.
import { ADD_OFFSETS_TO_TXN_REQUEST } from '../../../src/kafka/protocol/messages/add-offsets-to-txn-request.ts'
import { ADD_OFFSETS_TO_TXN_RESPONSE } from '../../../src/kafka/protocol/messages/add-offsets-to-txn-response.ts'
import { ADD_PARTITIONS_TO_TXN_REQUEST } from '../../../src/kafka/protocol/messages/add-partitions-to-txn-request.ts'
import { ADD_PARTITIONS_TO_TXN_RESPONSE } from '../../../src/kafka/protocol/messages/add-partitions-to-txn-response.ts'
import { ALTER_CLIENT_QUOTAS_REQUEST } from '../../../src/kafka/protocol/messages/alter-client-quotas-request.ts'
import { ALTER_CLIENT_QUOTAS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-client-quotas-response.ts'
import { API_VERSIONS_REQUEST } from '../../../src/kafka/protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../../../src/kafka/protocol/messages/api-versions-response.ts'
import { CONSUMER_GROUP_HEARTBEAT_REQUEST } from '../../../src/kafka/protocol/messages/consumer-group-heartbeat-request.ts'
import { CONSUMER_GROUP_HEARTBEAT_RESPONSE } from '../../../src/kafka/protocol/messages/consumer-group-heartbeat-response.ts'
import { CREATE_PARTITIONS_REQUEST } from '../../../src/kafka/protocol/messages/create-partitions-request.ts'
import { CREATE_PARTITIONS_RESPONSE } from '../../../src/kafka/protocol/messages/create-partitions-response.ts'
import { CREATE_TOPICS_REQUEST } from '../../../src/kafka/protocol/messages/create-topics-request.ts'
import { CREATE_TOPICS_RESPONSE } from '../../../src/kafka/protocol/messages/create-topics-response.ts'
import { DELETE_GROUPS_REQUEST } from '../../../src/kafka/protocol/messages/delete-groups-request.ts'
import { DELETE_GROUPS_RESPONSE } from '../../../src/kafka/protocol/messages/delete-groups-response.ts'
import { DELETE_TOPICS_REQUEST } from '../../../src/kafka/protocol/messages/delete-topics-request.ts'
import { DELETE_TOPICS_RESPONSE } from '../../../src/kafka/protocol/messages/delete-topics-response.ts'
import { DESCRIBE_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/describe-configs-request.ts'
import { DESCRIBE_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/describe-configs-response.ts'
import { END_TXN_REQUEST } from '../../../src/kafka/protocol/messages/end-txn-request.ts'
import { END_TXN_RESPONSE } from '../../../src/kafka/protocol/messages/end-txn-response.ts'
import { FETCH_REQUEST } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import { FIND_COORDINATOR_REQUEST } from '../../../src/kafka/protocol/messages/find-coordinator-request.ts'
import { FIND_COORDINATOR_RESPONSE } from '../../../src/kafka/protocol/messages/find-coordinator-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/incremental-alter-configs-response.ts'
import { INIT_PRODUCER_ID_REQUEST } from '../../../src/kafka/protocol/messages/init-producer-id-request.ts'
import { INIT_PRODUCER_ID_RESPONSE } from '../../../src/kafka/protocol/messages/init-producer-id-response.ts'
import { JOIN_GROUP_REQUEST } from '../../../src/kafka/protocol/messages/join-group-request.ts'
import { JOIN_GROUP_RESPONSE } from '../../../src/kafka/protocol/messages/join-group-response.ts'
import { LEAVE_GROUP_REQUEST } from '../../../src/kafka/protocol/messages/leave-group-request.ts'
import { LEAVE_GROUP_RESPONSE } from '../../../src/kafka/protocol/messages/leave-group-response.ts'
import { LIST_GROUPS_REQUEST } from '../../../src/kafka/protocol/messages/list-groups-request.ts'
import { LIST_GROUPS_RESPONSE } from '../../../src/kafka/protocol/messages/list-groups-response.ts'
import { LIST_OFFSETS_REQUEST } from '../../../src/kafka/protocol/messages/list-offsets-request.ts'
import { LIST_OFFSETS_RESPONSE } from '../../../src/kafka/protocol/messages/list-offsets-response.ts'
import { LIST_TRANSACTIONS_REQUEST } from '../../../src/kafka/protocol/messages/list-transactions-request.ts'
import { LIST_TRANSACTIONS_RESPONSE } from '../../../src/kafka/protocol/messages/list-transactions-response.ts'
import { METADATA_REQUEST } from '../../../src/kafka/protocol/messages/metadata-request.ts'
import { METADATA_RESPONSE } from '../../../src/kafka/protocol/messages/metadata-response.ts'
import { OFFSET_COMMIT_REQUEST } from '../../../src/kafka/protocol/messages/offset-commit-request.ts'
import { OFFSET_COMMIT_RESPONSE } from '../../../src/kafka/protocol/messages/offset-commit-response.ts'
import { OFFSET_DELETE_REQUEST } from '../../../src/kafka/protocol/messages/offset-delete-request.ts'
import { OFFSET_DELETE_RESPONSE } from '../../../src/kafka/protocol/messages/offset-delete-response.ts'
import { OFFSET_FETCH_REQUEST } from '../../../src/kafka/protocol/messages/offset-fetch-request.ts'
import { OFFSET_FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/offset-fetch-response.ts'
import { PRODUCE_REQUEST } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../../src/kafka/protocol/messages/produce-response.ts'
import { SYNC_GROUP_REQUEST } from '../../../src/kafka/protocol/messages/sync-group-request.ts'
import { SYNC_GROUP_RESPONSE } from '../../../src/kafka/protocol/messages/sync-group-response.ts'
import { TXN_OFFSET_COMMIT_REQUEST } from '../../../src/kafka/protocol/messages/txn-offset-commit-request.ts'
import { TXN_OFFSET_COMMIT_RESPONSE } from '../../../src/kafka/protocol/messages/txn-offset-commit-response.ts'
import { WRITE_TXN_MARKERS_REQUEST } from '../../../src/kafka/protocol/messages/write-txn-markers-request.ts'
import { WRITE_TXN_MARKERS_RESPONSE } from '../../../src/kafka/protocol/messages/write-txn-markers-response.ts'

export const ADD_PARTITIONS_TO_TXN = {
  request: ADD_PARTITIONS_TO_TXN_REQUEST,
  response: ADD_PARTITIONS_TO_TXN_RESPONSE,
}
export const ALTER_CLIENT_QUOTAS = {
  request: ALTER_CLIENT_QUOTAS_REQUEST,
  response: ALTER_CLIENT_QUOTAS_RESPONSE,
}
export const API_VERSIONS = { request: API_VERSIONS_REQUEST, response: API_VERSIONS_RESPONSE }
export const CONSUMER_GROUP_HEARTBEAT = {
  request: CONSUMER_GROUP_HEARTBEAT_REQUEST,
  response: CONSUMER_GROUP_HEARTBEAT_RESPONSE,
}
export const CREATE_PARTITIONS = {
  request: CREATE_PARTITIONS_REQUEST,
  response: CREATE_PARTITIONS_RESPONSE,
}
export const CREATE_TOPICS = { request: CREATE_TOPICS_REQUEST, response: CREATE_TOPICS_RESPONSE }
export const DELETE_GROUPS = { request: DELETE_GROUPS_REQUEST, response: DELETE_GROUPS_RESPONSE }
export const DELETE_TOPICS = { request: DELETE_TOPICS_REQUEST, response: DELETE_TOPICS_RESPONSE }
export const DESCRIBE_CONFIGS = {
  request: DESCRIBE_CONFIGS_REQUEST,
  response: DESCRIBE_CONFIGS_RESPONSE,
}
export const END_TXN = { request: END_TXN_REQUEST, response: END_TXN_RESPONSE }
export const FETCH = { request: FETCH_REQUEST, response: FETCH_RESPONSE }
export const FIND_COORDINATOR = {
  request: FIND_COORDINATOR_REQUEST,
  response: FIND_COORDINATOR_RESPONSE,
}
export const INCREMENTAL_ALTER_CONFIGS = {
  request: INCREMENTAL_ALTER_CONFIGS_REQUEST,
  response: INCREMENTAL_ALTER_CONFIGS_RESPONSE,
}
export const INIT_PRODUCER_ID = {
  request: INIT_PRODUCER_ID_REQUEST,
  response: INIT_PRODUCER_ID_RESPONSE,
}
export const JOIN_GROUP = { request: JOIN_GROUP_REQUEST, response: JOIN_GROUP_RESPONSE }
export const LEAVE_GROUP = { request: LEAVE_GROUP_REQUEST, response: LEAVE_GROUP_RESPONSE }
export const LIST_GROUPS = { request: LIST_GROUPS_REQUEST, response: LIST_GROUPS_RESPONSE }
export const LIST_OFFSETS = { request: LIST_OFFSETS_REQUEST, response: LIST_OFFSETS_RESPONSE }
export const LIST_TRANSACTIONS = {
  request: LIST_TRANSACTIONS_REQUEST,
  response: LIST_TRANSACTIONS_RESPONSE,
}
export const METADATA = { request: METADATA_REQUEST, response: METADATA_RESPONSE }
export const OFFSET_COMMIT = { request: OFFSET_COMMIT_REQUEST, response: OFFSET_COMMIT_RESPONSE }
export const OFFSET_DELETE = { request: OFFSET_DELETE_REQUEST, response: OFFSET_DELETE_RESPONSE }
export const OFFSET_FETCH = { request: OFFSET_FETCH_REQUEST, response: OFFSET_FETCH_RESPONSE }
export const PRODUCE = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }
export const SYNC_GROUP = { request: SYNC_GROUP_REQUEST, response: SYNC_GROUP_RESPONSE }
export const TXN_OFFSET_COMMIT = {
  request: TXN_OFFSET_COMMIT_REQUEST,
  response: TXN_OFFSET_COMMIT_RESPONSE,
}
export const WRITE_TXN_MARKERS = {
  request: WRITE_TXN_MARKERS_REQUEST,
  response: WRITE_TXN_MARKERS_RESPONSE,
}
export const ADD_OFFSETS = {
  request: ADD_OFFSETS_TO_TXN_REQUEST,
  response: ADD_OFFSETS_TO_TXN_RESPONSE,
}
