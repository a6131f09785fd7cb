import { ERROR_CODES, errorName, RETRIABLE_ERRORS } from '../base/error-codes.ts'
import type { KafkatsError } from '../base/errors.ts'
import type { ListOffsetsPartitionResponse } from '../protocol/messages/list-offsets-response.ts'
import { MAX_TIMESTAMP } from '../storage/index.ts'
import { askLeaders } from './ask-leaders.ts'
import { byPartitionName } from './by-partition-name.ts'
import type { Cluster } from './cluster.ts'
import { LIST_OFFSETS } from './exchanges.ts'
import { nameOf, type Place } from './place.ts'
import { refusal, unlessRefused } from './refusal.ts'

/** Names in ListOffsets for the end and the start of a log. */
export const LATEST = -1n
export const EARLIEST = -2n

/** What ListOffsets is asked for. */
export interface OffsetTarget {
  /** A time, or one of Kafka's names for a place in the log. */
  readonly timestamp: bigint
  readonly isCommitted?: boolean
  /** Also beyond the high watermark, as for Kafka's debugging tools. */
  readonly isUnreplicated?: boolean
  /** A broker that does not know the target gives no offset for it, and no error. */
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
  /** Each is -1 if there is none. */
  readonly offset: bigint
  readonly timestamp: bigint
  readonly leaderEpoch: number
}

/** The offsets of one partition. */
export type ListedOffsets = (target: OffsetTarget) => ListedOffset

const CONSUMER = -1
const DEBUGGING = -2

/**
 * Asks the leaders of partitions for offsets by {@link askLeaders}, with one request to each leader for each target in turn.
 * @returns by {@link nameOf}, the offsets of each partition or why it has none
 */
export function listOffsets(
  cluster: Cluster,
  places: readonly Place[],
  targets: readonly OffsetTarget[],
): Promise<ReadonlyMap<string, ListedOffsets | KafkatsError>> {
  return askLeaders(cluster, places, (leader, own) => listAt(cluster, leader, own, targets))
}

async function listAt(
  cluster: Cluster,
  leader: number,
  places: readonly Place[],
  targets: readonly OffsetTarget[],
): Promise<(place: Place) => ListedOffsets | KafkatsError> {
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
    const name = nameOf(place)
    for (const target of targets) {
      const code = responses.get(target)?.get(name)?.errorCode ?? ERROR_CODES.UNKNOWN_SERVER_ERROR
      if (code === ERROR_CODES.NONE) continue
      const isPassing =
        RETRIABLE_ERRORS.has(errorName(code)) && code !== ERROR_CODES.CORRUPT_MESSAGE
      if (target.isOptional === true && !isPassing) continue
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

/** ListOffsets from the version on that knows a target. An older broker would take the largest timestamp (-3) or the local start (-4) for a time. */
function listOffsetsFor(
  timestamp: bigint,
): typeof LIST_OFFSETS & { readonly firstVersion: number } {
  return {
    ...LIST_OFFSETS,
    firstVersion: timestamp === MAX_TIMESTAMP ? 7 : timestamp === -4n ? 8 : 2,
  }
}
