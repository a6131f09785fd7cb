import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { AttackClient } from '../overload/client.ts'
import { END_TXN, FETCH, PRODUCE } from '../overload/exchanges.ts'
import type { Scenario } from '../overload/scenario.ts'
import { begin, connectToCoordinators } from '../overload/support/coordinators.ts'
import {
  alter,
  alterEach,
  append,
  batch,
  COMPACTED_AT_ONCE,
  createTopics,
  DELETE_RECORDS,
  fetchOf,
  produceTo,
  range,
} from '../overload/support/requests.ts'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LAST_OFFSET_DELTA_POSITION,
} from '../../../src/records/layout.ts'
import { offsetIndexFileName } from '../../../src/storage/files/names.ts'
import {
  batchOf,
  checkpoint,
  note,
  noted,
  oneOf,
  PASS_MS,
  producerOf,
  read,
  type Table,
  TOPICS,
} from './support.ts'

function expiredMarker(kind: 'an old checkpoint' | 'a new checkpoint' | 'a lost index'): Scenario {
  return {
    name: `a transaction across a roll whose marker has expired, and a kill with ${kind}`,
    beforeKill: async (port, logDir) => {
      await createTopics(port, ['t'], 1, {
        'cleanup.policy': 'compact',
        'min.cleanable.dirty.ratio': '0',
        'segment.bytes': '1048576',
        'delete.retention.ms': '100',
      })
      const client = await connectToCoordinators(port)
      // No two of them fit a segment.
      const roll = (i: number): Promise<unknown> =>
        append(client, batchOf({ [i]: 'x'.repeat(600_000) }))
      const producer = await producerOf(client, 'id')
      await roll(0)
      await producer.send({ k: 'old' })
      await roll(1)
      await checkpoint(port)
      await producer.end(true)
      await append(client, batchOf({ k: 'new' }))
      for (const i of range(4)) await Promise.all([roll(2 + i), sleep(PASS_MS)])
      assert.equal((await read(client)).lag, 0n)
      if (kind !== 'an old checkpoint') await checkpoint(port)
      if (kind === 'a lost index') rmSync(join(logDir, 't-0', offsetIndexFileName(2n)))
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      // It would abort a transaction that the coordinator knows.
      await producerOf(client, 'id')
      await sleep(2000)
      const { table, lag } = await read(client)
      const outcome = `${Object.keys(table).length} of 7 keys are read; the stable offset is ${lag} behind`
      assert(lag === 0n, outcome)
      return outcome
    },
  }
}

const KEYS_A_BATCH = 10_000
/** Two passes that map, and one after the horizon. */
const COMPACTION_MS = 10_000

async function appendKeys(
  client: AttackClient,
  records: Buffer | undefined,
  transactionalId: string | null = null,
): Promise<void> {
  const request = { ...produceTo([{ name: 't', records: records ?? null }]), transactionalId }
  const answer = await client.call(PRODUCE, 12, request)
  assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
}

/** One record, always of the same producer id. */
async function transact(
  client: AttackClient,
  key: string,
  value: Buffer | null,
  outcome: { readonly committed: boolean },
): Promise<void> {
  const producer = await begin(client, 60_000)
  const builder = new BatchBuilder({ ...producer, baseSequence: 0, isTransactional: true })
  builder.append(BigInt(Date.now()), { key: Buffer.from(key), value })
  await appendKeys(client, builder.build(), producer.transactionalId)
  assert.equal((await client.call(END_TXN, 5, { ...producer, ...outcome }))?.errorCode, 0)
}

