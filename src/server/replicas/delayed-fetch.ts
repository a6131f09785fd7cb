import type { ErrorName } from '../../error-codes.ts'
import type { Isolation } from '../../storage/index.ts'
import { type InLane, inOwnTurn, mapInSlices } from '../../concurrency/run-steps.ts'
import type { Lane } from '../../concurrency/scheduler.ts'
import type { FetchTarget } from './fetch-session.ts'
import type { FollowerPosition } from './followers.ts'
import type { Partition } from './partition.ts'
import type { DelayedOperation } from './purgatory.ts'
import { failedRead, type ReadResult, type ReplicaManager } from './replica-manager.ts'

/** For partitions that have changed while a fetch was read. */
const REREAD_MS = 10
/** Aborted transactions that each of a crowd of fetches may keep. A single batch can come with 10,000, which take 1 MB. */
const FEW_ABORTED = 100
/** An answer with more is full, however few its bytes of records are. */
const MAX_ABORTED = 20_000
/** In the place of a result that is read again before the answer. */
const DROPPED = failedRead('UNKNOWN_SERVER_ERROR')

/** A partition of a fetch: the partition to read, or the answer if it cannot be read. */
export interface FetchPart {
  readonly target: FetchTarget
  readonly partition: Partition | ReadResult
}

export interface FetchLimits {
  readonly minBytes: number
  /** Of all partitions together. */
  readonly maxBytes: number
  readonly isolation: Isolation
  /** Of a consumer that may read from any replica; undefined for one that reads from leaders only. */
  readonly rackId?: string | undefined
}

/** The broker that asks as a replica. */
export type Follower = Pick<FollowerPosition, 'brokerId' | 'brokerEpoch'>

/** The results of reading a fetch once, and whether it may be answered. */
export interface FetchRead {
  readonly results: readonly ReadResult[]
  /** Enough bytes, an error, a diverging epoch or another replica to ask: waiting would not improve the answer. */
  readonly isComplete: boolean
  /** They make the answer take much memory. */
  readonly hasManyAborted: boolean
}

/**
 * Reads all partitions of a fetch; many of them, or slow ones, take more than one turn.
 * @param finish called in the last turn, before anything else can be appended
 */
export function readFetch<Whole>(
  {
    replicas,
    connection,
    follower,
  }: {
    readonly replicas: ReplicaManager
    readonly connection: InLane
    /** Its position is reported to each partition. */
    readonly follower?: Follower | undefined
  },
  parts: readonly FetchPart[],
  limits: FetchLimits,
  finish: (read: FetchRead) => Whole,
): Whole | Promise<Awaited<Whole>> {
  const reader = new FetchReader(replicas, limits)
  let isRefused = false
  const read = (part: FetchPart): ReadResult => {
    // With the high watermark of before: a follower learns of a new one with its next fetch.
    const result = reader.read(part)
    const refusal = follower && tellOf(follower, part, result)
    isRefused ||= refusal !== undefined
    return refusal === undefined ? result : failedRead(refusal)
  }
  return mapInSlices(
    connection,
    parts,
    (part) => ({ part, progress: progressOf(part, limits), result: read(part) }),
    (reads) => {
      // Nothing wakes the fetch for what was appended between two turns. If that is too much for this one, the client asks again.
      let endMs: number | undefined
      let mayWait = parts.length > 0
      const results = reads.map(({ part, progress, result }) => {
        if (result.data?.slice !== undefined || progressOf(part, limits) === progress) return result
        endMs ??= performance.now() + REREAD_MS
        mayWait &&= performance.now() < endMs
        return mayWait ? read(part) : result
      })
      return finish({
        results,
        isComplete: !mayWait || isRefused || reader.isComplete,
        hasManyAborted: reader.hasManyAborted,
      })
    },
  )
}

/** Tells a partition how far a follower is. @returns why it gets nothing, if it is not taken for a replica */
function tellOf(
  { brokerId, brokerEpoch }: Follower,
  { partition, target: { fetchOffset, logStartOffset } }: FetchPart,
  { errorCode, divergingEpoch }: ReadResult,
): ErrorName | undefined {
  if (!('log' in partition) || errorCode !== 0 || divergingEpoch !== undefined) return undefined
  return partition.followers === undefined
    ? 'NOT_LEADER_OR_FOLLOWER'
    : partition.followers.fetched({ brokerId, brokerEpoch, fetchOffset, logStartOffset })
}

