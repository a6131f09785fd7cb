// Where logs, producers and coordinators come to disagree: over many starts, and in races with the end of a transaction.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { readGroupRecord } from '../../../src/protocol/coordinator-record.ts'
import type { GroupRecord } from '../../../src/protocol/messages/group-records.ts'
import type { OffsetFetchRequest } from '../../../src/protocol/messages/offset-fetch-request.ts'
import { coordinatorPartition } from '../../../src/server/coordinator/partition.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { type Attack, COMPACTED_AT_ONCE, createTopics, fetchOf, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { connectToCoordinators, NEW_PRODUCER, offsetsOf, OUTSIDER } from '../coordinators.ts'
import { alterOffsetsTopic, commit } from '../deletions.ts'
import { begin } from '../endings.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  DELETE_GROUPS,
  END_TXN,
  FETCH,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  LEAVE_GROUP,
  LIST_OFFSETS,
  METADATA,
  OFFSET_FETCH,
  PRODUCE,
  TXN_OFFSET_COMMIT,
} from '../exchanges.ts'
import { deleteTopic } from '../full-disk.ts'
import { heartbeat, staticJoin, subscribedTo } from '../groups.ts'
import { searchOf } from '../node/extremes.ts'
import { metadataOf } from '../node/lanes.ts'
import { requestOf } from '../node/waiting.ts'
import { kafkats, type Target } from '../processes/targets.ts'
import { alterEach } from '../settings.ts'
import { append, DELETE_RECORDS } from './overflows.ts'
import { processOf } from './seams.ts'
import { batchOf, checkpoint, oneOf, read, type Table } from './tides.ts'

/** Of a broker that starts, stops or ends a transaction. */
const PASSING = [3, 5, 6, 7, 14, 15, 16, 19, 51, 88]

const maybe = <T>(all: readonly T[]): T | null => all[randomInt(all.length + 1)] ?? null

/** Asks until the answer has no passing error. */
export async function accepted<Answer extends { readonly errorCode?: number | undefined }>(
  what: string,
  ask: () => Promise<Answer | undefined>,
): Promise<Answer> {
  // Longer than kills last: until their end a replica may not catch up.
  for (const end = Date.now() + 50_000; ; await sleep(10)) {
    const answer = await ask()
    if (answer?.errorCode === 0) return answer
    assert(
      answer && PASSING.includes(answer.errorCode ?? -1) && Date.now() < end,
      `${what}: error ${answer?.errorCode}`,
    )
  }
}

/** A client that sends a request again to the next broker. */
export async function faithful(port: () => number): Promise<AttackClient> {
  const outer = await AttackClient.connect(port())
  let inner = await AttackClient.connect(port())
  outer.call = async (...request) => {
    for (; ; await sleep(20)) {
      const answer = await inner.call(...request)
      if (answer !== undefined) return answer
      inner = await AttackClient.connect(port()).catch(() => inner)
    }
  }
  return outer
}

export async function produce(
  client: AttackClient,
  topic: string,
  records: Buffer,
  transactionalId: string | null = null,
): Promise<bigint> {
  const request = { ...requestOf(topic, [0], records), transactionalId }
  const { baseOffset } = await accepted(
    `Produce to ${topic}`,
    async () => (await client.call(PRODUCE, 12, request))?.responses[0]?.partitionResponses[0],
  )
  return baseOffset
}

export const someSettings = (): Record<string, string> => ({
  'cleanup.policy': oneOf(['delete', 'compact,delete']),
  'min.cleanable.dirty.ratio': '0',
  'segment.ms': oneOf(['50', '500', '100000']),
  'segment.index.bytes': oneOf(['48', '10000']),
  'index.interval.bytes': oneOf(['0', '4096']),
  'flush.messages': oneOf(['3', '1000000']),
  'compression.type': oneOf(['producer', 'lz4']),
})

export const stableOffsetOf = (groupId: string): OffsetFetchRequest => ({
  groupId,
  groups: [],
  requireStable: true,
  topics: [{ name: 'wide', partitionIndexes: [0] }],
})

