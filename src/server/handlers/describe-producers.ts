import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  DESCRIBE_PRODUCERS_REQUEST,
  type TopicRequest,
} from '../../kafka/protocol/messages/describe-producers-request.ts'
import {
  DESCRIBE_PRODUCERS_RESPONSE,
  type DescribeProducersResponse,
  type PartitionResponse,
  type TopicResponse,
} from '../../kafka/protocol/messages/describe-producers-response.ts'
import type { Log } from '../../storage/index.ts'
import { mapInSteps, retryIfChanged, type Steps } from '../../base/concurrency/steps.ts'
import { apiError, DEFAULT_MESSAGES, NO_ERROR, type ApiError } from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { partitionsWithoutRepetitions } from '../network/repetitions.ts'
import type { Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'
import { shortenedName, topicNameFault } from '../topics/names.ts'

/**
 * Describes the producers that partitions have state for, and their open transactions. A follower
 * answers too, for `kafka-transactions.sh --broker-id`.
 *
 * Kafka: core/server/KafkaApis.scala, handleDescribeProducersRequest; core/cluster/Partition.scala,
 * activeProducerState
 */
export function describeProducersHandler({ metadata, replicas }: BrokerServices): ApiHandler {
  const topicError = (topic: string, rights: Rights): ApiError | undefined => {
    const fault = topicNameFault(shortenedName(topic))
    if (fault !== undefined) return apiError('INVALID_TOPIC_EXCEPTION', fault)
    if (!rights.may('read', 'topic', topic)) {
      return apiError('TOPIC_AUTHORIZATION_FAILED', DEFAULT_MESSAGES.TOPIC_AUTHORIZATION_FAILED)
    }
    return metadata.image.topics.has(topic)
      ? undefined
      : apiError('UNKNOWN_TOPIC_OR_PARTITION', DEFAULT_MESSAGES.UNKNOWN_TOPIC_OR_PARTITION)
  }
  const producerStateOf = (
    topic: string,
    partitionIndex: number,
    rights: Rights,
  ): ApiError | Log['producerState'] => {
    const error = topicError(topic, rights)
    if (error !== undefined) return error
    const partition = replicas.readable(topic, partitionIndex)
    if (typeof partition === 'string') return apiError(partition)
    if (!replicas.scans.hasProducerState(partition.log)) return apiError('NOT_LEADER_OR_FOLLOWER')
    return partition.log.producerState
  }
  return serveApi({
    api: APIS.DescribeProducers,
    request: DESCRIBE_PRODUCERS_REQUEST,
    response: DESCRIBE_PRODUCERS_RESPONSE,
    cost: { mayListMuch: true, namesPartitions: true },
    handle: ({ topics }, { rights }) => describe(topics, rights),
  })

  /**
   * Builds the response in steps, because one partition may have hundreds of thousands of
   * producers.
   */
  function* describe(
    topics: readonly TopicRequest[],
    rights: Rights,
  ): Steps<DescribeProducersResponse> {
    const described: TopicResponse[] = []
    for (const { name, partitionIndexes } of yield* partitionsWithoutRepetitions(topics)) {
      const partitions: PartitionResponse[] = []
      for (const partitionIndex of partitionIndexes) {
        const producerState = producerStateOf(name, partitionIndex, rights)
        if ('errorCode' in producerState)
          partitions.push({ partitionIndex, ...producerState, activeProducers: [] })
        else {
          // Start again if the table of producers is resized during a pause.
          const activeProducers = yield* retryIfChanged(
            () => [producerState.capacity],
            // The entries are not copied, because copies would take four times the size of the
            // response. An entry may change before it is sent, but its encoded size cannot.
            () => mapInSteps(producerState.producers(), (entry) => entry),
          )
          partitions.push({ partitionIndex, ...NO_ERROR, activeProducers })
        }
        yield
      }
      described.push({ name, partitions })
    }
    return { throttleTimeMs: 0, topics: described }
  }
}