/** Grows whenever the fetch may read further; undefined if it may not read. The last stable offset itself may take a walk through a file. */
function progressOf({ partition }: FetchPart, { isolation }: FetchLimits): bigint | undefined {
  if (!('log' in partition)) return undefined
  const { log } = partition
  return isolation === 'log_end' ? log.logEndOffset : log.highWatermark + log.logStartOffset
}

/**
 * Reads partitions in order, each within what is left of the limits. The first batch is returned whatever its size,
 * so that a batch larger than every limit can still be read.
 *
 * Kafka: core/server/ReplicaManager.scala, readFromLog
 */
class FetchReader {
  readonly #replicas: ReplicaManager
  readonly #limits: FetchLimits
  #bytes = 0
  #aborted = 0
  #isSettled = false

  constructor(replicas: ReplicaManager, limits: FetchLimits) {
    this.#replicas = replicas
    this.#limits = limits
  }

  /** See {@link FetchRead.isComplete}. */
  get isComplete(): boolean {
    return this.#isSettled || this.#bytes >= this.#limits.minBytes
  }

  get hasManyAborted(): boolean {
    return this.#aborted > FEW_ABORTED
  }

  read({ target, partition }: FetchPart): ReadResult {
    if (!('log' in partition)) {
      this.#isSettled = true
      return partition
    }
    const { maxBytes, isolation, rackId } = this.#limits
    const isFull = this.#aborted > MAX_ABORTED && this.#bytes > 0
    this.#isSettled ||= isFull
    const leftBytes = isFull ? 0 : maxBytes - this.#bytes
    const startMs = performance.now()
    const result = this.#replicas.read({
      partition,
      fetchOffset: target.fetchOffset,
      maxBytes: Math.max(0, Math.min(target.partitionMaxBytes, leftBytes)),
      minOneMessage: this.#bytes === 0,
      isolation,
      currentLeaderEpoch: target.currentLeaderEpoch,
      lastFetchedEpoch: target.lastFetchedEpoch,
      rackId,
    })
    this.#replicas.slowReads.note(partition.log, performance.now() - startMs)
    this.#bytes += recordsBytes(result)
    const { errorCode, data, divergingEpoch, preferredReadReplica } = result
    if (errorCode !== 0 || divergingEpoch !== undefined || preferredReadReplica !== undefined) {
      this.#isSettled = true
    }
    if (data?.abortedTransactions === undefined) return result
    this.#aborted += data.abortedTransactions.length
    // Without records nobody needs them.
    return this.hasManyAborted && recordsBytes(result) === 0
      ? { ...result, data: { ...data, abortedTransactions: [] } }
      : result
  }
}

/** The partition that a fetch may read, or the error to answer with. */
export function fetchable(
  replicas: ReplicaManager,
  { rackId }: Pick<FetchLimits, 'rackId'>,
  topic: string,
  partition: number,
): Partition | ErrorName {
  return rackId === undefined
    ? replicas.partition(topic, partition)
    : replicas.readable(topic, partition)
}

/** The bytes of a result that are sent: none if the limits cut its first batch. */
export function recordsBytes({ data }: ReadResult): number {
  return data?.slice === undefined || data.firstEntryIncomplete ? 0 : data.slice.length
}

interface Waiter {
  lane: Pick<Lane, 'defer' | 'admit'>
  /** Aborted when it is closed. */
  readonly signal?: AbortSignal
}

/**
 * A fetch that was read and waits until there is enough, or its time has passed.
 *
 * Kafka: core/server/DelayedFetch.scala. Kafka compares byte counts first and then reads the logs again; here each
 * comparison is a read, which finds positions and copies nothing.
 */
export class DelayedFetch implements DelayedOperation {
  readonly keys: readonly string[]
  readonly #replicas: ReplicaManager
  readonly #connection: Waiter
  readonly #longLane: Waiter['lane']
  readonly #parts: readonly FetchPart[]
  readonly #limits: FetchLimits
  readonly #complete: (results: readonly ReadResult[] | Promise<readonly ReadResult[]>) => void
  readonly #fail: (error: unknown) => void
  /** In the parts, by key. */
  readonly #places = new Map<string, number>()
  /** What each part had when it was last read. */
  readonly #partBytes: number[]
  #bytes = 0
  /** What there is of parts that had no records and no event since they were read: they need not be read again. */
  readonly #unchanged: (ReadResult | undefined)[]

