import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  ADD_PARTITIONS_TO_TXN_REQUEST,
  type AddPartitionsToTxnTopic,
  type AddPartitionsToTxnTransaction,
} from '../../kafka/protocol/messages/add-partitions-to-txn-request.ts'
import {
  ADD_PARTITIONS_TO_TXN_RESPONSE,
  type AddPartitionsToTxnResponse,
  type AddPartitionsToTxnTopicResult,
} from '../../kafka/protocol/messages/add-partitions-to-txn-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { isInternalTopic } from '../replicas/partition.ts'
import { filterInSteps, mapStepByStep, type Steps } from '../../base/concurrency/steps.ts'
import type { Rights } from '../security/authorizer.ts'
import type { BrokerServices } from '../services.ts'
import { fencedError } from './transaction-errors.ts'

/**
 * The first version of the request that can carry several transactions. Brokers send it, and so do
 * some clients.
 */
const BATCH_VERSION = 4

/**
 * Adds partitions to transactions, or verifies that they are part of them. If one partition of a
 * transaction does not exist or may not be written to, none is added.
 *
 * Kafka: core/server/KafkaApis.scala, handleAddPartitionsToTxnRequest
 */
export function addPartitionsToTxnHandler({ metadata, transactions }: BrokerServices): ApiHandler {
  const add = (
    transaction: AddPartitionsToTxnTransaction,
    apiVersion: number,
    denied?: ReadonlySet<AddPartitionsToTxnTopic>,
  ): AddPartitionsToTxnTopicResult[] => {
    const { transactionalId, topics } = transaction
    const refusal = (topic: AddPartitionsToTxnTopic, partition: number): ErrorName | undefined => {
      if (denied?.has(topic) === true) return 'TOPIC_AUTHORIZATION_FAILED'
      const { topics: known } = metadata.image
      const isKnown = known.get(topic.name)?.partitions[partition] !== undefined
      return isKnown ? undefined : 'UNKNOWN_TOPIC_OR_PARTITION'
    }
    const isRefused = topics.some((topic) =>
      topic.partitions.some((partition) => refusal(topic, partition) !== undefined),
    )
    if (isRefused) {
      return results(
        topics,
        (topic, partition) => refusal(topic, partition) ?? 'OPERATION_NOT_ATTEMPTED',
      )
    }
    if (transaction.verifyOnly) {
      const answer = transactions.verifyPartitions(transactionalId, transaction)
      // The answer is either one error for all partitions, or a test of whether a partition is in
      // the transaction.
      if (typeof answer !== 'function') return results(topics, () => answer.error)
      return results(topics, (topic, partition) =>
        answer(topic.name, partition) ? 'NONE' : 'TRANSACTION_ABORTABLE',
      )
    }
    const error = transactions.addPartitions(transactionalId, {
      producerId: transaction.producerId,
      producerEpoch: transaction.producerEpoch,
      partitions: byName(topics),
      // `clientVersion` is the level of `transaction.version` that the request implies (KIP-890).
      clientVersion: apiVersion >= BATCH_VERSION ? 2 : 0,
    })
    return results(topics, () => fencedError(error, apiVersion))
  }

  function* addForClient(
    transaction: AddPartitionsToTxnTransaction,
    apiVersion: number,
    rights: Rights,
  ): Steps<AddPartitionsToTxnResponse> {
    const { transactionalId, topics } = transaction
    const isDenied = ({ name }: AddPartitionsToTxnTopic): boolean =>
      isInternalTopic(name) || !rights.may('write', 'topic', name)
    const resultsByTopicV3AndBelow = rights.may('write', 'transactionalId', transactionalId)
      ? add(transaction, apiVersion, new Set(yield* filterInSteps(topics, isDenied)))
      : results(topics, () => 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
    return { throttleTimeMs: 0, resultsByTransaction: [], resultsByTopicV3AndBelow }
  }

  return serveApi({
    api: APIS.AddPartitionsToTxn,
    request: ADD_PARTITIONS_TO_TXN_REQUEST,
    response: ADD_PARTITIONS_TO_TXN_RESPONSE,
    writes: true,
    cost: {
      namesPartitions: true,
      takesLong: (request, apiVersion) =>
        apiVersion < BATCH_VERSION && transactions.isLarge(request.v3AndBelowTransactionalId),
    },
    *handle(request, context) {
      if (context.apiVersion >= BATCH_VERSION) {
        if (!context.rights.may('clusterAction', 'cluster')) {
          const errorCode = ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED
          return {
            throttleTimeMs: 0,
            errorCode,
            resultsByTransaction: [],
            resultsByTopicV3AndBelow: [],
          }
        }
        const resultsByTransaction = yield* mapStepByStep(request.transactions, (transaction) => ({
          transactionalId: transaction.transactionalId,
          topicResults: add(transaction, context.apiVersion),
        }))
        return {
          throttleTimeMs: 0,
          errorCode: ERROR_CODES.NONE,
          resultsByTransaction,
          resultsByTopicV3AndBelow: [],
        }
      }
      const transaction = {
        transactionalId: request.v3AndBelowTransactionalId,
        producerId: request.v3AndBelowProducerId,
        producerEpoch: request.v3AndBelowProducerEpoch,
        verifyOnly: false,
        topics: request.v3AndBelowTopics,
      }
      return yield* addForClient(transaction, context.apiVersion, context.rights)
    },
  })
}

/** Groups the partitions by topic name, because a request may name a topic twice. */
function byName(topics: readonly AddPartitionsToTxnTopic[]): Map<string, Set<number>> {
  const all = new Map<string, Set<number>>()
  for (const { name, partitions } of topics) {
    const own = all.get(name) ?? new Set<number>()
    for (const partition of partitions) all.set(name, own.add(partition))
  }
  return all
}

function results(
  topics: readonly AddPartitionsToTxnTopic[],
  errorOf: (topic: AddPartitionsToTxnTopic, partition: number) => ErrorName,
): AddPartitionsToTxnTopicResult[] {
  return topics.map((topic) => ({
    name: topic.name,
    resultsByPartition: topic.partitions.map((partitionIndex) => ({
      partitionIndex,
      partitionErrorCode: ERROR_CODES[errorOf(topic, partitionIndex)],
    })),
  }))
}
