import { setTimeout as sleep } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { crc32c } from '../../src/bytes/checksum.ts'
import { FETCH_REQUEST, type FetchRequest } from '../../src/protocol/messages/fetch-request.ts'
import { LIST_GROUPS_REQUEST } from '../../src/protocol/messages/list-groups-request.ts'
import {
  PRODUCE_REQUEST,
  type ProduceRequest,
} from '../../src/protocol/messages/produce-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LOG_OVERHEAD_BYTES,
  SIZE_POSITION,
} from '../../src/records/layout.ts'
import type { MiniController } from '../../test/support/kafka/mini-controller.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  ALTER_CLIENT_QUOTAS,
  CREATE_PARTITIONS,
  CREATE_TOPICS,
  DESCRIBE_CONFIGS,
  FETCH,
  LIST_OFFSETS,
  METADATA,
  PRODUCE,
} from './exchanges.ts'

/** What an attack found, in a few words. */
export type Outcome = string

export interface Attack {
  readonly name: string
  /** It keeps its priority, which they inherit. */
  readonly startsBrokers?: true
  /** The broker asks for a login. */
  readonly sasl?: boolean
  /** Clients speak TLS. */
  readonly tls?: boolean
  /** The broker serves metrics, at its port of 127.0.0.2. */
  readonly metrics?: boolean
  /** Done to an earlier broker over the same folder, which is then killed. */
  readonly beforeKill?: (port: number, root: string) => Promise<void>
  /** After {@link beforeKill} the folder is served with `--read-only`. */
  readonly readOnly?: boolean
  /** `log.retention.check.interval.ms`, in place of five minutes. */
  readonly retentionCheckMs?: number
  /** The broker has a disk of its own with so many MB, in memory. */
  readonly diskMb?: number
  /** The light client loses its topic with it. */
  readonly removesRoot?: boolean
  /** The address of the broker's name server. */
  readonly nameServer?: string
  /** The broker is node 2 of a cluster, whose metadata this writes before the start. With TLS, `work` has `cert.pem`, `key.pem` and `ca.pem`. */
  readonly cluster?: (controller: MiniController, work: string) => void
  /** Of its logins at other brokers, in place of PLAIN. */
  readonly mechanism?: 'SCRAM-SHA-512'
  /** @param root the broker's folder */
  readonly run: (port: number, root: string) => Promise<Outcome>
}

const STEP_BYTES = 50_000
/** A few turns of the cleaner. */
const COMPACTION_MS = 5000
const FETCHING_MS = 10_000
/** Just what one request may name. */
const ELEMENTS = 24_000

/** Settings of a topic whose records are compacted as soon as another follows. */
export const COMPACTED_AT_ONCE = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0',
  'segment.ms': '1',
}

export const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

export function batch(
  bytes: number,
  compression: 'none' | 'gzip' | 'zstd' = 'none',
  key: Buffer | null = null,
): Buffer {
  const builder = new BatchBuilder({ compressionType: compression })
  builder.append(BigInt(Date.now()), { key, value: Buffer.alloc(bytes) })
  const built = builder.build()
  if (built === undefined) throw new Error('no batch')
  return built
}

function tinyRecords(count: number, compressionType: 'none' | 'zstd' = 'none'): Buffer {
  const builder = new BatchBuilder({ compressionType })
  const now = BigInt(Date.now())
  for (let i = 0; i < count; i++) builder.append(now, { key: null, value: null })
  return builder.build() ?? Buffer.alloc(0)
}

export function produceTo(
  partitions: readonly { readonly name: string; readonly records: Buffer | null }[],
): ProduceRequest {
  return {
    ...{ transactionalId: null, acks: -1, timeoutMs: 30_000 },
    topicData: partitions.map(({ name, records }) => ({
      ...{ name, topicId: ZERO_UUID, partitionData: [{ index: 0, records }] },
    })),
  }
}

export function fetchOf(
  topic: string,
  partitions: readonly number[],
  options: {
    readonly maxWaitMs?: number
    readonly sessionEpoch?: number
    readonly fetchOffset?: bigint
  } = {},
): FetchRequest {
  const { maxWaitMs = 0, sessionEpoch = -1, fetchOffset = 0n } = options
  return {
    ...{ clusterId: null, replicaId: -1, replicaState: { replicaId: -1, replicaEpoch: -1n } },
    ...{ maxWaitMs, minBytes: 1_000_000, maxBytes: 50_000_000, isolationLevel: 0 },
    ...{ sessionId: 0, sessionEpoch, forgottenTopicsData: [], rackId: '' },
    topics: [
      {
        ...{ topic, topicId: ZERO_UUID },
        partitions: partitions.map((partition) => ({
          ...{ partition, currentLeaderEpoch: -1, fetchOffset, lastFetchedEpoch: -1 },
          ...{ logStartOffset: -1n, partitionMaxBytes: 1_000_000, replicaDirectoryId: ZERO_UUID },
          highWatermark: 0x7fffffffffffffffn,
        })),
      },
    ],
  }
}

