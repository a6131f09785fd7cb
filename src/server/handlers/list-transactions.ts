import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import {
  type ListTransactionsRequest,
  LIST_TRANSACTIONS_REQUEST,
} from '../../kafka/protocol/messages/list-transactions-request.ts'
import {
  type ListTransactionsResponse,
  LIST_TRANSACTIONS_RESPONSE,
} from '../../kafka/protocol/messages/list-transactions-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { STATE_NAMES } from '../transactions/transaction.ts'
import { filterInSteps, mapInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { RequestContext } from '../network/request-context.ts'
import type { BrokerServices } from '../services.ts'

/**
 * Lists transactions, filtered by state, producer id, duration and a pattern for the transactional
 * id.
 *
 * Kafka: coordinator/transaction/TransactionStateManager.scala
 */
export function listTransactionsHandler({ transactions }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.ListTransactions,
    request: LIST_TRANSACTIONS_REQUEST,
    response: LIST_TRANSACTIONS_RESPONSE,
    cost: { listsAll: () => true },
    handle: answer,
  })

  function* answer(
    request: ListTransactionsRequest,
    { rights }: RequestContext,
  ): Steps<ListTransactionsResponse> {
    const { stateFilters } = request
    const listed = yield* transactions.list({
      states: stateFilters,
      producerIds: request.producerIdFilters,
      durationMs: request.durationFilter,
      idPattern: request.transactionalIdPattern,
    })
    if (typeof listed === 'string') {
      return {
        throttleTimeMs: 0,
        errorCode: ERROR_CODES[listed],
        unknownStateFilters: [],
        transactionStates: [],
      }
    }
    const visible = yield* filterInSteps(listed, ({ transactionalId }) =>
      rights.may('describe', 'transactionalId', transactionalId),
    )
    return {
      throttleTimeMs: 0,
      errorCode: ERROR_CODES.NONE,
      unknownStateFilters: stateFilters.filter((name) => !STATE_NAMES.has(name)),
      transactionStates: yield* mapInSteps(visible, ({ transactionalId, producerId, state }) => ({
        transactionalId,
        producerId,
        transactionState: state,
      })),
    }
  }
}
