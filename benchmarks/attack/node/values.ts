// Values that an append takes, and that compaction then trusts.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32c } from '../../../src/bytes/checksum.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LAST_OFFSET_DELTA_POSITION,
} from '../../../src/records/layout.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { FETCH, PRODUCE } from '../exchanges.ts'
import { alter } from '../settings.ts'

const KEYS_A_BATCH = 40_000
const PRODUCING_MS = 8000
/** A few turns of the cleaner. */
const COMPACTION_MS = 2000

/** @returns its offset; undefined if it is refused */
async function append(client: AttackClient, records: Buffer | null): Promise<bigint | undefined> {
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
  for (const i of range(KEYS_A_BATCH)) {
    builder.appendWithOffset(BigInt(1e9 + i), now, { key: Buffer.from(`${firstKey + i}`), value })
  }
  const bytes = builder.build() ?? assert.fail('no batch')
  bytes.writeInt32BE(KEYS_A_BATCH - 1, LAST_OFFSET_DELTA_POSITION)
  bytes.writeUInt32BE(crc32c(bytes.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  return bytes
}

export const ATTACKS_BY_VALUES: readonly Attack[] = [
  {
    name: 'compaction whose map fills at a record with a false offset, beside an honest producer',
    beforeKill: async (port) => {
      const client = await AttackClient.connect(port)
      // For 75,000 keys; the default takes five million.
      await alter(client, '', { 'log.cleaner.dedupe.buffer.size': '2000000' })
      await createTopics(port, ['t'], 1, { 'segment.bytes': '1048576' })
      for (const i of range(4)) await append(client, withFalseOffsets(i * KEYS_A_BATCH))
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      await alter(client, 't', { 'cleanup.policy': 'compact', 'segment.bytes': '100000000' })
      const first = await append(client, keyed('first'))
      const keys: string[] = []
      for (const end = Date.now() + PRODUCING_MS; Date.now() < end; await sleep(1)) {
        const key = `<key ${keys.length}>`
        if ((await append(client, keyed(key))) !== undefined) keys.push(key)
      }
      return ensureKept(client, keys, first)
    },
  },
  {
    name: 'compaction of a tombstone with the largest delete.retention.ms',
    run: async (port, root) => {
      const forever = { 'delete.retention.ms': `${2n ** 63n - 1n}` }
      await createTopics(port, ['t'], 1, { ...COMPACTED_AT_ONCE, ...forever })
      const client = await AttackClient.connect(port)
      const builder = new BatchBuilder()
      builder.append(BigInt(Date.now()), { key: Buffer.from('gone'), value: null })
      await append(client, builder.build() ?? null)
      let refused = 0
      for (const end = Date.now() + COMPACTION_MS; Date.now() < end; await sleep(50)) {
        if ((await append(client, keyed('k'))) === undefined) refused++
      }
      assert.ok(refused === 0, `the partition has refused ${refused} batches`)
      assert.match(readFileSync(join(root, 'cleaner-offset-checkpoint'), 'utf8'), /^t 0 /m)
      return 'compacted'
    },
  },
]
