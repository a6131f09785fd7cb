import { type OpenConnection, openConnection } from '../client/open-connection.ts'
import type { Brokers } from '../client/cluster.ts'
import type { Credentials } from '../client/credentials.ts'
import type { Exchange } from '../client/exchanges.ts'
import type { NodeConnection, Pause } from '../client/node-connection.ts'
import { refusal } from '../client/refusal.ts'
import { type ClusterImage, partitionsOf } from './metadata.ts'
import { endpointOf } from './nodes.ts'

/** `replica.socket.timeout.ms` */
const TIMEOUT_MS = 30_000

interface Link {
  /** `host:port` */
  readonly at: string
  /** Of the broker's registration; undefined if it was fenced. */
  readonly epoch: bigint | undefined
  readonly node: Promise<NodeConnection>
  /** What {@link node} has resolved to. */
  opened?: NodeConnection
  readonly closing: AbortController
}

/** Connections to the other brokers, one each, by what the metadata says of them. */
export class BrokerConnections implements Brokers {
  readonly bootstrap = 'the cluster'
  readonly #now: () => ClusterImage
  readonly #listenerName: string
  readonly #credentials: Credentials
  readonly #timeoutMs: number
  readonly #open: OpenConnection
  readonly #pause: Pause | undefined
  readonly #connections = new Map<number, Link>()
  #isClosed = false

  /** @param options.pause asked before an answer is decoded */
  constructor(
    now: () => ClusterImage,
    listenerName: string,
    credentials: Credentials,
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
    const link = this.#connectTo(brokerId)
    try {
      link.opened = await link.node
      return await link.opened.send(exchange, value, this.#pause)
    } catch (error) {
      // Also after a refusal: the next login may pass, and the broker may have been upgraded.
      this.#drop(brokerId, link)
      throw error
    }
  }

  #connectTo(brokerId: number): Link {
    const endpoint = endpointOf(this.#now().brokers.get(brokerId), this.#listenerName)
    if (this.#isClosed || endpoint === undefined) {
      throw refusal('LEADER_NOT_AVAILABLE', `broker ${brokerId} cannot be asked`)
    }
    const at = `${endpoint.host}:${endpoint.port}`
    const known = this.#connections.get(brokerId)
    if (known?.at === at && known.opened?.isClosed !== true) return known
    if (known !== undefined) this.#drop(brokerId, known)
    const closing = new AbortController()
    const node = this.#open(endpoint, this.#credentials, this.#timeoutMs, closing.signal)
    const link = { at, epoch: this.#epochInService(brokerId), node, closing }
    this.#connections.set(brokerId, link)
    return link
  }

  /** Fails the requests to brokers that were fenced, or have started again, since they were connected to. They may never answer. */
  dropOutdated(): void {
    for (const [brokerId, link] of this.#connections) {
      if (link.epoch !== this.#epochInService(brokerId)) this.#drop(brokerId, link)
    }
  }

  #epochInService(brokerId: number): bigint | undefined {
    const broker = this.#now().brokers.get(brokerId)
    return broker?.fenced === false ? broker.brokerEpoch : undefined
  }

  #drop(brokerId: number, link: Link): void {
    if (this.#connections.get(brokerId) === link) this.#connections.delete(brokerId)
    link.closing.abort()
  }

  leadersOf(topic: string): Promise<readonly number[]> {
    return Promise.resolve(partitionsOf(this.#now(), topic).map(({ leader }) => leader))
  }

  close(): Promise<void> {
    this.#isClosed = true
    for (const [brokerId, link] of [...this.#connections]) this.#drop(brokerId, link)
    return Promise.resolve()
  }
}