function deletedKey(earlier: { readonly committed: boolean }): Scenario {
  return {
    name: `a leftover value of a key deleted behind a full map and an earlier ${earlier.committed ? 'commit' : 'abort'}`,
    beforeKill: async (port) => {
      // For 75,000 keys; the default takes five million.
      await alter(await AttackClient.connect(port), '', {
        'log.cleaner.dedupe.buffer.size': '2000000',
      })
    },
    run: async (port) => {
      await createTopics(port, ['t'])
      const client = await connectToCoordinators(port)
      const value = Buffer.alloc(0)
      await transact(client, '<gone>', Buffer.from('<old>'), { committed: true })
      await transact(client, 'other', value, earlier)
      for (const i of range(10)) {
        const builder = new BatchBuilder()
        for (const j of range(KEYS_A_BATCH)) {
          builder.append(BigInt(Date.now()), { key: Buffer.from(`${i}.${j}`), value })
        }
        await appendKeys(client, builder.build())
      }
      await transact(client, '<gone>', null, { committed: true })
      await alter(client, 't', { ...COMPACTED_AT_ONCE, 'delete.retention.ms': '1000' })
      for (const end = Date.now() + COMPACTION_MS; Date.now() < end; await sleep(500)) {
        await appendKeys(client, batch(1, 'none', Buffer.from('k')))
      }
      const has = async (text: string, fetchOffset: bigint): Promise<boolean> => {
        const answer = await client.call(FETCH, 12, fetchOf('t', [0], { fetchOffset }))
        const records = answer?.responses[0]?.partitions[0]?.records
        assert.ok(Buffer.isBuffer(records))
        return records.includes(text)
      }
      assert.ok(!(await has('<gone>', BigInt(10 * KEYS_A_BATCH))), 'compaction is not over')
      assert.ok(!(await has('<old>', 0n)), 'the tombstone is gone, and the old value is there')
      return 'the key is gone'
    },
  }
}

const KEYS_PER_BATCH = 40_000
const PRODUCING_MS = 8000
/** A few turns of the cleaner. */
const PASSES_MS = 2000

/** @returns its offset; undefined if it is refused */
async function appendValues(
  client: AttackClient,
  records: Buffer | null,
): Promise<bigint | undefined> {
  const answer = await client.call(PRODUCE, 9, produceTo([{ name: 't', records }]))
  const partition = answer?.responses[0]?.partitionResponses[0]
  return partition?.errorCode === 0 ? partition.baseOffset : undefined
}

const keyed = (key: string): Buffer => batch(1, 'none', Buffer.from(key))

/** Of keys that were written once each, from an offset on, and fit one fetch. */
async function ensureKept(
  client: AttackClient,
  keys: readonly string[],
  fetchOffset = 0n,
): Promise<string> {
  const answer = await client.call(FETCH, 12, fetchOf('t', [0], { fetchOffset }))
  const records = answer?.responses[0]?.partitions[0]?.records
  assert.ok(Buffer.isBuffer(records))
  const lost = keys.filter((key) => !records.includes(key)).length
  assert.ok(lost === 0, `${lost} of ${keys.length} acknowledged records are lost`)
  return `${keys.length} records are kept`
}

