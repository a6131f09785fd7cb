import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { createSync } from 'tar'
import { describe, expect, it } from 'vitest'
import { parseJsonExact } from '../../../src/render/json.ts'
import Diff from '../../../src/commands/diff.ts'
import type { ReplicaDiff } from '../../../src/operations/diff/replica-diff.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { copyFixture, FIXTURES, PARTITIONS } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { expectedBatches } from '../../support/expected.ts'

const CRASHED = 'crash/ledger-0'
const LAST = expectedBatches(CRASHED).at(-1)

async function diff(a: string, b: string): Promise<ReplicaDiff & { exitStatus: number }> {
  const run = await runCommand(Diff, [a, b, '--json'])
  expect(run.stderr).toBe('')
  return { ...(parseJsonExact(run.stdout) as ReplicaDiff), exitStatus: run.exitStatus }
}

/** The same batches in a log with other segments. */
function copiedLog(path: string, config: Record<string, string>): string {
  const dir = join(temporaryDir(), 'copy-0')
  const from = Log.open(join(FIXTURES, path), { readOnly: true })
  const to = Log.open(dir, { config })
  for (const batch of from.batches()) to.appendAsFollower(Buffer.from(batch.buffer))
  from.close()
  to.close()
  return dir
}

describe('replicas', () => {
  it.each(PARTITIONS)('of $path are the same', async ({ path, folder: dir }) => {
    const result = await diff(dir, path.includes('trimmed') ? dir : copyFixture(path))
    expect(result).toMatchObject({ same: true, exitStatus: 0, firstDifference: null })
    expect(result.commonOffset).toBe(Number(expectedBatches(path).at(-1)?.lastOffset))
  })

  it('may be cut into other segments', async () => {
    const copy = copiedLog(CRASHED, { 'segment.bytes': '2000' })
    expect(
      diskFileSystem.list(copy).filter((name) => name.endsWith('.log')).length,
    ).toBeGreaterThan(5)
    const result = await diff(join(FIXTURES, CRASHED), copy)
    expect(result).toMatchObject({ same: true, commonOffset: 322, commonEpoch: 2, exitStatus: 0 })
  })

  it('differ if one of them lacks the end', async () => {
    const copy = copyFixture(CRASHED)
    truncateSync(join(copy, '00000000000000000318.log'), 0)
    const result = await diff(join(FIXTURES, CRASHED), copy)
    expect(result).toEqual({
      same: false,
      commonOffset: 317,
      commonEpoch: 2,
      firstDifference: {
        file: '00000000000000000318.log',
        position: 0,
        offset: 318,
        a: { file: '00000000000000000318.log', position: 0 },
        b: null,
      },
      onlyA: {
        ranges: [{ firstOffset: 318, lastOffset: 322 }],
        moreRanges: 0,
        batches: 1,
        records: LAST?.records.length,
        bytes: LAST?.sizeInBytes,
      },
      onlyB: { ranges: [], moreRanges: 0, batches: 0, records: 0, bytes: 0 },
      damage: [],
      moreDamage: 0,
      exitStatus: 4,
    })
    const swapped = await diff(copy, join(FIXTURES, CRASHED))
    expect(swapped.firstDifference).toMatchObject({ offset: 318, a: null })
    expect(swapped.onlyB).toEqual(result.onlyA)
  })

  it('differ by a leader epoch, which no checksum covers', async () => {
    const copy = copyFixture(CRASHED)
    const file = join(copy, '00000000000000000160.log')
    const bytes = readFileSync(file)
    const second = bytes.readInt32BE(8) + 12
    const offset = Number(bytes.readBigInt64BE(second))
    bytes.writeInt32BE(7, second + 12)
    writeFileSync(file, bytes)
    const result = await diff(join(FIXTURES, CRASHED), copy)
    expect(result).toMatchObject({
      commonOffset: offset - 1,
      firstDifference: {
        offset,
        a: { file: '00000000000000000160.log', position: second },
        b: { file: '00000000000000000160.log', position: second },
      },
      onlyA: { batches: 1 },
      onlyB: { batches: 1 },
      exitStatus: 4,
    })
    expect(result.onlyA).toEqual(result.onlyB)
  })

  it('that begin at different offsets agree from the later one on', async () => {
    // Alone, the copy does not know the log start of its log directory.
    const result = await diff(
      join(FIXTURES, 'broker-4.1.0/trimmed-0'),
      copyFixture('broker-4.1.0/trimmed-0'),
    )
    expect(result).toMatchObject({ same: false, commonOffset: 399, exitStatus: 4 })
    expect(result.onlyA.batches).toBe(0)
    expect(result.onlyB.ranges.length).toBe(1)
    expect(result.firstDifference).toMatchObject({ a: null })
  })

  it('that diverged are described in human-readable form', async () => {
    const run = await runCommand(Diff, [
      join(FIXTURES, CRASHED),
      join(FIXTURES, 'damaged/torn-tail/after/ledger-0'),
    ])
    expect(run.exitStatus).toBe(4)
    expect(run.stdout).toMatchInlineSnapshot(`
      "They differ; the last common offset is 317 (leader epoch 2).

      First difference at offset 318:
        A: 00000000000000000318.log, byte 0
        B: has nothing there

      Only in A: 5 records in 1 batch, 491 B
        offsets 318 to 322
      Only in B: nothing
      "
    `)
  })
})

