import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../src/error-codes.ts'
import { writeRequest } from '../../src/protocol/frame.ts'
import type { EndTxnResponse } from '../../src/protocol/messages/end-txn-response.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../src/records/batch-builder.ts'
import {
  type Attack,
  COMPACTED_AT_ONCE,
  answeredOf,
  createTopics,
  fetchOf,
  fill,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { connectToCoordinators, NEW_PRODUCER } from './coordinators.ts'
import {
  DELETE_TOPICS,
  END_TXN,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  LIST_OFFSETS,
  PRODUCE,
  WRITE_TXN_MARKERS,
} from './exchanges.ts'

const KEY = Buffer.from('k')

function batchOf(
  values: readonly Buffer[],
  options: BatchBuilderOptions & { readonly key?: Buffer; readonly timestamp?: number } = {},
): Buffer {
  const { key = KEY, timestamp = Date.now() } = options
  const builder = new BatchBuilder(options)
  for (const value of values) builder.append(BigInt(timestamp), { key, value })
  return builder.build() ?? assert.fail('no batch')
}

/** They pack well, and slowly. @param share of the second letter */
function twoLetters(bytes: number, share: number): Buffer {
  return Buffer.from(Uint8Array.from({ length: bytes }, () => (Math.random() < share ? 98 : 97)))
}

async function produce(client: AttackClient, records: Buffer): Promise<void> {
  const answer = await client.call(PRODUCE, 9, produceTo([{ name: 't', records }]))
  assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
}

/** A client of the topic `t`, whose partitions take records. */
async function withTopic(
  port: number,
  configs: Readonly<Record<string, string>>,
  partitions = 1,
): Promise<AttackClient> {
  await createTopics(port, ['t'], partitions, configs)
  await fill(port, 't', partitions, 1)
  return connectToCoordinators(port)
}

/** Of the topic `t`, or of the broker. */
export function alter(
  client: AttackClient,
  resourceName: 't' | '',
  settings: Readonly<Record<string, string>>,
): Promise<void> {
  return alterEach(client, resourceName === '' ? 4 : 2, [resourceName], settings)
}

/** Fails if the last resource is refused. */
export async function alterEach(
  client: AttackClient,
  resourceType: number,
  names: readonly string[],
  settings: Readonly<Record<string, string>>,
): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => {
    return { name, configOperation: 0, value }
  })
  const resources = names.map((resourceName) => ({ resourceType, resourceName, configs }))
  const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
  const last = answer?.responses.at(-1)
  assert.equal(last?.errorCode, 0, last?.errorMessage?.slice(0, 200))
}

/** Creates `t`, where one transaction stays open while 200,000 others are aborted. */
async function withAborts(port: number): Promise<AttackClient> {
  await createTopics(port, ['t'], 1)
  const client = await AttackClient.connect(port)
  await alter(client, '', { 'transaction.partition.verification.enable': 'false' })
  const begin = (ids: readonly number[], producerEpoch: number): void => {
    const header = { apiVersion: 9, correlationId: 1, clientId: null }
    const frames = ids.map((id) => {
      const producer = { producerId: BigInt(id), producerEpoch, baseSequence: 0 }
      const records = batchOf([KEY], { ...producer, isTransactional: true })
      const request = { ...produceTo([{ name: 't', records }]), transactionalId: 'x', acks: 0 }
      return writeRequest(PRODUCE.request, header, request)
    })
    client.socket.write(Buffer.concat(frames))
  }
  const abort = async (ids: readonly number[], producerEpoch: number): Promise<void> => {
    const topics = [{ name: 't', partitionIndexes: [0] }]
    const marker = { producerEpoch, coordinatorEpoch: 0, transactionVersion: 0, topics }
    const markers = ids.map((id) => ({
      ...marker,
      producerId: BigInt(id),
      transactionResult: false,
    }))
    assert(await client.call(WRITE_TXN_MARKERS, 1, { markers }))
  }
  begin([9999], 0)
  for (const epoch of range(100)) {
    begin(range(2000), epoch)
    await abort(range(2000), epoch)
  }
  await abort([9999], 0)
  return client
}

