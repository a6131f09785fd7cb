/**
 * Builds the responses with which a test's interceptor fails a request with a chosen error.
 * server/interceptors/error-responses/index.ts collects those of all APIs.
 */
import type { ErrorName } from '../../../base/error-codes.ts'
import { ALTER_PARTITION_REASSIGNMENTS_REQUEST } from '../../../kafka/protocol/messages/alter-partition-reassignments-request.ts'
import { ALTER_PARTITION_REASSIGNMENTS_RESPONSE } from '../../../kafka/protocol/messages/alter-partition-reassignments-response.ts'
import { CREATE_PARTITIONS_REQUEST } from '../../../kafka/protocol/messages/create-partitions-request.ts'
import { CREATE_PARTITIONS_RESPONSE } from '../../../kafka/protocol/messages/create-partitions-response.ts'
import { CREATE_TOPICS_REQUEST } from '../../../kafka/protocol/messages/create-topics-request.ts'
import { CREATE_TOPICS_RESPONSE } from '../../../kafka/protocol/messages/create-topics-response.ts'
import { DELETE_TOPICS_REQUEST } from '../../../kafka/protocol/messages/delete-topics-request.ts'
import { DELETE_TOPICS_RESPONSE } from '../../../kafka/protocol/messages/delete-topics-response.ts'
import { DESCRIBE_TOPIC_PARTITIONS_REQUEST } from '../../../kafka/protocol/messages/describe-topic-partitions-request.ts'
import { DESCRIBE_TOPIC_PARTITIONS_RESPONSE } from '../../../kafka/protocol/messages/describe-topic-partitions-response.ts'
import { ELECT_LEADERS_REQUEST } from '../../../kafka/protocol/messages/elect-leaders-request.ts'
import { ELECT_LEADERS_RESPONSE } from '../../../kafka/protocol/messages/elect-leaders-response.ts'
import { LIST_PARTITION_REASSIGNMENTS_REQUEST } from '../../../kafka/protocol/messages/list-partition-reassignments-request.ts'
import { LIST_PARTITION_REASSIGNMENTS_RESPONSE } from '../../../kafka/protocol/messages/list-partition-reassignments-response.ts'
import {
  METADATA_REQUEST,
  type MetadataRequest,
} from '../../../kafka/protocol/messages/metadata-request.ts'
import { METADATA_RESPONSE } from '../../../kafka/protocol/messages/metadata-response.ts'
import { metadataHandler } from '../../handlers/metadata.ts'
import { failing, onPartitions } from './failure.ts'

/**
 * Returns the level of a Metadata response at which an error belongs, or undefined if the response
 * has no place for it. Kafka reports the error of a topic only to a request that names the topic.
 */
export function metadataErrorLevel(
  { topics }: MetadataRequest,
  version: number,
  error: ErrorName,
): 'response' | 'topic' | 'partition' | undefined {
  if (error === 'REBOOTSTRAP_REQUIRED' && version >= 13) return 'response'
  if (topics?.length === 0) return undefined
  if (error === 'LISTENER_NOT_FOUND' || error === 'REPLICA_NOT_AVAILABLE') return 'partition'
  return topics === null ? undefined : 'topic'
}

/** The error responses of the APIs that describe and change topics. */
export const TOPIC_ERRORS = {
  Metadata: failing(METADATA_REQUEST, METADATA_RESPONSE, async (request, failure) => {
    const { error, errorCode, is, version, served, services } = failure
    // The handler is made read-only so that it does not auto-create missing topics.
    const response = await served(metadataHandler({ ...services, readOnly: true }))
    const { topics } = response
    switch (metadataErrorLevel(request, version, error)) {
      case 'response':
        return { ...response, errorCode }
      case 'topic':
        return {
          ...response,
          topics: topics.map((each) => ({ ...each, errorCode, partitions: [] })),
        }
      case 'partition': {
        const fields = { errorCode, ...(is('LISTENER_NOT_FOUND') && { leaderId: -1 }) }
        return { ...response, topics: onPartitions(topics, fields) }
      }
      case undefined:
        return response
    }
  }),
  DescribeTopicPartitions: failing(
    DESCRIBE_TOPIC_PARTITIONS_REQUEST,
    DESCRIBE_TOPIC_PARTITIONS_RESPONSE,
    async (request, { errorCode, served }) => {
      const { topics } = request.topics.length > 0 ? request : await served()
      return { topics: topics.map(({ name }) => ({ errorCode, name, partitions: [] })) }
    },
  ),
  CreateTopics: failing(
    CREATE_TOPICS_REQUEST,
    CREATE_TOPICS_RESPONSE,
    ({ topics }, { errorCode }) => ({
      topics: topics.map(({ name }) => ({ name, errorCode, errorMessage: null })),
    }),
  ),
  DeleteTopics: failing(
    DELETE_TOPICS_REQUEST,
    DELETE_TOPICS_RESPONSE,
    ({ topics, topicNames }, { errorCode }) => ({
      responses: [...topics, ...topicNames.map((name) => ({ name }))].map((topic) => ({
        ...topic,
        errorCode,
      })),
    }),
  ),
  CreatePartitions: failing(
    CREATE_PARTITIONS_REQUEST,
    CREATE_PARTITIONS_RESPONSE,
    ({ topics }, { errorCode }) => ({
      throttleTimeMs: 0,
      results: topics.map(({ name }) => ({ name, errorCode })),
    }),
  ),
  ElectLeaders: failing(
    ELECT_LEADERS_REQUEST,
    ELECT_LEADERS_RESPONSE,
    ({ topicPartitions }, { errorCode, is, version }) => {
      const isOfPartition =
        topicPartitions !== null &&
        is(
          'ELECTION_NOT_NEEDED',
          'ELIGIBLE_LEADERS_NOT_AVAILABLE',
          'PREFERRED_LEADER_NOT_AVAILABLE',
          'UNKNOWN_TOPIC_OR_PARTITION',
        )
      return {
        throttleTimeMs: 0,
        errorCode: isOfPartition || version === 0 ? 0 : errorCode,
        replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
          topic,
          partitionResult: partitions.map((partitionId) => ({
            partitionId,
            errorCode,
            errorMessage: null,
          })),
        })),
      }
    },
  ),
  AlterPartitionReassignments: failing(
    ALTER_PARTITION_REASSIGNMENTS_REQUEST,
    ALTER_PARTITION_REASSIGNMENTS_RESPONSE,
    ({ topics }, { errorCode, is }) => {
      const isOfPartition = is(
        'INVALID_REPLICA_ASSIGNMENT',
        'INVALID_REPLICATION_FACTOR',
        'NO_REASSIGNMENT_IN_PROGRESS',
        'UNKNOWN_TOPIC_OR_PARTITION',
      )
      return {
        throttleTimeMs: 0,
        errorCode: isOfPartition ? 0 : errorCode,
        errorMessage: null,
        responses: onPartitions(topics, { errorCode, errorMessage: null }),
      }
    },
  ),
  ListPartitionReassignments: failing(
    LIST_PARTITION_REASSIGNMENTS_REQUEST,
    LIST_PARTITION_REASSIGNMENTS_RESPONSE,
    (_, { errorCode }) => ({ throttleTimeMs: 0, errorCode, errorMessage: null, topics: [] }),
  ),
}
