import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { KafkatsError } from '../../base/errors.ts'
import { nextTurn, performance } from '../../base/platform/timers.ts'
import type { PartitionData } from '../protocol/messages/fetch-response.ts'
import type { Cluster } from './cluster.ts'
import { FETCH_BY_ID } from './exchanges.ts'
import { isClusterError } from './refusal.ts'
import type { FetchPosition, PartitionResponses } from './replica-fetcher/fetch-session-handler.ts'
import { leaderRanges } from './replica-fetcher/leader-ranges.ts'
import type { LeaderRange } from './replica-fetcher/partition-copy.ts'
import { fetchCopies } from './replica-fetcher/replica-fetch.ts'
import { RequestBatcher } from './request-batcher.ts'
import type { ClusterPartition } from './cluster-partition.ts'

export type FetchIsolation = 'read_uncommitted' | 'read_committed'

/** The size limit of one fetch response, which its partitions share. */
const FETCH_BYTES = 4 * 1024 * 1024
/**
 * The memory budget for the buffered responses of all partitions that are being read at once. They
 * mostly fetch one at a time.
 */
const BUFFER_BYTES = 16 * 1024 * 1024
/**
 * The smallest fetch size of a partition, which holds a batch of a producer's default size. A
 * larger batch is returned when its partition is the first of a request.
 */
const MIN_SHARE_BYTES = 32 * 1024
const WAIT_MS = 500
/** How long a fetch is repeated while a quota leaves every response empty. */
const THROTTLED_MS = 60_000
/** The first version of Fetch (Kafka 2.7) in which a leader validates the last fetched epoch. */
const EPOCHS_VERSION = 12

/** Where a fetch of a partition begins. */
export interface FetchStart {
  readonly offset: bigint
  /** The leader epoch of the record before `offset`, if it is known. */
  readonly lastEpoch?: number | undefined
  /**
   * The epoch of the leader that last accepted the position. Any other leader is asked whether its
   * log diverges before `offset`.
   */
  readonly agreedEpoch?: number | undefined
  /**
   * A lower bound for `partitionMaxBytes` of every partition in the request that carries this
   * fetch.
   */
  readonly leastBytes?: number
}

export interface Fetched {
  /**
   * The partition's response, with batches as the log stores them. The first may begin before the
   * offset, and the last may be incomplete.
   */
  readonly data: PartitionData
  readonly leaderEpoch: number
  /**
   * Whether another partition's records came first in the response, so that the size limits may
   * have left no room for a whole batch.
   */
  readonly mayBeCut: boolean
  /**
   * The leader's offset range, which is present only if the leader returned OFFSET_OUT_OF_RANGE.
   */
  readonly outside?: LeaderRange
}

/** One partition's fetch, which waits to be sent in a request to its leader. */
interface PartitionFetch extends FetchStart {
  readonly from: ClusterPartition
  readonly leaderEpoch: number
}

/**
 * Fetches partitions as a consumer does. Each broker has one request in flight, which combines all
 * partitions that want records from it.
 */
export class TopicFetcher {
  readonly isolation: FetchIsolation
  /** A callback that a reader calls when its response has arrived. */
  readonly onArrival: () => void
  /** The readers that currently buffer responses, and so share {@link BUFFER_BYTES}. */
  readonly readers = new Set<object>()
  readonly #cluster: Cluster
  readonly #requests: RequestBatcher<
    PartitionFetch,
    ReadonlyMap<PartitionFetch, Fetched> | KafkatsError
  >
  /**
   * The sequence number of the last response that began with a partition's records, keyed by the
   * partition's name.
   */
  readonly #servedIn = new Map<string, number>()
  #responseCount = 0

