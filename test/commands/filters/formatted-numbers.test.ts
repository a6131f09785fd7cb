import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { readingsOf } from '../../../src/read/where/formatted-number.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** The amount at offset 1 lies between two plain ones. */
async function salesWith(amount: string): Promise<string> {
  const dir = join(temporaryDir(), 'sales-0')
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
  ['amount > 100', '1250 EUR', '2'],
  ['amount > 100', '1250 kr', '2'],
  ['amount > 100', '１２５０', '2'],
  ['amount > 100', 'USD 900', '2'],
  ['amount < 0', 'EUR -5', ''],
  ['amount < 0', '-1,250.50', ''],
  ['amount < 0', '(1,250.50)', ''],
  ['amount = 1250.5', '1,250.50', ''],
  ['amount != 1250.5', '1,250.50', '012'],
  ['amount IN (19.99, 1250.5)', '1,250.50', '0'],
  ['NOT amount > 100', '1,250.50', '01'],
])('%s ends at %j, and passes over it with the mark of its hint', async (where, amount, others) => {
  const dir = await salesWith(amount)
  const { stderr, exitStatus } = await read(dir, where)
  const printedAmount = amount.replace('\u202f', ' ')
  expect(stderr).toContain(
    `amount at offset 1 of sales-0, because "${printedAmount}" is no plain number`,
  )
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
  ['amount > 100', 'SKU-500', '2'],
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

test.each([
  ['1250EUR', '1250'],
  ['1.250,50 zł', '1250.50'],
  ['1250 руб.', '1250'],
  ['1250円', '1250'],
  ['1250,- Kč', '1250'],
  ["CHF 1'250.50", '1250.50'],
  ['kr 1250', '1250'],
  ['Rs. 500', '500'],
  ['Rs.500', '500'],
  ['-US$5', '-5'],
  ['(5 EUR)', '-5'],
  ['5.50-', '-5.50'],
  ['$.50', '.50'],
  ['－１，２５０．５０円', '-1250.50'],
  ['١٢٩٫٥ ر', '129.5'],
  ['12kg', '12'],
  ['512MiB', '512'],
  ['80 km/h', '80'],
  ['21.5 °C', '21.5'],
  ['1.5M', '1.5', '1.5e6'],
])('%j is a number with a unit', (text, ...readings) => {
  expect(readingsOf(text)).toEqual(readings)
})

test.each([
  ...['12 Main Street', '3 days ago', 'Room 101', 'No. 5', 'order 500', '3rd', '1.'],
  ...[
    'A123',
    'INV 2041',
    'TOP-100',
    'user7',
    '12B',
    '500abc',
    '500xyz',
    '1234XY',
    '#500',
    '7seas',
    '12-B',
  ],
  ...['12 Jan', 'Jan 2026', '10 AM', '2026-01-05', '2026/', '10:30 h', 'v2', '1.2.3 beta'],
])('%j is a text, an id, a date or a version', (text) => {
  expect(readingsOf(text)).toEqual([])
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
  const [dir, directory] = [await salesWith('1,250.50'), temporaryDir()]
  for (const [command, ...flags] of [
    [Read, '--count'],
    [Read, '--count', '--skip-damaged'],
    [Read, '--count', '--value-decoder=json'],
    [Export, '-o', join(directory, 'a.csv')],
    [Export, '-o', join(directory, 'a.parquet')],
    [Erase],
  ] as const) {
    const run = await runCommand(command, [dir, '--where=amount > 10', ...flags])
    expect(run, flags.join(' ')).toMatchObject({ stdout: '', exitStatus: 1 })
  }
  expect(readdirSync(directory)).toEqual([])
  expect(await succeeds(Read, dir, '--count')).toBe('3\n')
})

test.each([
  ['id >= 0', '01234'],
  ['amount > 100', '14'],
  ['amount < 100', '23'],
  ['amount = NaN', '0'],
  ['other = 1', ''],
])('%s reads values with NaN and Infinity, and selects %j', async (where, stdout) => {
  const dir = join(temporaryDir(), 'sales-0')
  const amounts = ['NaN', 'Infinity', '-Infinity', '5', '"inf"']
  const stdin = amounts.map((it, id) => `{"id": ${id}, "amount": ${it}}\n`).join('')
  await runCommand(Append, [dir], { stdin })
  const run = await read(dir, where)
  expect(run).toMatchObject({ stdout, exitStatus: 0 })
  expect(run.stderr).not.toContain('not JSON')
})

test.each([
  ['1,250.50', '', 1],
  ['１２５０', '', 1],
  ['5 kg', '2', 0],
  ['0250', '12', 0],
  ['inf', '12', 0],
  ['n/a', '2', 0],
])(
  'a whole value %j, which is not JSON, is judged as that string',
  async (text, stdout, exitStatus) => {
    const dir = join(temporaryDir(), 'sales-0')
    await runCommand(Append, [dir], { stdin: `19.99\n${text}\n320.10\n` })
    expect(await read(dir, '$ > 100')).toMatchObject({ stdout, exitStatus })
  },
)
