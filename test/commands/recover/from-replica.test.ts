import { execFileSync } from 'node:child_process'
import { appendFileSync, cpSync, readdirSync, renameSync, rmSync, truncateSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import Compact from '../../../src/commands/compact.ts'
import Erase from '../../../src/commands/erase.ts'
import Recover from '../../../src/commands/recover.ts'
import Restore from '../../../src/commands/restore.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { LossNotAcceptedError } from '../../../src/base/errors.ts'
import { fillGap } from '../../../src/mirror/gap.ts'
import { recover } from '../../../src/operations/library/recover.ts'
import { refillPartition } from '../../../src/operations/recover/refill/partition.ts'
import { LogCopy } from '../../../src/operations/recover/refill/log-copy.ts'
import {
  diskFileSystem as fs,
  PartitionWriter,
  snapshotFileName,
} from '../../../src/storage/index.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import {
  alter,
  flip,
  logBytes,
  logsOf,
  NOW,
  nth,
  removeSegment,
  type ReplicaOptions,
  storedBatches,
  writeReplica,
} from '../../support/dirs/written-replicas.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'

const FIXTURES = fileURLToPath(new URL('../../../fixtures', import.meta.url))
const CLOCK = ['--now', '2026-01-01T00:10:00Z']
const COMPACTED = ['--config', 'cleanup.policy=compact', '--config', 'segment.bytes=2000']

/** Two replicas that have rolled at different offsets. */
function pair(own: Partial<ReplicaOptions> = {}, its: Partial<ReplicaOptions> = {}) {
  const parent = temporaryDir()
  const a = writeReplica(join(parent, 'a/events-0'), { segmentBytes: 2000, ...own })
  const b = writeReplica(join(parent, 'b/events-0'), { segmentBytes: 3100, nodeId: 2, ...its })
  return { parent, a, b, original: logBytes(a) }
}

const batchOf = (dir: string, index: number) => nth(storedBatches(dir), index)
const backupIn = (dir: string) =>
  join(dir, readdirSync(dir).findLast((name) => name.startsWith('kafkats-cut')) ?? '')

async function succeed(
  command: Parameters<typeof runCommand>[0],
  ...argv: string[]
): Promise<string> {
  const { exitStatus, output } = await runCommand(command, [...argv, ...CLOCK])
  expect(exitStatus, output).toBe(0)
  return output
}

async function expectRepaired(dir: string, from: string, bytes: Buffer): Promise<void> {
  await succeed(Recover, dir, '--from', from)
  expect(logBytes(dir)).toEqual(bytes)
  const { exitStatus, output } = await runCommand(Verify, [dir, '--fail-on', 'warning'])
  expect(exitStatus, output).toBe(0)
}

async function expectUntouched(
  dir: string,
  argv: string[],
  status: number,
  text: string,
): Promise<void> {
  const before = dirState(dirname(dir))
  const { exitStatus, output } = await runCommand(Recover, [dir, '--from', ...argv, ...CLOCK])
  expect(output).toContain(text)
  expect(exitStatus).toBe(status)
  expect(dirState(dirname(dir))).toEqual(before)
}

function copyOf(dir: string): string {
  const copy = join(temporaryDir(), basename(dir))
  cpSync(dir, copy, { recursive: true })
  return copy
}

