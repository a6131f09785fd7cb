import { KafkatsError } from '../../base/errors.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  INIT_PRODUCER_ID_REQUEST,
  type InitProducerIdRequest,
} from '../../kafka/protocol/messages/init-producer-id-request.ts'
import {
  INIT_PRODUCER_ID_RESPONSE,
  type InitProducerIdResponse,
} from '../../kafka/protocol/messages/init-producer-id-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { Rights } from '../security/authorizer.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { BrokerServices } from '../services.ts'

/** The first version that reports PRODUCER_FENCED. Earlier versions get INVALID_PRODUCER_EPOCH. */
const FENCED_VERSION = 4

/**
 * Assigns a producer id and epoch. A producer that is only idempotent gets a new id, and the
 * transaction coordinator decides for one with a transactional id.
 *
 * Kafka: core/server/KafkaApis.scala, handleInitProducerIdRequest
 */
export function initProducerIdHandler(services: BrokerServices): ApiHandler {
  const { producerIds, transactions, readOnly } = services
  return serveApi({
    api: APIS.InitProducerId,
    request: INIT_PRODUCER_ID_REQUEST,
    response: INIT_PRODUCER_ID_RESPONSE,
    cost: { maxElements: FEW_ELEMENTS },
    handle: (request, { apiVersion, rights }) => {
      const { transactionalId } = request
      if (readOnly) {
        return transactionalId === null || transactionalId === ''
          ? refused('CLUSTER_AUTHORIZATION_FAILED')
          : refused('TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
      }
      if (transactionalId !== null && !rights.may('write', 'transactionalId', transactionalId)) {
        return refused('TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
      }
      return assignProducerId(request, apiVersion, rights)
    },
  })

  function* assignProducerId(
    request: InitProducerIdRequest,
    apiVersion: number,
    rights: Rights,
  ): Steps<InitProducerIdResponse> {
    const { transactionalId, producerId, producerEpoch } = request
    const mayProduce =
      transactionalId !== null ||
      rights.may('idempotentWrite', 'cluster') ||
      (yield* rights.mayToAny('write', 'topic'))
    // `mayToAny` returns undefined if it could not reach a decision, and the client then retries.
    if (mayProduce === undefined) return refused('COORDINATOR_LOAD_IN_PROGRESS')
    if (!mayProduce) return refused('CLUSTER_AUTHORIZATION_FAILED')
    // The producer id and the epoch must be given together, or not at all.
    if ((producerId === -1n) !== (producerEpoch === -1)) return refused('INVALID_REQUEST')
    try {
      yield* producerIds.reserve?.() ?? []
      if (transactionalId === null) {
        return { errorCode: ERROR_CODES.NONE, producerId: producerIds.next(), producerEpoch: 0 }
      }
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
      // Kafka gives this error when it cannot reserve a block of ids, and clients retry. A request
      // with a transactional id continues, because a known one needs no new producer id.
      if (transactionalId === null) return refused('COORDINATOR_LOAD_IN_PROGRESS')
    }
    const answer = transactions.initProducerId({
      transactionalId,
      timeoutMs: request.transactionTimeoutMs,
      expected: producerId === -1n ? undefined : { producerId, producerEpoch },
    })
    if (!('error' in answer)) {
      const { producerId, producerEpoch } = answer
      return { errorCode: ERROR_CODES.NONE, producerId, producerEpoch }
    }
    return refused(
      answer.error === 'PRODUCER_FENCED' && apiVersion < FENCED_VERSION
        ? 'INVALID_PRODUCER_EPOCH'
        : answer.error,
    )
  }
}

function refused(error: ErrorName): InitProducerIdResponse {
  return { errorCode: ERROR_CODES[error], producerId: -1n, producerEpoch: -1 }
}
