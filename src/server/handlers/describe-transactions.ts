import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { DESCRIBE_TRANSACTIONS_REQUEST } from '../../kafka/protocol/messages/describe-transactions-request.ts'
import {
  DESCRIBE_TRANSACTIONS_RESPONSE,
  type DescribeTransactionsResponse,
  type TransactionState,
} from '../../kafka/protocol/messages/describe-transactions-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { withoutRepetitions } from '../network/repetitions.ts'
import type { Rights } from '../security/authorizer.ts'
import { filterInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { BrokerServices } from '../services.ts'

/**
 * How many times an id that a request repeats is answered. The recorded exchanges with Kafka that
 * the tests replay name an id twice. An answer is long only for a transaction with many partitions.
 */
const MAX_REPETITIONS = 2
/** The number of ids above which a request is scheduled as an expensive one. */
const FEW_IDS = 10

/**
 * Describes transactions by their transactional ids.
 *
 * Kafka: coordinator/transaction/TransactionCoordinator.scala, handleDescribeTransactions
 */
export function describeTransactionsHandler({ transactions }: BrokerServices): ApiHandler {
  function* describe(transactionalId: string, rights: Rights): Steps<TransactionState> {
    if (!rights.may('describe', 'transactionalId', transactionalId)) {
      return refused(transactionalId, 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
    }
    const found = transactions.describe(transactionalId) ?? 'TRANSACTIONAL_ID_NOT_FOUND'
    if (typeof found === 'string') return refused(transactionalId, found)
    const visible = yield* filterInSteps(found.partitions, ([topic]) =>
      rights.may('describe', 'topic', topic),
    )
    return {
      errorCode: ERROR_CODES.NONE,
      transactionalId,
      transactionState: found.state,
      transactionTimeoutMs: found.timeoutMs,
      transactionStartTimeMs: found.startMs,
      producerId: found.producerId,
      producerEpoch: found.producerEpoch,
      topics: visible.map(([topic, partitions]) => ({ topic, partitions: [...partitions] })),
    }
  }
  function* describeAll(
    ids: readonly string[],
    rights: Rights,
  ): Steps<DescribeTransactionsResponse> {
    const transactionStates: TransactionState[] = []
    for (const id of ids.filter(withoutRepetitions(MAX_REPETITIONS))) {
      if (transactionStates.length > 0) yield
      transactionStates.push(yield* describe(id, rights))
    }
    return { throttleTimeMs: 0, transactionStates }
  }
  return serveApi({
    api: APIS.DescribeTransactions,
    request: DESCRIBE_TRANSACTIONS_REQUEST,
    response: DESCRIBE_TRANSACTIONS_RESPONSE,
    cost: {
      listsAll: ({ transactionalIds: ids }) =>
        ids.length > FEW_IDS || ids.some((id) => transactions.isLarge(id)),
    },
    handle: ({ transactionalIds }, { rights }) => describeAll(transactionalIds, rights),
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
