import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import {
  answerOf,
  HandMadeTls,
  type HeldTls,
  helloOf,
  holdTls,
  plainSocket,
  START_OF_LONG_HELLO,
} from '../../support/server/hand-made-tls.ts'
import { AttackClient, frameOf } from './client.ts'
import { CREATE_TOPICS, DESCRIBE_CONFIGS } from './exchanges.ts'
import type { Attack } from './scenario.ts'
import { crowd, resumed } from './support/crowds.ts'
import { range } from './support/requests.ts'

/** The first message of a client that speaks TLS. */
async function clientHello(): Promise<Buffer> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const client = connectTls({ port, host: '127.0.0.1' }).on('error', () => undefined)
  const [socket] = (await once(server, 'connection')) as [Socket]
  const [hello] = (await once(socket, 'data')) as [Buffer]
  client.destroy()
  server.close()
  return hello
}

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

export const TLS_ATTACKS: readonly Attack[] = [
  {
    name: 'handshakes',
    guard: 'the lane handshakes',
    load: '1500 clients that begin TLS at once',
    tls: true,
    run: async (port) => {
      const hello = await clientHello()
      const sockets = range(1500).map(() =>
        connect({ port, host: '127.0.0.1' }).on('error', () => undefined),
      )
      await Promise.all(sockets.map((socket) => once(socket, 'connect')))
      await sleep(500)
      const startedAt = performance.now()
      const answers = sockets.map((socket) => once(socket, 'data'))
      for (const socket of sockets) socket.write(hello)
      await Promise.all(answers)
      const ms = performance.now() - startedAt
      for (const socket of sockets) socket.destroy()
      return `all answered after ${ms.toFixed(0)} ms`
    },
  },
  {
    name: 'slow-hellos',
    guard: 'the lane hellos',
    load: '2000 hellos in 64 records whose ends come byte by byte',
    tls: true,
    run: async (port) => {
      const record = Buffer.concat([Buffer.of(22, 3, 3, 0, 250, 1, 0, 63, 0), Buffer.alloc(246)])
      const start = Buffer.alloc(63 * record.length + 9, record)
      const sockets = await crowd(2000, () => plainSocket(port))
      for (const socket of sockets) socket.setNoDelay().write(start)
      for (const end = performance.now() + 3000; performance.now() < end; await sleep(1))
        for (const socket of sockets) socket.write('a')
      return `${sockets.filter(({ destroyed }) => !destroyed).length} open`
    },
  },
  {
    name: 'large-hellos',
    guard: 'the memory budget of ClientHellos',
    load: '6000 second hellos of TLS that claim 128 KB',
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
  {
    name: 'renegotiation',
    guard: 'the refusal of renegotiation',
    load: '500 clients that renegotiate TLS together',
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
    name: 'tiny-records',
    guard: 'the lane denseDecryptions',
    load: '20 clients that send 10,000 records of TLS with one byte',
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
    name: 'waking-clients',
    guard: 'the lanes of short and waking decryptions',
    load: '2000 silent clients that send a short request together',
    tls: true,
    run: async (port) => {
      const client = await AttackClient.connect(port, true)
      const topics = [
        { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
      ]
      await client.call(CREATE_TOPICS, 5, { topics, timeoutMs: 5000, validateOnly: false })
      const sockets = (await resumed(port, 2000)).map((each) => each.tls)
      const frame = frameOf(DESCRIBE_CONFIGS.request, 4, {
        resources: [
          { resourceType: 4, resourceName: '1', configurationKeys: null },
          { resourceType: 2, resourceName: 't', configurationKeys: null },
        ],
        includeSynonyms: true,
        includeDocumentation: false,
      })
      const startedAt = performance.now()
      for (let i = 0; i < 3; i++)
        await Promise.all(sockets.map((socket) => answerOf(socket, frame)))
      return `${Math.round((performance.now() - startedAt) / 3)} ms a round`
    },
  },
]
