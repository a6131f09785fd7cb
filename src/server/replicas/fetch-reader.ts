/**
 * Reads the partitions of a Fetch request within its limits, and decides whether the request can be
 * answered or should wait for more records.
 */
import { mapStepByStep, type Steps } from '../../base/concurrency/steps.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { performance } from '../../base/platform/timers.ts'
import type { Isolation } from '../../storage/index.ts'
import type { FetchTarget } from './fetch-session.ts'
import type { FollowerPosition } from './followers.ts'
import type { Partition } from './partition.ts'
import type { ReplicaManager } from './replica-manager.ts'
import { failedRead, type ReadRequest, type ReadResult } from './replica-reader.ts'

/** The longest time spent on reading again the partitions that changed while a fetch was read. */
const REREAD_MS = 10
/** Above this many aborted transactions, partitions that return no records leave theirs out. */
const FEW_ABORTED = 100
/** A response that lists more aborted transactions is full, however few bytes its records take. */
const MAX_ABORTED = 20_000

/**
 * One partition of a fetch: the partition to read, or the error result if it cannot be read. Only a
 * `Partition` has a `log`, so `'log' in partition` tells them apart.
 */
export interface FetchPart {
  readonly target: FetchTarget
  readonly partition: Partition | ReadResult
}

/** The broker that fetches as a replica. */
export type Follower = Pick<FollowerPosition, 'brokerId' | 'brokerEpoch'>

/** The sender of a fetch, and its time of arrival. */
export interface FetchOrigin {
  readonly clientId: string
  /** An object that identifies the connection, to tell apart clients that have the same id. */
  readonly connection: object
  /** The time of arrival, as `performance.now()` gives it. */
  readonly receivedAtMs: number
}

/** A fetch request after its session and its partitions are resolved. Kafka: FetchParams */
export interface Fetch {
  readonly parts: readonly FetchPart[]
  readonly minBytes: number
  /** The limit for the records of all partitions together. */
  readonly maxBytes: number
  readonly isolation: Isolation
  /** The rack of a consumer that may read from any replica. Undefined if only leaders serve it. */
  readonly rackId?: string | undefined
  /** Undefined for a consumer. */
  readonly follower?: Follower | undefined
  readonly origin?: FetchOrigin | undefined
}

/**
 * A callback that gets each new fetch with the results of its first read, while a test waits for a
 * consumer.
 */
export type FetchObserver = (fetch: Fetch, results: readonly ReadResult[]) => void

/** The outcome of reading a fetch once. */
export interface FetchRead {
  /** One result for each part, in their order. */
  readonly results: readonly ReadResult[]
  /**
   * Whether waiting would not improve the response: it has enough bytes, an error, a diverging
   * epoch or a preferred replica.
   */
  readonly isComplete: boolean
}

/**
 * Reads every partition of a new fetch, and reports a follower's position to each. The results are
 * current when the last step returns, so the caller can start waiting without missing an append.
 */
export function* readFetch(replicas: ReplicaManager, fetch: Fetch): Steps<FetchRead> {
  const { parts, follower, isolation } = fetch
  const reader = new FetchReader(replicas, fetch)
  let isRejected = false
  const read = (part: FetchPart): ReadResult => {
    // The read comes first, so a follower learns of the high watermark that it moves with its next fetch.
    const result = reader.read(part)
    const error = follower && reportPosition(follower, part, result)
    isRejected ||= error !== undefined
    return error === undefined ? result : failedRead(error)
  }
  const reads = yield* mapStepByStep(parts, (part) => ({
    part,
    progress: progressOf(part, isolation),
    result: read(part),
  }))
  // An append between two steps wakes nobody, so partitions that have changed are read again. If
  // that takes too long, the fetch is answered as it is and the client sends another.
  let endMs: number | undefined
  let mayWait = parts.length > 0
  const results = reads.map(({ part, progress, result }) => {
    if (result.data?.slice !== undefined || progressOf(part, isolation) === progress) return result
    endMs ??= performance.now() + REREAD_MS
    mayWait &&= performance.now() < endMs
    return mayWait ? read(part) : result
  })
  return { results, isComplete: !mayWait || isRejected || reader.isComplete }
}

/**
 * Reports a follower's position to the partition's leader state.
 * @returns an error if the partition does not accept the follower as a replica
 */
