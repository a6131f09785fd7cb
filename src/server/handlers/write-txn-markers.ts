import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  type WritableTxnMarker,
  WRITE_TXN_MARKERS_REQUEST,
} from '../../kafka/protocol/messages/write-txn-markers-request.ts'
import {
  type WritableTxnMarkerPartitionResult,
  type WritableTxnMarkerTopicResult,
  WRITE_TXN_MARKERS_RESPONSE,
  type WriteTxnMarkersResponse,
} from '../../kafka/protocol/messages/write-txn-markers-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { type ReplicatedAppend, whenReplicated } from '../replicas/delayed-produce.ts'
import { MARKER_BYTES } from '../transactions/markers.ts'
import type { BrokerServices } from '../services.ts'
import type { RequestContext } from '../network/request-context.ts'

/**
 * How long a request waits for its markers to be replicated. This is the `request.timeout.ms` of
 * the brokers that coordinate transactions.
 */
const REPLICATION_MS = 30_000

/**
 * Appends the requested markers without consulting the transaction coordinator, so the request can
 * also end a transaction that no coordinator knows. The response waits for the followers, because a
 * coordinator forgets the transaction once it has the response.
 *
 * Kafka: core/server/KafkaApis.scala, handleWriteTxnMarkersRequest
 */
export function writeTxnMarkersHandler(services: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.WriteTxnMarkers,
    request: WRITE_TXN_MARKERS_REQUEST,
    response: WRITE_TXN_MARKERS_RESPONSE,
    writes: true,
    cost: { namesPartitions: true },
    handle: ({ markers }, context) => {
      const { rights } = context
      const isAllowed = rights.may('alter', 'cluster') || rights.may('clusterAction', 'cluster')
      return writeAsLeader(services, markers, { isAllowed, context })
    },
  })
}

/** Appends markers to partitions that this broker leads, and waits for their replicas. */
export function* writeAsLeader(
  { transactions, replicas }: Pick<BrokerServices, 'replicas' | 'transactions'>,
  markers: readonly WritableTxnMarker[],
  { isAllowed = true, context }: { isAllowed?: boolean; context?: RequestContext } = {},
): Steps<WriteTxnMarkersResponse> {
  const awaitingReplicas: ReplicatedAppend[] = []
  const pendingResults: { errorCode: number }[] = []
  const write = function* (
    marker: WritableTxnMarker,
    topic: string,
    partitionIndex: number,
  ): Steps<WritableTxnMarkerPartitionResult> {
    if (!isAllowed) {
      return { partitionIndex, errorCode: ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED }
    }
    const { transactionResult, ...ids } = marker
    const outcome = transactionResult ? 'COMMIT' : 'ABORT'
    // Look the partition up before the write, because another broker may lead it by the time the
    // marker is flushed.
    const partition = replicas.partition(topic, partitionIndex)
    const written = transactions.writeMarker(topic, partitionIndex, { ...ids, outcome })
    const error = typeof written === 'string' ? written : yield* awaitInSteps(written)
    const answer = { partitionIndex, errorCode: ERROR_CODES[error] }
    if (error === 'NONE' && typeof partition !== 'string' && partition.followers !== undefined) {
      awaitingReplicas.push({ partition, endOffset: partition.log.logEndOffset })
      pendingResults.push(answer)
    }
    return answer
  }
  const results: WriteTxnMarkersResponse['markers'][number][] = []
  for (const marker of markers) {
    const topics: WritableTxnMarkerTopicResult[] = []
    for (const { name, partitionIndexes } of marker.topics) {
      const partitions: WritableTxnMarkerPartitionResult[] = []
      for (const index of partitionIndexes) {
        yield isAllowed ? replicas.prepareAppend(name, index, MARKER_BYTES) : undefined
        partitions.push(yield* write(marker, name, index))
      }
      topics.push({ name, partitions })
    }
    results.push({ producerId: marker.producerId, topics })
  }
  if (awaitingReplicas.length > 0) {
    context?.schedule.releasePermit()
    const errors = yield* awaitInSteps(
      whenReplicated(replicas, awaitingReplicas, REPLICATION_MS, context?.connection.signal),
    )
    const codeOf = (error: ErrorName = 'UNKNOWN_SERVER_ERROR'): number => ERROR_CODES[error]
    // These objects are already part of `results`, so this updates the response.
    for (const [i, pendingResult] of pendingResults.entries())
      pendingResult.errorCode = codeOf(errors[i])
  }
  return { markers: results }
}
