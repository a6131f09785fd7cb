import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { FETCH_REQUEST } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { PRODUCE_REQUEST } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../../../src/kafka/protocol/messages/sasl-authenticate-request.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../../src/kafka/protocol/messages/sasl-handshake-request.ts'
import { plainSocket } from '../../support/server/hand-made-tls.ts'
import { AttackClient, frameOf } from './client.ts'
import { DESCRIBE_CONFIGS, OFFSET_COMMIT } from './exchanges.ts'
import type { Attack } from './scenario.ts'
import { connectToCoordinators, offsetsOf, OUTSIDER } from './support/coordinators.ts'
import { connectAll, crowd } from './support/crowds.ts'
import { batch, createTopics, createWide, fetchOf, produceTo, range } from './support/requests.ts'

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

const GET = 'GET /metrics HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n'

function connectToMetrics(port: number): Socket {
  return connect({ port, host: '127.0.0.1' }).on('error', () => undefined)
}

async function scrape(port: number): Promise<string> {
  const socket = connectToMetrics(port).resume()
  const startedAt = performance.now()
  socket.write(GET)
  await once(socket, 'close')
  return `${socket.bytesRead} bytes in ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Clients without a login send a token of PLAIN together. */
async function failLogins(
  port: number,
  count: number,
  tokenOf: (i: number) => string,
): Promise<string> {
  const clients = await connectAll(port, count)
  for (const client of clients) {
    client.socket.write(frameOf(SASL_HANDSHAKE_REQUEST, 1, { mechanism: 'PLAIN' }))
    await client.receive()
  }
  const frames = range(count).map((i) =>
    frameOf(SASL_AUTHENTICATE_REQUEST, 2, { authBytes: Buffer.from(tokenOf(i)) }),
  )
  const startedAt = performance.now()
  for (const [i, client] of clients.entries()) client.socket.write(frames[i] ?? '')
  for (const client of clients) await client.receive()
  return `all refused after ${(performance.now() - startedAt).toFixed(0)} ms`
}

const descriptors = (logDir: string): number =>
  readdirSync(`/proc/${logDir.split('/')[2]}/fd`).length

export const CONNECTION_ATTACKS: readonly Attack[] = [
  {
    name: 'mass-reset',
    guard: 'the lane closing',
    load: '5000 waiting consumers that are reset together',
    run: async (port) => {
      for (const { socket } of await waiting(port, 5000)) socket.resetAndDestroy()
      await sleep(1000)
      return 'done'
    },
  },
  {
    name: 'idle-sweep',
    guard: 'the lane sweep',
    load: '3000 clients whose unread responses time out together',
    run: async (port, logDir) => {
      const sockets = await crowd(3000, () => plainSocket(port))
      const frame = frameOf(DESCRIBE_CONFIGS.request, 4, {
        resources: [{ resourceType: 2, resourceName: 'n'.repeat(16_500), configurationKeys: null }],
        includeSynonyms: false,
        includeDocumentation: false,
      })
      const all = Buffer.concat(range(12).map(() => frame))
      for (const socket of sockets) {
        socket.pause().write(all)
        await sleep(1)
      }
      await sleep(6000)
      return `${descriptors(logDir)} descriptors`
    },
  },
  {
    name: 'pipelining',
    guard: 'the pause of reading while a request waits',
    load: '4000 waiting consumers that each send 120 KB more',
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
    name: 'before-login',
    guard: 'the memory budget of unauthenticated connections',
    load: '530 clients without a login that send the start of a frame of 512 KiB',
    sasl: true,
    run: async (port) => {
      const strangers = await connectAll(port, 530)
      const size = Buffer.alloc(4)
      size.writeInt32BE(524_288)
      for (const { socket } of strangers) socket.write(Buffer.concat([size, Buffer.alloc(520_000)]))
      await sleep(2000)
      const startedAt = performance.now()
      const honest = await AttackClient.connect(port)
      const isIn = await Promise.race([honest.login('secret'), sleep(30_000, false)])
      const ms = performance.now() - startedAt
      for (const client of [...strangers, honest]) client.close()
      return isIn ? `a login took ${ms.toFixed(0)} ms` : 'a login failed'
    },
  },
  {
    name: 'failed-logins',
    guard: 'the lanes logins and failedLogins',
    load: '5000 logins that fail together',
    sasl: true,
    run: (port) => failLogins(port, 5000, (i) => `\0user-${i}\0p`),
  },
  {
    name: 'metrics',
    guard: 'the lane metrics',
    load: 'metrics of 50,000 offsets of groups with ids of 3 KB',
    metrics: true,
    run: async (port, _, metricsPort) => {
      await createWide(port, 500)
      const client = await connectToCoordinators(port)
      const commit = { ...OUTSIDER, retentionTimeMs: -1n }
      for (const i of range(100)) {
        for (const from of [0, 250]) {
          const topics = offsetsOf(range(250).map((partition) => from + partition))
          await client.call(OFFSET_COMMIT, 8, {
            ...commit,
            groupId: `${i}`.padEnd(1000, '€'),
            topics,
          })
        }
      }
      return scrape(metricsPort)
    },
  },
]
