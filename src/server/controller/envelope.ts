import assert from 'node:assert/strict'
import { SocketAddress } from 'node:net'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { RESOURCE_TYPES } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { FRAME_SIZE_BYTES, readRequestStart } from '../../kafka/protocol/frame.ts'
import { ALTER_CONFIGS_REQUEST } from '../../kafka/protocol/messages/alter-configs-request.ts'
import { readDefaultPrincipalData } from '../../kafka/protocol/messages/default-principal-data.ts'
import { ENVELOPE_REQUEST } from '../../kafka/protocol/messages/envelope-request.ts'
import { ENVELOPE_RESPONSE } from '../../kafka/protocol/messages/envelope-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../../kafka/protocol/messages/incremental-alter-configs-request.ts'
import { ProtocolReader } from '../../kafka/protocol/reader.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import type { RequestOutcome } from '../network/connection.ts'
import { ALL_RIGHTS, type Authorizer } from '../security/authorizer.ts'
import { CONTROLLER_ID } from './controller-log.ts'

/**
 * Unwraps the admin requests that brokers forward, and handles them with the ACLs of the client that sent them.
 *
 * Kafka: core/server/EnvelopeUtils.scala
 * @param handlersFor the admin handlers that can alter the configs of one node
 */
export function envelopeHandler(
  handlersFor: (nodeId: number) => readonly ApiHandler[],
  authorizer: Authorizer | undefined,
  beforeResponse?: () => Promise<void> | undefined,
): ApiHandler {
  return serveApi({
    api: APIS.Envelope,
    request: ENVELOPE_REQUEST,
    response: ENVELOPE_RESPONSE,
    handle: async ({ requestData, requestPrincipal, clientHostAddress }, context) => {
      const { api, header, reader } = readRequestStart(requestData)
      const handler = handlersFor(configuredNodeOf(requestData)).find((each) => each.api === api)
      if (handler === undefined || requestPrincipal === null) {
        return { errorCode: ERROR_CODES.INVALID_REQUEST, responseData: null }
      }
      const rights = authorizer?.rightsOf(userOf(requestPrincipal), addressOf(clientHostAddress))
      const inner = { api, apiVersion: header.requestApiVersion, rights: rights ?? ALL_RIGHTS }
      const answer = await handler.handle(reader, { ...context, ...inner }, header.correlationId)
      await beforeResponse?.()
      // A string, such as `'close'`, means that the handler has no response to send.
      return typeof answer === 'string'
        ? { errorCode: ERROR_CODES.INVALID_REQUEST, responseData: null }
        : { errorCode: ERROR_CODES.NONE, responseData: bytesOf(answer) }
    },
  })
}

/**
 * Returns the broker whose own configs a request alters, or the controller's id if there is none. A
 * broker forwards only changes of its own configs, so there is at most one.
 */
function configuredNodeOf(requestData: Buffer): number {
  const { api, header, reader } = readRequestStart(requestData)
  const message = [ALTER_CONFIGS_REQUEST, INCREMENTAL_ALTER_CONFIGS_REQUEST].find(
    ({ apiKey }) => apiKey === api.key,
  )
  const broker = message
    ?.read(reader, header.requestApiVersion)
    .resources.find(
      (each) => each.resourceType === RESOURCE_TYPES.broker && each.resourceName !== '',
    )
  return broker === undefined ? CONTROLLER_ID : Number(broker.resourceName)
}

/**
 * Decodes the user name of a principal, which is an int16 version and then a `DefaultPrincipalData`
 * message.
 */
function userOf(principal: Buffer): string {
  const reader = new ProtocolReader(principal)
  return readDefaultPrincipalData(reader, reader.int16()).name
}

/** Formats the 4 bytes of an IPv4 address or the 16 bytes of an IPv6 address. */
function addressOf(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.')
  const address = bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:')
  return new SocketAddress({ address, family: 'ipv6' }).address
}

/** Returns the bytes of a response without its size prefix. */
function bytesOf({ parts, tail }: Exclude<RequestOutcome, string>): Buffer {
  const all = [...parts, ...[...(tail?.pieces ?? [])].flat()].map((part) => {
    assert(ArrayBuffer.isView(part), 'an admin response has no slices of log files')
    return part
  })
  return Buffer.concat(all).subarray(FRAME_SIZE_BYTES)
}