/** Yields after each step that it has checked. */
export type Work = (client: AttackClient, id: number) => AsyncGenerator<void, void, void>

/** An idempotent producer whose topic is trimmed, altered and made again. */
export const stream: Work = async function* (client, id) {
  const name = `s${id}`
  for (;;) {
    await accepted(
      'Metadata',
      async () =>
        (await client.call(METADATA, 12, { ...metadataOf(name), allowAutoTopicCreation: true }))
          ?.topics[0],
    )
    const latest = new Map<number, number>()
    for (let [start, end] = [0, 0]; end === 0 || randomInt(150) > 0; yield) {
      if (end % 40 === 0) await alterEach(client, 2, [name], someSettings())
      const key = randomInt(30)
      const time = BigInt(Date.now())
      const records = batchOf(
        { [key]: String(end).padEnd(oneOf([1, 9000])) },
        { producerId: 1n, producerEpoch: 0, baseSequence: end },
      )
      assert.equal(await produce(client, name, records), BigInt(end), `${name}: not at ${end}`)
      latest.set(key, end++)
      const found = await accepted(
        'ListOffsets',
        async () =>
          (await client.call(LIST_OFFSETS, 7, searchOf(name, time)))?.topics[0]?.partitions[0],
      )
      assert.equal(
        found.offset,
        BigInt(end - 1),
        `${name}: a search finds ${found.offset} of ${end}`,
      )
      const offset = oneOf([...latest.values()].filter((each) => each >= start))
      const part = await accepted(
        'Fetch',
        async () =>
          (await client.call(FETCH, 12, fetchOf(name, [0], { fetchOffset: BigInt(offset) })))
            ?.responses[0]?.partitions[0],
      )
      const [batch] = batchesIn(part.records as Buffer)
      const [record] = batch?.records() ?? []
      assert.equal(Number(String(record?.value)), offset, `${name}: offset ${offset} is lost`)
      if (randomInt(30) > 0) continue
      start = randomInt(start, end + 1)
      const topics = [{ name, partitions: [{ partitionIndex: 0, offset: BigInt(start) }] }]
      await client.call(DELETE_RECORDS, 2, { topics, timeoutMs: 1000 })
    }
    await deleteTopic(client, name)
  }
}

/**
 * Transactions with records and an offset, of which about half are committed. Yields what the topic must hold after each.
 * @param checksOffset whether to wait for the stable offset now, and to compare it
 */
export async function* transactionRounds(
  client: AttackClient,
  name: string,
  checksOffset = () => true,
): AsyncGenerator<Table, void, void> {
  let producer = await accepted('InitProducerId', () => begin(client, 600_000, name))
  const expected: Table = {}
  for (let [count, last] = [0n, -1n]; ; count++, yield expected) {
    const tables = range(randomInt(1, 4)).map(() => ({
      [randomInt(20)]: String(count).padEnd(oneOf([1, 5000])),
    }))
    for (const [baseSequence, table] of tables.entries())
      await produce(
        client,
        name,
        batchOf(table, { ...producer, baseSequence, isTransactional: true }),
        name,
      )
    const topics = offsetsOf([0]).map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((each) => ({ ...each, committedOffset: count })),
    }))
    await accepted(
      'TxnOffsetCommit',
      async () =>
        (
          await client.call(TXN_OFFSET_COMMIT, 5, {
            ...producer,
            ...OUTSIDER,
            groupId: name,
            topics,
          })
        )?.topics[0]?.partitions[0],
    )
    const committed = count === 0n || randomInt(2) === 0
    const { producerId = -1n, producerEpoch = -1 } = await accepted('EndTxn', () =>
      client.call(END_TXN, 5, { ...producer, committed }),
    )
    producer = { ...producer, producerId, producerEpoch }
    if (committed) {
      Object.assign(expected, ...tables)
      last = count
    }
    if (!checksOffset()) continue
    const { committedOffset } = await accepted('OffsetFetch', async () => {
      const answer = await client.call(OFFSET_FETCH, 7, stableOffsetOf(name))
      return answer && { committedOffset: -1n, ...answer, ...answer.topics[0]?.partitions[0] }
    })
    assert.equal(committedOffset, last, `${name}: offset ${committedOffset} for ${last}`)
  }
}

