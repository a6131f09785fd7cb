/**
 * Builds the responses with which a test's interceptor fails a request with a chosen error.
 * server/interceptors/error-responses/index.ts collects those of all APIs.
 */
import { ADD_OFFSETS_TO_TXN_REQUEST } from '../../../kafka/protocol/messages/add-offsets-to-txn-request.ts'
import { ADD_OFFSETS_TO_TXN_RESPONSE } from '../../../kafka/protocol/messages/add-offsets-to-txn-response.ts'
import {
  ADD_PARTITIONS_TO_TXN_REQUEST,
  type AddPartitionsToTxnRequest,
} from '../../../kafka/protocol/messages/add-partitions-to-txn-request.ts'
import {
  ADD_PARTITIONS_TO_TXN_RESPONSE,
  type AddPartitionsToTxnResponse,
} from '../../../kafka/protocol/messages/add-partitions-to-txn-response.ts'
import { DESCRIBE_TRANSACTIONS_REQUEST } from '../../../kafka/protocol/messages/describe-transactions-request.ts'
import { DESCRIBE_TRANSACTIONS_RESPONSE } from '../../../kafka/protocol/messages/describe-transactions-response.ts'
import { END_TXN_REQUEST } from '../../../kafka/protocol/messages/end-txn-request.ts'
import { END_TXN_RESPONSE } from '../../../kafka/protocol/messages/end-txn-response.ts'
import { INIT_PRODUCER_ID_REQUEST } from '../../../kafka/protocol/messages/init-producer-id-request.ts'
import { INIT_PRODUCER_ID_RESPONSE } from '../../../kafka/protocol/messages/init-producer-id-response.ts'
import { LIST_TRANSACTIONS_REQUEST } from '../../../kafka/protocol/messages/list-transactions-request.ts'
import { LIST_TRANSACTIONS_RESPONSE } from '../../../kafka/protocol/messages/list-transactions-response.ts'
import { TXN_OFFSET_COMMIT_REQUEST } from '../../../kafka/protocol/messages/txn-offset-commit-request.ts'
import { TXN_OFFSET_COMMIT_RESPONSE } from '../../../kafka/protocol/messages/txn-offset-commit-response.ts'
import { WRITE_TXN_MARKERS_REQUEST } from '../../../kafka/protocol/messages/write-txn-markers-request.ts'
import { WRITE_TXN_MARKERS_RESPONSE } from '../../../kafka/protocol/messages/write-txn-markers-response.ts'
import { failing, onPartitions } from './failure.ts'

/** The error responses of the APIs of producer ids and transactions. */
export const TRANSACTION_ERRORS = {
  InitProducerId: failing(
    INIT_PRODUCER_ID_REQUEST,
    INIT_PRODUCER_ID_RESPONSE,
    (_, { errorCode }) => ({ errorCode, producerEpoch: -1 }),
  ),
  AddPartitionsToTxn: failing(
    ADD_PARTITIONS_TO_TXN_REQUEST,
    ADD_PARTITIONS_TO_TXN_RESPONSE,
    ({ transactions, v3AndBelowTopics }, { errorCode, is, version }) => {
      const isOfRequest = version >= 4 && is('CLUSTER_AUTHORIZATION_FAILED')
      return {
        throttleTimeMs: 0,
        errorCode: isOfRequest ? errorCode : 0,
        resultsByTransaction: (isOfRequest ? [] : transactions).map(
          ({ transactionalId, topics }) => ({
            transactionalId,
            topicResults: notAdded(topics, errorCode),
          }),
        ),
        resultsByTopicV3AndBelow: notAdded(v3AndBelowTopics, errorCode),
      }
    },
  ),
  AddOffsetsToTxn: failing(
    ADD_OFFSETS_TO_TXN_REQUEST,
    ADD_OFFSETS_TO_TXN_RESPONSE,
    (_, { errorCode }) => ({ throttleTimeMs: 0, errorCode }),
  ),
  TxnOffsetCommit: failing(
    TXN_OFFSET_COMMIT_REQUEST,
    TXN_OFFSET_COMMIT_RESPONSE,
    ({ topics }, { errorCode }) => ({
      throttleTimeMs: 0,
      topics: onPartitions(topics, { errorCode }),
    }),
  ),
  EndTxn: failing(END_TXN_REQUEST, END_TXN_RESPONSE, (_, { errorCode }) => ({
    throttleTimeMs: 0,
    errorCode,
  })),
  WriteTxnMarkers: failing(
    WRITE_TXN_MARKERS_REQUEST,
    WRITE_TXN_MARKERS_RESPONSE,
    ({ markers }, { errorCode }) => ({
      markers: markers.map(({ producerId, topics }) => ({
        producerId,
        topics: topics.map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode })),
        })),
      })),
    }),
  ),
  ListTransactions: failing(
    LIST_TRANSACTIONS_REQUEST,
    LIST_TRANSACTIONS_RESPONSE,
    (_, { errorCode }) => ({
      throttleTimeMs: 0,
      errorCode,
      unknownStateFilters: [],
      transactionStates: [],
    }),
  ),
  DescribeTransactions: failing(
    DESCRIBE_TRANSACTIONS_REQUEST,
    DESCRIBE_TRANSACTIONS_RESPONSE,
    ({ transactionalIds }, { errorCode }) => ({
      throttleTimeMs: 0,
      transactionStates: transactionalIds.map((transactionalId) => ({
        errorCode,
        transactionalId,
        transactionState: '',
        transactionTimeoutMs: 0,
        transactionStartTimeMs: 0n,
        producerId: 0n,
        producerEpoch: 0,
        topics: [],
      })),
    }),
  ),
}

function notAdded(
  topics: AddPartitionsToTxnRequest['v3AndBelowTopics'],
  partitionErrorCode: number,
): AddPartitionsToTxnResponse['resultsByTopicV3AndBelow'] {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partitionIndex) => ({
      partitionIndex,
      partitionErrorCode,
    })),
  }))
}
