import { join } from 'node:path'
import { expect, it } from 'vitest'
import Export from '../../../src/commands/export.ts'
import Redact from '../../../src/commands/redact.ts'
import Report from '../../../src/commands/report.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

const DIR = join(FIXTURES, 'broker-4.1.0/keyed-0')

it.each([[[]], [['--format=csv']], [['--force']]])(
  'export -o - %j prints the records',
  async (flags) => {
    const { stdout } = await runCommand(Export, [DIR, ...flags])
    expect(stdout).toContain('user-')
    expect(await runCommand(Export, [DIR, '-o', '-', ...flags])).toMatchObject({
      stdout,
      exitStatus: 0,
    })
  },
)

it('report --html - prints the page alone', async () => {
  const { stdout, exitStatus } = await runCommand(Report, [DIR, '--html', '-'])
  expect(exitStatus).toBe(0)
  expect(stdout).toMatch(/^<!doctype html>.*<\/html>\s*$/is)
})

it.each([
  [Export, ['-o', '-', '--resume']],
  [Export, ['-o', '-', '--json']],
  [Export, ['-o', '-', '--format=parquet']],
  [Report, ['--html', '-', '--json']],
  [Redact, ['-o', '-']],
])('what cannot go to stdout is refused (%#)', async (command, flags) => {
  expect((await runCommand(command, [DIR, ...flags])).exitStatus).toBe(2)
})
