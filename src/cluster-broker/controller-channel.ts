import type { Credentials } from '../client/credentials.ts'
import type { Exchange } from '../client/exchanges.ts'
import type { Address, NodeConnection } from '../client/node-connection.ts'
import { type OpenConnection, openConnection } from '../client/open-connection.ts'
import { ERROR_CODES } from '../error-codes.ts'
import { BrokerUnreachableError } from '../errors.ts'
import { clearInterval, nextTurn, performance, setInterval, sleep } from '../platform/timers.ts'
import { MalformedMessageError } from '../protocol/malformed-message-error.ts'
import { Semaphore } from '../concurrency/semaphore.ts'

/** Of the answers that have one error for the whole. */
export function isNotController({ errorCode }: { readonly errorCode: number }): boolean {
  return errorCode === ERROR_CODES.NOT_CONTROLLER
}

interface Asking<A> {
  /** Whether the answer is that of a controller that does not lead. */
  readonly isElsewhere: (answer: A) => boolean
  /** With the wait for a turn. After it one attempt is still made, unless the request before has given up. */
  readonly giveUpMs: number
  /** An answer that cannot be read ends it: a client may ask for one that is too long, and the next would be as long. */
  readonly isOfClient?: boolean
  /** Its abort ends the wait for a turn, or for a leader. */
  readonly signal?: AbortSignal
}

/** Between two questions while no controller leads. */
const RETRY_MS = 100
/** Between two looks at who leads, while an answer is due. */
const WATCH_MS = 1000

/**
 * A connection to the controller that leads, for one purpose: one request at a time, in order. A request that finds no leader
 * goes to the next one.
 *
 * Kafka: core/server/NodeToControllerChannelManagerImpl.scala
 */
export class ControllerChannel {
  readonly #leader: () => Address | undefined
  readonly #credentials: Credentials
  readonly #timeoutMs: number | undefined
  readonly #open: OpenConnection
  #connection: { readonly address: Address; readonly node: NodeConnection } | undefined
  #opening: AbortController | undefined
  readonly #turn = new Semaphore()
  #isClosed = false
  /** Why the last request gave up, if it did. */
  #failure: BrokerUnreachableError | undefined

  /**
   * @param leader the controller that leads, as far as it is known
   * @param options.timeoutMs how long one answer may take; 5 seconds by default
   */
  constructor(
    leader: () => Address | undefined,
    credentials: Credentials,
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

  /** Connects to the leader if there is one. */
  async connect(): Promise<void> {
    const address = this.#leader()
    if (address !== undefined) await this.#connectTo(address)
  }

  /** The last version of an api that the controllers serve; undefined if none could be asked yet. */
  lastVersionOf(apiKey: number): number | undefined {
    return this.#connection?.node.lastVersionOf(apiKey)
  }

  /** @throws BrokerUnreachableError when no leader has answered for `giveUpMs`, or the channel is closed; the reason of the signal */
  async send<Q, A>(exchange: Exchange<Q, A>, value: Q, options: Asking<A>): Promise<A> {
    const until = performance.now() + options.giveUpMs
    await this.#turn.acquire(false, options.signal)
    try {
      if (this.#failure !== undefined && performance.now() >= until) {
        // Thousands may wait behind it whose time is over, too.
        await nextTurn()
        throw this.#failure
      }
      this.#failure = undefined
      return await this.#ask(exchange, value, options, until)
    } finally {
      this.#turn.release()
    }
  }

  async #ask<Q, A>(
    exchange: Exchange<Q, A>,
    value: Q,
    { isElsewhere, isOfClient = false, signal }: Asking<A>,
    until: number,
  ): Promise<A> {
    let failure = new BrokerUnreachableError('no controller leads')
    while (!this.#isClosed) {
      const address = this.#leader()
      if (address !== undefined) {
        const unwatch = this.#watch(address)
        try {
          const node = await this.#connectTo(address)
          const answer = await node.send(exchange, value)
          if (!isElsewhere(answer)) return answer
          await this.#disconnect()
        } catch (error) {
          await this.#disconnect()
          if (!(error instanceof BrokerUnreachableError)) throw error
          if (isOfClient && error.cause instanceof MalformedMessageError) throw error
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

  /** Ends the connection if another controller comes to lead: this one may never answer. @returns ends the watch */
  #watch(address: Address): () => void {
    const timer = setInterval(() => {
      if (!isSame(this.#leader() ?? address, address)) void this.#disconnect()
    }, WATCH_MS)
    return () => clearInterval(timer)
  }

  async #connectTo(address: Address): Promise<NodeConnection> {
    const known = this.#connection
    if (known !== undefined && isSame(known.address, address) && !known.node.isClosed)
      return known.node
    await this.#disconnect()
    const { signal } = (this.#opening = new AbortController())
    const node = await this.#open(address, this.#credentials, this.#timeoutMs, signal)
    this.#opening = undefined
    this.#connection = { address, node }
    return node
  }

  async #disconnect(): Promise<void> {
    const known = this.#connection
    this.#connection = undefined
    this.#opening?.abort()
    await known?.node.close()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#disconnect()
  }
}

function isSame(a: Address, b: Address): boolean {
  return a.host === b.host && a.port === b.port
}