describe('repairs', () => {
  test('a batch below the recovery point, with a dry run and a backup', async () => {
    const { a, b, original } = pair()
    flip(batchOf(a, 3))
    const damaged = dirBytes(a)
    await expectUntouched(a, [b, '--dry-run'], 3, `offsets 9 to 11 from ${b}`)
    await expectRepaired(a, b, original)
    await expectUntouched(a, [b, '--dry-run'], 0, ': nothing would change;')
    expect((await runCommand(Restore, [backupIn(a)])).exitStatus).toBe(0)
    expect(dirBytes(a)).toEqual(damaged)
  })

  test('by the hint that verify prints for a cluster', async () => {
    const { parent, a, original } = pair()
    flip(batchOf(a, 3))
    const { stdout } = await runCommand(Verify, [parent])
    await succeed(Recover, ...shellWords(/"kafkats recover ([^"]+)"/.exec(stdout)?.[1] ?? ''))
    expect(logBytes(a)).toEqual(original)
  })

  test('all replicas of a cluster from each other, and one hole from two of them', async () => {
    const { parent, a, b, original } = pair()
    const c = writeReplica(join(parent, 'c/events-0'), { segmentBytes: 2500, nodeId: 3 })
    rmSync(batchOf(a, 13).path)
    flip(batchOf(b, 13))
    flip(batchOf(c, 14))
    await succeed(Recover, ...[a, b, c].map(dirname), '--from', parent)
    for (const dir of [a, b, c]) expect(logBytes(dir)).toEqual(original)
  })

  test('from an archive, in the library', async () => {
    const { parent, a, original } = pair()
    execFileSync('tar', ['-czf', 'b.tgz', 'b'], { cwd: parent })
    flip(batchOf(a, 3))
    await expect(recover(a, { from: copyOf(a) })).rejects.toThrow(LossNotAcceptedError)
    expect(await recover(a, { from: join(parent, 'b.tgz') })).toMatchObject({
      refilled: [{ firstOffset: 9n, lastOffset: 11n }],
      lacking: [],
    })
    expect(logBytes(a)).toEqual(original)
  })

  test.each([0, 2, -1])(
    'segment %i of a partition outside of a log directory, under its name',
    async (index) => {
      const { a, b, original } = pair({ batches: 50 })
      const alone = copyOf(a)
      const logs = logsOf(alone)
      rmSync(nth(logs, index))
      await expectRepaired(alone, b, original)
      expect(logsOf(alone)).toEqual(logs)
    },
  )

  test.each([1n, 2n])('a lost segment with a snapshot %s offsets into a batch', async (delta) => {
    const { a, b, original } = pair()
    const logs = logsOf(a)
    const lost = nth(logs, 1)
    const { offset } = nth(
      storedBatches(a).filter(({ path }) => path === lost),
      1,
    )
    renameSync(lost.replace(/log$/, 'snapshot'), join(a, snapshotFileName(offset + delta)))
    removeSegment(lost)
    await expectRepaired(a, b, original)
    expect(logsOf(a)).toEqual(logs)
  })

  test('a partition that has lost every log', async () => {
    const { a, b, original } = pair()
    for (const path of logsOf(a)) rmSync(path)
    await expectRepaired(a, b, original)
    expect((await runCommand(Restore, [backupIn(a)])).exitStatus).toBe(0)
    expect(logsOf(a)).toEqual([])
  })

  test('a false epoch that an earlier recovery has listed', async () => {
    const { a, b, original } = pair()
    flip(batchOf(a, 54), 14)
    await succeed(Recover, a, '--recovery-point', '0')
    await expectRepaired(a, b, original)
  })

  test('a false offset of the last batch, which nothing in its own log contradicts', async () => {
    const { a, b, original } = pair()
    const alone = copyOf(a)
    for (const name of readdirSync(alone)) if (name.endsWith('.snapshot')) rmSync(join(alone, name))
    flip(batchOf(alone, -1), 5)
    await expectRepaired(alone, b, original)
  })

  test('a log that ends in zeros, without taking them for batches', async () => {
    const { a, b, original } = pair({ batches: 50 })
    const last = batchOf(a, -1)
    flip(last)
    appendFileSync(last.path, Buffer.alloc(5000))
    await expectRepaired(a, b, original)
  })

  test.each([
    'legacy/v0-gzip-0',
    'legacy/v1-none-0',
    'legacy/v1-lz4-0',
    'broker-4.1.0/payments-0',
    'broker-4.1.0/compacted-0',
  ])("Kafka's %s", async (name) => {
    const from = join(FIXTURES, name)
    const dir = copyOf(from)
    const [first, last] = [batchOf(dir, 1), batchOf(dir, -1)]
    flip(first)
    truncateSync(last.path, last.position + 25)
    await expectRepaired(dir, from, logBytes(from))
  })
})

