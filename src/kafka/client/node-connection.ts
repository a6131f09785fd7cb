import { SerialQueue } from '../../base/concurrency/serial-queue.ts'
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import { nextTurn, performance } from '../../base/platform/timers.ts'
import { readResponse, readResponseInSteps, writeRequestChunks } from '../protocol/frame.ts'
import { MalformedMessageError } from '../protocol/malformed-message-error.ts'
import { formatHostPort, type HostPort } from '../../base/text/host-port.ts'
import { withAcceptedCertificate } from './certificate-choice.ts'
import { socketAddressOf } from '../../base/text/connect-to.ts'
import type { ClientCredentials } from './credentials.ts'
import {
  API_VERSIONS,
  API_VERSIONS_QUERY,
  commonVersion,
  type Exchange,
  type ServedVersions,
} from './exchanges.ts'
import { FrameSocket } from './frame-socket.ts'
import { HostNames } from './host-names.ts'
import { logIn } from './login.ts'
import { refusal } from './refusal.ts'
import { unreachable } from './unreachable.ts'

/** Where a node listens. */
export type Address = HostPort

/**
 * Returns a promise to await if other work should get a turn of the event loop, and otherwise
 * undefined.
 */
export type Pause = () => Promise<void> | undefined

/**
 * Runs after the login on each new socket, before any other request, and may send requests of its own. If it throws, the
 * connection is closed.
 */
export type NodeCheck = (
  send: <Q, A>(exchange: Exchange<Q, A>, value: Q) => Promise<A>,
) => Promise<void>

const CLIENT_ID = 'kafkats'
/**
 * The default timeout of a response. Controllers answer within half a second, but a part of a
 * snapshot may take longer.
 */
const TIMEOUT_MS = 5000
const MAX_CONNECT_MS = 10_000
/**
 * The number of queued requests that are rejected in one turn of the event loop after the
 * connection has failed.
 */
const FAILURES_PER_TURN = 100
/** The size limit for a response during a login. Kafka's have about 200 bytes. */
const MAX_LOGIN_RESPONSE_BYTES = 2048
/** The part of its lifetime after which a login is renewed, as in Kafka's clients. */
const RENEW_AFTER = 0.85
/** In a response to ApiVersions the error code follows the correlation id. */
const ERROR_CODE_POSITION = 4
const HOST_NAMES = new HostNames()

/** One connection to one node, a broker or a controller. {@link Cluster} finds the brokers of a cluster and has one for each. */
export class NodeConnection {
  readonly address: string
  /** How many requests may be on their way at once. */
  maxInFlight = 1
  /**
   * A callback for each response that reports a throttle time, for which a quota delays the next
   * requests.
   */
  onThrottle: ((ms: number) => void) | undefined
  readonly #at: Address
  readonly #credentials: ClientCredentials
  readonly #timeoutMs: number
  readonly #check: NodeCheck | undefined
  readonly #queue = new SerialQueue()
  /**
   * One promise for each request in flight, which resolves when the request has a response or has
   * failed.
   */
  readonly #inFlight = new Set<Promise<void>>()
  #socket: FrameSocket
  #isClosedByCaller = false
  #versions: ServedVersions = new Map()
  #correlationId = 0
  #renewAtMs = Infinity
  #failedRequestCount = 0

  private constructor(
    at: Address,
    credentials: ClientCredentials,
    timeoutMs: number,
    check: NodeCheck | undefined,
  ) {
    this.address = formatHostPort(at)
    this.#at = at
    this.#socket = new FrameSocket(at, credentials, connectMsOf(timeoutMs))
    this.#credentials = credentials
    this.#timeoutMs = timeoutMs
    this.#check = check
  }

  /**
   * Connects, learns which versions of requests the node serves, and logs in.
   * @param timeoutMs how long a response may take; 5 seconds by default
   * @param signal its abort closes the connection, also while it is being opened
   * @throws BrokerUnreachableError, BrokerRefusedError for a login that was rejected
   */
  static open(
    at: Address,
    credentials: ClientCredentials,
    timeoutMs = TIMEOUT_MS,
    signal?: AbortSignal,
    check?: NodeCheck,
  ): Promise<NodeConnection> {
    return withAcceptedCertificate(credentials, (chosen) =>
      NodeConnection.#open(at, chosen, timeoutMs, signal, check),
    )
  }

