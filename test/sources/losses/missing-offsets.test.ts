import { readdirSync, readFileSync, rmSync, truncateSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Compact from '../../../src/commands/compact.ts'
import Copy from '../../../src/commands/copy.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { readRecords, recover } from '../../../src/operations/index.ts'
import { MissingOffsets } from '../../../src/sources/losses/missing-offsets.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  diskFileSystem,
  lockLogDir,
  Log,
  logFileName,
} from '../../../src/storage/index.ts'
import { copyFixture, PARTITIONS } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** Its segments begin at 0, 450, 900, 1350 and 1800, and it ends at 2000. */
const inBroker = (name = 'orders-none-0'): string => join(copyFixture('broker-4.1.0'), name)
const alone = (): string => copyFixture('broker-4.1.0/orders-none-0')

function without(dir: string, base: bigint, suffix = ''): string {
  for (const name of readdirSync(dir))
    if (name.startsWith(logFileName(base).slice(0, 20)) && name.endsWith(suffix))
      rmSync(join(dir, name))
  return dir
}

const verdictsOn = (dir: string): string[] =>
  new MissingOffsets({ fs: diskFileSystem, dir })
    .within()
    .map(({ fate, from, to }) => `${fate} ${from}-${to}`)

describe('the verdict', () => {
  it('finds nothing in what Kafka wrote, in a log directory or alone', () => {
    const disks = threeNodes()
    const replicas = ['node-1', 'node-2', 'node-3'].flatMap((node) =>
      readdirSync(join(disks, node))
        .filter((name) => /-\d+$/.test(name))
        .map((name) => join(disks, node, name)),
    )
    for (const dir of [...PARTITIONS.map(({ folder: dir }) => dir), ...replicas])
      expect([...verdictsOn(dir), ...verdictsOn(copyFixture(dir))], dir).toEqual([])
  })

  it.each(['payments-0', 'orders-none-0', 'disorder-0'])(
    "finds no loss in %s if only the cleaner's deleted checkpoint knew of compaction",
    async (name) => {
      const dir = inBroker(name)
      const flags = ['--config', 'cleanup.policy=compact', '--no-backup', '--yes']
      expect(await runCommand(Compact, [dir, ...flags])).toMatchObject({ exitStatus: 0 })
      rmSync(join(dirname(dir), 'cleaner-offset-checkpoint'))
      expect(verdictsOn(dir).filter((verdict) => verdict.startsWith('lost'))).toEqual([])
    },
  )

  it.each([
    [0n, '.log', 'lost 0-450'],
    [0n, '', 'unknown 0-450'],
    [900n, '.log', 'lost 900-1350'],
    [900n, '', 'unknown 900-1350'],
    [1800n, '.log', 'lost 1800-2000'],
  ])('outside a log directory, without %s%s, is %s', (base, suffix, verdict) => {
    expect(verdictsOn(without(alone(), base, suffix))).toEqual([verdict])
  })

  it('leaves a start open with which the log has been loaded since', () => {
    const dir = without(inBroker(), 0n)
    expect(verdictsOn(dir)).toEqual(['lost 0-450'])
    Log.open(dir).close()
    expect(verdictsOn(dir)).toEqual(['unknown 0-450'])
  })

  it('excuses leader epochs that lag behind a deletion only while a broker runs', () => {
    const dir = without(inBroker(), 0n)
    const lock = lockLogDir(diskFileSystem, dirname(dir), {}, 'broker')
    const running = verdictsOn(dir)
    lock.release()
    expect([running, verdictsOn(dir)]).toEqual([[], ['lost 0-450']])
  })

  it('takes no end of an in-sync replica for a truncation inside a batch', () => {
    expect(verdictsOn(without(inBroker('payments-0'), 2640n))).toEqual(['lost 2640-2642'])
  })

  it.each([
    ['read', 'lost'],
    ['unread', 'unknown'],
  ])('on a gap in a mirror whose configs are %s is %s', (configs, fate) => {
    const dir = without(inBroker(), 900n)
    const times = { lastCompleteTimestamp: 0, lastGapTimestamp: null, startTimestamp: 0 }
    const topic = { topic: 'orders-none', records: 'complete', configs, mayLackTombstones: false }
    const state = { ...times, isComplete: true, unreadGroups: [], topics: [{ ...topic, ...times }] }
    writeFileSync(join(dir, '../kafkats-mirror.json'), '{}')
    writeFileSync(join(dir, '../kafkats-mirror-state.json'), JSON.stringify(state))
    expect(verdictsOn(dir)).toEqual([`${fate} 900-1350`])
  })

  it('needs an index for a loss among compacted segments', () => {
    const dir = join(threeNodes(), 'node-1/profiles-0')
    expect(verdictsOn(without(dir, 0n, '.log')).join()).toMatch(/^lost 0-\d+$/)
    expect(verdictsOn(without(inBroker('compacted-0'), 288n))).toEqual([])
  })

  it('leaves open what a leader may have compacted while its follower was stopped', () => {
    const continued = (dir: string): string => {
      const log = Log.open(dir, { now: () => 0n, config: { 'segment.ms': '1' } })
      const batch = new BatchBuilder({ baseOffset: 70_000n, partitionLeaderEpoch: 9 })
      batch.append(2n ** 42n, { key: Buffer.from('k'), value: Buffer.from('v') })
      log.appendAsFollower(batch.build() ?? Buffer.alloc(0))
      log.close()
      return dir
    }
    const follower = continued(join(threeNodes(), 'node-1/profiles-0'))
    expect(verdictsOn(follower)).toEqual(['unknown 505-70000'])
    const withoutDirty = without(without(follower, 435n, '.log'), 435n, 'index')
    expect(verdictsOn(withoutDirty)).toEqual(['lost 435-70000'])
    expect(verdictsOn(continued(inBroker('compacted-0'))).join()).toMatch(/^lost \d+-70000$/)
  })

  it('takes a snapshot for proof, unless a cleaner may have made the gaps nearby', async () => {
    const withSnapshot = (dir: string): string => without(without(dir, 900n, '.log'), 900n, 'index')
    expect(verdictsOn(withSnapshot(alone()))).toEqual(['lost 900-1350'])
    for (const [dir, flag, fate] of [
      [inBroker(), '--no-backup', 'lost'],
      [alone(), '--yes', 'lost'],
      [alone(), '--no-backup', 'unknown'],
    ] as const) {
      for (const offset of [500, 600, 1400]) await succeeds(Erase, dir, `--offset=${offset}`, flag)
      expect(verdictsOn(withSnapshot(dir))).toEqual([`${fate} 900-1350`])
    }
  })

  it('knows the mark of an adoption after its time, its snapshots or both have changed', async () => {
    const logDir = temporaryDir()
    await succeeds(Adopt, without(alone(), 900n), '--into', logDir)
    const [dir, copy] = [join(logDir, 'orders-none-0'), join(copyFixture(logDir), 'orders-none-0')]
    utimesSync(join(copy, logFileName(900n)), 1e9, 1e9)
    await succeeds(Recover, dir, '--recovery-point=0')
    for (const each of [dir, copy]) expect(verdictsOn(each)).toEqual(['unknown 900-1350'])
    await succeeds(Recover, copy, '--recovery-point=0')
    expect(verdictsOn(copy)).toEqual(['unknown 900-1350'])
  })

  it('is told by verify even without its notes, if offsets are possibly lost', async () => {
    const run = await runCommand(Verify, [without(alone(), 900n), '--min-severity=error'])
    expect(run.stdout.replace(/\s+/g, ' ')).toContain('offsets 900 to 1349 are possibly lost')
    expect(run.exitStatus).toBe(0)
  })

  it('finds two segments that are missing around a dense one', () => {
    const dir = without(without(inBroker(), 450n), 1350n)
    expect(verdictsOn(dir)).toEqual(['lost 450-900', 'lost 1350-1800'])
  })

  it('finds no loss in an adopted copy, whose gap was unproven or was accepted', async () => {
    for (const args of [[without(alone(), 900n)], [without(inBroker(), 900n), '--accept-loss']]) {
      const logDir = temporaryDir()
      await succeeds(Adopt, ...args, '--into', logDir)
      expect(verdictsOn(join(logDir, 'orders-none-0'))).toEqual(['unknown 900-1350'])
    }
  })

  it('calls a torn tail a loss only if another file contradicts it', async () => {
    const dir = alone()
    truncateSync(join(dir, logFileName(1800n)), 10_000)
    const run = await runCommand(Verify, [dir])
    expect(run.stdout).toContain('offsets 1850 to 1999 are lost')
    expect(run.exitStatus).toBe(3)
    expect((await runCommand(Verify, [without(dir, 2000n)])).exitStatus).toBe(0)
  })

  it('leaves open what only the high watermark names', async () => {
    const dir = inBroker()
    const checkpoint = join(dirname(dir), 'replication-offset-checkpoint')
    writeFileSync(
      checkpoint,
      readFileSync(checkpoint, 'utf8').replace('none 0 2000', 'none 0 2050'),
    )
    expect(verdictsOn(dir)).toEqual([])
    rmSync(join(dirname(dir), CLEAN_SHUTDOWN_NAME))
    const read = await runCommand(Read, [dir, '--count'])
    expect(read).toMatchObject({ exitStatus: 0, stdout: '2000\n' })
    expect(read.stderr).toContain('offsets 2000 to 2049 are possibly lost')
    expect((await runCommand(Verify, [dir])).stdout).toContain('warning P8-committed-beyond-end')
  })

  it('does not take an end that a writer has passed since for a loss', () => {
    const missing = new MissingOffsets({ fs: diskFileSystem, dir: inBroker() })
    expect([missing.atEnd(1350n), missing.atEnd(1850n)]).toEqual([undefined, undefined])
  })
})

