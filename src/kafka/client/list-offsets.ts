import { ERROR_CODES, errorName, RETRIABLE_ERRORS } from '../../base/error-codes.ts'
import type { KafkatsError } from '../../base/errors.ts'
import type { ListOffsetsPartitionResponse } from '../protocol/messages/list-offsets-response.ts'
import { MAX_TIMESTAMP, type TopicPartition } from '../../storage/index.ts'
import { askLeaders } from './ask-leaders.ts'
import { byPartitionName } from './by-partition-name.ts'
import type { Cluster } from './cluster.ts'
import { LIST_OFFSETS } from './exchanges.ts'
import { nameOfPartition } from './partition-id.ts'
import { refusal, unlessRefused } from './refusal.ts'

/**
 * The special timestamps with which a ListOffsets request asks for the end and the start of a log.
 */
export const LATEST = -1n
export const EARLIEST = -2n

/** The offset that a ListOffsets request asks for. */
export interface OffsetTarget {
  /** A time in ms, or a special timestamp of Kafka such as {@link LATEST}. */
  readonly timestamp: bigint
  /** Whether the request has the isolation level `read_committed`. */
  readonly isCommitted?: boolean
  /**
   * Whether the offset may lie beyond the high watermark. The request then has the replica id of
   * Kafka's debugging consumer.
   */
  readonly isUnreplicated?: boolean
  /**
   * Whether the result is offset -1, instead of an error, if the broker does not support this
   * target.
   */
  readonly isOptional?: boolean
}

export const LOG_START: OffsetTarget = { timestamp: EARLIEST }
export const LOCAL_LOG_START: OffsetTarget = { timestamp: -4n, isOptional: true }
/** The record with the largest timestamp. */
export const NEWEST: OffsetTarget = { timestamp: MAX_TIMESTAMP, isOptional: true }
export const LAST_STABLE: OffsetTarget = { timestamp: LATEST, isCommitted: true }
export const HIGH_WATERMARK: OffsetTarget = { timestamp: LATEST }
export const LOG_END: OffsetTarget = { timestamp: LATEST, isUnreplicated: true }

export interface ListedOffset {
  /** The offset that was found. Each of the three fields is -1 if the broker returned none. */
  readonly offset: bigint
  readonly timestamp: bigint
  readonly leaderEpoch: number
}

/** Returns one partition's result for each of the requested targets. */
export type ListedOffsets = (target: OffsetTarget) => ListedOffset

/**
 * The replica ids that mark a request as that of an ordinary consumer, and of a debugging consumer.
 */
const CONSUMER = -1
const DEBUGGING = -2

/**
 * Asks the leaders of partitions for offsets through {@link askLeaders}, with one request to each
 * leader for each target in turn.
 * @returns the offsets or the error of each partition, keyed by a name such as `orders-0`
 */
export function listOffsets(
  cluster: Cluster,
  places: readonly TopicPartition[],
  targets: readonly OffsetTarget[],
): Promise<ReadonlyMap<string, ListedOffsets | KafkatsError>> {
  return askLeaders(cluster, places, (leader, own) => listAt(cluster, leader, own, targets))
}

/**
 * Asks one broker for offsets, without retries. A follower answers only for targets that are
 * `isUnreplicated`.
 */
export async function listAt(
  cluster: Cluster,
  leader: number,
  places: readonly TopicPartition[],
  targets: readonly OffsetTarget[],
): Promise<(place: TopicPartition) => ListedOffsets | KafkatsError> {
  const responses = new Map<OffsetTarget, Map<string, ListOffsetsPartitionResponse>>()
  for (const target of targets) {
    const { timestamp, isCommitted = false, isUnreplicated = false, isOptional = false } = target
    const request = cluster.send(leader, listOffsetsFor(timestamp), {
      replicaId: isUnreplicated ? DEBUGGING : CONSUMER,
      isolationLevel: Number(isCommitted),
      timeoutMs: 0,
      topics: Array.from(
        Map.groupBy(places, ({ topic }) => topic),
        ([name, own]) => ({
          name,
          partitions: own.map(({ partition }) => ({
            partitionIndex: partition,
            currentLeaderEpoch: -1,
            timestamp,
          })),
        }),
      ),
    })
    const { topics = [] } = (await (isOptional ? unlessRefused(request) : request)) ?? {}
    responses.set(target, byPartitionName(topics))
  }
  return (place) => {
    const name = nameOfPartition(place)
    for (const target of targets) {
      const code = responses.get(target)?.get(name)?.errorCode ?? ERROR_CODES.UNKNOWN_SERVER_ERROR
      if (code === ERROR_CODES.NONE) continue
      const isTransient =
        RETRIABLE_ERRORS.has(errorName(code)) && code !== ERROR_CODES.CORRUPT_MESSAGE
      // An optional target fails the partition only with an error that a retry may overcome.
      if (target.isOptional === true && !isTransient) continue
      return refusal(errorName(code), `broker ${leader} returns no offset of ${name}`)
    }
    return (target) => {
      const {
        offset = -1n,
        timestamp = -1n,
        leaderEpoch = -1,
      } = responses.get(target)?.get(name) ?? {}
      return { offset, timestamp, leaderEpoch }
    }
  }
}

/**
 * Returns the ListOffsets versions that support a timestamp. An older broker would mistake the
 * special values for the largest timestamp (-3) or the local log start (-4) for a time.
 */
function listOffsetsFor(
  timestamp: bigint,
): typeof LIST_OFFSETS & { readonly firstVersion: number } {
  return {
    ...LIST_OFFSETS,
    firstVersion: timestamp === MAX_TIMESTAMP ? 7 : timestamp === -4n ? 8 : 2,
  }
}
