import { performance } from '../../../base/platform/timers.ts'
import type { Pause } from '../node-connection.ts'
import type { Brokers } from '../cluster.ts'
import { isClusterError, noRecordsReturned, refusal } from '../refusal.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../../../base/error-codes.ts'
import { CorruptBatchError, type KafkatsError } from '../../../base/errors.ts'
import { isLocalToLog } from '../../../base/machine-failure.ts'
import type { PartitionData } from '../../protocol/messages/fetch-response.ts'
import { batchesIn } from '../../../records/batches.ts'
import { Condition } from '../../../base/concurrency/condition.ts'
import { TruncationQueue, SHORT_TRUNCATION_MS } from './truncation-queue.ts'
import {
  type PartitionResponses,
  type FetchPosition,
  FetchSessionHandler,
} from './fetch-session-handler.ts'
import { leaderRanges, type RangeOf } from './leader-ranges.ts'
import type { PartitionCopy } from './partition-copy.ts'
import { divergingEpochOf, fetchCopies, type ReplicaIdentity } from './replica-fetch.ts'

const MAX_BYTES = 8 * 1024 * 1024
const PARTITION_MAX_BYTES = 2 * 1024 * 1024
/** How many batches are appended without yielding. The response for one partition may hold 30,000. */
const BATCHES_AT_ONCE = 200
const FIRST_RETRY_MS = 250

export interface FetchTiming {
  /** How long a leader may hold a fetch when it has no new records: `replica.fetch.wait.max.ms`. */
  readonly maxWaitMs: number
  /** The longest pause before a partition that has failed is fetched again: `replica.fetch.backoff.ms`. */
  readonly backoffMs: number
}

const MIRROR_TIMING: FetchTiming = { maxWaitMs: 500, backoffMs: 5000 }
/** Kafka's defaults. The backoff is shorter than a mirror's, because producers may be waiting for a replica. */
const REPLICA_TIMING: FetchTiming = { maxWaitMs: 500, backoffMs: 1000 }

/** The errors that a broker returns while leaders change, or before it has learned of a change. */
const RETRIABLE: readonly ErrorName[] = [
  'NOT_LEADER_OR_FOLLOWER',
  'LEADER_NOT_AVAILABLE',
  'REPLICA_NOT_AVAILABLE',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'INCONSISTENT_TOPIC_ID',
  'OFFSET_NOT_AVAILABLE',
  'OFFSET_OUT_OF_RANGE',
  'KAFKA_STORAGE_ERROR',
  'REQUEST_TIMED_OUT',
  'THROTTLING_QUOTA_EXCEEDED',
]

/** A partition that is being copied. */
interface FollowedPartition {
  readonly copy: PartitionCopy
  /** Whether this partition is copied before the others. It applies only with the option `once`. */
  readonly isFirst: boolean
  /**
   * The offset at which copying ends with the option `once`; undefined until the leader's first
   * response.
   */
  target: bigint | undefined
  isDone: boolean
  /** Whether the log is being truncated, or is queued for that. */
  isTruncating: boolean
  /**
   * Whether the last response to a consumer had no records, although the copy ends below the high
   * watermark.
   */
  isWithheld: boolean
  /** The partition is not fetched before this time. */
  pausedUntil: number
  retryMs: number
  failingSince: number | undefined
  problem: KafkatsError | undefined
}

/** A truncation that a leader's response calls for. */
interface Truncation {
  readonly prepare: (isWanted: () => boolean) => Promise<void> | undefined
  readonly finish: () => unknown
}

export interface ReplicaFetcherOptions {
  readonly cluster: Brokers
  /** The broker that fetches as a follower. Without it the fetcher is a consumer, and reads up to the high watermark. */
  readonly replica?: ReplicaIdentity | undefined
  readonly timing?: FetchTiming | undefined
  /** Whether copying stops at the high watermarks in the leaders' first responses. */
  readonly once: boolean
  /** How long a partition may fail before it is given up. It applies only with `once`. */
  readonly giveUpMs: number
  readonly bytesPerSecond: number | undefined
  /** Called with how many bytes were copied. */
  readonly onBytes: (bytes: number) => void
  /**
   * Called when the leaders may have changed, as after a partition has failed, so that the caller
   * refreshes its metadata.
   */
  readonly onStale: () => void
  /** Called before a response is applied. The callback may remove partitions. */
  readonly onResponse?: () => Promise<void>
  /**
   * Called when an error has ended copying for all partitions. {@link ReplicaFetcher.stop} throws
   * the same error.
   */
  readonly onFailure?: (error: unknown) => void
  /**
   * Called before each request and each piece of a response, so that the fetcher can yield to other
   * work. A piece has at most {@link BATCHES_AT_ONCE} batches.
   */
  readonly pause?: Pause | undefined
}

