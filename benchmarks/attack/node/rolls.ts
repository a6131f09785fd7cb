// Many segments that begin at the same moment, and markers that cannot be written.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../../src/records/batch-builder.ts'
import { type Attack, createTopics, produceTo, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { commit } from '../deletions.ts'
import { begin } from '../endings.ts'
import { ADD_PARTITIONS_TO_TXN, END_TXN, JOIN_GROUP, PRODUCE } from '../exchanges.ts'
import { staticJoin } from '../groups.ts'
import { alter } from '../settings.ts'

/** More than the default of `segment.ms`. */
export const EIGHT_DAYS_MS = 8 * 24 * 3600 * 1000
const PATIENCE_MS = 500

export function recordOf(ageMs: number, producer: BatchBuilderOptions = {}): Buffer {
  const builder = new BatchBuilder(producer)
  builder.append(BigInt(Date.now() - ageMs), { key: Buffer.from('k'), value: null })
  return builder.build() ?? assert.fail('no batch')
}

/** A record for each of so many partitions of `t`. */
async function produce(
  client: AttackClient,
  partitions: number,
  ageMs: number,
  producer: BatchBuilderOptions = {},
): Promise<void> {
  const records = recordOf(ageMs, producer)
  const partitionData = range(partitions).map((index) => ({ index, records }))
  const topicData = [{ name: 't', topicId: ZERO_UUID, partitionData }]
  const answer = await client.call(PRODUCE, 9, { ...produceTo([]), topicData })
  assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
}

/** Creates `t`, where the next record of today begins a segment in each partition. */
export async function withOldRecords(
  port: number,
  partitions: number,
  producers: number,
): Promise<AttackClient> {
  await createTopics(port, ['t'], partitions, { 'retention.ms': '-1' })
  const client = await connectToCoordinators(port)
  for (const i of range(producers)) {
    await produce(client, partitions, EIGHT_DAYS_MS, {
      producerId: BigInt(1e6 + i),
      producerEpoch: 0,
      baseSequence: 0,
    })
  }
  return client
}

/** Begins a transaction with so many partitions of `t`. @returns commits it */
export async function open(
  client: AttackClient,
  id: string,
  partitions: number,
): Promise<() => Promise<number | undefined>> {
  let producer = await begin(client, 600_000, id)
  while (producer.errorCode !== 0) producer = await begin(client, 600_000, id)
  await client.call(ADD_PARTITIONS_TO_TXN, 3, {
    transactions: [],
    v3AndBelowTransactionalId: id,
    v3AndBelowProducerId: producer.producerId,
    v3AndBelowProducerEpoch: producer.producerEpoch,
    v3AndBelowTopics: [{ name: 't', partitions: range(partitions) }],
  })
  return async () => (await client.call(END_TXN, 3, { ...producer, committed: true }))?.errorCode
}

export async function msOf(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now()
  await work()
  return Math.round(performance.now() - startedAt)
}

export const ATTACKS_BY_ROLLS: readonly Attack[] = [
  {
    name: 'a request that begins segments in 100 partitions with 5000 producers each',
    run: async (port) => {
      const client = await withOldRecords(port, 100, 5000)
      return `answered in ${await msOf(() => produce(client, 100, 0))} ms`
    },
  },
  {
    name: '2000 transactions whose markers a topic refuses, and a new classic group',
    run: async (port) => {
      const client = await withOldRecords(port, 100, 0)
      const join = (groupId: string): Promise<number> =>
        msOf(() => client.call(JOIN_GROUP, 5, { ...staticJoin(0), groupId }))
      const before = await join('a')
      const ends = []
      for (const i of range(2000)) ends.push(await open(client, `${i}`, 100))
      await alter(client, 't', { 'max.message.bytes': '0' })
      for (const end of ends) await end()
      const ms = await join('b')
      const outcome = `a join took ${ms} ms, ${before} before`
      assert.ok(ms < before + PATIENCE_MS, outcome)
      return outcome
    },
  },
  {
    name: 'a request that begins segments in 1500 topics, and a first commit of a group',
    run: async (port) => {
      const names = range(1500).map((i) => `t${i}`)
      await createTopics(port, names)
      const client = await connectToCoordinators(port)
      const send = (records: Buffer): Promise<unknown> =>
        client.call(PRODUCE, 9, produceTo(names.map((name) => ({ name, records }))))
      await send(recordOf(EIGHT_DAYS_MS))
      const other = await AttackClient.connect(port)
      const before = await msOf(() => commit(other, 'a', ['t0']))
      const rolling = msOf(() => send(recordOf(0)))
      await sleep(200)
      const ms = await msOf(() => commit(other, 'b', ['t0']))
      const outcome = `a commit took ${ms} ms, ${before} before; the request ${await rolling}`
      assert.ok(ms < PATIENCE_MS, outcome)
      return outcome
    },
  },
]
