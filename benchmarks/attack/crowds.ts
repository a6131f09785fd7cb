import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { DESCRIBE_CONFIGS_REQUEST } from '../../src/protocol/messages/describe-configs-request.ts'
import { FETCH_REQUEST } from '../../src/protocol/messages/fetch-request.ts'
import { METADATA_REQUEST } from '../../src/protocol/messages/metadata-request.ts'
import { PRODUCE_REQUEST } from '../../src/protocol/messages/produce-request.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../src/protocol/messages/sasl-handshake-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import {
  answeredOf,
  type Attack,
  batch,
  connectAll,
  createTopics,
  fetchOf,
  fill,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { API_VERSIONS } from './exchanges.ts'

/** Consumers of one partition whose fetches wait. */
async function waiting(port: number, count: number): Promise<AttackClient[]> {
  await createTopics(port, ['awaited'])
  const clients: AttackClient[] = []
  while (clients.length < count) clients.push(...(await connectAll(port, 40)))
  const fetch = frameOf(FETCH_REQUEST, 12, fetchOf('awaited', [0], { maxWaitMs: 60_000 }))
  for (const { socket } of clients) socket.write(fetch)
  await sleep(2000)
  return clients
}

/** A client that the broker has answered once. */
async function accepted(port: number): Promise<AttackClient> {
  const client = await AttackClient.connect(port)
  const request = { clientSoftwareName: '', clientSoftwareVersion: '', clusterId: null, nodeId: -1 }
  await client.call(API_VERSIONS, 0, request)
  return client
}

/** Clients that send a request, and read nothing for `ms`. */
async function neverRead(port: number, count: number, frame: Buffer, ms: number): Promise<string> {
  const clients = await connectAll(port, count)
  for (const { socket } of clients) socket.pause().write(frame)
  await sleep(ms)
  for (const client of clients) client.close()
  return `${ms / 1000} s`
}

