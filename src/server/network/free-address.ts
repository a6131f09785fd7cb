import { type AddressInfo, createServer } from 'node:net'
import type { Endpoint } from './listener.ts'

/**
 * Resolves if the address can be listened on. It is free again then: a broker that has a directory to open takes it only when
 * it can answer.
 * @returns the IP address and the port that were bound
 * @throws the system's error of `listen`
 */
export async function ensureFree({ host, port }: Endpoint): Promise<Endpoint> {
  const server = createServer()
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen({ host, port }, resolve)
  })
  const bound = server.address() as AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return { host: bound.address, port: bound.port }
}