describe('a reader', () => {
  const dir = [0n, 900n, 1800n].reduce((each, base) => without(each, base), inBroker())
  const lossesIn = (text: string): string =>
    Array.from(text.matchAll(/offsets (\d+) to (\d+) are lost/g), ([, a, b]) => `${a}-${b}`).join(
      ' ',
    )

  it.each([
    ['--offset earliest', 900, '0-449 900-1349 1800-1999'],
    ['--offset 450 --until-offset 900', 450, ''],
    ['--offset 1350 --until-offset 1800', 450, ''],
    ['--offset 500 --max-records 5', 5, ''],
    ['--offset latest', 0, ''],
    ['--offset 400 --until-offset 1000', 450, '400-449 900-999'],
    ['--offset 1000 --until-offset 1100', 0, '1000-1099'],
    ['--offset 1900', 0, '1900-1999'],
    ['--last 5', 5, '1800-1999'],
    ['--last 500', 500, '900-1349 1800-1999'],
    ['--last 1 --key nobody', 0, '0-449 900-1349 1800-1999'],
    ['--skip-damaged --isolation read_committed', 900, '0-449 900-1349 1800-1999'],
  ])('with %s reports the losses in its range', async (flags, count, losses) => {
    const { stdout, stderr, exitStatus } = await runCommand(Read, [
      dir,
      '--count',
      ...flags.split(' '),
    ])
    expect([Number(stdout), lossesIn(stderr), exitStatus]).toEqual([
      count,
      losses,
      losses === '' ? 0 : 3,
    ])
  })

  it('reports a loss in which the time that it seeks may lie', async () => {
    const { stdout } = await runCommand(Read, [alone(), '--offset=1000', '-n1', '--template=%T'])
    const { stderr } = await runCommand(Read, [dir, '--timestamp', stdout, '-n1'])
    expect(lossesIn(stderr)).toBe('900-1349')
  })

  it('of a cluster takes an intact replica, and suspects no erasure', async () => {
    const disks = threeNodes()
    without(join(disks, 'node-1/quiet-0'), 80n)
    const run = await runCommand(Read, [disks, '--topic=quiet', '--count'])
    expect(run).toMatchObject({ exitStatus: 0, stdout: '300\n' })
    expect(run.stderr).not.toContain('erased')
  })

  it('finishes an export', async () => {
    const file = join(temporaryDir(), 'out.ndjson')
    expect((await runCommand(Export, [dir, '-o', file])).exitStatus).toBe(3)
    expect(readFileSync(file, 'utf8').match(/\n/g)).toHaveLength(900)
  })

  it('of the library gets all records before it is rejected, or notes with skipDamaged', async () => {
    const [offsets, notes]: [bigint[], string[]] = [[], []]
    const read = async (skipDamaged: boolean): Promise<void> => {
      const options = { skipDamaged, onNote: (text: string) => notes.push(text) }
      for await (const { offset } of readRecords(dir, options)) offsets.push(offset)
    }
    await expect(read(false)).rejects.toThrow('offsets 0 to 449 are lost')
    expect(offsets).toHaveLength(900)
    await read(true)
    expect(lossesIn(notes.join())).toBe('0-449 900-1349 1800-1999')
  })

  it('of the plan of a recovery learns what that cannot bring back', async () => {
    const harmed = without(inBroker(), 900n)
    const run = await runCommand(Recover, [harmed, '--dry-run'])
    expect(run.stdout.replace(/\s+/g, ' ')).toContain('offsets 900 to 1349 are lost')
    expect(run.exitStatus).toBe(3)
  })
})

