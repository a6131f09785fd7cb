import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../../src/error-codes.ts'
import type { PartitionData } from '../../../src/protocol/messages/fetch-response.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { RESOURCE_TYPES } from '../../../src/server/config/resource.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import { type Attack, batch, createTopics, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { DESCRIBE_CONFIGS, LIST_OFFSETS } from '../exchanges.ts'
import { go, onGo } from '../wide.ts'
import { placed, untilCopied } from './events.ts'
import { soon } from './replicas.ts'
import { addPeer, type Served, served, servedFetches } from './peer.ts'

type Data = Partial<PartitionData>

interface Leader {
  /** Of all topics but `other`. */
  readonly dataFrom: (offset: bigint, isAfterGo: boolean, partition: number) => Data
  /** The answer to ListOffsets. */
  readonly listed?: { readonly errorCode: number; readonly offset: bigint }
  /** The error of its first answer to ApiVersions. */
  readonly firstError?: number
  /** Sent instead of its first answer after `go`. */
  readonly frame?: Buffer
}

/** Adds broker 3. It leads `other`, which gets a batch 300 ms after `go`. */
export function addLeader(controller: MiniController, leader: Leader): void {
  const { dataFrom, listed = { errorCode: 0, offset: 0n }, firstError = 0 } = leader
  const other = controller.createTopic('other', [3, 2])
  let goAt = Infinity
  onGo(controller, () => (goAt = Date.now()))
  const dataOf = (topicId: string, offset: bigint, partition: number): Data => {
    if (topicId !== other) return dataFrom(offset, goAt < Infinity, partition)
    if (Date.now() < goAt + 300) return {}
    return { highWatermark: 1n, records: offset === 0n ? placed(batch(10), 0n) : null }
  }
  const fetches = servedFetches(20, (offset, topicId, partition) => ({
    highWatermark: offset,
    ...dataOf(topicId, offset, partition),
  }))
  const offsets = served(LIST_OFFSETS, ({ topics }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...listed })),
    })),
  }))
  const frames = [leader.frame]
  const answer: Served['answer'] = async (start) =>
    (goAt < Infinity ? frames.pop() : undefined) ?? (await fetches.answer(start))
  addPeer(controller, [{ ...fetches, answer }, offsets], firstError)
}

/** Says `go` when `wide` is copied up to `end`, and waits for the batch of `other`. */
export function otherAfter(end: number): Attack['run'] {
  return async (port) => {
    const client = await AttackClient.connect(port)
    await untilCopied(client, 'wide', BigInt(end))
    await createTopics(port, ['go'])
    const late = sleep(30_000).then(() => assert.fail('not copied after 30 s'))
    return soon('copied', () => Promise.race([untilCopied(client, 'other', 1n), late]))
  }
}

/** Up to 2 MB of a log with so many batches of one record. */
export function logOf(count: number, batchAt: (i: number) => Buffer, offset: bigint): Data {
  const records = Buffer.allocUnsafe(Number(offset) < count ? 2 ** 21 : 0)
  let size = 0
  for (let i = Number(offset); i < count; i++) {
    const bytes = placed(batchAt(i), BigInt(i))
    if (size + bytes.length > records.length) break
    size += bytes.copy(records, size)
  }
  return { records: records.subarray(0, size) }
}

/** The broker copies batches of `wide`, of which only the first `kept` are left at `go`. */
function cutting(
  count: number,
  kept: bigint,
  batchAt: (i: number) => Buffer,
): Omit<Attack, 'name'> {
  return {
    cluster: (controller) => {
      controller.createTopic('wide', [3, 2])
      addLeader(controller, {
        dataFrom: (offset, isAfterGo) => {
          if (!isAfterGo) return logOf(count, batchAt, offset)
          return offset > kept ? { divergingEpoch: { epoch: 0, endOffset: kept } } : {}
        },
      })
    },
    run: async (port, root) => {
      const other = await otherAfter(count)(port, root)
      const startedAt = performance.now()
      await untilCopied(await AttackClient.connect(port), 'wide', kept)
      return `${other}; cut ${(performance.now() - startedAt).toFixed(0)} ms later`
    },
  }
}

