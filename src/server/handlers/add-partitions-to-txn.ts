import { APIS } from '../../protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../error-codes.ts'
import {
  ADD_PARTITIONS_TO_TXN_REQUEST,
  type AddPartitionsToTxnTopic,
  type AddPartitionsToTxnTransaction,
} from '../../protocol/messages/add-partitions-to-txn-request.ts'
import {
  ADD_PARTITIONS_TO_TXN_RESPONSE,
  type AddPartitionsToTxnTopicResult,
} from '../../protocol/messages/add-partitions-to-txn-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { mapInSlices } from '../network/slices.ts'
import type { RequestContext } from '../network/request-context.ts'
import { isInternalTopic } from '../replicas/partition.ts'
import type { BrokerServices } from './broker-services.ts'
import { fencedError } from './transaction-errors.ts'

/** First version with several transactions, as brokers send it; some clients do too. */
const BATCH_VERSION = 4

/**
 * Adds partitions to transactions, or asks whether they are part of them. If one partition of a transaction does not
 * exist or may not be written to, none is added.
 *
 * Kafka: core/server/KafkaApis.scala, handleAddPartitionsToTxnRequest
 */
export function addPartitionsToTxnHandler({ metadata, transactions }: BrokerServices): ApiHandler {
  const add = (
    transaction: AddPartitionsToTxnTransaction,
    { apiVersion, rights }: RequestContext,
  ): AddPartitionsToTxnTopicResult[] => {
    const { transactionalId, topics } = transaction
    const isClients = apiVersion < BATCH_VERSION
    if (isClients && !rights.may('write', 'transactionalId', transactionalId)) {
      return results(topics, () => 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
    }
    const refusal = (topic: string, partition: number): ErrorName | undefined => {
      const isAllowed =
        !isClients || (!isInternalTopic(topic) && rights.may('write', 'topic', topic))
      if (!isAllowed) return 'TOPIC_AUTHORIZATION_FAILED'
      const { topics: known } = metadata.image
      const isKnown = known.get(topic)?.partitions[partition] !== undefined
      return isKnown ? undefined : 'UNKNOWN_TOPIC_OR_PARTITION'
    }
    const isRefused = topics.some(({ name, partitions }) =>
      partitions.some((partition) => refusal(name, partition) !== undefined),
    )
    if (isRefused) {
      return results(
        topics,
        (topic, partition) => refusal(topic, partition) ?? 'OPERATION_NOT_ATTEMPTED',
      )
    }
    if (transaction.verifyOnly) {
      const answer = transactions.verifyPartitions(transactionalId, transaction)
      if (typeof answer !== 'function') return results(topics, () => answer.error)
      return results(topics, (topic, partition) =>
        answer(topic, partition) ? 'NONE' : 'TRANSACTION_ABORTABLE',
      )
    }
    const error = transactions.addPartitions(transactionalId, {
      producerId: transaction.producerId,
      producerEpoch: transaction.producerEpoch,
      partitions: new Map(topics.map(({ name, partitions }) => [name, new Set(partitions)])),
      clientVersion: apiVersion >= BATCH_VERSION ? 2 : 0,
    })
    return results(topics, () => fencedError(error, apiVersion))
  }

  return serveApi({
    api: APIS.AddPartitionsToTxn,
    request: ADD_PARTITIONS_TO_TXN_REQUEST,
    response: ADD_PARTITIONS_TO_TXN_RESPONSE,
    namesPartitions: true,
    writes: true,
    handle: (request, context) => {
      if (context.apiVersion >= BATCH_VERSION) {
        if (!context.rights.may('clusterAction', 'cluster')) {
          const errorCode = ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED
          return {
            ...{ throttleTimeMs: 0, errorCode },
            ...{ resultsByTransaction: [], resultsByTopicV3AndBelow: [] },
          }
        }
        return mapInSlices(
          context.connection,
          request.transactions,
          (transaction) => ({
            transactionalId: transaction.transactionalId,
            topicResults: add(transaction, context),
          }),
          (resultsByTransaction) => ({
            ...{ throttleTimeMs: 0, errorCode: ERROR_CODES.NONE },
            ...{ resultsByTransaction, resultsByTopicV3AndBelow: [] },
          }),
        )
      }
      const transaction = {
        transactionalId: request.v3AndBelowTransactionalId,
        producerId: request.v3AndBelowProducerId,
        producerEpoch: request.v3AndBelowProducerEpoch,
        verifyOnly: false,
        topics: request.v3AndBelowTopics,
      }
      return {
        throttleTimeMs: 0,
        resultsByTransaction: [],
        resultsByTopicV3AndBelow: add(transaction, context),
      }
    },
  })
}

function results(
  topics: readonly AddPartitionsToTxnTopic[],
  errorOf: (topic: string, partition: number) => ErrorName,
): AddPartitionsToTxnTopicResult[] {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partitionIndex) => ({
      partitionIndex,
      partitionErrorCode: ERROR_CODES[errorOf(name, partitionIndex)],
    })),
  }))
}
