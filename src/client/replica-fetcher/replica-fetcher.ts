import { performance } from '../../platform/timers.ts'
import type { Pause } from '../node-connection.ts'
import type { Brokers } from '../cluster.ts'
import { refusal } from '../refusal.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../../error-codes.ts'
import {
  BrokerRefusedError,
  BrokerUnreachableError,
  CorruptBatchError,
  type KafkatsError,
} from '../../errors.ts'
import type { PartitionData } from '../../protocol/messages/fetch-response.ts'
import { batchesIn } from '../../records/batches.ts'
import { Condition } from '../../concurrency/condition.ts'
import { TruncationQueue, SHORT_TRUNCATION_MS } from './truncation-queue.ts'
import { type Answers, type CopyEnd, FetchSessionHandler } from './fetch-session-handler.ts'
import { leaderRanges, type RangeOf } from './leader-ranges.ts'
import { divergingEpochOf, type PartitionCopy } from './partition-copy.ts'
import { fetchFollowing, type ReplicaIdentity } from './replica-fetch.ts'

const MAX_BYTES = 8 * 1024 * 1024
const PARTITION_MAX_BYTES = 2 * 1024 * 1024
/** A partition's answer may have 30,000. */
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

/** What a broker answers while leaders change, or while it does not know of a change yet. */
const PASSING: readonly ErrorName[] = [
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
interface Followed {
  readonly copy: PartitionCopy
  /** Copied before the others. */
  readonly isFirst: boolean
  /** Where copying ends; undefined until the leader's first answer, and if it never ends. */
  target: bigint | undefined
  isDone: boolean
  /** Its end is being cut off, or waits for that. */
  isCutting: boolean
  /** Not asked for before this time. */
  pausedUntil: number
  retryMs: number
  failingSince: number | undefined
  problem: KafkatsError | undefined
}

/** What a leader's answer makes a copy give up. */
interface Cut {
  readonly prepare: (isWanted: () => boolean) => Promise<void> | undefined
  readonly finish: () => unknown
}

export interface ReplicaFetcherOptions {
  readonly cluster: Brokers
  /** The broker that follows; without it the copies get what consumers do. */
  readonly replica?: ReplicaIdentity | undefined
  readonly timing?: FetchTiming | undefined
  /** End at the high watermarks of the leaders' first answers. */
  readonly once: boolean
  /** How long a partition may fail before it is given up; with `once` only. */
  readonly giveUpMs: number
  readonly bytesPerSecond: number | undefined
  /** Called with how many bytes were copied. */
  readonly onBytes: (bytes: number) => void
  /** A partition fails, so that the leaders may have changed. */
  readonly onStale: () => void
  /** Copying has ended for all partitions; {@link ReplicaFetcher.stop} throws the same error. */
  readonly onFailure?: (error: unknown) => void
  /** Asked before each request, and each piece of an answer. */
  readonly pause?: Pause | undefined
}

/** Follows the leaders of partitions: one connection and one request at a time for each broker, with all that it leads. */
export class ReplicaFetcher {
  readonly #options: ReplicaFetcherOptions
  readonly #timing: FetchTiming
  readonly #firstRetryMs: number
  readonly #followed = new Map<string, Followed>()
  /** Brokers that are being asked. */
  readonly #asked = new Map<number, Promise<void>>()
  readonly #changed = new Condition()
  readonly #cuts = new TruncationQueue()
  /** When the rate allows the next request. */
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

  get copies(): readonly PartitionCopy[] {
    return Array.from(this.#followed.values(), ({ copy }) => copy)
  }

  /** Everything was copied or given up, or something failed that concerns all. */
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
      isCutting: false,
      pausedUntil: 0,
      retryMs: this.#firstRetryMs,
      failingSince: undefined,
      problem: undefined,
    })
  }

  remove(name: string): void {
    this.#followed.delete(name)
  }

  /** The leaders have changed, or partitions were added. */
  refresh(): void {
    for (const followed of this.#followed.values()) {
      const { leader, name } = followed.copy
      if (leader < 0) {
        this.#failed(followed, refusal('LEADER_NOT_AVAILABLE', `${name} has no leader`))
      } else if (!this.#asked.has(leader)) this.#ask(leader)
    }
    this.#changed.notifyAll()
  }

  /** Partitions that have failed for some time, with the reason. */
  failing(forMs: number): ReadonlyMap<string, KafkatsError> {
    const before = performance.now() - forMs
    const found = new Map<string, KafkatsError>()
    for (const { copy, failingSince, problem } of this.#followed.values()) {
      if (problem === undefined || failingSince === undefined) continue
      if (failingSince <= before || !isPassing(problem)) found.set(copy.name, problem)
    }
    return found
  }

  /** Ends all requests and the connections. Throws what made copying impossible. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#changed.notifyAll()
    await this.#options.cluster.close()
    await Promise.all(this.#asked.values())
    await this.#cuts.ended()
    if (this.#failures.length > 0) throw this.#failures[0]
  }

  #ask(leader: number): void {
    const asking = this.#follow(leader)
      .catch((error: unknown) => this.#giveUp(error))
      .finally(() => {
        this.#asked.delete(leader)
        this.#changed.notifyAll()
        this.#options.onStale()
      })
    this.#asked.set(leader, asking)
  }

  #giveUp(error: unknown): void {
    if (!this.#isStopped) this.#options.onFailure?.(error)
    this.#failures.push(error)
    this.#isStopped = true
    this.#options.onStale()
  }

  async #follow(leader: number): Promise<void> {
    let maxWaitMs = this.#options.once ? 0 : this.#timing.maxWaitMs
    // Nobody waits for other copies, and a cluster has few places for sessions.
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
      const bytes = await this.#round(leader, due, maxWaitMs, session)
      // At the end of all logs a request waits for records; whoever ends there does not need them.
      maxWaitMs = this.#options.once && bytes > 0 ? 0 : this.#timing.maxWaitMs
      await this.#keepRate(bytes)
    }
  }

  /** Those to ask for now. */
  #dueOf(led: readonly Followed[]): Followed[] {
    const now = performance.now()
    const hasFirst = [...this.#followed.values()].some(({ isFirst, isDone }) => isFirst && !isDone)
    return led.filter(
      ({ isDone, isCutting, isFirst, pausedUntil }) =>
        !isDone &&
        !isCutting &&
        pausedUntil <= now &&
        (isFirst || !hasFirst || !this.#options.once),
    )
  }

  async #round(
    leader: number,
    due: readonly Followed[],
    maxWaitMs: number,
    session: FetchSessionHandler | undefined,
  ): Promise<number> {
    const { cluster, bytesPerSecond = MAX_BYTES, replica } = this.#options
    const ends = due.map(({ copy }) => copy.end)
    const maxBytes = Math.min(MAX_BYTES, bytesPerSecond)
    const limits = {
      maxWaitMs,
      maxBytes,
      partitionMaxBytes: Math.min(PARTITION_MAX_BYTES, maxBytes),
    }
    let answers: Answers
    try {
      answers = await fetchFollowing(cluster, leader, ends, limits, replica, session)
    } catch (error) {
      // A copy of a cluster ends with one that is too old. A replica has other leaders.
      const isTooOld = isOfFetch(error) && error.kafkaError === 'UNSUPPORTED_VERSION'
      if (!isOfFetch(error) || (isTooOld && replica === undefined)) throw error
      for (const followed of due) this.#failed(followed, error)
      return 0
    }
    const lost = due
      .filter((_, i) => answers[i]?.errorCode === ERROR_CODES.OFFSET_OUT_OF_RANGE)
      .map(({ copy }) => copy)
    const rangeOf = await leaderRanges(cluster, leader, lost, replica?.replicaId).catch(
      (error: unknown) => (): never => {
        // For these partitions only.
        throw error
      },
    )
    if (this.#isStopped) return 0
    let bytes = 0
    for (const [index, followed] of due.entries()) {
      const answer = answers[index]
      const end = ends[index]
      if (answer === undefined || end === undefined) {
        const left = `broker ${leader} leaves out ${followed.copy.name}`
        this.#failed(followed, refusal('LEADER_NOT_AVAILABLE', left))
        continue
      }
      const isSound = session !== undefined && followed.problem === undefined
      if (isSound && followed.copy.isUpTo(answer)) continue
      const cut = cutFor(followed.copy, answer, rangeOf)
      if (cut === undefined) bytes += await this.#takeInPieces(followed, answer, end)
      else this.#cutAside(followed, end, cut)
    }
    // Otherwise their partitions would miss the next request, which may wait for records.
    if (due.some(({ isCutting }) => isCutting)) await this.#changed.wait(SHORT_TRUNCATION_MS)
    return bytes
  }

  async #takeInPieces(followed: Followed, answer: PartitionData, asked: CopyEnd): Promise<number> {
    let end = asked
    let bytes = 0
    for (let piece = pieceOf(answer, 0); piece !== undefined; piece = pieceOf(answer, bytes)) {
      const paused = this.#options.pause?.()
      if (paused !== undefined) await paused
      if (this.#isStopped || !this.#isAt(followed, end)) break
      const taken = await this.#take(followed, piece)
      if (taken === 0) break
      bytes += taken
      end = { ...end, fetchOffset: followed.copy.log.logEndOffset }
    }
    return bytes
  }

  /** False if the partition was removed meanwhile, or another leader is being followed. */
  #isAt({ copy }: Followed, { leaderEpoch, fetchOffset }: CopyEnd): boolean {
    return (
      this.#followed.get(copy.name)?.copy === copy &&
      copy.leaderEpoch === leaderEpoch &&
      copy.log.logEndOffset === fetchOffset
    )
  }

  async #take(followed: Followed, answer: PartitionData): Promise<number> {
    const { copy } = followed
    const { name, log } = copy
    const before = copy.end
    const isWanted = (): boolean => !this.#isStopped && this.#isAt(followed, before)
    let bytes: number
    try {
      if (answer.errorCode !== ERROR_CODES.NONE) {
        throw refusal(errorName(answer.errorCode), `the leader returns no records of ${name}`)
      }
      const prepared = copy.prepare(answer, isWanted)
      if (prepared !== undefined) await prepared
      if (!isWanted()) return 0
      bytes = copy.take(answer)
    } catch (error) {
      if (!isOfFetch(error)) throw error
      this.#failed(followed, error)
      return 0
    }
    if (bytes > 0) {
      this.#options.onBytes(bytes)
      // Whoever was served waits for the others: an answer is filled in the order of the request.
      this.#followed.delete(name)
      this.#followed.set(name, followed)
    }
    followed.target ??= answer.highWatermark
    // After an unclean election a leader may have less than at first.
    if (answer.highWatermark < followed.target) followed.target = answer.highWatermark
    if (this.#options.once && log.logEndOffset >= followed.target) this.#done(followed)
    followed.failingSince = undefined
    followed.problem = undefined
    followed.retryMs = this.#firstRetryMs
    return bytes
  }

  /** A cut may read gigabytes. The other partitions are copied meanwhile. */
  #cutAside(followed: Followed, asked: CopyEnd, cut: Cut): void {
    if (followed.isCutting) return
    followed.isCutting = true
    this.#cuts.add(async () => {
      try {
        await this.#cut(followed, asked, cut)
      } catch (error) {
        if (isOfFetch(error)) this.#failed(followed, error)
        else this.#giveUp(error)
      }
      followed.isCutting = false
      if (this.#cuts.size === 1) this.#changed.notifyAll()
    })
  }

  async #cut(followed: Followed, asked: CopyEnd, cut: Cut): Promise<void> {
    const { copy } = followed
    await this.#options.pause?.()
    if (this.#isStopped || !this.#isAt(followed, asked)) return
    // A long cut lowers the end on its way.
    const isWanted = (): boolean =>
      !this.#isStopped && this.#isAt(followed, { ...asked, fetchOffset: copy.log.logEndOffset })
    await cut.prepare(isWanted)
    if (!isWanted()) return
    cut.finish()
    const { fetchOffset, lastFetchedEpoch } = copy.end
    if (fetchOffset === asked.fetchOffset && lastFetchedEpoch === asked.lastFetchedEpoch) {
      const at = `offset ${fetchOffset} of leader epoch ${lastFetchedEpoch}`
      throw refusal('OFFSET_OUT_OF_RANGE', `the leader of ${copy.name} has no ${at}`)
    }
  }

  #failed(followed: Followed, problem: KafkatsError): void {
    const now = performance.now()
    followed.failingSince ??= now
    followed.problem = problem
    followed.pausedUntil = now + followed.retryMs
    const { once, giveUpMs, onStale } = this.#options
    followed.retryMs = Math.min(followed.retryMs * 2, this.#timing.backoffMs)
    const isHopeless = now - followed.failingSince >= giveUpMs || !isPassing(problem)
    if (once && isHopeless) this.#done(followed)
    onStale()
  }

  #done(followed: Followed): void {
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

