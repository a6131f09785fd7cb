import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import Compact from '../../src/commands/compact.ts'
import Info from '../../src/commands/info.ts'
import Read from '../../src/commands/read.ts'
import Restore from '../../src/commands/restore.ts'
import Verify from '../../src/commands/verify.ts'
import { readMirrorState } from '../../src/kafka/internal-topics/placement/mirror-state.ts'
import type { MirrorOptions } from '../../src/mirror/mirror.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../src/records/batch-builder.ts'
import {
  diskFileSystem,
  Log,
  MIRROR_STATE_NAME,
  REPLACED_TOPICS_DIR,
} from '../../src/storage/index.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { adminOf } from '../support/follower.ts'
import { addressOf, commit, committed, once, source } from '../support/mirrored.ts'
import { part } from '../support/part.ts'
import { runCommand, shellWords } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

const at = (ms: number) => ({ now: () => ms })
const [ON_TIME, LATE] = [at(1499), at(1500)]

/** A compacted topic with the keys a and b in partition 0, and c in partition 1, of which a mirror was complete at 1000. */
async function mirrored({ policy = 'compact', keepMs = Infinity, internal = false } = {}) {
  const config = {
    ...{ 'cleanup.policy': policy, 'retention.ms': '-1' },
    ...{ 'delete.retention.ms': '500', 'segment.ms': '1' },
  }
  let broker = await source({ topics: { orders: { partitions: 2, config } } })
  const [dir, logDir] = [broker.logs.root, temporaryDir()]
  let timestamp = 0
  let baseSequence = 0
  const putInTransaction = (word: string, value: string | null) => {
    const log = broker.logs.logs.get('orders-0')?.log
    if (log === undefined) throw new Error('the broker has no orders-0')
    const header = {
      ...{ producerId: 7n, producerEpoch: 0, timestamp: BigInt((timestamp += 10)) },
      ...{ baseOffset: log.logEndOffset, partitionLeaderEpoch: log.leaderEpochs.latestEpoch },
    }
    if (word === 'COMMIT' || word === 'ABORT')
      return log.appendAsFollower(
        buildEndTransactionMarker({ type: word, coordinatorEpoch: 0 }, header),
      )
    const batch = new BatchBuilder({
      ...header,
      isTransactional: true,
      baseSequence: baseSequence++,
    })
    batch.append(header.timestamp, { key: Buffer.from(word), value: value && Buffer.from(value) })
    return log.appendAsFollower(batch.build())
  }
  /**
   * Each pair, such as `a=1`, gets a segment of its own. A pair without a value is a tombstone. A pair after `+` is in a
   * transaction, which `+COMMIT` or `+ABORT` ends.
   */
  const put = async (pairs: string, partition = 0) => {
    for (const [key, value = null] of pairs.split(' ').map((pair) => pair.split('='))) {
      if (key.startsWith('+')) putInTransaction(key.slice(1), value)
      else await broker.seed('orders', [{ key, value, partition, timestamp: (timestamp += 10) }])
    }
  }
  const run = async (options: MirrorOptions, into = logDir) => {
    using fetches = broker.intercept('Fetch', ({ body }) => {
      for (const each of body.isolationLevel === 1 ? body.topics[0].partitions : [])
        reread.add(each.partition)
    })
    const reread = new Set<number>()
    const { notes } = await once(broker, into, { keepMs, internal, ...options })
    expect(fetches.calls).toBeGreaterThan(0)
    return { notes, reread: [...reread] }
  }
  await put('a=1 b=1')
  await put('c=1', 1)
  await commit(broker, 'billing', 2n)
  await run(at(1000))
  return {
    ...{ root: logDir, put, run },
    broker: () => broker,
    /** The first pass dates the tombstones, and the second removes them. A marker is dated once its records are gone. */
    compact: async (passes = [1, 2]) => {
      for (const pass of passes) {
        // A pass needs a closed segment that it has not seen.
        await put('z=1')
        await broker.close()
        const flags = [
          '--no-backup',
          '--yes',
          '--config=delete.retention.ms=0',
          `--now=203${pass}-01-01`,
        ]
        await succeeds(Compact, join(dir, 'orders-0'), ...flags)
        broker = await source({ dir })
      }
    },
  }
}

const stateOf = (logDir: string) =>
  readMirrorState(diskFileSystem, logDir).topics.find(({ topic }) => topic === 'orders')

async function recordsIn(logDir: string): Promise<string> {
  const { stdout, stderr, exitStatus } = await runCommand(Read, [
    logDir,
    '--topic=orders',
    '--template=%k=%s ',
  ])
  expect(exitStatus, stderr).toBe(0)
  return stdout.trim().split(' ').sort().join(' ')
}

function copiesAside(logDir: string): string[] {
  if (!readdirSync(logDir).includes(REPLACED_TOPICS_DIR)) return []
  const parent = join(logDir, REPLACED_TOPICS_DIR, 'orders')
  return readdirSync(parent).map((name) => join(parent, name))
}