describe('brings nothing back', () => {
  test('to a follower that is behind', async () => {
    const { a, b, original } = pair({ batches: 45 })
    await expectRepaired(a, b, original)
    const { path, position } = batchOf(a, -1)
    truncateSync(path, position)
    await expectRepaired(a, b, original)
  })

  test.each([
    ['retention', Retain, ['--config', 'retention.bytes=5000']],
    ['a truncation', Truncate, ['--to-offset', '100']],
    ['compaction', Compact, COMPACTED],
    ['erase', Erase, ['--offset', '20-60']],
  ])('that %s has removed', async (_, command, argv) => {
    const { a, b, original } = pair()
    for (const dir of [copyOf(a), a]) {
      await succeed(command, dir, ...argv, '--no-backup')
      const left = logBytes(dir)
      expect(left.length).toBeLessThan(original.length)
      await expectRepaired(dir, b, left)
      flip(batchOf(dir, -1))
      await expectRepaired(dir, b, left)
    }
  })

  test('to a log that a broker has truncated inside a batch', async () => {
    const { a, b, original } = pair({ batches: 5 })
    renameSync(join(a, snapshotFileName(15n)), join(a, snapshotFileName(16n)))
    await expectRepaired(a, b, original)
  })

  test('from a lost segment below the log start offset', async () => {
    const { a, b } = pair()
    await succeed(Truncate, a, '--before-offset', '50')
    rmSync(nth(logsOf(a), 0))
    const left = logBytes(a)
    await expectRepaired(a, b, left)
    removeSegment(nth(logsOf(a), 0))
    await succeed(Recover, a, '--from', b, '--config', 'remote.storage.enable=false')
    expect(batchOf(a, 0).offset).toBe(50n)
  })

  test('that was erased next to a damaged batch, or in it', async () => {
    const { a, b } = pair()
    await succeed(Erase, a, '--offset', '9-11', '--offset', '16', '--no-backup')
    const left = logBytes(a)
    flip(batchOf(a, 3))
    await expectRepaired(a, b, left)
    alter(batchOf(a, 4), (bytes) => bytes.fill(0, 0, 70))
    await expectUntouched(a, [b], 3, 'offsets 15 to 17')
  })

  test.each([
    ['compaction', Compact, COMPACTED],
    ['"erase"', Erase, ['--offset', '4']],
  ])('that %s has removed from a lost segment', async (by, command, argv) => {
    const { a, b } = pair({}, { segmentBytes: 2000 })
    await succeed(command, a, ...argv)
    const left = logBytes(a)
    rmSync(nth(logsOf(a), 0))
    await expectUntouched(a, [b], 3, `that ${by} has removed here`)
    await succeed(command, b, ...argv)
    await expectRepaired(a, b, left)
  })

  test('that was erased from a segment of which no file is left', async () => {
    const { a, b } = pair()
    await succeed(Erase, a, '--offset', '50')
    const left = logBytes(a)
    removeSegment(storedBatches(a).find(({ offset }) => offset >= 50n)?.path ?? '')
    await expectUntouched(a, [b], 3, 'that "erase" has removed here')
    await succeed(Erase, b, '--offset', '50')
    await expectRepaired(a, b, left)
  })
})

