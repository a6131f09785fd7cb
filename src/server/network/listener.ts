import { once } from 'node:events'
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import type { TlsOptions } from 'node:tls'
import {
  clearInterval,
  clearTimeout,
  performance,
  setInterval,
  setTimeout,
} from '../../base/platform/timers.ts'
import { Connection, type RequestHandler } from './connection.ts'
import type { ConnectionLimits } from './connection-timeouts.ts'
import { Handshakes } from './tls/handshakes.ts'
import type { RequestMemoryPool } from '../memory/request-memory-pool.ts'
import { ResponseBudget } from '../memory/response-budget.ts'
import { READ_CHUNK_BYTES } from './socket-reader.ts'
import { SCHEDULER } from '../../base/concurrency/scheduler.ts'
import { LANES } from '../scheduling/lanes.ts'

/** An address that clients connect to. */
export interface Endpoint {
  readonly host: string
  readonly port: number
}

export interface ListenerOptions {
  readonly host: string
  /** The port to bind, or 0 for any free port. */
  readonly port: number
  /** The address that Metadata returns; the bound address by default. Port 0 means the bound port. */
  readonly advertised?: Endpoint | undefined
  readonly tls?: TlsOptions | undefined
  readonly limits: ConnectionLimits
  /** The maximum number of connections. Further ones are closed immediately. */
  readonly maxConnections: number
  readonly maxConnectionsPerAddress: number
  /**
   * The number of connections of each client address. Listeners with a common limit share this map.
   */
  readonly perAddress?: Map<string, number> | undefined
  /** The memory pool for the requests of all connections. */
  readonly budget: RequestMemoryPool
  /** The limit on the memory of all responses that wait for their clients to read them. */
  readonly maxResponseBytes: number
  /**
   * The memory pool of clients that have not authenticated. Undefined if the listener needs no
   * authentication.
   */
  readonly unauthenticatedBudget?: RequestMemoryPool | undefined
  readonly handler: RequestHandler
  readonly onFailure?: ((error: unknown, connection: Connection) => void) | undefined
  /** Called with the reason for each TLS handshake that fails. */
  readonly onHandshakeFailure?: ((reason: string, address: string | undefined) => void) | undefined
  /** Called if the system fails to accept a connection, or a limit refuses one; the listener continues. */
  readonly onListenerFailure?: ((error: unknown) => void) | undefined
}

/** The minimum time between two log messages about refused connections. */
const REFUSAL_LOG_INTERVAL_MS = 60_000
/** The interval of the sweep, which checks every connection for timeouts. */
const SWEEP_MS = 1000
/** How many connections a sweep checks before it lets other work run. */
const SWEPT_AT_ONCE = 200
/**
 * The number of connections that may wait to be accepted, as far as the system allows. The system
 * resets those that do not fit.
 */
const BACKLOG = 4096
/**
 * The total number of bytes that connections may read ahead without admission to the memory pool.
 * Each connection gets an equal share.
 */
const READ_AHEAD_BYTES = 4 * 1024 * 1024
/** Each connection may read at least this much ahead, however many there are. */
const MIN_READ_AHEAD_BYTES = 2048

/**
 * Accepts connections on a bound address, enforces the connection limits, and checks the
 * connections for timeouts.
 *
 * Kafka: core/network/SocketServer.scala, Acceptor
 */
export class Listener {
  readonly #server: Server
  readonly #options: ListenerOptions
  readonly #connections = new Set<Connection>()
  readonly #perAddress: Map<string, number>
  /** The sockets whose TLS handshake is not finished, by {@link peerOf}. */
  readonly #handshaking = new Map<string, { socket: Socket; forget: () => void }>()
  readonly #sweeper: NodeJS.Timeout
  readonly #responses: ResponseBudget
  #nextId = 1
  /** The time, as `performance.now()`, when a refused connection was last reported. */
  #notedMs = -Infinity
  #address: Endpoint | undefined

