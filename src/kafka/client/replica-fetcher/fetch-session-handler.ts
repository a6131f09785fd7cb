import { MAX_INT32 } from '../../../base/bytes/limits.ts'
import { ERROR_CODES } from '../../../base/error-codes.ts'
import type { ForgottenTopic } from '../../protocol/messages/fetch-request.ts'
import type { PartitionData } from '../../protocol/messages/fetch-response.ts'

/**
 * The fields of one partition in a Fetch request. For a follower, they describe the end of its copy
 * of the log.
 */
export interface FetchPosition {
  readonly topicId: string
  /**
   * The topic's name, which is set only for a broker that knows no topic ids. Such a fetch has one
   * topic, and no session.
   */
  readonly topicName?: string | undefined
  readonly partition: number
  /** The current leader epoch. The leader rejects a fetch with another epoch than its own. */
  readonly leaderEpoch: number
  readonly fetchOffset: bigint
  /**
   * The epoch of the last fetched record, or −1 if there is none. The leader uses it to detect that
   * the logs have diverged.
   */
  readonly lastFetchedEpoch: number
  readonly logStartOffset: bigint
}

/**
 * The response of each requested partition, in request order; undefined for a partition that the
 * leader left out.
 */
export type PartitionResponses = readonly (PartitionData | undefined)[]

/** One fetch of a session. */
export interface SessionFetch {
  readonly sessionId: number
  readonly sessionEpoch: number
  /**
   * The partitions that the request has to name, because they are new to the session or have
   * changed.
   */
  readonly named: readonly FetchPosition[]
  readonly forgotten: readonly ForgottenTopic[]
  /**
   * Takes the response, and fills in the unchanged partitions that a fetch without a session would
   * have returned. Unless this is called, the next fetch is a full one.
   */
  readonly conclude: (sessionId: number, responses: PartitionResponses) => PartitionResponses
}

/** A partition as the leader's session has it. */
interface Cached {
  end: FetchPosition
  /** The session epoch of the last fetch that included the partition. */
  epoch: number
  /** The response to assume if the leader leaves the partition out. */
  unchanged: PartitionData | undefined
}

const NO_SESSION = 0
const INITIAL_EPOCH = 0

/**
 * A follower's side of a fetch session (KIP-227), in which requests and responses hold only the
 * partitions that changed. The caller must send one fetch at a time, always with the same
 * `partitionMaxBytes`.
 *
 * Kafka: clients/FetchSessionHandler.java
 */
export class FetchSessionHandler {
  #id = NO_SESSION
  #epoch = INITIAL_EPOCH
  /** The partitions of the session, keyed by topic id and then by partition number. */
  readonly #cached = new Map<string, Map<number, Cached>>()

  next(copies: readonly FetchPosition[]): SessionFetch {
    const epoch = this.#epoch
    // Unless `conclude` is called, the next fetch is a full one. It keeps the session id, which closes the old
    // session.
    this.#epoch = INITIAL_EPOCH
    if (epoch === INITIAL_EPOCH) this.#cached.clear()
    const named: FetchPosition[] = []
    const wanted = copies.map((end) => {
      let ofTopic = this.#cached.get(end.topicId)
      if (ofTopic === undefined)
        this.#cached.set(end.topicId, (ofTopic = new Map<number, Cached>()))
      let cached = ofTopic.get(end.partition)
      if (cached === undefined) {
        ofTopic.set(end.partition, (cached = { end, epoch, unchanged: undefined }))
        named.push(end)
      } else if (!isSame(cached.end, end)) named.push((cached.end = end))
      cached.epoch = epoch
      return cached
    })
    return {
      sessionId: this.#id,
      sessionEpoch: epoch,
      named,
      forgotten: this.#forgetOthers(epoch),
      conclude: (sessionId, responses) => {
        this.#id = sessionId
        if (sessionId === NO_SESSION) return responses
        this.#epoch = (epoch % MAX_INT32) + 1
        return wanted.map((cached, place) => {
          const response = responses[place]
          if (response !== undefined) cached.unchanged = asUnchanged(response)
          return response ?? cached.unchanged
        })
      },
    }
  }

  #forgetOthers(epoch: number): ForgottenTopic[] {
    const forgotten: ForgottenTopic[] = []
    for (const [topicId, ofTopic] of this.#cached) {
      const partitions: number[] = []
      for (const each of ofTopic.values())
        if (each.epoch !== epoch) partitions.push(each.end.partition)
      for (const partition of partitions) ofTopic.delete(partition)
      if (partitions.length > 0) forgotten.push({ topic: '', topicId, partitions })
      if (ofTopic.size === 0) this.#cached.delete(topicId)
    }
    return forgotten
  }
}

function isSame(one: FetchPosition, other: FetchPosition): boolean {
  return (
    one.fetchOffset === other.fetchOffset &&
    one.leaderEpoch === other.leaderEpoch &&
    one.lastFetchedEpoch === other.lastFetchedEpoch &&
    one.logStartOffset === other.logStartOffset
  )
}

/**
 * Returns the response that stands for "no change since this one". Returns undefined after an
 * error, because the leader reports the end of an error explicitly.
 */
function asUnchanged(response: PartitionData): PartitionData | undefined {
  const { partitionIndex, errorCode, highWatermark, logStartOffset = -1n } = response
  if (errorCode !== ERROR_CODES.NONE) return undefined
  return { partitionIndex, errorCode, highWatermark, logStartOffset, records: null }
}
