import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { afterEach, expect, it } from 'vitest'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { startBroker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const opened: (() => unknown)[] = []
afterEach(async () => {
  for (const close of opened.splice(0).reverse()) await close()
})

/** As a forwarded port whose broker is gone: it takes connections and closes them. */
async function closedAtOnce(): Promise<string> {
  const server = createServer((socket) => socket.on('error', () => undefined).destroy())
  server.listen(0, '127.0.0.1')
  opened.push(() => server.close())
  await once(server, 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

it('asks the next address if one closes its connections', async () => {
  const broker = await startBroker({ dir: temporaryDir(), port: 0 })
  opened.push(() => broker.close())
  const live = `127.0.0.1:${broker.address.port}`
  const cluster = await Cluster.connect({ bootstrap: `${await closedAtOnce()},${live}` })
  opened.push(() => cluster.close())
  await expect(cluster.leadersOf('orders', { create: true })).resolves.toMatchObject({
    partitions: [{ leader: 1 }],
  })
})

it('names all addresses if every one closes its connections', async () => {
  const bootstrap = `${await closedAtOnce()},${await closedAtOnce()}`
  await expect(Cluster.connect({ bootstrap })).rejects.toThrow(`${bootstrap} does not answer`)
})
