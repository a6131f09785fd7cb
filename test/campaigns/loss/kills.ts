import assert from 'node:assert/strict'
import { randomBytes, randomInt } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { AttackClient } from '../overload/client.ts'
import {
  DELETE_GROUPS,
  DELETE_TOPICS,
  END_TXN,
  FETCH,
  JOIN_GROUP,
  LEAVE_GROUP,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  PRODUCE,
  TXN_OFFSET_COMMIT,
} from '../overload/exchanges.ts'
import type { Scenario } from '../overload/scenario.ts'
import {
  begin,
  connectToCoordinators,
  heartbeat,
  offsetsOf,
  OUTSIDER,
  staticJoin,
} from '../overload/support/coordinators.ts'
import {
  alterEach,
  append,
  batch,
  COMPACTED_AT_ONCE,
  createTopics,
  createWide,
  fetchOf,
  produceTo,
  range,
  requestOf,
} from '../overload/support/requests.ts'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { ATTRIBUTES_POSITION, CRC_POSITION } from '../../../src/records/layout.ts'
import { BROKER_CONFIGS } from '../../../src/server/config/broker-config-table.ts'
import { RESOURCE_TYPES } from '../../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { TOPIC_CONFIGS } from '../../../src/kafka/internal-topics/configs/topic-config-table.ts'
import { coordinatorPartition } from '../../../src/kafka/internal-topics/coordinator-partition.ts'
import {
  accepted,
  batchOf,
  deleteTopic,
  endOf,
  faithful,
  note,
  noted,
  oneOf,
  ownBrokers,
  produce,
  read,
  stableOffsetOf,
  stream,
  TOPICS,
  transactions,
  type Work,
} from './support.ts'

const OFFSETS = '__consumer_offsets'

function topicsOf(names: readonly string[], count: number): ReturnType<typeof offsetsOf> {
  return names.flatMap((name) => offsetsOf(range(count)).map((topic) => ({ ...topic, name })))
}

async function commit(
  client: AttackClient,
  groupId: string,
  names: readonly string[],
  count = 1,
): Promise<number | undefined> {
  const request = { ...OUTSIDER, groupId, retentionTimeMs: -1n, topics: topicsOf(names, count) }
  return (await client.call(OFFSET_COMMIT, 8, request))?.topics[0]?.partitions[0]?.errorCode
}

async function remove(client: AttackClient, name: string): Promise<string> {
  const answer = await client.call(DELETE_TOPICS, 5, {
    topics: [],
    topicNames: [name],
    timeoutMs: 30_000,
  })
  return `error code ${answer?.responses[0]?.errorCode}`
}

async function alterOffsetsTopic(
  client: AttackClient,
  settings: Readonly<Record<string, string>>,
): Promise<void> {
  await alterEach(client, RESOURCE_TYPES.topic, [OFFSETS], settings)
}

/** @returns whether it became true in time */
async function within(seconds: number, isSo: () => boolean | Promise<boolean>): Promise<boolean> {
  for (const end = performance.now() + 1000 * seconds; performance.now() < end; await sleep(20)) {
    if (await isSo()) return true
  }
  return false
}

/** Commits offsets of `wide` for the group `g`. @returns the error code */
async function commitBeforeDeletion(client: AttackClient, count = 1): Promise<number | undefined> {
  const request = {
    ...OUTSIDER,
    groupId: 'g',
    retentionTimeMs: -1n,
    topics: offsetsOf(range(count)),
  }
  return (await client.call(OFFSET_COMMIT, 8, request))?.topics[0]?.partitions[0]?.errorCode
}

/** Creates `wide` again, of which `g` has read nothing then. */
async function assertUnread(port: number): Promise<string> {
  await createWide(port, 1)
  const client = await AttackClient.connect(port)
  const topics = [{ name: 'wide', partitionIndexes: [0] }]
  let offset: bigint | undefined
  await within(20, async () => {
    const answer = await client.call(OFFSET_FETCH, 7, {
      groupId: 'g',
      groups: [],
      topics,
      requireStable: false,
    })
    offset = answer?.topics[0]?.partitions[0]?.committedOffset
    return answer?.errorCode === 0
  })
  assert(offset === -1n, `the new topic has the committed offset ${offset}`)
  return 'the new topic has no offset'
}

