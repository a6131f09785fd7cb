/**
 * Forwards the admin requests that only the controllers can serve, in Envelope requests. A lane,
 * which some limits here refer to, is the scheduler's queue for one kind of work
 * (base/concurrency/scheduler.ts). The broker pauses a lane while its budget for responses is used
 * up.
 */
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { addressBytes } from '../network/address-bytes.ts'
import { performance } from '../../base/platform/timers.ts'
import { type Api, APIS } from '../../kafka/protocol/api-keys.ts'
import { requestHeaderVersion } from '../../kafka/protocol/frame.ts'
import { writeDefaultPrincipalData } from '../../kafka/protocol/messages/default-principal-data.ts'
import type { EnvelopeRequest } from '../../kafka/protocol/messages/envelope-request.ts'
import { writeRequestHeader } from '../../kafka/protocol/messages/request-header.ts'
import { ProtocolWriter } from '../../kafka/protocol/writer.ts'
import { refusal } from '../../kafka/client/refusal.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import { KafkatsError } from '../../base/errors.ts'
import { type Forward, forwardedAlterationHandlers } from '../handlers/forwarded-alter-configs.ts'
import type { ApiHandler } from '../network/api-handler.ts'
import type { RequestOutcome } from '../network/connection.ts'
import type { RequestContext } from '../network/request-context.ts'
import type { ListenerSpec } from '../pending-listener.ts'
import type { Lane } from '../../base/concurrency/scheduler.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'
import { type ControllerChannel, isNotController } from './controller-channel.ts'
import { ENVELOPE } from './exchanges.ts'

/** The APIs that are forwarded without being decoded. */
const FORWARDED: readonly Api[] = [
  APIS.CreateTopics,
  APIS.DeleteTopics,
  APIS.CreatePartitions,
  APIS.CreateAcls,
  APIS.DeleteAcls,
  APIS.ElectLeaders,
  APIS.AlterPartitionReassignments,
  APIS.ListPartitionReassignments,
  APIS.AlterClientQuotas,
  APIS.AlterUserScramCredentials,
  APIS.UpdateFeatures,
  APIS.UnregisterBroker,
  APIS.DescribeQuorum,
]
/** How long the controllers may take for one request of a client. */
export const FORWARDING_MS = 60_000
/** The size limit of a forwarded request, which is copied several times on its way. */
const MAX_FORWARDED_BYTES = 8 * 1024 * 1024
/** The limit for all requests that wait for the controllers. They use the request memory that producers need too. */
const MAX_WAITING_BYTES = 4 * MAX_FORWARDED_BYTES
/**
 * The most requests of one lane that may queue at the channel. Each of them adds a response to
 * memory, even if that lane has been paused meanwhile.
 */
const QUEUED_PER_LANE = 4
const PRINCIPAL_TYPE = 'User'
const PRINCIPAL_VERSION = 0

/**
 * Handlers that forward requests to the active controller and return its responses.
 *
 * Kafka: core/server/ForwardingManager.scala, common/requests/EnvelopeRequest.java
 */
export function forwardingHandlers(
  channel: ControllerChannel,
  image: () => MetadataImage,
  listeners: readonly ListenerSpec[],
): ApiHandler[] {
  // Clients are not offered a version that the controllers would reject.
  const lastVersion = (api: Api): number =>
    Math.min(api.advertised[1], channel.lastVersionOf(api.key) ?? api.advertised[1])
  let waitingBytes = 0
  const forward: Forward = (context, frame) => sendToControllers(channel, context, frame)
  const handlers = [
    ...FORWARDED.map((api) => passThroughHandler(api, withinBudget(channel))),
    ...forwardedAlterationHandlers(image, listeners, forward),
  ]
  return handlers.map((handler) => ({
    ...handler,
    versions: [handler.api.advertised[0], lastVersion(handler.api)],
    handle: async (reader, context, ...rest): Promise<RequestOutcome> => {
      const { api, requestBytes } = context
      if (requestBytes > MAX_FORWARDED_BYTES) {
        throw new KafkatsError(
          'KAFKATS_INVALID_REQUEST',
          `${api.name} has ${requestBytes} bytes, but at most ${MAX_FORWARDED_BYTES} are forwarded to the controllers`,
          { hint: 'send several smaller requests' },
        )
      }
      if (waitingBytes + requestBytes > MAX_WAITING_BYTES) {
        throw new KafkatsError(
          'KAFKATS_INVALID_REQUEST',
          `no room for ${api.name}: requests of ${waitingBytes} bytes wait for the controllers`,
        )
      }
      waitingBytes += requestBytes
      try {
        return await handler.handle(reader, context, ...rest)
      } finally {
        waitingBytes -= requestBytes
      }
    },
  }))
}

