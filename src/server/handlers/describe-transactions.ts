import { APIS } from '../../protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../error-codes.ts'
import { DESCRIBE_TRANSACTIONS_REQUEST } from '../../protocol/messages/describe-transactions-request.ts'
import {
  DESCRIBE_TRANSACTIONS_RESPONSE,
  type TransactionState,
} from '../../protocol/messages/describe-transactions-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { withoutRepetitions } from '../network/repetitions.ts'
import type { Rights } from '../security/authorizer.ts'
import { mapInSlices } from '../network/slices.ts'
import type { BrokerServices } from './broker-services.ts'

/** Recorded conversations with Kafka name one twice. The answer is long only for a transaction of many partitions. */
const MOST_REPETITIONS = 2

/** Transactions by their ids. Kafka: coordinator/transaction/TransactionCoordinator.scala, handleDescribeTransactions */
export function describeTransactionsHandler({ transactions }: BrokerServices): ApiHandler {
  const describe = (transactionalId: string, rights: Rights): TransactionState => {
    if (!rights.may('describe', 'transactionalId', transactionalId)) {
      return refused(transactionalId, 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
    }
    const found = transactions.describe(transactionalId) ?? 'TRANSACTIONAL_ID_NOT_FOUND'
    if (typeof found === 'string') return refused(transactionalId, found)
    return {
      errorCode: ERROR_CODES.NONE,
      transactionalId,
      transactionState: found.state,
      transactionTimeoutMs: found.timeoutMs,
      transactionStartTimeMs: found.startMs,
      producerId: found.producerId,
      producerEpoch: found.producerEpoch,
      topics: Array.from(found.partitions, ([topic, partitions]) => ({
        topic,
        partitions: [...partitions],
      })).filter(({ topic }) => rights.may('describe', 'topic', topic)),
    }
  }
  return serveApi({
    api: APIS.DescribeTransactions,
    request: DESCRIBE_TRANSACTIONS_REQUEST,
    response: DESCRIBE_TRANSACTIONS_RESPONSE,
    listsAll: true,
    handle: ({ transactionalIds }, { connection, rights }) =>
      mapInSlices(
        connection,
        transactionalIds.filter(withoutRepetitions(MOST_REPETITIONS)),
        (id) => describe(id, rights),
        (transactionStates) => ({ throttleTimeMs: 0, transactionStates }),
      ),
  })
}

function refused(transactionalId: string, error: ErrorName): TransactionState {
  return {
    errorCode: ERROR_CODES[error],
    transactionalId,
    transactionState: '',
    transactionTimeoutMs: 0,
    transactionStartTimeMs: 0n,
    producerId: 0n,
    producerEpoch: 0,
    topics: [],
  }
}