function restarts(what: string, work: Work): Scenario {
  const scenario: Scenario = {
    name: `${what} through kills and stops at random, for 40 s`,
    retentionCheckMs: 300,
    run: async (_, logDir) => {
      const { start } = ownBrokers(scenario, logDir)
      let broker = await start()
      try {
        await createTopics(broker.port, ['wide'])
        await alterEach(
          await connectToCoordinators(broker.port),
          2,
          ['__consumer_offsets', '__transaction_state'],
          { ...COMPACTED_AT_ONCE, 'segment.ms': '300' },
        )
        const failures: string[] = []
        let [steps, starts] = [0, 0]
        for (const id of range(12)) {
          const all = work(await faithful(() => broker.port), id)
          const go = async (): Promise<void> => {
            for (; ; steps++) await all.next().then(() => sleep(3))
          }
          go().catch((error: unknown) => failures.push(String(error).slice(0, 100)))
        }
        for (const end = Date.now() + 40_000; Date.now() < end; starts++) {
          await sleep(randomInt(oneOf([50, 1500, 1500])))
          if (randomInt(2) === 0) {
            process.kill(broker.pid, 'SIGTERM')
            const patience = oneOf([randomInt(10), 1000])
            for (let i = 0; i < patience && existsSync(`/proc/${broker.pid}`); i++) await sleep(10)
            assert(patience < 1000 || !existsSync(`/proc/${broker.pid}`), 'no stop in 10 s')
          }
          await broker.kill()
          broker = await start()
        }
        const outcome = `${steps} checked steps, ${starts} starts`
        assert(steps > 0 && failures.length === 0, `${outcome}; ${failures.join('; ')}`)
        return outcome
      } finally {
        await broker.kill()
      }
    },
  }
  return scenario
}

/** Longer than the broker takes to find a transaction whose time is over. */
const TIMED_OUT_MS = 12_000

function logsOfGroup(logDir: string, groupId: string): string[] {
  const dir = join(logDir, `__consumer_offsets-${coordinatorPartition(groupId, 50)}`)
  return readdirSync(dir)
    .filter((name) => name.endsWith('.log'))
    .map((name) => join(dir, name))
}

/** Aborts a transaction while its first write is under way. */
async function overtake(
  client: AttackClient,
  version: number,
  id: string,
  write: (producer: Awaited<ReturnType<typeof begin>>) => Promise<number | undefined>,
): Promise<void> {
  const producer = await begin(client, 1000, id)
  const writing = write(producer)
  await sleep(randomInt(5, 30))
  await client.call(END_TXN, version, { ...producer, committed: false })
  await writing
}

function lateBatch(version: number): Scenario {
  return {
    name: `a batch of Produce 12 that EndTxn ${version} overtakes, and a kill`,
    beforeKill: async (port) => {
      await createTopics(port, ['t'])
      const [client, other] = [await connectToCoordinators(port), await AttackClient.connect(port)]
      await overtake(client, version, 'id', async (producer) => {
        const records = batchOf(
          { late: 'x'.repeat(50_000_000) },
          { ...producer, baseSequence: 0, isTransactional: true, compressionType: 'zstd' },
        )
        const answer = await other.call(PRODUCE, 12, {
          ...requestOf('t', [0], records),
          transactionalId: 'id',
        })
        return answer?.responses[0]?.partitionResponses[0]?.errorCode
      })
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await produce(client, 't', batchOf({ honest: 'x' }))
      await accepted('InitProducerId', () => begin(client, 1000))
      await sleep(TIMED_OUT_MS)
      const { table, lag } = await read(client)
      assert('honest' in table, `a later record is not read; the stable offset is ${lag} behind`)
      return 'a later record is read'
    },
  }
}

