import { randomInt } from 'node:crypto'
import { ChurnedMap } from '../../base/collections/churned-map.ts'
import { performance } from '../../base/platform/timers.ts'
import { isTwoByteString } from '../long-names.ts'
import { MAX_TOPIC_NAME_LENGTH } from '../../storage/index.ts'
import type { BrokerConfig } from '../config/broker-config.ts'

/** A partition of a fetch request. */
export interface FetchTarget {
  /** The topic's name; empty in versions with topic ids. */
  readonly topic: string
  /** The topic's id; the zero UUID in versions with names. */
  readonly topicId: string
  readonly partition: number
  readonly fetchOffset: bigint
  readonly partitionMaxBytes: number
  /** −1 if unknown to the client. */
  readonly currentLeaderEpoch: number
  /** −1 if unknown to the client. */
  readonly lastFetchedEpoch: number
  /** The log start offset of a follower; −1 from a consumer. */
  readonly logStartOffset: bigint
}

/** The fields of a partition's result that decide whether an incremental response includes it. */
export interface FetchOutcome {
  readonly errorCode: number
  readonly highWatermark: bigint
  readonly logStartOffset: bigint
  readonly recordsBytes: number
  /** Whether the result has a diverging epoch. */
  readonly isDiverging: boolean
  /** Whether the result names another replica to read from. */
  readonly hasPreferredReplica?: boolean | undefined
}

export interface FetchSessionRequest {
  readonly sessionId: number
  readonly sessionEpoch: number
  /** Whether topics are identified by ids instead of names. */
  readonly usesTopicIds: boolean
  readonly targets: readonly FetchTarget[]
  readonly forgotten: readonly {
    readonly topic: string
    readonly topicId: string
    readonly partition: number
  }[]
}

/** Top-level errors of a fetch. */
export type FetchSessionError =
  | 'FETCH_SESSION_ID_NOT_FOUND'
  | 'INVALID_FETCH_SESSION_EPOCH'
  | 'FETCH_SESSION_TOPIC_ID_ERROR'

/** One fetch within its session: the partitions to read, and which of them to answer. */
export interface FetchContext {
  /** The partitions to read, in reading order. */
  readonly targets: readonly FetchTarget[]
  /** The id of the session that existed before this fetch; 0 for none. */
  readonly sessionId: number
  /** Returns the indexes that {@link conclude} would return as `answered`, and changes nothing. */
  answeredBy(outcomes: readonly FetchOutcome[]): readonly number[]
  /**
   * Updates the session with the outcomes, or creates it.
   * @param outcomes the outcomes of all targets, in their order
   * @returns the session's id, 0 for none, and the indexes in `targets` of the partitions that the
   * response includes
   */
  conclude(outcomes: readonly FetchOutcome[]): {
    readonly sessionId: number
    readonly answered: readonly number[]
  }
}

const NO_SESSION = 0
const INITIAL_EPOCH = 0
const FINAL_EPOCH = -1
const MAX_INT32 = 0x7fffffff
/**
 * The age at which a session may be evicted: the default of
 * `min.incremental.fetch.session.eviction.ms`.
 */
const EVICTION_MS = 120_000

interface CachedPartition {
  target: FetchTarget
  /** The high watermark that was last sent; −1 makes the next response include the partition. */
  highWatermark: bigint
  logStartOffset: bigint
}

class FetchSession {
  readonly id: number
  readonly usesTopicIds: boolean
  readonly createdMs: number
  usedMs: number
  epoch = 1
  /**
   * The session's partitions, in reading order: a partition that returned records moves to the end.
   */
  readonly partitions: Map<string, CachedPartition>

  constructor(
    id: number,
    usesTopicIds: boolean,
    partitions: Map<string, CachedPartition>,
    now: number,
  ) {
    this.id = id
    this.usesTopicIds = usesTopicIds
    this.partitions = partitions
    this.createdMs = now
    this.usedMs = now
  }
}

/**
 * Sessions of incremental fetches (KIP-227): requests and responses hold only partitions that changed.
 *
 * Kafka: server/FetchManager, FetchSession (core/server/FetchSession.scala)
 */
export class FetchSessionCache {
  readonly #slots: number
  readonly #maxPartitions: number
  readonly #maxSessionPartitions: number
  readonly #now: () => number
  readonly #sessions = new Map<number, FetchSession>()
  #partitionCount = 0

