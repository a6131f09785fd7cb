// What a start makes of logs that compaction, rolls and settings have changed since the last checkpoint.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { BatchBuilder, type BatchBuilderOptions } from '../../../src/records/batch-builder.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { readControlRecordType } from '../../../src/records/control-record.ts'
import { BROKER_CONFIGS } from '../../../src/server/config/broker-config-table.ts'
import { TOPIC_CONFIGS } from '../../../src/server/config/topic-config-table.ts'
import { offsetIndexFileName } from '../../../src/storage/files/names.ts'
import {
  type Attack,
  COMPACTED_AT_ONCE,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { alterOffsetsTopic, commit } from '../deletions.ts'
import { begin } from '../endings.ts'
import {
  DELETE_GROUPS,
  END_TXN,
  FETCH,
  JOIN_GROUP,
  LEAVE_GROUP,
  OFFSET_FETCH,
  PRODUCE,
} from '../exchanges.ts'
import { deleteTopic } from '../full-disk.ts'
import { heartbeat, staticJoin } from '../groups.ts'
import { recordOf } from '../node/rolls.ts'
import { requestOf } from '../node/waiting.ts'
import { alterEach } from '../settings.ts'
import { append, DELETE_RECORDS, endOf } from './overflows.ts'

export type Table = Record<string, string | null>

/** Two turns of the cleaner. */
const PASS_MS = 1200
export const oneOf = <T>(all: readonly T[]): T => all[randomInt(all.length)] ?? assert.fail()
const note = (root: string, value: unknown): void =>
  writeFileSync(join(root, '../note'), JSON.stringify(value))
const noted = (root: string): unknown => JSON.parse(readFileSync(join(root, '../note'), 'utf8'))

export function batchOf(table: Table, options: BatchBuilderOptions = {}): Buffer {
  const builder = new BatchBuilder(options)
  for (const [key, value] of Object.entries(table))
    builder.append(BigInt(Date.now()), {
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
    })
  return builder.build() ?? assert.fail()
}

/** A producer of transactions, as of Kafka 4. */
export async function producerOf(
  client: AttackClient,
  transactionalId: string,
  topic = 't',
): Promise<{ send: (table: Table) => Promise<void>; end: (committed: boolean) => Promise<void> }> {
  let producer = await begin(client, 60_000, transactionalId)
  while (producer.errorCode !== 0) producer = await begin(client, 60_000, transactionalId)
  let baseSequence = 0
  return {
    send: async (table) => {
      const records = batchOf(table, { ...producer, baseSequence, isTransactional: true })
      const request = { ...requestOf(topic, [0], records), transactionalId }
      const code = async (): Promise<number | undefined> =>
        (await client.call(PRODUCE, 12, request))?.responses[0]?.partitionResponses[0]?.errorCode
      let last = await code()
      // CONCURRENT_TRANSACTIONS
      while (last === 51) last = await code()
      assert.equal(last, 0)
      baseSequence += Object.keys(table).length
    },
    end: async (committed) => {
      const answer = await client.call(END_TXN, 5, { ...producer, committed })
      assert.equal(answer?.errorCode, 0)
      const { producerId = -1n, producerEpoch = -1 } = answer
      producer = { ...producer, producerId, producerEpoch }
      baseSequence = 0
    },
  }
}

/** What a consumer of committed records gets, and how far it stays behind the end. */
export async function read(
  client: AttackClient,
  topic = 't',
): Promise<{ table: Table; lag: bigint }> {
  const table: Table = {}
  for (let fetchOffset = 0n; ;) {
    const request = { ...fetchOf(topic, [0], { fetchOffset }), isolationLevel: 1 }
    const part = (await client.call(FETCH, 12, request))?.responses[0]?.partitions[0]
    assert.equal(part?.errorCode, 0)
    const batches = [...batchesIn(part.records as Buffer)]
    if (batches.length === 0)
      return { table, lag: part.highWatermark - (part.lastStableOffset ?? 0n) }
    let aborts = part.abortedTransactions ?? []
    for (const batch of batches) {
      const covers = (abort: (typeof aborts)[number]): boolean =>
        abort.producerId === batch.producerId && abort.firstOffset <= batch.lastOffset
      for (const { key, value } of batch.records()) {
        if (batch.isControl) {
          if (readControlRecordType(key, batch.place) === 'ABORT')
            aborts = aborts.filter((abort) => !covers(abort))
        } else if (!aborts.some(covers)) table[String(key)] = value && String(value)
      }
      fetchOffset = batch.lastOffset + 1n
    }
  }
}

/** Saves the wait of a minute: the checkpoints are written before a name in them is used again. */
export async function checkpoint(port: number): Promise<void> {
  const client = await AttackClient.connect(port)
  await createTopics(port, ['again'], 1, COMPACTED_AT_ONCE)
  for (const age of [100, 0]) await append(client, recordOf(age), 'again')
  await sleep(PASS_MS)
  await deleteTopic(client, 'again')
  await createTopics(port, ['again'], 1, COMPACTED_AT_ONCE)
}

function expiredMarker(kind: 'an old checkpoint' | 'a new checkpoint' | 'a lost index'): Attack {
  return {
    name: `tides: a transaction across a roll whose marker has expired, and a kill with ${kind}`,
    beforeKill: async (port, root) => {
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
      if (kind === 'a lost index') rmSync(join(root, 't-0', offsetIndexFileName(2n)))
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

function snapshots(producers: number, segments: number): Attack {
  return {
    name: `tides: a start after ${segments} tiny segments of a log with ${producers} producers`,
    beforeKill: async (port, root) => {
      await createTopics(port, ['t'])
      const client = await AttackClient.connect(port)
      const send = (batches: readonly Buffer[]): Promise<unknown> =>
        client.call(PRODUCE, 9, produceTo(batches.map((records) => ({ name: 't', records }))))
      for (let from = 0; from < producers; from += 5000)
        await send(
          range(5000).map((i) =>
            recordOf(60_000, { producerId: BigInt(from + i), producerEpoch: 0, baseSequence: 0 }),
          ),
        )
      await alterEach(client, 2, ['t'], { 'segment.ms': '1' })
      for (const i of range(segments)) await send([recordOf(10 * (segments - i))])
      note(root, Date.now())
    },
    run: async (port, root) => {
      assert.equal(await endOf(await AttackClient.connect(port)), BigInt(producers + segments))
      return `served ${Date.now() - Number(noted(root))} ms after the kill`
    },
  }
}

const TOPICS = range(12).map((i) => `t${i}`)
const EXTREMES = [
  '-2',
  '-1',
  '0',
  '1',
  '4',
  '14',
  '0.5',
  'NaN',
  '1048576',
  '2147483647',
  '9223372036854775807',
  '-9223372036854775808',
  '',
  'true',
  'false',
  'lz4',
  'gzip',
  'zstd',
  'compact',
  'compact,delete',
  'LogAppendTime',
]

const GROUPS = range(300).map((i) => `g${i}`)

/** How many offsets each group has. */
async function offsetCounts(client: AttackClient): Promise<number[]> {
  const counts: number[] = []
  for (let groupId; (groupId = GROUPS[counts.length]) !== undefined;) {
    const answer = await client.call(OFFSET_FETCH, 7, {
      groupId,
      groups: [],
      requireStable: false,
      topics: null,
    })
    assert(answer)
    if (answer.errorCode === 0) counts.push(answer.topics[0]?.partitions.length ?? 0)
  }
  return counts
}

function changingGroups(isCompacted: boolean): Attack {
  return {
    name: `tides: groups that change protocols at random ${isCompacted ? 'with' : 'without'} compaction, and a kill`,
    beforeKill: async (port, root) => {
      await createTopics(port, ['wide'], 5)
      const client = await connectToCoordinators(port)
      if (isCompacted)
        await alterOffsetsTopic(client, {
          ...COMPACTED_AT_ONCE,
          'segment.ms': '300',
          'delete.retention.ms': '1000',
        })
      const member = staticJoin(0)
      const steps = Object.entries<(groupId: string) => Promise<unknown>>({
        commit: (groupId) => commit(client, groupId, ['wide'], randomInt(1, 6)),
        heartbeat: (groupId) => heartbeat(client, { groupId, subscribedTopicNames: ['wide'] }),
        quit: (groupId) => heartbeat(client, { groupId, memberEpoch: -1 }),
        join: (groupId) => client.call(JOIN_GROUP, 9, { ...member, groupId }),
        stale: (groupId) => client.call(JOIN_GROUP, 9, { ...member, groupId, memberId: 'old' }),
        bare: (groupId) => client.call(JOIN_GROUP, 9, { ...member, groupId, protocols: [] }),
        leave: (groupId) =>
          client.call(LEAVE_GROUP, 5, {
            groupId,
            memberId: '',
            members: [{ ...member, reason: null }],
          }),
        delete: (groupId) =>
          client.call(DELETE_GROUPS, 2, { groupsNames: randomInt(4) === 0 ? [groupId] : [] }),
      })
      const histories = GROUPS.map(() => 'commit')
      for (const groupId of GROUPS) await commit(client, groupId, ['wide'])
      for (let round = 0; round < 12; round++) {
        for (const [i, groupId] of GROUPS.entries()) {
          const [name, step] = oneOf(steps)
          histories[i] += ` ${name}`
          await step(groupId)
        }
        await sleep(300)
      }
      note(root, { histories, counts: await offsetCounts(client) })
    },
    run: async (port, root) => {
      const { histories, counts } = noted(root) as { histories: string[]; counts: number[] }
      const now = await offsetCounts(await connectToCoordinators(port))
      const wrong = histories.filter(
        (history, i) => now[i] !== counts[i] || (now[i] === 0 && !history.includes('delete')),
      )
      assert(
        wrong.length === 0,
        `${wrong.length} groups have other offsets, after: ${wrong.slice(0, 3).join('; ')}`,
      )
      return 'all groups have their offsets'
    },
  }
}

export const ATTACKS_BY_TIDES: readonly Attack[] = [
  expiredMarker('an old checkpoint'),
  expiredMarker('a new checkpoint'),
  expiredMarker('a lost index'),
  changingGroups(false),
  changingGroups(true),
  snapshots(50_000, 2),
  snapshots(50_000, 150),
  {
    name: 'tides: an aborted record below the log start, compaction, and a kill',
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
    name: 'tides: random transactions in logs that are compacted all the time, and a kill',
    beforeKill: async (port, root) => {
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
      note(root, tables)
    },
    run: async (port, root) => {
      const client = await AttackClient.connect(port)
      await sleep(4000)
      for (const [i, expected] of (noted(root) as Table[]).entries()) {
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
    name: 'tides: extreme settings of topics and of the broker at random, and a kill',
    retentionCheckMs: 200,
    beforeKill: async (port, root) => {
      await createTopics(port, TOPICS)
      const client = await AttackClient.connect(port)
      const dynamic = [...BROKER_CONFIGS]
        .filter(
          ([name, { isDynamic }]) =>
            isDynamic && !/connections|message\.max|insync|timestamp|policy|retention/.test(name),
        )
        .map(([name]) => name)
      for (const end = Date.now() + 12_000; Date.now() < end;) {
        const topic = oneOf(TOPICS)
        const [type, name, keys] =
          randomInt(3) === 0
            ? [4, oneOf(['', '1']), dynamic]
            : [2, topic, [...TOPIC_CONFIGS.keys()]]
        const setting = { [oneOf(keys)]: oneOf(EXTREMES) }
        await alterEach(client, type, [name], setting).catch(() => undefined)
        const code = await append(
          client,
          batchOf({ [randomInt(9)]: 'x'.repeat(oneOf([1, 5000])) }),
          topic,
        )
        // Too large, too few replicas and a wrong time are what settings ask for.
        assert(
          [0, 10, 18, 19, 32].includes(code ?? -1),
          `error ${code} after ${JSON.stringify(setting)} of ${name}`,
        )
      }
      const ends: string[] = []
      for (const topic of TOPICS) ends.push(String(await endOf(client, topic)))
      note(root, ends)
    },
    run: async (port, root) => {
      const client = await AttackClient.connect(port)
      const ends = noted(root) as string[]
      for (const [i, topic] of TOPICS.entries())
        assert.equal(String(await endOf(client, topic)), ends[i])
      return `the logs end behind all ${ends.reduce((sum, end) => sum + Number(end), 0)} records`
    },
  },
]
