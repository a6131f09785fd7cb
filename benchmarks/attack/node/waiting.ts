// Appends and markers that wait for the disk.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { DELETE_RECORDS_REQUEST } from '../../../src/protocol/messages/delete-records-request.ts'
import { DELETE_RECORDS_RESPONSE } from '../../../src/protocol/messages/delete-records-response.ts'
import type { ProduceRequest } from '../../../src/protocol/messages/produce-request.ts'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type Attack, batch, createTopics, produceTo, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { PRODUCE } from '../exchanges.ts'
import { EIGHT_DAYS_MS, msOf, open, recordOf, withOldRecords } from './rolls.ts'

const DELETE_RECORDS = { request: DELETE_RECORDS_REQUEST, response: DELETE_RECORDS_RESPONSE }

export function requestOf(
  name: string,
  partitions: readonly number[],
  records: Buffer,
): ProduceRequest {
  const partitionData = partitions.map((index) => ({ index, records }))
  return { ...produceTo([]), topicData: [{ name, topicId: ZERO_UUID, partitionData }] }
}

export async function connectAll(port: number, count: number): Promise<readonly AttackClient[]> {
  const clients: AttackClient[] = []
  while (clients.length < count) clients.push(await AttackClient.connect(port))
  return clients
}

export async function sendAll(
  clients: readonly AttackClient[],
  request: ProduceRequest,
): Promise<string> {
  const frame = frameOf(PRODUCE.request, 9, request)
  for (const { socket } of clients) socket.write(frame)
  const answers = await Promise.all(clients.map((client) => client.receive()))
  return `${answers.filter(Boolean).length} answered`
}

/** Sends batches that begin segments in partition 0 of `t`, and does not wait for the answer. */
export async function beginSegments(port: number, count = 1900): Promise<void> {
  const parts = range(count).map((i) => ({
    name: 't',
    records: recordOf((count - i) * EIGHT_DAYS_MS),
  }))
  void (await AttackClient.connect(port)).call(PRODUCE, 9, produceTo(parts))
  await sleep(300)
}

export const ATTACKS_BY_WAITING: readonly Attack[] = [
  {
    name: '100 short batches that are stored as 19 MB each, behind 1900 new segments',
    run: async (port) => {
      await createTopics(port, ['t'], 1, {
        'compression.type': 'uncompressed',
        'max.message.bytes': '20000000',
      })
      const request = requestOf('t', [0], batch(19e6, 'zstd'))
      const clients = await connectAll(port, 100)
      await beginSegments(port)
      return sendAll(clients, request)
    },
  },
  {
    name: '4000 producers with 98 tiny batches each, behind 1900 new segments',
    run: async (port) => {
      await createTopics(port, ['t'])
      const clients = await connectAll(port, 4000)
      await beginSegments(port)
      return sendAll(clients, requestOf('t', range(98).fill(0), recordOf(0)))
    },
  },
  {
    name: 'markers that begin segments in 100 partitions after DeleteRecords',
    run: async (port) => {
      const client = await withOldRecords(port, 100, 1)
      const end = await open(client, 'id', 100)
      const partitions = range(100).map((partitionIndex) => ({ partitionIndex, offset: -1n }))
      await client.call(DELETE_RECORDS, 1, { topics: [{ name: 't', partitions }], timeoutMs: 0 })
      await sleep(2000)
      return `ended in ${await msOf(end)} ms`
    },
  },
  {
    name: '1500 short batches of 4100 records that are stored as 1 MB each, behind 1900 new segments',
    run: async (port) => {
      await createTopics(port, ['t'], 1, { 'compression.type': 'uncompressed' })
      const builder = new BatchBuilder({ compressionType: 'zstd' })
      const record = { key: null, value: Buffer.alloc(230) }
      for (let i = 0; i < 4100; i++) builder.append(BigInt(Date.now()), record)
      const clients = await connectAll(port, 1500)
      await beginSegments(port)
      return sendAll(clients, requestOf('t', [0], builder.build() ?? assert.fail('no batch')))
    },
  },
  {
    name: '200,000 batches that share a flush while 1500 topics begin segments',
    run: async (port) => {
      const names = range(1500).map((i) => `t${i}`)
      await createTopics(port, names)
      await createTopics(port, ['t'], 1, { 'flush.messages': '1' })
      const client = await AttackClient.connect(port)
      const send = (records: Buffer): Promise<unknown> =>
        client.call(PRODUCE, 9, produceTo(['t', ...names].map((name) => ({ name, records }))))
      await send(recordOf(EIGHT_DAYS_MS))
      await client.call(PRODUCE, 9, requestOf('t', [0], recordOf(0)))
      const clients = await connectAll(port, 2040)
      void send(recordOf(0))
      await sleep(200)
      return sendAll(clients, requestOf('t', range(98).fill(0), recordOf(0)))
    },
  },
]