/** A producer whose records and offsets must agree with its commits. */
export const transactions: Work = async function* (client, id) {
  const name = `x${id}`
  await client.call(METADATA, 12, { ...metadataOf(name), allowAutoTopicCreation: true })
  await alterEach(client, 2, [name], someSettings())
  for await (const expected of transactionRounds(client, name)) {
    yield
    if (randomInt(5) > 0) continue
    const { table } = await accepted('a stable end', async () => {
      const all = await read(client, name)
      return { ...all, errorCode: all.lag === 0n ? 0 : 51 }
    })
    assert.deepEqual(table, expected, `${name}: other records than were committed`)
  }
}

/** Of the same build, beside the broker that is measured: only the outcome of such an attack counts. */
export function ownBrokers(
  attack: Attack,
  root: string,
): { folder: string; start: () => Promise<Target> } {
  const words = readFileSync(join(processOf(root), 'cmdline'), 'utf8').split('\0')
  const [script = '', , served = ''] = words.slice(words.indexOf('serve') - 1)
  const folder = join(served, '../own')
  mkdirSync(folder)
  return { folder, start: () => kafkats(join(script, '../..'), { profile: false })(attack, folder) }
}

function restarts(what: string, work: Work): Attack {
  const attack: Attack = {
    name: `drifts: ${what} through kills and stops at random, for 40 s`,
    retentionCheckMs: 300,
    run: async (_, root) => {
      const { start } = ownBrokers(attack, root)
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
        assert(failures.length === 0, `${outcome}; ${failures.join('; ')}`)
        return outcome
      } finally {
        await broker.kill()
      }
    },
  }
  return attack
}

/** Longer than the broker takes to find a transaction whose time is over. */
const TIMED_OUT_MS = 12_000

