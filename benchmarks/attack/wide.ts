import { setTimeout as sleep } from 'node:timers/promises'
import { FETCH_REQUEST } from '../../src/protocol/messages/fetch-request.ts'
import { METADATA_REQUEST } from '../../src/protocol/messages/metadata-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { type Attack, connectAll, createWide, fetchOf, fill, range } from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { FETCH } from './exchanges.ts'

const PARTITIONS = 10_000

/** Attacks on one topic with as many partitions as a request may create. */
export const ATTACKS_ON_A_WIDE_TOPIC: readonly Attack[] = [
  {
    name: 'a fetch of 10,000 partitions with records, from the beginning, ten times',
    run: async (port) => {
      await createWide(port, PARTITIONS)
      const client = await AttackClient.connect(port)
      await fill(port, 'wide', PARTITIONS, 1000)
      const fetch = frameOf(FETCH_REQUEST, 12, fetchOf('wide', range(PARTITIONS)))
      const startedAt = performance.now()
      for (let i = 0; i < 10; i++) {
        client.socket.write(fetch)
        await client.receive()
      }
      client.close()
      return `${((performance.now() - startedAt) / 10).toFixed(0)} ms each`
    },
  },
  {
    name: '300 consumers that wait for 10,000 partitions each',
    run: async (port) => {
      await createWide(port, PARTITIONS)
      const clients = await connectAll(port, 300)
      const options = { maxWaitMs: 25_000 }
      const fetch = frameOf(FETCH_REQUEST, 12, fetchOf('wide', range(PARTITIONS), options))
      for (const { socket } of clients) socket.write(fetch)
      await sleep(20_000)
      for (const client of clients) client.close()
      return 'done'
    },
  },
  {
    name: '500 consumers that open 10,000 logs by their fetches after a kill',
    beforeKill: async (port) => {
      await createWide(port, PARTITIONS)
      await fill(port, 'wide', PARTITIONS, 100)
    },
    run: async (port) => {
      const startedAt = performance.now()
      const answers = (await connectAll(port, 500)).map(async (client, i) => {
        const own = range(20).map((partition) => 20 * i + partition)
        const answer = await client.call(FETCH, 12, fetchOf('wide', own))
        client.close()
        return answer?.responses[0]?.partitions.filter(({ errorCode }) => errorCode === 0) ?? []
      })
      const { length } = (await Promise.all(answers)).flat()
      return `${length} partitions read after ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
  {
    name: '1000 clients that ask for 10,000 partitions at once',
    run: async (port) => {
      await createWide(port, PARTITIONS)
      const clients = await connectAll(port, 1000)
      const topics = [{ name: 'wide', topicId: ZERO_UUID }]
      const operations = { includeClusterAuthorizedOperations: false }
      const query = frameOf(METADATA_REQUEST, 12, {
        ...{ ...operations, topics, allowAutoTopicCreation: false },
        includeTopicAuthorizedOperations: false,
      })
      const startedAt = performance.now()
      const waits = clients.map(async (client) => {
        client.socket.write(query)
        await client.receive()
        client.close()
        return performance.now() - startedAt
      })
      const ms = (await Promise.all(waits)).toSorted((a, b) => a - b)
      return `answered after ${ms[0]?.toFixed(0)} to ${ms.at(-1)?.toFixed(0)} ms`
    },
  },
]
