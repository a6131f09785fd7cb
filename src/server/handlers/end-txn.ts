import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { END_TXN_REQUEST } from '../../kafka/protocol/messages/end-txn-request.ts'
import { END_TXN_RESPONSE } from '../../kafka/protocol/messages/end-txn-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'
import { fencedError } from './transaction-errors.ts'

/** The first version that bumps the producer's epoch, and returns the new one (KIP-890). */
const EPOCH_BUMP_VERSION = 5

/** Commits or aborts a transaction. Kafka: core/server/KafkaApis.scala, handleEndTxnRequest */
export function endTxnHandler({ transactions }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.EndTxn,
    request: END_TXN_REQUEST,
    response: END_TXN_RESPONSE,
    writes: true,
    handle: (request, { apiVersion, rights }) => {
      if (!rights.may('write', 'transactionalId', request.transactionalId)) {
        return {
          throttleTimeMs: 0,
          errorCode: ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        }
      }
      const bumpsEpoch = apiVersion >= EPOCH_BUMP_VERSION
      const answer = transactions.endTransaction(request.transactionalId, {
        producerId: request.producerId,
        producerEpoch: request.producerEpoch,
        outcome: request.committed ? 'COMMIT' : 'ABORT',
        // `clientVersion` is the level of `transaction.version` that the request implies.
        clientVersion: bumpsEpoch ? 2 : 0,
      })
      if ('error' in answer) {
        return { throttleTimeMs: 0, errorCode: ERROR_CODES[fencedError(answer.error, apiVersion)] }
      }
      const { producerId, producerEpoch } = answer
      return {
        throttleTimeMs: 0,
        errorCode: ERROR_CODES.NONE,
        ...(bumpsEpoch && { producerId, producerEpoch }),
      }
    },
  })
}
