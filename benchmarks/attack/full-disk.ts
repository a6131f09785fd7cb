import { strict as assert } from 'node:assert'
import { appendFileSync, linkSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../src/error-codes.ts'
import { DELETE_RECORDS_REQUEST } from '../../src/protocol/messages/delete-records-request.ts'
import { DELETE_RECORDS_RESPONSE } from '../../src/protocol/messages/delete-records-response.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import {
  type Attack,
  batch,
  createTopics,
  createWide,
  fetchOf,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  ALTER_CLIENT_QUOTAS,
  DELETE_TOPICS,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  PRODUCE,
} from './exchanges.ts'

const STORAGE_ERROR = ERROR_CODES.KAFKA_STORAGE_ERROR
const DELETE_RECORDS = { request: DELETE_RECORDS_REQUEST, response: DELETE_RECORDS_RESPONSE }

/** Leaves no byte on the disk of an attack with `diskMb`. @returns what frees it */
export function fillDisk(root: string): () => void {
  const path = join(root, '../filler')
  const bytes = Buffer.alloc(1_000_000)
  assert.throws(
    () => {
      for (let mb = 0; mb < 1000; mb++) appendFileSync(path, bytes)
    },
    { code: 'ENOSPC' },
  )
  return () => rmSync(path)
}

/** Changes the metadata. @returns whether the broker has done so */
async function setQuotas(client: AttackClient, names: readonly string[]): Promise<boolean> {
  const entries = names.map((entityName) => ({
    entity: [{ entityType: 'client-id', entityName }],
    ops: [{ key: 'producer_byte_rate', value: 1e9, remove: false }],
  }))
  const answer = await client.call(ALTER_CLIENT_QUOTAS, 1, { entries, validateOnly: false })
  return answer?.entries.every(({ errorCode }) => errorCode === 0) === true
}

/** @returns the error code */
export async function deleteTopic(client: AttackClient, name: string): Promise<number | undefined> {
  const request = { topics: [{ name, topicId: ZERO_UUID }], topicNames: [], timeoutMs: 60_000 }
  return (await client.call(DELETE_TOPICS, 6, request))?.responses[0]?.errorCode
}

/** Appends a batch to the topic `t`. @returns the error code */
async function append(client: AttackClient, bytes: number): Promise<number | undefined> {
  const answer = await client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(bytes) }]))
  return answer?.responses[0]?.partitionResponses[0]?.errorCode
}

/** Gives the topic `t` 150,000 batches of 2 KB. */
async function withLongSegment(port: number): Promise<AttackClient> {
  await createTopics(port, ['t'])
  const client = await AttackClient.connect(port)
  const request = { ...produceTo([{ name: 't', records: batch(2000) }]), acks: 0 }
  const frames = Buffer.concat(Array(1000).fill(frameOf(PRODUCE.request, 9, request)))
  for (let i = 0; i < 150; i++) {
    client.socket.write(frames)
    await append(client, 100)
  }
  return client
}

