import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { ADD_OFFSETS_TO_TXN_REQUEST } from '../../kafka/protocol/messages/add-offsets-to-txn-request.ts'
import {
  ADD_OFFSETS_TO_TXN_RESPONSE,
  type AddOffsetsToTxnResponse,
} from '../../kafka/protocol/messages/add-offsets-to-txn-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'
import { fencedError } from './transaction-errors.ts'

/**
 * Adds the group's partition of `__consumer_offsets` to a transaction. The group itself need not exist.
 *
 * Kafka: core/server/KafkaApis.scala, handleAddOffsetsToTxnRequest
 */
export function addOffsetsToTxnHandler(services: BrokerServices): ApiHandler {
  const { groups, topics, transactions } = services
  return serveApi({
    api: APIS.AddOffsetsToTxn,
    request: ADD_OFFSETS_TO_TXN_REQUEST,
    response: ADD_OFFSETS_TO_TXN_RESPONSE,
    writes: true,
    cost: { takesLong: ({ transactionalId }) => transactions.isLarge(transactionalId) },
    *handle(request, { apiVersion, rights }) {
      const { transactionalId, producerId, producerEpoch, groupId } = request
      const responseWith = (error: ErrorName): AddOffsetsToTxnResponse => {
        return { throttleTimeMs: 0, errorCode: ERROR_CODES[error] }
      }
      if (!rights.may('write', 'transactionalId', transactionalId)) {
        return responseWith('TRANSACTIONAL_ID_AUTHORIZATION_FAILED')
      }
      if (!rights.may('read', 'group', groupId)) return responseWith('GROUP_AUTHORIZATION_FAILED')
      const failure = yield* topics.tryEnsureInternal(OFFSETS_TOPIC)
      if (failure !== undefined) return responseWith('COORDINATOR_NOT_AVAILABLE')
      const error = transactions.addPartitions(transactionalId, {
        producerId,
        producerEpoch,
        partitions: new Map([[OFFSETS_TOPIC, new Set([groups.partitionFor(groupId)])]]),
        // A client that sends this request does not use transaction version 2 (KIP-890).
        clientVersion: 0,
      })
      return responseWith(fencedError(error, apiVersion))
    },
  })
}
