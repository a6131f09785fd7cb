/**
 * The handlers of the requests that describe, set and delete the start offsets of share groups
 * (KIP-932). A broker that has no share groups answers them with UNSUPPORTED_VERSION, as Kafka does
 * when the feature `share.version` is off.
 *
 * Kafka: core/server/KafkaApis.scala, coordinator/group/GroupCoordinatorService.java
 */
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { mapInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import type { TopicImage } from '../../kafka/internal-topics/metadata/image.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ALTER_SHARE_GROUP_OFFSETS_REQUEST } from '../../kafka/protocol/messages/alter-share-group-offsets-request.ts'
import { ALTER_SHARE_GROUP_OFFSETS_RESPONSE } from '../../kafka/protocol/messages/alter-share-group-offsets-response.ts'
import { DELETE_SHARE_GROUP_OFFSETS_REQUEST } from '../../kafka/protocol/messages/delete-share-group-offsets-request.ts'
import { DELETE_SHARE_GROUP_OFFSETS_RESPONSE } from '../../kafka/protocol/messages/delete-share-group-offsets-response.ts'
import {
  DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST,
  type DescribeShareGroupOffsetsRequestGroup,
} from '../../kafka/protocol/messages/describe-share-group-offsets-request.ts'
import {
  DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE,
  type DescribeShareGroupOffsetsResponseGroup as DescribedGroup,
  type DescribeShareGroupOffsetsResponsePartition as DescribedPartition,
  type DescribeShareGroupOffsetsResponseTopic as DescribedTopic,
} from '../../kafka/protocol/messages/describe-share-group-offsets-response.ts'
import { GroupRefusal } from '../groups/consumer/refusal.ts'
import type { ShareOffsets } from '../groups/share/offsets.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { withoutRepetitions } from '../network/repetitions.ts'
import { apiError, DEFAULT_MESSAGES, NO_ERROR, type ApiError } from '../replicas/api-error.ts'
import type { Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'

const MESSAGES: Partial<Record<ErrorName, string>> = {
  ...DEFAULT_MESSAGES,
  UNSUPPORTED_VERSION: 'The version of API is not supported.',
}
const NO_OFFSET = { startOffset: -1n, leaderEpoch: 0, lag: -1n }

function errorOf(name: ErrorName): ApiError {
  return apiError(name, MESSAGES[name])
}

export function describeShareGroupOffsetsHandler(services: BrokerServices): ApiHandler {
  const { groups, metadata, replicas } = services
  function* describe(
    { groupId, topics }: DescribeShareGroupOffsetsRequestGroup,
    rights: Rights,
  ): Steps<DescribedGroup> {
    const refused = (error: ErrorName): DescribedGroup => ({
      groupId,
      topics: [],
      errorCode: ERROR_CODES[error],
    })
    const offsets = groups.shareOffsets
    if (offsets === undefined) return refused('UNSUPPORTED_VERSION')
    if (!rights.may('describe', 'group', groupId)) return refused('GROUP_AUTHORIZATION_FAILED')
    const wanted = topics ?? visibleTopics(offsets, groupId, rights)
    if (typeof wanted === 'string') return refused(wanted)
    const described: DescribedTopic[] = []
    for (const { topicName, partitions: indexes } of wanted) {
      const isHidden = !rights.may('describe', 'topic', topicName)
      const topic = isHidden ? undefined : metadata.image.topics.get(topicName)
      const error = isHidden ? errorOf('TOPIC_AUTHORIZATION_FAILED') : NO_ERROR
      const partitions: DescribedPartition[] = []
      for (const partitionIndex of indexes) {
        const found = topic && describePartition(groupId, topic, partitionIndex)
        // The share coordinator cannot answer, for example while it loads, and the client retries.
        if (typeof found === 'string') return refused(found)
        partitions.push({ partitionIndex, ...NO_OFFSET, ...error, ...found })
        yield
      }
      described.push({ topicName, topicId: topic?.topicId ?? ZERO_UUID, partitions })
    }
    return { groupId, topics: described, errorCode: ERROR_CODES.NONE }
  }
  function visibleTopics(
    offsets: ShareOffsets,
    groupId: string,
    rights: Rights,
  ): NonNullable<DescribeShareGroupOffsetsRequestGroup['topics']> | ErrorName {
    const initialized = offsets.initializedPartitions(groupId)
    if (typeof initialized === 'string') return initialized
    return [...initialized].flatMap(([topicId, partitions]) => {
      const topicName = metadata.image.topicsById.get(topicId)?.name
      const isVisible = topicName !== undefined && rights.may('describe', 'topic', topicName)
      return isVisible ? { topicName, partitions } : []
    })
  }
  /** Returns undefined if the group has no state in the partition. */
  function describePartition(
    groupId: string,
    { name, topicId, partitions }: TopicImage,
    partition: number,
  ): Partial<DescribedPartition> | ErrorName | undefined {
    if (partitions[partition] === undefined) return undefined
    const summary = services.shares?.summary({ groupId, topicId, partition })
    if (typeof summary !== 'object') return summary
    const { startOffset, leaderEpoch, deliveryCompleteCount } = summary
    if (startOffset < 0n || deliveryCompleteCount < 0) return { startOffset, leaderEpoch }
    const replica = replicas.partition(name, partition)
    if (typeof replica === 'string') return errorOf(replica)
    const lag = replica.log.highWatermark - startOffset - BigInt(deliveryCompleteCount)
    return { startOffset, leaderEpoch, lag }
  }
  return serveApi({
    api: APIS.DescribeShareGroupOffsets,
    request: DESCRIBE_SHARE_GROUP_OFFSETS_REQUEST,
    response: DESCRIBE_SHARE_GROUP_OFFSETS_RESPONSE,
    cost: {
      namesPartitions: true,
      listsAll: (request) => request.groups.some(({ topics }) => topics === null),
    },
    *handle(request, { rights }) {
      const described: DescribedGroup[] = []
      const isFirst = withoutRepetitions()
      for (const group of request.groups) {
        if (group.topics !== null || isFirst(group.groupId))
          described.push(yield* describe(group, rights))
        yield
      }
      return { throttleTimeMs: 0, groups: described }
    },
  })
}

export function alterShareGroupOffsetsHandler(services: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.AlterShareGroupOffsets,
    request: ALTER_SHARE_GROUP_OFFSETS_REQUEST,
    response: ALTER_SHARE_GROUP_OFFSETS_RESPONSE,
    cost: { namesPartitions: true },
    handle: ({ groupId, topics }, { rights }) =>
      changeOffsets(services, groupId, rights.may('read', 'group', groupId), function* (offsets) {
        const starts = new Map<string, Map<number, bigint>>()
        const errors = new Map<string, ErrorName>()
        const named = yield* mapInSteps(topics, ({ topicName, partitions }) => {
          const topic = readableTopic(services, topicName, rights)
          const topicId = typeof topic === 'string' ? ZERO_UUID : topic.topicId
          const checked = partitions.map(({ partitionIndex, startOffset }) => {
            if (typeof topic === 'string') return { partitionIndex, error: topic }
            if (topic.partitions[partitionIndex] === undefined)
              return { partitionIndex, error: 'UNKNOWN_TOPIC_OR_PARTITION' as const }
            const known = starts.get(topicId) ?? new Map<number, bigint>()
            starts.set(topicId, known.set(partitionIndex, startOffset))
            return { partitionIndex, error: undefined }
          })
          return { topicName, topicId, checked }
        })
        yield* offsets.alter(groupId, starts, (topicId, partition, error) =>
          errors.set(`${topicId}/${partition}`, error),
        )
        return yield* mapInSteps(named, ({ topicName, topicId, checked }) => ({
          topicName,
          topicId,
          partitions: checked.map(({ partitionIndex, error }) => ({
            partitionIndex,
            ...errorOf(error ?? errors.get(`${topicId}/${partitionIndex}`) ?? 'NONE'),
          })),
        }))
      }),
  })
}

