import type { InterNodeCredentials } from '../../kafka/client/credentials.ts'
import type { Exchange } from '../../kafka/client/exchanges.ts'
import type { Address, NodeConnection } from '../../kafka/client/node-connection.ts'
import { type OpenConnection, openConnection } from '../../kafka/client/open-connection.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { BrokerUnreachableError } from '../../base/errors.ts'
import {
  clearInterval,
  nextTurn,
  performance,
  setInterval,
  sleep,
} from '../../base/platform/timers.ts'
import { MalformedMessageError } from '../../kafka/protocol/malformed-message-error.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'

/**
 * Whether a response with a top-level error code comes from a controller that is not the active
 * one.
 */
export function isNotController({ errorCode }: { readonly errorCode: number }): boolean {
  return errorCode === ERROR_CODES.NOT_CONTROLLER
}

interface SendOptions<A> {
  /** Whether a response says that its controller is not the active one. */
  readonly isFromInactiveController: (response: A) => boolean
  /**
   * The time limit, including the wait behind earlier requests. A request whose time ran out while it waited still
   * gets one attempt, unless the one before it gave up.
   */
  readonly giveUpMs: number
  /**
   * Whether the request is forwarded for a client. An unreadable response then fails it at once:
   * the response may be too long, and a retry would get the same.
   */
  readonly isForwarded?: boolean
  /** Aborts the wait behind earlier requests, and the wait for an active controller. */
  readonly signal?: AbortSignal
}

/** The pause between two attempts while no controller is active. */
const RETRY_MS = 100
/** How often a request in flight checks whether another controller has become active. */
const WATCH_MS = 1000

/**
 * A connection to the active controller for one purpose. It sends one request at a time, in order, and retries a
 * request until it reaches the active controller.
 *
 * Kafka: core/server/NodeToControllerChannelManagerImpl.scala
 */
export class ControllerChannel {
  readonly #leader: () => Address | undefined
  readonly #credentials: InterNodeCredentials
  readonly #timeoutMs: number | undefined
  readonly #open: OpenConnection
  #connection: { readonly address: Address; readonly node: NodeConnection } | undefined
  #opening: AbortController | undefined
  readonly #turn = new Semaphore()
  #isClosed = false
  /** Why the last request gave up; undefined if it did not. */
  #failure: BrokerUnreachableError | undefined

  /**
   * @param leader returns the active controller, as far as it is known
   * @param options.timeoutMs how long one response may take; 5 seconds by default
   */
  constructor(
    leader: () => Address | undefined,
    credentials: InterNodeCredentials,
    options: {
      readonly timeoutMs?: number | undefined
      readonly open?: OpenConnection | undefined
    } = {},
  ) {
    this.#leader = leader
    this.#credentials = credentials
    this.#timeoutMs = options.timeoutMs
    this.#open = options.open ?? openConnection
  }

  /** Connects to the active controller if there is one. */
  async connect(): Promise<void> {
    const address = this.#leader()
    if (address !== undefined) await this.#connectTo(address)
  }

  /** The newest version of an API that the controller supports; undefined before the first connection. */
  lastVersionOf(apiKey: number): number | undefined {
    return this.#connection?.node.lastVersionOf(apiKey)
  }

  /**
   * Sends a request to the active controller, after the requests that were queued before it.
   * @throws BrokerUnreachableError if no active controller responds within `giveUpMs`, or the
   * channel is closed; the signal's reason if it aborts
   */
  async send<Q, A>(exchange: Exchange<Q, A>, value: Q, options: SendOptions<A>): Promise<A> {
    const until = performance.now() + options.giveUpMs
    await this.#turn.acquire(false, options.signal)
    try {
      if (this.#failure !== undefined && performance.now() >= until) {
        // Thousands of expired requests may be queued behind this one, so each fails in its own
        // iteration of the event loop.
        await nextTurn()
        throw this.#failure
      }
      this.#failure = undefined
      return await this.#sendUntil(exchange, value, options, until)
    } finally {
      this.#turn.release()
    }
  }

  async #sendUntil<Q, A>(
    exchange: Exchange<Q, A>,
    value: Q,
    { isFromInactiveController, isForwarded = false, signal }: SendOptions<A>,
    until: number,
  ): Promise<A> {
    let failure = new BrokerUnreachableError('no controller leads')
    while (!this.#isClosed) {
      const address = this.#leader()
      if (address !== undefined) {
        const unwatch = this.#watch(address)
        try {
          const node = await this.#connectTo(address)
          const response = await node.send(exchange, value)
          if (!isFromInactiveController(response)) return response
          await this.#disconnect()
        } catch (error) {
          await this.#disconnect()
          if (!(error instanceof BrokerUnreachableError)) throw error
          if (isForwarded && error.cause instanceof MalformedMessageError) throw error
          failure = error
        } finally {
          unwatch()
        }
      }
      if (performance.now() >= until) throw (this.#failure = failure)
      await sleep(RETRY_MS)
      signal?.throwIfAborted()
    }
    throw new BrokerUnreachableError('the broker is stopping')
  }

  /**
   * Closes the connection if another controller becomes active, because the old one may never respond.
   * @returns a function that stops watching
   */
  #watch(address: Address): () => void {
    const timer = setInterval(() => {
      if (!isSame(this.#leader() ?? address, address)) void this.#disconnect()
    }, WATCH_MS)
    return () => clearInterval(timer)
  }

  async #connectTo(address: Address): Promise<NodeConnection> {
    const connection = this.#connection
    if (
      connection !== undefined &&
      isSame(connection.address, address) &&
      !connection.node.isClosed
    )
      return connection.node
    await this.#disconnect()
    const { signal } = (this.#opening = new AbortController())
    const node = await this.#open(address, this.#credentials, this.#timeoutMs, signal)
    this.#opening = undefined
    this.#connection = { address, node }
    return node
  }

  async #disconnect(): Promise<void> {
    const connection = this.#connection
    this.#connection = undefined
    this.#opening?.abort()
    await connection?.node.close()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#disconnect()
  }
}

function isSame(a: Address, b: Address): boolean {
  return a.host === b.host && a.port === b.port
}