/** Forwards a request and its response byte for byte. */
function passThroughHandler(api: Api, forward: Forward): ApiHandler {
  return {
    api,
    writes: false,
    maxElements: 0,
    namesPartitions: false,
    keepsNoBytes: true,
    versions: api.advertised,
    read: () => undefined,
    handle: async (reader, context, correlationId): Promise<RequestOutcome> => {
      const frame = frameOf(context, correlationId, reader.bytes(reader.remaining))
      const answer = await forward(context, frame)
      if (answer === undefined) return 'close'
      const size = zeroedBuffer(4)
      size.writeInt32BE(answer.length)
      return { parts: [size, answer] }
    },
  }
}

/**
 * Returns a function that forwards requests whose responses may be much larger than they are, and
 * delays them while their lane is paused. A decoded request must not wait like this, because it may
 * have paused the lane itself.
 */
function withinBudget(channel: ControllerChannel): Forward {
  const slotsByLane = new Map<Lane, Semaphore>()
  return async (context, frame) => {
    const { connection, requestBytes } = context
    const { signal } = connection
    const { lane } = context.schedule
    const until = performance.now() + FORWARDING_MS
    const lock = slotsByLane.get(lane) ?? new Semaphore(QUEUED_PER_LANE)
    slotsByLane.set(lane, lock)
    connection.releaseFrame(requestBytes)
    await lock.acquire(false, signal)
    try {
      if (lane.isPaused) await new Promise<void>((goOn) => lane.admit(goOn, signal))
      return await sendToControllers(channel, context, frame, until - performance.now())
    } finally {
      lock.release()
    }
  }
}

async function sendToControllers(
  channel: ControllerChannel,
  context: RequestContext,
  frame: Buffer,
  giveUpMs = FORWARDING_MS,
): ReturnType<Forward> {
  const { connection, requestBytes } = context
  // The connection may have closed while the request was being checked.
  if (connection.isClosed) return undefined
  // From here on, a client that disconnects frees its connection and its request memory at once.
  connection.releaseFrame(requestBytes)
  const { errorCode, responseData } = await channel.send(ENVELOPE, envelopeOf(context, frame), {
    isFromInactiveController: isNotController,
    isForwarded: true,
    giveUpMs,
    signal: connection.signal,
  })
  // Closing the connection makes the client request ApiVersions again, as Kafka does in this case.
  if (errorCode === ERROR_CODES.UNSUPPORTED_VERSION) return undefined
  if (errorCode !== ERROR_CODES.NONE || !Buffer.isBuffer(responseData)) {
    throw refusal(errorName(errorCode), 'the controllers take no requests from this broker')
  }
  return responseData
}

/**
 * Wraps a client's request together with its principal and address.
 * @param requestData the frame without its size
 */
export function envelopeOf(
  { session, connection }: RequestContext,
  requestData: Buffer,
): EnvelopeRequest {
  return {
    requestData,
    requestPrincipal: principalOf(session.principal),
    clientHostAddress: addressBytes(connection.socket.remoteAddress ?? ''),
  }
}

/** Rebuilds the request as the client sent it, without its size prefix. */
function frameOf(
  { api, apiVersion, clientId }: RequestContext,
  correlationId: number,
  body: Buffer,
): Buffer {
  const writer = new ProtocolWriter()
  const header = { requestApiKey: api.key, requestApiVersion: apiVersion, correlationId, clientId }
  writeRequestHeader(writer, header, requestHeaderVersion(api, apiVersion))
  return Buffer.concat([writer.view(), body])
}

/** Encodes a user as Kafka's DefaultKafkaPrincipalBuilder does: an int16 version, and then the message. */
function principalOf(name: string): Buffer {
  const writer = new ProtocolWriter().int16(PRINCIPAL_VERSION)
  const principal = { type: PRINCIPAL_TYPE, name, tokenAuthenticated: false }
  writeDefaultPrincipalData(writer, principal, PRINCIPAL_VERSION)
  return writer.view()
}