/** Its header is sound, and its records claim offsets far behind it. */
function withFalseOffsets(firstKey: number): Buffer {
  const builder = new BatchBuilder()
  const now = BigInt(Date.now())
  const value = Buffer.alloc(0)
  for (const i of range(KEYS_PER_BATCH)) {
    builder.appendWithOffset(BigInt(1e9 + i), now, { key: Buffer.from(`${firstKey + i}`), value })
  }
  const bytes = builder.build() ?? assert.fail('no batch')
  bytes.writeInt32BE(KEYS_PER_BATCH - 1, LAST_OFFSET_DELTA_POSITION)
  bytes.writeUInt32BE(crc32c(bytes.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  return bytes
}

export const COMPACTION: readonly Scenario[] = [
  expiredMarker('an old checkpoint'),
  expiredMarker('a new checkpoint'),
  {
    name: 'an aborted record below the log start, compaction, and a kill',
    beforeKill: async (port) => {
      await createTopics(port, ['t'], 1, { 'segment.bytes': '1048576' })
      const client = await connectToCoordinators(port)
      const producer = await producerOf(client, 'id')
      await producer.send({ k: 'aborted' })
      await producer.end(false)
      for (const i of range(2)) await append(client, batchOf({ [i]: 'x'.repeat(600_000) }))
      await checkpoint(port)
      assert.equal((await read(client)).table['k'], undefined)
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 2n }] }]
      await client.call(DELETE_RECORDS, 2, { topics, timeoutMs: 1000 })
      await alterEach(client, 2, ['t'], {
        'cleanup.policy': 'compact,delete',
        'min.cleanable.dirty.ratio': '0',
      })
      await sleep(PASS_MS)
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const first = await client.call(FETCH, 12, fetchOf('t', [0]))
      if (first?.responses[0]?.partitions[0]?.errorCode === 1) return 'it stays deleted'
      assert(!('k' in (await read(client)).table), 'it is read as committed')
      return 'it stays aborted'
    },
  },
  {
    name: 'random transactions in logs that are compacted all the time, and a kill',
    beforeKill: async (port, logDir) => {
      await connectToCoordinators(port)
      const end = Date.now() + 15_000
      const work = async (topic: string): Promise<Table> => {
        await createTopics(port, [topic], 1, {
          ...COMPACTED_AT_ONCE,
          'segment.ms': oneOf(['30', '200']),
          'delete.retention.ms': oneOf(['0', '1000', '100000']),
          'segment.index.bytes': oneOf(['48', '10000']),
          'compression.type': oneOf(['producer', 'zstd']),
        })
        const table: Table = {}
        await Promise.all(
          range(3).map(async (id) => {
            const producer = await producerOf(
              await AttackClient.connect(port),
              `${topic}-${id}`,
              topic,
            )
            for (let count = 0; Date.now() < end;) {
              const pending: Table = {}
              for (let left = randomInt(1, 4); left > 0; left--) {
                const some = Object.fromEntries(
                  range(2).map(() => [
                    `${id}-${randomInt(randomInt(1, 100))}`,
                    randomInt(4) === 0 ? null : String(count++).padEnd(oneOf([1, 1, 5000])),
                  ]),
                )
                await producer.send(some)
                Object.assign(pending, some)
                await sleep(randomInt(40))
              }
              const commits = randomInt(2) === 0
              await producer.end(commits)
              if (commits) Object.assign(table, pending)
            }
          }),
        )
        return table
      }
      const [tables] = await Promise.all([
        Promise.all(TOPICS.map(work)),
        sleep(3000).then(() => checkpoint(port)),
      ])
      note(logDir, tables)
    },
    run: async (port, logDir) => {
      const client = await AttackClient.connect(port)
      await sleep(4000)
      for (const [i, expected] of (noted(logDir) as Table[]).entries()) {
        const { table, lag } = await read(client, TOPICS[i])
        const wrong = Object.keys({ ...table, ...expected }).filter(
          (key) => (table[key] ?? null) !== (expected[key] ?? null),
        )
        assert(
          wrong.length === 0 && lag === 0n,
          `t${i}: ${wrong.length} wrong keys, ${lag} unstable offsets`,
        )
      }
      return 'all keys have their committed values'
    },
  },
  {
    name: 'compaction whose map fills at a record with a false offset, beside an honest producer',
    beforeKill: async (port) => {
      const client = await AttackClient.connect(port)
      // For 75,000 keys; the default takes five million.
      await alter(client, '', { 'log.cleaner.dedupe.buffer.size': '2000000' })
      await createTopics(port, ['t'], 1, { 'segment.bytes': '1048576' })
      for (const i of range(4)) await appendValues(client, withFalseOffsets(i * KEYS_PER_BATCH))
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      await alter(client, 't', { 'cleanup.policy': 'compact', 'segment.bytes': '100000000' })
      const first = await appendValues(client, keyed('first'))
      const keys: string[] = []
      for (const end = Date.now() + PRODUCING_MS; Date.now() < end; await sleep(1)) {
        const key = `<key ${keys.length}>`
        if ((await appendValues(client, keyed(key))) !== undefined) keys.push(key)
      }
      return ensureKept(client, keys, first)
    },
  },
  {
    name: 'compaction of a tombstone with the largest delete.retention.ms',
    run: async (port, logDir) => {
      const forever = { 'delete.retention.ms': `${2n ** 63n - 1n}` }
      await createTopics(port, ['t'], 1, { ...COMPACTED_AT_ONCE, ...forever })
      const client = await AttackClient.connect(port)
      const builder = new BatchBuilder()
      builder.append(BigInt(Date.now()), { key: Buffer.from('gone'), value: null })
      await appendValues(client, builder.build() ?? null)
      let refused = 0
      for (const end = Date.now() + PASSES_MS; Date.now() < end; await sleep(50)) {
        if ((await appendValues(client, keyed('k'))) === undefined) refused++
      }
      assert.ok(refused === 0, `the partition has refused ${refused} batches`)
      assert.match(readFileSync(join(logDir, 'cleaner-offset-checkpoint'), 'utf8'), /^t 0 /m)
      return 'compacted'
    },
  },
  deletedKey({ committed: false }),
  deletedKey({ committed: true }),
]
