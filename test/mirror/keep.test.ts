import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Info from '../../src/commands/info.ts'
import Mirror from '../../src/commands/mirror.ts'
import Read from '../../src/commands/read.ts'
import Recover from '../../src/commands/recover.ts'
import Verify from '../../src/commands/verify.ts'
import { runToCompletion } from '../../src/base/concurrency/steps.ts'
import { readMetadataImage } from '../../src/kafka/internal-topics/metadata/read-metadata-image.ts'
import { MirrorDir } from '../../src/mirror/mirror-dir.ts'
import { fillGap } from '../../src/mirror/gap.ts'
import { DELETE_GROUPS_REQUEST } from '../../src/kafka/protocol/messages/delete-groups-request.ts'
import { DELETE_GROUPS_RESPONSE } from '../../src/kafka/protocol/messages/delete-groups-response.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import type { Broker } from '../../src/server/index.ts'
import { Log, REPLACED_TOPICS_DIR } from '../../src/storage/index.ts'
import { dirState } from '../support/dirs/state.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { addressOf, commit, committed, once, produce, source } from '../support/mirrored.ts'
import { runCommand } from '../support/run-command.ts'
import { connected, served } from '../support/server/served.ts'
import { deleteTopic } from '../support/whole-steps.ts'

const DAY_MS = 86_400_000
const CONFIGS = new Map([['retention.ms', '-1']])
const onDay = (day: number): { now: () => number } => ({ now: () => day * DAY_MS })

/** A mirror of offsets 0 to 5, with a group at offset 4. */
async function mirrored(keepMs = 0): Promise<{ broker: Broker; logDir: string }> {
  const broker = await source()
  broker.services.topics.create('orders', 1, CONFIGS)
  produce(broker, 'orders', 2)
  await commit(broker, 'billing', 4n)
  const logDir = temporaryDir()
  await once(broker, logDir, { keepMs, ...onDay(0) })
  return { broker, logDir }
}

function deleteRecords({ services: { replicas } }: Broker, offset: bigint): void {
  const target = replicas.partition('orders', 0)
  if (typeof target === 'string') throw new Error(target)
  runToCompletion(replicas.deleteRecords(target, offset))
}

async function deleteGroup(broker: Broker): Promise<void> {
  const messages = { request: DELETE_GROUPS_REQUEST, response: DELETE_GROUPS_RESPONSE }
  await (await connected(broker)).call(messages, 2, { groupsNames: ['billing'] })
}

function deleteOrders({ services: { topics, metadata } }: Broker): void {
  const old = metadata.image.topics.get('orders')
  if (old !== undefined) deleteTopic(topics, old)
}

function recreate(broker: Broker): void {
  deleteOrders(broker)
  broker.services.topics.create('orders', 2, CONFIGS)
}

async function offsetsIn(path: string, status = 0): Promise<string> {
  const flags = ['--topic', 'orders', '--isolation', 'read_committed', '--template', '%o ']
  const { stdout, exitStatus } = await runCommand(Read, [path, ...flags])
  expect(exitStatus).toBe(status)
  return stdout.trim()
}

async function expectIntact(path: string): Promise<void> {
  const { stdout, exitStatus } = await runCommand(Verify, [path, '--deep', '--fail-on', 'warning'])
  expect(exitStatus, stdout).toBe(0)
}

describe('--keep 0', () => {
  it.each([6n, 8n])('says what it removes after a purge up to offset %d', async (offset) => {
    const { broker, logDir } = await mirrored()
    produce(broker, 'orders', 1)
    deleteRecords(broker, offset)
    await deleteGroup(broker)
    expect((await once(broker, logDir)).notes.slice(-2)).toEqual([
      expect.stringMatching(/^removed the records at 6 offsets of orders-0, as the cluster did$/),
      expect.stringMatching(/^removed committed offsets of the group billing, /),
    ])
    expect((await once(broker, logDir)).notes).toEqual([])
  })

  it('points readers to the strays', async () => {
    const { broker, logDir } = await mirrored()
    recreate(broker)
    await once(broker, logDir)
    expect((await runCommand(Read, [logDir, '--topic', 'orders'])).stderr).toContain(
      '"kafkats info ',
    )
    const { stderr } = await runCommand(Info, [logDir])
    expect(await offsetsIn(/"kafkats read '?(.+?)'?"/.exec(stderr)?.[1] ?? '')).toBe('0 1 2 3 4 5')
  })
})