  constructor(
    cluster: Cluster,
    isolation: FetchIsolation,
    onArrival: () => void = () => undefined,
  ) {
    this.#cluster = cluster
    this.isolation = isolation
    this.onArrival = onArrival
    this.#requests = new RequestBatcher({
      send: (leader, partitionFetches) =>
        this.#send(leader, partitionFetches).catch((error: unknown) => {
          if (isClusterError(error)) return error
          throw error
        }),
      keyOf: ({ from }) => from.name,
      sizeOf: () => 1,
      maxSize: Infinity,
      gather: nextTurn,
    })
  }

  /**
   * Fetches one partition from its leader. Throws BrokerRefusedError and BrokerUnreachableError
   * when retries have not helped.
   */
  fetch(from: ClusterPartition, start: FetchStart): Promise<Fetched> {
    return from.atLeader(async ({ leader, leaderEpoch }) => {
      const partitionFetch = { ...start, from, leaderEpoch }
      const response = await this.#requests.send(leader, partitionFetch)
      if (response instanceof KafkatsError) throw response
      const fetched = response?.get(partitionFetch)
      if (fetched?.data.errorCode === ERROR_CODES.NONE) return fetched
      if (fetched?.data.errorCode !== ERROR_CODES.OFFSET_OUT_OF_RANGE) {
        throw from.refused(fetched?.data.errorCode, 'returns no records of')
      }
      const asked = {
        name: from.name,
        topic: from.topic,
        partition: from.partition,
        leaderEpoch: -1,
      }
      return { ...fetched, outside: (await leaderRanges(this.#cluster, leader, [asked]))(asked) }
    })
  }

  async #send(
    leader: number,
    partitionFetches: readonly PartitionFetch[],
  ): Promise<ReadonlyMap<PartitionFetch, Fetched>> {
    const version = await this.#cluster.reach(leader, FETCH_BY_ID)
    // A leader fills its response in request order, and exceeds the limits only for the first batch, so the partitions take turns in front.
    const servedIn = ({ from }: PartitionFetch): number => this.#servedIn.get(from.name) ?? 0
    const inOrder = partitionFetches.toSorted((a, b) => servedIn(a) - servedIn(b))
    const responses = await this.#unthrottled(
      leader,
      inOrder.map((partitionFetch) => fetchPositionOf(partitionFetch, version)),
      partitionFetches.reduce(
        (most, { leastBytes = 0 }) => Math.max(most, leastBytes),
        MIN_SHARE_BYTES,
      ),
    )
    const filled = responses.filter((data) => recordsOf(data) !== undefined)
    const fetched = new Map<PartitionFetch, Fetched>()
    for (const [index, partitionFetch] of inOrder.entries()) {
      const data = responses[index]
      if (data === undefined) continue
      const records = recordsOf(data)
      if (data === filled[0]) this.#servedIn.set(partitionFetch.from.name, ++this.#responseCount)
      // A part of a shared response is copied, because it would keep the whole response in memory.
      const own = records !== undefined && filled.length > 1 ? Buffer.from(records) : records
      fetched.set(partitionFetch, {
        data: { ...data, records: own ?? null },
        leaderEpoch: partitionFetch.leaderEpoch,
        mayBeCut: (filled[0] ?? data) !== data,
      })
    }
    return fetched
  }

  /**
   * Sends the fetch, and repeats it while a quota leaves the response empty. That is no failure,
   * and needs no pause, because the broker delays the next request itself.
   */
  async #unthrottled(
    leader: number,
    ends: readonly FetchPosition[],
    leastBytes: number,
  ): Promise<PartitionResponses> {
    const share = Math.floor(Math.min(FETCH_BYTES / ends.length, BUFFER_BYTES / this.readers.size))
    const limits = {
      maxWaitMs: Math.min(WAIT_MS, Math.floor(this.#cluster.settings.requestTimeoutMs / 2)),
      maxBytes: FETCH_BYTES,
      partitionMaxBytes: Math.max(leastBytes, share),
      isCommitted: this.isolation === 'read_committed',
    }
    const giveUpAt = performance.now() + THROTTLED_MS
    for (;;) {
      try {
        return await fetchCopies(this.#cluster, leader, ends, limits)
      } catch (error) {
        const isThrottled =
          isClusterError(error) && error.kafkaError === 'THROTTLING_QUOTA_EXCEEDED'
        if (!isThrottled || performance.now() > giveUpAt) throw error
      }
    }
  }
}

function recordsOf(data: PartitionData | undefined): Buffer | undefined {
  return Buffer.isBuffer(data?.records) && data.records.length > 0 ? data.records : undefined
}

/**
 * Converts a partition's fetch to the fields of a Fetch request, without the epochs and topic id if
 * the leader is too old for them.
 * @param version the highest version of Fetch that the leader serves
 */
function fetchPositionOf(partitionFetch: PartitionFetch, version: number): FetchPosition {
  const { from, leaderEpoch, agreedEpoch = leaderEpoch, lastEpoch = agreedEpoch } = partitionFetch
  const hasEpochs = version >= EPOCHS_VERSION
  const hasId = version >= FETCH_BY_ID.firstVersion && from.topicId !== ZERO_UUID
  return {
    topicId: from.topicId,
    topicName: hasId ? undefined : from.topic,
    partition: from.partition,
    leaderEpoch: hasEpochs ? leaderEpoch : -1,
    fetchOffset: partitionFetch.offset,
    lastFetchedEpoch: hasEpochs && agreedEpoch !== leaderEpoch ? lastEpoch : -1,
    logStartOffset: -1n,
  }
}
