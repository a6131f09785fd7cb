import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { randomUuid, ZERO_UUID } from '../../../src/bytes/uuid.ts'
import type { IncrementalAlterConfigsRequest } from '../../../src/protocol/messages/incremental-alter-configs-request.ts'
import type { ProduceRequest } from '../../../src/protocol/messages/produce-request.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { RESOURCE_TYPES } from '../../../src/server/config/resource.ts'
import { offsetRecord } from '../../../src/server/groups/records.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import { type Attack, batch, createTopics, fetchOf, produceTo, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { connectToCoordinators, NEW_PRODUCER } from '../coordinators.ts'
import { soon } from './replicas.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  END_TXN,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  OFFSET_FETCH,
  PRODUCE,
  WRITE_TXN_MARKERS,
} from '../exchanges.ts'
import { go, onGo, serveFetches } from '../wide.ts'
import { addPeer, served } from './peer.ts'

const OFFSETS = '__consumer_offsets'
const TRANSACTIONS = '__transaction_state'

async function produce(client: AttackClient, request: ProduceRequest): Promise<number | undefined> {
  return (await client.call(PRODUCE, 9, request))?.responses[0]?.partitionResponses[0]?.errorCode
}

/** Broker 3 has failed. */
function leadAlone(controller: MiniController, topicId: string): void {
  controller.write({
    type: 'PartitionChangeRecord',
    value: {
      ...{ partitionId: 0, topicId, leader: 2, isr: [2], replicas: null, directories: null },
      ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
      ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
    },
  })
}

export function placed(bytes: Buffer, offset: bigint): Buffer {
  bytes.writeBigInt64BE(offset)
  bytes.writeInt32BE(0, 12)
  return bytes
}

/** From `go` on four partitions of `wide` have 80 MB each, and `other` one batch. Answers are filled in the order of the request, as by Kafka. */
function catchingUp(partitionCount: number): Omit<Attack, 'name'> {
  return {
    diskMb: 500,
    cluster: (controller) => {
      const wide = controller.createTopic('wide', [3, 2], undefined, partitionCount)
      controller.createTopic('other', [3, 2])
      const one = batch(16_000)
      let hasBegun = false
      onGo(controller, () => (hasBegun = true))
      addPeer(controller, [
        served(FETCH, async ({ topics, maxBytes }) => {
          await sleep(200)
          let left = maxBytes
          const responses = topics.map(({ topicId, partitions }) => ({
            topicId,
            partitions: partitions.map(({ partition, fetchOffset, partitionMaxBytes }) => {
              const end = !hasBegun || partition >= 4 ? 0 : topicId === wide ? 5000 : 1
              const size = Math.min(
                left,
                partitionMaxBytes,
                (end - Number(fetchOffset)) * one.length,
              )
              left -= size
              const batches = range(Math.ceil(size / one.length)).map((i) =>
                placed(Buffer.from(one), fetchOffset + BigInt(i)),
              )
              return {
                partitionIndex: partition,
                errorCode: 0,
                highWatermark: BigInt(end),
                records: Buffer.concat(batches, size),
              }
            }),
          }))
          return { errorCode: 0, responses }
        }),
      ])
    },
    run: async (port) => {
      await createTopics(port, ['go'])
      const client = await AttackClient.connect(port)
      return soon('copied', () => untilCopied(client, 'other', 1n))
    },
  }
}

export async function untilCopied(client: AttackClient, topic: string, end: bigint): Promise<void> {
  for (;;) {
    const answer = await client.call(FETCH, 12, fetchOf(topic, [0]))
    if (answer?.responses[0]?.partitions[0]?.highWatermark === end) return
    await sleep(100)
  }
}

/** Begins a transaction over one partition. @returns its producer id */
async function begin(client: AttackClient, transactionalId: string, name: string): Promise<bigint> {
  const producer = await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })
  assert(producer?.errorCode === 0 && producer.producerId !== undefined)
  await client.call(ADD_PARTITIONS_TO_TXN, 3, {
    ...{ transactions: [], v3AndBelowTransactionalId: transactionalId },
    ...{ v3AndBelowProducerId: producer.producerId, v3AndBelowProducerEpoch: 0 },
    v3AndBelowTopics: [{ name, partitions: [0] }],
  })
  return producer.producerId
}

