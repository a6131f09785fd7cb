/**
 * Lets a partition leader ask the transaction coordinator, before it appends a transactional batch,
 * whether the partition belongs to the producer's transaction, or have it added (KIP-890).
 */
import { RequestBatcher } from '../../kafka/client/request-batcher.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../../base/error-codes.ts'
import type { AddPartitionsToTxnTransaction } from '../../kafka/protocol/messages/add-partitions-to-txn-request.ts'
import type { AddPartitionsToTxnResult } from '../../kafka/protocol/messages/add-partitions-to-txn-response.ts'
import type { BrokerServices } from '../services.ts'
import { inLaterTurn } from '../../base/concurrency/run-steps.ts'
import { partitionKey } from '../replicas/partition.ts'
import { TRANSACTIONS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import {
  partitionNumbersByTopic,
  type CoordinatorQuery,
  askOwnCoordinator,
} from '../transactions/verification.ts'
import { areReplicated } from './coordinator-responses.ts'
import { ADD_PARTITIONS } from './exchanges.ts'
import type { BrokerConnections } from './broker-connections.ts'
import { type ClusterImage, coordinatorOf } from './observed-metadata.ts'
import { LANES } from '../scheduling/lanes.ts'

/**
 * The limit for the total size of the produce requests that wait for one coordinator. They use the
 * request memory that other producers need too.
 */
const MAX_WAITING_BYTES = 32 * 1024 * 1024
/**
 * The most partitions in one request. A broker closes the connection above `kafkats.max.request.partitions`, which
 * also counts transactions and topics.
 */
const PARTITIONS_AT_ONCE = 2000
/**
 * This many bytes of a transactional id count as one partition, because a broker accepts only 32 strings above
 * 8,000 bytes in a request.
 */
const ID_BYTES_PER_PARTITION = 100

/**
 * Returns a function that verifies a transaction with its coordinator, or fails it if too many
 * bytes are waiting for that coordinator. This broker's own coordinator is called directly, so that
 * a verification waits only for the replicas of its own partition.
 */
export function clusterCoordinator(
  now: () => ClusterImage,
  connections: BrokerConnections,
  { replicas, transactions }: Pick<BrokerServices, 'replicas' | 'transactions'>,
): CoordinatorQuery {
  const own = askOwnCoordinator(transactions)
  const remote = remoteCoordinator(connections)
  const waitingBytes = new Map<number, number>()
  return async (producer, partitions, adds) => {
    const { transactionalId, keptBytes = 0 } = producer
    const coordinator = coordinatorOf(now(), TRANSACTIONS_TOPIC, transactionalId)
    const before = waitingBytes.get(coordinator) ?? 0
    if (before > 0 && before + keptBytes > MAX_WAITING_BYTES) return unavailable(partitions)
    waitingBytes.set(coordinator, before + keptBytes)
    try {
      const index = transactions.partitionFor(transactionalId) ?? -1
      const led = replicas.partition(TRANSACTIONS_TOPIC, index)
      // A string is the name of an error: this broker does not lead the coordinator's partition.
      if (typeof led === 'string') return await remote(coordinator, producer, partitions, adds)
      // Nothing may yield between these two calls: the wait must be for the leader epoch in which the coordinator
      // has decided.
      const errors = own(producer, partitions, adds)
      const isReplicated = await areReplicated(replicas, [led])
      return await inLaterTurn(LANES.verification, () =>
        isReplicated ? errors : unavailable(partitions),
      )
    } finally {
      waitingBytes.set(coordinator, (waitingBytes.get(coordinator) ?? 0) - keptBytes)
    }
  }
}

/**
 * Verifies transactions with another broker, many in one request.
 *
 * Kafka: core/server/AddPartitionsToTxnManager.java
 */
function remoteCoordinator(
  connections: BrokerConnections,
): (brokerId: number, ...question: Parameters<CoordinatorQuery>) => Promise<ErrorName[]> {
  const batcher = new RequestBatcher({
    lane: LANES.verification,
    send: async (brokerId, transactions: readonly AddPartitionsToTxnTransaction[]) => {
      const response = await connections.send(brokerId, ADD_PARTITIONS, {
        transactions,
        v3AndBelowTransactionalId: '',
        v3AndBelowProducerId: 0n,
        v3AndBelowProducerEpoch: 0,
        v3AndBelowTopics: [],
      })
      const { errorCode = ERROR_CODES.NONE, resultsByTransaction } = response
      if (errorCode !== ERROR_CODES.NONE) return errorName(errorCode)
      return new Map(resultsByTransaction.map((each) => [each.transactionalId, each]))
    },
    keyOf: ({ transactionalId }) => transactionalId,
    sizeOf: ({ transactionalId, topics }) =>
      Math.floor(Buffer.byteLength(transactionalId) / ID_BYTES_PER_PARTITION) +
      topics.reduce((count, { partitions }) => count + partitions.length, 0),
    maxSize: PARTITIONS_AT_ONCE,
  })
  return async (brokerId, { transactionalId, producerId, producerEpoch }, partitions, adds) => {
    const transaction = { transactionalId, producerId, producerEpoch, verifyOnly: !adds }
    const errors: ErrorName[] = []
    for (let from = 0; from < partitions.length; from += PARTITIONS_AT_ONCE) {
      const chunk = partitions.slice(from, from + PARTITIONS_AT_ONCE)
      const topics = Array.from(partitionNumbersByTopic(chunk), ([name, own]) => ({
        name,
        partitions: [...own],
      }))
      const response = await batcher.send(brokerId, { ...transaction, topics })
      // Undefined means that no response came, and a string is the name of an error for the whole
      // request.
      if (response === undefined) return unavailable(partitions)
      if (typeof response === 'string') return partitions.map(() => response)
      const byPartition = errorsOf(response.get(transactionalId))
      for (const { key } of chunk) errors.push(byPartition.get(key) ?? 'UNKNOWN_SERVER_ERROR')
    }
    return errors
  }
}

/** Returns the error of each partition, by `partitionKey`. */
function errorsOf(result: AddPartitionsToTxnResult | undefined): ReadonlyMap<string, ErrorName> {
  const errors = new Map<string, ErrorName>()
  for (const { name, resultsByPartition } of result?.topicResults ?? []) {
    for (const { partitionIndex, partitionErrorCode } of resultsByPartition) {
      errors.set(partitionKey(name, partitionIndex), errorName(partitionErrorCode))
    }
  }
  return errors
}

/**
 * Returns COORDINATOR_NOT_AVAILABLE for each partition. Producers retry after this error, and by
 * then another broker may be the coordinator.
 */
function unavailable(partitions: readonly unknown[]): ErrorName[] {
  return partitions.map(() => 'COORDINATOR_NOT_AVAILABLE')
}
