import { once } from 'node:events'
import { connect } from 'node:tls'
import { expect, it } from 'vitest'
import type { Connection } from '../../../src/server/network/connection.ts'
import { Listener, type ListenerOptions } from '../../../src/server/network/listener.ts'
import { RequestBudget } from '../../../src/server/network/request-budget.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { RawClient } from '../../support/server/raw-client.ts'

const MIB = 1_048_576
const FRAME = Buffer.of(0, 0, 0, 2, 0, 0)

async function listen(options: Partial<ListenerOptions> = {}): Promise<Listener> {
  const listener = await Listener.open({
    host: '127.0.0.1',
    port: 0,
    limits: { maxFrameBytes: MIB, idleMs: 600_000, stalledMs: 60_000 },
    maxConnections: 100,
    maxConnectionsPerAddress: 100,
    budget: new RequestBudget(MIB),
    unauthenticatedBudget: new RequestBudget(MIB, { maxWaiting: 0 }),
    maxResponseBytes: MIB,
    handler: () => ({ parts: [FRAME] }),
    ...options,
  })
  atEndOfTest(() => listener.close(50))
  return listener
}

async function clientOf(listener: Listener): Promise<RawClient> {
  const client = await RawClient.connect(listener.address.port)
  atEndOfTest(() => client.close())
  return client
}

/** Both ends of the only connection of a new listener. */
async function stranger(options: Partial<ListenerOptions> = {}): Promise<[RawClient, Connection]> {
  const listener = await listen(options)
  const client = await clientOf(listener)
  await expect.poll(() => listener.connections.size).toBe(1)
  return [client, [...listener.connections][0] ?? expect.fail('no connection')]
}

it('a small frame may come in pieces while strangers have all the memory', async () => {
  const unauthenticatedBudget = new RequestBudget(MIB, { maxWaiting: 0 })
  unauthenticatedBudget.hold(MIB / 2)
  unauthenticatedBudget.admit(MIB / 2, () => undefined)
  const [client, connection] = await stranger({ unauthenticatedBudget })
  client.socket.write(FRAME.subarray(0, 4))
  await expect.poll(() => connection.socket.bytesRead).toBe(4)
  client.socket.write(FRAME.subarray(4))
  expect(await client.receive()).toHaveLength(2)
  expect(unauthenticatedBudget.bytes).toBe(MIB)
})

it('the frame of a stranger has a deadline although nobody waits', async () => {
  const [client, connection] = await stranger()
  client.socket.write(Buffer.of(0, 1, 0, 0))
  await expect.poll(() => connection.socket.bytesRead).toBe(4)
  await expect.poll(() => connection.socket.isPaused()).toBe(false)
  connection.sweep(performance.now() + 11_000)
  expect(connection.isClosed).toBe(true)
})

it('a handshake of TLS counts as one connection of its address, however it ends', async () => {
  const { cert, key } = makeCertificate(temporaryFolder())
  const perAddress = new Map<string, number>()
  const listener = await listen({ tls: { cert, key }, maxConnectionsPerAddress: 2, perAddress })
  const count = (): number | undefined => perAddress.get('127.0.0.1')
  const silent = await clientOf(listener)
  await expect.poll(count).toBe(1)
  // The broker has no such cipher.
  await once(
    connect({ ...listener.address, maxVersion: 'TLSv1.2', ciphers: 'AES128-SHA' }),
    'error',
  )
  await expect.poll(count).toBe(1)
  const secure = connect({ ...listener.address, ca: cert })
  secure.write(FRAME)
  await once(secure, 'data')
  expect(await (await clientOf(listener)).receive()).toBeUndefined()
  expect(count()).toBe(2)
  secure.destroy()
  await expect.poll(count).toBe(1)
  silent.close()
  await expect.poll(count).toBeUndefined()
})
