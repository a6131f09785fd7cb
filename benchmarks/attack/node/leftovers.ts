// What stays behind: in a group, in a pass of compaction, in a folder.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  createTopics,
  createWide,
  fetchOf,
  fill,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { connectToCoordinators, offsetsOf } from '../coordinators.ts'
import { remove } from '../deletions.ts'
import { begin } from '../endings.ts'
import { END_TXN, FETCH, JOIN_GROUP, OFFSET_DELETE, PRODUCE } from '../exchanges.ts'
import { heartbeat, staticJoin, subscribedTo } from '../groups.ts'
import { alter } from '../settings.ts'

const GROUPS = 500
const KEYS_A_BATCH = 10_000
/** Two passes that map, and one after the horizon. */
const COMPACTION_MS = 10_000
const REMOVAL_MS = 4000

async function append(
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
  await append(client, builder.build(), producer.transactionalId)
  assert.equal((await client.call(END_TXN, 5, { ...producer, ...outcome }))?.errorCode, 0)
}

function deletedKey(earlier: { readonly committed: boolean }): Attack {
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
        await append(client, builder.build())
      }
      await transact(client, '<gone>', null, { committed: true })
      await alter(client, 't', { ...COMPACTED_AT_ONCE, 'delete.retention.ms': '1000' })
      for (const end = Date.now() + COMPACTION_MS; Date.now() < end; await sleep(500)) {
        await append(client, batch(1, 'none', Buffer.from('k')))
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

export const ATTACKS_BY_LEFTOVERS: readonly Attack[] = [
  deletedKey({ committed: false }),
  deletedKey({ committed: true }),
  {
    name: 'leftover names of a member with 1 MB of topics that has left 500 consumer groups',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      // One such letter makes V8 take two bytes for each.
      const subscribedTopicNames = range(990).map((i) => `€${i}`.padEnd(1000, 'x'))
      for (const i of range(GROUPS)) {
        const groupId = `g${i}`
        for (const step of [{ memberId: 'stays' }, { subscribedTopicNames }, { memberEpoch: -1 }]) {
          assert.equal((await heartbeat(client, { groupId, ...step }))?.errorCode, 0)
        }
      }
      return `${GROUPS} members without topics are left`
    },
  },
  {
    name: 'leftover sets of 16,500 short topics after OffsetDelete in 500 classic groups',
    run: async (port) => {
      await createWide(port, 1)
      const client = await connectToCoordinators(port)
      const protocols = subscribedTo(range(16_500).map((i) => String.fromCharCode(i >> 7, i & 127)))
      for (const i of range(GROUPS)) {
        const groupId = `g${i}`
        const joined = await client.call(JOIN_GROUP, 9, { ...staticJoin(0), groupId, protocols })
        assert.equal(joined?.errorCode, 0)
        await client.call(OFFSET_DELETE, 0, { groupId, topics: offsetsOf([0]) })
      }
      return `${GROUPS} members of ${protocols[0]?.metadata.length} bytes`
    },
  },
  {
    name: 'a leftover FIFO with the name of a snapshot in one partition, after a kill',
    beforeKill: async (port, root) => {
      await createTopics(port, ['t'])
      await fill(port, 't', 1, 1)
      execFileSync('mkfifo', [join(root, 't-0', '00000000000000000001.snapshot')])
    },
    run: () => Promise.resolve('the others are served'),
  },
  {
    name: '100,000 leftover files in the folder of a topic that is deleted',
    beforeKill: async (port, root) => {
      await createTopics(port, ['t'], 1, { 'file.delete.delay.ms': '0' })
      for (const i of range(100_000)) writeFileSync(join(root, 't-0', `f${i}`), '')
    },
    run: async (port) => {
      const outcome = await remove(await AttackClient.connect(port), 't')
      await sleep(REMOVAL_MS)
      return outcome
    },
  },
]