  static async #open(
    at: Address,
    credentials: ClientCredentials,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    check: NodeCheck | undefined,
  ): Promise<NodeConnection> {
    let node: NodeConnection | undefined
    try {
      const { host } = socketAddressOf(credentials.connectTo, at)
      await HOST_NAMES.check(host, connectMsOf(timeoutMs), signal)
      signal?.throwIfAborted()
      node = new NodeConnection(at, credentials, timeoutMs, check)
      signal?.addEventListener('abort', () => void node?.close())
      await node.#begin()
      return node
    } catch (error) {
      void node?.close()
      throw unreachable(at, error, credentials)
    }
  }

  async #begin(): Promise<void> {
    await this.#socket.connected
    this.#versions = await this.#servedVersions()
    await this.#logIn()
    await this.#check?.((exchange, value) => {
      const version = commonVersion(this.#versions, exchange, this.address)
      return this.#exchange(exchange, version, value, undefined)
    })
  }

  /** Whether either side has closed the connection. Kafka closes one that was idle for ten minutes. */
  get isClosed(): boolean {
    return this.#socket.isClosed
  }

  /** The last version of an api that the node serves; undefined if it does not. */
  lastVersionOf(apiKey: number): number | undefined {
    return this.#versions.get(apiKey)?.max
  }

  /**
   * Sends a request, and returns its response. The caller must check the error codes inside the
   * response. If the exchange itself fails, the connection is closed, and the queued requests fail
   * too.
   * @param pause called before each part of the response is decoded
   * @throws BrokerUnreachableError, BrokerRefusedError if the node is too old for the request or
   * rejects a renewed login
   */
  async send<Q, A>(exchange: Exchange<Q, A>, value: Q, pause?: Pause): Promise<A> {
    const version = commonVersion(this.#versions, exchange, this.address)
    try {
      // The promise of the response is wrapped in an object, so that the queue moves on once the
      // request is sent.
      const { response } = await this.#queue.enqueue(async () => {
        await this.#makeRoom()
        return { response: this.#track(this.#exchange(exchange, version, value, pause)) }
      })
      return await response
    } catch (error) {
      this.#socket.close()
      throw unreachable(this.#at, error, this.#credentials)
    }
  }

  close(): Promise<void> {
    this.#isClosedByCaller = true
    this.#socket.close()
    return Promise.resolve()
  }

  /**
   * Waits until another request may be sent, and renews the login if that is due. Kafka closes a
   * connection whose session has expired, or that sends another request during a login.
   */
  async #makeRoom(): Promise<void> {
    while (this.#inFlight.size >= this.maxInFlight) await Promise.race(this.#inFlight)
    if (this.#socket.throttledMs > 0) await this.#socket.unthrottled()
    if (this.isClosed) {
      if (++this.#failedRequestCount % FAILURES_PER_TURN === 0) await nextTurn()
    } else if (performance.now() >= this.#renewAtMs) {
      await Promise.all(this.#inFlight)
      await this.#renewLogin()
    }
  }

  /**
   * Reauthenticates, and reconnects if an IAM login is refused. New credentials of AWS can have
   * another session name, and so another principal, which a broker accepts only on a new
   * connection. No request is in flight, so the queued requests can use the new socket.
   */
  async #renewLogin(): Promise<void> {
    try {
      await this.#logIn()
    } catch (error) {
      const isIam = 'sign' in (this.#credentials.sasl ?? {})
      if (!isIam || !(error instanceof BrokerRefusedError) || this.#isClosedByCaller) throw error
      this.#socket.close()
      this.#socket = new FrameSocket(this.#at, this.#credentials, connectMsOf(this.#timeoutMs))
      await this.#begin()
    }
  }

  #track<A>(response: Promise<A>): Promise<A> {
    const leave = (): void => void this.#inFlight.delete(settled)
    const settled = response.then(leave, leave)
    this.#inFlight.add(settled)
    return response
  }

  async #exchange<Q, A>(
    exchange: Exchange<Q, A>,
    version: number,
    value: Q,
    pause: Pause | undefined,
  ): Promise<A> {
    const frame = await this.#frameFor(exchange, version, value)
    if (pause === undefined)
      return this.#obeyingQuota(readResponse(exchange.response, frame, version).value)
    const steps = readResponseInSteps(exchange.response, frame, version)
    for (;;) {
      await pause()
      const step = steps.next()
      if (step.done === true) return this.#obeyingQuota(step.value)
    }
  }

  /**
   * Applies the throttle time of a response to the connection. Kafka: clients/NetworkClient.java,
   * maybeThrottle
   */
  #obeyingQuota<A>(response: A): A {
    const { throttleTimeMs = 0 } = response as { readonly throttleTimeMs?: number }
    if (throttleTimeMs > 0) {
      this.#socket.throttle(throttleTimeMs)
      this.onThrottle?.(throttleTimeMs)
    }
    return response
  }

  /** Sends a request, and returns the bytes of its response. */
  async #frameFor<Q, A>(
    { request }: Exchange<Q, A>,
    apiVersion: number,
    value: Q,
    maxBytes?: number,
  ): Promise<Buffer> {
    const correlationId = (this.#correlationId = (this.#correlationId + 1) | 0)
    const chunks = writeRequestChunks(
      request,
      { apiVersion, correlationId, clientId: this.#credentials.clientId ?? CLIENT_ID },
      value,
    )
    const frame = await this.#socket.exchange(chunks, this.#timeoutMs, maxBytes)
    if (frame.readInt32BE() === correlationId) return frame
    throw new MalformedMessageError(
      `it is for request ${frame.readInt32BE()}, not ${correlationId}`,
    )
  }

  /**
   * Asks the node which API versions it serves. A Kafka before 2.4 rejects our version of
   * ApiVersions, so the request is then repeated in version 0, which every broker knows.
   */
  async #servedVersions(version: number = API_VERSIONS.lastVersion): Promise<ServedVersions> {
    const frame = await this.#frameFor(API_VERSIONS, version, API_VERSIONS_QUERY)
    const isTooNew =
      frame.length >= ERROR_CODE_POSITION + 2 &&
      frame.readInt16BE(ERROR_CODE_POSITION) === ERROR_CODES.UNSUPPORTED_VERSION
    if (isTooNew && version > 0) return this.#servedVersions(0)
    const { errorCode, apiKeys } = readResponse(API_VERSIONS.response, frame, version).value
    if (errorCode !== ERROR_CODES.NONE) {
      const problem = isTooNew ? 'is too old' : 'does not say which requests it serves'
      throw refusal(errorName(errorCode), `${this.address} ${problem}`)
    }
    return new Map(
      apiKeys.map(({ apiKey, minVersion: min, maxVersion: max }) => [apiKey, { min, max }]),
    )
  }

  async #logIn(): Promise<void> {
    const { sasl } = this.#credentials
    if (sasl === undefined) return
    const startMs = performance.now()
    const send = async <Q, A>(exchange: Exchange<Q, A>, value: Q): Promise<A> => {
      const version = commonVersion(this.#versions, exchange, this.address)
      const frame = await this.#frameFor(exchange, version, value, MAX_LOGIN_RESPONSE_BYTES)
      return readResponse(exchange.response, frame, version).value
    }
    const { closed } = this.#socket
    const channel = { address: this.address, host: this.#at.host, closed, send }
    const lifetimeMs = await logIn(channel, sasl)
    this.#renewAtMs = lifetimeMs > 0 ? startMs + RENEW_AFTER * lifetimeMs : Infinity
  }
}

function connectMsOf(timeoutMs: number): number {
  return Math.min(Math.max(timeoutMs, TIMEOUT_MS), MAX_CONNECT_MS)
}
