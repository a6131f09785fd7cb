import type { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type * as Library from '@platformatic/kafka'
import type { Connection } from '@platformatic/kafka'
import { ERROR_CODES, errorName } from '../error-codes.ts'
import { API_VERSIONS_REQUEST } from '../protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../protocol/messages/api-versions-response.ts'
import { sendOn, commonVersion, type Pause, type ServedVersions } from './send-on.ts'
import { CLIENT_ID, libraryOptions, type Credentials } from './credentials.ts'
import type { Exchange } from './exchanges.ts'
import { HostNames } from './host-names.ts'
import { clientLibrary } from './library.ts'
import { refusal } from './refusal.ts'
import { unreachable } from './unreachable.ts'

/** Where a node listens: a name or an IP address without brackets, and a port. */
export interface Address {
  readonly host: string
  readonly port: number
}

/** Every Kafka with KRaft reads this version. */
const API_VERSIONS = {
  request: API_VERSIONS_REQUEST,
  response: API_VERSIONS_RESPONSE,
  lastVersion: 3,
} as const
/** Controllers answer within half a second; a part of a snapshot may take longer. */
const TIMEOUT_MS = 5000
/** Of the requests that wait behind one that fails. */
const FAILURES_PER_TURN = 100
const HOST_NAMES = new HostNames()

/** One connection to one node, a broker or a controller. {@link Cluster} finds the brokers of a cluster and has one for each. */
export class NodeConnection {
  readonly address: string
  readonly #library: typeof Library
  readonly #connection: Connection
  #versions: ServedVersions = new Map()
  /** The newest request that has no answer yet. */
  #last: Promise<unknown> | undefined
  #failures = 0

  private constructor(address: string, library: typeof Library, connection: Connection) {
    this.address = address
    this.#library = library
    this.#connection = connection
  }

  /**
   * @param timeoutMs how long an answer may take; 5 seconds by default
   * @param signal its abort closes the connection, also while it is being opened
   * @throws BrokerUnreachableError, BrokerRefusedError for a login that was rejected
   */
  static async open(
    { host, port }: Address,
    credentials: Credentials,
    timeoutMs = TIMEOUT_MS,
    signal?: AbortSignal,
  ): Promise<NodeConnection> {
    const library = await clientLibrary()
    const address = `${host}:${port}`
    const connection = new library.Connection(CLIENT_ID, {
      ...libraryOptions(library, credentials),
      connectTimeout: TIMEOUT_MS,
      requestTimeout: timeoutMs,
      maxInflights: 1,
    })
    const node = new NodeConnection(address, library, connection)
    const givenUp = new Promise<void>((end) => {
      signal?.addEventListener('abort', () => {
        end()
        void node.close()
      })
    })
    try {
      await HOST_NAMES.check(host, TIMEOUT_MS, signal)
      signal?.throwIfAborted()
      await Promise.race([connection.connect(host, port), givenUp])
      signal?.throwIfAborted()
      const software = { clientSoftwareName: CLIENT_ID, clientSoftwareVersion: '1' }
      const { errorCode, apiKeys } = await sendOn(
        library,
        connection,
        API_VERSIONS,
        API_VERSIONS.lastVersion,
        { ...software, clusterId: null, nodeId: -1 },
      )
      if (errorCode !== ERROR_CODES.NONE) {
        throw refusal(errorName(errorCode), `${address} does not name its requests`)
      }
      node.#versions = new Map(
        apiKeys.map(({ apiKey, minVersion: min, maxVersion: max }) => [apiKey, { min, max }]),
      )
      return node
    } catch (error) {
      await node.close()
      throw unreachable(address, error, 'node')
    }
  }

  /** By either side. Kafka closes a connection that was idle for ten minutes. */
  get isClosed(): boolean {
    return this.#connection.socket.destroyed
  }

  /** The last version of an api that the node serves; undefined if it does not. */
  lastVersionOf(apiKey: number): number | undefined {
    return this.#versions.get(apiKey)?.max
  }

  /**
   * Errors inside the answer are the caller's. After any other one the connection is of no use, and the requests that wait fail with it.
   * They wait here: the library fails its queue by recursion, and thousands overflow the stack.
   * @param pause asked before the answer is decoded
   */
  async send<Q, A>(exchange: Exchange<Q, A>, value: Q, pause?: Pause): Promise<A> {
    const version = commonVersion(this.#versions, exchange, this.address)
    const send = (): Promise<A> => this.#send(exchange, version, value, pause)
    const fail = async (error: unknown): Promise<never> => {
      if (++this.#failures % FAILURES_PER_TURN === 0) await nextTurn()
      throw error
    }
    const asked = this.#last?.then(send, fail) ?? send()
    this.#last = asked
    try {
      return await asked
    } finally {
      if (this.#last === asked) this.#last = undefined
    }
  }

  async #send<Q, A>(
    exchange: Exchange<Q, A>,
    version: number,
    value: Q,
    pause?: Pause,
  ): Promise<A> {
    try {
      // Kafka closes a connection that sends a request inside a login.
      if (this.#connection.status === 'reauthenticating') await this.#connection.ready()
      return await sendOn(this.#library, this.#connection, exchange, version, value, pause)
    } catch (error) {
      throw unreachable(this.address, error, 'node')
    }
  }

  async close(): Promise<void> {
    const closed = Promise.resolve(this.#connection.close()).catch(() => undefined)
    // The library would wait until the node has read everything. There is no socket if the address was invalid.
    const socket = this.#connection.socket as Socket | undefined
    socket?.destroy()
    await closed
  }
}