/** Attacks on a broker whose disk is full, or is only read. */
export const ATTACKS_ON_A_FULL_DISK: readonly Attack[] = [
  {
    name: 'DeleteTopics of 9000 partitions on a full disk',
    diskMb: 200,
    run: async (port, root) => {
      await createWide(port, 9000)
      const client = await AttackClient.connect(port)
      fillDisk(root)
      // The last page of the metadata log has room.
      for (let i = 0; await setQuotas(client, [`${i}`]); i++);
      const topics = [{ name: 'wide', topicId: ZERO_UUID }]
      const request = { topics, topicNames: [], timeoutMs: 60_000 }
      assert.equal((await client.call(DELETE_TOPICS, 6, request))?.responses[0]?.errorCode, 0)
      return 'deleted'
    },
  },
  {
    name: 'DeleteRecords of 2000 segments on a full disk',
    diskMb: 100,
    run: async (port, root) => {
      await createTopics(port, ['t'], 1, { 'segment.ms': '1' })
      const client = await AttackClient.connect(port)
      const produce = async (records: Buffer | null): Promise<number | undefined> => {
        const answer = await client.call(PRODUCE, 9, produceTo([{ name: 't', records }]))
        return answer?.responses[0]?.partitionResponses[0]?.errorCode
      }
      const startedAt = Date.now()
      for (const i of range(2000)) {
        const builder = new BatchBuilder({})
        builder.append(BigInt(startedAt + 2 * i), { key: null, value: null })
        await produce(builder.build() ?? null)
      }
      fillDisk(root)
      assert.notEqual(await produce(batch(100_000)), 0)
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 1999n }] }]
      const answer = await client.call(DELETE_RECORDS, 2, { topics, timeoutMs: 60_000 })
      const code = answer?.topics[0]?.partitions[0]?.errorCode
      return `error code ${code}, then ${await produce(batch(100_000))} for a batch`
    },
  },
  {
    name: 'changes of metadata of 30,000 quotas whose log cannot be opened on a full disk',
    diskMb: 100,
    run: async (port, root) => {
      const client = await AttackClient.connect(port)
      for (const round of range(10))
        await setQuotas(
          client,
          range(3000).map((i) => `${round}-${i}`),
        )
      // The log is closed then, as it is after a start on a full disk.
      const [dir, away] = [join(root, '__cluster_metadata-0'), join(root, '../away')]
      renameSync(dir, away)
      assert.ok(!(await setQuotas(client, ['refused'])))
      const free = fillDisk(root)
      renameSync(away, dir)
      let count = 0
      for (const end = performance.now() + 5000; performance.now() < end; count++)
        await setQuotas(client, [`${count}`])
      free()
      assert.ok(await setQuotas(client, ['last']))
      return `${count} answered in 5 s`
    },
  },
  {
    name: 'DeleteTopics that is refused while the folder of the metadata is away',
    diskMb: 100,
    run: async (port, root) => {
      await createTopics(port, ['t'])
      const client = await AttackClient.connect(port)
      const [dir, away] = [join(root, '__cluster_metadata-0'), join(root, '../away')]
      renameSync(dir, away)
      assert.equal(await deleteTopic(client, 't'), STORAGE_ERROR)
      assert.equal(await append(client, 100), 0)
      renameSync(away, dir)
      assert.ok(await setQuotas(client, ['reopens']))
      assert.equal(await append(client, 100), 0)
      return 'the topic stays'
    },
  },
  {
    name: 'DeleteTopics that a full disk refuses, and a producer when there is space',
    diskMb: 100,
    run: async (port, root) => {
      await createTopics(port, ['first', 't'])
      // Their files keep their space, as if others took it at once.
      for (const dir of ['first-0', 't-0'])
        for (const name of readdirSync(join(root, dir)))
          linkSync(join(root, dir, name), join(root, '..', dir + name))
      const client = await AttackClient.connect(port)
      const free = fillDisk(root)
      for (let i = 0; await setQuotas(client, [`${i}`]); i++);
      // The last page may have room for one shorter record.
      await deleteTopic(client, 'first')
      fillDisk(root)
      assert.equal(await deleteTopic(client, 't'), STORAGE_ERROR)
      free()
      await sleep(5000)
      assert.equal(await append(client, 100), 0)
      return 'the topic takes records'
    },
  },
  {
    name: 'fetches at the end of a segment of 300 MB that a full disk has left read-only',
    diskMb: 400,
    run: async (port, root) => {
      const client = await withLongSegment(port)
      // The log fails when it cannot begin the next segment.
      const configs = [{ name: 'segment.ms', configOperation: 0, value: '1' }]
      const resources = [{ resourceType: 2, resourceName: 't', configs }]
      await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
      let count = 0
      for (const end = performance.now() + 12_000; performance.now() < end; await sleep(100)) {
        fillDisk(root)
        await append(client, 9000)
        const answer = await client.call(FETCH, 12, fetchOf('t', [0], { fetchOffset: 150_000n }))
        if (answer?.responses[0]?.partitions[0]?.errorCode === 0) count++
      }
      assert.ok(count > 0)
      return `${count} answered`
    },
  },
  {
    name: 'a first fetch at the end of a segment of 300 MB, read-only after a kill',
    readOnly: true,
    beforeKill: async (port) => {
      await createTopics(port, ['light'])
      await withLongSegment(port)
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const startedAt = performance.now()
      const request = fetchOf('t', [0], { fetchOffset: 150_000n })
      while ((await client.call(FETCH, 12, request))?.responses[0]?.partitions[0]?.errorCode !== 0)
        await sleep(10)
      return `answered after ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
]