async function transact(
  client: AttackClient,
  transactionalId: string,
  name: string,
): Promise<void> {
  const producerId = await begin(client, transactionalId, name)
  const end = { transactionalId, producerId, producerEpoch: 0, committed: true }
  assert.equal((await client.call(END_TXN, 3, end))?.errorCode, 0)
}

function completed(client: AttackClient, transactionalId: string): Promise<string> {
  return soon('complete', async () => {
    const producer = { ...NEW_PRODUCER, transactionalId }
    while ((await client.call(INIT_PRODUCER_ID, 4, producer))?.errorCode !== 0) await sleep(100)
  })
}

/** The broker leads `wide` and takes batches with acks=1. At `go` broker 3 leads, which has only the first `kept`. */
function deposed(
  count: number,
  kept: bigint,
  batchOf: (i: number) => Buffer,
): Omit<Attack, 'name'> {
  return {
    cluster: (controller) => {
      serveFetches(controller, (offset) =>
        offset > kept ? { divergingEpoch: { epoch: 0, endOffset: kept } } : { highWatermark: kept },
      )
      const topicId = controller.createTopic('wide', [2, 3])
      onGo(controller, () => controller.moveLeader(topicId, 3))
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      for (const i of range(count)) {
        assert.equal(
          await produce(client, { ...produceTo([{ name: 'wide', records: batchOf(i) }]), acks: 1 }),
          0,
        )
      }
      return go(port)
    },
  }
}

/** Each is eight days after the one before, and so begins a segment. */
export function dated(i: number): Buffer {
  const builder = new BatchBuilder()
  builder.append(BigInt(Date.now() - (2000 - i) * 8 * 86_400_000), { key: null, value: null })
  return builder.build() ?? assert.fail('no batch')
}

function altering(
  resourcesOf: () => IncrementalAlterConfigsRequest['resources'],
): Omit<Attack, 'name'> {
  return {
    cluster: () => undefined,
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const request = { resources: resourcesOf(), validateOnly: true }
      for (let i = 0; i < 3; i++) assert(await client.call(INCREMENTAL_ALTER_CONFIGS, 1, request))
      return 'answered'
    },
  }
}

