import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../kafka/protocol/messages/sasl-handshake-request.ts'
import {
  SASL_HANDSHAKE_RESPONSE,
  type SaslHandshakeResponse,
} from '../../kafka/protocol/messages/sasl-handshake-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { Authentication } from '../security/authentication.ts'

/**
 * Handles SaslHandshake, in which a client names the mechanism that it wants to use.
 * @param authentication undefined on a listener without authentication
 */
export function saslHandshakeHandler(authentication: Authentication | undefined): ApiHandler {
  const mechanisms = authentication?.mechanisms ?? []
  return serveApi({
    api: APIS.SaslHandshake,
    request: SASL_HANDSHAKE_REQUEST,
    response: SASL_HANDSHAKE_RESPONSE,
    cost: { maxElements: FEW_ELEMENTS },
    handle: ({ mechanism }, context): SaslHandshakeResponse | Promise<SaslHandshakeResponse> => {
      const code = authentication?.handshake(mechanism, context) ?? ERROR_CODES.ILLEGAL_SASL_STATE
      return typeof code === 'number'
        ? { errorCode: code, mechanisms }
        : code.then((errorCode) => ({ errorCode, mechanisms }))
    },
    endsConnection: ({ errorCode }) => errorCode === ERROR_CODES.UNSUPPORTED_SASL_MECHANISM,
  })
}
