import { type OpenConnection, openConnection } from '../../kafka/client/open-connection.ts'
import type { Brokers } from '../../kafka/client/cluster.ts'
import type { InterNodeCredentials } from '../../kafka/client/credentials.ts'
import type { Exchange } from '../../kafka/client/exchanges.ts'
import type { NodeConnection, Pause } from '../../kafka/client/node-connection.ts'
import { refusal } from '../../kafka/client/refusal.ts'
import type { ClusterImage } from './observed-metadata.ts'
import { endpointOf } from './nodes.ts'

/** The default of `replica.socket.timeout.ms`. */
const TIMEOUT_MS = 30_000

interface OpenedConnection {
  /** The broker's address, as `host:port`. */
  readonly at: string
  /** The epoch of the other broker when the connection was opened; undefined if it was fenced. */
  readonly epoch: bigint | undefined
  readonly node: Promise<NodeConnection>
  /** The connection to which `node` has resolved. Undefined while it is being opened. */
  opened?: NodeConnection
  readonly closing: AbortController
}

/** One connection to each other broker, opened on first use at the address in the metadata. */
export class BrokerConnections implements Brokers {
  readonly bootstrap = 'the cluster'
  /** Returns the current metadata of the cluster. */
  readonly #now: () => ClusterImage
  readonly #listenerName: string
  readonly #credentials: InterNodeCredentials
  readonly #timeoutMs: number
  readonly #open: OpenConnection
  readonly #pause: Pause | undefined
  readonly #connections = new Map<number, OpenedConnection>()
  #isClosed = false

  /** @param options.pause called before a response is decoded, so that a fetcher can yield to other work */
  constructor(
    now: () => ClusterImage,
    listenerName: string,
    credentials: InterNodeCredentials,
    options: {
      readonly timeoutMs?: number
      readonly pause?: Pause
      readonly open?: OpenConnection | undefined
    } = {},
  ) {
    this.#now = now
    this.#listenerName = listenerName
    this.#timeoutMs = options.timeoutMs ?? TIMEOUT_MS
    this.#open = options.open ?? openConnection
    this.#pause = options.pause
    this.#credentials = credentials
  }

  async send<Q, A>(brokerId: number, exchange: Exchange<Q, A>, value: Q): Promise<A> {
    const connection = this.#connectTo(brokerId)
    try {
      connection.opened = await connection.node
      return await connection.opened.send(exchange, value, this.#pause)
    } catch (error) {
      // Any error drops the connection, even a refusal: the next authentication may succeed, or the
      // broker may have been upgraded.
      this.#drop(brokerId, connection)
      throw error
    }
  }

  #connectTo(brokerId: number): OpenedConnection {
    const endpoint = endpointOf(this.#now().brokers.get(brokerId), this.#listenerName)
    if (this.#isClosed || endpoint === undefined) {
      throw refusal('LEADER_NOT_AVAILABLE', `broker ${brokerId} cannot be asked`)
    }
    const at = `${endpoint.host}:${endpoint.port}`
    const existing = this.#connections.get(brokerId)
    if (existing?.at === at && existing.opened?.isClosed !== true) return existing
    if (existing !== undefined) this.#drop(brokerId, existing)
    const closing = new AbortController()
    const node = this.#open(endpoint, this.#credentials, this.#timeoutMs, closing.signal)
    const connection = { at, epoch: this.#epochInService(brokerId), node, closing }
    this.#connections.set(brokerId, connection)
    return connection
  }

  /**
   * Closes the connections to brokers that were fenced or restarted after the connection was
   * opened, because requests on them may never get a response.
   */
  dropOutdated(): void {
    for (const [brokerId, connection] of this.#connections) {
      if (connection.epoch !== this.#epochInService(brokerId)) this.#drop(brokerId, connection)
    }
  }

  #epochInService(brokerId: number): bigint | undefined {
    const broker = this.#now().brokers.get(brokerId)
    return broker?.fenced === false ? broker.brokerEpoch : undefined
  }

  #drop(brokerId: number, connection: OpenedConnection): void {
    if (this.#connections.get(brokerId) === connection) this.#connections.delete(brokerId)
    connection.closing.abort()
  }

  close(): Promise<void> {
    this.#isClosed = true
    for (const [brokerId, connection] of [...this.#connections]) this.#drop(brokerId, connection)
    return Promise.resolve()
  }
}