describe('--keep', () => {
  it('is required for a new mirror, and in each run of a replica', async () => {
    const { broker, logDir } = await mirrored()
    const run = (dir: string, ...flags: string[]) =>
      runCommand(Mirror, [dir, '--bootstrap-server', addressOf(broker), '--once', ...flags])
    const [fresh, internal] = [join(temporaryDir(), 'new'), temporaryDir()]
    expect((await run(internal, '--internal')).exitStatus).toBe(0)
    deleteRecords(broker, 6n)
    for (const [dir, hint] of [
      [logDir, /--keep 30d.*--keep 0/s],
      [internal, /each run needs --internal/],
    ] as const) {
      const before = dirState(dir)
      const { exitStatus, stderr } = await run(dir)
      expect([exitStatus, stderr]).toEqual([2, expect.stringMatching(hint)])
      expect(dirState(dir)).toEqual(before)
    }
    expect([(await run(fresh)).exitStatus, existsSync(fresh)]).toEqual([2, false])
    expect((await run(internal, '--internal')).exitStatus).toBe(0)
    expect(await offsetsIn(join(internal, 'orders-0'))).toBe('')
  })

  it('is remembered until --keep 0, also by the mirror of an earlier release', async () => {
    const { broker, logDir } = await mirrored()
    const file = join(logDir, 'kafkats-mirror.json')
    writeFileSync(file, readFileSync(file, 'utf8').replace(',"keepMs":0', ''))
    const argv = [logDir, '--bootstrap-server', addressOf(broker), '--once']
    deleteRecords(broker, 6n)
    await deleteGroup(broker)
    expect((await runCommand(Mirror, argv)).exitStatus).toBe(2)
    await runCommand(Mirror, [...argv, '--keep', 'forever'])
    expect((await runCommand(Mirror, argv)).stdout).toContain('is kept forever')
    for (const wrong of [['--keep', '30'], ['--internal']])
      expect((await runCommand(Mirror, [...argv, ...wrong])).exitStatus).toBe(2)
    expect([await offsetsIn(logDir), committed(logDir, 'billing')]).toEqual(['0 1 2 3 4 5', 4n])
    await runCommand(Mirror, [...argv, '--keep', '0'])
    expect([await offsetsIn(logDir), committed(logDir, 'billing')]).toEqual(['', undefined])
  })

  it('counts its time from each deletion', async () => {
    const { broker, logDir } = await mirrored(30 * DAY_MS)
    const after = async (day: number): Promise<unknown> => {
      await once(broker, logDir, onDay(day))
      return [await offsetsIn(logDir), committed(logDir, 'billing')]
    }
    deleteRecords(broker, 2n)
    await after(100)
    deleteRecords(broker, 5n)
    await deleteGroup(broker)
    expect(await after(129)).toEqual(['0 1 2 3 4 5', 4n])
    expect(await after(130)).toEqual(['2 3 4 5', 4n])
    writeFileSync(join(logDir, 'kafkats-mirror-deletions.json'), '[["damaged')
    expect(await after(200)).toEqual(['2 3 4 5', 4n])
    expect(await after(230)).toEqual(['5', undefined])
    await expectIntact(logDir)
  })

  it("applies neither the topic's retention nor its compaction", async () => {
    const config = { 'cleanup.policy': 'compact,delete', 'retention.ms': '1' }
    const broker = await source()
    broker.services.topics.create('orders', 1, new Map(Object.entries(config)))
    const { root: logDir, clusterId } = await once(broker, temporaryDir(), { keepMs: DAY_MS })
    const dir = MirrorDir.open(logDir, { clusterId, internal: false, keepMs: DAY_MS })
    expect(dir.log('orders', 0).config).toMatchObject({ compact: false, retentionMs: -1n })
    expect(Object.fromEntries(dir.image.topicConfigs.get('orders') ?? [])).toEqual(config)
    dir.close()
  })

  it.each([
    [7n, '7 8 9 10 11 12'],
    [9n, '9 10 11 12'],
    [11n, '11 12'],
    [12n, '12'],
  ])('continues after a gap up to offset %d', async (start, rest) => {
    const { broker: first, logDir } = await mirrored(Infinity)
    await first.close()
    // The restart begins a leader epoch inside the gap.
    const broker = await source({ dir: first.logs.root })
    produce(broker, 'orders', 2)
    deleteRecords(broker, start)
    await expect(once(broker, logDir)).rejects.toThrow(
      `the cluster deleted offsets 6 to ${start - 1n} of orders-0 before they were copied`,
    )
    await expectIntact(logDir)
    produce(broker, 'orders', 1)
    expect((await once(broker, logDir)).notes).toEqual([])
    expect(await offsetsIn(logDir, 3)).toBe(`0 1 2 3 4 5 ${rest} 13 14`)
    await expectIntact(logDir)
  })

  it.each([3n, 5_000_000_000n])('aborts a transaction before a gap up to %d', async (end) => {
    const log = Log.open(join(temporaryDir(), 'orders-0'), { create: true })
    const append = (producerId: bigint, baseSequence: number, isTransactional: boolean): void => {
      const options = { producerId, producerEpoch: 0, baseSequence, isTransactional }
      const builder = new BatchBuilder({
        ...options,
        baseOffset: log.logEndOffset,
        partitionLeaderEpoch: 0,
      })
      builder.append(1767225600000n, { key: null, value: null })
      log.appendAsFollower(builder.build() ?? Buffer.alloc(0))
    }
    append(1n, 0, false)
    append(2n, 0, true)
    expect(fillGap(log, end)).toEqual([1n])
    append(1n, end === 3n ? 1 : 100, false)
    log.close()
    expect(await offsetsIn(log.dir)).toBe(`0 ${end}`)
    await expectIntact(log.dir)
  })

  it('keeps a deleted topic, and moves it to a log directory when its name is taken', async () => {
    const { broker, logDir } = await mirrored()
    deleteRecords(broker, 1n)
    await once(broker, logDir)
    deleteOrders(broker)
    await once(broker, logDir, { keepMs: DAY_MS })
    expect([await offsetsIn(logDir), committed(logDir, 'billing')]).toEqual(['1 2 3 4 5', 4n])
    recreate(broker)
    produce(broker, 'orders', 2)
    const parent = join(logDir, REPLACED_TOPICS_DIR, 'orders')
    // A run that was killed has left this directory.
    mkdirSync(join(parent, 'unfinished', 'orders-0'), { recursive: true })
    const { notes } = await once(broker, logDir, onDay(1))
    const old = join(parent, '19700102T000000Z')
    expect(notes).toEqual([expect.stringContaining(old)])
    expect([await offsetsIn(old), committed(old, 'billing')]).toEqual(['1 2 3 4 5', 4n])
    expect(readMetadataImage(old)?.topicConfigs.get('orders')).toEqual(CONFIGS)
    expect([await offsetsIn(logDir), committed(logDir, 'billing')]).toEqual([
      '0 1 2 3 4 5',
      undefined,
    ])
    expect((await runCommand(Read, [logDir, '--topic', 'orders'])).stderr).toContain(
      '"kafkats info ',
    )
    expect((await runCommand(Verify, [logDir])).stderr).toContain('"kafkats info ')
    expect((await runCommand(Info, [logDir])).stderr).toContain(old)
    for (const dir of [old, logDir]) await expectIntact(dir)
    recreate(broker)
    await once(broker, logDir, onDay(1))
    expect(readdirSync(parent)).toEqual(['19700102T000000Z', '19700102T000001Z'])
    expect(readdirSync(logDir).filter((name) => name.startsWith('orders'))).toHaveLength(2)
    await served({ dir: logDir })
  })

  it('moves a replaced topic while it runs', async () => {
    const { broker, logDir } = await mirrored(Infinity)
    const stop = new AbortController()
    const running = once(broker, logDir, {
      once: false,
      signal: stop.signal,
      refreshMs: 20,
      ...onDay(0),
    })
    await commit(broker, 'billing', 0n)
    await expect.poll(() => committed(logDir, 'billing')).toBe(0n)
    recreate(broker)
    await expect.poll(() => readdirSync(logDir)).toContain('orders-1')
    stop.abort()
    await running
    const old = join(logDir, REPLACED_TOPICS_DIR, 'orders', '19700101T000000Z')
    expect([await offsetsIn(old), committed(old, 'billing')]).toEqual(['0 1 2 3 4 5', 0n])
    expect(committed(logDir, 'billing')).toBeUndefined()
  })

  it('does not let recovery remove the records after damage', async () => {
    const { broker, logDir } = await mirrored(Infinity)
    const path = join(logDir, 'orders-0', '00000000000000000000.log')
    const damaged = readFileSync(path).fill(0xff, 65, 67)
    writeFileSync(path, damaged)
    rmSync(join(logDir, '.kafka_cleanshutdown'))
    const argv = [logDir, '--bootstrap-server', addressOf(broker), '--once']
    const { exitStatus, stderr } = await runCommand(Mirror, argv)
    expect([exitStatus, stderr]).toEqual([3, expect.stringContaining('--salvage')])
    expect(readFileSync(path)).toEqual(damaged)
    await runCommand(Recover, [join(logDir, 'orders-0'), '--yes'])
    await once(broker, logDir)
    expect(await offsetsIn(logDir)).toBe('0 1 2 3 4 5')
  })
})
