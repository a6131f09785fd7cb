import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { AttackClient } from '../overload/client.ts'
import {
  DELETE_TOPICS,
  END_TXN,
  FETCH,
  LIST_OFFSETS,
  METADATA,
  OFFSET_FETCH,
  PRODUCE,
  TXN_OFFSET_COMMIT,
} from '../overload/exchanges.ts'
import { kafkats, type Target } from '../overload/processes/targets.ts'
import type { Scenario } from '../overload/scenario.ts'
import { begin, offsetsOf, OUTSIDER } from '../overload/support/coordinators.ts'
import {
  alterEach,
  append,
  COMPACTED_AT_ONCE,
  createTopics,
  DELETE_RECORDS,
  fetchOf,
  metadataOf,
  range,
  recordOf,
  requestOf,
} from '../overload/support/requests.ts'
import type { ListOffsetsRequest } from '../../../src/kafka/protocol/messages/list-offsets-request.ts'
import type { OffsetFetchRequest } from '../../../src/kafka/protocol/messages/offset-fetch-request.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../../src/records/batch-builder.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { readControlRecordType } from '../../../src/records/control-record.ts'
import { RESOURCE_TYPES } from '../../../src/kafka/internal-topics/metadata/metadata-state.ts'
import type { MiniController } from '../../support/kafka/mini-controller.ts'

/** @returns the error code */
export async function deleteTopic(client: AttackClient, name: string): Promise<number | undefined> {
  const request = { topics: [{ name, topicId: ZERO_UUID }], topicNames: [], timeoutMs: 60_000 }
  return (await client.call(DELETE_TOPICS, 6, request))?.responses[0]?.errorCode
}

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

/** Of a broker that starts, stops or ends a transaction. */
const PASSING = [3, 5, 6, 7, 14, 15, 16, 19, 51, 88]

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

/** Of the same build, beside the broker that is measured: only the outcome of such an scenario counts. */
export function ownBrokers(
  scenario: Scenario,
  logDir: string,
): { folder: string; start: () => Promise<Target> } {
  const words = readFileSync(join(processOf(logDir), 'cmdline'), 'utf8').split('\0')
  const [script = '', , served = ''] = words.slice(words.indexOf('serve') - 1)
  const dir = join(served, '../own')
  mkdirSync(dir)
  return {
    folder: dir,
    start: () => kafkats(join(script, '../..'), { profile: false })(scenario, dir),
  }
}

export async function endOf(client: AttackClient, name = 't'): Promise<bigint | undefined> {
  return (await client.call(LIST_OFFSETS, 7, searchOf(name, -1n)))?.topics[0]?.partitions[0]?.offset
}

/** `root` begins with /proc/PID/root. */
export const processOf = (logDir: string): string => logDir.split('/').slice(0, 3).join('/')

export type Table = Record<string, string | null>

/** Two turns of the cleaner. */
export const PASS_MS = 1200
export const oneOf = <T>(all: readonly T[]): T => all[randomInt(all.length)] ?? assert.fail()
export const note = (logDir: string, value: unknown): void =>
  writeFileSync(join(logDir, '../note'), JSON.stringify(value))
export const noted = (logDir: string): unknown =>
  JSON.parse(readFileSync(join(logDir, '../note'), 'utf8'))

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

export const TOPICS = range(12).map((i) => `t${i}`)

export function searchOf(name: string, timestamp: bigint, count = 1): ListOffsetsRequest {
  const partitions = range(count).map((partitionIndex) => ({
    partitionIndex,
    currentLeaderEpoch: -1,
    timestamp,
  }))
  return { replicaId: -1, isolationLevel: 0, timeoutMs: 30_000, topics: [{ name, partitions }] }
}
