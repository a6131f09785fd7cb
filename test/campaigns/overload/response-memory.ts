import { strict as assert } from 'node:assert'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { DESCRIBE_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/describe-configs-request.ts'
import { FETCH_REQUEST } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../../src/records/batch-builder.ts'
import type { MiniController } from '../../support/kafka/mini-controller.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  FETCH,
  METADATA,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  PRODUCE,
  WRITE_TXN_MARKERS,
} from './exchanges.ts'
import type { Attack } from './scenario.ts'
import { connectToCoordinators, offsetsOf, OUTSIDER } from './support/coordinators.ts'
import { connectAll, connectInPortions, neverRead } from './support/crowds.ts'
import {
  alter,
  createTopics,
  createWide,
  fetchOf,
  fill,
  grant,
  metadataOf,
  produceTo,
  range,
} from './support/requests.ts'

const KEY = Buffer.from('k')

const UNVERIFIED = { 'transaction.partition.verification.enable': 'false' }

function tiny(options: BatchBuilderOptions = {}, laterMs = 0): Buffer {
  const builder = new BatchBuilder(options)
  builder.append(BigInt(Date.now() + laterMs), { key: KEY, value: KEY })
  return builder.build() ?? assert.fail('no batch')
}

async function produce(client: AttackClient, laterMs = 0): Promise<void> {
  const request = produceTo([{ name: 't', records: tiny({}, laterMs) }])
  const answer = await client.call(PRODUCE, 9, request)
  assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
}

/** A client of the topic `t`, which has got a batch of each producer. */
async function withProducers(
  port: number,
  ids: readonly bigint[],
  isTransactional: boolean,
): Promise<AttackClient> {
  await createTopics(port, ['t'])
  const client = await AttackClient.connect(port)
  await alter(client, '', UNVERIFIED)
  const transactionalId = isTransactional ? 'x' : null
  const frames = ids.map((producerId) => {
    const records = tiny({ producerId, producerEpoch: 0, baseSequence: 0, isTransactional })
    const request = { ...produceTo([{ name: 't', records }]), transactionalId, acks: 0 }
    return frameOf(PRODUCE.request, 9, request)
  })
  client.socket.write(Buffer.concat(frames))
  await produce(client)
  return client
}

async function abort(client: AttackClient, ids: readonly bigint[]): Promise<void> {
  const topics = [{ name: 't', partitionIndexes: [0] }]
  const marker = { producerEpoch: 0, coordinatorEpoch: 0, transactionVersion: 0, topics }
  for (let at = 0; at < ids.length; at += 2000) {
    const markers = ids
      .slice(at, at + 2000)
      .map((producerId) => ({ ...marker, producerId, transactionResult: false }))
    assert(await client.call(WRITE_TXN_MARKERS, 1, { markers }))
  }
}

/** @throws if the answer takes longer than a client waits by default */
async function answerTo(what: string, answer: Promise<unknown>): Promise<string> {
  const startedAt = performance.now()
  if ((await Promise.race([answer, sleep(30_000)])) === undefined)
    throw new Error(`${what} is not answered in 30 s`)
  return `${what} is answered after ${(performance.now() - startedAt).toFixed(0)} ms`
}

function longOffsetsOf(partitions: readonly number[]): ReturnType<typeof offsetsOf> {
  const committedMetadata = 'x'.repeat(4000)
  return offsetsOf(partitions).map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((each) => ({ ...each, committedMetadata })),
  }))
}

/** The group `g` has 36 MB of offsets. */
async function withLongOffsets(port: number): Promise<AttackClient> {
  await createWide(port, 9000)
  const client = await connectToCoordinators(port)
  for (const part of range(45)) {
    const topics = longOffsetsOf(range(200).map((i) => 200 * part + i))
    const commit = { ...OUTSIDER, retentionTimeMs: -1n, groupId: 'g', topics }
    await client.call(OFFSET_COMMIT, 8, commit)
  }
  return client
}

