// Files that outgrow what a single node expects of them, and requests behind a question that is given up.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { DELETE_RECORDS_REQUEST } from '../../../src/protocol/messages/delete-records-request.ts'
import { DELETE_RECORDS_RESPONSE } from '../../../src/protocol/messages/delete-records-response.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type Attack, batch, createTopics, fetchOf, fill, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators, OUTSIDER } from '../coordinators.ts'
import { topicsOf } from '../deletions.ts'
import {
  FETCH,
  LIST_OFFSETS,
  METADATA,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  PRODUCE,
} from '../exchanges.ts'
import { deleteTopic } from '../full-disk.ts'
import { searchOf } from '../node/extremes.ts'
import { metadataOf } from '../node/lanes.ts'
import { requestOf } from '../node/waiting.ts'
import { alter } from '../settings.ts'

export const DELETE_RECORDS = { request: DELETE_RECORDS_REQUEST, response: DELETE_RECORDS_RESPONSE }
const FIRST_SEGMENT = `t-0/${'0'.repeat(20)}.log`

/** @returns the error code */
export async function append(
  client: AttackClient,
  records: Buffer,
  name = 't',
): Promise<number | undefined> {
  const answer = await client.call(PRODUCE, 9, requestOf(name, [0], records))
  return answer?.responses[0]?.partitionResponses[0]?.errorCode
}

export async function endOf(client: AttackClient, name = 't'): Promise<bigint | undefined> {
  return (await client.call(LIST_OFFSETS, 7, searchOf(name, -1n)))?.topics[0]?.partitions[0]?.offset
}

const sizeOf = (root: string, name: string): number =>
  statSync(join(root, name), { throwIfNoEntry: false })?.size ?? 0
const keyed = (): Buffer => batch(1, 'none', Buffer.from('honest'))

/** Fills a segment of `t` with batches of 1 MB that compaction rebuilds as 55 MB. Only `cleanup.policy` is set. */
async function withSwelling(port: number, count: number): Promise<AttackClient> {
  await createTopics(port, ['t'], 1, { 'cleanup.policy': 'compact' })
  const client = await AttackClient.connect(port)
  // Level 10 sees that it repeats, and the default level does not.
  const value = Buffer.concat([randomBytes(960_000), Buffer.alloc(1_290_000)])
  const old = BigInt(Date.now() - 8 * 86_400_000)
  for (const i of range(count)) {
    const builder = new BatchBuilder({ compressionType: 'zstd', compressionLevel: 10 })
    for (const j of range(59))
      builder.append(old, { key: Buffer.from(`${i}-${j}`), value: j === 0 ? null : value })
    assert.equal(await append(client, builder.build() ?? assert.fail()), 0)
  }
  // Its time begins the next segment.
  assert.equal(await append(client, keyed()), 0)
  return client
}

function deletedIndexes(indexBytes: number, partitions: number): Attack {
  return {
    name: `overflows: deletion of ${partitions} short partitions with segment.index.bytes=${indexBytes}`,
    run: async (port, root) => {
      const configs = { 'segment.index.bytes': `${indexBytes}`, 'file.delete.delay.ms': '3000' }
      await createTopics(port, ['t'], partitions, configs)
      await fill(port, 't', partitions, 1)
      await createTopics(port, ['other'], 1, { 'segment.ms': '100' })
      const producer = await AttackClient.connect(port)
      const descriptors = (): number => readdirSync(`/proc/${root.split('/')[2]}/fd`).length
      assert.equal(await deleteTopic(await AttackClient.connect(port), 't'), 0)
      const before = descriptors()
      let [most, closed, refused] = [before, 0, 0]
      // Others are concerned once the descriptors are used up: try `ulimit -n 4096`.
      for (const end = Date.now() + 10_000; Date.now() < end; await sleep(20)) {
        most = Math.max(most, descriptors())
        const fresh = await AttackClient.connect(port).catch(() => undefined)
        if (!(await fresh?.call(METADATA, 12, metadataOf('other')))) closed++
        fresh?.close()
        if ((await append(producer, batch(1), 'other')) !== 0) refused++
      }
      const outcome = `${before} descriptors after the answer, then up to ${most}, at last ${descriptors()}; ${closed} new clients closed, ${refused} batches of another topic refused`
      // The segments of the other topic take 300.
      assert.ok(most < before + 600, outcome)
      return outcome
    },
  }
}