export function deleteShareGroupOffsetsHandler(services: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.DeleteShareGroupOffsets,
    request: DELETE_SHARE_GROUP_OFFSETS_REQUEST,
    response: DELETE_SHARE_GROUP_OFFSETS_RESPONSE,
    handle: ({ groupId, topics }, { rights }) =>
      changeOffsets(services, groupId, rights.may('delete', 'group', groupId), function* (offsets) {
        const topicIds = new Set<string>()
        const named = yield* mapInSteps(topics, ({ topicName }) => {
          const topic = readableTopic(services, topicName, rights)
          if (typeof topic === 'object') topicIds.add(topic.topicId)
          return { topicName, topic }
        })
        const deleted = yield* offsets.deleteTopics(groupId, topicIds)
        return yield* mapInSteps(named, ({ topicName, topic }) => {
          if (typeof topic === 'string') return { topicName, topicId: ZERO_UUID, ...errorOf(topic) }
          if (deleted.has(topic.topicId)) return { topicName, topicId: topic.topicId, ...NO_ERROR }
          const message = 'There is no offset information to delete.'
          const error = apiError('UNKNOWN_TOPIC_OR_PARTITION', message)
          return { topicName, topicId: ZERO_UUID, ...error }
        })
      }),
  })
}

/** Makes the checks that precede a change of a group's offsets, runs it, and builds the response. */
function* changeOffsets<Topic>(
  { groups }: BrokerServices,
  groupId: string,
  isAuthorized: boolean,
  change: (offsets: ShareOffsets) => Steps<readonly Topic[]>,
): Steps<ApiError & { readonly throttleTimeMs: number; readonly responses: readonly Topic[] }> {
  const response = (error: ApiError, responses: readonly Topic[] = []) => ({
    throttleTimeMs: 0,
    ...error,
    responses,
  })
  const offsets = groups.shareOffsets
  if (offsets === undefined) return response(errorOf('UNSUPPORTED_VERSION'))
  if (!isAuthorized) return response(errorOf('GROUP_AUTHORIZATION_FAILED'))
  if (groupId === '') return response(errorOf('INVALID_GROUP_ID'))
  try {
    return response(NO_ERROR, yield* change(offsets))
  } catch (error) {
    if (!(error instanceof GroupRefusal)) throw error
    return response(apiError(error.code, error.message === '' ? null : error.message))
  }
}

function readableTopic(
  { metadata }: BrokerServices,
  name: string,
  rights: Rights,
): TopicImage | ErrorName {
  if (!rights.may('read', 'topic', name)) return 'TOPIC_AUTHORIZATION_FAILED'
  return metadata.image.topics.get(name) ?? 'UNKNOWN_TOPIC_OR_PARTITION'
}
