import { type AddressInfo, createServer } from 'node:net'
import type { Endpoint } from './listener.ts'

/**
 * Checks that an address can be listened on, by binding it and releasing it again. A broker that
 * first has to open a log directory thus fails early, but binds the address for good only when it
 * can answer.
 * @returns the IP address and the port that were bound
 * @throws the system's error from `listen`
 */
export async function ensureAddressIsFree({ host, port }: Endpoint): Promise<Endpoint> {
  const server = createServer()
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen({ host, port }, resolve)
  })
  const bound = server.address() as AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return { host: bound.address, port: bound.port }
}