function lateOffsets(version: number): Scenario {
  return {
    name: `offsets of TxnOffsetCommit 5 that EndTxn ${version} overtakes, a kill, and commits`,
    beforeKill: async (port) => {
      await createTopics(port, ['wide'], 1000)
      const [client, other] = [await connectToCoordinators(port), await AttackClient.connect(port)]
      await alterOffsetsTopic(client, { 'segment.bytes': '1048576' })
      for (const i of range(20))
        await overtake(client, version, `id${i}`, async (producer) => {
          const topics = offsetsOf(range(10_000).map((each) => each % 1000))
          const answer = await other.call(TXN_OFFSET_COMMIT, 5, {
            ...producer,
            ...OUTSIDER,
            groupId: 'g',
            topics,
          })
          return answer?.topics[0]?.partitions[0]?.errorCode
        })
    },
    run: async (port, logDir) => {
      const client = await connectToCoordinators(port)
      for (const i of range(20))
        await accepted('InitProducerId', () => begin(client, 1000, `id${i}`))
      for (let i = 0; i < 1000; i++) await commit(client, 'g', ['wide'], 1000)
      await sleep(TIMED_OUT_MS)
      const bytes = logsOfGroup(logDir, 'g').reduce((sum, path) => sum + statSync(path).size, 0)
      const code = (await client.call(OFFSET_FETCH, 7, stableOffsetOf('g')))?.topics[0]
        ?.partitions[0]?.errorCode
      const outcome = `1000 offsets take ${(bytes / 1e6).toFixed(1)} MB; a stable one has error ${code}`
      assert(code === 0 && bytes < 5e6, outcome)
      return outcome
    },
  }
}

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

