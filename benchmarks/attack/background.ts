import { strict as assert } from 'node:assert'
import { randomBytes } from 'node:crypto'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { BatchBuilder, type BatchBuilderOptions } from '../../src/records/batch-builder.ts'
import {
  type Attack,
  COMPACTED_AT_ONCE,
  connectAll,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { ALTER_CLIENT_QUOTAS, FETCH, PRODUCE, WRITE_TXN_MARKERS } from './exchanges.ts'
import { alter } from './settings.ts'

const KEY = Buffer.from('k')
const NEVER = { 'segment.ms': '100000000' }
const UNVERIFIED = { 'transaction.partition.verification.enable': 'false' }

function tiny(options: BatchBuilderOptions = {}, laterMs = 0): Buffer {
  const builder = new BatchBuilder(options)
  builder.append(BigInt(Date.now() + laterMs), { key: KEY, value: KEY })
  return builder.build() ?? assert.fail('no batch')
}

/** Appends one zstd batch of a tombstone and `values`, which compaction rebuilds for its delete horizon. */
async function rebuilt(
  port: number,
  values: readonly Buffer[],
  compressionLevel = 3,
): Promise<string> {
  await createTopics(port, ['t'], 1, COMPACTED_AT_ONCE)
  const client = await AttackClient.connect(port)
  const builder = new BatchBuilder({ compressionType: 'zstd', compressionLevel })
  for (const [i, value] of [null, ...values].entries())
    builder.append(BigInt(Date.now()), { key: Buffer.from(`${i}`), value })
  const records = builder.build() ?? assert.fail('no batch')
  await client.call(PRODUCE, 9, produceTo([{ name: 't', records }]))
  // The second pass reads what the first has written.
  for (const laterMs of [1000, 2000]) {
    await produce(client, laterMs)
    await sleep(4000)
  }
  return `a batch of ${records.length} bytes`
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

/** A crowd waits for committed records of `t`, in which 10,000 transactions are aborted. */
async function awaitAborted(port: number, order: 'before' | 'meanwhile'): Promise<string> {
  const ids = range(10_000).map(BigInt)
  const client = await withProducers(port, ids, true)
  if (order === 'before') await abort(client, ids)
  const frame = frameOf(FETCH.request, 12, {
    ...fetchOf('t', [0], { maxWaitMs: 60_000 }),
    ...{ isolationLevel: 1, minBytes: order === 'before' ? 5e7 : 1 },
  })
  let answered = 0
  const all = (await connectAll(port, 1500)).map(async ({ socket }) => {
    socket.removeAllListeners('data').write(frame)
    await new Promise((resolve) => socket.once('data', resolve))
    answered++
  })
  await sleep(2000)
  // The oldest one last, which ends the waiting of all.
  if (order === 'meanwhile') await abort(client, ids.toReversed())
  await Promise.race([Promise.all(all), sleep(30_000)])
  return `${answered} answered`
}

/** V8's hash of a bigint (ComputeLongHash), backwards. */
function idsOfOneHash(count: number): bigint[] {
  const divided = (value: bigint, odd: bigint): bigint => {
    const inverse = range(6).reduce((x) => BigInt.asUintN(64, x * (2n - odd * x)), odd)
    return BigInt.asUintN(64, value * inverse)
  }
  const unshifted = (value: bigint, bits: number): bigint =>
    range(6).reduce((x, i) => x ^ (value >> BigInt((i + 1) * bits)), value)
  const ids = range(3 * count).map((i) => {
    const third = divided(unshifted(BigInt(i) << 30n, 22), 65n)
    const second = divided(unshifted(third, 11), 21n)
    return divided(unshifted(second, 31) + 1n, (1n << 18n) - 1n)
  })
  return ids.filter((id) => id < 1n << 63n).slice(0, count)
}

/** Attacks on what a broker does between requests. */
export const ATTACKS_IN_THE_BACKGROUND: readonly Attack[] = [
  {
    name: 'compaction of 6000 aborted transactions whose producer ids have one hash in V8',
    run: async (port) => {
      const ids = idsOfOneHash(6000)
      const client = await withProducers(port, ids, true)
      await alter(client, 't', { 'segment.ms': '1' })
      await produce(client, 100)
      await alter(client, 't', NEVER)
      await abort(client, ids)
      await alter(client, 't', COMPACTED_AT_ONCE)
      await produce(client, 5000)
      await sleep(14_000)
      return 'done'
    },
  },
  {
    name: '1500 consumers that wait for more than the records of 10,000 aborted transactions',
    run: (port) => awaitAborted(port, 'before'),
  },
  {
    name: '1500 consumers that wait until 10,000 transactions are aborted',
    run: (port) => awaitAborted(port, 'meanwhile'),
  },
  {
    name: 'checkpoints of as many partitions with long names as a minute makes',
    run: async (port) => {
      const end = performance.now() + 60_000
      let count = 0
      for (; count < 99_000 && performance.now() < end; count += 3000) {
        await createTopics(port, [`${count}`.padStart(240, 'x')], 3000)
      }
      await sleep(11_000)
      return `${count} partitions`
    },
  },
  {
    name: 'compaction that rebuilds a zstd batch with a value of 120 MB',
    run: (port) => rebuilt(port, [Buffer.alloc(120e6), Buffer.alloc(1e6)]),
  },
  {
    name: 'compaction that rebuilds a zstd batch of 1 MB as one of 55 MB',
    run: (port) => {
      // Level 10 sees that it repeats, and the default level does not.
      const value = Buffer.concat([randomBytes(950_000), Buffer.alloc(1_300_000)])
      return rebuilt(
        port,
        range(58).map(() => value),
        10,
      )
    },
  },
  ...[false, true].map((hasQuota): Attack => ({
    name: `a fetch of 120 partitions with 10,000 aborted transactions each, ${hasQuota ? 'with' : 'without'} a quota`,
    beforeKill: async (port, root) => {
      const ids = range(10_000).map(BigInt)
      await abort(await withProducers(port, ids, true), ids)
      await createTopics(port, ['copies'], 120)
      // Clients would take minutes to write the same.
      const segment = (folder: string): string => join(root, folder, `${'0'.repeat(20)}.log`)
      for (const i of range(120)) copyFileSync(segment('t-0'), segment(`copies-${i}`))
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const entity = [{ entityType: 'user', entityName: null }]
      const ops = [{ key: 'consumer_byte_rate', value: 1e9, remove: !hasQuota }]
      await client.call(ALTER_CLIENT_QUOTAS, 1, { entries: [{ entity, ops }], validateOnly: false })
      const fetch = { ...fetchOf('copies', range(120), { fetchOffset: 9999n }), isolationLevel: 1 }
      const topics = fetch.topics.map((topic) => ({
        ...topic,
        partitions: topic.partitions.map((each) => ({ ...each, partitionMaxBytes: 100 })),
      }))
      client.socket.write(frameOf(FETCH.request, 12, { ...fetch, topics }))
      return `an answer of ${(await client.receive())?.length} bytes`
    },
  })),
]