/** Undefined if the answer asks for none. */
function cutFor(copy: PartitionCopy, answer: PartitionData, rangeOf: RangeOf): Cut | undefined {
  if (answer.errorCode === ERROR_CODES.OFFSET_OUT_OF_RANGE) {
    return {
      prepare: (isWanted) => copy.prepareOutOfRange(rangeOf(copy), isWanted),
      finish: () => copy.outOfRange(rangeOf(copy)),
    }
  }
  if (answer.errorCode !== ERROR_CODES.NONE || divergingEpochOf(answer) === undefined)
    return undefined
  // Even empty records keep the whole response in memory.
  const data = { ...answer, records: null }
  return { prepare: (isWanted) => copy.prepare(data, isWanted), finish: () => copy.take(data) }
}

/** The answer that a leader would have given to a fetch of few batches, after those that are taken; undefined if none is left. */
function pieceOf(answer: PartitionData, takenBytes: number): PartitionData | undefined {
  if (!Buffer.isBuffer(answer.records)) return answer
  const records = answer.records.subarray(takenBytes)
  let [bytes, count] = [0, 0]
  try {
    for (const { sizeInBytes } of batchesIn(records)) {
      if (count++ === BATCHES_AT_ONCE) return { ...answer, records: records.subarray(0, bytes) }
      bytes += sizeInBytes
    }
    if (takenBytes > 0 && count === 0) return undefined
  } catch (error) {
    // The copy refuses the piece.
    if (!(error instanceof CorruptBatchError)) throw error
  }
  return takenBytes === 0 ? answer : { ...answer, records }
}

/** Whether a broker refused, or did not answer. That may pass, and what is in the copy is right. */
export function isOfCluster(error: unknown): error is KafkatsError {
  return error instanceof BrokerRefusedError || error instanceof BrokerUnreachableError
}

/** What one partition's fetch can fail with while the others go on. */
function isOfFetch(error: unknown): error is KafkatsError {
  return isOfCluster(error) || error instanceof CorruptBatchError
}

/** Asking again may help. */
export function isPassing({ kafkaError }: KafkatsError): boolean {
  return kafkaError === undefined || PASSING.includes(kafkaError)
}
