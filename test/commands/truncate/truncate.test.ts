import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parseJsonExact } from '../../../src/render/json.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import type { RepairResult } from '../../../src/operations/repair/result.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { readOffsetCheckpoint } from '../../../src/storage/checkpoints/offset-checkpoint.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { dirBytes, restored } from '../../support/dirs/repaired.ts'
import { dirState } from '../../support/dirs/state.ts'
import { runCommand, type CommandRun } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const NOW = ['--now', '2026-01-01T00:00:00Z']

function resultOf(run: CommandRun): RepairResult {
  expect(run.stderr).toBe('')
  return parseJsonExact(run.stdout) as RepairResult
}

/** A log directory with one partition and what the broker's checkpoints said of it. */
function copyLogDir(partition: string): string {
  const logDir = join(temporaryDir(), 'root')
  mkdirSync(logDir)
  const source = join(FIXTURES, 'broker-4.1.0')
  cpSync(join(source, partition), join(logDir, partition), { recursive: true })
  for (const name of [
    'meta.properties',
    'recovery-point-offset-checkpoint',
    'log-start-offset-checkpoint',
    'replication-offset-checkpoint',
    'cleaner-offset-checkpoint',
  ]) {
    cpSync(join(source, name), join(logDir, name))
  }
  writeFileSync(join(logDir, '.kafka_cleanshutdown'), '{"version":0,"brokerEpoch":7}')
  return logDir
}

function checkpoint(logDir: string, name: string): ReadonlyMap<string, bigint> {
  return readOffsetCheckpoint(diskFileSystem, join(logDir, `${name}-checkpoint`))
}

describe('--to-offset', () => {
  it('cuts the end, and what was cut can be put back', async () => {
    const dir = copyFixture('broker-4.1.0/payments-0')
    const before = dirBytes(dir)
    const run = await runCommand(Truncate, [dir, '--to-offset', '1000', '--json', ...NOW])
    const result = resultOf(run)
    expect(result).toMatchObject({
      partition: dir,
      logStartOffset: 0,
      logEndOffsetBefore: 2642,
      logEndOffset: 1000,
      backup: join(dir, 'kafkats-cut-20260101T000000Z'),
      findings: [
        { message: expect.stringMatching(/without a marker.* offset 992/) as string },
        { message: expect.stringMatching(/without a marker.* offset 996/) as string },
      ],
    })
    expect(result.bytesRemoved).toBeGreaterThan(100_000)
    expect(restored(dir, result.backup ?? '')).toEqual(before)
  })

  it('reports that a batch is removed as a whole', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const run = await runCommand(Truncate, [dir, '--to-offset', '1501', '--json', ...NOW])
    const result = resultOf(run)
    expect(result.logEndOffset).toBeLessThan(1501)
    expect(result.findings).toMatchObject([
      { message: expect.stringContaining('is removed as a whole') as string },
    ])
    const log = Log.open(dir, { readOnly: true })
    expect(Number(log.logEndOffset)).toBe(result.logEndOffset)
    log.close()
  })

  it.each(['orders-none-0', 'trimmed-0', 'compacted-0', 'payments-0', '__transaction_state-0'])(
    'changes no file of %s if there is nothing to remove',
    async (name) => {
      for (const dir of [join(copyLogDir(name), name), copyFixture(`broker-4.1.0/${name}`)]) {
        const before = dirState(join(dir, '..'))
        for (const goal of ['--to-offset=9999', '--before-offset=0']) {
          const run = await runCommand(Truncate, [dir, goal, '--json', '--now=2030-01-01'])
          expect(resultOf(run)).toMatchObject({ filesChanged: [], backup: null })
        }
        expect(dirState(join(dir, '..'))).toEqual(before)
      }
    },
  )

  it('cuts nothing at the log end', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const run = await runCommand(Truncate, [dir, '--to-offset', '9999', ...NOW])
    expect(run.stdout).toContain('the log ends at 2000, so there is nothing to truncate')
    expect(run.exitStatus).toBe(0)
  })

  it('lowers the start that the log directory remembers', async () => {
    const logDir = copyLogDir('trimmed-0')
    expect(checkpoint(logDir, 'log-start-offset').get('trimmed-0')).toBe(137n)
    const dir = join(logDir, 'trimmed-0')
    const run = await runCommand(Truncate, [dir, '--to-offset', '130', '--json', ...NOW])
    expect(resultOf(run)).toMatchObject({ logEndOffset: expect.any(Number) as number })
    expect(checkpoint(logDir, 'log-start-offset').get('trimmed-0') ?? 0n).toBeLessThanOrEqual(130n)
    expect(checkpoint(logDir, 'recovery-point-offset').get('trimmed-0')).toBe(130n)
    expect(readFileSync(join(logDir, '.kafka_cleanshutdown'), 'utf8')).toContain('brokerEpoch')
  })
})

describe('--to-epoch', () => {
  it('keeps everything up to the end of the epoch', async () => {
    const dir = copyFixture('broker-4.1.0/payments-0')
    const epochs = readFileSync(join(dir, 'leader-epoch-checkpoint'), 'utf8').trim().split('\n')
    const start = Number(epochs.at(-1)?.split(' ')[1])
    const run = await runCommand(Truncate, [dir, '--to-epoch', '2', '--json', ...NOW])
    expect(resultOf(run)).toMatchObject({ logEndOffset: start })
  })

  it('is refused for one that never was', async () => {
    const dir = copyFixture('broker-4.1.0/payments-0')
    const before = dirBytes(dir)
    const run = await runCommand(Truncate, [dir, '--to-epoch', '9'])
    expect(run.exitStatus).toBe(1)
    expect(run.stderr).toContain('leader epoch 9 is not known: the latest one is')
    expect(dirBytes(dir)).toEqual(before)
  })
})

