import { ERROR_CODES, errorName } from '../../error-codes.ts'
import { ZERO_UUID } from '../../bytes/uuid.ts'
import type { FetchPartition, FetchTopic } from '../../protocol/messages/fetch-request.ts'
import type { PartitionData } from '../../protocol/messages/fetch-response.ts'
import type { Brokers } from '../cluster.ts'
import { FETCH_BY_ID } from '../exchanges.ts'
import { refusal } from '../refusal.ts'
import type { Answers, CopyEnd, FetchSessionHandler } from './fetch-session-handler.ts'

/** A broker that asks for its replicas, which gives it what is above the high watermark, too. */
export interface ReplicaIdentity {
  readonly replicaId: number
  /** Of its registration. */
  readonly replicaEpoch: bigint
}

export interface FetchLimits {
  readonly maxWaitMs: number
  readonly maxBytes: number
  readonly partitionMaxBytes: number
}

/** The default of `kafkats.max.request.partitions`, which counts topics, too. */
const MAX_ELEMENTS = 25_000

const CONSUMER: ReplicaIdentity = { replicaId: -1, replicaEpoch: -1n }

/**
 * Asks a leader for what follows several copies: whole batches as it stores them, control batches and aborted ones among them. A
 * consumer gets them up to the high watermark.
 * @param session with that leader; the answers are the same without one
 */
export async function fetchFollowing(
  cluster: Brokers,
  leader: number,
  copies: readonly CopyEnd[],
  limits: FetchLimits,
  replica: ReplicaIdentity = CONSUMER,
  session?: FetchSessionHandler,
): Promise<Answers> {
  const fetch = session?.next(copies)
  const answer = await cluster.send(leader, FETCH_BY_ID, {
    clusterId: null,
    replicaId: -1,
    replicaState: replica,
    maxWaitMs: limits.maxWaitMs,
    minBytes: 1,
    maxBytes: limits.maxBytes,
    isolationLevel: 0,
    sessionId: fetch?.sessionId ?? 0,
    sessionEpoch: fetch?.sessionEpoch ?? -1,
    topics: topicsOf(fetch?.named ?? copies, limits),
    forgottenTopicsData: fetch?.forgotten ?? [],
    rackId: '',
  })
  const { responses, errorCode = ERROR_CODES.NONE, throttleTimeMs = 0, sessionId = 0 } = answer
  // Leaders evict sessions. Producers may wait, so the full fetch follows at once.
  if (errorCode !== ERROR_CODES.NONE && fetch !== undefined && fetch.sessionEpoch > 0) {
    return fetchFollowing(cluster, leader, copies, limits, replica, session)
  }
  if (errorCode !== ERROR_CODES.NONE) {
    throw refusal(errorName(errorCode), `broker ${leader} returns no records`)
  }
  if (responses.length === 0 && throttleTimeMs > 0) {
    throw refusal('THROTTLING_QUOTA_EXCEEDED', `broker ${leader} returns no records`)
  }
  const answers = new Map<string, Map<number, PartitionData>>()
  for (const { topicId = ZERO_UUID, partitions } of responses) {
    const ofTopic = answers.get(topicId) ?? new Map<number, PartitionData>()
    answers.set(topicId, ofTopic)
    for (const data of partitions) ofTopic.set(data.partitionIndex, data)
  }
  const found = copies.map(({ topicId, partition }) => answers.get(topicId)?.get(partition))
  return fetch?.conclude(sessionId, found) ?? found
}

/**
 * An answer is filled in the order of the request, so only neighbours share an entry, as in Kafka. If that may give too many
 * elements, the first copies, which have waited longest, are grouped by topic.
 */
function topicsOf(copies: readonly CopyEnd[], limits: FetchLimits): FetchTopic[] {
  const spare = MAX_ELEMENTS - copies.length - new Set(copies.map(({ topicId }) => topicId)).size
  const topics: FetchTopic[] = []
  const latest = new Map<string, FetchPartition[]>()
  for (const [index, end] of copies.entries()) {
    const { topicId } = end
    const mayJoin = index < copies.length - spare || topics.at(-1)?.topicId === topicId
    let partitions = mayJoin ? latest.get(topicId) : undefined
    if (partitions === undefined) {
      partitions = []
      latest.set(topicId, partitions)
      topics.push({ topic: '', topicId, partitions })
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
