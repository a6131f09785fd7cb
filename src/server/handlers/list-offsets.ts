import { performance } from '../../base/platform/timers.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { CompressionFailedError } from '../../base/errors.ts'
import { isMachineFailure } from '../../base/machine-failure.ts'
import {
  LIST_OFFSETS_REQUEST,
  type ListOffsetsPartition,
  type ListOffsetsRequest,
} from '../../kafka/protocol/messages/list-offsets-request.ts'
import {
  LIST_OFFSETS_RESPONSE,
  type ListOffsetsPartitionResponse,
  type ListOffsetsResponse,
  type ListOffsetsTopicResponse,
} from '../../kafka/protocol/messages/list-offsets-response.ts'
import {
  LATEST_TIMESTAMP,
  MAX_TIMESTAMP,
  type BatchCodecs,
  withoutBlocking,
} from '../../storage/index.ts'
import { eachInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { errorNameOf } from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'
import type { BrokerServices } from '../services.ts'
import { loadProducers } from '../replicas/background-scans.ts'
import type { LostOffsetGuard } from '../replicas/lost-offset-guard.ts'
import type { Partition } from '../replicas/partition.ts'
import { checkLeaderEpoch } from '../replicas/replica-reader.ts'
import { int32Key } from '../../base/collections/safe-key.ts'

/**
 * The first version of the request that allows each special timestamp: latest (−1), earliest (−2),
 * maximum timestamp (−3), earliest local (−4), latest tiered (−5) and earliest pending upload (−6).
 */
const SPECIAL_TARGETS: ReadonlyMap<bigint, number> = new Map([
  [-1n, 1],
  [-2n, 1],
  [-3n, 7],
  [-4n, 8],
  [-5n, 9],
  [-6n, 11],
])
const LEADER_EPOCH_VERSION = 4
const EARLIEST = -2n
/**
 * The time after which the remaining partitions of a request get REQUEST_TIMED_OUT. Each partition
 * may need a batch decompressed, and clients have given up by then.
 */
const MAX_MS = 30_000
/**
 * The maximum number of searches that may keep a batch in memory for the decompression thread, or
 * its decompressed records, at the same time.
 */
const UNPACKING_AT_ONCE = 2

/** Kafka: core/server/KafkaApis.scala, handleListOffsetRequest; core/cluster/Partition.scala, fetchOffsetForTimestamp */
export function listOffsetsHandler({ replicas }: BrokerServices): ApiHandler {
  const unpacking = new Semaphore(UNPACKING_AT_ONCE)
  return serveApi({
    api: APIS.ListOffsets,
    request: LIST_OFFSETS_REQUEST,
    response: LIST_OFFSETS_RESPONSE,
    cost: {
      namesPartitions: true,
      takesLong: ({ topics }) => topics.some(({ partitions }) => partitions.some(isSearch)),
    },
    handle: (request, { apiVersion, connection, rights }) => {
      /** How often each partition is named, by topic. */
      const mentionCounts = new Map<string, Map<number, number>>()
      const clientCodecs = replicas.codecs.forClient(connection.signal)
      const { lostOffsets } = replicas
      const endMs = performance.now() + MAX_MS
      const answer = function* (
        name: string,
        wanted: ListOffsetsPartition,
        codecs: BatchCodecs,
      ): Steps<ListOffsetsPartitionResponse> {
        if (!rights.may('describe', 'topic', name)) {
          return refused(wanted, 'TOPIC_AUTHORIZATION_FAILED')
        }
        if (mentionCounts.get(name)?.get(int32Key(wanted.partitionIndex)) !== 1) {
          return refused(wanted, 'INVALID_REQUEST')
        }
        // As in Kafka, a debugging consumer (−2) may ask a follower too.
        const partition =
          request.replicaId === -2
            ? replicas.readable(name, wanted.partitionIndex)
            : replicas.partition(name, wanted.partitionIndex)
        if (typeof partition === 'string') return refused(wanted, partition)
        if (connection.isClosed || performance.now() > endMs)
          return refused(wanted, 'REQUEST_TIMED_OUT')
        try {
          return yield* lookup(request, wanted, partition, { apiVersion, codecs, lostOffsets })
        } catch (error) {
          if (isMachineFailure(error)) replicas.onMachineFailure(partition, error)
          return refused(wanted, errorNameOf(error))
        }
      }
      const answerAll = function* (): Steps<ListOffsetsResponse> {
        for (const { name, partitions } of request.topics) {
          const counts = mentionCounts.get(name) ?? new Map<number, number>()
          mentionCounts.set(name, counts)
          yield* eachInSteps(partitions, ({ partitionIndex }) => {
            const key = int32Key(partitionIndex)
            counts.set(key, (counts.get(key) ?? 0) + 1)
          })
          yield
        }
        const topics: ListOffsetsTopicResponse[] = []
        for (const { name, partitions } of request.topics) {
          const answers: ListOffsetsPartitionResponse[] = []
          for (const wanted of partitions) {
            answers.push(
              yield* withDecompressionSlot(unpacking, clientCodecs, (codecs) =>
                answer(name, wanted, codecs),
              ),
            )
            yield
          }
          topics.push({ name, partitions: answers })
        }
        return { topics }
      }
      return answerAll()
    },
  })
}

/**
 * Whether a lookup must search the log. A lookup of the log's start or end, which every new
 * consumer makes, does not.
 */
function isSearch({ timestamp }: ListOffsetsPartition): boolean {
  return timestamp >= 0n || timestamp === MAX_TIMESTAMP
}

/**
 * Runs a search that takes one of the limited `slots` when it first has to decompress a batch. If
 * none is free, the search is abandoned, so that it waits without keeping the batch, and is
 * repeated once it has a slot.
 */
function* withDecompressionSlot<Result>(
  slots: Semaphore,
  codecs: BatchCodecs,
  search: (codecs: BatchCodecs) => Steps<Result>,
): Steps<Result> {
  const slot = { isHeld: false, wasRefused: false }
  const decompress: BatchCodecs['decompress'] = (...batch) => {
    if (!slot.isHeld) {
      slot.wasRefused = slots.isFull
      if (slot.wasRefused) throw new CompressionFailedError('other searches come first')
      slot.isHeld = true
      void slots.acquire()
    }
    return codecs.decompress(...batch)
  }
  try {
    const result = yield* search({ ...codecs, decompress })
    return slot.wasRefused ? yield* slots.hold(search(codecs)) : result
  } finally {
    if (slot.isHeld) slots.release()
  }
}

function* lookup(
  request: ListOffsetsRequest,
  wanted: ListOffsetsPartition,
  { log, leaderEpoch, followers }: Partition,
  {
    apiVersion,
    codecs,
    lostOffsets,
  }: {
    readonly apiVersion: number
    readonly codecs: BatchCodecs
    readonly lostOffsets: LostOffsetGuard | undefined
  },
): Steps<ListOffsetsPartitionResponse> {
  const { timestamp, partitionIndex } = wanted
  const epochError = checkLeaderEpoch(wanted.currentLeaderEpoch, leaderEpoch)
  if (epochError !== undefined) return refused(wanted, epochError)
  if (timestamp < 0n && apiVersion < (SPECIAL_TARGETS.get(timestamp) ?? Infinity)) {
    return refused(wanted, 'UNSUPPORTED_VERSION')
  }
  // Isolation level 1 is read_committed, whose last stable offset needs the producer state.
  if (request.isolationLevel === 1) yield* loadProducers(log)
  // Replicas and a debugging consumer (−2) see the log end, others the bound of their isolation level.
  const bound =
    request.replicaId !== -1
      ? log.logEndOffset
      : request.isolationLevel === 1
        ? log.lastStableOffset
        : log.highWatermark
  const found = (offset: bigint, time: bigint, epoch: number): ListOffsetsPartitionResponse => ({
    partitionIndex,
    errorCode: ERROR_CODES.NONE,
    timestamp: time,
    offset,
    ...(apiVersion >= LEADER_EPOCH_VERSION && { leaderEpoch: epoch }),
  })
  if (
    // A new leader whose high watermark has not caught up yet could report an offset that goes
    // backwards, so consumers must retry (KIP-207).
    followers?.isHighWatermarkKnown === false &&
    request.replicaId === -1 &&
    timestamp !== EARLIEST
  ) {
    return refused(wanted, apiVersion < 5 ? 'LEADER_NOT_AVAILABLE' : 'OFFSET_NOT_AVAILABLE')
  }
  if (timestamp === LATEST_TIMESTAMP) return found(bound, -1n, leaderEpoch)
  // If the first segments of the log are lost, report the start that it had with them. A consumer
  // that began after them would never learn of the loss.
  const lostStart = timestamp === EARLIEST ? lostOffsets?.findStart(log) : undefined
  if (lostStart !== undefined) return found(lostStart, -1n, -1)
  const match = yield* withoutBlocking(() => log.offsetForTimestampInSteps(timestamp, codecs))
  // A record that the isolation level hides counts as not found. The offsets at which a log or a
  // tier begins or ends are returned as they are.
  if (match === undefined || (isSearch(wanted) && match.offset >= bound)) return found(-1n, -1n, -1)
  return found(match.offset, match.timestamp, match.leaderEpoch ?? -1)
}

function refused(
  { partitionIndex }: ListOffsetsPartition,
  name: ErrorName,
): ListOffsetsPartitionResponse {
  return { partitionIndex, errorCode: ERROR_CODES[name], timestamp: -1n, offset: -1n }
}
