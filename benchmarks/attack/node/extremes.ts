import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { DELETE_RECORDS_REQUEST } from '../../../src/protocol/messages/delete-records-request.ts'
import { DELETE_RECORDS_RESPONSE } from '../../../src/protocol/messages/delete-records-response.ts'
import type { ListOffsetsRequest } from '../../../src/protocol/messages/list-offsets-request.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type Attack, batch, createTopics, fetchOf, fill, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { begin } from '../endings.ts'
import { FETCH, LIST_OFFSETS, PRODUCE } from '../exchanges.ts'
import { longestWait } from './hostages.ts'
import { msOf, recordOf } from './rolls.ts'
import { connectAll, requestOf, sendAll } from './waiting.ts'

const DELETE_RECORDS = { request: DELETE_RECORDS_REQUEST, response: DELETE_RECORDS_RESPONSE }

export function searchOf(name: string, timestamp: bigint, count = 1): ListOffsetsRequest {
  const partitions = range(count).map((partitionIndex) => ({
    partitionIndex,
    currentLeaderEpoch: -1,
    timestamp,
  }))
  return { replicaId: -1, isolationLevel: 0, timeoutMs: 30_000, topics: [{ name, partitions }] }
}

/** Appends the same short batch `count` times to each partition of `t`. */
export async function repeat(
  client: AttackClient,
  partitions: number,
  count: number,
): Promise<void> {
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

function belowStart(partitions: number, batches: number, interval: number): Attack {
  return {
    name: `extremes: an open transaction below the starts of ${partitions} logs, with index.interval.bytes=${interval}`,
    run: async (port) => {
      await createTopics(port, ['t'], partitions, { 'index.interval.bytes': String(interval) })
      const client = await connectToCoordinators(port)
      let producer = await begin(client, 600_000, 'open')
      while (producer.errorCode !== 0) producer = await begin(client, 600_000, 'open')
      const { producerId, producerEpoch } = producer
      const first = recordOf(0, {
        producerId,
        producerEpoch,
        baseSequence: 0,
        isTransactional: true,
      })
      const all = range(partitions)
      const opened = await client.call(PRODUCE, 12, {
        ...requestOf('t', all, first),
        transactionalId: 'open',
      })
      assert.equal(opened?.responses[0]?.partitionResponses.at(-1)?.errorCode, 0)
      await repeat(client, partitions, batches)
      const offset = BigInt(batches)
      const topics = [
        { name: 't', partitions: all.map((partitionIndex) => ({ partitionIndex, offset })) },
      ]
      const deleted = await client.call(DELETE_RECORDS, 2, { topics, timeoutMs: 30_000 })
      assert.equal(deleted?.topics[0]?.partitions[0]?.lowWatermark, offset)
      const request = { ...fetchOf('t', all, { fetchOffset: offset }), isolationLevel: 1 }
      return `fetched in ${await msOf(() => client.call(FETCH, 12, request))} ms`
    },
  }
}

function withHeaders(): Buffer {
  const builder = new BatchBuilder({ compressionType: 'zstd' })
  const headers = range(9900).map(() => ({ key: Buffer.alloc(0), value: Buffer.alloc(0) }))
  const now = BigInt(Date.now())
  for (let i = 0; i < 14; i++) builder.append(now, { key: null, value: null, headers })
  return builder.build() ?? assert.fail('no batch')
}

function tinyBatches(what: string, make: () => Buffer, configs = {}): Attack {
  return {
    name: `extremes: 300 producers of tiny batches ${what}`,
    run: async (port) => {
      await createTopics(port, ['t'], 1, configs)
      const clients = await connectAll(port, 300)
      const request = requestOf('t', [0], make())
      for (let i = 0; i < 3; i++) await sendAll(clients, request)
      return `frames of ${frameOf(PRODUCE.request, 9, request).length} bytes`
    },
  }
}

/** Attacks by short requests that take much work. */
export const ATTACKS_BY_EXTREMES: readonly Attack[] = [
  belowStart(100, 15_000, 1_048_576),
  belowStart(6000, 55, 4096),
  tinyBatches('with 140,000 headers', withHeaders),
  tinyBatches('that unpack to 1 MB', () => batch(1_000_000, 'zstd')),
  tinyBatches('to a topic with level 22 of zstd', () => batch(16_000, 'gzip'), {
    'compression.type': 'zstd',
    'compression.zstd.level': '22',
  }),
  {
    name: 'extremes: 300 clients that search 300,000 batches of one time and leave, and a new consumer',
    run: async (port) => {
      await createTopics(port, ['t', 'other'])
      await repeat(await AttackClient.connect(port), 1, 300_000)
      const frame = frameOf(LIST_OFFSETS.request, 7, searchOf('t', BigInt(Date.now())))
      await fill(port, 't', 1, 1)
      const clients = await connectAll(port, 300)
      for (const { socket } of clients) socket.write(frame)
      await sleep(200)
      for (const client of clients) client.close()
      return longestWait(async () =>
        (await AttackClient.connect(port)).call(LIST_OFFSETS, 7, searchOf('other', -1n)),
      )
    },
  },
  {
    name: 'extremes: 400 clients that search a batch of 19 MB, with requests of all sizes',
    run: async (port) => {
      await createTopics(port, ['t'], 1, { 'max.message.bytes': '20000000' })
      await fill(port, 't', 1, 19_000_000)
      const searches = (await connectAll(port, 400)).map(async (client, i) => {
        const request = searchOf('t', 0n, [1, 20, 110, 200, 990][i % 5])
        await client.call(LIST_OFFSETS, 7, request)
        await client.call(LIST_OFFSETS, 7, request)
      })
      return `answered after ${await msOf(() => Promise.all(searches))} ms`
    },
  },
]