  constructor(options: {
    readonly replicas: ReplicaManager
    /** Many partitions are read in turns of their own. */
    readonly connection: Waiter
    /** It moves there with many aborted transactions. */
    readonly longLane?: Waiter['lane']
    readonly parts: readonly FetchPart[]
    /** What there was a moment ago, by part. */
    readonly found: readonly ReadResult[]
    readonly limits: FetchLimits
    readonly complete: (results: readonly ReadResult[] | Promise<readonly ReadResult[]>) => void
    readonly fail: (error: unknown) => void
  }) {
    this.#replicas = options.replicas
    this.#connection = options.connection
    this.#longLane = options.longLane ?? options.connection.lane
    this.#parts = options.parts
    this.#limits = options.limits
    this.#complete = options.complete
    this.#fail = options.fail
    this.#unchanged = options.found.map((result) =>
      result.data?.slice === undefined ? result : undefined,
    )
    this.#partBytes = options.found.map(recordsBytes)
    for (const bytes of this.#partBytes) this.#bytes += bytes
    options.parts.forEach(({ partition }, place) => {
      if ('log' in partition) this.#places.set(partition.key, place)
    })
    this.keys = [...this.#places.keys()]
  }

  /** After an event of one partition only that partition is read, and all others only if there is enough then. */
  tryComplete(key?: string): boolean {
    const place = key === undefined ? undefined : this.#places.get(key)
    const part = place === undefined ? undefined : this.#parts[place]
    if (place === undefined || part === undefined) return false
    this.#unchanged[place] = undefined
    const reader = new FetchReader(this.#replicas, this.#limits)
    const result = reader.read(currentPart(this.#replicas, this.#limits, part))
    const bytes = recordsBytes(result)
    this.#bytes += bytes - (this.#partBytes[place] ?? 0)
    this.#partBytes[place] = bytes
    if (!reader.isComplete && this.#bytes < this.#limits.minBytes) return false
    if (reader.hasManyAborted) this.#complete(this.#readAsNew())
    else if (this.#parts.length === 1) this.#complete([result])
    else this.expire()
    return true
  }

  expire(): void {
    this.#complete(this.#readAll({ hasEntered: false }))
  }

  /** Thousands may end together. One that finds many aborted transactions drops them, and enters its lane as a new request does. */
  async #readAsNew(): Promise<readonly ReadResult[]> {
    this.#connection.lane = this.#longLane
    const { signal } = this.#connection
    await new Promise<void>((goOn) => this.#longLane.admit(goOn, signal))
    if (signal?.aborted === true) return this.#parts.map(() => DROPPED)
    return this.#readAll({ hasEntered: true })
  }

  #readAll({
    hasEntered,
  }: {
    readonly hasEntered: boolean
  }): readonly ReadResult[] | Promise<readonly ReadResult[]> {
    const reader = new FetchReader(this.#replicas, this.#limits)
    const isGivenUp = (): boolean => !hasEntered && reader.hasManyAborted
    const read = (part: FetchPart, place: number): ReadResult => {
      if (isGivenUp()) return DROPPED
      const now = currentPart(this.#replicas, this.#limits, part)
      const unchanged = now.partition === part.partition ? this.#unchanged[place] : undefined
      const result = unchanged ?? reader.read(now)
      return isGivenUp() ? DROPPED : result
    }
    const connection = this.#connection
    const parts = this.#parts
    return inOwnTurn<readonly ReadResult[]>(connection, parts.length, () =>
      mapInSlices(connection, parts, read, (results) =>
        isGivenUp() ? this.#readAsNew() : results,
      ),
    )
  }

  fail(error: unknown): void {
    this.#fail(error)
  }
}

/** The current partition: it may have been deleted, or have a new leader epoch, since the fetch arrived. */
export function currentPart(
  replicas: ReplicaManager,
  limits: FetchLimits,
  part: FetchPart,
): FetchPart {
  const { partition, target } = part
  if (!('log' in partition)) return part
  const now = fetchable(replicas, limits, partition.topic, partition.partition)
  if (typeof now === 'string') return { target, partition: failedRead(now) }
  if (now === partition) return part
  const isSame = now.topicId === partition.topicId
  return { target, partition: isSame ? now : failedRead('UNKNOWN_TOPIC_ID') }
}