function reportPosition(
  { brokerId, brokerEpoch }: Follower,
  { partition, target: { fetchOffset, logStartOffset } }: FetchPart,
  { errorCode, divergingEpoch }: ReadResult,
): ErrorName | undefined {
  if (!('log' in partition) || errorCode !== 0 || divergingEpoch !== undefined) return undefined
  return partition.followers === undefined
    ? 'NOT_LEADER_OR_FOLLOWER'
    : partition.followers.fetched({ brokerId, brokerEpoch, fetchOffset, logStartOffset })
}

/**
 * Returns a number that grows whenever the fetch could read further. It is not based on the last
 * stable offset, because finding that may take a scan of a file.
 */
function progressOf({ partition }: FetchPart, isolation: Isolation): bigint | undefined {
  if (!('log' in partition)) return undefined
  const { log } = partition
  return isolation === 'log_end' ? log.logEndOffset : log.highWatermark + log.logStartOffset
}

/**
 * Reads partitions one after the other, each within what is left of the fetch's limits. The first
 * batch is returned whatever its size, so that a consumer can get past a batch above every limit.
 *
 * Kafka: core/server/ReplicaManager.scala, readFromLog
 */
export class FetchReader {
  readonly #replicas: ReplicaManager
  readonly #fetch: Fetch
  #bytes = 0
  #abortedCount = 0
  /**
   * Whether the response should be sent whatever its size: a partition has an error, a diverging
   * epoch or a preferred replica, or too many aborted transactions are listed.
   */
  #isSettled = false

  constructor(replicas: ReplicaManager, fetch: Fetch) {
    this.#replicas = replicas
    this.#fetch = fetch
  }

  /** See {@link FetchRead.isComplete}. */
  get isComplete(): boolean {
    return this.#isSettled || this.#bytes >= this.#fetch.minBytes
  }

  read({ target, partition }: FetchPart): ReadResult {
    if (!('log' in partition)) {
      this.#isSettled = true
      return partition
    }
    const { maxBytes, isolation, rackId, follower } = this.#fetch
    const isFull = this.#abortedCount > MAX_ABORTED && this.#bytes > 0
    this.#isSettled ||= isFull
    const leftBytes = isFull ? 0 : maxBytes - this.#bytes
    const startMs = performance.now()
    const request: ReadRequest = {
      partition,
      fetchOffset: target.fetchOffset,
      maxBytes: Math.max(0, Math.min(target.partitionMaxBytes, leftBytes)),
      minOneMessage: this.#bytes === 0,
      isolation,
      currentLeaderEpoch: target.currentLeaderEpoch,
      lastFetchedEpoch: target.lastFetchedEpoch,
      rackId,
    }
    const result = this.#replicas.read(
      follower === undefined ? this.#replicas.resetOffsets.applyTo(request) : request,
    )
    this.#replicas.slowReads.note(partition.log, performance.now() - startMs)
    this.#bytes += recordsBytes(result)
    const { errorCode, data, divergingEpoch, preferredReadReplica } = result
    if (errorCode !== 0 || divergingEpoch !== undefined || preferredReadReplica !== undefined) {
      this.#isSettled = true
    }
    if (data?.abortedTransactions === undefined) return result
    this.#abortedCount += data.abortedTransactions.length
    return this.#abortedCount > FEW_ABORTED && recordsBytes(result) === 0
      ? { ...result, data: { ...data, abortedTransactions: [] } }
      : result
  }
}

/** Finds the partition that a fetch may read, or the error for it. Only a client that can name its rack may read from a follower. */
export function fetchable(
  replicas: ReplicaManager,
  rackId: string | undefined,
  topic: string,
  partition: number,
): Partition | ErrorName {
  return rackId === undefined
    ? replicas.partition(topic, partition)
    : replicas.readable(topic, partition)
}

/** Looks a part up again after a wait, during which its topic may have been deleted or its leader changed. */
export function currentPart(
  replicas: ReplicaManager,
  { rackId }: Fetch,
  part: FetchPart,
): FetchPart {
  const { partition, target } = part
  if (!('log' in partition)) return part
  const now = fetchable(replicas, rackId, partition.topic, partition.partition)
  if (typeof now === 'string') return { target, partition: failedRead(now) }
  if (now === partition) return part
  const isSame = now.topicId === partition.topicId
  return { target, partition: isSame ? now : failedRead('UNKNOWN_TOPIC_ID') }
}

/** The bytes of records that a result sends. It sends none if the limits cut its first batch short. */
export function recordsBytes({ data }: ReadResult): number {
  return data?.slice === undefined || data.firstEntryIncomplete ? 0 : data.slice.length
}
