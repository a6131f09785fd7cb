/** What is healthy is counted and not accused, and the text says each thing once. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Verify from '../../../src/commands/verify.ts'
import { offsetIndexFileName } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

const WIDE = { columns: 400 }

function removeFrom(dir: string, pattern: RegExp): void {
  for (const name of readdirSync(dir)) if (pattern.test(name)) rmSync(join(dir, name))
}

describe('verify', () => {
  it('folds the warnings of one code in each partition, and keeps them for --verbose and JSON', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const dirs = ['payments-0', 'orders-none-0'].map((name) => join(logDir, name))
    for (const dir of dirs) removeFrom(dir, /\.(time)?index$/)
    const printed = async (...flags: string[]) =>
      (await runCommand(Verify, [...dirs, ...flags], WIDE)).stdout
    const text = await printed()
    expect(text).toContain(
      [
        dirs[0],
        '  warning I1-index-missing, 72 times',
        '    00000000000000000000.index: the offset index is missing (and 35 more)',
        '    00000000000000000000.timeindex: the time index is missing (and 35 more)',
        '    Hint: "kafkats reindex ',
      ].join('\n'),
    )
    expect(text).toContain(`${dirs[1]}\n  warning I1-index-missing, 10 times\n`)
    expect(text.match(/Hint:/g)).toHaveLength(2)
    expect(text).toContain('Needs recovery (82 warnings)')
    for (const flag of ['--verbose', '--json'])
      expect((await printed(flag)).match(/I1-index-missing/g)).toHaveLength(82)
  })
})

describe('recover of a log directory', () => {
  it('counts the healthy partitions, and says once what it has not checked', async () => {
    const logDir = copyFixture('broker-4.1.0')
    removeFrom(join(logDir, 'keyed-0'), /\.index$/)
    const { stdout, exitStatus } = await runCommand(Recover, [logDir, '--dry-run'], WIDE)
    expect(exitStatus).toBe(3)
    expect(stdout.replace(logDir, 'data').split('\n')).toEqual([
      expect.stringMatching(
        /^data.keyed-0: no record would change, only \d+ files?; the log has offsets 0 to \d+\.$/,
      ),
      expect.stringContaining('.index'),
      '',
      '17 partitions: 1 to repair, 16 with nothing to repair',
      'Only the end was checked in 10 logs; "kafkats verify" checks all.',
      'Nothing was touched. --verbose lists the files that would change.',
      '',
    ])
    const verbose = await runCommand(Recover, [logDir, '--dry-run', '--verbose'], WIDE)
    expect(verbose.stdout.match(/; the log (has|is) /g)).toHaveLength(17)
  })

  it('does not count a partition with a lost segment as healthy', async () => {
    const logDir = copyFixture('broker-4.1.0')
    removeFrom(join(logDir, 'orders-none-0'), /0450\./)
    const { stdout } = await runCommand(Recover, [logDir, '--dry-run', '--topic=orders-none'], WIDE)
    expect(stdout).toContain('offsets 450 to 899 are lost')
    expect(stdout).not.toMatch(/\d healthy/)
  })
})

describe('reindex', () => {
  const DENSE = '--config=index.interval.bytes=1'

  it('finds no work in the log directory of a healthy broker', async () => {
    const run = await runCommand(Reindex, [copyFixture('broker-4.1.0'), '--dry-run'])
    expect(run.exitStatus).toBe(0)
    expect(run.stdout).toMatch(/^17 partitions: 17 healthy\n/)
  })

  it('tells one wrong index among many valid ones that would change', async () => {
    const dir = copyFixture('broker-4.1.0/payments-0')
    const plan = () => runCommand(Reindex, [dir, '--dry-run', '--verbose', DENSE], WIDE)
    const healthy = await plan()
    expect(healthy.exitStatus).toBe(0)
    expect(healthy.stdout.match(/it is valid/g)?.length).toBeGreaterThan(30)
    writeFileSync(join(dir, offsetIndexFileName(1716n)), Buffer.of(0, 0, 0, 1, 0, 0, 0, 7))
    const { exitStatus, stdout } = await plan()
    expect(exitStatus).toBe(3)
    expect(stdout.match(/\S+(?=: it differs)/g)).toEqual([offsetIndexFileName(1716n)])
  })

  it('still replaces a valid index', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const size = () => readFileSync(join(dir, offsetIndexFileName(0n))).length
    const before = size()
    expect(await runCommand(Reindex, [dir, '--config=index.interval.bytes=20000'])).toMatchObject({
      exitStatus: 0,
    })
    expect(size()).toBeLessThan(before)
  })
})