export function ofProducer(id: number, bytes = 0, isTransactional = false): Buffer {
  const builder = new BatchBuilder({
    producerId: BigInt(id),
    producerEpoch: 0,
    baseSequence: 0,
    isTransactional,
  })
  builder.append(BigInt(Date.now()), { key: null, value: Buffer.alloc(bytes) })
  return builder.build() ?? assert.fail('no batch')
}

const IDEMPOTENT = ofProducer(1, 1000)
const TRANSACTIONAL = ofProducer(1, 0, true)
const COMMIT = buildEndTransactionMarker(
  { type: 'COMMIT', coordinatorEpoch: 0 },
  { producerId: 1n, producerEpoch: 0, timestamp: BigInt(Date.now()) },
)
const ofTransactions = (i: number): Buffer => (i % 2 === 0 ? TRANSACTIONAL : COMMIT)

/** Attacks on a member by what the leaders of its partitions, and of the metadata, answer. */
export const ATTACKS_BY_LEADERS: readonly Attack[] = [
  {
    name: 'a leader that refuses the first connection of its follower',
    cluster: (controller) => {
      controller.createTopic('wide', [3, 2])
      addLeader(controller, {
        dataFrom: () => ({}),
        firstError: ERROR_CODES.SASL_AUTHENTICATION_FAILED,
      })
    },
    run: otherAfter(0),
  },
  {
    name: 'a leader that loses ten partitions that are out of range, and a batch of another topic',
    cluster: (controller) => {
      const { NOT_LEADER_OR_FOLLOWER, OFFSET_OUT_OF_RANGE } = ERROR_CODES
      const led = new Set(range(10))
      controller.createTopic('wide', [3, 2], undefined, led.size)
      addLeader(controller, {
        dataFrom: (_, isAfterGo, partition) =>
          isAfterGo
            ? { errorCode: led.delete(partition) ? OFFSET_OUT_OF_RANGE : NOT_LEADER_OR_FOLLOWER }
            : {},
        listed: { errorCode: NOT_LEADER_OR_FOLLOWER, offset: -1n },
      })
    },
    run: otherAfter(0),
  },
  {
    name: 'a follower that cuts 600,000 batches of a producer, and a batch of another topic',
    ...cutting(600_000, 1n, () => IDEMPOTENT),
  },
  {
    name: 'a follower that cuts the last of 200,000 transactions',
    ...cutting(400_000, 399_998n, ofTransactions),
  },
  {
    name: 'a follower that cuts the last of 300,000 producers',
    ...cutting(300_000, 299_999n, (i) => ofProducer(i)),
  },
  {
    name: 'a follower whose high watermark passes 200,000 transactions at once',
    cluster: (controller) => {
      controller.createTopic('wide', [3, 2])
      addLeader(controller, {
        dataFrom: (offset) => ({
          ...logOf(400_000, ofTransactions, offset),
          highWatermark: offset < 400_000n ? 0n : offset,
        }),
      })
    },
    run: otherAfter(400_000),
  },
  {
    name: 'a member whose cluster clears the eligible leaders of 1000 of 50,000 topics',
    cluster: (controller) => {
      controller.addBroker(3, 1)
      for (const i of range(50_000)) controller.createTopic(`t${i}`, [3])
      onGo(controller, () => {
        // Replayed as one batch is, which this controller does not write.
        controller.write({ type: 'BeginTransactionRecord', value: { name: null } })
        for (const i of range(1000))
          controller.write({ type: 'ClearElrRecord', value: { topicName: `t${i}` } })
        controller.write({ type: 'EndTransactionRecord', value: {} })
      })
    },
    run: go,
  },
  {
    name: 'a member whose cluster has 150,000 unknown settings for all brokers, a new topic, and DescribeConfigs',
    cluster: (controller) => {
      const setting = { resourceType: RESOURCE_TYPES.broker, resourceName: '', value: '1' }
      for (const i of range(150_000))
        controller.write({ type: 'ConfigRecord', value: { ...setting, name: `x${i}` } })
    },
    run: async (port) => {
      await go(port)
      const client = await AttackClient.connect(port)
      const resource = { resourceType: RESOURCE_TYPES.broker, configurationKeys: null }
      const answer = await client.call(DESCRIBE_CONFIGS, 4, {
        resources: ['', '2'].map((resourceName) => ({ ...resource, resourceName })),
        includeSynonyms: true,
        includeDocumentation: false,
      })
      assert.equal(answer?.results[0]?.configs.length, 150_000)
      return 'done'
    },
  },
]