export const ATTACKS_BY_OVERFLOWS: readonly Attack[] = [
  {
    name: 'overflows: 39 batches of 1 MB that compaction makes a segment above 2 GiB, and a kill',
    beforeKill: async (port, root) => {
      const client = await withSwelling(port, 39)
      const before = sizeOf(root, FIRST_SEGMENT)
      for (let i = 0; i < 100 && sizeOf(root, FIRST_SEGMENT) === before; i++) await sleep(1000)
      await sleep(500)
      assert.equal(await append(client, keyed()), 0)
    },
    run: async (port, root) => {
      const client = await AttackClient.connect(port)
      await sleep(3000)
      const read = await client.call(FETCH, 12, fetchOf('t', [0], { fetchOffset: 39n * 59n }))
      const codes = [read?.responses[0]?.partitions[0]?.errorCode, await append(client, keyed())]
      const outcome = `a segment of ${sizeOf(root, FIRST_SEGMENT)} bytes; fetch and produce get ${codes.join(' and ')}`
      assert.deepEqual(codes, [0, 0], new Error(outcome))
      return outcome
    },
  },
  {
    name: 'overflows: 41 batches of 1 MB that compaction puts beyond 2 GiB, and a producer',
    beforeKill: async (port) => void (await withSwelling(port, 41)),
    run: async (port, root) => {
      const end = Date.now() + 87_000
      const client = await AttackClient.connect(port)
      let [refused, most] = [0, 0]
      for (; Date.now() < end; await sleep(100)) {
        if ((await append(client, keyed())) !== 0) refused++
        else if (refused > 0) break
        most = Math.max(most, sizeOf(root, `${FIRST_SEGMENT}.cleaned`))
      }
      const outcome = `a copy of ${most} bytes; ${refused} batches refused, of ten a second`
      assert.ok(refused === 0, outcome)
      return outcome
    },
  },
  deletedIndexes(10_485_760, 4000),
  deletedIndexes(52_428_800, 4000),
  {
    name: 'overflows: a commit and records without acknowledgements behind a slow question, and a close',
    run: async (port) => {
      await createTopics(port, ['t'])
      const observer = await connectToCoordinators(port)
      const client = await AttackClient.connect(port)
      const topics = range(2500).flatMap((i) => metadataOf(`new-${i}`).topics ?? [])
      const commit = { ...OUTSIDER, groupId: 'g', retentionTimeMs: -1n, topics: topicsOf(['t'], 1) }
      client.socket.write(frameOf(METADATA.request, 12, { ...metadataOf(''), topics }))
      client.socket.write(frameOf(OFFSET_COMMIT.request, 8, commit))
      client.socket.write(
        frameOf(PRODUCE.request, 9, { ...requestOf('t', [0], batch(1)), acks: 0 }),
      )
      await sleep(1200)
      client.socket.end()
      let answers = 0
      while (await client.receive()) answers++
      await observer.call(METADATA, 12, { ...metadataOf(''), topics })
      await sleep(1000)
      const found = await observer.call(OFFSET_FETCH, 7, {
        groupId: 'g',
        groups: [],
        requireStable: false,
        topics: null,
      })
      const end = await endOf(observer)
      const outcome = `${answers} of 2 answers, ${found?.topics.length} of 1 commits, ${end} of 1 records`
      assert.ok(end === 1n, outcome)
      return outcome
    },
  },
  {
    name: 'overflows: 300 logs with indexes of 2 GiB whose settings shrink, and a kill',
    beforeKill: async (port) => {
      await createTopics(port, ['t'], 300, {
        'segment.index.bytes': '2147483647',
        'index.interval.bytes': '0',
      })
      for (let i = 0; i < 20; i++) await fill(port, 't', 300, 100)
      await alter(await AttackClient.connect(port), 't', {
        'segment.index.bytes': '4',
        'max.message.bytes': '100',
      })
    },
    run: async (port) => {
      await fill(port, 't', 300, 1)
      const answer = await (
        await AttackClient.connect(port)
      ).call(LIST_OFFSETS, 7, searchOf('t', -1n, 300))
      assert.ok(answer?.topics[0]?.partitions.every(({ offset }) => offset === 21n))
      return 'all logs have their ends'
    },
  },
  {
    name: 'overflows: DeleteRecords after each batch of 1000 partitions that begin segments',
    retentionCheckMs: 200,
    run: async (port) => {
      await createTopics(port, ['t'], 1000, { 'segment.ms': '1' })
      const client = await AttackClient.connect(port)
      const partitions = range(1000).map((partitionIndex) => ({ partitionIndex, offset: -1n }))
      let rounds = 0n
      for (const end = Date.now() + 8000; Date.now() < end; rounds++) {
        await fill(port, 't', 1000, 5000)
        await client.call(DELETE_RECORDS, 2, {
          topics: [{ name: 't', partitions }],
          timeoutMs: 1000,
        })
      }
      assert.equal(await endOf(client), rounds)
      return `${rounds} rounds`
    },
  },
  {
    name: 'overflows: a topic that four clients create again while it is deleted',
    run: async (port, root) => {
      const client = await AttackClient.connect(port)
      await createTopics(port, ['t'], 30)
      let rounds = 0
      for (const end = Date.now() + 8000; Date.now() < end; rounds++) {
        const creations = range(4).map(() =>
          sleep(Math.random() * 8).then(() => createTopics(port, ['t'], 30)),
        )
        await Promise.all([deleteTopic(client, 't'), ...creations])
        await createTopics(port, ['t'], 30)
        await fill(port, 't', 30, 1)
        assert.equal(await endOf(client), 1n)
      }
      assert.ok(!readdirSync(root).some((name) => name.endsWith('-stray')))
      return `${rounds} rounds`
    },
  },
]