/** Fetches committed records of `t` from its start, with few bytes and with many. */
async function fetchCommitted(client: AttackClient): Promise<string> {
  const counts = []
  for (const maxBytes of [1, 50_000_000]) {
    const answer = await client.call(FETCH, 12, {
      ...fetchOf('t', [0]),
      isolationLevel: 1,
      maxBytes,
    })
    counts.push(answer?.responses[0]?.partitions[0]?.abortedTransactions?.length)
  }
  return `${counts.join(' and ')} aborted transactions listed`
}

/** Attacks by settings of topics that make ordinary requests expensive. */
export const ATTACKS_BY_SETTINGS: readonly Attack[] = [
  {
    name: 'batches of 50 KB that unpack to 1 MB, to a topic with level 22 of zstd',
    run: async (port) => {
      const client = await withTopic(port, {
        'compression.type': 'zstd',
        'compression.zstd.level': '22',
      })
      for (const bytes of [1_000_000, 1_000_000, 16_000, 16_000]) {
        await produce(client, batchOf([twoLetters(bytes, 0.033)], { compressionType: 'gzip' }))
      }
      return 'done'
    },
  },
  {
    name: 'a batch that unpacks to 70 MB, to a topic with level 22 of zstd',
    run: async (port) => {
      const client = await withTopic(port, {
        'compression.type': 'zstd',
        'compression.zstd.level': '22',
      })
      await produce(client, batchOf([Buffer.alloc(70_000_000)], { compressionType: 'gzip' }))
      return 'done'
    },
  },
  {
    name: 'compaction of gzip batches that unpack to 4 MB of two letters',
    run: async (port) => {
      await createTopics(port, ['t'], 1, COMPACTED_AT_ONCE)
      const client = await AttackClient.connect(port)
      await sleep(1000)
      const values = [KEY, twoLetters(4_000_000, 0.5)]
      for (const i of range(3))
        await produce(client, batchOf(values, { compressionType: 'gzip', key: Buffer.of(i) }))
      await sleep(5000)
      return 'done'
    },
  },
  {
    name: 'transactions of 100 partitions with flush.messages=1',
    run: async (port) => {
      const client = await withTopic(port, { 'flush.messages': '1' }, 100)
      const transactionalId = 'x'
      let producer: Pick<EndTxnResponse, 'errorCode' | 'producerId' | 'producerEpoch'> | undefined
      while (producer?.errorCode !== 0 && !client.isClosed) {
        producer = await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
      }
      for (let i = 0; i < 4; i++) {
        const producerId: bigint = producer?.producerId ?? -1n
        const producerEpoch: number = producer?.producerEpoch ?? -1
        const records = batchOf([KEY], {
          producerId,
          producerEpoch,
          baseSequence: 0,
          isTransactional: true,
        })
        const partitionData = range(100).map((index) => ({ index, records }))
        const topicData = [{ name: 't', topicId: ZERO_UUID, partitionData }]
        const sent = await client.call(PRODUCE, 12, {
          ...produceTo([]),
          transactionalId,
          topicData,
        })
        assert.equal(sent?.responses[0]?.partitionResponses[0]?.errorCode, 0)
        producer = await client.call(END_TXN, 5, {
          transactionalId,
          producerId,
          producerEpoch,
          committed: true,
        })
        await sleep(1000)
      }
      return 'done'
    },
  },
  {
    name: '2000 small segments, then cleanup.policy=compact',
    run: async (port) => {
      const client = await withTopic(port, { 'segment.ms': '1' })
      const startedAt = Date.now()
      for (const i of range(2000))
        await produce(client, batchOf([KEY], { timestamp: startedAt + 2 * i }))
      await alter(client, 't', { 'cleanup.policy': 'compact' })
      await sleep(5000)
      const answer = await client.call(FETCH, 12, fetchOf('t', [0]))
      return `error code ${answer?.responses[0]?.partitions[0]?.errorCode}`
    },
  },
  {
    name: '20,000 markers with segment.index.bytes=12, and the deletion of their topic',
    run: async (port) => {
      const client = await withTopic(port, { 'segment.index.bytes': '12' })
      const topics = [{ name: 't', partitionIndexes: range(1000).map(() => 0) }]
      const marker = { producerId: 1n, producerEpoch: 0, coordinatorEpoch: 0, topics }
      const markers = [{ ...marker, transactionResult: true, transactionVersion: 0 }]
      for (let i = 0; i < 20; i++) await client.call(WRITE_TXN_MARKERS, 1, { markers })
      await produce(client, batchOf([KEY]))
      await client.call(DELETE_TOPICS, 5, { topics: [], topicNames: ['t'], timeoutMs: 30_000 })
      return 'done'
    },
  },
  {
    name: '200,000 aborted transactions under a long one, fetched and compacted',
    run: async (port) => {
      const client = await withAborts(port)
      const outcome = await fetchCommitted(client)
      await alter(client, 't', COMPACTED_AT_ONCE)
      await produce(client, batchOf([KEY], { timestamp: Date.now() + 1000 }))
      await sleep(9000)
      return outcome
    },
  },
  {
    name: '200,000 aborted transactions under a long one, fetched after a kill',
    beforeKill: async (port) => (await withAborts(port)).close(),
    run: async (port) => fetchCommitted(await AttackClient.connect(port)),
  },
  {
    name: 'batches of 80 and 20 MB that their topic allows, searched, fetched and compacted',
    run: async (port) => {
      const client = await withTopic(port, { 'max.message.bytes': '100000000' })
      const timestamp = Date.now() + 1000
      const records = batchOf([Buffer.alloc(80_000_000)], { timestamp })
      const refused = await client.call(PRODUCE, 9, produceTo([{ name: 't', records }]))
      assert.equal(
        refused?.responses[0]?.partitionResponses[0]?.errorCode,
        ERROR_CODES.MESSAGE_TOO_LARGE,
      )
      await produce(client, batchOf([Buffer.alloc(20_900_000)], { timestamp }))
      const partitions = [
        { partitionIndex: 0, currentLeaderEpoch: -1, timestamp: BigInt(timestamp) },
      ]
      const topics = [{ name: 't', partitions }]
      const asked = { replicaId: -1, isolationLevel: 0, topics, timeoutMs: 30_000 }
      const found = await client.call(LIST_OFFSETS, 7, asked)
      const fetchOffset = found?.topics[0]?.partitions[0]?.offset ?? -1n
      await client.call(FETCH, 12, fetchOf('t', [0], { fetchOffset }))
      await alter(client, 't', COMPACTED_AT_ONCE)
      await produce(client, batchOf([KEY], { key: Buffer.of(1), timestamp: timestamp + 1000 }))
      await sleep(7000)
      return `found at offset ${fetchOffset}`
    },
  },
  {
    name: '30 clients that remove 9900 unknown settings of a group with an id of 3 KB',
    run: (port) => {
      const configs = range(9900).map((i) => ({ name: `n${i}`, configOperation: 1, value: null }))
      const resources = [{ resourceType: 32, resourceName: '€'.repeat(1000), configs }]
      const request = { resources, validateOnly: false }
      return answeredOf(port, 30, frameOf(INCREMENTAL_ALTER_CONFIGS.request, 1, request))
    },
  },
  {
    name: 'one word, 1500 times, appended to two lists of 2500 topics',
    run: async (port) => {
      const topics = range(2500).map((i) => `t${i}`)
      await createTopics(port, topics)
      const client = await AttackClient.connect(port)
      const value = range(1500)
        .map(() => '1111111:222222'.padEnd(20))
        .join()
      const configs = ['leader', 'follower'].map((role) => {
        return { name: `${role}.replication.throttled.replicas`, configOperation: 2, value }
      })
      for (const resourceName of topics) {
        const resources = [{ resourceType: 2, resourceName, configs }]
        const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, {
          resources,
          validateOnly: false,
        })
        assert.equal(answer?.responses[0]?.errorCode, 0)
      }
      return 'all appended'
    },
  },
]
