import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ListOffsetsRequest } from '../../../src/kafka/protocol/messages/list-offsets-request.ts'
import { PRODUCE_REQUEST } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { AttackClient, frameOf } from './client.ts'
import { API_VERSIONS, LIST_OFFSETS, PRODUCE } from './exchanges.ts'
import type { Attack } from './scenario.ts'
import { connectAll } from './support/crowds.ts'
import {
  batch,
  COMPACTED_AT_ONCE,
  createTopics,
  fill,
  produceTo,
  range,
} from './support/requests.ts'

function tinyRecords(count: number, compressionType: 'none' | 'zstd' = 'none'): Buffer {
  const builder = new BatchBuilder({ compressionType })
  const now = BigInt(Date.now())
  for (let i = 0; i < count; i++) builder.append(now, { key: null, value: null })
  return builder.build() ?? Buffer.alloc(0)
}

function withHeaders(records: number, count: number): Buffer {
  const builder = new BatchBuilder({ compressionType: 'zstd' })
  const header = { key: Buffer.alloc(0), value: null }
  const record = {
    key: Buffer.from('k'),
    value: Buffer.alloc(0),
    headers: range(count).map(() => header),
  }
  for (let i = 0; i < records; i++) builder.append(BigInt(Date.now()), record)
  return builder.build() ?? Buffer.alloc(0)
}

/** For the first record of each partition. */
function search(name: string, count: number): ListOffsetsRequest {
  const partitions = range(count).map((partitionIndex) => ({
    partitionIndex,
    currentLeaderEpoch: -1,
    timestamp: 0n,
  }))
  return { replicaId: -1, isolationLevel: 0, timeoutMs: 30_000, topics: [{ name, partitions }] }
}

/** A client that the broker has answered once. */
async function accepted(port: number): Promise<AttackClient> {
  const client = await AttackClient.connect(port)
  const request = { clientSoftwareName: '', clientSoftwareVersion: '', clusterId: null, nodeId: -1 }
  await client.call(API_VERSIONS, 0, request)
  return client
}

export const PRODUCE_ATTACKS: readonly Attack[] = [
  {
    name: 'compression-bombs',
    guard: 'decompression in the batch workers',
    load: '10 zstd batches that unpack to 100 MB each',
    run: async (port) => {
      const names = range(10).map((i) => `bomb-${i}`)
      await createTopics(port, names)
      const client = await AttackClient.connect(port)
      const records = batch(100_000_000, 'zstd')
      const answer = await client.call(
        PRODUCE,
        9,
        produceTo(names.map((name) => ({ name, records: Buffer.from(records) }))),
      )
      client.close()
      const codes = new Set(
        answer?.responses.map(({ partitionResponses: [first] }) => first?.errorCode),
      )
      return `${records.length} bytes each; error codes ${[...codes].join(', ')}`
    },
  },
  {
    name: 'many-headers',
    guard: 'the limit of headers',
    load: 'records with 10,000 and 500,000 headers that are rebuilt, searched and compacted',
    run: async (port) => {
      await createTopics(port, ['kept'], 1, COMPACTED_AT_ONCE)
      await createTopics(port, ['packed'], 1, { 'compression.type': 'lz4' })
      const client = await AttackClient.connect(port)
      const codes = new Set<number | undefined>()
      for (const records of [
        withHeaders(1, 500_000),
        withHeaders(300, 10_000),
        withHeaders(1, 1),
      ]) {
        const answer = await client.call(
          PRODUCE,
          9,
          produceTo(['kept', 'packed'].map((name) => ({ name, records }))),
        )
        for (const { partitionResponses } of answer?.responses ?? [])
          codes.add(partitionResponses[0]?.errorCode)
      }
      await client.call(LIST_OFFSETS, 7, search('kept', 1))
      await sleep(2000)
      return `error codes ${[...codes].join(', ')}`
    },
  },
  {
    name: 'recompression',
    guard: 'rebuilding batches in the batch workers',
    load: '20 MB of tiny records for 20 topics with compression.type=lz4',
    run: async (port) => {
      const names = range(20).map((i) => `tiny-${i}`)
      await createTopics(port, names, 1, { 'compression.type': 'lz4' })
      const client = await AttackClient.connect(port)
      const records = tinyRecords(110_000)
      const startedAt = performance.now()
      const answer = await client.call(
        PRODUCE,
        9,
        produceTo(names.map((name) => ({ name, records }))),
      )
      client.close()
      const codes = new Set(answer?.responses.map((each) => each.partitionResponses[0]?.errorCode))
      const ms = performance.now() - startedAt
      return `${ms.toFixed(0)} ms; error codes ${[...codes].join(', ')}`
    },
  },
  {
    name: 'many-producer-ids',
    guard: 'encoding producer snapshots in steps',
    load: '100,000 idempotent producers in one partition, and five new segments',
    run: async (port) => {
      await createTopics(port, ['known'], 1, { 'segment.bytes': '33554432' })
      await Promise.all(
        (await connectAll(port, 10)).map(async (client, i) => {
          for (const k of range(10_000)) {
            const producer = {
              producerId: BigInt(10_000 * i + k),
              producerEpoch: 0,
              baseSequence: 0,
            }
            const builder = new BatchBuilder(producer)
            builder.append(BigInt(Date.now()), { key: null, value: null })
            const request = produceTo([{ name: 'known', records: builder.build() ?? null }])
            await client.call(PRODUCE, 9, request)
          }
        }),
      )
      const client = await AttackClient.connect(port)
      const large = produceTo([{ name: 'known', records: batch(1_000_000) }])
      for (let i = 0; i < 170; i++) {
        const answer = await client.call(PRODUCE, 9, large)
        assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
      }
      return 'done'
    },
  },
  {
    name: 'waiting-batches',
    guard: 'the append budget',
    load: '3000 compressed batches that wait for the disk',
    run: async (port) => {
      await createTopics(port, ['t'], 3000, { 'compression.type': 'uncompressed' })
      const client = await AttackClient.connect(port)
      const [small, packed] = [batch(1), batch(500_000, 'zstd')]
      // The first batch of a log waits for the disk, and the last logs wait longest.
      const partitionData = [
        ...range(3000).map((index) => ({ index, records: small })),
        ...range(3000).map((i) => ({ index: 2900 + (i % 100), records: packed })),
      ]
      const topicData = [{ name: 't', topicId: ZERO_UUID, partitionData }]
      const answer = await client.call(PRODUCE, 9, { ...produceTo([]), topicData })
      assert(answer?.responses[0]?.partitionResponses.every(({ errorCode }) => errorCode === 0))
      return 'all appended'
    },
  },
  {
    name: 'full-speed',
    guard: 'the writer thread',
    load: '200 producers of 16 KB batches to 1000 partitions, as fast as they can',
    run: async (port) => {
      const names = range(100).map((i) => `topic-${i}`)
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
          while (sent < 3000) {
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
