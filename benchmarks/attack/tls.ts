import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  answerOf,
  crowdedHello,
  FFDHE8192,
  HandMadeTls,
  helloOf,
  type HeldTls,
  holdTls,
  plainSocket,
  START_OF_LONG_HELLO,
} from '../../test/support/server/hand-made-tls.ts'
import { type Attack, range } from './attacks.ts'

/** Twenty clients send what they have prepared at the same moment. */
async function together(port: number, prepare: (client: HandMadeTls) => Buffer): Promise<string> {
  const clients = await Promise.all(range(20).map(() => HandMadeTls.connect(port)))
  const prepared = clients.map(prepare)
  for (const [i, { socket }] of clients.entries()) socket.write(prepared[i] ?? '')
  await sleep(3000)
  return `${clients.filter(({ socket }) => socket.destroyed).length} closed`
}

async function release(clients: readonly HeldTls[]): Promise<string> {
  while (clients.some(({ kept, socket }) => kept.length === 0 && !socket.destroyed))
    await sleep(100)
  const startedAt = performance.now()
  await Promise.all(clients.map(({ socket, kept }) => answerOf(socket, Buffer.concat(kept))))
  return `all answered after ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Attacks by what TLS allows after the first message. */
export const ATTACKS_BY_TLS: readonly Attack[] = [
  {
    name: '500 clients that are asked for a second hello of TLS, and send it together',
    tls: true,
    run: async (port) => {
      const sockets = await Promise.all(range(500).map(() => plainSocket(port)))
      await Promise.all(sockets.map((socket) => answerOf(socket, helloOf())))
      const second = helloOf(randomBytes(32))
      const answers = await Promise.all(sockets.map((socket) => answerOf(socket, second)))
      return `${answers.filter(({ length }) => length > 0).length} answered`
    },
  },
  {
    name: '500 clients that complete TLS 1.2 together',
    tls: true,
    run: async (port) => {
      const options = { maxVersion: 'TLSv1.2', ecdhCurve: 'secp384r1' } as const
      return release(await Promise.all(range(500).map(() => holdTls(port, options, 1))))
    },
  },
  {
    name: '10 clients that ask TLS for a key exchange with 8192 bits',
    tls: true,
    run: async (port) => {
      const hello = helloOf(Buffer.alloc(1024).fill(4, 1023), FFDHE8192)
      const sockets = await Promise.all(range(10).map(() => plainSocket(port)))
      const answers = await Promise.all(sockets.map((socket) => answerOf(socket, hello)))
      return `${answers.filter(({ length }) => length > 1024).length} got a key`
    },
  },
  {
    name: '500 clients that renegotiate TLS together',
    tls: true,
    run: async (port) => {
      const secured = async (): Promise<HeldTls> => {
        const client = await holdTls(port, { maxVersion: 'TLSv1.2' })
        await once(client.tls, 'secureConnect')
        return client
      }
      const clients = await Promise.all(range(500).map(secured))
      for (const client of clients) {
        client.passes = 0
        client.tls.renegotiate({}, () => undefined)
        client.tls.write(Buffer.of(0))
      }
      return release(clients)
    },
  },
  {
    name: '20 clients that update their keys of TLS 4000 times',
    tls: true,
    run: (port) =>
      together(port, (client) => Buffer.concat(range(4000).map(() => client.keyUpdate()))),
  },
  {
    name: '20 clients that send 10,000 records of TLS with one byte',
    tls: true,
    run: (port) => {
      const start = Buffer.alloc(10_000)
      start.writeInt32BE(1_000_000)
      return together(port, (client) =>
        Buffer.concat(Array.from(start, (byte) => client.data(Buffer.of(byte)))),
      )
    },
  },
  {
    name: '50 hellos of TLS with 16,000 groups and 6500 shares of keys',
    tls: true,
    run: async (port) => {
      const hello = crowdedHello(65_000)
      const sockets = await Promise.all(range(50).map(() => plainSocket(port)))
      // Every other one is behind an empty record.
      for (const [i, socket] of sockets.entries())
        if (i % 2 === 1) socket.write(Buffer.of(20, 3, 3, 0, 0))
      await sleep(300)
      const answers = await Promise.all(sockets.map((socket) => answerOf(socket, hello)))
      return `${answers.filter(({ length }) => length > 0).length} answered`
    },
  },
  {
    name: '6000 second hellos of TLS that claim 128 KB',
    tls: true,
    run: async (port) => {
      const sockets: Socket[] = []
      const send = async (): Promise<void> => {
        while (sockets.length < 6000) {
          const socket = await plainSocket(port)
          sockets.push(socket)
          await answerOf(socket, helloOf())
          socket.write(START_OF_LONG_HELLO)
        }
      }
      await Promise.all(range(50).map(send))
      await sleep(1000)
      return `${sockets.filter(({ destroyed }) => !destroyed).length} open`
    },
  },
]
