import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import { ZERO_UUID } from '../../../base/bytes/uuid.ts'
import type { FetchPartition, FetchTopic } from '../../protocol/messages/fetch-request.ts'
import type { PartitionData } from '../../protocol/messages/fetch-response.ts'
import type { Brokers } from '../cluster.ts'
import { FETCH, FETCH_BY_ID } from '../exchanges.ts'
import { refusal } from '../refusal.ts'
import type {
  PartitionResponses,
  FetchPosition,
  FetchSessionHandler,
} from './fetch-session-handler.ts'

/** A broker that fetches as a follower, and so also gets the records above the high watermark. */
export interface ReplicaIdentity {
  readonly replicaId: number
  /** The broker epoch of the follower. */
  readonly replicaEpoch: bigint
}

export interface FetchLimits {
  readonly maxWaitMs: number
  readonly maxBytes: number
  readonly partitionMaxBytes: number
  /**
   * Whether the fetch is `read_committed`: the records end at the last stable offset, and the
   * response names the aborted transactions.
   */
  readonly isCommitted?: boolean
  /**
   * Whether the leader must return its own records, and name no preferred read replica. The
   * positions then need the names of their topics.
   */
  readonly isLeaderOnly?: boolean
}

/** Fetch in the versions before KIP-392, in which a leader cannot refer a consumer to a follower. */
const FETCH_FROM_LEADER = { ...FETCH, lastVersion: 10 } as const

/**
 * The most topics and partitions, together, in one request. It is the default of
 * `kafkats.max.request.partitions`, the limit of a kafkats broker.
 */
const MAX_ELEMENTS = 25_000

const CONSUMER: ReplicaIdentity = { replicaId: -1, replicaEpoch: -1n }

/**
 * Sends one Fetch request for several partitions to their leader, as a follower or a consumer.
 * Returns whole batches as the leader stores them, including control batches and aborted ones.
 * @param session the fetch session with that leader; the result is the same without one
 */
export async function fetchCopies(
  cluster: Brokers,
  leader: number,
  copies: readonly FetchPosition[],
  limits: FetchLimits,
  replica: ReplicaIdentity = CONSUMER,
  session?: FetchSessionHandler,
): Promise<PartitionResponses> {
  const isByName = copies[0]?.topicName !== undefined
  const fetch = session?.next(copies)
  const byName = limits.isLeaderOnly === true ? FETCH_FROM_LEADER : FETCH
  const response = await cluster.send(leader, isByName ? byName : FETCH_BY_ID, {
    clusterId: null,
    replicaId: -1,
    replicaState: replica,
    maxWaitMs: limits.maxWaitMs,
    minBytes: 1,
    maxBytes: limits.maxBytes,
    isolationLevel: Number(limits.isCommitted === true),
    sessionId: fetch?.sessionId ?? 0,
    sessionEpoch: fetch?.sessionEpoch ?? -1,
    topics: topicsOf(fetch?.named ?? copies, limits),
    forgottenTopicsData: fetch?.forgotten ?? [],
    rackId: '',
  })
  const { responses, errorCode = ERROR_CODES.NONE, throttleTimeMs = 0, sessionId = 0 } = response
  // The leader has evicted the session. Producers may be waiting, so a full fetch follows at once.
  if (errorCode !== ERROR_CODES.NONE && fetch !== undefined && fetch.sessionEpoch > 0) {
    return fetchCopies(cluster, leader, copies, limits, replica, session)
  }
  if (errorCode !== ERROR_CODES.NONE) {
    throw refusal(errorName(errorCode), `broker ${leader} returns no records`)
  }
  if (responses.length === 0 && throttleTimeMs > 0) {
    throw refusal('THROTTLING_QUOTA_EXCEEDED', `broker ${leader} returns no records`)
  }
  const byTopic = new Map<string, Map<number, PartitionData>>()
  for (const { topic = '', topicId = ZERO_UUID, partitions } of responses) {
    const key = isByName ? topic : topicId
    const ofTopic = byTopic.get(key) ?? new Map<number, PartitionData>()
    byTopic.set(key, ofTopic)
    for (const data of partitions) ofTopic.set(data.partitionIndex, data)
  }
  const found = copies.map(({ topicName, topicId, partition }) =>
    byTopic.get(topicName ?? topicId)?.get(partition),
  )
  return fetch?.conclude(sessionId, found) ?? found
}

/**
 * Builds the topics of a Fetch request. A leader fills its response in request order, so only
 * neighbouring partitions share a topic entry, as in Kafka. If that could exceed
 * {@link MAX_ELEMENTS}, the first partitions, which have waited longest, are grouped by topic.
 */
function topicsOf(copies: readonly FetchPosition[], limits: FetchLimits): FetchTopic[] {
  // Before Kafka 2.8 all topics have the zero id.
  const keys = copies.map(({ topicName, topicId }) => topicName ?? topicId)
  // This many extra topic entries fit, beyond one for each topic. Only the last `spare` partitions
  // may therefore begin an extra entry.
  const spareEntries = MAX_ELEMENTS - copies.length - new Set(keys).size
  const topics: FetchTopic[] = []
  const latest = new Map<string, FetchPartition[]>()
  for (const [index, end] of copies.entries()) {
    const { topicId, topicName: key = topicId } = end
    const mayJoin =
      index < copies.length - spareEntries || topics.at(-1)?.partitions === latest.get(key)
    let partitions = mayJoin ? latest.get(key) : undefined
    if (partitions === undefined) {
      partitions = []
      latest.set(key, partitions)
      topics.push({ topic: end.topicName ?? '', topicId, partitions })
    }
    partitions.push({
      partition: end.partition,
      currentLeaderEpoch: end.leaderEpoch,
      fetchOffset: end.fetchOffset,
      lastFetchedEpoch: end.lastFetchedEpoch,
      logStartOffset: end.logStartOffset,
      partitionMaxBytes: limits.partitionMaxBytes,
      replicaDirectoryId: ZERO_UUID,
      highWatermark: 9223372036854775807n,
    })
  }
  return topics
}

/** Where the leader's log diverges from the copy; undefined if it does not. */
export function divergingEpochOf({
  divergingEpoch: { epoch = -1, endOffset = -1n } = {},
}: PartitionData): { readonly epoch: number; readonly endOffset: bigint } | undefined {
  return epoch < 0 ? undefined : { epoch, endOffset }
}
