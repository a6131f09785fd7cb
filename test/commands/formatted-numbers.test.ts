import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Erase from '../../src/commands/erase.ts'
import Export from '../../src/commands/export.ts'
import Read from '../../src/commands/read.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { runCommand } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

/** The amount at offset 1 lies between two plain ones. */
async function salesWith(amount: string): Promise<string> {
  const dir = join(temporaryFolder(), 'sales-0')
  const rows = ['19.99', amount, '320.10'].map((it, id) => JSON.stringify({ id, amount: it }))
  await runCommand(Append, [dir], { stdin: rows.join('\n') })
  return dir
}

const read = (dir: string, where: string, ...flags: string[]) =>
  runCommand(Read, [dir, '--where', where, '--template=%o', ...flags])

test.each([
  ['amount > 100', '1,250.50', '2'],
  ['amount > 100', '1.250,50', '2'],
  ['amount > 100', '1.250.000', '2'],
  ['amount > 100', '250,5', '2'],
  ['amount > 100', '1,250', '2'],
  ['amount < 100', '1,250', '0'],
  ['amount > 100', '1\u202f250', '2'],
  ['amount > 100', "1'250.50", '2'],
  ['amount > 100', '1_250', '2'],
  ['amount > 100', '$250', '2'],
  ['amount > 100', '250,00 €', '2'],
  ['amount < 0', '-1,250.50', ''],
  ['amount < 0', '(1,250.50)', ''],
  ['amount = 1250.5', '1,250.50', ''],
  ['amount != 1250.5', '1,250.50', '012'],
  ['amount IN (19.99, 1250.5)', '1,250.50', '0'],
  ['NOT amount > 100', '1,250.50', '01'],
])('%s ends at %j, and passes over it with the mark of its hint', async (where, amount, others) => {
  const dir = await salesWith(amount)
  const { stderr, exitStatus } = await read(dir, where)
  const shown = amount.replace('\u202f', ' ')
  expect(stderr).toContain(`amount at offset 1 of sales-0, because "${shown}" is no plain number`)
  expect(stderr).toContain('?amount passes over them')
  expect(exitStatus).toBe(1)
  expect(await read(dir, where.replace('amount', '?amount'))).toMatchObject({
    stdout: others,
    exitStatus: 0,
  })
})

test.each([
  ['amount > 100', 'n/a', '2'],
  ['amount > 100', '5 apples', '2'],
  ['amount > 1.2', '1.3.0', '012'],
  ['amount < 100', '1,250.50', '0'],
  ['amount = 19.99', '1,250.50', '0'],
  ['amount > 100 AND id != 1', '1,250.50', '2'],
  ['amount > 100 OR id = 1', '1,250.50', '12'],
  ['NOT (amount > 100 OR id = 1)', '1,250.50', '0'],
  ["amount IN (1250.5, '1,250.50')", '1,250.50', '1'],
  ['?amount > 100 OR amount ~ ,', '1,250.50', '12'],
])('%s does not depend on %j, and selects %j', async (where, amount, stdout) => {
  expect(await read(await salesWith(amount), where)).toMatchObject({ stdout, exitStatus: 0 })
})

test('a formatted number outside the range is no reason to fail', async () => {
  const dir = await salesWith('1,250.50')
  expect(await read(dir, 'amount > 100', '--offset=2')).toMatchObject({
    stdout: '2',
    exitStatus: 0,
  })
  expect(await read(dir, 'amount > 100', '--until-offset=1')).toMatchObject({ exitStatus: 0 })
})

test('no count is printed, no file is left, and nothing is erased', async () => {
  const [dir, folder] = [await salesWith('1,250.50'), temporaryFolder()]
  for (const [command, ...flags] of [
    [Read, '--count'],
    [Read, '--count', '--skip-damaged'],
    [Read, '--count', '--value-decoder=json'],
    [Export, '-o', join(folder, 'a.csv')],
    [Export, '-o', join(folder, 'a.parquet')],
    [Erase],
  ] as const) {
    const run = await runCommand(command, [dir, '--where=amount > 10', ...flags])
    expect(run, flags.join(' ')).toMatchObject({ stdout: '', exitStatus: 1 })
  }
  expect(readdirSync(folder)).toEqual([])
  expect(await succeeds(Read, dir, '--count')).toBe('3\n')
})
