import { wallClockMs } from '../../base/platform/timers.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { DESCRIBE_QUORUM_REQUEST } from '../../kafka/protocol/messages/describe-quorum-request.ts'
import {
  DESCRIBE_QUORUM_RESPONSE,
  type PartitionData,
} from '../../kafka/protocol/messages/describe-quorum-response.ts'
import { ZERO_UUID } from '../../kafka/protocol/reader.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { DEFAULT_MESSAGES } from '../replicas/api-error.ts'
import type { AdminServices } from '../services.ts'

/** Kafka: common/protocol/Errors.java */
const MESSAGES = {
  UNKNOWN_TOPIC_OR_PARTITION: DEFAULT_MESSAGES.UNKNOWN_TOPIC_OR_PARTITION,
  NOT_LEADER_OR_FOLLOWER:
    'For requests intended only for the leader, this error indicates that the broker is not the current leader. For requests intended for any replica, this error indicates that the broker is not a replica of the topic partition.',
} as const
/** The first version with error messages. */
const MESSAGES_VERSION = 2
/** The first version that reports when a voter last fetched. */
const TIMES_VERSION = 1
/** The first version that lists the nodes and their directory ids. */
const NODES_VERSION = 2

/**
 * Describes the quorum of the metadata log, which consists of this node alone as its leader. A
 * read-only broker does not lead it, and answers NOT_LEADER_OR_FOLLOWER.
 *
 * Kafka: raft/KafkaRaftClient.java, handleDescribeQuorumRequest
 */
export function describeQuorumHandler({ metadata }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.DescribeQuorum,
    request: DESCRIBE_QUORUM_REQUEST,
    response: DESCRIBE_QUORUM_RESPONSE,
    handle: ({ topics }, { apiVersion, rights }) => {
      if (!rights.may('describe', 'cluster')) {
        return { errorCode: ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED, topics: [], nodes: [] }
      }
      const failed = (partitionIndex: number, error: keyof typeof MESSAGES): PartitionData => ({
        partitionIndex,
        errorCode: ERROR_CODES[error],
        ...(apiVersion >= MESSAGES_VERSION && { errorMessage: MESSAGES[error] }),
        leaderId: 0,
        leaderEpoch: 0,
        highWatermark: 0n,
        currentVoters: [],
        observers: [],
      })
      const [only] = topics
      const isMetadata =
        topics.length === 1 &&
        only?.topicName === METADATA_TOPIC &&
        only.partitions.length === 1 &&
        only.partitions[0]?.partitionIndex === 0
      if (!isMetadata) {
        const refused = topics.map(({ topicName, partitions }) => ({
          topicName,
          partitions: partitions.map(({ partitionIndex }) =>
            failed(partitionIndex, 'UNKNOWN_TOPIC_OR_PARTITION'),
          ),
        }))
        return { errorCode: ERROR_CODES.NONE, topics: refused, nodes: [] }
      }
      const { leaderEpoch, lastOffset } = metadata
      const { nodeId } = metadata.image
      if (leaderEpoch === undefined || lastOffset === undefined) {
        const partitions = [failed(0, 'NOT_LEADER_OR_FOLLOWER')]
        const topic = { topicName: METADATA_TOPIC, partitions }
        return { errorCode: ERROR_CODES.NONE, topics: [topic], nodes: [] }
      }
      const now = BigInt(wallClockMs())
      const partition: PartitionData = {
        partitionIndex: 0,
        errorCode: ERROR_CODES.NONE,
        leaderId: nodeId,
        leaderEpoch,
        highWatermark: lastOffset + 1n,
        currentVoters: [
          {
            replicaId: nodeId,
            replicaDirectoryId:
              (apiVersion >= NODES_VERSION ? metadata.voterDirectoryId : undefined) ?? ZERO_UUID,
            logEndOffset: lastOffset + 1n,
            ...(apiVersion >= TIMES_VERSION && {
              lastFetchTimestamp: now,
              lastCaughtUpTimestamp: now,
            }),
          },
        ],
        observers: [],
      }
      return {
        errorCode: ERROR_CODES.NONE,
        topics: [{ topicName: METADATA_TOPIC, partitions: [partition] }],
        nodes: apiVersion >= NODES_VERSION ? [{ nodeId, listeners: [] }] : [],
      }
    },
  })
}
