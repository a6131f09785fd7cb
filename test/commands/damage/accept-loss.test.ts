import type { Command } from '@oclif/core'
import { readdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Copy from '../../../src/commands/copy.ts'
import Import from '../../../src/commands/import.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const FLAGS = ['--now', '2026-01-01T00:00:00Z', '--config', 'segment.index.bytes=1024']
const CSV = 'key,value\na,b\n'

/** A log directory with a partition whose log has a damaged batch, and 135 valid records after it. */
function damagedLogDir(): { readonly logDir: string; readonly dir: string } {
  const logDir = temporaryDir()
  const dir = join(logDir, 'ledger-0')
  renameSync(copyFixture('damaged/flip-mid-segment/before/ledger-0'), dir)
  writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '0\n0\n')
  return { logDir, dir }
}

type Line = (dir: string, csv: string) => readonly string[]

/** Every command that opens a log for writing, and so recovers it first. */
const COMMANDS: readonly (readonly [name: string, command: typeof Command, line: Line])[] = [
  ['recover', Recover, (dir) => [dir]],
  ['recover of a root', Recover, (dir) => [dirname(dir)]],
  ['truncate to an offset after the damage', Truncate, (dir) => [dir, '--to-offset', '200']],
  ['truncate to an epoch', Truncate, (dir) => [dir, '--to-epoch', '1']],
  ['truncate before an offset', Truncate, (dir) => [dir, '--before-offset', '20']],
  ['retain', Retain, (dir) => [dir, '--config', 'retention.bytes=1000000']],
  ['compact', Compact, (dir) => [dir, '--config', 'cleanup.policy=compact']],
  ['append', Append, (dir, csv) => [dir, csv]],
  ['append to a topic', Append, (dir, csv) => [dirname(dir), csv, '--topic', 'ledger']],
  ['import', Import, (dir, csv) => [dir, csv]],
  [
    'copy to a topic',
    Copy,
    (dir) => [copyFixture('broker-4.1.0/keyed-0'), dirname(dir), '--topic', 'ledger'],
  ],
]

describe('valid records that follow damage', () => {
  describe.each([
    ['in a terminal', true],
    ['in a script', false],
  ])('%s', (_, terminal) => {
    it.each(COMMANDS)('%s needs consent', async (_, command, line) => {
      const { logDir, dir } = damagedLogDir()
      const csv = join(temporaryDir(), 'records.csv')
      writeFileSync(csv, CSV)
      const before = dirState(logDir)
      const args = [...line(dir, csv), ...FLAGS]
      const refused = await runCommand(command, args, { terminal })
      expect(refused.stderr).toContain('valid records that follow damage: 135 of ledger-0')
      expect(refused.stderr).toMatch(/--from REPLICA.*--salvage.*--accept-loss/)
      expect(refused.exitStatus).toBe(3)
      expect(dirState(logDir)).toEqual(before)
      const accepted = await runCommand(command, [...args, '--accept-loss'], { terminal })
      expect(accepted).toMatchObject({ exitStatus: 0 })
      expect(readdirSync(dir).some((name) => name.startsWith('kafkats-cut-'))).toBe(true)
    })
  })

  it.each(COMMANDS.filter(([name]) => /^(recover|truncate|retain|compact)/.test(name)))(
    '%s takes --yes for consent, and its dry run fails without it',
    async (_, command, line) => {
      const args = [...line(damagedLogDir().dir, ''), ...FLAGS]
      expect(await runCommand(command, [...args, '--dry-run'])).toMatchObject({ exitStatus: 3 })
      expect(await runCommand(command, [...args, '--yes'])).toMatchObject({ exitStatus: 0 })
    },
  )

  it('go with a cut that was to remove them anyway', async () => {
    const { dir } = damagedLogDir()
    const run = await runCommand(Truncate, [dir, '--to-offset', '100', ...FLAGS])
    expect(run).toMatchObject({ exitStatus: 0, stderr: '' })
  })

  it('are no concern of reindex, which cuts no log', async () => {
    const { logDir, dir } = damagedLogDir()
    const before = dirState(logDir)
    expect((await runCommand(Reindex, [dir, ...FLAGS])).exitStatus).toBe(3)
    expect(dirState(logDir)).toEqual(before)
  })
})

describe('a cut that was asked for', () => {
  it.each<readonly [string, typeof Command, readonly string[]]>([
    ['truncate', Truncate, ['--to-offset', '200']],
    ['truncate to a later start', Truncate, ['--before-offset', '200']],
    ['retain', Retain, ['--config', 'retention.bytes=5000']],
    ['compact', Compact, ['--config', 'cleanup.policy=compact']],
  ])('in a terminal, %s first shows what goes', async (_, command, line) => {
    const logDir = temporaryDir()
    const dir = join(logDir, 'ledger-0')
    renameSync(copyFixture('crash/ledger-0'), dir)
    writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '0\n0\n')
    writeFileSync(join(logDir, 'replication-offset-checkpoint'), '0\n1\nledger 0 300\n')
    const before = dirState(logDir)
    const args = [dir, ...line, ...FLAGS]
    const refused = await runCommand(command, args, { terminal: true, stdin: 'n\n' })
    expect(refused).toMatchObject({ exitStatus: 1 })
    expect(refused.stderr).toMatch(
      /\d+ records would be removed, (at offsets|of \d+)[^]*Do it\? \[y\/N\] [^]*nothing was changed/,
    )
    expect(dirState(logDir)).toEqual(before)
    const agreed = await runCommand(command, args, { terminal: true, stdin: 'y\n' })
    expect(agreed).toMatchObject({ exitStatus: 0 })
    expect(agreed.stdout).toMatch(/: \d+ records were removed, /)
  })

  it('is asked about on the screen that shows what goes, however many files there are', async () => {
    const dir = copyFixture('broker-4.1.0/payments-0')
    const args = [dir, '--to-offset', '10']
    const run = await runCommand(Truncate, args, { terminal: true, stdin: 'n\n' })
    const lines = run.stderr.slice(0, run.stderr.indexOf('Do it?')).split('\n')
    expect(lines.length).toBeLessThan(10)
    expect(lines[0]).toMatch(/: 2,39\d records would be removed, at offsets \d+ to 2641/)
    expect(run.stderr).toContain('The log would have offsets 0 to 7 (last was 2641).')
    const plan = await runCommand(Truncate, [...args, '--dry-run', '--verbose'])
    expect(plan.stdout.split('\n').length).toBeGreaterThan(100)
  })

  it('is not asked about with --yes, nor if nothing goes', async () => {
    const dir = copyFixture('crash/ledger-0')
    const cut = [dir, '--to-offset', '200', '--yes', ...FLAGS]
    expect(await runCommand(Truncate, cut, { terminal: true })).toMatchObject({
      exitStatus: 0,
      stderr: '',
    })
    const nothing = [dir, '--to-offset', '900', ...FLAGS]
    expect(await runCommand(Truncate, nothing, { terminal: true })).toMatchObject({
      exitStatus: 0,
      stderr: '',
    })
  })
})
