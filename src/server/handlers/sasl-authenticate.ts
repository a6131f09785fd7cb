import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../../kafka/protocol/messages/sasl-authenticate-request.ts'
import {
  SASL_AUTHENTICATE_RESPONSE,
  type SaslAuthenticateResponse,
} from '../../kafka/protocol/messages/sasl-authenticate-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { Authentication } from '../security/authentication.ts'

const ILLEGAL_STATE_RESPONSE: SaslAuthenticateResponse = {
  errorCode: ERROR_CODES.ILLEGAL_SASL_STATE,
  errorMessage: 'SaslAuthenticate request received after successful authentication',
  authBytes: Buffer.alloc(0),
}

/**
 * Handles SaslAuthenticate, which carries one token of the mechanism that the handshake named.
 * @param authentication undefined on a listener without authentication
 */
export function saslAuthenticateHandler(authentication: Authentication | undefined): ApiHandler {
  return serveApi({
    api: APIS.SaslAuthenticate,
    request: SASL_AUTHENTICATE_REQUEST,
    response: SASL_AUTHENTICATE_RESPONSE,
    cost: { maxElements: FEW_ELEMENTS },
    handle: (
      { authBytes },
      context,
    ): SaslAuthenticateResponse | Promise<SaslAuthenticateResponse> =>
      authentication?.authenticate(authBytes, context) ?? ILLEGAL_STATE_RESPONSE,
    endsConnection: ({ errorCode }) => errorCode === ERROR_CODES.SASL_AUTHENTICATION_FAILED,
  })
}