describe('--before-offset', () => {
  it('removes whole segments of a directory outside of a log directory', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const run = await runCommand(Truncate, [dir, '--before-offset', '1000', '--json', ...NOW])
    const result = resultOf(run)
    const first = Number(
      Object.keys(dirBytes(dir))
        .find((name) => name.endsWith('.log'))
        ?.slice(0, 20),
    )
    expect(first).toBeGreaterThan(0)
    expect(first).toBeLessThanOrEqual(1000)
    expect(result.logStartOffset).toBe(first)
    expect(result.logEndOffset).toBe(2000)
  })

  it('notes the start in a log directory and leaves the segments', async () => {
    const logDir = copyLogDir('orders-none-0')
    const dir = join(logDir, 'orders-none-0')
    const logs = Object.keys(dirBytes(dir)).filter((name) => name.endsWith('.log'))
    const run = await runCommand(Truncate, [dir, '--before-offset', '1000', '--json', ...NOW])
    expect(resultOf(run)).toMatchObject({ logStartOffset: 1000, bytesRemoved: 0 })
    expect(checkpoint(logDir, 'log-start-offset').get('orders-none-0')).toBe(1000n)
    expect(checkpoint(logDir, 'log-start-offset').get('trimmed-0')).toBe(137n)
    expect(Object.keys(dirBytes(dir)).filter((name) => name.endsWith('.log'))).toEqual(logs)
  })

  it('keeps to the high watermark, and to the policy', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const above = await runCommand(Truncate, [dir, '--before-offset', '2001'])
    expect(above.exitStatus).toBe(1)
    expect(above.stderr).toContain('OFFSET_OUT_OF_RANGE')
    const compact = ['--config', 'cleanup.policy=compact']
    const refused = await runCommand(Truncate, [dir, '--before-offset', '1000', ...compact])
    expect(refused.exitStatus).toBe(1)
    expect(refused.stderr).toContain('POLICY_VIOLATION')
  })
})

// The start is inside a batch. Cut below it, and where the batch that holds it goes as a whole.
it.each([
  [1010, 1010],
  [1111, 1110],
])('a log cut to offset %i has nothing from before its start', async (to, start) => {
  const logDir = copyLogDir('orders-none-0')
  const dir = join(logDir, 'orders-none-0')
  await runCommand(Truncate, [dir, '--before-offset', '1110', ...NOW])
  const args = [dir, '--to-offset', String(to), '--json', '--now', '2026-01-01T00:00:01Z']
  expect(resultOf(await runCommand(Truncate, args))).toMatchObject({
    logStartOffset: start,
    logEndOffset: start,
    segments: 1,
  })
  expect(await runCommand(Verify, [dir])).toMatchObject({ exitStatus: 0 })
})

describe('usage', () => {
  it.each([
    [['--to-offset', '1', '--to-epoch', '1'], 'give one of'],
    [[], 'give one of'],
    [['--to-offset', '-1'], 'is not an offset'],
  ])('%j is wrong', async (flags, message) => {
    const dir = copyFixture('broker-4.1.0/keyed-0')
    const run = await runCommand(Truncate, [dir, ...flags])
    expect(run.exitStatus).toBe(2)
    expect(run.stderr).toContain(message)
  })

  it('takes one partition, not a log directory', async () => {
    const run = await runCommand(Truncate, [copyLogDir('keyed-0'), '--to-offset', '1'])
    expect(run.exitStatus).toBe(2)
    expect(run.stderr).toContain('is a log directory')
  })

  it('foretells in words what it would do', async () => {
    const dir = join(FIXTURES, 'broker-4.1.0/trimmed-0')
    const run = await runCommand(Truncate, [
      dir,
      '--to-offset',
      '399',
      '--dry-run',
      '--verbose',
      ...NOW,
    ])
    expect(run.stdout.replaceAll(dir, 'trimmed-0')).toMatchInlineSnapshot(`
      "trimmed-0: 4 records would be removed, at offsets 396 to 399.
        trimmed-0: the log ends at 396, because the batch that contains offset 399 is removed as a whole

      Files that would change:
        recovery-point-offset-checkpoint  rewritten  276 bytes
        replication-offset-checkpoint     rewritten  276 bytes
        00000000000000000378.log          truncated  2764 -> 2272 bytes
        00000000000000000378.timeindex    truncated  36 -> 24 bytes
        00000000000000000396.snapshot     new        56 bytes
        00000000000000000400.snapshot     removed    56 bytes
        leader-epoch-checkpoint           rewritten  16 -> 10 bytes

      492 bytes of the log would be removed, which leaves 7 segments.
      The log would have offsets 137 to 395 (last was 399).
      Nothing was touched.
      "
    `)
  })

  it('writes the backup to the given directory, but not into a log directory', async () => {
    const dir = copyFixture('broker-4.1.0/keyed-0')
    const place = join(temporaryDir(), 'kept')
    const flags = ['--to-offset', '1', '--json', ...NOW]
    const inLogDir = await runCommand(Truncate, [
      dir,
      '--backup-dir',
      copyLogDir('keyed-1'),
      ...flags,
    ])
    expect(inLogDir.exitStatus).toBe(2)
    const result = resultOf(await runCommand(Truncate, [dir, '--backup-dir', place, ...flags]))
    expect(result.backup).toBe(join(place, 'keyed-0', 'kafkats-cut-20260101T000000Z'))
    expect(readFileSync(join(result.backup ?? '', 'manifest.json'), 'utf8')).toContain('truncate')
  })
})
