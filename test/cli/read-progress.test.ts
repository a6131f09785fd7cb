import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import Export from '../../src/commands/export.ts'
import Read from '../../src/commands/read.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { replaceProperty, runCommand } from '../support/run-command.ts'

test.each([
  [Read, '--count'],
  [Read, '--count --key nobody'],
  [Read, '--count --latest-per-key'],
  [Export, '--latest-per-key --force -o FILE'],
])('%#: progress reaches its total, and the result stays', async (command, flags) => {
  const file = join(temporaryDir(), 'keyed.csv')
  const argv = [
    join(FIXTURES, 'broker-4.1.0'),
    '-t',
    'keyed',
    ...flags.split(' ').map((word) => (word === 'FILE' ? file : word)),
  ]
  const expected = await runCommand(command, argv)
  const terminal = { columns: 80, cursorTo: vi.fn(), clearLine: vi.fn(), moveCursor: vi.fn() }
  for (const [name, value] of Object.entries(terminal))
    onTestFinished(replaceProperty(process.stderr, name, value))
  // With this clock every batch takes long enough to be drawn.
  let now = 0
  onTestFinished(replaceProperty(globalThis, 'performance', { now: () => (now += 1000) }))
  const { stdout, stderr } = await runCommand(command, argv, { terminal: true })
  const percents = (stderr.match(/\d+(?=%)/g) ?? []).map(Number)
  expect(percents[0]).toBeLessThan(50)
  expect(stderr.split('%').at(-2)).toMatch(/ ([\d.]+ KiB) of \1 +100$/)
  expect(stdout).toBe(expected.stdout)
})
