import assert from 'node:assert/strict'
import { randomBytes, randomInt } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { writeRequest } from '../../../src/protocol/frame.ts'
import {
  answerOf,
  HandMadeTls,
  helloOf,
  plainSocket,
} from '../../../test/support/server/hand-made-tls.ts'
import { type Attack, batch, createTopics, fetchOf, produceTo, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { commit, remove } from '../deletions.ts'
import {
  ALTER_CLIENT_QUOTAS,
  DELETE_GROUPS,
  DESCRIBE_CONFIGS,
  FETCH,
  LIST_OFFSETS,
  METADATA,
  OFFSET_FETCH,
  PRODUCE,
} from '../exchanges.ts'
import { foreignTopics, grant } from '../member/metadata.ts'
import { crowd, producer, resumed } from '../node/ciphers.ts'
import { searchOf } from '../node/extremes.ts'
import { metadataOf } from '../node/lanes.ts'
import { requestOf } from '../node/waiting.ts'

const SCRAPE = 'GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n'

const oneOf = <T>(...all: readonly T[]): T => all[randomInt(all.length)] as T
const descriptors = (root: string): number => readdirSync(`/proc/${root.split('/')[2]}/fd`).length

async function scraper(port: number, head = SCRAPE): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.2' }).on('error', () => undefined)
  await once(socket, 'connect')
  socket.write(head)
  return socket
}

async function gauge(port: number, name: string): Promise<number> {
  const answer = await fetch(`http://127.0.0.2:${port}/metrics`)
  assert.equal(answer.status, 200)
  return Number(new RegExp(`^${name} (.*)`, 'm').exec(await answer.text())?.[1])
}

/** So many loops side by side. @returns the number of rounds */
async function during(ms: number, loops: number, round: () => Promise<unknown>): Promise<number> {
  const end = performance.now() + ms
  let rounds = 0
  await Promise.all(
    range(loops).map(async () => {
      for (; performance.now() < end; rounds++) await round()
    }),
  )
  return rounds
}

function generations(stays: boolean): Attack {
  return {
    name: `reefs: scrapers that ${stays ? 'stop reading' : 'leave'}, and 12 times 20,000 groups that come and go`,
    metrics: true,
    run: async (port) => {
      await createTopics(port, ['t'])
      const admin = await connectToCoordinators(port)
      const clients = await crowd(50, () => AttackClient.connect(port))
      const held: Socket[] = []
      for (const round of range(12)) {
        const ids = range(20_000).map((i) => `${round}-${i}€`.padEnd(1024, 'g'))
        await Promise.all(
          clients.map(async (client, i) => {
            for (const id of ids.slice(400 * i, 400 * (i + 1)))
              assert.equal(await commit(client, id, ['t']), 0)
          }),
        )
        held.push(await scraper(port))
        await sleep(200)
        if (!stays) held.pop()?.destroy()
        while (ids.length > 0)
          await admin.call(DELETE_GROUPS, 2, { groupsNames: ids.splice(-1000) })
      }
      const groups = await gauge(port, 'kafka_coordinator_group_groupmetadatamanager_numgroups')
      return `${groups} groups, a heap of ${Math.round((await gauge(port, 'nodejs_heap_size_used_bytes')) / 1e6)} MB`
    },
  }
}

async function socketsOf(port: number, count: number, tls: boolean): Promise<Socket[]> {
  if (!tls) return crowd(count, () => plainSocket(port))
  return (await resumed(port, count)).map((each) => each.tls)
}

/** Sends at leisure. @param frameFor gets the time until a moment that is the same for all */
async function aimed(
  sockets: readonly Socket[],
  frameFor: (ms: number, i: number) => Buffer,
): Promise<void> {
  const dueAt = performance.now() + 8000
  for (const [i, socket] of sockets.entries()) {
    socket.resume().write(frameFor(Math.round(dueAt - performance.now()), i))
    if (i % 4 === 0) await sleep(1)
  }
  await sleep(dueAt + 3000 - performance.now())
}

