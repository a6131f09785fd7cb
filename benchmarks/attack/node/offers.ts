import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { answerOf, helloOf, plainSocket } from '../../../test/support/server/hand-made-tls.ts'
import { type Attack, batch, produceTo } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { CREATE_TOPICS, DESCRIBE_CONFIGS, PRODUCE } from '../exchanges.ts'
import { crowd, producer, resumed } from './ciphers.ts'

const hex = (text: string): Buffer => Buffer.from(text, 'hex')

/** Attacks on the queues of TLS. */
export const ATTACKS_BY_OFFERS: readonly Attack[] = [
  {
    name: 'offers: 9000 hellos that wait for their turns while more comes byte by byte',
    tls: true,
    run: async (port) => {
      const start = Buffer.concat([
        helloOf(randomBytes(32)),
        hex('1703034000'),
        Buffer.alloc(15_000),
      ])
      const sockets = await crowd(9000, () => plainSocket(port))
      for (const socket of sockets) socket.setNoDelay().resume().write(start)
      for (const end = performance.now() + 8000; performance.now() < end; await sleep(1))
        for (const socket of sockets) socket.write('a')
      return `${sockets.filter(({ destroyed }) => !destroyed).length} open`
    },
  },
  {
    name: 'offers: 1000 second hellos that come byte by byte, and a new client',
    tls: true,
    run: async (port) => {
      const sockets = await crowd(1000, async () => {
        const socket = await plainSocket(port)
        await answerOf(socket.setNoDelay(), helloOf())
        socket.write(hex('160303400001003ff0'))
        return socket
      })
      const drip = setInterval(() => sockets.forEach((socket) => socket.write('a')), 1)
      await sleep(500)
      const startedAt = performance.now()
      await AttackClient.connect(port, true).finally(() => clearInterval(drip))
      const ms = Math.round(performance.now() - startedAt)
      const outcome = `a new client waited ${ms} ms`
      if (ms > 1000) throw new Error(outcome)
      return outcome
    },
  },
  ...[true, false].map((tls): Attack => ({
    name: `offers: 2000 clients ${tls ? 'with' : 'without'} TLS that ask for settings`,
    tls,
    run: async (port) => {
      const client = await AttackClient.connect(port, tls)
      const topics = [
        { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
      ]
      await client.call(CREATE_TOPICS, 5, { topics, timeoutMs: 5000, validateOnly: false })
      const sockets = tls
        ? (await resumed(port, 2000)).map((each) => each.tls)
        : await crowd(2000, () => plainSocket(port))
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
  })),
  {
    name: 'offers: 4500 clients that end TLS together',
    tls: true,
    run: async (port) => {
      for (const { tls } of await resumed(port, 4500)) tls.end()
      await sleep(3000)
      return 'done'
    },
  },
  {
    name: 'offers: 9000 producers with TLS and a batch of 100 KB',
    tls: true,
    run: async (port) => {
      await producer(port)
      const clients = await resumed(port, 9000)
      // The last handshake has to end first: to encrypt 900 MB takes longer than the broker waits for that.
      await sleep(100)
      const frame = frameOf(PRODUCE.request, 9, produceTo([{ name: 't', records: batch(100_000) }]))
      const answers = await Promise.all(clients.map(({ tls }) => answerOf(tls, frame)))
      return `${answers.filter(({ length }) => length > 0).length} answered`
    },
  },
]