/** Attacks by the number of connections that do the same at the same moment. */
export const ATTACKS_BY_CROWDS: readonly Attack[] = [
  {
    name: '4000 waiting consumers that each send 120 KB more',
    run: async (port) => {
      const clients = await waiting(port, 4000)
      const next = produceTo([{ name: 'awaited', records: batch(120_000) }])
      const frame = frameOf(PRODUCE_REQUEST, 9, next)
      for (const { socket } of clients) socket.write(frame)
      await sleep(3000)
      const open = clients.filter(({ isClosed }) => !isClosed).length
      for (const client of clients) client.close()
      return `${open} stay connected`
    },
  },
  {
    name: '5000 waiting consumers that are reset together',
    run: async (port) => {
      for (const { socket } of await waiting(port, 5000)) socket.resetAndDestroy()
      await sleep(1000)
      return 'done'
    },
  },
  {
    name: '200 clients that ask for the settings of 2000 topics and never read',
    run: async (port) => {
      const names = range(2000).map((i) => `topic-${i}`)
      await createTopics(port, names)
      const resources = names.map((resourceName) => ({
        ...{ resourceType: 2, resourceName, configurationKeys: null },
      }))
      const query = { resources, includeSynonyms: true, includeDocumentation: true }
      return neverRead(port, 200, frameOf(DESCRIBE_CONFIGS_REQUEST, 4, query), 15_000)
    },
  },
  {
    name: '300 consumers that fetch 10 MB of 2000 partitions and never read',
    run: async (port) => {
      await createTopics(port, ['wide'], 2000)
      await fill(port, 'wide', 2000, 5000)
      return neverRead(port, 300, frameOf(FETCH_REQUEST, 12, fetchOf('wide', range(2000))), 10_000)
    },
  },
  {
    name: '300 producers to 24,000 unknown partitions each',
    run: async (port) => {
      const partitionData = range(24_000).map((index) => ({ index, records: null }))
      const topicData = [{ name: 'none', topicId: ZERO_UUID, partitionData }]
      const frame = frameOf(PRODUCE_REQUEST, 9, { ...produceTo([]), topicData })
      return neverRead(port, 300, frame, 8000)
    },
  },
  {
    name: '250 clients that ask for the same 850 new topics',
    run: (port) => {
      const frame = frameOf(METADATA_REQUEST, 12, {
        topics: range(850).map((i) => ({ name: `topic-${i}`, topicId: ZERO_UUID })),
        allowAutoTopicCreation: true,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      })
      return answeredOf(port, 250, frame)
    },
  },
  {
    name: '5000 clients that keep sending after their mechanism of SASL was refused',
    sasl: true,
    run: async (port) => {
      const address = { port, host: '127.0.0.1', allowHalfOpen: true }
      const sockets = range(5000).map(() =>
        connect(address)
          .on('error', () => undefined)
          .resume(),
      )
      await Promise.all(sockets.map((socket) => once(socket, 'connect')))
      await sleep(1000)
      const hello = frameOf(SASL_HANDSHAKE_REQUEST, 1, { mechanism: 'NONE' })
      const junk = Buffer.alloc(256 * 1024)
      for (const socket of sockets) {
        const send = (): void => {
          if (!socket.destroyed) socket.write(junk, () => setImmediate(send))
        }
        socket.write(hello, send)
      }
      await sleep(4000)
      const bytes = sockets.reduce((sum, { bytesWritten }) => sum + bytesWritten, 0)
      for (const socket of sockets) socket.destroy()
      return `${(bytes / 1e6).toFixed(0)} MB sent`
    },
  },
  {
    name: 'one producer of 1 MB batches, five at a time, as fast as it can',
    run: (port) => produceAlone(port, 1_000_000, 4000),
  },
  {
    name: 'one producer of 16 KB batches, five at a time, as fast as it can',
    run: (port) => produceAlone(port, 16_000, 60_000),
  },
  {
    name: '200 producers of 16 KB batches to 500 topics with 10 partitions, as fast as they can',
    run: async (port) => {
      const names = range(500).map((i) => `topic-${i}`)
      await createTopics(port, names, 10)
      for (const name of names) await fill(port, name, 10, 10)
      const records = batch(16_000)
      const partitionData = range(10).map((index) => ({ index, records }))
      const frames = names.map((name) => {
        const topicData = [{ name, topicId: ZERO_UUID, partitionData }]
        return frameOf(PRODUCE_REQUEST, 9, { ...produceTo([]), topicData })
      })
      // Kafka lets 50 connections wait to be accepted, and the system resets some of the others.
      const clients: AttackClient[] = []
      while (clients.length < 200) clients.push(await accepted(port))
      const startedAt = performance.now()
      let sent = 0
      await Promise.all(
        clients.map(async (client) => {
          while (sent < 20_000) {
            client.socket.write(frames[sent++ % frames.length] ?? '')
            if ((await client.receive()) === undefined) throw new Error('a producer was closed')
          }
          client.close()
        }),
      )
      const bytesPerMs = (sent * 10 * records.length) / (performance.now() - startedAt)
      return `${(bytesPerMs / 1000).toFixed(0)} MB/s`
    },
  },
]

/** @returns the throughput */
async function produceAlone(port: number, bytes: number, count: number): Promise<string> {
  await createTopics(port, ['heavy'])
  const client = await AttackClient.connect(port)
  const frame = frameOf(PRODUCE_REQUEST, 9, produceTo([{ name: 'heavy', records: batch(bytes) }]))
  const startedAt = performance.now()
  for (let sent = 0; sent < count + 5; sent++) {
    if (sent >= 5 && (await client.receive()) === undefined)
      throw new Error('the producer was closed')
    if (sent < count) client.socket.write(frame)
  }
  return `${((bytes * count) / 1000 / (performance.now() - startedAt)).toFixed(0)} MB/s`
}
