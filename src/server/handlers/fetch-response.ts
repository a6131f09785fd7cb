/**
 * Builds the response to a Fetch request from the results of its reads, for
 * server/handlers/fetch.ts.
 */
import type { Steps } from '../../base/concurrency/steps.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { FRAME_SIZE_BYTES } from '../../kafka/protocol/frame.ts'
import {
  FETCH_RESPONSE,
  type FetchableTopicResponse,
  type FetchResponse,
  type PartitionData,
} from '../../kafka/protocol/messages/fetch-response.ts'
import type { ShareFetchResponse } from '../../kafka/protocol/messages/share-fetch-response.ts'
import { NO_BYTES } from '../../kafka/protocol/reader.ts'
import { ProtocolWriter } from '../../kafka/protocol/writer.ts'
import type { OpenFile } from '../../storage/index.ts'
import { SegmentRecords } from '../network/segment-records.ts'
import type { RequestContext } from '../network/request-context.ts'
import { endpointsOf } from '../nodes.ts'
import { type Fetch, recordsBytes } from '../replicas/fetch-reader.ts'
import type { FetchContext, FetchOutcome, FetchTarget } from '../replicas/fetch-session.ts'
import type { ReadResult } from '../replicas/replica-reader.ts'
import { MANY_ELEMENTS } from '../scheduling/request-cost.ts'
import type { BrokerServices } from '../services.ts'

/** Before this version a failed log directory is reported as NOT_LEADER_OR_FOLLOWER. */
const STORAGE_ERROR_VERSION = 6
/** From this version on, requests and responses name topics by their ids. */
export const TOPIC_ID_VERSION = 13
/** From this version on, the errors of {@link WITH_LEADER} come with the current leader (KIP-951). */
const LEADER_VERSION = 16
const WITH_LEADER: readonly number[] = [
  ERROR_CODES.NOT_LEADER_OR_FOLLOWER,
  ERROR_CODES.FENCED_LEADER_EPOCH,
]
/**
 * The errors that arise before any log is read. Kafka sends them with an empty list of aborted
 * transactions instead of null.
 */
const ERRORS_BEFORE_READ: ReadonlySet<number> = new Set([
  ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
  ERROR_CODES.UNKNOWN_TOPIC_ID,
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
])
const NO_TRANSACTIONS = [] as const

/**
 * The state that is needed to respond to a fetch. It does not include the decoded request, which
 * can thus be freed while the fetch waits.
 */
export interface PendingFetch {
  readonly fetch: Fetch
  readonly session: FetchContext
  readonly context: RequestContext
}

/**
 * Builds the response from one result for each partition of the session, and charges it to the
 * client's quota. As in Kafka, a consumer above its quota gets an empty response with a throttle time.
 */
export function* fetchResponse(
  { metadata, nodes, quotas, replicas }: BrokerServices,
  { fetch, session, context }: PendingFetch,
  results: readonly ReadResult[],
): Steps<FetchResponse> {
  const { apiVersion, advertised } = context
  // A small response is built without a pause, because retention could close its files during one.
  const isLarge = results.length > MANY_ELEMENTS
  if (isLarge) yield
  // Measure the response before the session is updated, because a throttled consumer does not get
  // it.
  if (fetch.follower === undefined && quotas.fetch.hasLimit(context)) {
    const responses = topicResponses(session, results, {
      answered: session.answeredBy(outcomesOf(results)),
      apiVersion,
    })
    if (isLarge) yield
    const throttleTimeMs = quotas.fetch.admit(context, sizeOf({ responses }, apiVersion))
    if (throttleTimeMs > 0)
      return { throttleTimeMs, errorCode: 0, sessionId: session.sessionId, responses: [] }
    if (isLarge) yield
  }
  for (const [i, result] of results.entries()) {
    const bytes = recordsBytes(result)
    const partition = fetch.parts[i]?.partition
    // A topic that was deleted since the read must not get a new counter, which would stay for ever.
    if (bytes > 0 && partition !== undefined && 'log' in partition && partition.log.isOpen)
      replicas.traffic.sent(partition.topic, bytes)
  }
  const { sessionId, answered } = session.conclude(outcomesOf(results))
  if (isLarge) yield
  const leaders = new Set<number>()
  const withLeader = (target: FetchTarget, data: PartitionData): PartitionData => {
    if (apiVersion < LEADER_VERSION || !WITH_LEADER.includes(data.errorCode)) return data
    const topic = metadata.image.topicsById.get(target.topicId)?.name ?? ''
    const currentLeader = nodes.leaderOf(topic, target.partition)
    leaders.add(currentLeader.leaderId)
    return { ...data, currentLeader }
  }
  const responses = topicResponses(session, results, { answered, apiVersion, withLeader })
  const nodeEndpoints = endpointsOf(nodes, leaders, advertised)
  return { errorCode: ERROR_CODES.NONE, sessionId, responses, nodeEndpoints }
}