/** Attacks by timers that fire together, by scrapers, and by clients of TLS or without rights. */
export const ATTACKS_ON_REEFS: readonly Attack[] = [
  generations(true),
  generations(false),
  {
    name: 'reefs: 9500 silent clients whose time for a hello ends together',
    tls: true,
    run: async (port) => {
      const sockets = await crowd(9500, async () => (await plainSocket(port)).resume())
      await sleep(12_000)
      return `${sockets.filter(({ destroyed }) => destroyed).length} closed`
    },
  },
  {
    name: 'reefs: 9000 clients that are reset together inside their handshakes',
    tls: true,
    run: async (port) => {
      const sockets = await crowd(9000, async () => {
        const socket = await plainSocket(port)
        await answerOf(socket, helloOf())
        return socket
      })
      const open = sockets.filter(({ destroyed }) => !destroyed)
      for (const socket of open) socket.resetAndDestroy()
      await sleep(3000)
      return `${open.length} reset`
    },
  },
  ...(
    [
      [2000, false],
      [9000, false],
      [9000, true],
    ] as const
  ).map(([count, tls]): Attack => ({
    name: `reefs: ${count} fetches ${tls ? 'with' : 'without'} TLS whose waits end together`,
    tls,
    run: async (port) => {
      await (await AttackClient.connect(port, tls)).call(METADATA, 12, metadataOf('t'))
      const sockets = await socketsOf(port, count, tls)
      const frameFor = (maxWaitMs: number): Buffer =>
        frameOf(FETCH.request, 12, fetchOf('t', [0], { maxWaitMs }))
      for (const socket of sockets) await answerOf(socket, frameFor(0))
      await aimed(sockets, frameFor)
      return 'done'
    },
  })),
  // The buffers of loopback take all of these answers. Run it in `unshare -rn`, after `ip link set lo up mtu 1500`, with
  // "4096 8192 8192" in /proc/sys/net/ipv4/tcp_wmem and "4096 16384 16384" in tcp_rmem.
  ...[false, true].map((tls): Attack => ({
    name: `reefs: 4500 clients ${tls ? 'with' : 'without'} TLS whose unread answers are swept together`,
    tls,
    run: async (port, root) => {
      const sockets = await socketsOf(port, 4500, tls)
      const frame = frameOf(DESCRIBE_CONFIGS.request, 4, {
        resources: [{ resourceType: 2, resourceName: 'n'.repeat(16_500), configurationKeys: null }],
        includeSynonyms: false,
        includeDocumentation: false,
      })
      const all = Buffer.concat(range(12).map(() => frame))
      for (const socket of sockets) {
        socket.pause().write(all)
        await sleep(2)
      }
      await sleep(6000)
      return `${descriptors(root)} descriptors`
    },
  })),
  {
    name: 'reefs: clients of TLS that break off at random while they are answered',
    tls: true,
    metrics: true,
    run: async (port, root) => {
      const append = await producer(port)
      for (let i = 0; i < 10; i++) await append(900_000)
      const frames = [
        frameOf(FETCH.request, 12, fetchOf('t', [0])),
        frameOf(FETCH.request, 12, fetchOf('t', [0], { fetchOffset: 10n, maxWaitMs: 5 })),
        frameOf(METADATA.request, 12, metadataOf('t')),
        frameOf(PRODUCE.request, 9, {
          ...produceTo([{ name: 'u', records: batch(9000) }]),
          acks: 0,
        }),
        Buffer.alloc(0),
      ]
      const before = descriptors(root)
      const rounds = await during(15_000, 20, async () => {
        const client = await HandMadeTls.connect(port)
        const { socket } = client
        const ask = (): unknown => socket.write(client.data(oneOf(...frames)))
        for (let i = randomInt(12); i > 0; i--) {
          await oneOf<() => unknown>(
            ask,
            ask,
            ask,
            () => socket.write(client.keyUpdate()),
            () => socket.pause(),
            () => sleep(randomInt(5)),
          )()
        }
        oneOf<() => unknown>(
          () => socket.write(randomBytes(50)),
          () => socket.write(client.data(randomBytes(20)).fill(0, 20)),
          () => socket.write(client.halfKeyUpdate(), ask),
          () => socket.end(),
          ask,
        )()
        await sleep(randomInt(30))
        if (socket.writable && randomInt(2) === 0) socket.resetAndDestroy()
        else socket.destroy()
      })
      await sleep(3000)
      const connections = await gauge(port, 'kafka_server_socket_server_metrics_connection_count')
      const outcome = `${rounds} clients left ${connections - 2} connections and ${descriptors(root) - before} descriptors`
      assert.equal(connections, 2, outcome)
      return outcome
    },
  },
  {
    name: 'reefs: scrapers with odd heads that break off at random',
    metrics: true,
    run: async (port) => {
      const end = (): string => oneOf('\r\n', '\r\n', '\r\n', '\r\n', '\n', '\r')
      const field = (): string =>
        oneOf(
          'Connection: keep-alive',
          'Connection: upgrade',
          'Upgrade: h2c',
          'Expect: 100-continue',
          'Content-Length: 1',
          'Transfer-Encoding: chunked',
          'Transfer-Encoding: gzip',
          'X:',
          ' x',
        ) + end()
      const head = (): string =>
        `${oneOf('GET', 'GET', 'HEAD', 'CONNECT', 'PRI')} /metrics${oneOf(' HTTP/1.1', ' HTTP/1.0', ' HTTP/2.0', '')}${end()}Host: a\r\n${range(randomInt(4)).map(field).join('')}${end()}`
      const rounds = await during(8000, 12, async () => {
        const socket = await scraper(port, head() + SCRAPE)
        if (randomInt(3) > 0) await sleep(randomInt(4))
        if (randomInt(2) === 0) socket.resetAndDestroy()
        else socket.destroy()
      })
      await sleep(2000)
      await Promise.all(range(12).map(() => gauge(port, 'process_cpu_seconds_total')))
      return `${rounds} scrapers`
    },
  },
  {
    name: 'reefs: clients without rights that name 24,000 partitions of a topic of 32 KB',
    cluster: (controller) => {
      foreignTopics(String)(controller, 0)
      grant(controller, { resourceName: 'light' })
    },
    run: async (port) => {
      const [name, all] = ['n'.repeat(32_000), range(24_000)]
      const frames = [
        frameOf(FETCH.request, 12, fetchOf(name, all)),
        frameOf(PRODUCE.request, 9, requestOf(name, all, batch(0))),
        frameOf(LIST_OFFSETS.request, 7, searchOf(name, -1n, all.length)),
        frameOf(OFFSET_FETCH.request, 7, {
          groupId: 'g',
          groups: [],
          requireStable: false,
          topics: [{ name, partitionIndexes: all }],
        }),
      ]
      const times: number[] = []
      for (const frame of frames) {
        const startedAt = performance.now()
        await answerOf(await plainSocket(port), frame)
        times.push(Math.round(performance.now() - startedAt))
      }
      return `answered after ${times.join(', ')} ms`
    },
  },
  {
    name: 'reefs: 9000 producers whose throttles end together',
    run: async (port) => {
      await createTopics(port, ['t'])
      const admin = await AttackClient.connect(port)
      for (const thousand of range(9)) {
        const entries = range(1000).map((i) => ({
          entity: [{ entityType: 'client-id', entityName: `c${1000 * thousand + i}` }],
          ops: [{ key: 'producer_byte_rate', value: 100, remove: false }],
        }))
        await admin.call(ALTER_CLIENT_QUOTAS, 1, { entries, validateOnly: false })
      }
      await aimed(await socketsOf(port, 9000, false), (ms, i) => {
        const header = { apiVersion: 9, correlationId: 1, clientId: `c${i}` }
        const frame = (bytes: number): Buffer =>
          writeRequest(PRODUCE.request, header, produceTo([{ name: 't', records: batch(bytes) }]))
        // Beyond 1000 bytes each costs 10 ms.
        return Buffer.concat([frame(900 + Math.round(ms / 10)), frame(100)])
      })
      return 'done'
    },
  },
  {
    name: 'reefs: stalled consumers with TLS that break off, and the deletion of their topic',
    tls: true,
    metrics: true,
    run: async (port, root) => {
      const admin = await AttackClient.connect(port, true)
      const request = fetchOf('t', [0])
      const counts: number[] = []
      for (const round of range(8)) {
        await admin.call(METADATA, 12, metadataOf('t'))
        await admin.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(900_000) }]))
        const clients = await Promise.all(range(20).map(() => HandMadeTls.connect(port)))
        const frames = Buffer.concat(range(20).map(() => frameOf(FETCH.request, 12, request)))
        for (const client of clients) client.socket.pause().write(client.data(frames))
        await sleep(700)
        if (round % 2 === 1) for (const { socket } of clients) socket.write(randomBytes(50))
        await sleep(100)
        for (const { socket } of clients) socket.resetAndDestroy()
        await remove(admin, 't')
        await sleep(500)
        counts.push(descriptors(root))
      }
      const connections = await gauge(port, 'kafka_server_socket_server_metrics_connection_count')
      return `${connections} connections; descriptors: ${counts.join(', ')}`
    },
  },
]
