// What one slow log does to other topics, and markers that wait for the disk.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProduceRequest } from '../../../src/protocol/messages/produce-request.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../../src/records/batch-builder.ts'
import { type Attack, batch, createTopics, produceTo, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { begin } from '../endings.ts'
import { ADD_OFFSETS, END_TXN, INCREMENTAL_ALTER_CONFIGS, PRODUCE } from '../exchanges.ts'
import { EIGHT_DAYS_MS, msOf, open, recordOf, withOldRecords } from './rolls.ts'
import { beginSegments, connectAll, requestOf, sendAll } from './waiting.ts'
import { alter } from '../settings.ts'

const PATIENCE_MS = 1000
const OFFSETS = '__consumer_offsets'

/** A producer is at work with `other`, while so many clients send a request that waits for `t`. */
async function beside(
  port: number,
  count: number,
  theirs: ProduceRequest,
  own: ProduceRequest,
): Promise<string> {
  await createTopics(port, ['t', 'other'])
  const client = await AttackClient.connect(port)
  const send = (): Promise<number> => msOf(() => client.call(PRODUCE, 9, own))
  await send()
  const before = await send()
  const clients = await connectAll(port, count)
  await sendAll(clients, requestOf('other', [0], recordOf(0)))
  await beginSegments(port, 900)
  let isDone = false as boolean
  void sendAll(clients, theirs).then(() => (isDone = true))
  let ms = 0
  while (!isDone) {
    await sleep(200)
    ms = Math.max(ms, await send())
  }
  const outcome = `the other topic waited ${ms} ms, ${before} before`
  assert.ok(ms < before + PATIENCE_MS, outcome)
  return outcome
}

/** Only the first of the partitions exists. */
function wide(count: number, partitions: number): Attack['run'] {
  const to = (name: string): ProduceRequest => requestOf(name, range(partitions), recordOf(0))
  return (port) => beside(port, count, to('t'), to('other'))
}

/** A batch that another thread checks. */
function manyRecords(valueBytes: number, options: BatchBuilderOptions = {}): Buffer {
  const builder = new BatchBuilder(options)
  for (let i = 0; i < 4100; i++)
    builder.append(BigInt(Date.now()), { key: null, value: randomBytes(valueBytes) })
  return builder.build() ?? assert.fail('no batch')
}

async function alterOffsets(client: AttackClient, name: string, value: string): Promise<void> {
  const resources = [
    { resourceType: 2, resourceName: OFFSETS, configs: [{ name, configOperation: 0, value }] },
  ]
  const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
  assert.equal(answer?.responses[0]?.errorCode, 0)
}

/** Begins a transaction with groups in all partitions. @returns commits it */
async function withGroups(client: AttackClient, id: string): Promise<() => Promise<void>> {
  let producer = await begin(client, 600_000, id)
  while (producer.errorCode !== 0) producer = await begin(client, 600_000, id)
  for (const i of range(500)) await client.call(ADD_OFFSETS, 3, { ...producer, groupId: `${i}` })
  return async () =>
    assert.equal((await client.call(END_TXN, 3, { ...producer, committed: true }))?.errorCode, 0)
}

export const ATTACKS_BY_STALLS: readonly Attack[] = [
  {
    name: 'a slow log with eight requests of 1100 partitions, and one for another topic',
    run: wide(8, 1100),
  },
  {
    name: 'a slow log with 230 requests of 900 partitions, and one for another topic',
    run: wide(230, 900),
  },
  {
    name: 'a slow log with 300 batches of 1 MB, and one for another topic',
    run: (port) =>
      beside(port, 300, requestOf('t', [0], manyRecords(230)), requestOf('other', [0], batch(1e6))),
  },
  {
    name: 'markers in 100 partitions of __consumer_offsets with flush.messages=1',
    run: async (port) => {
      await createTopics(port, [OFFSETS], 100)
      const client = await connectToCoordinators(port)
      await (
        await withGroups(client, 'a')
      )()
      await alterOffsets(client, 'flush.messages', '1')
      const times = []
      for (const id of ['b', 'c', 'd']) {
        times.push(await msOf(await withGroups(client, id)))
      }
      return `ended in ${times.join(', ')} ms`
    },
  },
  {
    name: 'markers of 3000 transactions that wait for the flushes of 100 partitions',
    run: async (port) => {
      const names = range(200).map((i) => `t${i}`)
      await createTopics(port, names)
      const client = await withOldRecords(port, 100, 0)
      await (
        await open(client, 'first', 100)
      )()
      await alter(client, 't', { 'flush.messages': '1' })
      const ends = []
      for (const i of range(3000)) ends.push(await open(client, `${i}`, 100))
      const parts = range(15).flatMap((i) =>
        names.map((name) => ({ name, records: recordOf((15 - i) * EIGHT_DAYS_MS) })),
      )
      const rolling = (await AttackClient.connect(port)).call(PRODUCE, 9, produceTo(parts))
      for (const end of ends) await end()
      await rolling
      return `a batch took ${await msOf(() => client.call(PRODUCE, 9, requestOf('t', range(100), recordOf(0))))} ms`
    },
  },
  {
    name: 'a first batch that has no time to be checked, and the next of its producer',
    run: async (port) => {
      await createTopics(port, ['t'], 2)
      const client = await AttackClient.connect(port)
      await client.call(PRODUCE, 9, requestOf('t', [0, 1], recordOf(0)))
      const send = async (baseSequence: number, timeoutMs: number): Promise<number | undefined> => {
        const records = manyRecords(1, { producerId: 7n, producerEpoch: 0, baseSequence })
        const answer = await client.call(PRODUCE, 9, {
          ...requestOf('t', [0, 1], records),
          timeoutMs,
        })
        return answer?.responses[0]?.partitionResponses[1]?.errorCode
      }
      const codes = [await send(0, 1), await send(4100, 30_000), await send(0, 30_000)]
      const outcome = `error codes ${codes.join(', ')}`
      assert.ok(codes[2] === 0, outcome)
      return outcome
    },
  },
]