/** Lists the segment files that the records of a response are sent from. */
export function* filesIn({
  responses = [],
}: FetchResponse | ShareFetchResponse): Iterable<OpenFile> {
  for (const { partitions = [] } of responses) {
    for (const { records } of partitions) {
      if (records instanceof SegmentRecords && records.sizeInBytes > 0) yield records.slice.file
    }
  }
}

/** The size of a response as quotas count it. Kafka: common/requests/FetchResponse.java, sizeOf */
function sizeOf(response: FetchResponse, apiVersion: number): number {
  const writer = new ProtocolWriter()
  FETCH_RESPONSE.write(writer, response, apiVersion)
  return FRAME_SIZE_BYTES + writer.totalBytes
}

/** Extracts what the session remembers of each result. Neighbours with the same error share one object. */
function outcomesOf(results: readonly ReadResult[]): FetchOutcome[] {
  let last: FetchOutcome | undefined
  return results.map((result, i) =>
    last !== undefined && result === results[i - 1] ? last : (last = outcomeOf(result)),
  )
}

function outcomeOf(result: ReadResult): FetchOutcome {
  return {
    errorCode: result.errorCode,
    highWatermark: result.highWatermark,
    logStartOffset: result.logStartOffset,
    recordsBytes: recordsBytes(result),
    isDiverging: result.divergingEpoch !== undefined,
    hasPreferredReplica: result.preferredReadReplica !== undefined,
  }
}

/** Groups consecutive partitions of one topic, keeping the order of the session. */
function topicResponses(
  { targets }: FetchContext,
  results: readonly ReadResult[],
  options: {
    /** The indexes of the partitions to include. An incremental response omits unchanged ones. */
    readonly answered: readonly number[]
    readonly apiVersion: number
    readonly withLeader?: (target: FetchTarget, data: PartitionData) => PartitionData
  },
): FetchableTopicResponse[] {
  const { apiVersion } = options
  const responses: (FetchableTopicResponse & { readonly partitions: PartitionData[] })[] = []
  for (const index of options.answered) {
    const target = targets[index]
    const result = results[index]
    if (target === undefined || result === undefined) continue
    const last = responses.at(-1)
    const plain = partitionData(target, result, apiVersion)
    const data = options.withLeader?.(target, plain) ?? plain
    const isSameTopic =
      apiVersion < TOPIC_ID_VERSION
        ? last?.topic === target.topic
        : last?.topicId === target.topicId
    if (last !== undefined && isSameTopic) last.partitions.push(data)
    else {
      responses.push({
        ...(apiVersion < TOPIC_ID_VERSION ? { topic: target.topic } : { topicId: target.topicId }),
        partitions: [data],
      })
    }
  }
  return responses
}

function partitionData(target: FetchTarget, result: ReadResult, apiVersion: number): PartitionData {
  const { data, divergingEpoch, errorCode, preferredReadReplica } = result
  const isStorageError = errorCode === ERROR_CODES.KAFKA_STORAGE_ERROR
  return {
    partitionIndex: target.partition,
    errorCode:
      isStorageError && apiVersion < STORAGE_ERROR_VERSION
        ? ERROR_CODES.NOT_LEADER_OR_FOLLOWER
        : errorCode,
    highWatermark: result.highWatermark,
    lastStableOffset: result.lastStableOffset,
    logStartOffset: result.logStartOffset,
    abortedTransactions:
      data?.abortedTransactions ?? (ERRORS_BEFORE_READ.has(errorCode) ? NO_TRANSACTIONS : null),
    ...(divergingEpoch !== undefined && { divergingEpoch }),
    ...(preferredReadReplica !== undefined && { preferredReadReplica }),
    records:
      data?.slice === undefined || recordsBytes(result) === 0
        ? NO_BYTES
        : (result.records ?? new SegmentRecords(data.slice)),
  }
}