/** Attacks on a member by what happens in its cluster. */
export const ATTACKS_BY_EVENTS: readonly Attack[] = [
  {
    name: 'a follower that catches up with 4 of 4 partitions of a topic, and a batch of another',
    ...catchingUp(4),
  },
  {
    name: 'a follower that catches up with 4 of 5 partitions of a topic, and a batch of another',
    ...catchingUp(5),
  },
  {
    name: 'a member whose cluster gets twice 5000 unknown settings for all brokers, and a new topic',
    cluster: (controller) =>
      onGo(controller, () => {
        // What was passed on is stored.
        for (const { resourceType, resourceName, configs } of controller.alterations.flatMap(
          ({ resources }) => resources,
        )) {
          for (const { name, value } of configs)
            controller.write({
              type: 'ConfigRecord',
              value: { resourceType, resourceName, name, value },
            })
        }
      }),
    run: async (port) => {
      const client = await AttackClient.connect(port)
      for (const round of range(2)) {
        const configs = range(5000).map((i) => ({
          name: `x${round}.${i}`,
          value: '1',
          configOperation: 0,
        }))
        const resources = [{ resourceType: RESOURCE_TYPES.broker, resourceName: '', configs }]
        const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, {
          resources,
          validateOnly: false,
        })
        assert.equal(answer?.responses[0]?.errorCode, 0)
      }
      await createTopics(port, ['go'])
      await sleep(1000)
      return soon('a new topic is led', async () => {
        await createTopics(port, ['next'])
        while ((await produce(client, produceTo([{ name: 'next', records: batch(10) }]))) !== 0)
          await sleep(100)
      })
    },
  },
  { name: 'a deposed leader that cuts 1900 segments', ...deposed(1900, 1n, dated) },
  { name: 'a deposed leader that cuts 600 MB', ...deposed(600, 1n, () => batch(1e6)) },
  {
    name: 'a marker for a silent leader whose partition gets another one',
    cluster: (controller) => {
      addPeer(controller, [served(WRITE_TXN_MARKERS, () => new Promise<never>(() => undefined))])
      controller.createTopic(TRANSACTIONS, [2])
      const topicId = controller.createTopic('wide', [3, 2])
      onGo(controller, () => leadAlone(controller, topicId))
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await transact(client, 't', 'wide')
      await sleep(500)
      await createTopics(port, ['go'])
      return completed(client, 't')
    },
  },
  {
    name: 'a marker that waits for a follower, and a transaction of another topic',
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3])
      for (const name of [TRANSACTIONS, 'other']) controller.createTopic(name, [2])
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await transact(client, 'a', 'wide')
      await transact(client, 'b', 'other')
      return completed(client, 'b')
    },
  },
  ...[2000, 0].map((apartMs): Attack => ({
    name: `a copied offset of a topic that was created again, at a member that hears of that ${apartMs} ms before it coordinates`,
    cluster: (controller) => {
      const old = controller.createTopic('wide', [3])
      const offsets = controller.createTopic(OFFSETS, [3, 2])
      // The member's metadata lags behind: broker 3 has taken a commit for the new topic already.
      const topicId = randomUuid()
      const now = BigInt(Date.now())
      const builder = new BatchBuilder()
      builder.append(
        now,
        offsetRecord(
          { group: 'g', topic: 'wide', partition: 0 },
          {
            ...{ offset: 7n, leaderEpoch: -1, metadata: '', topicId },
            ...{ commitTimestamp: now, expireTimestamp: -1n, recordOffset: 0n },
          },
        ),
      )
      const records = placed(builder.build() ?? assert.fail('no batch'), 0n)
      serveFetches(controller, (offset) => ({
        highWatermark: 1n,
        records: offset === 0n ? records : null,
      }))
      onGo(controller, () => {
        controller.write(
          { type: 'RemoveTopicRecord', value: { topicId: old } },
          { type: 'TopicRecord', value: { name: 'wide', topicId } },
          {
            type: 'PartitionRecord',
            value: {
              ...{ partitionId: 0, topicId, replicas: [3], isr: [3], leader: 3 },
              ...{ removingReplicas: [], addingReplicas: [], directories: [ZERO_UUID] },
              ...{ leaderRecoveryState: 0, leaderEpoch: 0, partitionEpoch: 0 },
              ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
            },
          },
        )
        if (apartMs === 0) leadAlone(controller, offsets)
        else setTimeout(() => leadAlone(controller, offsets), apartMs)
      })
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      await untilCopied(client, OFFSETS, 1n)
      await createTopics(port, ['go'])
      await sleep(4000)
      const topics = [{ name: 'wide', partitionIndexes: [0] }]
      const answer = await client.call(OFFSET_FETCH, 7, {
        groupId: 'g',
        groups: [],
        topics,
        requireStable: false,
      })
      assert.equal(answer?.errorCode, 0)
      const offset = answer.topics[0]?.partitions[0]?.committedOffset
      assert(offset === 7n, `offset 7 has become ${offset}`)
      return 'kept'
    },
  })),
  {
    name: 'a member that checks 24,000 settings of listeners with 280 digits',
    ...altering(() => {
      const setting = { value: '1'.padStart(280, '0'), configOperation: 0 }
      const configs = range(24_000).map((i) => ({
        ...setting,
        name: `listener.name.a${i}.max.connections`,
      }))
      return [{ resourceType: RESOURCE_TYPES.broker, resourceName: '2', configs }]
    }),
  },
  {
    name: 'a member that passes on settings of 24,900 topics whose names are not ASCII',
    ...altering(() =>
      range(24_900).map((i) => ({
        resourceType: RESOURCE_TYPES.topic,
        resourceName: `${'é€'.repeat(62)}${i}`,
        configs: [],
      })),
    ),
  },
  {
    name: 'a member that hears of 50,000 deleted topics at once',
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic(OFFSETS, [2])
      const setting = { resourceType: RESOURCE_TYPES.topic, name: 'retention.ms', value: '100000' }
      const ids = range(100_000).map((i) => {
        const topicId = controller.createTopic(`t${i}`, [3])
        controller.write({ type: 'ConfigRecord', value: { ...setting, resourceName: `t${i}` } })
        return topicId
      })
      onGo(controller, () => {
        for (const topicId of ids.slice(0, 50_000))
          controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
      })
    },
    run: go,
  },
]