const ALL_TOPICS = frameOf(METADATA.request, 12, {
  topics: null,
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
})

/** Another broker has them. */
function withTopics(controller: MiniController, count: number, partitions = 1): void {
  controller.addBroker(3, 1)
  controller.createTopic('light', [2])
  for (const i of range(count)) controller.createTopic(`t-${i}`, [3], undefined, partitions)
}

export const RESPONSE_MEMORY_ATTACKS: readonly Attack[] = [
  {
    name: 'unread-configs',
    guard: 'kafkats.max.queued.response.bytes',
    load: '200 clients that ask for the settings of 2000 topics and never read',
    run: async (port) => {
      const names = range(2000).map((i) => `topic-${i}`)
      await createTopics(port, names)
      const resources = names.map((resourceName) => ({
        ...{ resourceType: 2, resourceName, configurationKeys: null },
      }))
      const query = { resources, includeSynonyms: true, includeDocumentation: true }
      return neverRead(port, 200, frameOf(DESCRIBE_CONFIGS_REQUEST, 4, query), 5000)
    },
  },
  {
    name: 'unread-fetches',
    guard: 'sending records from their files',
    load: '300 consumers that fetch 10 MB of 2000 partitions and never read',
    run: async (port) => {
      await createTopics(port, ['wide'], 2000)
      await fill(port, 'wide', 2000, 5000)
      return neverRead(port, 300, frameOf(FETCH_REQUEST, 12, fetchOf('wide', range(2000))), 4000)
    },
  },
  {
    name: 'slow-readers',
    guard: 'the lane sending, and encoding long responses in pieces',
    load: '30 clients that read 36 MB of offsets at 2 MB/s, and a new consumer',
    run: async (port) => {
      const client = await withLongOffsets(port)
      const all = { groupId: 'g', topics: null, groups: [], requireStable: false }
      for (const { socket } of await connectAll(port, 30)) {
        socket
          .pause()
          .removeAllListeners('data')
          .write(frameOf(OFFSET_FETCH.request, 7, all))
        setInterval(() => void socket.read(Math.min(socket.readableLength, 65_536) || 1), 30)
      }
      await sleep(1500)
      return answerTo('the consumer', client.call(OFFSET_FETCH, 7, { ...all, groupId: 'other' }))
    },
  },
  {
    name: 'all-topics',
    guard: 'the listing lanes',
    load: '1000 clients that ask for all of 10,000 topics together',
    cluster: (controller) => {
      withTopics(controller, 10_000)
      grant(controller, { resourceName: 'light' })
    },
    run: async (port) => {
      const clients = await connectInPortions(port, 1000)
      for (const client of clients) await client.call(METADATA, 12, metadataOf('light'))
      for (const { socket } of clients) socket.write(ALL_TOPICS)
      await sleep(3000)
      return 'asked'
    },
  },
  {
    name: 'aborted-list',
    guard: 'the limit of aborted transactions in a response',
    load: 'a fetch of 20 partitions with 10,000 aborted transactions each',
    beforeKill: async (port, logDir) => {
      const ids = range(10_000).map(BigInt)
      await abort(await withProducers(port, ids, true), ids)
      await createTopics(port, ['copies'], 20)
      // Clients would take minutes to write the same.
      const segment = (dir: string): string => join(logDir, dir, `${'0'.repeat(20)}.log`)
      for (const i of range(20)) copyFileSync(segment('t-0'), segment(`copies-${i}`))
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const fetch = { ...fetchOf('copies', range(20), { fetchOffset: 9999n }), isolationLevel: 1 }
      const topics = fetch.topics.map((topic) => ({
        ...topic,
        partitions: topic.partitions.map((each) => ({ ...each, partitionMaxBytes: 100 })),
      }))
      client.socket.write(frameOf(FETCH.request, 12, { ...fetch, topics }))
      return `an answer of ${(await client.receive())?.length} bytes`
    },
  },
]