it('reads nothing again if it is on time, or if nothing was compacted', async () => {
  const { root: logDir, put, run, compact } = await mirrored()
  const uncleaned = temporaryDir()
  cpSync(logDir, uncleaned, { recursive: true })
  await put('a=2 a=3')
  expect(await run(LATE, uncleaned)).toEqual({ notes: [], reread: [] })
  await compact()
  expect(await run(ON_TIME)).toEqual({ notes: [], reread: [] })
  expect(await run(LATE, temporaryDir())).toEqual({ notes: [], reread: [] })
})

it.each(['a=2 a=3', 'a a=3'])('keeps a late copy after %s', async (pairs) => {
  const { root: logDir, put, run, compact } = await mirrored()
  await put(pairs)
  await compact()
  expect(await run(LATE)).toEqual({ notes: [], reread: [0] })
  expect(await recordsIn(logDir)).toBe('a=1 a=3 b=1 c=1 z=1 z=1')
  expect(stateOf(logDir)).toMatchObject({ mayLackTombstones: false, lastCompleteTimestamp: 1500 })
  expect(await run(at(9000))).toEqual({ notes: [], reread: [] })
})

const MIRRORS = [
  { keepMs: Infinity },
  { keepMs: 0 },
  { keepMs: 0, internal: true },
  { policy: 'compact,delete' },
]

it.each(part(MIRRORS, 3))(
  'copies a topic anew that has missed a tombstone, with %o',
  async (options) => {
    const { root: logDir, put, run, compact } = await mirrored(options)
    await put('a b=2')
    await compact()
    const { notes } = await run(LATE)
    const [aside, ...others] = copiesAside(logDir)
    expect([notes, others]).toEqual([[expect.stringContaining(aside)], []])
    expect(await recordsIn(logDir)).toBe('b=2 c=1 z=1 z=1')
    expect(await recordsIn(aside)).toBe('a=1 b=1 b=2 c=1 z=1 z=1')
    expect(committed(logDir, 'billing')).toBe(2n)
    expect(readMirrorState(diskFileSystem, logDir).isComplete).toBe(true)
    expect([logDir, aside].map((each) => stateOf(each).mayLackTombstones)).toEqual([false, true])
    for (const dir of [logDir, aside]) await succeeds(Verify, dir, '--fail-on=warning')
    expect(await run(at(9000))).toEqual({ notes: [], reread: [] })
  },
)

it.each([
  // The next marker of the producer would commit the aborted records.
  ['+a=2', '+ABORT +d=1 +COMMIT', 'a=1 b=1 c=1 d=1', 1],
  ['+a', '+ABORT +d=1 +COMMIT', 'a=1 b=1 c=1 d=1', 1],
  // The transaction would stay open, and hide the keys behind it from the comparison.
  ['+a=2 d=1', '+COMMIT a=3 d', 'a=3 b=1 c=1', 1],
  // These copies give the cluster's table.
  ['+a=2', '+COMMIT +a=3 +COMMIT', 'a=1 a=2 a=3 b=1 c=1', 0],
  ['+a=2', '+COMMIT b=2 b=3', 'a=1 a=2 b=1 b=3 c=1', 0],
  ['+a=2 +ABORT b', 'a=3 a=4', 'a=1 a=4 b= b=1 c=1', 0],
])('judges a copy that ends in %s, and is late for %s', async (copied, late, records, aside) => {
  const { root: logDir, put, run, compact } = await mirrored()
  await put(copied)
  await run(at(1000))
  await put(late)
  await compact([1, 2, 3])
  expect((await run(LATE)).reread).toEqual([0])
  expect((await recordsIn(logDir)).replaceAll(' z=1', '')).toBe(records)
  expect(copiesAside(logDir)).toHaveLength(aside)
})

it.each(['', '+COMMIT', '+ABORT'])(
  'keeps a copy with a transaction that is followed by "%s" during the comparison',
  async (end) => {
    const { root: logDir, broker, put, run, compact } = await mirrored()
    await put('a=2 a=3')
    await compact()
    await put('+b d=1')
    const hook = broker().intercept('ListOffsets', () => {
      hook.remove()
      if (end !== '') void put(end)
      return 'pass'
    })
    expect(await run(LATE)).toEqual({ notes: [], reread: [0] })
    expect([hook.calls, stateOf(logDir).mayLackTombstones]).toEqual([1, false])
  },
)

it('does not count the keys that retention may have taken', async () => {
  const { root: logDir, broker, put, run, compact } = await mirrored({ policy: 'compact,delete' })
  await put('b=2 b=3')
  await compact()
  const admin = await adminOf(addressOf(broker()))
  await admin.fetchTopicOffsets('orders')
  await admin.deleteTopicRecords({ topic: 'orders', partitions: [{ partition: 0, offset: '1' }] })
  expect(await run(LATE)).toEqual({ notes: [], reread: [0] })
  expect(await recordsIn(logDir)).toBe('a=1 b=1 b=3 c=1 z=1 z=1')
})

