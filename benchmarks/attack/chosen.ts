import { strict as assert } from 'node:assert'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { DESCRIBE_LOG_DIRS_REQUEST } from '../../src/protocol/messages/describe-log-dirs-request.ts'
import { DESCRIBE_PRODUCERS_REQUEST } from '../../src/protocol/messages/describe-producers-request.ts'
import type { ListOffsetsRequest } from '../../src/protocol/messages/list-offsets-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  connectAll,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { connectToCoordinators, NEW_PRODUCER } from './coordinators.ts'
import {
  CREATE_TOPICS,
  FETCH,
  INIT_PRODUCER_ID,
  LIST_OFFSETS,
  OFFSET_FETCH,
  PRODUCE,
} from './exchanges.ts'

/** Numbers that fall into one bucket of a Map. V8: ComputeUnseededHash */
function colliding(count: number): number[] {
  const found: number[] = []
  for (let k = 1; found.length < count; k++) {
    let hash = ~k + (k << 15)
    hash ^= hash >>> 12
    hash += hash << 2
    hash = Math.imul(hash ^ (hash >>> 4), 2057)
    if (((hash ^ (hash >>> 16)) & 0x3fff) === 0) found.push(k)
  }
  return found
}

async function sendAndReset(port: number, frame: Buffer): Promise<void> {
  const { socket } = await AttackClient.connect(port)
  await new Promise((sent) => socket.write(frame, sent))
  await sleep(100)
  socket.resetAndDestroy()
}

