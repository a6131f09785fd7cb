import { strict as assert } from 'node:assert'
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { METADATA_REQUEST } from '../../src/protocol/messages/metadata-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import {
  type Attack,
  batch,
  connectAll,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { connectToCoordinators, offsetsOf, OUTSIDER } from './coordinators.ts'
import {
  DELETE_TOPICS,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  OFFSET_COMMIT,
  PRODUCE,
} from './exchanges.ts'

const BUSY_MS = 10_000

/** Repeats `work` while another program writes to the broker's disk and syncs. @returns how often it was done */
async function onBusyDisk(work: (round: number) => Promise<unknown>): Promise<number> {
  const dir = mkdtempSync(join(tmpdir(), 'kafkats-busy-'))
  const writing = 'while :; do dd if=/dev/zero of=busy bs=1M count=256 conv=fsync; done'
  const writer = spawn('timeout', [`${BUSY_MS / 1000}`, 'sh', '-c', writing], {
    cwd: dir,
    stdio: 'ignore',
  })
  try {
    let round = 0
    while (writer.exitCode === null) await work(round++)
    return round
  } finally {
    writer.kill()
    rmSync(dir, { recursive: true, force: true, maxRetries: 3 })
  }
}

/** Attacks that make the broker wait for its disk. */
export const ATTACKS_ON_THE_DISK: readonly Attack[] = [
  {
    name: 'topics that are created on a busy disk',
    run: async (port) => `${await onBusyDisk((i) => createTopics(port, [`topic-${i}`]))} topics`,
  },
  {
    name: 'commits of 4 KB to 200 partitions on a busy disk, by 20 groups',
    run: async (port) => {
      await createTopics(port, ['read'], 200)
      const client = await connectToCoordinators(port)
      const offset = {
        committedOffset: 7n,
        committedLeaderEpoch: -1,
        committedMetadata: 'x'.repeat(4000),
      }
      const partitions = range(200).map((partitionIndex) => ({ ...offset, partitionIndex }))
      const count = await onBusyDisk((i) =>
        client.call(OFFSET_COMMIT, 8, {
          // The first group fills segments.
          groupId: `group-${i % 2 === 0 ? 0 : i % 20}`,
          ...{
            generationIdOrMemberEpoch: -1,
            memberId: '',
            groupInstanceId: null,
            retentionTimeMs: -1n,
          },
          topics: [{ name: 'read', topicId: ZERO_UUID, partitions }],
        }),
      )
      return `${count} commits`
    },
  },
  {
    name: '300 clients that each ask for the auto-creation of 9000 topics',
    run: async (port) => {
      const clients = await connectAll(port, 300)
      for (const [i, { socket }] of clients.entries()) {
        const topics = range(9000).map((k) => ({ name: `t-${i}-${k}`, topicId: ZERO_UUID }))
        socket.write(
          frameOf(METADATA_REQUEST, 12, {
            ...{ topics, allowAutoTopicCreation: true },
            ...{
              includeClusterAuthorizedOperations: false,
              includeTopicAuthorizedOperations: false,
            },
          }),
        )
      }
      await sleep(BUSY_MS)
      return `${BUSY_MS / 1000} s`
    },
  },
  {
    name: '300,000 idempotent producers in one partition, and five new segments',
    run: async (port) => {
      await createTopics(port, ['known'], 1, { 'segment.bytes': '33554432' })
      await Promise.all(
        (await connectAll(port, 30)).map(async (client, i) => {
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
    name: 'a segment for each batch in two partitions, a fetch of committed records, and their deletion',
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
      await sleep(5000)
      return `${count} batches taken by each`
    },
  },
  {
    name: 'settings of 100 groups with 7 KB each that change all the time',
    run: async (port) => {
      const client = await AttackClient.connect(port)
      let round = 0
      for (const endMs = performance.now() + BUSY_MS; performance.now() < endMs; round++) {
        const value = String(5000 + (round % 1000)).padEnd(7000)
        const configs = [{ name: 'consumer.heartbeat.interval.ms', configOperation: 0, value }]
        const resources = range(100).map((i) => ({
          resourceType: 32,
          resourceName: `g${i}`,
          configs,
        }))
        const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, {
          resources,
          validateOnly: false,
        })
        assert.equal(answer?.responses[0]?.errorCode, 0)
      }
      return `${(round * 0.7).toFixed(0)} MB of metadata`
    },
  },
  {
    name: '100 partitions with 30 batches each that wait for the disk, and are unpacked again',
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
    name: 'deletion of a topic with offsets in 200 partitions of __consumer_offsets that begin segments',
    run: async (port) => {
      await createTopics(port, ['__consumer_offsets'], 200, { 'segment.ms': '1' })
      await createTopics(port, ['wide'])
      const client = await connectToCoordinators(port)
      const commit = { ...OUTSIDER, retentionTimeMs: -1n, topics: offsetsOf([0]) }
      for (const i of range(200)) {
        const groupId = String.fromCharCode(200 + i)
        const answer = await client.call(OFFSET_COMMIT, 8, { ...commit, groupId })
        assert.equal(answer?.topics[0]?.partitions[0]?.errorCode, 0)
      }
      await client.call(DELETE_TOPICS, 5, { topics: [], topicNames: ['wide'], timeoutMs: 30_000 })
      return 'deleted'
    },
  },
]
