// Retention and compaction that never end, never begin, or take long steps.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type Attack, batch, COMPACTED_AT_ONCE, createTopics, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { PRODUCE } from '../exchanges.ts'
import { alter } from '../settings.ts'
import { EIGHT_DAYS_MS, msOf, recordOf } from './rolls.ts'
import { requestOf } from './waiting.ts'

const FIRST_SEGMENT = '00000000000000000000.log'
const PATIENCE_MS = 15_000

async function append(
  client: AttackClient,
  records: Buffer,
  name = 't',
  partitions = 1,
): Promise<void> {
  const answer = await client.call(PRODUCE, 9, requestOf(name, range(partitions), records))
  assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
}

/** Repeats `work`. @returns false if patience ends first */
async function until(isDone: () => boolean, work = () => sleep(100)): Promise<boolean> {
  const end = Date.now() + PATIENCE_MS
  while (!isDone() && Date.now() < end) await work()
  return isDone()
}

function keys(count: number): Buffer {
  const builder = new BatchBuilder()
  const [now, value] = [BigInt(Date.now()), Buffer.alloc(0)]
  for (const i of range(count)) builder.append(now, { key: Buffer.from(`${i}`), value })
  return builder.build() ?? assert.fail('no batch')
}

/** How many partitions of `t` have had a pass. */
function compactedCount(root: string): number {
  const path = join(root, 'cleaner-offset-checkpoint')
  return existsSync(path) ? (readFileSync(path, 'utf8').match(/^t /gm)?.length ?? 0) : 0
}

export const ATTACKS_ON_UPKEEP: readonly Attack[] = [
  {
    name: 'upkeep: a producer of records that are eight days old, and the retention of another topic',
    retentionCheckMs: 1000,
    run: async (port, root) => {
      await createTopics(port, ['t'])
      await createTopics(port, ['other'])
      const client = await AttackClient.connect(port)
      const isGone = (name: string) => () => !existsSync(join(root, `${name}-0`, FIRST_SEGMENT))
      const producer = await AttackClient.connect(port)
      const request = { ...requestOf('t', [0], recordOf(EIGHT_DAYS_MS)), acks: 0 }
      const frame = frameOf(PRODUCE.request, 9, request)
      // All at once, because the attacker may have no core for a while.
      producer.socket.write(Buffer.alloc(frame.length * 1e6, frame))
      await until(isGone('t'))
      await append(client, recordOf(EIGHT_DAYS_MS), 'other')
      const beside = await msOf(() => until(isGone('other')))
      producer.socket.resetAndDestroy()
      const after = await msOf(() => until(isGone('other')))
      const outcome = `its segment stayed ${beside} ms beside the producer, and ${after} ms more`
      assert.ok(beside < 3000, outcome)
      return outcome
    },
  },
  {
    name: 'upkeep: a pass of compaction that takes longer than retention waits',
    retentionCheckMs: 1000,
    run: async (port, root) => {
      const records = keys(50_000)
      await createTopics(port, ['t'], 1, {
        'segment.bytes': '1048576',
        'retention.bytes': `${8 * records.length}`,
      })
      const client = await AttackClient.connect(port)
      for (let i = 0; i < 8; i++) await append(client, records)
      await alter(client, 't', { 'cleanup.policy': 'compact,delete' })
      const isDone = (): boolean => compactedCount(root) > 0
      const produce = (): Promise<void> => append(client, records).then(() => sleep(1000))
      const beside = await msOf(() => until(isDone, produce))
      const hasEnded = isDone()
      const after = await msOf(() => until(isDone))
      const outcome = `it took ${beside} ms beside the producer, and ${after} ms more`
      assert.ok(hasEnded, outcome)
      return outcome
    },
  },
  {
    name: 'upkeep: a deleted key in a clean log with max.compaction.lag.ms=1000',
    run: async (port, root) => {
      await createTopics(port, ['t'], 1, {
        'cleanup.policy': 'compact',
        'max.compaction.lag.ms': '1000',
      })
      const client = await AttackClient.connect(port)
      const produce = (): Promise<void> => append(client, keys(1)).then(() => sleep(500))
      await append(client, batch(100_000, 'none', Buffer.from('k')))
      await until(() => compactedCount(root) > 0, produce)
      await append(client, recordOf(0))
      const isGone = (): boolean => readFileSync(join(root, 't-0', FIRST_SEGMENT)).length < 100_000
      assert.ok(await until(isGone, produce), `its value is there after ${PATIENCE_MS} ms`)
      return 'its value is gone'
    },
  },
  {
    name: 'upkeep: compaction that merges 20 segments of 16 MB',
    beforeKill: async (port) => {
      await createTopics(port, ['t'], 1, { 'segment.bytes': '16500000' })
      const client = await AttackClient.connect(port)
      const records = batch(1e6, 'none', Buffer.from('k'))
      for (let i = 0; i <= 20 * 16; i++) await append(client, records)
    },
    run: async (port, root) => {
      const settings = { 'cleanup.policy': 'compact', 'segment.bytes': '1073741824' }
      await alter(await AttackClient.connect(port), 't', settings)
      assert.ok(await until(() => compactedCount(root) > 0))
      return 'compacted'
    },
  },
  {
    name: 'upkeep: compaction of 500 small partitions beside 300,000 producers',
    run: async (port, root) => {
      await createTopics(port, ['t'], 500, { 'segment.ms': '1' })
      await createTopics(port, ['other'], 100)
      const client = await AttackClient.connect(port)
      for (const i of range(3000)) {
        const producer = { producerId: BigInt(i), producerEpoch: 0, baseSequence: 0 }
        await append(client, recordOf(0, producer), 'other', 100)
      }
      for (const count of [10, 1]) await append(client, keys(count), 't', 500)
      await alter(client, 't', COMPACTED_AT_ONCE)
      const ms = await msOf(() => until(() => compactedCount(root) === 500))
      return `${compactedCount(root)} compacted in ${ms} ms`
    },
  },
]