/**
 * Copies partitions from their leaders into local logs, for a follower broker or for the `mirror`
 * command, which fetches as a consumer. It has one fetch in flight to each broker, for all
 * partitions that the broker leads.
 *
 * Kafka: core/server/AbstractFetcherThread.scala
 */
export class ReplicaFetcher {
  readonly #options: ReplicaFetcherOptions
  readonly #timing: FetchTiming
  readonly #firstRetryMs: number
  readonly #followed = new Map<string, FollowedPartition>()
  /** The fetch loop of each leader. */
  readonly #loops = new Map<number, Promise<void>>()
  readonly #changed = new Condition()
  readonly #truncations = new TruncationQueue()
  /** The time, by `performance.now()`, at which the rate limit allows the next request. */
  #freeAt = 0
  #isStopped = false
  readonly #failures: unknown[] = []

  constructor(options: ReplicaFetcherOptions) {
    this.#options = options
    this.#timing = options.timing ?? (options.replica ? REPLICA_TIMING : MIRROR_TIMING)
    this.#firstRetryMs = Math.min(FIRST_RETRY_MS, this.#timing.backoffMs)
  }

  /** How many partitions are followed. */
  get size(): number {
    return this.#followed.size
  }

  /** Whether the fetcher was stopped, or had an error that concerns all partitions. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Whether the fetcher has stopped or, with `once`, every partition was copied or given up. */
  get isOver(): boolean {
    if (this.#isStopped) return true
    return this.#options.once && [...this.#followed.values()].every(({ isDone }) => isDone)
  }

  add(copy: PartitionCopy, isFirst: boolean): void {
    this.#followed.set(copy.name, {
      copy,
      isFirst,
      target: undefined,
      isDone: false,
      isTruncating: false,
      isWithheld: false,
      pausedUntil: 0,
      retryMs: this.#firstRetryMs,
      failingSince: undefined,
      problem: undefined,
    })
  }

  remove(name: string): void {
    this.#followed.delete(name)
  }

  /**
   * Starts a fetch loop for each leader that has none. Call it after leaders have changed or
   * partitions were added.
   */
  refresh(): void {
    for (const followed of this.#followed.values()) {
      const { leader, name } = followed.copy
      if (followed.isDone) continue
      if (leader < 0) {
        this.#failed(followed, refusal('LEADER_NOT_AVAILABLE', `${name} has no leader`))
      } else if (!this.#loops.has(leader)) this.#startLoop(leader)
    }
    this.#changed.notifyAll()
  }

  /**
   * Returns the error of each partition that has been failing for at least `forMs`, or whose error
   * is not retriable.
   */
  failing(forMs: number): ReadonlyMap<string, KafkatsError> {
    const before = performance.now() - forMs
    const found = new Map<string, KafkatsError>()
    for (const { copy, failingSince, problem } of this.#followed.values()) {
      if (problem === undefined || failingSince === undefined) continue
      if (failingSince <= before || !isRetriableFetchError(problem)) found.set(copy.name, problem)
    }
    return found
  }

  /** Ends all requests and closes the connections. Throws the error that stopped the fetcher, if there was one. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#changed.notifyAll()
    await this.#options.cluster.close()
    await Promise.all(this.#loops.values())
    await this.#truncations.ended()
    if (this.#failures.length > 0) throw this.#failures[0]
  }

  #startLoop(leader: number): void {
    const loop = this.#follow(leader)
      .catch((error: unknown) => this.#giveUp(error))
      .finally(() => {
        this.#loops.delete(leader)
        this.#changed.notifyAll()
        this.#options.onStale()
      })
    this.#loops.set(leader, loop)
  }

  #giveUp(error: unknown): void {
    if (!this.#isStopped) this.#options.onFailure?.(error)
    this.#failures.push(error)
    this.#isStopped = true
    this.#options.onStale()
  }

  async #follow(leader: number): Promise<void> {
    let maxWaitMs = this.#options.once ? 0 : this.#timing.maxWaitMs
    // Only a replica uses a fetch session. No producer waits for a mirror, and a broker has few slots for
    // sessions.
    const session = this.#options.replica && new FetchSessionHandler()
    for (;;) {
      await this.#options.pause?.()
      if (this.isOver) return
      const led = [...this.#followed.values()].filter((each) => each.copy.leader === leader)
      if (led.length === 0) return
      const due = this.#dueOf(led)
      if (due.length === 0) {
        await this.#changed.wait(this.#firstRetryMs)
        continue
      }
      const bytes = await this.#fetchOnce(leader, due, maxWaitMs, session)
      // With `once`, the next fetch does not wait for new records as long as the last one brought some.
      maxWaitMs = this.#options.once && bytes > 0 ? 0 : this.#timing.maxWaitMs
      await this.#keepRate(bytes)
    }
  }

  /**
   * Returns the partitions for the next fetch. With `once`, the others wait until all partitions
   * with `isFirst` are done.
   */
  #dueOf(led: readonly FollowedPartition[]): FollowedPartition[] {
    const now = performance.now()
    const hasFirst = [...this.#followed.values()].some(({ isFirst, isDone }) => isFirst && !isDone)
    return led.filter(
      ({ isDone, isTruncating, isFirst, pausedUntil }) =>
        !isDone &&
        !isTruncating &&
        pausedUntil <= now &&
        (isFirst || !hasFirst || !this.#options.once),
    )
  }

  async #fetchOnce(
    leader: number,
    due: readonly FollowedPartition[],
    maxWaitMs: number,
    session: FetchSessionHandler | undefined,
  ): Promise<number> {
    const { cluster, bytesPerSecond = MAX_BYTES, replica } = this.#options
    const ends = due.map(({ copy }) => copy.end)
    for (const followed of due) followed.isWithheld = false
    const maxBytes = Math.min(MAX_BYTES, bytesPerSecond)
    const limits = {
      maxWaitMs,
      maxBytes,
      partitionMaxBytes: Math.min(PARTITION_MAX_BYTES, maxBytes),
    }
    let responses: PartitionResponses
    try {
      responses = await fetchCopies(cluster, leader, ends, limits, replica, session)
    } catch (error) {
      // A mirror fails if a broker is too old. A replica goes on, because it also has other leaders.
      const isTooOld = isFetchError(error) && error.kafkaError === 'UNSUPPORTED_VERSION'
      if (!isFetchError(error) || (isTooOld && replica === undefined)) throw error
      // A quota only slows the copy down.
      const isThrottled = error.kafkaError === 'THROTTLING_QUOTA_EXCEEDED'
      for (const followed of due) {
        if (isThrottled) followed.pausedUntil = performance.now() + this.#firstRetryMs
        else this.#failed(followed, error)
      }
      return 0
    }
    const outOfRange = due
      .filter((_, i) => responses[i]?.errorCode === ERROR_CODES.OFFSET_OUT_OF_RANGE)
      .map(({ copy }) => copy)
    const rangeOf = await leaderRanges(cluster, leader, outOfRange, replica?.replicaId).catch(
      (error: unknown) => (): never => {
        // The error is thrown later, and only for the partitions that were out of range.
        throw error
      },
    )
    if (this.#options.onResponse !== undefined) await this.#options.onResponse()
    if (this.#isStopped) return 0
    let bytes = 0
    for (const [index, followed] of due.entries()) {
      const response = responses[index]
      const end = ends[index]
      if (response === undefined || end === undefined) {
        const left = `broker ${leader} leaves out ${followed.copy.name}`
        this.#failed(followed, refusal('LEADER_NOT_AVAILABLE', left))
        continue
      }
      // A follower skips a response that would change nothing. A partition that has failed is not
      // skipped, because applying the response clears its error.
      const isSound = session !== undefined && followed.problem === undefined
      if (isSound && followed.copy.isUpToDateWith(response)) continue
      const truncation = truncationFor(followed.copy, response, rangeOf)
      if (truncation === undefined) bytes += await this.#applyInPieces(followed, response, end)
      else this.#truncateInBackground(followed, end, truncation)
    }
    // A response with records of other partitions may have had no room for more.
    for (const followed of bytes === 0 ? due : []) {
      const { copy, isWithheld } = followed
      if (isWithheld) this.#failed(followed, noRecordsReturned(copy.name, copy.log.logEndOffset))
    }
    // Short truncations are waited for. Otherwise their partitions would miss the next fetch, which may wait long
    // for records.
    if (due.some(({ isTruncating }) => isTruncating)) await this.#changed.wait(SHORT_TRUNCATION_MS)
    return bytes
  }

  /**
   * Applies one partition's response a few batches at a time, and yields in between. It stops if
   * the copy has been changed or removed meanwhile.
   *
   * @returns how many bytes were appended
   */
  async #applyInPieces(
    followed: FollowedPartition,
    response: PartitionData,
    requested: FetchPosition,
  ): Promise<number> {
    let end = requested
    let bytes = 0
    for (let piece = pieceOf(response, 0); piece !== undefined; piece = pieceOf(response, bytes)) {
      const paused = this.#options.pause?.()
      if (paused !== undefined) await paused
      if (this.#isStopped || !this.#isAt(followed, end)) break
      const taken = await this.#applyResponse(followed, piece)
      if (taken === 0) break
      bytes += taken
      end = { ...end, fetchOffset: followed.copy.log.logEndOffset }
    }
    return bytes
  }

  /**
   * Whether the copy still has the given leader epoch and log end offset. During a wait it may have
   * been removed, or have got another leader.
   */
  #isAt({ copy }: FollowedPartition, { leaderEpoch, fetchOffset }: FetchPosition): boolean {
    return (
      this.#followed.get(copy.name)?.copy === copy &&
      copy.leaderEpoch === leaderEpoch &&
      copy.log.logEndOffset === fetchOffset
    )
  }

  async #applyResponse(followed: FollowedPartition, response: PartitionData): Promise<number> {
    const { copy } = followed
    const { name, log } = copy
    const before = copy.end
    const isWanted = (): boolean => !this.#isStopped && this.#isAt(followed, before)
    let bytes: number
    try {
      if (response.errorCode !== ERROR_CODES.NONE) {
        throw refusal(errorName(response.errorCode), `the leader returns no records of ${name}`)
      }
      const prepared = copy.prepare(response, isWanted)
      if (prepared !== undefined) await prepared
      if (!isWanted()) return 0
      bytes = copy.applyResponse(response)
    } catch (error) {
      if (!this.#isPartitionError(error)) throw error
      this.#failed(followed, error)
      return 0
    }
    if (bytes > 0) {
      this.#options.onBytes(bytes)
      // The partition moves to the end of the next request, because a leader fills its response in request order.
      this.#followed.delete(name)
      this.#followed.set(name, followed)
    }
    followed.target ??= response.highWatermark
    // After an unclean election the high watermark may be lower than at first.
    if (response.highWatermark < followed.target) followed.target = response.highWatermark
    if (this.#options.once && log.logEndOffset >= followed.target) this.#done(followed)
    // A leader also returns nothing to a replica that it throttles.
    followed.isWithheld =
      !this.#options.replica &&
      bytes === 0 &&
      log.logEndOffset < response.highWatermark &&
      !followed.isDone
    if (followed.isWithheld) return 0
    followed.failingSince = undefined
    followed.problem = undefined
    followed.retryMs = this.#firstRetryMs
    return bytes
  }

  /**
   * Queues a truncation. It may read gigabytes, so it runs in the background while the other
   * partitions are copied.
   */
  #truncateInBackground(
    followed: FollowedPartition,
    requested: FetchPosition,
    truncation: Truncation,
  ): void {
    if (followed.isTruncating) return
    followed.isTruncating = true
    this.#truncations.add(async () => {
      try {
        await this.#truncate(followed, requested, truncation)
      } catch (error) {
        if (this.#isPartitionError(error)) this.#failed(followed, error)
        else this.#giveUp(error)
      }
      followed.isTruncating = false
      if (this.#truncations.size === 1) this.#changed.notifyAll()
    })
  }

  async #truncate(
    followed: FollowedPartition,
    requested: FetchPosition,
    truncation: Truncation,
  ): Promise<void> {
    const { copy } = followed
    await this.#options.pause?.()
    if (this.#isStopped || !this.#isAt(followed, requested)) return
    // A long truncation lowers the log end offset in several steps.
    const isWanted = (): boolean =>
      !this.#isStopped && this.#isAt(followed, { ...requested, fetchOffset: copy.log.logEndOffset })
    await truncation.prepare(isWanted)
    if (!isWanted()) return
    truncation.finish()
    const { fetchOffset, lastFetchedEpoch } = copy.end
    // The truncation has changed nothing, so the next fetch would get the same response. The error
    // makes the partition back off.
    if (fetchOffset === requested.fetchOffset && lastFetchedEpoch === requested.lastFetchedEpoch) {
      const at = `offset ${fetchOffset} of leader epoch ${lastFetchedEpoch}`
      throw refusal('OFFSET_OUT_OF_RANGE', `the leader of ${copy.name} has no ${at}`)
    }
  }

  /**
   * Whether an error fails only one partition, and not the fetcher. A consumer goes on with the
   * other partitions unless its disk or its machine fails. A broker handles the errors of its logs
   * itself.
   */
  #isPartitionError(error: unknown): error is KafkatsError {
    return isFetchError(error) || (this.#options.replica === undefined && isLocalToLog(error))
  }

  #failed(followed: FollowedPartition, problem: KafkatsError): void {
    const now = performance.now()
    followed.failingSince ??= now
    followed.problem = problem
    followed.pausedUntil = now + followed.retryMs
    const { once, giveUpMs, onStale } = this.#options
    followed.retryMs = Math.min(followed.retryMs * 2, this.#timing.backoffMs)
    const isHopeless = now - followed.failingSince >= giveUpMs || !isRetriableFetchError(problem)
    if (once && isHopeless) this.#done(followed)
    onStale()
  }

  #done(followed: FollowedPartition): void {
    followed.isDone = true
    this.#changed.notifyAll()
  }

  async #keepRate(bytes: number): Promise<void> {
    const { bytesPerSecond } = this.#options
    if (bytesPerSecond === undefined) return
    const now = performance.now()
    this.#freeAt = Math.max(this.#freeAt, now) + (bytes * 1000) / bytesPerSecond
    while (!this.isOver && performance.now() < this.#freeAt) {
      await this.#changed.wait(this.#freeAt - performance.now())
    }
  }
}