/** Partitions that keep the thread for unpacking busy. */
function bombs(count: number): { name: string; records: Buffer }[] {
  const records = batch(100_000_000, 'zstd')
  return range(count).map(() => ({ name: 'bomb', records }))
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

/** Attacks by chosen numbers, and by requests that wait when their clients have gone. */
export const ATTACKS_BY_CHOICE: readonly Attack[] = [
  {
    name: 'four apis with 24,000 partition numbers that have the same hash',
    run: async (port) => {
      await createTopics(port, ['t'])
      const client = await connectToCoordinators(port)
      const partitions = colliding(24_000)
      const topics = [{ name: 't', partitionIndexes: partitions }]
      for (const frame of [
        frameOf(FETCH.request, 12, fetchOf('t', partitions)),
        frameOf(OFFSET_FETCH.request, 7, {
          groupId: 'g',
          topics,
          groups: [],
          requireStable: false,
        }),
        frameOf(DESCRIBE_PRODUCERS_REQUEST, 0, { topics }),
        frameOf(DESCRIBE_LOG_DIRS_REQUEST, 4, { topics: [{ topic: 't', partitions }] }),
      ]) {
        client.socket.write(frame)
        assert(await client.receive(), 'the connection was closed')
      }
      return 'all answered'
    },
  },
  {
    name: '340,000 producer ids that have the same hash, described by 100 clients',
    run: async (port) => {
      await createTopics(port, ['p'])
      const client = await AttackClient.connect(port)
      for (const round of range(34)) {
        const partitionData = range(10_000).map((k) => {
          const half = BigInt(10_000 * round + k)
          const builder = new BatchBuilder({
            producerId: (half << 32n) | half,
            producerEpoch: 0,
            baseSequence: 0,
          })
          builder.append(BigInt(Date.now()), { key: null, value: null })
          return { index: 0, records: builder.build() ?? null }
        })
        const topicData = [{ name: 'p', topicId: ZERO_UUID, partitionData }]
        await client.call(PRODUCE, 9, { ...produceTo([]), topicData })
      }
      const query = frameOf(DESCRIBE_PRODUCERS_REQUEST, 0, {
        topics: [{ name: 'p', partitionIndexes: [0] }],
      })
      for (const { socket } of await connectAll(port, 100)) socket.write(query)
      await sleep(5000)
      return 'done'
    },
  },
  {
    name: 'records with 10,000 and 500,000 headers that are rebuilt, searched and compacted',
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
      await sleep(5000)
      return `error codes ${[...codes].join(', ')}`
    },
  },
  {
    name: '100 wide ListOffsets in batches that unpack to 100 MB, each reset, and an honest one',
    run: async (port) => {
      await createTopics(port, ['bomb'], 10)
      const client = await AttackClient.connect(port)
      const partitionData = bombs(10).map(({ records }, index) => ({ index, records }))
      const topicData = [{ name: 'bomb', topicId: ZERO_UUID, partitionData }]
      await client.call(PRODUCE, 9, { ...produceTo([]), topicData })
      const frame = frameOf(LIST_OFFSETS.request, 7, search('bomb', 1100))
      await Promise.all(range(100).map(() => sendAndReset(port, frame)))
      const startedAt = performance.now()
      await client.call(LIST_OFFSETS, 7, search('none', 1100))
      return `answered after ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
  {
    name: '600 clients that search a batch of 1 MB which unpacks to 30 MB',
    run: async (port) => {
      await createTopics(port, ['bomb'])
      const builder = new BatchBuilder({ compressionType: 'zstd' })
      const value = Buffer.concat([randomBytes(950_000), Buffer.alloc(30_000_000)])
      builder.append(BigInt(Date.now()), { key: null, value })
      const client = await AttackClient.connect(port)
      await client.call(PRODUCE, 9, produceTo([{ name: 'bomb', records: builder.build() ?? null }]))
      let found = 0
      const all = (await connectAll(port, 600)).map(async (each) => {
        const answer = await each.call(LIST_OFFSETS, 7, search('bomb', 1))
        if (answer?.topics[0]?.partitions[0]?.offset === 0n) found++
      })
      await Promise.race([Promise.all(all), sleep(20_000)])
      return `${found} have found it`
    },
  },
  {
    name: '60 frames of 30 MB that wait to be unpacked, each reset after it is sent',
    run: async (port) => {
      await createTopics(port, ['bomb'])
      const frame = frameOf(
        PRODUCE.request,
        9,
        produceTo([...bombs(20), { name: 'none', records: Buffer.alloc(30_000_000) }]),
      )
      let sent = 0
      const sending = async (): Promise<void> => {
        for (; sent < 60; sent++) await sendAndReset(port, frame)
      }
      await Promise.race([sending(), sleep(10_000)])
      return `${sent} read in 10 s`
    },
  },
  {
    name: '200 producers to 24,000 partitions that wait to be unpacked',
    run: behindBombs({ producers: 200, partitions: 24_000, batches: 5 }),
  },
  {
    name: '8000 producers to 990 partitions that wait to be unpacked',
    run: behindBombs({ producers: 8000, partitions: 990, batches: 1 }),
  },
  {
    name: '2000 CreateTopics of 99 topics that are reset, and a new producer',
    run: async (port) => {
      const creation = (client: number): Buffer =>
        frameOf(CREATE_TOPICS.request, 5, {
          topics: range(99).map((i) => ({
            ...{ name: `t-${client}-${i}`, numPartitions: 1, replicationFactor: 1 },
            ...{ assignments: [], configs: [] },
          })),
          ...{ timeoutMs: 1000, validateOnly: false },
        })
      for (const round of range(20)) {
        await Promise.all(range(100).map((i) => sendAndReset(port, creation(100 * round + i))))
      }
      const client = await AttackClient.connect(port)
      const startedAt = performance.now()
      const answer = await client.call(INIT_PRODUCER_ID, 4, {
        ...NEW_PRODUCER,
        transactionalId: null,
      })
      return `error code ${answer?.errorCode} after ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
]

/** Each request has batches that take long to unpack, and many partitions that wait for them. */
function behindBombs(
  counts: Record<'producers' | 'partitions' | 'batches', number>,
): Attack['run'] {
  return async (port) => {
    await createTopics(port, ['bomb'])
    const request = produceTo(bombs(counts.batches))
    const partitionData = range(counts.partitions).map((index) => ({ index, records: null }))
    const topicData = [...request.topicData, { name: 'none', topicId: ZERO_UUID, partitionData }]
    const frame = frameOf(PRODUCE.request, 9, { ...request, topicData })
    for (const { socket } of await connectAll(port, counts.producers)) socket.write(frame)
    await sleep(10_000)
    return '10 s'
  }
}