function logsOfGroup(root: string, groupId: string): string[] {
  const folder = join(root, `__consumer_offsets-${coordinatorPartition(groupId, 50)}`)
  return readdirSync(folder)
    .filter((name) => name.endsWith('.log'))
    .map((name) => join(folder, name))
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

function lateBatch(version: number): Attack {
  return {
    name: `drifts: a batch of Produce 12 that EndTxn ${version} overtakes, and a kill`,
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

function lateOffsets(version: number): Attack {
  return {
    name: `drifts: offsets of TxnOffsetCommit 5 that EndTxn ${version} overtakes, a kill, and commits`,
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
    run: async (port, root) => {
      const client = await connectToCoordinators(port)
      for (const i of range(20))
        await accepted('InitProducerId', () => begin(client, 1000, `id${i}`))
      for (let i = 0; i < 1000; i++) await commit(client, 'g', ['wide'], 1000)
      await sleep(TIMED_OUT_MS)
      const bytes = logsOfGroup(root, 'g').reduce((sum, path) => sum + statSync(path).size, 0)
      const code = (await client.call(OFFSET_FETCH, 7, stableOffsetOf('g')))?.topics[0]
        ?.partitions[0]?.errorCode
      const outcome = `1000 offsets take ${(bytes / 1e6).toFixed(1)} MB; a stable one has error ${code}`
      assert(code === 0 && bytes < 5e6, outcome)
      return outcome
    },
  }
}

/** Types of the live records of a group that belong to none of its members. */
function orphansOf(root: string, groupId: string): string[] {
  const live = new Map<string, GroupRecord>()
  for (const path of logsOfGroup(root, groupId))
    for (const batch of batchesIn(readFileSync(path)))
      for (const { key, value } of batch.records()) {
        const record = key && readGroupRecord({ key, value })
        if (record) live.set(key.toString('hex'), record)
      }
  const all = [...live.values()].filter(
    ({ key, value }) => value && 'groupId' in key && key.groupId === groupId,
  )
  const used = new Set(
    all.flatMap(({ type, key, value }) =>
      type === 'ConsumerGroupMemberMetadata' ? [key.memberId, value?.subscribedTopicRegex] : [],
    ),
  )
  return all
    .filter(({ key }) =>
      'memberId' in key
        ? !used.has(key.memberId)
        : 'regularExpression' in key && !used.has(key.regularExpression),
    )
    .map(({ type }) => type)
}

/** Uses a topic, a group and members whose names begin with `gone-`, and deletes them. */
async function comeAndGo(port: number, client: AttackClient, i: number): Promise<void> {
  const [name, groupId, memberId] = [`gone-topic-${i}`, `gone-group-${i}`, `gone-member-${i}`]
  await createTopics(port, [name], 1, { ...someSettings(), 'file.delete.delay.ms': '0' })
  const producer = await accepted('InitProducerId', () => begin(client, 60_000, `${i % 4}`))
  await produce(
    client,
    name,
    batchOf(
      { k: 'x'.repeat(2e6) },
      { ...producer, baseSequence: 0, isTransactional: true, compressionType: 'zstd' },
    ),
    producer.transactionalId,
  )
  await client.call(TXN_OFFSET_COMMIT, 5, {
    ...producer,
    ...OUTSIDER,
    groupId,
    topics: offsetsOf([0]),
  })
  await client.call(LIST_OFFSETS, 7, searchOf(name, 1n))
  const reader = await AttackClient.connect(port)
  void reader.call(FETCH, 12, fetchOf(name, [0], { maxWaitMs: 600_000 }))
  await client.call(JOIN_GROUP, 9, {
    ...staticJoin(0),
    groupId,
    groupInstanceId: memberId,
    protocols: subscribedTo([name]),
  })
  await heartbeat(client, { groupId, memberId, subscribedTopicRegex: `gone-pattern-${i}` })
  const endings = [
    () => heartbeat(client, { groupId, memberId, memberEpoch: -1 }),
    () =>
      client.call(LEAVE_GROUP, 5, {
        groupId,
        memberId: '',
        members: [{ memberId: '', groupInstanceId: memberId, reason: null }],
      }),
    () => client.call(END_TXN, 5, { ...producer, committed: i % 3 === 0 }),
    () => deleteTopic(client, name),
    () => Promise.resolve(reader.close()),
  ]
  while (endings.length > 0) await endings.splice(randomInt(endings.length), 1)[0]?.()
  await accepted(
    'DeleteGroups',
    async () => (await client.call(DELETE_GROUPS, 2, { groupsNames: [groupId] }))?.results[0],
  )
}

const RESIDUE: Attack = {
  name: 'drifts: what the heap keeps of 600 deleted topics and groups',
  retentionCheckMs: 300,
  run: async (_, root) => {
    const { folder, start } = ownBrokers(RESIDUE, root)
    process.env['NODE_OPTIONS'] = `--heapsnapshot-signal=SIGURG --diagnostic-dir=${folder}`
    const { port, pid, kill } = await start()
    try {
      await createTopics(port, ['wide'])
      await Promise.all(
        range(4).map(async (first) => {
          const client = await connectToCoordinators(port)
          for (let i = first; i < 600; i += 4) await comeAndGo(port, client, i)
        }),
      )
      await checkpoint(port)
      await sleep(3000)
      process.kill(pid, 'SIGURG')
      await sleep(500)
      // Answered when the snapshot is written.
      await connectToCoordinators(port)
      const file =
        readdirSync(folder).find((name) => name.endsWith('.heapsnapshot')) ??
        assert.fail('no snapshot')
      const heap = readFileSync(join(folder, file), 'latin1')
      const names = new Set(heap.match(/gone-\w+-\d+/g)).size
      assert(names < 20, `${names} names are left`)
      return `${names} of 2400 names; ${readdirSync(`/proc/${pid}/fd`).length} descriptors`
    } finally {
      await kill()
    }
  },
}

export const ATTACKS_BY_DRIFTS: readonly Attack[] = [
  restarts('idempotent producers of changing topics', stream),
  restarts('transactions with offsets', transactions),
  RESIDUE,
  {
    name: 'drifts: batches with producer ids that nobody has yet, and 20 new producers',
    run: async (port) => {
      await createTopics(port, ['t'])
      const client = await AttackClient.connect(port)
      const send = (key: string, producerId: bigint): Promise<number | undefined> =>
        append(client, batchOf({ [key]: 'x' }, { producerId, producerEpoch: 0, baseSequence: 0 }))
      for (const i of range(20)) await send('forged', BigInt(i))
      for (const i of range(20)) {
        const { producerId = -1n } = await accepted('InitProducerId', () =>
          client.call(INIT_PRODUCER_ID, 4, {
            ...NEW_PRODUCER,
            transactionalId: null,
            transactionTimeoutMs: 1000,
          }),
        )
        assert.equal(await send(`${i}`, producerId), 0)
      }
      const { table } = await read(client)
      const lost = range(20).filter((i) => !(i in table)).length
      assert(lost === 0, `${lost} of 20 acknowledged records are not in the log`)
      return 'all records are in the log'
    },
  },
  lateBatch(4),
  lateBatch(5),
  lateOffsets(4),
  lateOffsets(5),
  {
    name: 'drifts: a plain batch with the id of another producer and a higher epoch, and a kill',
    beforeKill: async (port) => {
      await createTopics(port, ['t'])
      const client = await connectToCoordinators(port)
      const producer = await accepted('InitProducerId', () => begin(client, 1000))
      await append(
        client,
        batchOf({ k: 'x' }, { ...producer, producerEpoch: 100, baseSequence: 0 }),
      )
      await client.call(ADD_PARTITIONS_TO_TXN, 3, {
        transactions: [],
        v3AndBelowTransactionalId: 'id',
        v3AndBelowProducerId: producer.producerId,
        v3AndBelowProducerEpoch: producer.producerEpoch,
        v3AndBelowTopics: [{ name: 't', partitions: [0] }],
      })
      await client.call(END_TXN, 3, { ...producer, committed: false })
    },
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await accepted('InitProducerId', () => begin(client, 1000))
      return 'its transactional id can be used'
    },
  },
  {
    name: 'drifts: members of both protocols that take ids, places and expressions at random',
    run: async (port, root) => {
      await createTopics(port, ['wide'], 5)
      const work = async (groupId: string): Promise<string[]> => {
        const client = await connectToCoordinators(port)
        // It keeps the group from becoming a classic one, whose joins wait.
        await heartbeat(client, { groupId, memberId: 'keeper', subscribedTopicNames: ['wide'] })
        const ids = ['a', 'b', 'c']
        for (let i = 0; i < 2000; i++) {
          const [memberId, instanceId] = [oneOf(ids), maybe(['i', 'j'])]
          const member = {
            memberId: oneOf(['', memberId]),
            groupInstanceId: instanceId,
            reason: null,
          }
          const subscribedTopicRegex = maybe(['', `w.*|${i >> 3}`, `x${i >> 3}`])
          const stay = (): Promise<unknown> =>
            heartbeat(client, {
              groupId,
              memberId,
              instanceId,
              subscribedTopicRegex,
              subscribedTopicNames: oneOf([[], ['wide']]),
            })
          await oneOf<() => Promise<unknown>>([
            stay,
            stay,
            () =>
              heartbeat(client, { groupId, memberId, instanceId, memberEpoch: oneOf([-1, -2]) }),
            () => client.call(LEAVE_GROUP, 5, { groupId, memberId: '', members: [member] }),
            async () => {
              const answer = await client.call(JOIN_GROUP, 9, {
                ...staticJoin(0),
                ...member,
                groupId,
                protocolType: 'consumer',
                protocols: subscribedTo(['wide']),
              })
              if (answer?.errorCode === 0) ids[3] = answer.memberId
            },
          ])()
          assert(!client.isClosed, 'the connection was closed')
        }
        return orphansOf(root, groupId)
      }
      const orphans = (await Promise.all(range(8).map((i) => work(`g${i}`)))).flat()
      assert(
        orphans.length === 0,
        `${orphans.length} records of nobody: ${[...new Set(orphans)].join()}`,
      )
      return 'each record belongs to a member'
    },
  },
]