describe('refuses', () => {
  test.each([
    ['a commit marker', 17, []],
    ['records', 19, []],
    ['records of a compacted topic', 19, COMPACTED],
  ])('what a mirror has written in place of %s', async (what, batches, config) => {
    const { parent, a, b, original } = pair({ segmentBytes: 300 })
    const missed = batchOf(a, batches)
    const later = storedBatches(a).slice(batches + 1)
    const mirror = writeReplica(join(parent, 'mirror/events-0'), { segmentBytes: 2000, batches })
    const writer = PartitionWriter.open(mirror, { fs, now: () => NOW })
    fillGap(writer.log, nth(later, 0).offset)
    writer.log.appendAsFollower(original.subarray(-later.reduce((sum, { size }) => sum + size, 0)))
    writer.close({ flush: true, isOnlyReplica: true })
    rmSync(missed.path)
    await expectUntouched(a, [mirror, ...config], 3, 'no source can supply')
    const partly = copyOf(a)
    const run = await runCommand(Recover, [partly, '--from', mirror, '--accept-loss', ...config])
    expect(run.exitStatus).toBe(0)
    // The repair ends the transaction with a marker of its own, and says so.
    const isMarker = what === 'a commit marker'
    expect(storedBatches(partly).some(({ offset }) => offset === missed.offset)).toBe(isMarker)
    expect(run.output.includes(`offset ${missed.offset} gets a marker to commit`)).toBe(isMarker)
    await succeed(Recover, a, '--from', mirror, '--from', b, ...config)
    expect(logBytes(a)).toEqual(original)
  })

  test.each([
    [{ topicId: 'MkU3OEVBNTcwNTJENDM2Qg' }, 'has topic id'],
    [{ seed: 2 }, 'has diverged, with another batch'],
    [{ divergesAt: 59 }, 'has diverged, with leader epoch 99'],
  ])('another history, %o', async (its, text) => {
    const { a, b } = pair({}, its)
    flip(batchOf(a, 59))
    await expectUntouched(a, [b, '--accept-loss'], 1, text)
  })

  test('a history that is the same before the damage, and differs after it', async () => {
    const { a, b } = pair({}, { divergesAt: 31 })
    const { offset } = batchOf(a, 31)
    flip(batchOf(a, 30))
    await expectUntouched(a, [b], 1, `has diverged, with another batch at offset ${offset}`)
  })

  test('the partition itself as its source', async () => {
    const { a } = pair()
    await expectUntouched(a, [dirname(a)], 2, 'no other copy')
  })

  test('a compacted source for a segment that was not', async () => {
    const { a, b } = pair()
    await succeed(Compact, b, ...COMPACTED)
    removeSegment(nth(logsOf(a), 1))
    await expectUntouched(a, [b], 3, 'no source can supply')
  })

  test('to lose offsets without --accept-loss, and then loses only those', async () => {
    const { a, b, original } = pair()
    const { position, size } = batchOf(a, 3)
    for (const batch of [batchOf(a, 3), batchOf(a, 4), batchOf(b, 3)]) flip(batch)
    for (const flag of ['--yes', '--dry-run']) {
      await expectUntouched(a, [b, flag], 3, 'no source can supply offsets 9 to 11')
    }
    await succeed(Recover, a, '--from', b, '--accept-loss')
    await expectRepaired(
      a,
      b,
      Buffer.concat([original.subarray(0, position), original.subarray(position + size)]),
    )
  })

  test('a source that changes after the plan, and the backup of that attempt does no harm', async () => {
    const { a, b } = pair()
    flip(batchOf(a, 3))
    const damaged = dirBytes(a)
    const beforeChange = (): void => flip(batchOf(b, 3))
    const options = {
      fs,
      config: {},
      now: NOW,
      dryRun: false,
      backup: true,
      brokerIsStopped: false,
      beforeChange,
    }
    const others = [new LogCopy(fs, { dir: b, displayPath: b })]
    expect(() => refillPartition({ dir: a, displayPath: a }, others, options)).toThrow(
      'was changed while',
    )
    expect(dirBytes(a)).toEqual(damaged)
    await runCommand(Restore, [backupIn(a)])
    expect(dirBytes(a)).toEqual(damaged)
  })
})