describe('a repair', () => {
  const backupIn = (dir: string): string =>
    join(dir, readdirSync(dir).find((name) => name.startsWith('kafkats-cut')) ?? '')
  const offsetsIn = (lines: string): number[] =>
    lines
      .split('\n')
      .filter((line) => line.startsWith('{'))
      .map((line) => (JSON.parse(line) as { offset: number }).offset)

  it('refuses to remove the evidence of a loss', async () => {
    const harmed = (): string => without(alone(), 900n, '.log')
    for (const run of [
      await runCommand(Compact, [harmed(), '--config=cleanup.policy=compact']),
      await runCommand(Erase, [harmed(), '--offset=5']),
      await runCommand(Reindex, [harmed()]),
    ]) {
      expect(run.stderr).toContain('offsets 900 to 1349 are lost')
      expect(run.exitStatus).toBe(3)
    }
  })

  it.each([700, 900, 1900])(
    'leaves a backup that has all records from offset %d on',
    async (offset) => {
      const dir = alone()
      const removed = await succeeds(Export, dir, `--offset=${offset}`)
      await succeeds(Truncate, dir, `--to-offset=${offset}`)
      const backup = backupIn(dir)
      const run = await runCommand(Read, [backup, '--count'])
      expect(run).toMatchObject({ exitStatus: 0, stdout: `${2000 - offset}\n`, stderr: '' })
      expect(offsetsIn(await succeeds(Export, backup))).toEqual(offsetsIn(removed))
      expect(await Array.fromAsync(readRecords(backup, { offset: 1950n }))).toHaveLength(50)
    },
  )

  it('leaves a backup that adopt takes only as a copy, which has the cut segment', async () => {
    const dir = alone()
    await succeeds(Truncate, dir, '--to-offset=700')
    const [copy, logDir] = [join(temporaryDir(), 'removed-0'), temporaryDir()]
    const { exitStatus, stderr } = await runCommand(Adopt, [backupIn(dir), '--into', logDir])
    expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('"kafkats copy ')])
    await succeeds(Copy, backupIn(dir), copy)
    await succeeds(Adopt, copy, '--into', logDir)
    expect(await succeeds(Read, logDir, '--count')).toBe('1300\n')
  })

  it('leaves a backup in which the aborted records of the cut segment stay hidden', async () => {
    const dir = copyFixture('broker-4.1.0/payments-0')
    const all = offsetsIn(await succeeds(Export, dir))
    const { logEndOffset } = JSON.parse(
      await succeeds(Truncate, dir, '--to-offset=60', '--json'),
    ) as { logEndOffset: number }
    expect(offsetsIn(await succeeds(Export, backupIn(dir)))).toEqual(
      all.filter((offset) => offset >= logEndOffset),
    )
  })

  it('of a log directory fails for a lost partition directory', async () => {
    const logDir = join(threeNodes(), 'node-1')
    rmSync(join(logDir, 'orders-0'), { recursive: true })
    const plan = await runCommand(Recover, [logDir, '--topic=orders', '--dry-run'])
    const done = await runCommand(Recover, [logDir, '--topic=orders'])
    const other = await runCommand(Recover, [logDir, '--topic=quiet', '--dry-run'])
    const error = await recover(logDir, { topic: 'orders' }).then(() => '', String)
    for (const text of [plan.stdout, done.stderr, error])
      expect(text).toContain('offsets 0 to 499 are lost')
    expect([plan, done, other].map(({ exitStatus }) => exitStatus)).toEqual([3, 3, 0])
  })

  it('warns that recovery can change the outcomes beside a lost segment', async () => {
    const dir = without(copyFixture('broker-4.1.0/payments-0'), 174n, '.log')
    const { stdout } = await runCommand(Recover, [dir, '--dry-run'])
    expect(stdout.replace(/\s+/g, ' ')).toContain('can change the outcome of a transaction')
  })
})
