import { ERROR_CODES, errorName } from '../../error-codes.ts'
import { ZERO_UUID } from '../../bytes/uuid.ts'
import type { FetchPartition } from '../../protocol/messages/fetch-request.ts'
import type { PartitionData } from '../../protocol/messages/fetch-response.ts'
import type { Brokers } from '../cluster.ts'
import { FETCH_BY_ID } from '../exchanges.ts'
import { refusal } from '../refusal.ts'

/** Where a copy of a partition ends. */
export interface CopyEnd {
  readonly topicId: string
  readonly partition: number
  /** Another epoch than the leader's is refused. */
  readonly leaderEpoch: number
  readonly fetchOffset: bigint
  /** Of the last record; −1 for none. If the leader's log went another way since, it answers where. */
  readonly lastFetchedEpoch: number
  readonly logStartOffset: bigint
}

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

const CONSUMER: ReplicaIdentity = { replicaId: -1, replicaEpoch: -1n }

/**
 * Asks a leader for what follows several copies: whole batches as it stores them, control batches and aborted ones among them. A
 * consumer gets them up to the high watermark.
 * @returns in the order of `copies`; undefined for one that the broker left out
 */
export async function fetchFollowing(
  cluster: Brokers,
  leader: number,
  copies: readonly CopyEnd[],
  limits: FetchLimits,
  replica: ReplicaIdentity = CONSUMER,
): Promise<readonly (PartitionData | undefined)[]> {
  const byTopic = new Map<string, FetchPartition[]>()
  for (const end of copies) {
    const { topicId } = end
    const partitions = byTopic.get(topicId) ?? []
    byTopic.set(topicId, partitions)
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
  const answer = await cluster.ask(leader, FETCH_BY_ID, {
    clusterId: null,
    replicaId: -1,
    replicaState: replica,
    maxWaitMs: limits.maxWaitMs,
    minBytes: 1,
    maxBytes: limits.maxBytes,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: Array.from(byTopic, ([topicId, partitions]) => ({ topic: '', topicId, partitions })),
    forgottenTopicsData: [],
    rackId: '',
  })
  const { responses, errorCode = ERROR_CODES.NONE, throttleTimeMs = 0 } = answer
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
  return copies.map(({ topicId, partition }) => answers.get(topicId)?.get(partition))
}