it.each([
  [true, 'a=2 a=3', 'a=1 a=3 b=1 c=1 z=1 z=1'],
  [true, 'a', 'b=1 c=1 z=1 z=1'],
  [null, 'a', 'b=1 c=1 z=1 z=1'],
])('examines the mark %s of an earlier release after %s', async (mark, pairs, records) => {
  const { root: logDir, put, run, compact } = await mirrored()
  await put(pairs)
  await compact()
  await run(ON_TIME)
  const file = join(logDir, MIRROR_STATE_NAME)
  const field = '"mayLackTombstones":'
  writeFileSync(file, readFileSync(file, 'utf8').replace(`${field}false`, `${field}${mark}`))
  await run(ON_TIME)
  expect([await recordsIn(logDir), stateOf(logDir).mayLackTombstones]).toEqual([records, false])
})

it('fails while it cannot compare the keys, and mends the copy in the next run', async () => {
  const { root: logDir, broker, put, run, compact } = await mirrored()
  await put('a')
  await compact()
  const hook = broker().intercept('Fetch', ({ body }) =>
    body.isolationLevel === 1 ? { error: 'TOPIC_AUTHORIZATION_FAILED' } : 'pass',
  )
  await expect(run(LATE)).rejects.toThrow('orders-0')
  expect(stateOf(logDir)).toMatchObject({ mayLackTombstones: true, uncheckedPartitions: [0] })
  hook.remove()
  await run(at(1501))
  expect(await recordsIn(logDir)).toBe('b=1 c=1 z=1 z=1')
})

it('gives no table with status 0 from a copy that has missed a tombstone', async () => {
  const { root: logDir, put, run, compact } = await mirrored()
  await put('a')
  await compact()
  await run(LATE)
  const tableOf = async (...argv: string[]) => {
    const flags = ['--latest-per-key', '--template=%k']
    const { exitStatus, stdout } = await runCommand(Read, [...argv, ...flags])
    return [exitStatus, stdout]
  }
  const [aside] = copiesAside(logDir)
  expect(await tableOf(logDir, '--topic=orders')).toEqual([0, 'bzc'])
  expect(await tableOf(aside, '--topic=orders')).toEqual([3, 'abzc'])
})

it('finishes the new copy after it was stopped', async () => {
  const { root: logDir, broker, put, run, compact } = await mirrored()
  await put('a')
  await compact()
  const [stop, killed] = [new AbortController(), temporaryDir()]
  const hook = broker().intercept('Fetch', () => {
    if (copiesAside(logDir).length === 0) return 'pass'
    cpSync(logDir, killed, { recursive: true })
    stop.abort()
    return 'close'
  })
  await run({ ...LATE, signal: stop.signal })
  hook.remove()
  for (const dir of [logDir, killed]) {
    expect(stateOf(dir).lastCompleteTimestamp).toBeNull()
    expect(await run(LATE, dir)).toEqual({ notes: [], reread: [] })
    expect([await recordsIn(dir), copiesAside(dir).length]).toEqual(['b=1 c=1 z=1 z=1', 1])
  }
})

it('compares all partitions after a failure while it emptied them', async () => {
  const { root: logDir, put, run, compact } = await mirrored()
  await put('a')
  await compact()
  using truncate = vi.spyOn(Log.prototype, 'truncateFullyAndStartAt')
  truncate.mockThrowOnce(new Error('killed'))
  await expect(run(LATE)).rejects.toThrow('killed')
  // Any partition may have lost its end, which the cluster has compacted since.
  expect(stateOf(logDir).mayLackTombstones).toBe(true)
  expect(stateOf(logDir).uncheckedPartitions).toBeUndefined()
})

it('names a command that restores the earlier copy', async () => {
  const { root: logDir, put, run, compact } = await mirrored()
  await put('a')
  await compact()
  await run(LATE)
  const { stderr } = await runCommand(Read, [logDir, '--count'])
  expect(stderr).toMatch(/^Note: earlier records of orders are left out; see\s"kafkats info /)
  expect(stderr).not.toContain('restore')
  const note = (await runCommand(Info, [logDir])).stderr.replaceAll('\n', ' ')
  expect(note).toContain('an earlier copy of orders is left out')
  const target = await source()
  const command = /"kafkats restore (.*?)"/.exec(note)[1].replace('HOST:PORT', addressOf(target))
  await succeeds(Restore, ...shellWords(command), '--yes')
  expect(target.logs.logs.get('orders-old-0').log.logEndOffset).toBe(4n)
})

it('copies a topic anew while it keeps running', async () => {
  const { root: logDir, put, run, compact } = await mirrored()
  await put('a')
  await compact()
  const stop = new AbortController()
  const running = run({ ...LATE, once: false, signal: stop.signal, refreshMs: 20 })
  await expect
    .poll(() => stateOf(logDir))
    .toMatchObject({ wasCompacted: true, records: 'complete' })
  stop.abort()
  await running
  expect(await recordsIn(logDir)).toBe('b=1 c=1 z=1 z=1')
})
