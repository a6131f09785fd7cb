import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import type { ProduceRequest } from '../../../src/protocol/messages/produce-request.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { RESOURCE_TYPES } from '../../../src/server/config/resource.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  connectAll,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { FETCH, PRODUCE } from '../exchanges.ts'
import { go, onGo, serveFetches } from '../wide.ts'
import { commit } from '../deletions.ts'

const OFFSETS = '__consumer_offsets'

/** @param resourceName a topic; '' for all brokers */
export function set(
  controller: MiniController,
  resourceName: string,
  name: string,
  value: string,
): void {
  const resourceType = resourceName === '' ? RESOURCE_TYPES.broker : RESOURCE_TYPES.topic
  controller.write({ type: 'ConfigRecord', value: { resourceType, resourceName, name, value } })
}

function toEach(name: string, count: number, records = batch(10)): ProduceRequest {
  const partitionData = range(count).map((index) => ({ index, records }))
  return {
    ...produceTo([]),
    timeoutMs: 15_000,
    topicData: [{ name, topicId: ZERO_UUID, partitionData }],
  }
}

async function produce(client: AttackClient, request: ProduceRequest): Promise<number | undefined> {
  return (await client.call(PRODUCE, 9, request))?.responses[0]?.partitionResponses[0]?.errorCode
}

/** @throws if the work takes more than 3 s */
export async function soon(what: string, work: () => Promise<unknown>): Promise<string> {
  const startedAt = performance.now()
  await work()
  const ms = Math.round(performance.now() - startedAt)
  assert(ms < 3000, `${what} after ${ms} ms`)
  return `${what} after ${ms} ms`
}

/** How long the change of the metadata after that of `go` takes. */
async function nextTopic(port: number): Promise<string> {
  await createTopics(port, ['go'])
  await sleep(1500)
  await createTopics(port, ['next'])
  const client = await AttackClient.connect(port)
  const end = performance.now() + 25_000
  return soon('a new topic is led', async () => {
    while ((await produce(client, toEach('next', 1))) !== 0) {
      assert(performance.now() < end, 'a new topic is not led after 25 s')
      await sleep(50)
    }
  })
}

/** From `go` on broker 3 has 600 batches, each so much later than the one before. */
function leadingWith(apart: {
  readonly ms: number
  readonly epochs: number
}): (controller: MiniController) => void {
  return (controller) => {
    const batches = range(600).map((i) => {
      const builder = new BatchBuilder()
      builder.append(BigInt(Date.now() - (600 - i) * apart.ms), { key: null, value: null })
      const bytes = builder.build() ?? assert.fail('no batch')
      bytes.writeBigInt64BE(BigInt(i))
      bytes.writeInt32BE(i * apart.epochs, 12)
      return bytes
    })
    let end = 0
    onGo(controller, () => (end = batches.length))
    serveFetches(controller, (offset) => ({
      highWatermark: BigInt(end),
      records: Buffer.concat(batches.slice(Number(offset), end)),
    }))
    const topicId = controller.createTopic('wide', [3, 2])
    for (let i = 0; i < 600 * apart.epochs; i++) controller.moveLeader(topicId, 3)
  }
}

/** Attacks on the settings and replicas of a member of a cluster. */
export const ATTACKS_ON_REPLICAS: readonly Attack[] = [
  {
    name: 'a member whose cluster gets log.retention.ms=7d, and a new topic',
    cluster: (controller) => onGo(controller, () => set(controller, '', 'log.retention.ms', '7d')),
    run: nextTopic,
  },
  {
    name: 'a member whose cluster gets log.retention.ms=7d, and a topic that is compacted no more',
    cluster: (controller) => {
      controller.createTopic('wide', [2])
      for (const [name, value] of Object.entries(COMPACTED_AT_ONCE))
        set(controller, 'wide', name, value)
      onGo(controller, () => {
        set(controller, '', 'log.retention.ms', '7d')
        set(controller, 'wide', 'cleanup.policy', 'delete')
      })
    },
    run: async (port) => {
      await go(port)
      const client = await AttackClient.connect(port)
      for (let i = 0; i < 10; i++) {
        assert.equal(
          await produce(client, toEach('wide', 1, batch(10, 'none', Buffer.from('k')))),
          0,
        )
        await sleep(400)
      }
      const records = (await client.call(FETCH, 12, fetchOf('wide', [0])))?.responses[0]
        ?.partitions[0]?.records
      assert(Buffer.isBuffer(records))
      const [first] = batchesIn(records)
      assert(first?.baseOffset === 0n, `the first ${first?.baseOffset} of 10 records are gone`)
      return 'kept'
    },
  },
  {
    name: 'a member that copies 600 batches whose times are eight days apart',
    cluster: leadingWith({ ms: 8 * 86_400_000, epochs: 0 }),
    run: go,
  },
  {
    name: 'a member that copies 600 batches with a leader epoch each',
    cluster: leadingWith({ ms: 0, epochs: 1 }),
    run: go,
  },
  {
    name: 'a member with 5000 of 50,000 topics, a setting for all brokers, and a new topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      for (const i of range(50_000)) controller.createTopic(`topic-${i}`, [i % 10 === 0 ? 2 : 3])
      onGo(controller, () => set(controller, '', 'log.retention.ms', '999999999'))
    },
    run: nextTopic,
  },
  {
    name: 'a member that reads three million commits while a topic is deleted, and a new topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      const offsets = controller.createTopic(OFFSETS, [2])
      const topicId = controller.createTopic('old', [3])
      controller.createTopic('wide', [3], undefined, 1000)
      onGo(controller, () => {
        controller.moveLeader(offsets, 2)
        controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
      })
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      for (let i = 0; i < 3000; i++) await commit(client, 'g', ['wide'], 1000)
      return nextTopic(port)
    },
  },
  {
    name: 'a member with eight producers to 1100 partitions that wait for a follower, and one to another topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3], undefined, 1100)
      controller.createTopic('other', [2], undefined, 1100)
    },
    run: async (port) => {
      for (const client of await connectAll(port, 8)) void produce(client, toEach('wide', 1100))
      await sleep(3000)
      const client = await AttackClient.connect(port)
      return soon('produced', () => produce(client, toEach('other', 1100)))
    },
  },
  {
    name: 'a member with 5100 batches of 60 KB that wait for a follower, and the fetch of that follower',
    diskMb: 500,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2, 3], undefined, 3000)
    },
    run: async (port) => {
      const follower = await AttackClient.connect(port)
      const frame = frameOf(PRODUCE.request, 9, toEach('wide', 1, batch(60_000)))
      for (let i = 0; i < 17; i++) {
        for (const { socket } of await connectAll(port, 300)) socket.write(frame)
      }
      await sleep(3000)
      const fetch = { ...fetchOf('wide', range(3000)), replicaId: 3 }
      return soon('fetched', () => follower.call(FETCH, 12, fetch))
    },
  },
]
