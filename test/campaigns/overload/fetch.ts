import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { FETCH_REQUEST } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { answerOf, plainSocket } from '../../support/server/hand-made-tls.ts'
import { AttackClient, frameOf } from './client.ts'
import { FETCH, LIST_OFFSETS, METADATA, PRODUCE } from './exchanges.ts'
import type { Attack, Scenario } from './scenario.ts'
import { connectAll, connectInPortions, sendAll, crowd } from './support/crowds.ts'
import {
  batch,
  createTopics,
  ELEMENTS,
  fetchOf,
  metadataOf,
  produceTo,
  range,
  requestOf,
} from './support/requests.ts'

const FETCHING_MS = 4000

/** Sends fetches slowly whose waits end at one moment. @param frameFor gets the time until a moment that is the same for all */
async function aimed(
  sockets: readonly Socket[],
  frameFor: (ms: number, i: number) => Buffer,
): Promise<void> {
  const dueAt = performance.now() + 3000
  for (const [i, socket] of sockets.entries()) {
    socket.resume().write(frameFor(Math.round(dueAt - performance.now()), i))
    if (i % 4 === 0) await sleep(1)
  }
  await sleep(dueAt + 1500 - performance.now())
}

/** Appends the same short batch `count` times to each partition of `t`. */
async function repeat(client: AttackClient, partitions: number, count: number): Promise<void> {
  const request = requestOf(
    't',
    range(partitions).flatMap((i) => range(count).map(() => i)),
    batch(0),
  )
  const [topic = assert.fail()] = request.topicData
  for (let at = 0; at < topic.partitionData.length; at += 10_000) {
    const topicData = [{ ...topic, partitionData: topic.partitionData.slice(at, at + 10_000) }]
    await sendAll([client], { ...request, topicData })
  }
}

function waitingForMore(count: number, intervalBytes: number): Omit<Scenario, 'name'> {
  return {
    run: async (port) => {
      await createTopics(port, ['t'], 1, { 'index.interval.bytes': `${intervalBytes}` })
      const producer = await AttackClient.connect(port)
      const short = { name: 't', records: batch(1) }
      await producer.call(PRODUCE, 9, produceTo(range(12_000).map(() => short)))
      const request = fetchOf('t', [0], { fetchOffset: 12_000n })
      for (const client of await connectAll(port, count)) {
        await client.call(FETCH, 12, request)
        client.socket.write(frameOf(FETCH.request, 12, { ...request, maxWaitMs: 60_000 }))
      }
      for (const end = Date.now() + FETCHING_MS; Date.now() < end; await sleep(1))
        await producer.call(PRODUCE, 9, produceTo([short]))
      return 'done'
    },
  }
}

function sessions(count: number, batches: number, interval: number): Omit<Scenario, 'name'> {
  return {
    run: async (port) => {
      await createTopics(port, ['t'], 100, { 'index.interval.bytes': String(interval) })
      await repeat(await AttackClient.connect(port), 100, batches)
      const fetchOffset = BigInt(batches - 1)
      const full = { ...fetchOf('t', range(100), { sessionEpoch: 0, fetchOffset }), maxBytes: 1 }
      const end = Date.now() + FETCHING_MS
      let answers = 0
      const poll = async (client: AttackClient): Promise<void> => {
        const { sessionId = 0 } = (await client.call(FETCH, 12, full)) ?? {}
        for (let sessionEpoch = 1; Date.now() < end; sessionEpoch++, answers++) {
          const answer = await client.call(FETCH, 12, {
            ...full,
            topics: [],
            sessionId,
            sessionEpoch,
          })
          assert.equal(answer?.errorCode, 0)
        }
      }
      await Promise.all((await connectInPortions(port, count)).map(poll))
      return `${answers} answered`
    },
  }
}