  constructor(options: {
    readonly slots: number
    /** The most partitions of all sessions together. It limits memory, at about 400 bytes each. */
    readonly maxPartitions: number
    /**
     * The most partitions of one session, all of which each of its fetches visits. It is no more
     * than a full fetch can name.
     */
    readonly maxSessionPartitions: number
    readonly now?: () => number
  }) {
    this.#slots = options.slots
    this.#maxPartitions = options.maxPartitions
    this.#maxSessionPartitions = options.maxSessionPartitions
    this.#now = options.now ?? (() => performance.now())
  }

  get size(): number {
    return this.#sessions.size
  }

  /** The number of partitions of all sessions together. */
  get partitionCount(): number {
    return this.#partitionCount
  }

  /** Returns the number of partitions of a session; 0 if there is no such session. */
  sizeOf(sessionId: number): number {
    return this.#sessions.get(sessionId)?.partitions.size ?? 0
  }

  open(request: FetchSessionRequest): FetchContext | FetchSessionError {
    const { sessionId, sessionEpoch } = request
    if (sessionEpoch === INITIAL_EPOCH || sessionEpoch === FINAL_EPOCH) {
      if (sessionId !== NO_SESSION) this.#delete(sessionId)
      return sessionEpoch === INITIAL_EPOCH ? this.#full(request) : sessionless(request)
    }
    return this.#incremental(request)
  }

  /** Answers all partitions, and creates a session if there is room for it. */
  #full(request: FetchSessionRequest): FetchContext {
    const { targets, usesTopicIds } = request
    return {
      targets,
      sessionId: NO_SESSION,
      answeredBy: () => indexesOf(targets),
      conclude: (outcomes) => {
        const answered = indexesOf(targets)
        // No session is created if most partitions fail, usually because they do not exist. The
        // client's next fetch is then a full one again.
        const failed = outcomes.reduce((count, { errorCode }) => count + Number(errorCode !== 0), 0)
        if (
          targets.length === 0 ||
          failed > targets.length / 2 ||
          targets.some(hasImpossibleName)
        ) {
          return { sessionId: NO_SESSION, answered }
        }
        const partitions = new ChurnedMap<string, CachedPartition>()
        for (const [i, target] of targets.entries()) {
          const { highWatermark = -1n, logStartOffset = -1n } = outcomes[i] ?? {}
          partitions.set(keyOf(target), { target, highWatermark, logStartOffset })
        }
        return { sessionId: this.#create(usesTopicIds, partitions), answered }
      },
    }
  }

