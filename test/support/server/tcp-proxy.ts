import { connect, createServer, type Socket } from 'node:net'
import { FRAME_SIZE_BYTES, readRequestStart } from '../../../src/kafka/protocol/frame.ts'
import { listenForTest } from './listening.ts'

export interface TcpProxy {
  readonly port: number
  /** `host:port` */
  readonly address: string
  /** The names of the requests that clients have sent through the proxy. */
  readonly requests: ReadonlySet<string>
  /** Closes the connections that are open. */
  readonly disconnect: () => void
}

/**
 * A proxy on loopback, as a load balancer or a tunnel is, which ends with the test.
 * @param nextPort gives the port on loopback to which a new connection goes
 */
export async function tcpProxy(nextPort: () => number): Promise<TcpProxy> {
  const requests = new Set<string>()
  const clients: Socket[] = []
  const server = createServer((client) => {
    clients.push(client)
    const broker = connect(nextPort(), '127.0.0.1').on('error', () => client.destroy())
    client.on('close', () => broker.destroy())
    let rest = Buffer.alloc(0)
    client.on('data', (chunk: Buffer) => {
      rest = Buffer.concat([rest, chunk])
      while (rest.length >= FRAME_SIZE_BYTES) {
        const end = FRAME_SIZE_BYTES + rest.readInt32BE()
        if (rest.length < end) return
        requests.add(readRequestStart(rest.subarray(FRAME_SIZE_BYTES, end)).api.name)
        rest = rest.subarray(end)
      }
    })
    client.pipe(broker).pipe(client)
  })
  const port = await listenForTest(server)
  const disconnect = (): void => clients.splice(0).forEach((client) => client.destroy())
  return { port, address: `127.0.0.1:${port}`, requests, disconnect }
}
