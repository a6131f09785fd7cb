import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { CREATE_DELEGATION_TOKEN_REQUEST } from '../../kafka/protocol/messages/create-delegation-token-request.ts'
import { CREATE_DELEGATION_TOKEN_RESPONSE } from '../../kafka/protocol/messages/create-delegation-token-response.ts'
import { DESCRIBE_DELEGATION_TOKEN_REQUEST } from '../../kafka/protocol/messages/describe-delegation-token-request.ts'
import { DESCRIBE_DELEGATION_TOKEN_RESPONSE } from '../../kafka/protocol/messages/describe-delegation-token-response.ts'
import { EXPIRE_DELEGATION_TOKEN_REQUEST } from '../../kafka/protocol/messages/expire-delegation-token-request.ts'
import { EXPIRE_DELEGATION_TOKEN_RESPONSE } from '../../kafka/protocol/messages/expire-delegation-token-response.ts'
import { RENEW_DELEGATION_TOKEN_REQUEST } from '../../kafka/protocol/messages/renew-delegation-token-request.ts'
import { RENEW_DELEGATION_TOKEN_RESPONSE } from '../../kafka/protocol/messages/renew-delegation-token-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'

/**
 * The handlers of the delegation token APIs, which this broker does not implement. They answer as
 * Kafka does without `delegation.token.secret.key`: the request is not allowed on a listener
 * without SASL, and tokens are disabled on one with SASL.
 *
 * Kafka: core/server/KafkaApis.scala; controller/DelegationTokenControlManager.java
 */

const USER_TYPE = 'User'
/** Kafka: DelegationTokenManager.ERROR_TIMESTAMP */
const NO_TIME = -1n
const NO_BYTES = Buffer.alloc(0)
/** First version of CreateDelegationToken that names the requester beside the owner. */
const REQUESTER_VERSION = 3

const refusalOf = (hasSasl: boolean): number =>
  hasSasl
    ? ERROR_CODES.DELEGATION_TOKEN_AUTH_DISABLED
    : ERROR_CODES.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED

/** @param hasSasl whether the clients of the listener authenticate by SASL */
export function createDelegationTokenHandler(hasSasl: boolean): ApiHandler {
  return serveApi({
    api: APIS.CreateDelegationToken,
    request: CREATE_DELEGATION_TOKEN_REQUEST,
    response: CREATE_DELEGATION_TOKEN_RESPONSE,
    writes: true,
    handle: (request, { apiVersion, session }) => {
      const { ownerPrincipalName: name, ownerPrincipalType: type, renewers } = request
      const requester = { principalType: USER_TYPE, principalName: session.principal }
      const owner =
        name === null || name === ''
          ? requester
          : { principalType: type ?? '', principalName: name }
      const hasWrongRenewer = renewers.some(({ principalType }) => principalType !== USER_TYPE)
      const namesRequester = apiVersion >= REQUESTER_VERSION
      const time = hasSasl && !hasWrongRenewer ? 0n : NO_TIME
      return {
        errorCode:
          hasSasl && hasWrongRenewer ? ERROR_CODES.INVALID_PRINCIPAL_TYPE : refusalOf(hasSasl),
        ...owner,
        tokenRequesterPrincipalType: namesRequester ? requester.principalType : '',
        tokenRequesterPrincipalName: namesRequester ? requester.principalName : '',
        issueTimestampMs: time,
        expiryTimestampMs: time,
        maxTimestampMs: time,
        tokenId: '',
        hmac: NO_BYTES,
        throttleTimeMs: 0,
      }
    },
  })
}

export function renewDelegationTokenHandler(hasSasl: boolean): ApiHandler {
  return serveApi({
    api: APIS.RenewDelegationToken,
    request: RENEW_DELEGATION_TOKEN_REQUEST,
    response: RENEW_DELEGATION_TOKEN_RESPONSE,
    writes: true,
    handle: () => ({
      errorCode: refusalOf(hasSasl),
      expiryTimestampMs: hasSasl ? 0n : NO_TIME,
      throttleTimeMs: 0,
    }),
  })
}

export function expireDelegationTokenHandler(hasSasl: boolean): ApiHandler {
  return serveApi({
    api: APIS.ExpireDelegationToken,
    request: EXPIRE_DELEGATION_TOKEN_REQUEST,
    response: EXPIRE_DELEGATION_TOKEN_RESPONSE,
    writes: true,
    handle: () => ({
      errorCode: refusalOf(hasSasl),
      expiryTimestampMs: hasSasl ? 0n : NO_TIME,
      throttleTimeMs: 0,
    }),
  })
}

export function describeDelegationTokenHandler(hasSasl: boolean): ApiHandler {
  return serveApi({
    api: APIS.DescribeDelegationToken,
    request: DESCRIBE_DELEGATION_TOKEN_REQUEST,
    response: DESCRIBE_DELEGATION_TOKEN_RESPONSE,
    handle: () => ({ errorCode: refusalOf(hasSasl), tokens: [], throttleTimeMs: 0 }),
  })
}
