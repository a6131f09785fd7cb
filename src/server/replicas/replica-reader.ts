/**
 * Reads one partition for a Fetch request, with Kafka's checks of leader epochs and of divergence
 * from the leader's log.
 */
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  endOnLeader,
  ensureSendable,
  type FetchData,
  hasDiverged,
  type Isolation,
} from '../../storage/index.ts'
import type { Partition } from './partition.ts'

/** A read of one partition. */
export interface ReadRequest {
  readonly partition: Partition
  readonly fetchOffset: bigint
  readonly maxBytes: number
  /** Whether the first batch is returned even if it exceeds `maxBytes`. */
  readonly minOneMessage: boolean
  readonly isolation: Isolation
  /** The leader epoch according to the client's metadata, or −1 if it knows none. */
  readonly currentLeaderEpoch: number
  /** The epoch of the last batch that the client has, or −1. It is used to detect divergence. */
  readonly lastFetchedEpoch: number
  /** The rack of a consumer that may read from any replica. */
  readonly rackId?: string | undefined
}

export interface ReadResult {
  readonly errorCode: number
  readonly highWatermark: bigint
  readonly lastStableOffset: bigint
  readonly logStartOffset: bigint
  readonly data?: FetchData | undefined
  /** The bytes of the data's slice, if its file has no descriptor to send them from. */
  readonly records?: Buffer | undefined
  readonly divergingEpoch?: { readonly epoch: number; readonly endOffset: bigint } | undefined
  /** The broker that the consumer should read from instead. The result then has no records. */
  readonly preferredReadReplica?: number | undefined
}

/** Finds the range of the log that a fetch returns, unless the client should truncate or read from another replica. */
export function readLog(request: ReadRequest): ReadResult {
  const { partition, fetchOffset, isolation } = request
  const { log } = partition
  const { highWatermark, lastStableOffset, logStartOffset } = log
  const result = (
    found: Pick<ReadResult, 'data' | 'divergingEpoch' | 'preferredReadReplica'>,
  ): ReadResult => ({
    errorCode: 0,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    data: found.data,
    divergingEpoch: found.divergingEpoch,
    preferredReadReplica: found.preferredReadReplica,
  })
  const preferredReadReplica =
    request.rackId === undefined
      ? undefined
      : partition.followers?.preferredReadReplica(request.rackId, fetchOffset)
  if (preferredReadReplica !== undefined) return result({ preferredReadReplica })
  if (request.lastFetchedEpoch >= 0) {
    const end = endOffsetForEpoch(partition, request.lastFetchedEpoch)
    if (end === undefined || fetchOffset < logStartOffset) {
      return failedRead('OFFSET_OUT_OF_RANGE')
    }
    if (hasDiverged(request, end)) return result({ divergingEpoch: end })
  }
  const { maxBytes, minOneMessage } = request
  const data = log.read(fetchOffset, { maxBytes, minOneMessage, isolation, unpacks: false })
  if (data.slice !== undefined) ensureSendable(data.slice)
  return result({ data })
}

const FAILED_READS: Partial<Record<ErrorName, ReadResult>> = {}

/** Returns one shared object for each error, because a fetch may fail in tens of thousands of partitions. */
export function failedRead(error: ErrorName): ReadResult {
  return (FAILED_READS[error] ??= {
    errorCode: ERROR_CODES[error],
    highWatermark: -1n,
    lastStableOffset: -1n,
    logStartOffset: -1n,
    data: undefined,
    divergingEpoch: undefined,
    preferredReadReplica: undefined,
  })
}

/**
 * Returns where a leader epoch ends, or undefined if the epoch is unknown. The log records an epoch
 * only with its first batch, so it may lack the leader's own.
 *
 * Kafka: Partition.makeLeader assigns the epoch's start; LeaderEpochFileCache.endOffsetFor
 */
export function endOffsetForEpoch(
  { log, leaderEpoch, isFollowed }: Partition,
  epoch: number,
): { readonly epoch: number; readonly endOffset: bigint } | undefined {
  if (epoch < 0 || epoch > leaderEpoch) return undefined
  if (isFollowed) return log.endOffsetForEpoch(epoch)
  return epoch === leaderEpoch ? { epoch, endOffset: log.logEndOffset } : endOnLeader(log, epoch)
}

/**
 * Compares a client's leader epoch with the partition's, and returns the error if they differ.
 * @param clientEpoch −1 if the client knows none
 */
export function checkLeaderEpoch(clientEpoch: number, leaderEpoch: number): ErrorName | undefined {
  if (clientEpoch < 0 || clientEpoch === leaderEpoch) return undefined
  return clientEpoch < leaderEpoch ? 'FENCED_LEADER_EPOCH' : 'UNKNOWN_LEADER_EPOCH'
}