export async function createTopics(
  port: number,
  topics: readonly string[],
  partitions = 1,
  configs: Readonly<Record<string, string>> = {},
): Promise<void> {
  const client = await AttackClient.connect(port)
  await client.call(CREATE_TOPICS, 5, {
    topics: topics.map((name) => ({
      ...{ name, numPartitions: partitions, replicationFactor: 1, assignments: [] },
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    })),
    timeoutMs: 60_000,
    validateOnly: false,
  })
  client.close()
}

/** Creates the topic `wide`, and waits until it is known. Kafka refuses 10,000 partitions in one request. */
export async function createWide(port: number, count: number): Promise<void> {
  const first = Math.min(count, 9000)
  await createTopics(port, ['wide'], first)
  const client = await AttackClient.connect(port)
  const topics = [{ name: 'wide', topicId: ZERO_UUID, count, assignments: null }]
  if (first < count)
    await client.call(CREATE_PARTITIONS, 3, { topics, timeoutMs: 60_000, validateOnly: false })
  const query = {
    ...{ topics, allowAutoTopicCreation: false },
    ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
  }
  while (!client.isClosed) {
    if ((await client.call(METADATA, 12, query))?.topics[0]?.partitions.length === count) break
    await sleep(200)
  }
  client.close()
}

/** Appends a record of `bytes` to each partition. A Kafka refuses it for a while after the topic's creation. */
export async function fill(
  port: number,
  name: string,
  partitions: number,
  bytes: number,
): Promise<void> {
  const client = await AttackClient.connect(port)
  const records = batch(bytes)
  let left = range(partitions)
  for (let attempt = 0; left.length > 0; attempt++) {
    if (attempt > 0) await sleep(500)
    const partitionData = left.map((index) => ({ index, records }))
    const topicData = [{ name, topicId: ZERO_UUID, partitionData }]
    const answer = await client.call(PRODUCE, 9, { ...produceTo([]), topicData })
    const answers = answer?.responses[0]?.partitionResponses
    if (answers === undefined || attempt === 200) throw new Error(`${name} takes no records`)
    left = answers.filter(({ errorCode }) => errorCode !== 0).map(({ index }) => index)
  }
  client.close()
}

/** Sends the same bytes on all connections in turns, a step at a time. */
async function sendInTurns(
  clients: readonly AttackClient[],
  bytes: Buffer,
  pauseMs: number,
): Promise<void> {
  for (let at = 0; at < bytes.length; at += STEP_BYTES) {
    for (const { socket } of clients) socket.write(bytes.subarray(at, at + STEP_BYTES))
    await sleep(pauseMs)
  }
}

export async function connectAll(port: number, count: number): Promise<AttackClient[]> {
  return Promise.all(range(count).map(() => AttackClient.connect(port)))
}

/** So many clients send the same frame. @throws if one is closed without an answer */
export async function answeredOf(port: number, count: number, frame: Buffer): Promise<Outcome> {
  const asked = (await connectAll(port, count)).map(async (client) => {
    client.socket.write(frame)
    if ((await client.receive()) === undefined) throw new Error('a client was closed')
    client.close()
  })
  return `${(await Promise.all(asked)).length} answered`
}

