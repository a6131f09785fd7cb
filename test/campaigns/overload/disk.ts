import { strict as assert } from 'node:assert'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import type { EndTxnResponse } from '../../../src/kafka/protocol/messages/end-txn-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../../src/records/batch-builder.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  DELETE_TOPICS,
  END_TXN,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  PRODUCE,
} from './exchanges.ts'
import type { Attack } from './scenario.ts'
import { connectToCoordinators, NEW_PRODUCER } from './support/coordinators.ts'
import { batch, createTopics, fetchOf, fill, produceTo, range } from './support/requests.ts'

/** A few turns of the cleaner. */
const COMPACTION_MS = 3000

async function deleteTopics(port: number, topicNames: readonly string[]): Promise<string> {
  const client = await AttackClient.connect(port)
  const startedAt = performance.now()
  await client.call(DELETE_TOPICS, 5, { topics: [], topicNames, timeoutMs: 60_000 })
  client.close()
  return `deleted in ${(performance.now() - startedAt).toFixed(0)} ms`
}

async function withTopic(port: number): Promise<AttackClient> {
  await createTopics(port, ['light', 't'])
  return AttackClient.connect(port)
}

async function alter(
  client: AttackClient,
  resource: { readonly resourceType: number; readonly resourceName: string },
  name: string,
  value: string,
): Promise<void> {
  const resources = [{ ...resource, configs: [{ name, configOperation: 0, value }] }]
  await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
}

async function sameBatches(port: number): Promise<void> {
  const client = await withTopic(port)
  const request = produceTo([{ name: 't', records: batch(500) }])
  const frame = frameOf(PRODUCE.request, 9, { ...request, acks: 0 })
  client.socket.write(Buffer.concat(Array(100_000).fill(frame)))
  await client.call(PRODUCE, 9, request)
}

/** Begins a segment of `t`, and removes some of its files. */
async function rollAndRemove(port: number, logDir: string, files: RegExp): Promise<void> {
  const client = await AttackClient.connect(port)
  await alter(client, { resourceType: 2, resourceName: 't' }, 'segment.bytes', '1048576')
  const builder = new BatchBuilder()
  builder.append(1n, { key: null, value: null })
  await client.call(PRODUCE, 9, produceTo([{ name: 't', records: builder.build() ?? null }]))
  const dir = join(logDir, 't-0')
  for (const name of readdirSync(dir)) if (files.test(name)) rmSync(join(dir, name))
}

/** Asks until the partition has a leader. */
function firstFetch(isolationLevel: number, fetchOffset = 0n): Attack['run'] {
  return async (port) => {
    const client = await AttackClient.connect(port)
    const startedAt = performance.now()
    for (;;) {
      const answer = await client.call(FETCH, 12, {
        ...fetchOf('t', [0], { fetchOffset }),
        isolationLevel,
      })
      const { errorCode, lastStableOffset } = answer?.responses[0]?.partitions[0] ?? {}
      if (errorCode === ERROR_CODES.NONE)
        return `stable up to ${lastStableOffset} after ${(performance.now() - startedAt).toFixed(0)} ms`
      assert.equal(errorCode, ERROR_CODES.NOT_LEADER_OR_FOLLOWER)
      await sleep(10)
    }
  }
}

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

/** A client of the topic `t`, whose partitions take records. */
async function withConfiguredTopic(
  port: number,
  configs: Readonly<Record<string, string>>,
  partitions = 1,
): Promise<AttackClient> {
  await createTopics(port, ['t'], partitions, configs)
  await fill(port, 't', partitions, 1)
  return connectToCoordinators(port)
}

export const DISK_ATTACKS: readonly Attack[] = [
  {
    name: 'compaction',
    guard: 'the lane background',
    load: 'compaction of 50 MB',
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
      await sleep(COMPACTION_MS)
      return 'done'
    },
  },
  {
    name: 'tiny-segments',
    guard: 'the segment limit',
    load: 'a segment for each of 3000 batches, a fetch, and the deletion of the topics',
    run: async (port) => {
      const names = ['a', 'b']
      await createTopics(port, names, 1, { 'segment.ms': '1', 'file.delete.delay.ms': '0' })
      const client = await AttackClient.connect(port)
      const startedAt = Date.now()
      let count = 0
      for (; count < 3000 && Date.now() < startedAt + 60_000; count++) {
        const builder = new BatchBuilder()
        builder.append(BigInt(startedAt + 2 * count), { key: null, value: null })
        const records = builder.build() ?? null
        const answer = await client.call(
          PRODUCE,
          9,
          produceTo(names.map((name) => ({ name, records }))),
        )
        if (answer?.responses[0]?.partitionResponses[0]?.errorCode !== 0) break
      }
      await client.call(FETCH, 12, { ...fetchOf('a', [0]), isolationLevel: 1 })
      await client.call(DELETE_TOPICS, 5, { topics: [], topicNames: names, timeoutMs: 30_000 })
      await sleep(1000)
      return `${count} batches taken by each`
    },
  },
  {
    name: 'flush-every-batch',
    guard: 'the flush queue',
    load: 'transactions of 100 partitions with flush.messages=1',
    run: async (port) => {
      const client = await withConfiguredTopic(port, { 'flush.messages': '1' }, 100)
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
    name: 'delete-topics',
    guard: 'closing and removing logs in steps',
    load: 'DeleteTopics of two topics with 1000 partitions each',
    run: async (port) => {
      const topics = range(2).map((i) => `wide-${i}`)
      for (const topic of topics) await createTopics(port, [topic], 1000)
      return deleteTopics(port, topics)
    },
  },
  {
    name: 'missing-indexes',
    guard: 'the background scans',
    load: 'a first fetch at the end of 100,000 batches without indexes, read-only',
    readOnly: true,
    beforeKill: async (port, logDir) => {
      await sameBatches(port)
      await rollAndRemove(port, logDir, /index$/)
    },
    run: firstFetch(0, 99_990n),
  },
]
