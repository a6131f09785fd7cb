import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import type { EndTxnResponse } from '../../src/protocol/messages/end-txn-response.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../src/records/batch-builder.ts'
import {
  type Attack,
  COMPACTED_AT_ONCE,
  createTopics,
  fetchOf,
  fill,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient } from './client.ts'
import { connectToCoordinators, NEW_PRODUCER } from './coordinators.ts'
import {
  DELETE_TOPICS,
  END_TXN,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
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
      const configs = [{ name: 'cleanup.policy', configOperation: 0, value: 'compact' }]
      const resources = [{ resourceType: 2, resourceName: 't', configs }]
      await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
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
]
