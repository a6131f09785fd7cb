import { once } from 'node:events'
import { connect } from 'node:tls'
import { expect, it, vi } from 'vitest'
import type { RequestOutcome, Connection } from '../../../src/server/network/connection.ts'
import { Listener, type ListenerOptions } from '../../../src/server/network/listener.ts'
import { RequestMemoryPool } from '../../../src/server/memory/request-memory-pool.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'
import { needLinux } from '../../support/linux.ts'

const MIB = 1_048_576
const FRAME = Buffer.of(0, 0, 0, 2, 0, 0)

async function listen(options: Partial<ListenerOptions> = {}): Promise<Listener> {
  const listener = await Listener.open({
    host: '127.0.0.1',
    port: 0,
    limits: { maxFrameBytes: MIB, idleMs: 600_000, stalledMs: 60_000 },
    maxConnections: 100,
    maxConnectionsPerAddress: 100,
    budget: new RequestMemoryPool(MIB),
    unauthenticatedBudget: new RequestMemoryPool(MIB, { maxWaiting: 0 }),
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
  const unauthenticatedBudget = new RequestMemoryPool(MIB, { maxWaiting: 0 })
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
  needLinux()
  const { cert, key } = makeCertificate(temporaryDir())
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

/** A stranger whose listener does not sweep. `survives` lets seconds pass, with a sweep after each step. */
async function timed(options: Partial<ListenerOptions> = {}): Promise<{
  readonly client: RawClient
  readonly connection: Connection
  readonly survives: (seconds: number, step?: number) => boolean
}> {
  useFakeTimers({ toFake: ['setInterval'] })
  const opening = stranger(options)
  vi.useRealTimers()
  const [client, connection] = await opening
  let now = performance.now()
  connection.sweep(now)
  const survives = (seconds: number, step = 1): boolean => {
    for (let i = 0; i < seconds; i += step) connection.sweep((now += step * 1000))
    return !connection.isClosed
  }
  return { client, connection, survives }
}

it('a login has 30 s, and a request gives it no more', async () => {
  const { client, survives } = await timed()
  expect(survives(29)).toBe(true)
  client.socket.write(FRAME)
  await client.receive()
  expect(survives(2)).toBe(false)
})

it('who has logged in, or need not, has no such limit', async () => {
  const { connection, survives } = await timed()
  connection.authenticated(MIB)
  expect(survives(100)).toBe(true)
  expect((await timed({ unauthenticatedBudget: undefined })).survives(100)).toBe(true)
})

it('a login is not charged for a broker that is slow or stands still', async () => {
  let answer: (answer: RequestOutcome) => void = () => undefined
  const { client, connection, survives } = await timed({
    handler: () => new Promise((resolve) => (answer = resolve)),
  })
  client.socket.write(FRAME)
  await expect.poll(() => connection.isBusy).toBe(true)
  expect(survives(100)).toBe(true)
  answer({ parts: [FRAME] })
  await client.receive()
  expect(survives(100, 100)).toBe(true)
  expect(survives(27)).toBe(true)
  expect(survives(4)).toBe(false)
})

it('a stranger gains no time by keeping the broker busy', async () => {
  let count = 0
  const { client, survives } = await timed({
    handler: () => (++count < 20 ? 'none' : new Promise(() => undefined)),
  })
  for (let i = 0; i < 20; i++) client.socket.write(FRAME)
  await expect.poll(() => count).toBe(20)
  expect(survives(31)).toBe(false)
})
