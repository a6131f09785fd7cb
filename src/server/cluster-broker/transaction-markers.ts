/**
 * Delivers the commit and abort markers of a transaction coordinator to the leaders of the
 * transaction's partitions.
 */
import { RequestBatcher } from '../../kafka/client/request-batcher.ts'
import { errorName, type ErrorName } from '../../base/error-codes.ts'
import type { WritableTxnMarker } from '../../kafka/protocol/messages/write-txn-markers-request.ts'
import type {
  WritableTxnMarkerResult,
  WriteTxnMarkersResponse,
} from '../../kafka/protocol/messages/write-txn-markers-response.ts'
import { coordinatorPartition } from '../../kafka/internal-topics/coordinator-partition.ts'
import type { BrokerServices } from '../services.ts'
import { writeAsLeader } from '../handlers/write-txn-markers.ts'
import { inLaterTurn, runSteps } from '../../base/concurrency/run-steps.ts'
import { partitionKey } from '../replicas/partition.ts'
import { eachInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { TRANSACTIONS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { type MarkerPartitions, type WriteMarkers } from '../transactions/markers.ts'
import { areReplicated } from './coordinator-responses.ts'
import { WRITE_MARKERS } from './exchanges.ts'
import type { BrokerConnections } from './broker-connections.ts'
import { type ClusterImage, partitionStatesOf } from './observed-metadata.ts'
import { LANES } from '../scheduling/lanes.ts'

/**
 * The most partitions in one request. A broker closes the connection above `kafkats.max.request.partitions`, which
 * also counts markers and topics.
 */
const PARTITIONS_AT_ONCE = 2000
/**
 * The most markers for local partitions that may wait for replicas, at about 1 KB each. Beyond it, large
 * transactions try again later.
 */
const MAX_WAITING = 100_000
/** A marker for at most this many local partitions is exempt from `MAX_WAITING`. */
const FEW_PARTITIONS = 8

/** The partitions of a transaction that one broker leads, with their indexes in the transaction's list. */
interface LeaderShare {
  readonly places: MarkerPartitions[number][]
  readonly indexes: number[]
}
/** The error of each partition, by `partitionKey`. */
type Errors = ReadonlyMap<string, ErrorName>
/** The errors of a response, by producer id. */
type ErrorsByProducer = ReadonlyMap<bigint, Errors>

export interface MarkersToLeaders {
  readonly write: WriteMarkers
  /**
   * Fails the markers that are queued for a broker that has stopped leading their partitions, so
   * that they are sent to the new leader. A marker in flight is waited for: it has no leader epoch,
   * and could end the producer's next transaction if that broker leads again.
   */
  readonly metadataChanged: () => Steps<void>
}

/**
 * Sends the markers of a transaction to the leaders of its partitions, including this broker. It first waits until
 * the record that prepares the transaction is replicated, because the next coordinator could otherwise decide
 * differently.
 *
 * Kafka: coordinator/transaction/TransactionMarkerChannelManager.scala
 */
export function markersToLeaders(options: {
  readonly now: () => ClusterImage
  readonly connections: BrokerConnections
  readonly nodeId: number
  readonly own: () => Pick<BrokerServices, 'replicas' | 'transactions'>
}): MarkersToLeaders {
  const { now, connections, nodeId, own } = options
  const batcher = new RequestBatcher({
    lane: LANES.markers,
    send: async (leader, markers: readonly WritableTxnMarker[]) =>
      byProducer(await connections.send(leader, WRITE_MARKERS, { markers })),
    keyOf: ({ producerId }) => producerId,
    sizeOf: ({ topics }) => topics.length,
    maxSize: PARTITIONS_AT_ONCE,
  })
  const isMisdirected = (leader: number, { topics }: WritableTxnMarker): boolean =>
    topics.some(({ name, partitionIndexes }) =>
      partitionIndexes.some((index) => partitionStatesOf(now(), name)[index]?.leader !== leader),
    )
  let waitingCount = 0
  const send = async (
    leader: number,
    marker: WritableTxnMarker,
  ): Promise<ErrorsByProducer | undefined> => {
    // Without a response, the partitions fail with LEADER_NOT_AVAILABLE, and the coordinator
    // retries them.
    if (isMisdirected(leader, marker)) return undefined
    if (leader !== nodeId) return batcher.send(leader, marker)
    const { length } = marker.topics
    if (length > FEW_PARTITIONS && waitingCount + length > MAX_WAITING) return undefined
    waitingCount += length
    try {
      // A local marker is written directly. In a request it would also wait for the replicas of other
      // transactions.
      const steps = writeAsLeader(own(), [marker])
      return byProducer(await inLaterTurn(LANES.markers, () => runSteps(LANES.markers, steps)))
    } finally {
      waitingCount -= length
    }
  }
  const sendInChunks = async (
    leader: number,
    { places, indexes }: LeaderShare,
    marker: Marker,
    errors: ErrorName[],
  ): Promise<void> => {
    // The chunks are sent one after the other, because a response lists each producer only once.
    for (let from = 0; from < places.length; from += PARTITIONS_AT_ONCE) {
      // Chunks for an unreachable leader fail at once, so the loop has to yield.
      if (from > 0) await inLaterTurn(LANES.markers, () => undefined)
      const chunk = places.slice(from, from + PARTITIONS_AT_ONCE)
      const topics = chunk.map(({ topic, partition }) => {
        return { name: topic, partitionIndexes: [partition] }
      })
      const response = await send(leader, { ...marker, topics })
      for (const [i, { topic, partition }] of chunk.entries()) {
        const error =
          response?.get(marker.producerId)?.get(partitionKey(topic, partition)) ??
          'LEADER_NOT_AVAILABLE'
        // The topic is still in the metadata, so the replica has moved or its disk has failed.
        const isMoved = error === 'UNKNOWN_TOPIC_OR_PARTITION'
        errors[indexes[from + i] as number] = isMoved ? 'NOT_LEADER_OR_FOLLOWER' : error
      }
    }
  }

  const write: WriteMarkers = async ({ transactionalId, clientVersion }, places, marker) => {
    const { replicas } = own()
    const count = partitionStatesOf(now(), TRANSACTIONS_TOPIC).length
    const index = coordinatorPartition(transactionalId, Math.max(1, count))
    const partition = replicas.partition(TRANSACTIONS_TOPIC, index)
    // A string is the name of an error: this broker no longer leads the coordinator's partition.
    if (typeof partition === 'string' || !(await areReplicated(replicas, [partition]))) {
      return places.map(() => 'COORDINATOR_NOT_AVAILABLE')
    }
    const byLeader = new Map<number, LeaderShare>()
    const errors: ErrorName[] = []
    const assignToLeader = (place: MarkerPartitions[number]): void => {
      const leader = partitionStatesOf(now(), place.topic)[place.partition]?.leader
      // A topic that is not in the metadata has been deleted.
      errors.push(leader === undefined ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'LEADER_NOT_AVAILABLE')
      if (leader === undefined) return
      const led = byLeader.get(leader) ?? { places: [], indexes: [] }
      byLeader.set(leader, led)
      led.places.push(place)
      led.indexes.push(errors.length - 1)
    }
    await runSteps(LANES.markers, eachInSteps(places, assignToLeader))
    const { outcome, ...markerFields } = marker
    const sent = { ...markerFields, transactionResult: outcome === 'COMMIT' }
    await Promise.all(
      Array.from(byLeader, ([leader, led]) =>
        sendInChunks(leader, led, { ...sent, transactionVersion: clientVersion }, errors),
      ),
    )
    return errors
  }
  return { write, metadataChanged: () => batcher.withdraw(isMisdirected) }
}

type Marker = Omit<WritableTxnMarker, 'topics'>

function byProducer({ markers }: WriteTxnMarkersResponse): ErrorsByProducer {
  return new Map(markers.map((each) => [each.producerId, errorsOf(each)]))
}

function errorsOf({ topics }: WritableTxnMarkerResult): Errors {
  return new Map(
    topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, errorCode }) => [
        partitionKey(name, partitionIndex),
        errorName(errorCode),
      ]),
    ),
  )
}