export const ATTACKS: readonly Attack[] = [
  {
    name: '500 producers, a batch of 1 MB each, in steps of 50 KB',
    run: async (port) => {
      await createTopics(port, ['crowd'])
      const clients = await connectAll(port, 500)
      const startedAt = performance.now()
      let answered = 0
      let firstMs = 0
      const answers = clients.map(async (client) => {
        if ((await client.receive()) === undefined) return
        if (answered++ === 0) firstMs = performance.now() - startedAt
      })
      const frame = frameOf(
        PRODUCE_REQUEST,
        9,
        produceTo([{ name: 'crowd', records: batch(1_000_000) }]),
      )
      // As on a link of 100 MB/s: all frames grow at the same pace.
      await sendInTurns(clients, frame, 250)
      await Promise.race([Promise.all(answers), sleep(60_000)])
      for (const client of clients) client.close()
      return `${answered} of 500 answered, the first after ${firstMs.toFixed(0)} ms`
    },
  },
  {
    name: 'three frames of 100 MB that stand still, beside a producer of 1 MB batches',
    run: async (port) => {
      await createTopics(port, ['beside'])
      const slow = await connectAll(port, 3)
      const size = Buffer.alloc(4)
      size.writeInt32BE(100_000_000)
      for (const { socket } of slow) socket.write(Buffer.concat([size, Buffer.alloc(95_000_000)]))
      await sleep(2000)
      const honest = await AttackClient.connect(port)
      const startedAt = performance.now()
      for (let i = 0; i < 10; i++) {
        const records = batch(900_000)
        await honest.call(PRODUCE, 9, produceTo([{ name: 'beside', records }]))
      }
      const ms = performance.now() - startedAt
      for (const client of [...slow, honest]) client.close()
      return `10 batches in ${ms.toFixed(0)} ms`
    },
  },
  {
    name: '530 clients without a login that send the start of a frame of 512 KiB',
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
    name: `Produce to ${ELEMENTS / 2} unknown topics`,
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const names = range(ELEMENTS / 2).map((i) => ({ name: `none-${i}`, records: null }))
      const answer = await client.call(PRODUCE, 9, produceTo(names))
      client.close()
      return `${answer?.responses.length ?? 0} topics answered`
    },
  },
  {
    name: `DescribeConfigs of one topic, named ${ELEMENTS} times`,
    run: async (port) => {
      await createTopics(port, ['described'])
      const client = await AttackClient.connect(port)
      const answer = await client.call(DESCRIBE_CONFIGS, 4, {
        resources: range(ELEMENTS).map(() => ({
          ...{ resourceType: 2, resourceName: 'described', configurationKeys: null },
        })),
        includeSynonyms: true,
        includeDocumentation: true,
      })
      client.close()
      return `${answer?.results.length ?? 0} answers`
    },
  },
  {
    name: `a waiting Fetch of one partition, named ${ELEMENTS} times, beside a producer`,
    run: async (port) => {
      await createTopics(port, ['waited'])
      const [waiting, honest] = await connectAll(port, 2)
      if (waiting === undefined || honest === undefined) throw new Error('no connection')
      const repeated = fetchOf('waited', range(ELEMENTS).fill(0), { maxWaitMs: 20_000 })
      waiting.socket.write(frameOf(FETCH_REQUEST, 12, repeated))
      await sleep(500)
      const startedAt = performance.now()
      for (let i = 0; i < 50; i++) {
        await honest.call(PRODUCE, 9, produceTo([{ name: 'waited', records: batch(10) }]))
      }
      const ms = performance.now() - startedAt
      waiting.close()
      honest.close()
      return `50 appends in ${ms.toFixed(0)} ms`
    },
  },
  {
    name: 'Produce of 50 zstd batches that unpack to 100 MB each',
    run: async (port) => {
      const names = range(50).map((i) => `bomb-${i}`)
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
    name: 'Produce of batches with 3000 and 50,000 empty gzip members',
    run: async (port) => {
      await createTopics(port, ['members'])
      await fill(port, 'members', 1, 1)
      const client = await AttackClient.connect(port)
      const empty = gzipSync('')
      const codes = new Set<number | undefined>()
      for (const count of [3000, 3000, 50_000]) {
        const records = Buffer.concat([batch(1, 'gzip'), Buffer.alloc(count * empty.length, empty)])
        records.writeInt32BE(records.length - LOG_OVERHEAD_BYTES, SIZE_POSITION)
        records.writeUInt32BE(crc32c(records.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
        const answer = await client.call(PRODUCE, 9, produceTo([{ name: 'members', records }]))
        codes.add(answer?.responses[0]?.partitionResponses[0]?.errorCode)
      }
      client.close()
      return `error codes ${[...codes].join(', ')}`
    },
  },
  {
    name: 'ListOffsets by time in a zstd batch that unpacks to 100 MB, 10 times',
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
  {
    name: 'a compacted topic with 5 zstd batches that unpack to 100 MB each',
    run: async (port) => {
      await createTopics(port, ['keyed'], 1, COMPACTED_AT_ONCE)
      const client = await AttackClient.connect(port)
      for (const key of ['a', 'b', 'a', 'b', 'c', 'd']) {
        const records = batch(key === 'd' ? 1 : 100_000_000, 'zstd', Buffer.from(key))
        await client.call(PRODUCE, 9, produceTo([{ name: 'keyed', records }]))
      }
      client.close()
      await sleep(COMPACTION_MS)
      return `${COMPACTION_MS / 1000} s`
    },
  },
  {
    name: 'Produce of 400 zstd batches with 9999 records without keys to a compacted topic',
    run: async (port) => {
      await createTopics(port, ['keyed'], 400, { 'cleanup.policy': 'compact' })
      const client = await AttackClient.connect(port)
      const records = tinyRecords(9999, 'zstd')
      const partitionData = range(400).map((index) => ({ index, records }))
      const topicData = [{ name: 'keyed', topicId: ZERO_UUID, partitionData }]
      client.socket.write(frameOf(PRODUCE_REQUEST, 9, { ...produceTo([]), topicData }))
      return `an answer of ${(await client.receive())?.length ?? 0} bytes`
    },
  },
  {
    name: 'CreateTopics of 500 topics',
    run: async (port) => {
      const startedAt = performance.now()
      await createTopics(
        port,
        range(500).map((i) => `many-${i}`),
      )
      return `${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
  {
    name: `Metadata with auto-creation of ${ELEMENTS / 2} topics`,
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const answer = await client.call(METADATA, 9, {
        topics: range(ELEMENTS / 2).map((i) => ({ name: `auto-${i}`, topicId: ZERO_UUID })),
        allowAutoTopicCreation: true,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      })
      client.close()
      const codes = new Set(answer?.topics.map(({ errorCode }) => errorCode))
      return `error codes ${[...codes].join(', ')}`
    },
  },
  {
    name: `ten full fetches with a session, each of ${ELEMENTS} unknown partitions`,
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
    name: 'CreateTopics of one topic with 1000 partitions',
    run: async (port) => {
      const startedAt = performance.now()
      await createTopics(port, ['wide'], 1000)
      return `${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
  {
    name: 'compaction of 50 MB',
    run: async (port) => {
      await createTopics(port, ['compacted'], 1, {
        'cleanup.policy': 'compact',
        'min.cleanable.dirty.ratio': '0.01',
        'segment.bytes': '5000000',
      })
      const client = await AttackClient.connect(port)
      for (let i = 0; i < 60; i++) {
        const builder = new BatchBuilder()
        for (const key of range(8000)) {
          const record = { key: Buffer.from(`${i % 10}-${key}`), value: Buffer.alloc(80) }
          builder.append(BigInt(Date.now()), record)
        }
        const records = builder.build() ?? null
        await client.call(PRODUCE, 9, produceTo([{ name: 'compacted', records }]))
      }
      client.close()
      await sleep(2 * COMPACTION_MS)
      return 'done'
    },
  },
  {
    name: 'AlterClientQuotas of 3000 clients, three times',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      for (const round of range(3)) {
        await client.call(ALTER_CLIENT_QUOTAS, 1, {
          entries: range(3000).map((i) => ({
            entity: [{ entityType: 'client-id', entityName: `${round}-${i}` }],
            ops: [{ key: 'producer_byte_rate', value: 1e9, remove: false }],
          })),
          validateOnly: false,
        })
      }
      client.close()
      return 'done'
    },
  },
  {
    name: 'a request with 20 million tagged fields',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const request = frameOf(LIST_GROUPS_REQUEST, 5, { statesFilter: [], typesFilter: [] })
      // The last byte is the number of tagged fields; each has a number, here 100, and a size, here 0.
      const count = Buffer.of(0x80, 0xda, 0xc4, 0x09)
      const fields = Buffer.alloc(40_000_000, Buffer.of(100, 0))
      const frame = Buffer.concat([request.subarray(0, -1), count, fields])
      frame.writeInt32BE(frame.length - 4)
      client.socket.write(frame)
      const answer = await client.receive()
      client.close()
      return answer === undefined ? 'refused' : 'answered'
    },
  },
  {
    name: 'ten batches of 93 MB, one after the other',
    run: async (port) => {
      await createTopics(port, ['large'])
      const client = await AttackClient.connect(port)
      const records = batch(93_000_000)
      const codes = new Set<number | undefined>()
      for (let i = 0; i < 10; i++) {
        const answer = await client.call(PRODUCE, 9, produceTo([{ name: 'large', records }]))
        codes.add(answer?.responses[0]?.partitionResponses[0]?.errorCode)
      }
      client.close()
      return `error codes ${[...codes].join(', ')}`
    },
  },
  ...['producer', 'lz4'].map((compression) => ({
    name: `Produce of 80 MB of tiny records to 80 topics with compression.type=${compression}`,
    run: async (port: number) => {
      const names = range(80).map((i) => `tiny-${i}`)
      await createTopics(port, names, 1, { 'compression.type': compression })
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
  })),
  {
    name: '30 consumers of 5000 partitions each, beside a producer',
    run: async (port) => {
      await createTopics(port, ['wide'], 5000)
      const clients = await connectAll(port, 30)
      const end = performance.now() + FETCHING_MS
      let fetches = 0
      const consumers = clients.map(async (client) => {
        const partitions = range(5000)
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
    name: '1000 consumers that wait for one partition, and an append',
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
]
