/**
 * Reserves the port of a test cluster's broker for the cluster's lifetime, so that no other socket
 * takes it while a test has the broker stopped.
 */
import { randomInt } from 'node:crypto'
import { Socket } from 'node:net'
import { constants } from 'node:os'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { linuxCalls } from '../../base/platform/linux.ts'
import { addressBytes } from '../network/address-bytes.ts'
import { ensureAddressIsFree } from '../network/free-address.ts'
import type { Endpoint } from '../network/listener.ts'

const AF_INET = 2
const AF_INET6 = 10
const SOCK_STREAM = 1
const SOCK_CLOEXEC = 0x80000
const SOL_SOCKET = 1
const SO_REUSEADDR = 2

/**
 * The range from which free ports are chosen. It lies below the ephemeral ports, which operating
 * systems assign from 32,768 (Linux) or 49,152 on.
 */
const LOW_PORTS = { first: 10_000, count: 5000 }
const MAX_TRIES = 100
let lowPortCount = randomInt(LOW_PORTS.count)

/** The port of a broker, from before its first start until its cluster is closed. */
export interface BrokerPort {
  /** The port number; 0 if the system is to choose it. */
  readonly port: number
  readonly release: () => void
}

/**
 * Makes sure that a stopped broker can start on its port again. A free port is chosen outside the
 * ephemeral range, and on Linux it is also reserved against other clusters. A program can still
 * listen on it on purpose, to stand in for the stopped broker.
 *
 * @param port 0 for a free one
 */
export async function reserveBrokerPort({ host, port }: Endpoint): Promise<BrokerPort> {
  for (let tries = 0; tries < (port === 0 ? MAX_TRIES : 1); tries++) {
    // Each try takes the next port of a shared counter, because the brokers of a cluster start at
    // the same time.
    const free = await ifFree({
      host,
      port: port || LOW_PORTS.first + (lowPortCount++ % LOW_PORTS.count),
    })
    const reserved = free && (await reservePort(free, { isAutomaticPort: port === 0 }))
    if (reserved !== undefined) return reserved
  }
  // No port could be reserved. If it is unusable, the broker's listener reports why.
  return unreserved(port)
}

/**
 * Reserves a port by binding a socket that never listens, so clients are refused while the broker
 * is stopped. Linux lets a listener share the port once that socket has SO_REUSEADDR.
 *
 * @returns undefined if another socket has reserved the port
 */
async function reservePort(
  address: Endpoint,
  { isAutomaticPort }: { readonly isAutomaticPort: boolean },
): Promise<BrokerPort | undefined> {
  const { port } = address
  const calls = linuxCalls()
  const bytes = socketAddressOf(address)
  const fd = calls?.socket(bytes.readUInt16LE(0), SOCK_STREAM | SOCK_CLOEXEC) ?? -1
  if (calls === undefined || fd < 0) return unreserved(port)
  // A port that the user has given may still have the old connections of an earlier cluster, so it
  // is bound with SO_REUSEADDR.
  calls.setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, isAutomaticPort ? 0 : 1)
  const bound = calls.bind(fd, bytes)
  calls.setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, 1)
  // The descriptor is wrapped in a `Socket`, because Node closes its own sockets when a worker
  // thread ends.
  const socket = new Socket({ fd, readable: false, writable: false }).unref()
  const release = (): void => void socket.destroy()
  // A sandbox that imitates Linux may not let a listener share the port.
  if (bound === 0 && (await ifFree(address)) !== undefined) return { port, release }
  release()
  return bound === -constants.errno.EADDRINUSE ? undefined : unreserved(port)
}

function unreserved(port: number): BrokerPort {
  return { port, release: () => undefined }
}

/** A `struct sockaddr_in` or `struct sockaddr_in6`, on a little-endian processor. */
function socketAddressOf({ host, port }: Endpoint): Buffer {
  const ip = addressBytes(host)
  const isV4 = ip.length === 4
  const bytes = zeroedBuffer(isV4 ? 16 : 28)
  bytes.writeUInt16LE(isV4 ? AF_INET : AF_INET6, 0)
  bytes.writeUInt16BE(port, 2)
  ip.copy(bytes, isV4 ? 4 : 8)
  return bytes
}

function ifFree(address: Endpoint): Promise<Endpoint | undefined> {
  return ensureAddressIsFree(address).catch(() => undefined)
}