  private constructor(options: ListenerOptions) {
    this.#options = options
    this.#responses = new ResponseBudget(options.maxResponseBytes)
    this.#perAddress = options.perAddress ?? new Map<string, number>()
    const accept = (socket: Socket): void => this.#accept(socket)
    const handshakes =
      options.tls &&
      new Handshakes(
        options.tls,
        (socket) => {
          this.#handshaking.get(peerOf(socket))?.forget()
          accept(socket)
        },
        (reason, address) => options.onHandshakeFailure?.(reason, address),
      )
    this.#server = createServer(
      { allowHalfOpen: true, keepAlive: true, pauseOnConnect: true },
      (socket) => {
        SCHEDULER.accepted()
        if (handshakes === undefined) accept(socket)
        else if (this.#admitsHandshake(socket)) handshakes.add(socket, this.#readAheadBytes)
      },
    )
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_MS)
    this.#sweeper.unref()
  }

  /** Rejects with the system's error, such as EADDRINUSE. */
  static async open(options: ListenerOptions): Promise<Listener> {
    const listener = new Listener(options)
    const listening = once(listener.#server, 'listening')
    listener.#server.listen({ host: options.host, port: options.port, backlog: BACKLOG })
    try {
      await listening
    } catch (error) {
      clearInterval(listener.#sweeper)
      throw error
    }
    listener.#server.on('error', (error) => options.onListenerFailure?.(error))
    return listener
  }

  /** The bound address. */
  get address(): Endpoint {
    this.#address ??= addressOf(this.#server)
    return this.#address
  }

  get advertised(): Endpoint {
    const { host, port } = this.address
    const { advertised } = this.#options
    if (advertised === undefined) return { host: this.#options.host || host, port }
    return advertised.port === 0 ? { host: advertised.host, port } : advertised
  }

  get connections(): ReadonlySet<Connection> {
    return this.#connections
  }

  /** Accepts no more connections, answers the requests in progress, and closes all connections within `graceMs`. */
  async close(graceMs: number): Promise<void> {
    clearInterval(this.#sweeper)
    const closed = once(this.#server, 'close')
    this.#server.close()
    for (const connection of this.#connections) connection.closeWhenAnswered()
    for (const { socket } of this.#handshaking.values()) socket.destroy()
    const timer = setTimeout(() => {
      for (const connection of this.#connections) connection.close()
    }, graceMs)
    await closed
    clearTimeout(timer)
  }

  /**
   * Counts a socket against the connection limits, or closes it if one is reached.
   * @returns a function that stops counting it and must be called once, or undefined if the socket
   * was closed
   */
  #admit(socket: Socket): (() => void) | undefined {
    const { maxConnections, maxConnectionsPerAddress } = this.#options
    const address = socket.remoteAddress
    // Without an address the client has already left. It is not served, because an ACL might deny
    // its address.
    if (address === undefined) return void socket.destroy()
    const addressCount = this.#perAddress.get(address) ?? 0
    const all = this.#connections.size + this.#handshaking.size
    if (all >= maxConnections || addressCount >= maxConnectionsPerAddress) {
      const limit =
        all >= maxConnections
          ? `max.connections and ulimit -n allow ${maxConnections}`
          : `max.connections.per.ip is ${maxConnectionsPerAddress}`
      this.#noteRefusal(`a connection from ${address} is closed: ${limit}`)
      return void socket.destroy()
    }
    this.#perAddress.set(address, addressCount + 1)
    return () => {
      const left = (this.#perAddress.get(address) ?? 1) - 1
      if (left === 0) this.#perAddress.delete(address)
      else this.#perAddress.set(address, left)
    }
  }

  #noteRefusal(message: string): void {
    const now = performance.now()
    if (now - this.#notedMs < REFUSAL_LOG_INTERVAL_MS) return
    this.#notedMs = now
    this.#options.onListenerFailure?.(new Error(message))
  }

  /**
   * Counts a socket against the connection limits for the time of its TLS handshake. Returns false
   * if a limit has closed it.
   */
  #admitsHandshake(socket: Socket): boolean {
    const release = this.#admit(socket)
    if (release === undefined) return false
    const peer = peerOf(socket)
    // An earlier socket of the same peer may have been reset and not yet closed.
    this.#handshaking.get(peer)?.socket.destroy()
    this.#handshaking.get(peer)?.forget()
    const forget = (): void => {
      socket.off('close', forget)
      this.#handshaking.delete(peer)
      release()
    }
    this.#handshaking.set(peer, { socket, forget })
    socket.once('close', forget)
    return true
  }

  #accept(socket: Socket): void {
    const release = this.#admit(socket)
    if (release === undefined) return
    const { budget, unauthenticatedBudget, limits, handler, onFailure } = this.#options
    const connection = new Connection(socket, {
      id: this.#nextId++,
      budget,
      unauthenticatedBudget,
      limits,
      responses: this.#responses,
      readAheadBytes: this.#readAheadBytes,
      handler,
      onFailure,
    })
    // Reading the address here makes the new socket cache it, so it is still known after a close.
    if (connection.socket.remoteAddress === undefined) connection.close()
    this.#connections.add(connection)
    const forget = (): void => {
      this.#connections.delete(connection)
      release()
    }
    connection.socket.once('close', () => connection.whenUnused(forget))
  }

  /**
   * Returns how many bytes a connection may read ahead, if it gets `shares` equal parts of the
   * total.
   */
  readonly #readAheadBytes = (shares = 1): number => {
    const share = Math.floor(
      (shares * READ_AHEAD_BYTES) / (this.#connections.size + this.#handshaking.size + 1),
    )
    return Math.min(READ_CHUNK_BYTES, Math.max(MIN_READ_AHEAD_BYTES, share))
  }

  /**
   * Checks the timeouts of the connections, a few at a time, and then disconnects stalled readers
   * if responses take too much memory.
   */
  #sweep(connections = [...this.#connections]): void {
    const now = performance.now()
    for (const connection of connections.splice(-SWEPT_AT_ONCE)) {
      if (!connection.isClosed) connection.sweep(now)
    }
    if (connections.length > 0) return LANES.sweep.defer(() => this.#sweep(connections))
    this.#responses.sweep(now)
  }
}

function addressOf(server: Server): Endpoint {
  const { address, port } = server.address() as AddressInfo
  return { host: address, port }
}

/**
 * Returns a key that a TLS socket shares with its underlying socket, and with no other open socket.
 */
function peerOf(socket: Socket): string {
  return `${socket.remoteAddress ?? ''} ${socket.remotePort ?? 0} ${socket.localAddress ?? ''}`
}
