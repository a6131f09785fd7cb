import { randomInt } from 'node:crypto'
import { type AddressInfo, Socket } from 'node:net'
import { type LinuxCalls, linuxCalls } from '../../base/platform/linux.ts'
import { addressBytes } from '../network/address-bytes.ts'
import { ensureFree } from '../network/free-address.ts'
import type { Endpoint } from '../network/listener.ts'

const AF_INET = 2
const AF_INET6 = 10
const SOCK_STREAM = 1
const SOCK_CLOEXEC = 0x80000
const SOL_SOCKET = 1
const SO_REUSEADDR = 2

/** Systems hand out ports from 32,768 (Linux) or 49,152 on, and none of these. */
const LOW_PORTS = { first: 15_000, count: 15_000 }
const MAX_TRIES = 100
let lowPortCount = randomInt(LOW_PORTS.count)

/** The port of a broker, from before its first start until its cluster is closed. */
export interface BrokerPort {
  /** 0 if the system is to choose it. */
  readonly port: number
  /** Says whether a listener may take the port. It may at first. One that has it keeps it. */
  readonly admitListener: (isAdmitted: boolean) => void
  readonly release: () => void
}

/**
 * Makes sure that a stopped broker can start on its port again. Where the port cannot be kept, a
 * free one is taken from those that the system gives to nobody who does not ask for them.
 *
 * @param port 0 for a free one
 */
export async function takeBrokerPort({ host, port }: Endpoint): Promise<BrokerPort> {
  const calls = linuxCalls()
  const kept = calls && (await keepPort(calls, { host, port }))
  if (kept !== undefined) return kept
  const ignore = (): void => undefined
  return { port: port === 0 ? await lowPort(host) : port, admitListener: ignore, release: ignore }
}

/**
 * Binds a socket that never listens, so clients are refused while the broker is stopped. Linux lets
 * a listener share the port only while that socket has SO_REUSEADDR.
 *
 * @returns undefined if the system refuses that; the broker's listener then reports what is wrong
 */
async function keepPort(
  calls: LinuxCalls,
  { host, port }: Endpoint,
): Promise<BrokerPort | undefined> {
  const resolved = await ifFree({ host, port: 0 })
  if (resolved === undefined) return undefined
  const address = socketAddressOf({ host: resolved.host, port })
  const fd = calls.socket(address.readUInt16LE(0), SOCK_STREAM | SOCK_CLOEXEC)
  if (fd < 0) return undefined
  const admitListener = (isAdmitted: boolean): void =>
    void calls.setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, isAdmitted ? 1 : 0)
  admitListener(true)
  const isBound = calls.bind(fd, address) === 0
  // Node closes its own sockets when a worker thread ends.
  const socket = new Socket({ fd, readable: false, writable: false }).unref()
  const release = (): void => void socket.destroy()
  // A sandbox that imitates Linux may not let a listener share the port.
  const shared = isBound && (await ifFree({ host, port: (socket.address() as AddressInfo).port }))
  if (shared) return { port: shared.port, admitListener, release }
  release()
  return undefined
}

/** A `struct sockaddr_in` or `struct sockaddr_in6`, on a little-endian processor. */
function socketAddressOf({ host, port }: Endpoint): Buffer {
  const ip = addressBytes(host)
  const isV4 = ip.length === 4
  const bytes = Buffer.alloc(isV4 ? 16 : 28)
  bytes.writeUInt16LE(isV4 ? AF_INET : AF_INET6, 0)
  bytes.writeUInt16BE(port, 2)
  ip.copy(bytes, isV4 ? 4 : 8)
  return bytes
}

/** Each call tries other ports, because the brokers of a cluster start at once. */
async function lowPort(host: string): Promise<number> {
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    const port = LOW_PORTS.first + (lowPortCount++ % LOW_PORTS.count)
    if ((await ifFree({ host, port })) !== undefined) return port
  }
  return 0
}

function ifFree(address: Endpoint): Promise<Endpoint | undefined> {
  return ensureFree(address).catch(() => undefined)
}