function changingGroups(isCompacted: boolean): Scenario {
  return {
    name: `groups that change protocols at random ${isCompacted ? 'with' : 'without'} compaction, and a kill`,
    beforeKill: async (port, logDir) => {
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
      note(logDir, { histories, counts: await offsetCounts(client) })
    },
    run: async (port, logDir) => {
      const { histories, counts } = noted(logDir) as { histories: string[]; counts: number[] }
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

/** The topic, the offset and the checksum of a batch. */
type Acknowledged = readonly [string, number, number]

const LONG_ID = '€'.repeat(1024)

export const KILLS: readonly Scenario[] = [
  restarts('idempotent producers of changing topics', stream),
  restarts('transactions with offsets', transactions),
  lateBatch(4),
  lateBatch(5),
  lateOffsets(4),
  lateOffsets(5),
  {
    name: 'batches of all paths in the same logs, with rolls, flushes and resets, and a kill',
    beforeKill: async (port, logDir) => {
      await createTopics(port, ['0'], 1, { 'segment.bytes': '1048576' })
      await createTopics(port, ['1'], 1, { 'flush.messages': '3' })
      await createTopics(port, ['2'], 1, { 'segment.ms': '20' })
      const acknowledged: Acknowledged[] = []
      let isOver = false
      const part = (): { name: string; records: Buffer } => ({
        name: String(randomInt(3)),
        records: batch(
          [0, 5000, 70_000, 300_000][randomInt(4)] ?? 0,
          (['none', 'gzip', 'zstd'] as const)[randomInt(3)],
          randomBytes(8),
        ),
      })
      const produce = async (resets: boolean): Promise<void> => {
        while (!isOver) {
          const client = await AttackClient.connect(port)
          if (resets) setTimeout(() => client.socket.resetAndDestroy(), randomInt(500))
          while (!client.isClosed) {
            const parts = range(randomInt(1, 6)).map(part)
            const answer = await client.call(PRODUCE, 9, produceTo(parts))
            for (const [i, { name, records }] of parts.entries()) {
              const result = answer?.responses[i]?.partitionResponses[0]
              if (result?.errorCode === 0)
                acknowledged.push([
                  name,
                  Number(result.baseOffset),
                  records.readUInt32BE(CRC_POSITION),
                ])
            }
          }
        }
      }
      // On a slow machine each reset comes before the answer, so a few clients stay.
      for (let i = 0; i < 30; i++) produce(i % 10 > 0).catch(() => undefined)
      await sleep(8000)
      assert(await within(60, () => acknowledged.length > 0), 'no batch was acknowledged')
      isOver = true
      writeFileSync(`${logDir}.json`, JSON.stringify(acknowledged))
    },
    run: async (port, logDir) => {
      const acknowledged = JSON.parse(readFileSync(`${logDir}.json`, 'utf8')) as Acknowledged[]
      const client = await AttackClient.connect(port)
      for (const [name, offset, crc] of acknowledged) {
        const answer = await client.call(FETCH, 12, {
          ...fetchOf(name, [0], { fetchOffset: BigInt(offset) }),
          maxBytes: 1,
        })
        const records = answer?.responses[0]?.partitions[0]?.records
        assert(Buffer.isBuffer(records) && records.length > 0, `${name} has lost ${offset}`)
        assert.equal(crc32c(records.subarray(ATTRIBUTES_POSITION)), crc)
      }
      return `all ${acknowledged.length} are there`
    },
  },
  {
    name: 'extreme settings of topics and of the broker at random, and a kill',
    retentionCheckMs: 200,
    beforeKill: async (port, logDir) => {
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
      note(logDir, ends)
    },
    run: async (port, logDir) => {
      const client = await AttackClient.connect(port)
      const ends = noted(logDir) as string[]
      for (const [i, topic] of TOPICS.entries())
        assert.equal(String(await endOf(client, topic)), ends[i])
      return `the logs end behind all ${ends.reduce((sum, end) => sum + Number(end), 0)} records`
    },
  },
  changingGroups(false),
  changingGroups(true),
  {
    name: 'the end of the offsets of a topic whose deletion a kill interrupts',
    beforeKill: async (port, logDir) => {
      await createWide(port, 1000)
      const client = await connectToCoordinators(port)
      assert.equal(await commitBeforeDeletion(client), 0)
      void deleteTopic(client, 'wide')
      assert(await within(10, () => !existsSync(join(logDir, 'wide-0'))))
    },
    run: assertUnread,
  },
  {
    name: 'an offset whose tombstone fitted no batch for a moment, and a new topic after a kill',
    beforeKill: async (port) => {
      await createTopics(port, [OFFSETS_TOPIC, 't'])
      const client = await connectToCoordinators(port)
      assert.equal(await commit(client, LONG_ID, ['t']), 0)
      await alterOffsetsTopic(client, { 'max.message.bytes': '3000' })
      await remove(client, 't')
      await alterOffsetsTopic(client, { 'max.message.bytes': '1000000' })
      await createTopics(port, ['t'])
      await sleep(6000)
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const topics = [{ name: 't', partitionIndexes: [0] }]
      const answer = await client.call(OFFSET_FETCH, 7, {
        groupId: LONG_ID,
        groups: [],
        topics,
        requireStable: false,
      })
      const offset = answer?.topics[0]?.partitions[0]?.committedOffset
      assert(offset === -1n, `the new topic has the committed offset ${offset}`)
      return 'the new topic has no offset'
    },
  },
  {
    name: 'a commit to a name whose deletion had ended before a kill, beside a long log of other offsets',
    beforeKill: async (port) => {
      await createWide(port, 1000)
      await createTopics(port, ['old'])
      const client = await connectToCoordinators(port)
      await remove(client, 'old')
      for (let i = 0; i < 1500; i++) await commit(client, 'busy', ['wide'], 1000)
    },
    run: async (port) => {
      await createTopics(port, ['old', 'new'])
      const client = await connectToCoordinators(port)
      assert.equal(await commit(client, 'g', ['new']), 0)
      const startedAt = performance.now()
      for (let i = 0; i < 600 && (await commit(client, 'g', ['old'])) !== 0; i++) await sleep(100)
      const ms = Math.round(performance.now() - startedAt)
      assert(ms < 1000, `refused for ${ms} ms`)
      return 'committed'
    },
  },
]