  #incremental(request: FetchSessionRequest): FetchContext | FetchSessionError {
    const session = this.#sessions.get(request.sessionId)
    if (session === undefined) return 'FETCH_SESSION_ID_NOT_FOUND'
    if (session.epoch !== request.sessionEpoch) return 'INVALID_FETCH_SESSION_EPOCH'
    if (session.usesTopicIds !== request.usesTopicIds) return 'FETCH_SESSION_TOPIC_ID_ERROR'
    // Ends the session. The client then sends a full fetch, which gets a new session if there is
    // room.
    const end = (): FetchSessionError => {
      this.#delete(session.id)
      return 'FETCH_SESSION_ID_NOT_FOUND'
    }
    if (request.targets.some(hasImpossibleName)) return end()
    const { partitions } = session
    const countBefore = partitions.size
    for (const target of request.targets) {
      const key = keyOf(target)
      const cached = partitions.get(key)
      if (cached === undefined) {
        partitions.set(key, { target, highWatermark: -1n, logStartOffset: -1n })
      } else {
        cached.target = target
      }
    }
    for (const forgotten of request.forgotten) {
      if (!hasImpossibleName(forgotten)) partitions.delete(keyOf(forgotten))
    }
    this.#partitionCount += partitions.size - countBefore
    if (partitions.size === 0) {
      this.#delete(session.id)
      return sessionless({ ...request, targets: [] })
    }
    const isTooLarge =
      this.#partitionCount > this.#maxPartitions || partitions.size > this.#maxSessionPartitions
    if (isTooLarge) return end()
    session.epoch = session.epoch === MAX_INT32 ? 1 : session.epoch + 1
    session.usedMs = this.#now()
    const cached = [...partitions.values()]
    return {
      targets: cached.map(({ target }) => target),
      sessionId: session.id,
      answeredBy: (outcomes) =>
        outcomes.flatMap((outcome, i) => {
          const partition = cached[i]
          return partition !== undefined && mustInclude(partition, outcome) ? [i] : []
        }),
      conclude: (outcomes) => {
        const answered: number[] = []
        for (const [i, partition] of cached.entries()) {
          const outcome = outcomes[i]
          if (outcome === undefined || !recordOutcome(partition, outcome)) continue
          answered.push(i)
          const key = keyOf(partition.target)
          // Another connection may have changed the session meanwhile.
          if (outcome.recordsBytes > 0 && partitions.delete(key)) partitions.set(key, partition)
        }
        return { sessionId: session.id, answered }
      },
    }
  }

  /** @returns the new session's id, 0 if there is no room */
  #create(usesTopicIds: boolean, partitions: Map<string, CachedPartition>): number {
    const { size } = partitions
    if (size > this.#maxPartitions) return NO_SESSION
    while (
      this.#sessions.size >= this.#slots ||
      this.#partitionCount + size > this.#maxPartitions
    ) {
      if (!this.#evict(size)) return NO_SESSION
    }
    this.#partitionCount += size
    let id: number
    do id = randomInt(1, MAX_INT32)
    while (this.#sessions.has(id))
    this.#sessions.set(id, new FetchSession(id, usesTopicIds, partitions, this.#now()))
    return id
  }

  /** Evicts a session that has not been used for long, else an old one that is not larger than the new one. */
  #evict(newSize: number): boolean {
    const now = this.#now()
    let victim: FetchSession | undefined
    for (const session of this.#sessions.values()) {
      if (now - session.usedMs > EVICTION_MS) {
        victim = session
        break
      }
      const isOld = now - session.createdMs > EVICTION_MS
      if (
        isOld &&
        session.partitions.size <= newSize &&
        (victim === undefined || session.partitions.size < victim.partitions.size)
      ) {
        victim = session
      }
    }
    return victim !== undefined && this.#delete(victim.id)
  }

  #delete(id: number): boolean {
    const { partitions } = this.#sessions.get(id) ?? {}
    this.#partitionCount -= partitions?.size ?? 0
    // The map is cleared, because a waiting fetch would keep it alive, with all that other fetches
    // have added.
    partitions?.clear()
    return this.#sessions.delete(id)
  }
}

/** Creates a session cache with the limits of a broker's config. */
export function fetchSessionsOf(config: BrokerConfig): FetchSessionCache {
  return new FetchSessionCache({
    slots: config.number('max.incremental.fetch.session.cache.slots'),
    maxPartitions: config.number('kafkats.max.fetch.partitions'),
    maxSessionPartitions: config.number('kafkats.max.request.partitions'),
  })
}

function sessionless({ targets }: FetchSessionRequest): FetchContext {
  return {
    targets,
    sessionId: NO_SESSION,
    answeredBy: () => indexesOf(targets),
    conclude: () => ({ sessionId: NO_SESSION, answered: indexesOf(targets) }),
  }
}

/**
 * Returns the indexes of all targets. It avoids `keys()`, whose iterator would allocate an object
 * for each.
 */
function indexesOf(targets: readonly FetchTarget[]): number[] {
  return targets.map((_, place) => place)
}

/**
 * Stores an outcome in the session, and returns whether the response must include the partition.
 */
function recordOutcome(partition: CachedPartition, outcome: FetchOutcome): boolean {
  const { highWatermark, logStartOffset, errorCode } = outcome
  const mustRespond = mustInclude(partition, outcome)
  partition.highWatermark = errorCode === 0 ? highWatermark : -1n
  partition.logStartOffset = logStartOffset
  return mustRespond
}

/** Whether an incremental response must include the partition. */
function mustInclude(partition: CachedPartition, outcome: FetchOutcome): boolean {
  return (
    outcome.recordsBytes > 0 ||
    partition.highWatermark !== outcome.highWatermark ||
    partition.logStartOffset !== outcome.logStartOffset ||
    outcome.errorCode !== 0 ||
    outcome.isDiverging ||
    outcome.hasPreferredReplica === true
  )
}

/**
 * Whether no topic can have this name, because it is too long or needs two bytes a character in
 * memory. Such a name is kept out of sessions, whose memory limit counts only partitions.
 */
function hasImpossibleName({ topic }: Pick<FetchTarget, 'topic'>): boolean {
  return topic.length > MAX_TOPIC_NAME_LENGTH || isTwoByteString(topic)
}

function keyOf(target: Pick<FetchTarget, 'topic' | 'topicId' | 'partition'>): string {
  return `${target.topic}/${target.topicId}/${target.partition}`
}
