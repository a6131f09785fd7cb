import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { MANY_OFFSETS } from '../../kafka/internal-topics/groups/offset-store.ts'
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import {
  OFFSET_FETCH_REQUEST,
  type OffsetFetchRequest,
  type OffsetFetchRequestGroup,
} from '../../kafka/protocol/messages/offset-fetch-request.ts'
import {
  OFFSET_FETCH_RESPONSE,
  type OffsetFetchResponse,
  type OffsetFetchResponseGroup,
  type OffsetFetchResponsePartition,
  type OffsetFetchResponseTopic,
} from '../../kafka/protocol/messages/offset-fetch-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { ELEMENT_BYTES, MANY_ELEMENTS } from '../scheduling/request-cost.ts'
import { partitionsWithoutRepetitions, withoutRepetitions } from '../network/repetitions.ts'
import type { Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'
import type { FetchedOffset } from '../groups/offset-manager.ts'
import {
  eachInSteps,
  filterInSteps,
  mapInSteps,
  splitInSteps,
  type Steps,
} from '../../base/concurrency/steps.ts'
import type { RequestContext } from '../network/request-context.ts'

/** First version with an error for the whole group. */
const GROUP_ERROR_VERSION = 2
const LEADER_EPOCH_VERSION = 5
/** First version in which a request names several groups. */
const BATCH_VERSION = 8
/** First version in which topics have ids instead of names. */
const TOPIC_ID_VERSION = 10

interface WantedTopic {
  readonly name: string
  readonly partitionIndexes: readonly number[]
  readonly topicId?: string
}

type Member = Pick<OffsetFetchRequestGroup, 'memberId' | 'memberEpoch'>

/** Kafka: core/server/KafkaApis.scala, handleOffsetFetchRequest */
export function offsetFetchHandler({ groups, metadata }: BrokerServices): ApiHandler {
  function* fetchGroup(
    groupId: string,
    topics: readonly WantedTopic[] | null,
    options: {
      readonly requireStable: boolean
      readonly apiVersion: number
      readonly rights: Rights
      readonly member?: Member
    },
  ): Steps<{ readonly topics: readonly OffsetFetchResponseTopic[]; readonly error: ErrorName }> {
    const { requireStable, apiVersion, rights } = options
    const isVisible = ({ topic }: { readonly topic: string }): boolean =>
      rights.may('describe', 'topic', topic)
    const wanted = topics?.flatMap(({ name, topicId = ZERO_UUID, partitionIndexes }) =>
      partitionIndexes.map((partition) => ({ topic: name, topicId, partition })),
    )
    const [visible, hidden] = yield* splitInSteps(wanted ?? [], isVisible)
    yield
    // Before a large fetch, apply the offsets of ended transactions in steps, so that the fetch is
    // short.
    if (wanted === undefined || wanted.length > MANY_ELEMENTS) yield* groups.settleOffsets(groupId)
    const fetched = rights.may('describe', 'group', groupId)
      ? yield* groups.fetchOffsetsInSteps(groupId, wanted && visible, requireStable, options.member)
      : 'GROUP_AUTHORIZATION_FAILED'
    yield
    if (typeof fetched !== 'string') {
      const error = 'TOPIC_AUTHORIZATION_FAILED'
      const found = wanted === undefined ? yield* filterInSteps(fetched, isVisible) : fetched
      const refusals = hidden.map((each) => ({ ...each, ...NO_OFFSET, error }) as const)
      return { topics: yield* byTopic(found.concat(refusals), apiVersion), error: 'NONE' }
    }
    // `fetched` is an error for the whole group. Older versions can only repeat it for each
    // partition.
    if (apiVersion >= GROUP_ERROR_VERSION) return { topics: [], error: fetched }
    const refused = (wanted ?? []).map((each) => ({ ...each, ...NO_OFFSET, error: fetched }))
    return { topics: yield* byTopic(refused, apiVersion), error: 'NONE' }
  }

  /**
   * Fetches a group's offsets for a version that names topics by id. The offsets of deleted topics
   * are left out, because those have no id.
   */
  function* fetchById(
    { groupId, topics, ...member }: OffsetFetchRequestGroup,
    options: {
      readonly requireStable: boolean
      readonly apiVersion: number
      readonly rights: Rights
    },
  ): Steps<OffsetFetchResponseGroup> {
    const { image } = metadata
    const known = topics?.flatMap((topic) => {
      const name = image.topicsById.get(topic.topicId)?.name
      return name === undefined ? [] : [{ ...topic, name }]
    })
    const fetched = yield* fetchGroup(groupId, known ?? null, { ...options, member })
    if (fetched.error !== 'NONE') {
      return { groupId, topics: [], errorCode: ERROR_CODES[fetched.error] }
    }
    const found: OffsetFetchResponseGroup['topics'][number][] = []
    yield* eachInSteps(fetched.topics, ({ name, partitions }) => {
      const topicId = image.topics.get(name)?.topicId
      if (topicId !== undefined) found.push({ topicId, partitions })
    })
    const unknown = (topics ?? []).filter(({ topicId }) => !image.topicsById.has(topicId))
    return {
      groupId,
      topics: [
        ...found,
        ...unknown.map(({ topicId, partitionIndexes }) => ({
          topicId,
          partitions: partitionIndexes.map((partitionIndex) => ({
            partitionIndex,
            committedOffset: NO_OFFSET.offset,
            committedLeaderEpoch: NO_OFFSET.leaderEpoch,
            metadata: NO_OFFSET.metadata,
            errorCode: ERROR_CODES.UNKNOWN_TOPIC_ID,
          })),
        })),
      ],
      errorCode: ERROR_CODES.NONE,
    }
  }
  return serveApi({
    api: APIS.OffsetFetch,
    request: OFFSET_FETCH_REQUEST,
    response: OFFSET_FETCH_RESPONSE,
    cost: {
      namesPartitions: true,
      listsAll: (request) => offsetCountOf(groups, wholeGroupsOf(request)) >= MANY_OFFSETS,
      responseBytes: (request) => offsetCountOf(groups, wholeGroupsOf(request)) * ELEMENT_BYTES,
    },
    handle: answer,
  })

  function* answer(
    request: OffsetFetchRequest,
    { apiVersion, rights }: RequestContext,
  ): Steps<OffsetFetchResponse> {
    const options = { requireStable: request.requireStable, apiVersion, rights }
    if (apiVersion < BATCH_VERSION) {
      const wanted = request.topics && (yield* partitionsWithoutRepetitions(request.topics))
      const { topics, error } = yield* fetchGroup(request.groupId, wanted, options)
      return {
        topics,
        groups: [],
        ...(apiVersion >= GROUP_ERROR_VERSION && { errorCode: ERROR_CODES[error] }),
      }
    }
    const isWanted = withoutRepetitions()
    const found: OffsetFetchResponseGroup[] = []
    for (const requestedGroup of request.groups) {
      const { groupId, memberId, memberEpoch } = requestedGroup
      if (!isWanted(groupId)) continue
      const topics =
        requestedGroup.topics && (yield* partitionsWithoutRepetitions(requestedGroup.topics))
      if (apiVersion >= TOPIC_ID_VERSION) {
        found.push(yield* fetchById({ ...requestedGroup, topics }, options))
      } else {
        const member = { memberId, memberEpoch }
        const fetched = yield* fetchGroup(groupId, topics, { ...options, member })
        found.push({ groupId, topics: fetched.topics, errorCode: ERROR_CODES[fetched.error] })
      }
    }
    return { topics: [], groups: found }
  }
}

const NO_OFFSET = { offset: -1n, leaderEpoch: -1, metadata: '' }

function* byTopic(
  fetched: readonly FetchedOffset[],
  apiVersion: number,
): Steps<OffsetFetchResponseTopic[]> {
  const topics = new Map<string, OffsetFetchResponsePartition[]>()
  yield* eachInSteps(fetched, (each) => {
    let partitions = topics.get(each.topic)
    if (partitions === undefined) topics.set(each.topic, (partitions = []))
    partitions.push({
      partitionIndex: each.partition,
      committedOffset: each.offset,
      metadata: each.metadata,
      errorCode: ERROR_CODES[each.error],
      ...(apiVersion >= LEADER_EPOCH_VERSION && { committedLeaderEpoch: each.leaderEpoch }),
    })
  })
  return yield* mapInSteps(topics, ([name, partitions]) => ({ name, partitions }))
}

/** Returns the ids of the groups for which the request asks for all offsets. */
function wholeGroupsOf(request: OffsetFetchRequest): string[] {
  return [request, ...request.groups]
    .filter(({ topics }) => topics === null)
    .map(({ groupId }) => groupId)
}

/**
 * Returns the approximate number of offsets of these groups. It stops counting once it reaches
 * `MANY_OFFSETS`.
 */
export function offsetCountOf(
  groups: BrokerServices['groups'],
  groupIds: readonly string[],
): number {
  return groupIds.reduce((sum, id) => (sum < MANY_OFFSETS ? sum + groups.offsetCount(id) : sum), 0)
}
