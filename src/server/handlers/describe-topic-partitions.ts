import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  DESCRIBE_TOPIC_PARTITIONS_REQUEST,
  type DescribeTopicPartitionsRequest,
} from '../../kafka/protocol/messages/describe-topic-partitions-request.ts'
import {
  DESCRIBE_TOPIC_PARTITIONS_RESPONSE,
  type DescribeTopicPartitionsResponse,
  type DescribeTopicPartitionsResponseTopic,
} from '../../kafka/protocol/messages/describe-topic-partitions-response.ts'
import { isValidTopicName } from '../../storage/index.ts'
import {
  filterInSteps,
  sortInSteps,
  splitInSteps,
  type Steps,
} from '../../base/concurrency/steps.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import { ELEMENT_BYTES } from '../scheduling/request-cost.ts'
import { authorizedOperations, type Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'
import type { TopicImage } from '../../kafka/internal-topics/metadata/image.ts'
import { isInternalTopic } from '../replicas/partition.ts'
import type { RequestContext } from '../network/request-context.ts'

/**
 * Describes topics in the order of their names, a page at a time; the cursor is the start of the next page.
 *
 * Kafka: core/server/handlers/DescribeTopicPartitionsRequestHandler.java; metadata/KRaftMetadataCache.java,
 * describeTopicResponse
 */
export function describeTopicPartitionsHandler(services: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.DescribeTopicPartitions,
    request: DESCRIBE_TOPIC_PARTITIONS_REQUEST,
    response: DESCRIBE_TOPIC_PARTITIONS_RESPONSE,
    cost: {
      namesPartitions: true,
      listsAll: ({ topics }) => topics.length === 0,
      responseBytes: ({ topics }) => {
        const known = services.metadata.image.topics
        return (
          ELEMENT_BYTES *
          topics.reduce((sum, { name }) => sum + (known.get(name)?.partitions.length ?? 0), 0)
        )
      },
    },
    handle: answer,
  })

  function* answer(
    request: DescribeTopicPartitionsRequest,
    { rights }: RequestContext,
  ): Steps<DescribeTopicPartitionsResponse> {
    const { cursor } = request
    const from = cursor?.topicName ?? ''
    const isAll = request.topics.length === 0
    const { topics } = services.metadata.image
    const names = isAll ? topics : new Set(request.topics.map(({ name }) => name))
    const isCursorForeign = cursor !== null && !isAll && !names.has(cursor.topicName)
    if (isCursorForeign || (cursor !== null && cursor.partitionIndex < 0)) {
      return refusedAll(request)
    }
    const limit = Math.min(
      services.config.number('max.request.partition.size.limit'),
      request.responsePartitionLimit,
    )
    const wanted = yield* sortInSteps(yield* filterInSteps(names.keys(), (name) => name >= from))
    const isAllowed = (name: string): boolean => rights.may('describe', 'topic', name)
    const [visible, hidden] = yield* splitInSteps(wanted, isAllowed)
    const found = yield* page(services, visible, {
      limit: Math.max(1, limit),
      fromPartition: (name) => (name === from ? (cursor?.partitionIndex ?? 0) : 0),
      rights,
    })
    // Whether these topics exist is not disclosed.
    const refusals = isAll ? [] : hidden.map((name) => refused('TOPIC_AUTHORIZATION_FAILED', name))
    return { ...found, topics: [...found.topics, ...refusals] }
  }
}

function* page(
  services: BrokerServices,
  names: readonly string[],
  {
    limit,
    fromPartition,
    rights,
  }: {
    readonly limit: number
    readonly fromPartition: (name: string) => number
    readonly rights: Rights
  },
): Steps<DescribeTopicPartitionsResponse> {
  const topics: DescribeTopicPartitionsResponseTopic[] = []
  const operationsOn = (name: string): number => authorizedOperations(rights, 'topic', name)
  let remainingPartitions = limit
  for (const name of names) {
    yield
    const topic = services.metadata.image.topics.get(name)
    if (topic === undefined) {
      const error = isValidTopicName(name)
        ? 'UNKNOWN_TOPIC_OR_PARTITION'
        : 'INVALID_TOPIC_EXCEPTION'
      topics.push({ ...refused(error, name), topicAuthorizedOperations: operationsOn(name) })
      continue
    }
    const first = fromPartition(name)
    if (remainingPartitions === 0) {
      return { topics, nextCursor: { topicName: name, partitionIndex: first } }
    }
    const end = Math.min(first + remainingPartitions, topic.partitions.length)
    const topicAuthorizedOperations = operationsOn(name)
    topics.push({ ...describeTopic(services, topic, first, end), topicAuthorizedOperations })
    if (end < topic.partitions.length) {
      return { topics, nextCursor: { topicName: name, partitionIndex: end } }
    }
    remainingPartitions -= Math.max(0, end - first)
  }
  return { topics, nextCursor: null }
}

function describeTopic(
  services: BrokerServices,
  { name, topicId, partitions }: TopicImage,
  first: number,
  end: number,
): DescribeTopicPartitionsResponseTopic {
  return {
    errorCode: ERROR_CODES.NONE,
    name,
    topicId,
    isInternal: isInternalTopic(name),
    partitions: partitions.slice(first, end).map((partition, i) =>
      // `Object.assign` is faster than spreads, which matters because a topic's partitions are
      // described without a pause.
      Object.assign(
        {},
        services.nodes.partitionRow(name, first + i, partition),
        services.nodes.electable(name, first + i),
        // A partition without a leader has leader −1, and no error.
        { errorCode: ERROR_CODES.NONE },
      ),
    ),
  }
}

function refused(error: ErrorName, name: string): DescribeTopicPartitionsResponseTopic {
  return { errorCode: ERROR_CODES[error], name, partitions: [] }
}

/** Refuses every requested topic, because the response has no top-level error. */
function refusedAll(request: DescribeTopicPartitionsRequest): DescribeTopicPartitionsResponse {
  return { topics: request.topics.map(({ name }) => refused('INVALID_REQUEST', name)) }
}
