import { once } from 'node:events'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, createSecureContext, type TLSSocket } from 'node:tls'
import {
  answerOf,
  HandMadeTls,
  helloOf,
  MANY_NAMES,
  plainSocket,
} from '../../../test/support/server/hand-made-tls.ts'
import { type Attack, batch, fetchOf, produceTo, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { CREATE_TOPICS, FETCH, PRODUCE } from '../exchanges.ts'

export async function crowd<T>(count: number, make: () => Promise<T>): Promise<T[]> {
  const all: T[] = []
  while (all.length < count) all.push(...(await Promise.all(range(50).map(make))))
  return all
}

/** Clients that resume one session, which is quick. */
export async function resumed(
  port: number,
  count: number,
): Promise<{ socket: Socket; tls: TLSSocket }[]> {
  const options = {
    rejectUnauthorized: false,
    secureContext: createSecureContext({ maxVersion: 'TLSv1.2' }),
  }
  const first = connect({ ...options, socket: await plainSocket(port) })
  const [session] = (await once(first, 'session')) as [Buffer]
  first.destroy()
  return crowd(count, async () => {
    const socket = await plainSocket(port)
    const tls = connect({ ...options, socket, session }).on('error', () => undefined)
    await once(tls, 'secureConnect')
    return { socket, tls }
  })
}

/** Creates the topic. @returns what appends a batch to it, and says how many ms that took */
export async function producer(port: number): Promise<(bytes: number) => Promise<number>> {
  const client = await AttackClient.connect(port, true)
  const topics = [
    { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
  ]
  await client.call(CREATE_TOPICS, 5, { topics, timeoutMs: 5000, validateOnly: false })
  return async (bytes) => {
    const request = produceTo([{ name: 't', records: batch(bytes) }])
    const startedAt = performance.now()
    await client.call(PRODUCE, 9, request)
    return Math.round(performance.now() - startedAt)
  }
}

const WAITING_FETCH = frameOf(FETCH.request, 11, {
  ...fetchOf('t', [0], { maxWaitMs: 60_000 }),
  minBytes: 1,
})

/** Attacks by crowds with TLS. */
export const ATTACKS_BY_CIPHERS: readonly Attack[] = [
  {
    name: 'ciphers: 5000 hellos in 64 records whose ends come byte by byte',
    tls: true,
    run: async (port) => {
      const record = Buffer.concat([Buffer.of(22, 3, 3, 0, 250, 1, 0, 63, 0), Buffer.alloc(246)])
      const start = Buffer.alloc(63 * record.length + 9, record)
      const sockets = await crowd(5000, () => plainSocket(port))
      for (const socket of sockets) socket.setNoDelay().write(start)
      for (const end = performance.now() + 5000; performance.now() < end; await sleep(1))
        for (const socket of sockets) socket.write('a')
      return `${sockets.filter(({ destroyed }) => !destroyed).length} open`
    },
  },
  {
    name: 'ciphers: 50 clients that update their keys, and a producer',
    tls: true,
    run: async (port) => {
      const produce = await producer(port)
      const before = await produce(100_000)
      const clients = await crowd(50, () => HandMadeTls.connect(port))
      const updates = clients.map((client) =>
        Buffer.concat(range(4000).map(() => client.keyUpdate())),
      )
      for (const [i, { socket }] of clients.entries()) socket.write(updates[i] ?? '')
      const ms = await produce(100_000)
      const outcome = `a batch of 100 KB took ${ms} ms, and ${before} ms before`
      if (ms > 1000) throw new Error(outcome)
      return outcome
    },
  },
  {
    name: 'ciphers: 2000 waiting consumers that send 350 records of one byte',
    tls: true,
    run: async (port) => {
      await producer(port)
      const clients = await crowd(2000, async () => {
        const client = await HandMadeTls.connect(port)
        client.socket.write(client.data(WAITING_FETCH))
        const behind = Buffer.alloc(350, WAITING_FETCH)
        const records = Array.from(behind, (byte) => client.data(Buffer.of(byte)))
        return { socket: client.socket, bytes: Buffer.concat(records) }
      })
      for (const { socket, bytes } of clients) socket.write(bytes)
      await sleep(7000)
      return `${clients.filter(({ socket }) => !socket.destroyed).length} open`
    },
  },
  {
    name: 'ciphers: 9000 consumers that get a batch of 100 KB',
    tls: true,
    run: async (port) => {
      const produce = await producer(port)
      const clients = await resumed(port, 9000)
      for (const { tls } of clients) tls.resume().write(WAITING_FETCH)
      await sleep(2000)
      await produce(100_000)
      const served: number[] = []
      while (served.length < 6 && served.at(-1) !== clients.length) {
        await sleep(4000)
        served.push(clients.filter(({ tls }) => tls.bytesRead > 100_000).length)
      }
      const closed = clients.filter(({ tls }) => tls.destroyed)
      return `served, every 4 s: ${served.join(', ')}; ${closed.length} closed`
    },
  },
  {
    name: 'ciphers: 1000 strangers that update their keys 37 times, in short writes',
    tls: true,
    sasl: true,
    run: async (port) => {
      const clients = await crowd(1000, () => HandMadeTls.connect(port))
      const updates = clients.map((client) =>
        Buffer.concat(range(37).map(() => client.keyUpdate())),
      )
      for (const [i, { socket }] of clients.entries()) socket.write(updates[i] ?? '')
      await sleep(2000)
      return `${clients.filter(({ socket }) => !socket.destroyed).length} open`
    },
  },
  {
    name: 'ciphers: 23 short hellos that claim many authorities, and a long hello',
    tls: true,
    run: async (port) => {
      const hello = helloOf(undefined, undefined, [Buffer.of(0, 47, 255, 255)])
      // The record lacks a byte, so OpenSSL does not look at it.
      hello.writeUInt16BE(hello.readUInt16BE(3) + 1, 3)
      const long = helloOf(undefined, undefined, MANY_NAMES['4000 authorities'])
      if ((await answerOf(await plainSocket(port), long))[0] !== 22) throw new Error('no answer')
      for (let i = 0; i < 23; i++) (await plainSocket(port)).write(hello)
      await sleep(500)
      const [type] = await answerOf(await plainSocket(port), long)
      if (type !== 22) throw new Error(`refused after hellos of ${hello.length} bytes`)
      return 'answered'
    },
  },
]