/** The truncation that a response calls for; undefined if there is none. */
function truncationFor(
  copy: PartitionCopy,
  response: PartitionData,
  rangeOf: RangeOf,
): Truncation | undefined {
  if (response.errorCode === ERROR_CODES.OFFSET_OUT_OF_RANGE) {
    return {
      prepare: (isWanted) => copy.prepareOutOfRange(rangeOf(copy), isWanted),
      finish: () => copy.outOfRange(rangeOf(copy)),
    }
  }
  if (response.errorCode !== ERROR_CODES.NONE || divergingEpochOf(response) === undefined)
    return undefined
  // Even empty records keep the whole response in memory.
  const data = { ...response, records: null }
  return {
    prepare: (isWanted) => copy.prepare(data, isWanted),
    finish: () => copy.applyResponse(data),
  }
}

/** The next few batches of a response, as a response of their own; undefined if none is left. */
function pieceOf(response: PartitionData, takenBytes: number): PartitionData | undefined {
  if (!Buffer.isBuffer(response.records)) return response
  const records = response.records.subarray(takenBytes)
  let [bytes, count] = [0, 0]
  try {
    for (const { sizeInBytes } of batchesIn(records)) {
      if (count++ === BATCHES_AT_ONCE) return { ...response, records: records.subarray(0, bytes) }
      bytes += sizeInBytes
    }
    if (takenBytes > 0 && count === 0) return undefined
  } catch (error) {
    // The damage is reported when the piece is appended.
    if (!(error instanceof CorruptBatchError)) throw error
  }
  return takenBytes === 0 ? response : { ...response, records }
}

/** Whether the error comes from the leader or from damage in its records. */
function isFetchError(error: unknown): error is KafkatsError {
  return isClusterError(error) || error instanceof CorruptBatchError
}

/** Whether a retry may help. */
export function isRetriableFetchError({ kafkaError }: KafkatsError): boolean {
  return kafkaError === undefined || RETRIABLE.includes(kafkaError)
}