export const FETCH_ATTACKS: readonly Attack[] = [
  {
    name: 'wake-consumers',
    guard: 'the lanes of waiting fetches',
    load: '1000 consumers that wait for one partition, and an append',
    run: async (port) => {
      await createTopics(port, ['awaited'])
      const clients = await connectAll(port, 1000)
      const fetch = frameOf(FETCH_REQUEST, 12, {
        ...fetchOf('awaited', [0], { maxWaitMs: 60_000 }),
        minBytes: 1,
      })
      for (const { socket } of clients) socket.write(fetch)
      await sleep(2000)
      const honest = await AttackClient.connect(port)
      const startedAt = performance.now()
      await honest.call(PRODUCE, 9, produceTo([{ name: 'awaited', records: batch(10) }]))
      await Promise.all(clients.map((client) => client.receive()))
      const ms = performance.now() - startedAt
      for (const client of [...clients, honest]) client.close()
      return `all have the record after ${ms.toFixed(0)} ms`
    },
  },
  {
    name: 'wide-consumers',
    guard: 'the lanes of large waiting fetches',
    load: '30 consumers of 2000 partitions each, beside a producer',
    run: async (port) => {
      await createTopics(port, ['wide'], 2000)
      const clients = await connectAll(port, 30)
      const end = performance.now() + FETCHING_MS
      let fetches = 0
      const consumers = clients.map(async (client) => {
        const partitions = range(2000)
        let sessionId = 0
        for (let sessionEpoch = 0; performance.now() < end; sessionEpoch++) {
          const full = fetchOf('wide', partitions, { maxWaitMs: 500, sessionEpoch })
          const request = sessionEpoch === 0 ? full : { ...full, topics: [], sessionId }
          const answer = await client.call(FETCH, 12, { ...request, minBytes: 1 })
          sessionId = answer?.sessionId ?? 0
          if (sessionId === 0) throw new Error(`no session, error code ${answer?.errorCode}`)
          fetches++
        }
        client.close()
      })
      const honest = await AttackClient.connect(port)
      while (performance.now() < end) {
        await honest.call(PRODUCE, 9, produceTo([{ name: 'wide', records: batch(10) }]))
        await sleep(700)
      }
      await Promise.all(consumers)
      honest.close()
      return `${fetches} fetches`
    },
  },
  {
    name: 'sessions',
    guard: 'kafkats.max.fetch.partitions',
    load: `ten full fetches with a session, each of ${ELEMENTS} unknown partitions`,
    run: async (port) => {
      const client = await AttackClient.connect(port)
      let sessions = 0
      for (let i = 0; i < 10; i++) {
        const fetch = fetchOf(`none-${i}`, range(ELEMENTS), { sessionEpoch: 0 })
        const answer = await client.call(FETCH, 12, fetch)
        if ((answer?.sessionId ?? 0) !== 0) sessions++
      }
      client.close()
      return `${sessions} sessions`
    },
  },
  {
    name: 'expiries',
    guard: 'the lane of fetch expiries',
    load: '4000 fetches whose waits end together',
    run: async (port) => {
      await (await AttackClient.connect(port)).call(METADATA, 12, metadataOf('t'))
      const sockets = await crowd(4000, () => plainSocket(port))
      const frameFor = (maxWaitMs: number): Buffer =>
        frameOf(FETCH.request, 12, fetchOf('t', [0], { maxWaitMs }))
      for (const socket of sockets) await answerOf(socket, frameFor(0))
      await aimed(sockets, frameFor)
      return 'done'
    },
  },
  {
    name: 'min-bytes',
    guard: 'the lane of fetch sizes',
    load: '1000 consumers that wait for 1 MB of short records',
    ...waitingForMore(1000, 4096),
  },
  {
    name: 'slow-reads',
    guard: 'the lane slowReads',
    load: '30 consumers of 100 partitions with sparse indexes',
    ...sessions(30, 500, 1_048_576),
  },
  {
    name: 'search-by-time',
    guard: 'the lanes of long requests',
    load: 'ten searches by time in a zstd batch that decompresses to 100 MB',
    run: async (port) => {
      await createTopics(port, ['search'])
      const client = await AttackClient.connect(port)
      const records = batch(100_000_000, 'zstd')
      await client.call(PRODUCE, 9, produceTo([{ name: 'search', records }]))
      const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 0n }]
      const topics = [{ name: 'search', partitions }]
      const offsets = new Set<bigint | undefined>()
      for (let i = 0; i < 10; i++) {
        const answer = await client.call(LIST_OFFSETS, 7, {
          ...{ replicaId: -1, isolationLevel: 0, topics, timeoutMs: 30_000 },
        })
        offsets.add(answer?.topics[0]?.partitions[0]?.offset)
      }
      client.close()
      return `offset ${[...offsets].join(', ')}`
    },
  },
]
