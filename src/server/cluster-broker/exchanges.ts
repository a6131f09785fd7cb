/**
 * The requests that a broker sends to controllers and to other brokers. Each constant pairs a
 * request with its response, and gives the versions that the broker can use.
 */
import { ADD_PARTITIONS_TO_TXN_REQUEST } from '../../kafka/protocol/messages/add-partitions-to-txn-request.ts'
import { ADD_PARTITIONS_TO_TXN_RESPONSE } from '../../kafka/protocol/messages/add-partitions-to-txn-response.ts'
import { ALLOCATE_PRODUCER_IDS_REQUEST } from '../../kafka/protocol/messages/allocate-producer-ids-request.ts'
import { ALLOCATE_PRODUCER_IDS_RESPONSE } from '../../kafka/protocol/messages/allocate-producer-ids-response.ts'
import { ALTER_PARTITION_REQUEST } from '../../kafka/protocol/messages/alter-partition-request.ts'
import { ALTER_PARTITION_RESPONSE } from '../../kafka/protocol/messages/alter-partition-response.ts'
import { ASSIGN_REPLICAS_TO_DIRS_REQUEST } from '../../kafka/protocol/messages/assign-replicas-to-dirs-request.ts'
import { ASSIGN_REPLICAS_TO_DIRS_RESPONSE } from '../../kafka/protocol/messages/assign-replicas-to-dirs-response.ts'
import { BROKER_HEARTBEAT_REQUEST } from '../../kafka/protocol/messages/broker-heartbeat-request.ts'
import { BROKER_HEARTBEAT_RESPONSE } from '../../kafka/protocol/messages/broker-heartbeat-response.ts'
import { BROKER_REGISTRATION_REQUEST } from '../../kafka/protocol/messages/broker-registration-request.ts'
import { BROKER_REGISTRATION_RESPONSE } from '../../kafka/protocol/messages/broker-registration-response.ts'
import { DESCRIBE_ACLS_REQUEST } from '../../kafka/protocol/messages/describe-acls-request.ts'
import { DESCRIBE_ACLS_RESPONSE } from '../../kafka/protocol/messages/describe-acls-response.ts'
import { DESCRIBE_QUORUM_REQUEST } from '../../kafka/protocol/messages/describe-quorum-request.ts'
import { DESCRIBE_QUORUM_RESPONSE } from '../../kafka/protocol/messages/describe-quorum-response.ts'
import { ENVELOPE_REQUEST } from '../../kafka/protocol/messages/envelope-request.ts'
import { ENVELOPE_RESPONSE } from '../../kafka/protocol/messages/envelope-response.ts'
import { WRITE_TXN_MARKERS_REQUEST } from '../../kafka/protocol/messages/write-txn-markers-request.ts'
import { WRITE_TXN_MARKERS_RESPONSE } from '../../kafka/protocol/messages/write-txn-markers-response.ts'

export const DESCRIBE_ACLS = {
  request: DESCRIBE_ACLS_REQUEST,
  response: DESCRIBE_ACLS_RESPONSE,
  lastVersion: 3,
} as const
export const DESCRIBE_QUORUM = {
  request: DESCRIBE_QUORUM_REQUEST,
  response: DESCRIBE_QUORUM_RESPONSE,
  lastVersion: 2,
} as const
export const REGISTRATION = {
  request: BROKER_REGISTRATION_REQUEST,
  response: BROKER_REGISTRATION_RESPONSE,
  lastVersion: 4,
} as const
/** Version 2 only adds cordoned directories, which kafkats does not have. */
export const HEARTBEAT = {
  request: BROKER_HEARTBEAT_REQUEST,
  response: BROKER_HEARTBEAT_RESPONSE,
  lastVersion: 1,
} as const
/** Version 3 (Kafka 3.5) adds broker epochs, with which a controller recognises a follower that has restarted. */
export const ALTER_PARTITION = {
  request: ALTER_PARTITION_REQUEST,
  response: ALTER_PARTITION_RESPONSE,
  firstVersion: 3,
  lastVersion: 3,
} as const
export const ASSIGN_DIRECTORIES = {
  request: ASSIGN_REPLICAS_TO_DIRS_REQUEST,
  response: ASSIGN_REPLICAS_TO_DIRS_RESPONSE,
  lastVersion: 0,
} as const
export const ENVELOPE = {
  request: ENVELOPE_REQUEST,
  response: ENVELOPE_RESPONSE,
  lastVersion: 0,
} as const
export const PRODUCER_IDS = {
  request: ALLOCATE_PRODUCER_IDS_REQUEST,
  response: ALLOCATE_PRODUCER_IDS_RESPONSE,
  lastVersion: 0,
} as const
/** Version 4 is the first that brokers send on behalf of producers. */
export const ADD_PARTITIONS = {
  request: ADD_PARTITIONS_TO_TXN_REQUEST,
  response: ADD_PARTITIONS_TO_TXN_RESPONSE,
  firstVersion: 4,
  lastVersion: 5,
} as const
export const WRITE_MARKERS = {
  request: WRITE_TXN_MARKERS_REQUEST,
  response: WRITE_TXN_MARKERS_RESPONSE,
  lastVersion: 2,
} as const
