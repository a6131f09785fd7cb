/** What the commands that take records make of a mirror that lacks some. */
import { cpSync, existsSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { runToCompletion } from '../../src/base/concurrency/steps.ts'
import { CorruptBatchError } from '../../src/base/errors.ts'
import { MirrorDir } from '../../src/mirror/mirror-dir.ts'
import { fillGap } from '../../src/mirror/gap.ts'
import type { MirrorOptions } from '../../src/mirror/mirror.ts'
import { readRecords } from '../../src/operations/index.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import type { Broker } from '../../src/server/index.ts'
import {
  Log,
  logFileName,
  MIRROR_STATE_NAME,
  REPLACED_TOPICS_DIR,
} from '../../src/storage/index.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { commit, once, produce, source } from '../support/mirrored.ts'
import { withPieces } from '../support/pieces.ts'
import { commandNamed } from '../support/readers.ts'
import { newTarget } from '../support/restore.ts'
import { runCommand } from '../support/run-command.ts'
import { deleteTopic } from '../support/whole-steps.ts'

const DAY_MS = 86_400_000
const FIRST_MS = Date.UTC(2026, 0, 1)
const timeOf = (offset: number): string => new Date(FIRST_MS + offset * 1000).toISOString()
const fresh = (name: string): string => join(temporaryDir(), name)

async function kafkats(name: string, ...argv: string[]) {
  const { stdout, stderr, exitStatus } = await runCommand(await commandNamed(name), argv)
  return { exitStatus, stdout, stderr: stderr.replaceAll(/\s+/g, ' ') }
}

async function collected(records: AsyncIterable<unknown>): Promise<unknown[]> {
  const all = []
  for await (const each of records) all.push(each)
  return all
}

/** A cluster with one topic, whose records each have a batch and a second of their own, and its mirror. */
async function scene(keepMs = Infinity, segmentMs = DAY_MS) {
  const config = { 'retention.ms': '-1', 'segment.ms': String(segmentMs) }
  const broker: Broker = await source({ topics: { orders: { config } } })
  const { replicas, topics, metadata } = broker.services
  const logDir = temporaryDir()
  const partition = () => {
    const found = replicas.partition('orders', 0)
    if (typeof found === 'string') throw new Error(found)
    return found
  }
  const run = (day: number, options: MirrorOptions = {}) =>
    once(broker, logDir, { ...options, keepMs, now: () => day * DAY_MS }).catch(
      (error: unknown) => {
        // The run reports its gap.
        if (!(error instanceof CorruptBatchError)) throw error
      },
    )
  return {
    broker,
    logDir,
    run,
    fillTo: async (end: number) => {
      for (let n = Number(partition().log.logEndOffset); n < end; n++)
        await broker.seed('orders', [{ key: `k${n}`, value: 'v', timestamp: FIRST_MS + n * 1000 }])
    },
    purge: (offset: bigint) => runToCompletion(replicas.deleteRecords(partition(), offset)),
    drop: () =>
      metadata.image.topics.forEach((it) => it.name === 'orders' && deleteTopic(topics, it)),
    /** A run that is stopped at its first fetch. */
    stoppedRun: async (day: number) => {
      const stop = new AbortController()
      const hook = broker.intercept('Fetch', () => (stop.abort(), 'close'))
      await run(day, { signal: stop.signal })
      hook.remove()
    },
  }
}

/** The mirror has the offsets 0 to 9 and 25 to 39, since day 1. */
async function withGap(keepMs?: number) {
  const made = await scene(keepMs)
  await made.fillTo(10)
  await made.run(0)
  await made.fillTo(40)
  made.purge(25n)
  await made.run(1)
  return { ...made, dir: join(made.logDir, 'orders-0') }
}

describe('a gap', () => {
  const GAP = /offsets 10 to 24 are lost from .*?: the mirror lacks them/

  it('gives status 3 and the other records to each reader whose range has it', async () => {
    const { logDir, dir } = await withGap()
    for (const [flags, count] of [
      ['', 25],
      ['--isolation=read_committed', 25],
      ['--offset=5', 20],
      ['-n=11', 11],
      ['--last=16', 16],
      ['--latest-per-key', 25],
      ['--key=k30', 1],
      [`--timestamp=${timeOf(20)}`, 15],
      [`--until-timestamp=${timeOf(20)}`, 10],
    ] as const) {
      const argv = [dir, '--template=%o\\n', ...(flags === '' ? [] : [flags])]
      const { exitStatus, stdout, stderr } = await kafkats('read', ...argv)
      expect([flags, exitStatus, stdout.split('\n').length - 1]).toEqual([flags, 3, count])
      expect(stderr.match(/the mirror lacks/g), stderr).toHaveLength(1)
    }
    for (const [name = '', ...argv] of [
      ['read', logDir, '--count'],
      ['export', logDir, '--output', fresh('all.ndjson')],
      ['copy', dir, fresh('copy')],
      ['copy', dir, fresh('copy'), '--topic=orders', '--partitions=1'],
      ['adopt', logDir, '--into', fresh('adopted')],
      ['stream', dir, '--to=-'],
      ['stream', dir, '--to=-', '--offset=9', '--max-bytes=300'],
    ]) {
      const { exitStatus, stderr } = await kafkats(name, ...argv)
      expect([name, exitStatus, stderr.split(GAP).length - 1]).toEqual([name, 3, 1])
    }
    await expect(collected(readRecords(logDir))).rejects.toThrow('offsets 10 to 24')
    expect(await collected(readRecords(logDir, { skipDamaged: true }))).toHaveLength(25)
  })

  it('is found in a piece that a worker has read', async () => {
    const { dir } = await withGap()
    const { result, passedBytes } = await withPieces(300, 'ahead', () =>
      kafkats('read', dir, '--count', '--threads=2'),
    )
    expect(result).toEqual({
      exitStatus: 3,
      stdout: '25\n',
      stderr: expect.stringMatching(GAP) as string,
    })
    expect(passedBytes).toBeGreaterThan(0)
  })

  it('leaves the other ranges, and the commands that describe files, as they are', async () => {
    const { logDir, dir } = await withGap()
    for (const flag of [
      '--offset=25',
      '--last=15',
      '--until-offset=10',
      '-n=10',
      `--timestamp=${timeOf(26)}`,
      `--until-timestamp=${timeOf(9)}`,
    ])
      expect([flag, (await kafkats('read', dir, flag)).exitStatus]).toEqual([flag, 0])
    for (const flag of ['--offset=25', '--max-bytes=300'])
      expect(await kafkats('stream', dir, '--to=-', flag)).toMatchObject({ exitStatus: 0 })
    for (const name of ['verify', 'info', 'topics', 'offsets'])
      expect([name, (await kafkats(name, logDir)).exitStatus]).toEqual([name, 0])
  })

  it('is adopted with consent, and then is no fault of the copy', async () => {
    const [{ logDir }, adopted] = [await withGap(), fresh('adopted')]
    expect((await kafkats('adopt', logDir, '--into', adopted, '--accept-loss')).exitStatus).toBe(0)
    const read = await kafkats('read', adopted, '--count')
    expect(read).toMatchObject({ exitStatus: 0, stdout: '25\n' })
  })

  it('is restored only with --skip-damaged, or up to a time before it', async () => {
    const [{ logDir }, target] = [await withGap(), await newTarget()]
    expect((await target.restore(logDir)).exitStatus).toBe(3)
    expect([...target.broker.services.metadata.image.topics.keys()]).toEqual([])
    const early = [`--until-timestamp=${timeOf(9)}`, '--rename=orders=early']
    expect((await target.restore(logDir, ...early)).exitStatus).toBe(0)
    const { exitStatus, stderr } = await target.restore(logDir, '--skip-damaged')
    expect([exitStatus, stderr]).toEqual([3, expect.not.stringContaining('--skip-damaged')])
    expect(await target.records('orders')).toHaveLength(25)
  })

  it('shows without the state, after an erasure, and in a copy that was set aside', async () => {
    const { broker, logDir, run, drop } = await withGap()
    const early = temporaryDir()
    cpSync(logDir, early, { recursive: true })
    rmSync(join(early, MIRROR_STATE_NAME))
    expect((await kafkats('read', early)).stderr).toMatch(GAP)
    const erased = await kafkats('erase', logDir, '--topic=orders', '--key=k3', '--no-backup')
    expect(erased.exitStatus).toBe(0)
    expect((await kafkats('read', logDir)).stderr).toMatch(GAP)
    drop()
    broker.services.topics.create('orders', 1, new Map())
    await run(2)
    const parent = join(logDir, REPLACED_TOPICS_DIR, 'orders')
    expect((await kafkats('read', join(parent, ...readdirSync(parent)))).stderr).toMatch(GAP)
    expect((await kafkats('read', logDir)).exitStatus).toBe(0)
  })

  it('ends when --keep has removed it', async () => {
    const { logDir, run } = await withGap(7 * DAY_MS)
    await run(7)
    expect((await kafkats('read', logDir)).exitStatus).toBe(3)
    await run(8)
    const whole = { exitStatus: 0, stdout: '15\n', stderr: '' }
    expect(await kafkats('read', logDir, '--count')).toEqual(whole)
    expect((await (await newTarget()).restore(logDir)).exitStatus).toBe(0)
  })

  it('counts before the first record of a topic that was empty', async () => {
    const { logDir, run, fillTo, purge } = await scene()
    await run(0)
    await fillTo(9)
    purge(5n)
    await run(1)
    const { exitStatus, stdout, stderr } = await kafkats('read', logDir, '--count')
    expect([exitStatus, stdout, stderr]).toEqual([3, '4\n', expect.stringContaining('0 to 4')])
  })

  it('counts for a lost first segment, until --keep would have removed that', async () => {
    const { logDir, run, fillTo, purge } = await scene(7 * DAY_MS, 2500)
    await fillTo(9)
    await run(0)
    purge(3n)
    rmSync(join(logDir, 'orders-0', logFileName(0n)))
    const loss = { topic: 'orders', partition: 0, from: 0n, to: 3n, isWholeLog: false }
    await run(1, { findLosses: () => [{ ...loss, where: 'start' }] })
    const dir = join(logDir, 'orders-0')
    const { exitStatus, stdout, stderr } = await kafkats('read', dir, '--count')
    expect([exitStatus, stdout, stderr]).toEqual([3, '6\n', expect.stringContaining('0 to 2')])
    expect((await kafkats('read', dir, '--offset=3')).exitStatus).toBe(0)
    expect((await (await newTarget()).restore(logDir)).exitStatus).toBe(3)
    await run(8)
    expect((await kafkats('read', dir)).exitStatus).toBe(0)
  })

  it.each([
    [2n, 'offset 1 is lost'],
    [9n, 'offsets 1 to 8 are lost'],
  ])('up to %d is named once, also where it ends a transaction', async (end, text) => {
    const { logDir, run } = await scene()
    await run(0)
    rmSync(join(logDir, MIRROR_STATE_NAME))
    const log = Log.open(join(logDir, 'orders-0'))
    const producer = { producerId: 7n, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    const builder = new BatchBuilder({ ...producer, partitionLeaderEpoch: 0 })
    builder.append(BigInt(FIRST_MS), { key: null, value: null })
    log.appendAsFollower(builder.build() ?? Buffer.alloc(0))
    fillGap(log, end)
    log.close()
    const { exitStatus, stderr } = await kafkats('read', logDir)
    expect([exitStatus, stderr.match(/offsets? [\d to]+ (is|are) lost/g)]).toEqual([3, [text]])
  })

  it('does not count in a repartition topic of Kafka Streams', async () => {
    const { logDir, dir } = await withGap()
    renameSync(dir, join(logDir, 'app-repartition-0'))
    rmSync(join(logDir, MIRROR_STATE_NAME))
    expect((await kafkats('read', join(logDir, 'app-repartition-0'))).exitStatus).toBe(0)
  })

  it('is not assumed of a topic that was complete, and was deleted while a run was behind', async () => {
    const { logDir, run, stoppedRun, fillTo, drop } = await scene()
    await fillTo(10)
    await run(0)
    await stoppedRun(1)
    expect(await kafkats('read', logDir, '--count')).toMatchObject({ exitStatus: 0, stderr: '' })
    drop()
    await run(2)
    expect((await kafkats('read', logDir)).exitStatus).toBe(0)
    expect((await (await newTarget()).restore(logDir)).exitStatus).toBe(0)
  })
})

describe('a topic that was never complete', () => {
  const UNFINISHED = 'the source is incomplete: no run of the mirror has reached the end of orders'

  async function expectRefused(path: string) {
    const [target, output] = [await newTarget(), fresh('all.ndjson')]
    for (const [name = '', ...argv] of [
      ['read', '--count'],
      ['read', '--last=1'],
      ['export', '--output', output],
      ['copy', fresh('copy')],
      ['adopt', '--into', fresh('adopted')],
      ['restore', ...target.flags],
    ]) {
      const { exitStatus, stderr } = await kafkats(name, path, ...argv)
      expect([name, exitStatus, stderr]).toEqual([name, 2, expect.stringContaining(UNFINISHED)])
    }
    expect(existsSync(output)).toBe(false)
    await expect(collected(readRecords(path))).rejects.toThrow(UNFINISHED)
    expect((await target.restore(path, '--skip-damaged')).exitStatus).toBe(0)
  }

  it('is refused until a run has reached its end, unless nothing was recorded', async () => {
    const { logDir, run, stoppedRun, fillTo } = await scene()
    await fillTo(10)
    await stoppedRun(0)
    await expectRefused(logDir)
    await expectRefused(join(logDir, 'orders-0'))
    expect((await kafkats('erase', logDir, '--topic=orders', '--key=k3')).exitStatus).toBe(0)
    const early = temporaryDir()
    cpSync(logDir, early, { recursive: true })
    rmSync(join(early, MIRROR_STATE_NAME))
    await run(1)
    for (const whole of [logDir, early]) expect((await kafkats('read', whole)).exitStatus).toBe(0)
  })

  it('is refused after a crash that comes as soon as it has its directories', async () => {
    const { logDir, run, fillTo } = await scene()
    await fillTo(10)
    const killed = temporaryDir()
    const update = vi.spyOn(MirrorDir.prototype, 'update')
    update.mockImplementation(function (this: MirrorDir, topics) {
      update.mockRestore()
      const strays = this.update(topics)
      cpSync(logDir, killed, { recursive: true })
      return strays
    })
    await run(0)
    await expectRefused(killed)
  })

  it('is refused in the copy that was set aside', async () => {
    const { broker, logDir, run, stoppedRun, fillTo, drop } = await scene()
    await fillTo(10)
    await stoppedRun(0)
    drop()
    broker.services.topics.create('orders', 1, new Map())
    await run(1)
    const parent = join(logDir, REPLACED_TOPICS_DIR, 'orders')
    await expectRefused(join(parent, ...readdirSync(parent)))
    expect((await kafkats('read', logDir)).exitStatus).toBe(0)
  })
})

describe('diff of a broker and its mirror', () => {
  async function mirrored(options: MirrorOptions) {
    const [dir, logDir] = [temporaryDir(), temporaryDir()]
    const broker = await source({ dir, topics: { orders: { partitions: 2 } } })
    produce(broker, 'orders', 2)
    await commit(broker, 'billing', 3n)
    await once(broker, logDir, options)
    await broker.close()
    return { dir, logDir }
  }

  it('leaves out what the mirror does not copy, and finds a partition that it lacks', async () => {
    const { dir, logDir } = await mirrored({})
    for (const paths of [
      [dir, logDir],
      [logDir, dir],
    ])
      expect(await kafkats('diff', ...paths)).toMatchObject({
        exitStatus: 0,
        stdout: '2 partitions are the same.\n',
      })
    expect((await kafkats('diff', dir, logDir, '--topic=__consumer_offsets')).exitStatus).toBe(4)
    rmSync(join(logDir, 'orders-0'), { recursive: true })
    expect((await kafkats('diff', dir, logDir)).exitStatus).toBe(4)
  })

  it('compares the internal topics of a mirror that copies them', async () => {
    const { dir, logDir } = await mirrored({ internal: true })
    expect(await kafkats('diff', dir, logDir)).toMatchObject({
      exitStatus: 0,
      stdout: '3 partitions are the same.\n',
    })
    rmSync(join(logDir, '__consumer_offsets-0'), { recursive: true })
    expect((await kafkats('diff', dir, logDir)).exitStatus).toBe(4)
  })
})
