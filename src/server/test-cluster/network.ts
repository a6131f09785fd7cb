import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { type OpenConnection, openConnection } from '../../kafka/client/open-connection.ts'
import type { Address, NodeConnection } from '../../kafka/client/node-connection.ts'
import { BrokerUnreachableError } from '../../base/errors.ts'
import { formatHostPort } from '../../base/text/host-port.ts'

/**
 * The request timeout between nodes, which is practically infinite. A connection is closed when its
 * node stops or is isolated, so a timeout could only mistake a pause of the process for a failure.
 */
const NO_TIMEOUT_MS = MAX_INT32

/** The connections between the nodes of a test cluster. It can cut a broker off from all other nodes; clients are not affected. */
export class Network {
  readonly #nodeAt: (address: Address) => number | undefined
  readonly #isolated = new Set<number>()
  /** Each open connection, with the nodes at its two ends. */
  readonly #connections = new Map<NodeConnection, readonly (number | undefined)[]>()

  /** @param nodeAt finds the broker whose inter-broker listener has an address */
  constructor(nodeAt: (address: Address) => number | undefined) {
    this.#nodeAt = nodeAt
  }

  /** The function with which one broker opens its connections. */
  openerOf(brokerId: number): OpenConnection {
    return async (address, credentials, _timeoutMs, signal) => {
      const ends = [brokerId, this.#nodeAt(address)]
      const connection = this.#isCut(ends)
        ? undefined
        : await openConnection(address, credentials, NO_TIMEOUT_MS, signal)
      // One of the two may have been isolated while the connection was being opened.
      if (connection === undefined || this.#isCut(ends)) {
        await connection?.close()
        throw new BrokerUnreachableError(`the network to ${formatHostPort(address)} is cut`)
      }
      for (const each of this.#connections.keys()) if (each.isClosed) this.#connections.delete(each)
      this.#connections.set(connection, ends)
      return connection
    }
  }

  isIsolated(brokerId: number): boolean {
    return this.#isolated.has(brokerId)
  }

  /** Closes the broker's connections in both directions, and refuses new ones. */
  async isolate(brokerId: number): Promise<void> {
    this.#isolated.add(brokerId)
    const cut = [...this.#connections].filter(([, ends]) => ends.includes(brokerId))
    await Promise.all(cut.map(([connection]) => connection.close()))
  }

  reconnect(brokerId: number): void {
    this.#isolated.delete(brokerId)
  }

  #isCut(ends: readonly (number | undefined)[]): boolean {
    return ends.some((id) => id !== undefined && this.#isolated.has(id))
  }
}
