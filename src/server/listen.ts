/**
 * Opens a broker's `Listener` (server/network/listener.ts) with the limits from the broker's
 * settings, and passes its requests to a dispatcher.
 */
import { descriptorShares } from '../storage/index.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import { Listener } from './network/listener.ts'
import { RequestMemoryPool } from './memory/request-memory-pool.ts'
import type { RequestDispatcher } from './network/request-dispatcher.ts'
import {
  UNAUTHENTICATED_BUDGET_BYTES,
  UNAUTHENTICATED_FRAME_BYTES,
} from './security/authentication.ts'
import { registryConnections } from './registry/options.ts'
import type { BrokerOptions } from './broker-options.ts'

export const DEFAULT_HOST = '127.0.0.1'
export const DEFAULT_PORT = 9092
/** How long a partly transferred request or response may make no progress. */
const STALLED_MS = 60_000
/** Advice for OpenSSL's most frequent handshake errors, which is appended to the error's text. */
const HANDSHAKE_HINTS = [
  [/wrong version number|packet length too long/, '; set its security.protocol to SSL or SASL_SSL'],
  [/unknown ca|certificate unknown|bad certificate/, '; it does not trust the certificate'],
] as const

/** A listener, and the dispatcher that handles its requests. */
export interface BoundListener {
  readonly listener: Listener
  readonly dispatcher: RequestDispatcher
}

/** The limits that all listeners of a broker share: on connections and on request memory. */
export interface SharedListenerLimits {
  /** The number of listeners, among which the connection limit is divided equally. */
  readonly count: number
  /** The number of open connections of each client address, over all listeners. */
  readonly perAddress: Map<string, number>
  /** The memory for the requests of all listeners, which `queued.max.request.bytes` limits. */
  readonly budget: RequestMemoryPool
}

/** Creates the shared limits for a broker with `count` listeners. */
export function createSharedListenerLimits(
  config: BrokerConfig,
  count: number,
): SharedListenerLimits {
  const budget = new RequestMemoryPool(config.number('queued.max.request.bytes'), {
    reserveBytes: config.number('socket.request.max.bytes'),
    hasApiReserves: true,
  })
  return { count, perAddress: new Map(), budget }
}

/** Binds the address and begins to accept clients. Rejects with the system's error, such as EADDRINUSE. */
export async function listen(
  options: Omit<BrokerOptions, 'dir'>,
  config: BrokerConfig,
  dispatcher: Pick<RequestDispatcher, 'dispatch'>,
  { count, perAddress, budget } = createSharedListenerLimits(config, 1),
): Promise<Listener> {
  const { connections } = descriptorShares()
  const reserved = options.schemaRegistry ? registryConnections(connections) : 0
  const listener: Listener = await Listener.open({
    host: options.host ?? DEFAULT_HOST,
    port: options.port ?? DEFAULT_PORT,
    advertised: options.advertised,
    tls: options.tls,
    limits: {
      // With SASL, a new connection may send only small frames until it has authenticated.
      maxFrameBytes:
        options.sasl === undefined
          ? config.number('socket.request.max.bytes')
          : UNAUTHENTICATED_FRAME_BYTES,
      idleMs: config.number('connections.max.idle.ms'),
      stalledMs: STALLED_MS,
    },
    // Both limits can be altered while the broker runs, so they are read for each connection.
    get maxConnections() {
      // Clients must never use up the file descriptors that the logs need.
      return Math.ceil(Math.min(config.limit('max.connections'), connections - reserved) / count)
    },
    get maxConnectionsPerAddress() {
      return config.limit('max.connections.per.ip')
    },
    perAddress,
    budget,
    maxResponseBytes: config.number('kafkats.max.queued.response.bytes'),
    unauthenticatedBudget:
      options.sasl === undefined
        ? undefined
        : new RequestMemoryPool(UNAUTHENTICATED_BUDGET_BYTES, {
            reserveBytes: UNAUTHENTICATED_FRAME_BYTES,
            maxWaiting: 0,
          }),
    handler: (frame, connection) => dispatcher.dispatch(frame, connection, listener.advertised),
    onFailure: options.onFailure,
    onHandshakeFailure: (reason, address = 'a client') => {
      const hint = HANDSHAKE_HINTS.find(([pattern]) => pattern.test(reason))?.[1] ?? ''
      options.onTaskFailure?.(`TLS handshake with ${address}`, new Error(reason + hint))
    },
    onListenerFailure: (error) => options.onTaskFailure?.('listener', error),
  })
  return listener
}
