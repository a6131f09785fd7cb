import { APIS } from '../../kafka/protocol/api-keys.ts'
import { MalformedMessageError } from '../../kafka/protocol/malformed-message-error.ts'
import { readRequestStart, writeResponse } from '../../kafka/protocol/frame.ts'
import { API_VERSIONS_RESPONSE } from '../../kafka/protocol/messages/api-versions-response.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import type { ApiHandler } from './api-handler.ts'
import type { RequestOutcome, Connection } from './connection.ts'
import type { Endpoint } from './listener.ts'
import type { ClientSession, RequestContext } from './request-context.ts'
import { truncateLongName } from '../long-names.ts'
import { ALL_RIGHTS, type Authorizer } from '../security/authorizer.ts'

/**
 * A check before the handlers, which rejects the requests of clients that have not authenticated.
 */
export interface RequestGate {
  /**
   * Answers a raw SASL token, which old clients send without a request header. Returns undefined if
   * the frame is an ordinary request.
   */
  token(
    frame: Buffer,
    connection: Connection,
    session: ClientSession,
  ): Promise<RequestOutcome> | undefined
  /** Lets a request pass, or returns a promise that rejects and so closes the connection. */
  admit(context: RequestContext): 'pass' | Promise<never>
}

/** Receives the requests of some APIs in place of their handlers, for tests. */
export interface RequestInterceptor {
  concerns(apiKey: number): boolean
  handle(
    request: {
      readonly frame: Buffer
      readonly context: RequestContext
      readonly correlationId: number
    },
    handler: ApiHandler,
  ): Promise<RequestOutcome>
}

/**
 * Reads a request's header, builds its context and passes it to the handler of its API. As in
 * Kafka, a malformed frame or an unsupported API or version closes the connection without a
 * response. Only ApiVersions answers a version that it does not know.
 *
 * Kafka: core/network/SocketServer.scala (Processor.processCompletedReceives),
 * core/server/KafkaApis.scala
 */
export class RequestDispatcher {
  readonly #handlers: ReadonlyMap<number, ApiHandler>
  readonly #gate: RequestGate | undefined
  readonly #interceptors: RequestInterceptor | undefined
  readonly #authorizer: Authorizer | undefined
  readonly #sessions = new WeakMap<Connection, ClientSession>()
  readonly #requests = new Map<string, number>()

  constructor(
    handlers: Iterable<ApiHandler>,
    options: {
      readonly gate?: RequestGate | undefined
      readonly interceptors?: RequestInterceptor | undefined
      /** The authorizer. If it is absent, every client may do everything. */
      readonly authorizer?: Authorizer | undefined
    } = {},
  ) {
    this.#handlers = new Map(Array.from(handlers, (handler) => [handler.api.key, handler]))
    this.#gate = options.gate
    this.#interceptors = options.interceptors
    this.#authorizer = options.authorizer
  }

  /** The number of requests since the start, by the name of their API. */
  get requests(): ReadonlyMap<string, number> {
    return this.#requests
  }

  dispatch(
    frame: Buffer,
    connection: Connection,
    advertised: Endpoint,
  ): RequestOutcome | Promise<RequestOutcome> {
    const session = this.sessionOf(connection)
    const token = this.#gate?.token(frame, connection, session)
    if (token !== undefined) return token
    const { api, header, reader } = readRequestStart(frame)
    const { requestApiVersion: apiVersion, correlationId, clientId } = header
    this.#requests.set(api.name, (this.#requests.get(api.name) ?? 0) + 1)
    const handler = this.#handlers.get(api.key)
    const isServed =
      handler !== undefined && apiVersion >= api.versions[0] && apiVersion <= handler.versions[1]
    if (!isServed) {
      if (api === APIS.ApiVersions && handler !== undefined) {
        return unknownVersion(handler, correlationId)
      }
      throw new MalformedMessageError(`${api.name} ${apiVersion} is not served`)
    }
    const context: RequestContext = {
      api,
      apiVersion,
      requestBytes: frame.length,
      clientId: typeof clientId === 'string' ? truncateLongName(clientId) : null,
      connection,
      schedule: connection.schedule,
      session,
      rights:
        this.#authorizer?.rightsOf(session.principal, connection.socket.remoteAddress) ??
        ALL_RIGHTS,
      advertised,
    }
    reader.limitElements(
      handler.maxElements,
      handler.namesPartitions ? 'kafkats.max.request.partitions' : undefined,
    )
    const admitted = this.#gate?.admit(context) ?? 'pass'
    if (admitted !== 'pass') return admitted
    if (this.#interceptors?.concerns(api.key) === true) {
      return this.#interceptors.handle({ frame, context, correlationId }, handler)
    }
    // Recycle the frame unless the decoded request may still refer to it. Frames would otherwise
    // pile up until the next garbage collection, and new memory is slow to fill.
    connection.onRelease(() => {
      if (handler.keepsNoBytes === true || !reader.hasLentBytes) connection.reuseFrame()
    })
    return handler.handle(reader, context, correlationId)
  }

  sessionOf(connection: Connection): ClientSession {
    let session = this.#sessions.get(connection)
    if (session === undefined) {
      session = { principal: 'ANONYMOUS' }
      this.#sessions.set(connection, session)
    }
    return session
  }
}

/**
 * Tells a client that is newer than the broker which versions of ApiVersions it can use. The client
 * then asks again on the same connection.
 */
function unknownVersion({ api, versions }: ApiHandler, correlationId: number): RequestOutcome {
  const { chunks } = writeResponse(
    API_VERSIONS_RESPONSE,
    { apiVersion: 0, correlationId },
    {
      errorCode: ERROR_CODES.UNSUPPORTED_VERSION,
      apiKeys: [{ apiKey: api.key, minVersion: versions[0], maxVersion: versions[1] }],
      throttleTimeMs: 0,
    },
  )
  return { parts: chunks.filter((chunk) => Buffer.isBuffer(chunk)) }
}
