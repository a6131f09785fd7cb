/**
 * Fetches the first record that groups have not read from a running cluster, for their lag in time
 * (operations/groups/time-lag.ts). No request gives the timestamp of an offset, and a broker returns
 * only whole batches. So the fetches begin small, and grow only where they have brought no answer.
 *
 * Nothing is retried and no error is reported: the lag in offsets is right without these records.
 */
import { ZERO_UUID } from '../../../base/bytes/uuid.ts'
import { highest } from '../../../base/collections/highest.ts'
import { ERROR_CODES } from '../../../base/error-codes.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { performance } from '../../../base/platform/timers.ts'
import { byPartitionName } from '../../../kafka/client/by-partition-name.ts'
import { type Cluster, metadataRequest } from '../../../kafka/client/cluster.ts'
import { METADATA } from '../../../kafka/client/exchanges.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { clusterError } from '../../../kafka/client/refusal.ts'
import { fetchCopies } from '../../../kafka/client/replica-fetcher/replica-fetch.ts'
import type { PartitionData } from '../../../kafka/protocol/messages/fetch-response.ts'
import { batchesIn } from '../../../records/batches.ts'
import { AbortedFilter, type TopicPartition } from '../../../storage/index.ts'
import { firstTimestampIn, type FirstUnread, type UnreadRange } from '../../groups/time-lag.ts'

/** The fetch size of each partition in the first round. Each later round has four times as much. */
const FIRST_BYTES = 4 * 1024
/** The size limit of a response. A partition that is fetched alone gets a larger batch too. */
const RESPONSE_BYTES = 4 * 1024 * 1024
/** The time after which no fetch begins, because a quota or tiered storage can make each slow. */
const TIME_LIMIT_MS = 5000
/** The bit of READ in a topic's authorized operations, and their value if a broker gives none. */
const READ_BIT = 1 << 3
const OPERATIONS_OMITTED = -(2 ** 31)

/** The search of one range. `startOffset` advances past markers and aborted records. */
export interface UnreadSearch extends TopicPartition, UnreadRange {
  startOffset: bigint
  found?: FirstUnread
}

/**
 * Sets `found` in each search that succeeds. Topics that the user may not read are not fetched, so
 * that the brokers log no denied access.
 * @returns false if the time limit has ended searches
 */
export async function fetchFirstUnread(
  cluster: Cluster,
  searches: readonly UnreadSearch[],
): Promise<boolean> {
  if (searches.length === 0) return true
  const endMs = performance.now() + TIME_LIMIT_MS
  const request = metadataRequest([...new Set(searches.map(({ topic }) => topic))])
  const { topics } = await cluster
    .sendToAny(METADATA, { ...request, includeTopicAuthorizedOperations: true })
    .catch((error: unknown) => ({ error: clusterError(error), topics: [] }))
  const readable = byPartitionName(
    topics.filter(
      ({ topicAuthorizedOperations: bits = OPERATIONS_OMITTED }) =>
        bits === OPERATIONS_OMITTED || (bits & READ_BIT) !== 0,
    ),
  )
  const byLeader = Map.groupBy(searches, (it) => readable.get(nameOfPartition(it))?.leaderId ?? -1)
  byLeader.delete(-1)
  const finished = await Promise.all(
    Array.from(byLeader, ([leader, own]) =>
      searchAt(cluster, leader, own, endMs).catch((error: unknown) => void clusterError(error)),
    ),
  )
  return !finished.includes(false)
}

/** Searches the partitions of one leader in rounds, and returns false if the time runs out. */
async function searchAt(
  cluster: Cluster,
  leader: number,
  searches: readonly UnreadSearch[],
  endMs: number,
): Promise<boolean> {
  for (const each of searches) if (each.startOffset >= each.endOffset) each.found = 'none'
  let open = searches.filter(({ found }) => found === undefined)
  for (let bytes = FIRST_BYTES; open.length > 0; bytes = Math.min(4 * bytes, RESPONSE_BYTES)) {
    const next: UnreadSearch[] = []
    for (const { asked, isCommitted } of requestsOf(open, RESPONSE_BYTES / bytes)) {
      if (performance.now() > endMs) return false
      const positions = asked.map(({ topic, partition, startOffset }) => ({
        ...{ topicId: ZERO_UUID, topicName: topic, partition, fetchOffset: startOffset },
        ...{ leaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1n },
      }))
      const limits = { maxWaitMs: 0, maxBytes: RESPONSE_BYTES, partitionMaxBytes: bytes }
      const responses = await fetchCopies(cluster, leader, positions, { ...limits, isCommitted })
      for (const [index, search] of asked.entries()) {
        const data = responses[index]
        if (data?.errorCode !== ERROR_CODES.NONE) continue
        const before = search.startOffset
        // The result is undefined for a damaged batch, which ends the search.
        if (ifIntact(() => advance(search, data)) !== 'open') continue
        if (search.startOffset > before || bytes < RESPONSE_BYTES) next.push(search)
      }
    }
    open = next
  }
  return true
}

/**
 * Divides searches among requests, each of which names a partition only once. Only a
 * `read_committed` fetch lists the aborted transactions, but it ends at the last stable offset.
 */
function* requestsOf(
  searches: readonly UnreadSearch[],
  maxCount: number,
): Generator<{ readonly asked: readonly UnreadSearch[]; readonly isCommitted: boolean }, void> {
  const byIsolation = Map.groupBy(searches, (it) => it.startOffset < it.lastStableOffset)
  for (const [isCommitted, own] of byIsolation) {
    const layers: UnreadSearch[][] = []
    for (const ofPartition of Map.groupBy(own, nameOfPartition).values())
      for (const [index, search] of ofPartition.entries()) (layers[index] ??= []).push(search)
    for (const layer of layers)
      for (let at = 0; at < layer.length; at += maxCount)
        yield { asked: layer.slice(at, at + maxCount), isCommitted }
  }
}

/** Moves a search through the batches of a response. Throws CorruptBatchError. */
function advance(search: UnreadSearch, data: PartitionData): 'open' | 'done' {
  const aborted = new AbortedFilter(data.abortedTransactions ?? [])
  for (const batch of Buffer.isBuffer(data.records) ? batchesIn(data.records) : []) {
    // The filter must see the markers too, because they end its aborted transactions.
    const isSkipped = aborted.isAborted(batch) || batch.isControl
    const timestamp = isSkipped ? undefined : firstTimestampIn(batch, search)
    search.startOffset = highest(search.startOffset, batch.lastOffset + 1n)
    if (timestamp === undefined && search.startOffset < search.endOffset) continue
    search.found = timestamp ?? 'none'
    return 'done'
  }
  return 'open'
}