describe('log directories', () => {
  /** Two with the same partitions, in which `change` changes the second. */
  function logDirs(change: (logDir: string) => void): readonly [string, string] {
    const dir = temporaryDir()
    const paths = ['a', 'b'].map((name) => join(dir, name)) as [string, string]
    for (const path of paths) {
      for (const name of ['keyed-0', 'keyed-1', 'orders-none-0']) {
        cpSync(join(FIXTURES, 'broker-4.1.0', name), join(path, name), { recursive: true })
      }
    }
    change(paths[1])
    return paths
  }
  const lastLog = 'orders-none-0/00000000000000001800.log'

  it.each<[string, number, string, (logDir: string) => void]>([
    ['the same', 0, '3 partitions are the same.', () => undefined],
    [
      'cut',
      4,
      'orders-none-0         1799        200          0',
      (logDir) => truncateSync(join(logDir, lastLog), 0),
    ],
    [
      'damaged',
      3,
      'orders-none-0         1974         25          0  B',
      (logDir) => truncateSync(join(logDir, lastLog), 28_000),
    ],
    [
      'missing',
      4,
      'Only in A: keyed-1',
      (logDir) => rmSync(join(logDir, 'keyed-1'), { recursive: true }),
    ],
  ])('are compared partition by partition: %s', async (_, status, text, change) => {
    const run = await runCommand(Diff, [...logDirs(change)], { columns: 80 })
    expect(run.stdout).toContain(text)
    expect(run.exitStatus).toBe(status)
  })

  it('have an item for each partition as JSON, also for one that cannot be read', async () => {
    const [a, b] = logDirs((logDir) => {
      rmSync(join(logDir, lastLog))
      mkdirSync(join(logDir, lastLog))
      rmSync(join(logDir, 'keyed-1'), { recursive: true })
    })
    const run = await runCommand(Diff, [b, a, '--json'])
    expect(parseJsonExact(run.stdout)).toMatchObject([
      { partition: 'keyed-0', same: true, onlyA: { batches: 0 } },
      { partition: 'keyed-1', onlyIn: 'b' },
      { partition: 'orders-none-0', error: { file: join(b, lastLog) } },
    ])
    expect(run.exitStatus).toBe(4)
  })
})

describe('a partition', () => {
  const disks = threeNodes()
  const [leader, forked] = [join(disks, 'node-1'), join(disks, 'node-3/forked-0')]
  function archiveOf(cwd: string, name: string): string {
    const file = join(temporaryDir(), 'leader.tar')
    createSync({ cwd, file }, [name])
    return file
  }

  it.each<[string, () => string, string]>([
    ['a log directory', () => leader, 'forked-0'],
    ['an archived log directory', () => archiveOf(disks, 'node-1'), 'node-1/forked-0'],
    ['an archive of that replica', () => archiveOf(leader, 'forked-0'), 'forked-0'],
  ])('is compared with its replica in %s', async (_, make, below) => {
    const other = make()
    for (const order of [(paths: string[]) => paths, (paths: string[]) => paths.toReversed()]) {
      const expected = await runCommand(Diff, order([forked, join(other, below)]))
      const { stdout, stderr, exitStatus } = await runCommand(Diff, order([forked, other]))
      expect([stdout, stderr, exitStatus]).toEqual([expected.stdout, expected.stderr, 4])
      expect(stdout).toContain(join(other, below))
    }
  })

  it('gets a hint that names gzipped segments as the user knows them', async () => {
    const dir = temporaryDir()
    mkdirSync(join(dir, 'forked-0'))
    for (const name of readdirSync(join(leader, 'forked-0')).filter((it) => it.endsWith('.log'))) {
      const bytes = readFileSync(join(leader, 'forked-0', name))
      writeFileSync(join(dir, 'forked-0', `${name}.gz`), gzipSync(bytes))
    }
    const { stdout } = await runCommand(Diff, [forked, dir])
    expect(stdout).toContain(join(dir, 'forked-0'))
  })

  it('is refused beside a log directory without it', async () => {
    const { stderr, exitStatus } = await runCommand(Diff, [join(disks, 'node-3/gone-0'), leader])
    expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('has no partition gone-0')])
  })
})

describe('the exit status', () => {
  it.each(['flip-mid-segment', 'torn-tail'])('is 3 if one is damaged: %s', async (name) => {
    const run = await runCommand(Diff, [
      join(FIXTURES, CRASHED),
      join(FIXTURES, 'damaged', name, 'before/ledger-0'),
    ])
    expect(run.exitStatus).toBe(3)
    expect(run.stdout).toContain('  B: has no valid batch there\n')
    expect(run.stdout).toContain('Damaged in B:')
  })

  it('is 3 for damage in both, with everything that only one has', async () => {
    const dir = join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0')
    const whole = join(FIXTURES, CRASHED)
    expect(await diff(whole, dir)).toMatchObject({
      same: false,
      firstDifference: { offset: 175, b: null },
      onlyA: { batches: 1 },
      onlyB: { batches: 0 },
      damage: [{ replica: 'b', position: 846, bytes: 166 }],
      moreDamage: 0,
      exitStatus: 3,
    })
    expect(await diff(dir, dir)).toMatchObject({
      same: false,
      firstDifference: null,
      damage: [{ replica: 'a' }, { replica: 'b' }],
      exitStatus: 3,
    })
  })

  it('is 2 for a log directory or one directory, 1 for a missing path', async () => {
    const dir = join(FIXTURES, CRASHED)
    expect((await runCommand(Diff, [dir, join(FIXTURES, 'broker-4.1.0')])).exitStatus).toBe(2)
    expect((await runCommand(Diff, [dir])).exitStatus).toBe(2)
    expect((await runCommand(Diff, [dir, '/no/such-0'])).exitStatus).toBe(1)
  })
})
