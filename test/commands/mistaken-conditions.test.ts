import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'
import Append from '../../src/commands/append.ts'
import Erase from '../../src/commands/erase.ts'
import Export from '../../src/commands/export.ts'
import Read from '../../src/commands/read.ts'
import { exportRecords, readRecords } from '../../src/operations/index.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { runCommand } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

async function partitionOf(values: readonly unknown[]): Promise<string> {
  const dir = join(temporaryFolder(), 't-0')
  await runCommand(Append, [dir], { stdin: values.map((it) => JSON.stringify(it)).join('\n') })
  return dir
}

async function offsets(dir: string, where: string, ...flags: string[]): Promise<string> {
  const run = await runCommand(Read, [dir, '--where', where, '--template=%o', ...flags])
  expect(run.exitStatus, run.stderr).toBe(0)
  return run.stdout
}

/** Each command and function refuses with the same words, and gives nothing. Returns what `read` says. */
async function refusal(dir: string, where: string, ...flags: string[]): Promise<string> {
  const folder = temporaryFolder()
  const said = new Set<string>()
  for (const [command, ...own] of [
    [Erase, '--dry-run'],
    [Read],
    [Read, '--count'],
    [Read, '--last=1'],
    [Export, '-o', join(folder, 'a.csv')],
    [Export, '-o', join(folder, 'a.parquet')],
  ] as const) {
    const run = await runCommand(command, [dir, '--where', where, ...own, ...flags])
    expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
    said.add(run.stderr.replace(', so nothing was changed', ''))
  }
  const invalid = { name: 'InvalidArgumentError' }
  await expect(readRecords(dir, { where }).next()).rejects.toMatchObject(invalid)
  const output = join(folder, 'a.ndjson')
  await expect(exportRecords(dir, { where, output })).rejects.toMatchObject(invalid)
  expect(readdirSync(folder)).toEqual([])
  expect([...said]).toHaveLength(1)
  return [...said].join('')
}

const ORDERS = [
  {
    status: 'paid',
    price: 9,
    cost: 5,
    active: 1,
    ordered: '2026-02-15',
    shipped: '2026-02-15',
    url: '/',
    title: 'War and Peace',
  },
  {
    status: 'open',
    price: 3,
    cost: 4,
    active: 0,
    ordered: '2026-03-02',
    shipped: '2026-03-01',
    url: '/api/',
    tags: ['a'],
    paid: false,
  },
  { status: 'returned', price: 8, cost: 2, active: 1, ordered: '2026-11-15', error: { code: 5 } },
]

test.each([
  ['stauts != open', 'all of them lack it', '?stauts != open', '012'],
  ['NOT stauts ~ ^o', 'with a name such as "status"', 'NOT ?stauts ~ ^o', '012'],
  ['status != piad AND price > 3', 'a similar value', '?status != piad AND price > 3', '02'],
  ['active != true', 'compare it with 1', '?active != true', '012'],
  ["price = '9'", 'compare it with 9, without quotes', "?price = '9'", ''],
  ["price IN (3, '9')", 'compare it with 9', "?price IN (3, '9')", '1'],
  ['tags = a', 'as in tags[0]', '?tags = a', ''],
  ['price > cost', 'takes cost for a text', '?price > "cost"', ''],
  ['status != cost AND price > 3', 'takes cost for', 'status != "cost" AND price > 3', '02'],
  ['shipped = ordered', 'takes ordered for a text', 'shipped = "ordered"', ''],
  ['$.status = $.cots', 'takes $.cots for a text', '$.status = "$.cots"', ''],
  ['status = paid or open', 'for one text', 'status = "paid or open"', ''],
  ['status = (paid, open)', 'for one text', 'status = "(paid, open)"', ''],
  ['status = paid|open', 'IN (a, b) takes a list', 'status = "paid|open"', ''],
  ['status = pa*', 'for one text', 'status = "pa*"', ''],
  ['status = paid;', 'for one text', 'status = "paid;"', ''],
  ['status ~ /PA/i', 'give --ignore-case', 'status ~ "/PA/i"', ''],
  ['ordered > yesterday', 'ordered is a date', '?ordered > yesterday', ''],
])('%s is refused, because %s, and its hint %s selects %j', async (where, cause, meant, wanted) => {
  const dir = await partitionOf(ORDERS)
  const said = await refusal(dir, where)
  expect(said).toContain(cause)
  expect(said).toContain(`--where ${shellQuoted(meant)}`)
  expect(await offsets(dir, meant)).toBe(wanted)
})

test('a pattern whose slashes surround an anchor is refused', async () => {
  expect(await refusal(await partitionOf(ORDERS), 'status ~ /^pa/')).toContain('the slashes of')
})

test.each([
  ['status = paid', '0'],
  ['status != paid', '12'],
  ['status = sent', ''],
  ['status = cost', ''],
  ['status != cancelled', '012'],
  ["status != 'cost'", '012'],
  ['status NOT IN (paid, refunded)', '12'],
  ['error.code = 5', '2'],
  ['error.code != 5', '01'],
  ['warning.code = 5', ''],
  ['warning.code > 5 OR price = 3', '1'],
  ['warning IS NULL', '012'],
  ['warning IS NOT NULL', ''],
  ['?hold != true', '012'],
  ['price = 7 AND hold != true', ''],
  ['active IN (1, true)', '02'],
  ['active = 1 OR active = true', '02'],
  ['title = War and Peace', '0'],
  ['url ~ /api/', '1'],
  ['url ~ /admin/', ''],
  ['tags != null AND tags[0] = a', '1'],
  ["ordered < '2026-03-01'", '0'],
  ["ordered >= '2026-03'", '12'],
  ["shipped < 'ordered'", '01'],
  ['price > 3 AND NOT cost >= 5', '2'],
])('%s is right, and selects %j', async (where, wanted) => {
  expect(await offsets(await partitionOf(ORDERS), where)).toBe(wanted)
})

test('only the selected range can prove a condition right', async () => {
  const dir = await partitionOf(ORDERS)
  expect(await offsets(dir, 'error.code != 7', '--offset=1')).toBe('12')
  const run = await runCommand(Read, [dir, '--where=error.code != 7', '--until-offset=2'])
  expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
})

describe('beyond the first records', () => {
  const common = Array.from({ length: 5000 }, (_, n) => ({ n, size: 'n/a', status: 'laid' }))
  const late = [...common, { size: 7, code: '5', hold: 1, status: 'paid' }]

  test('a late record proves a name, a kind and a value right', async () => {
    const dir = await partitionOf(late)
    expect(await offsets(dir, 'size > 5')).toBe('5000')
    expect(await offsets(dir, 'hold != 1', '-n1')).toBe('0')
    expect(await offsets(dir, 'status != paid', '-n1')).toBe('0')
  })

  test.each(['hold = true', 'hold != true'])('%s is refused for a rare number', async (where) => {
    expect(await refusal(await partitionOf(late), where)).toContain('hold is a number')
  })
})

describe('values that are not JSON', () => {
  const [JSON_HEX, AVRO] = [Buffer.from('{"n":1}').toString('hex'), '000000000702']
  async function exportOf(values: string[], ...flags: string[]) {
    const [dir, folder] = [join(temporaryFolder(), 't-0'), temporaryFolder()]
    await runCommand(Append, [dir, '--encoding=hex'], { stdin: values.join('\n') })
    const run = await runCommand(Export, [
      dir,
      '--where=n = 1',
      '-o',
      join(folder, 'a.csv'),
      ...flags,
    ])
    return [run.exitStatus, readdirSync(folder)]
  }

  test('end the search if they name a schema, wherever they are', async () => {
    const many = Array<string>(5000).fill(JSON_HEX)
    expect(await exportOf([AVRO])).toEqual([1, []])
    expect(await exportOf(['61', ...many, AVRO])).toEqual([1, []])
    expect(await exportOf([JSON_HEX, AVRO], '--until-offset=1')).toEqual([0, ['a.csv']])
  })

  test('get the same words and status from erase and read', async () => {
    for (const [values, exitStatus] of [
      [[JSON_HEX, AVRO], 1],
      [['61', '62'], 2],
    ] as const) {
      const dir = join(temporaryFolder(), 't-0')
      await runCommand(Append, [dir, '--encoding=hex'], { stdin: values.join('\n') })
      const read = await runCommand(Read, [dir, '--where=n = 2'])
      const erase = await runCommand(Erase, [dir, '--where=n = 2'])
      expect([read.exitStatus, erase.exitStatus]).toEqual([exitStatus, exitStatus])
      expect(erase.stderr.replace(', so nothing was changed', '')).toBe(read.stderr)
    }
  })

  test('are refused if there are no others, and are otherwise left out', async () => {
    expect(await exportOf(['61', '62'])).toEqual([2, []])
    expect(await exportOf(['61', '0000000000000001', JSON_HEX])).toEqual([0, ['a.csv']])
  })
})

test('a reader that follows gets a note, because a later record may have the text', async () => {
  const flags = ['--follow', '--until-offset=3', '--template=%o']
  const dir = await partitionOf(ORDERS)
  for (const [where, stdout, note] of [
    ['status != cost', '012', 'takes cost for a text'],
    ['stauts != open', '012', 'no searched record has the field stauts'],
    ['active = true', '', 'active is a number'],
  ] as const) {
    const run = await runCommand(Read, [dir, '--where', where, ...flags])
    expect(run).toMatchObject({ stdout, exitStatus: 0 })
    expect(run.stderr).toContain(note)
  }
})

describe('a field of another kind than its value', () => {
  const DECIMALS = 'decimal.handling.mode'

  test.each<[string, unknown[], string | undefined]>([
    ['f != true', [null, 1, 0], 'compare it with 1'],
    ['f = true', ['True'], 'a text such as "True"'],
    ['f = 0', [true], 'compare it with false'],
    ['f >= true', [true], 'no order'],
    ["f IN (4, '5')", [5], 'compare it with 5, without quotes'],
    ['f = paid', [null, 5], 'f is a number'],
    ['f > 10', ['96Ty', 'AQOT', '12/4'], DECIMALS],
    ['f = 19.99', ['1234', 'B88=', '1e10'], DECIMALS],
    ['f > 1', [{ scale: 2, value: 'B88=' }], DECIMALS],
    ['f > 1767225600000', ['2026-01-01T00:00:00Z'], 'f is a text'],
    ['f = 2026', ['2026-01-01'], 'f is a text'],
    ['f < 2026-01-01', ['12/31/2026'], 'compared with a date'],
    ['f < 08:30', ['2026-01-01T00:00:00Z'], 'compared with a time of day'],
    ["f >= '2026-01-01 12:00:00 CET'", ['2026-01-01T01:00:00Z'], 'f is a timestamp'],
    ["f >= '2026-01-01 12'", ['2026-01-01T01:00:00Z'], 'f is a timestamp'],
    ["f < '31.12.2025'", ['2026-01-01'], 'f is a date'],
    ['f < yesterday', ['2026-01-01 01:00'], 'f is a timestamp'],
    ['f < 2026-03-01', ['2026.01.15'], 'a date of another layout'],
    ["f < '8.30'", ['10:00'], "write one such as '10:00'"],
    ["f < '2026-1'", ['2026-10-01'], 'f is a date'],
    ["f < '31.12.2025'", ['2026/01/01'], 'f is a date'],
    ['f < 2026-03-01', ['2026-07-15T12:00:00Z', '2026-07-15', '2026-07'], undefined],
    ['f < 2026/03/01', ['2026/07/15 12:00'], undefined],
    ["f < '2026/3/1 8:00'", ['2026-07-15T12:00:00Z'], undefined],
    ['f < 08:30:00.5', ['10:00:00.125Z'], undefined],
    ['f < 08:30', ['10:00:00'], undefined],
    ['f < infinity', ['2026-07-15'], undefined],
    ['f < 2026-03-01', ['infinity'], undefined],
    ['f = 2026-03-01', ['1234-abcd'], undefined],
    ["f < '202603'", ['20260115T120000Z'], undefined],
    ["f >= '2026-01-01T12'", ['2026-01-01T01:00:00Z'], undefined],
    ["f < '2026-02'", ['2026-01-01'], undefined],
    ['f != never', ['2026-01-01'], undefined],
    ['f = paid', [5, 'open'], undefined],
    ['f = 5', [null], undefined],
    ['f = 5', ['NULL', '1234'], undefined],
    ['f = 5', ['1234', 'B88=', '9.50'], undefined],
    ['f IN (null, 5)', [6], undefined],
    ['f = True', ['False'], undefined],
    ['f = +4930', ['+49 30'], undefined],
    ['f > 2025', ['2026/1/2'], undefined],
    ['f > 1.2', ['1.3.0'], undefined],
  ])('%s on %j has the refusal %j, in small and large values', async (where, fields, said) => {
    for (const pad of ['', 'x'.repeat(300)]) {
      const dir = await partitionOf(fields.map((f) => ({ f, pad })))
      const { stderr, exitStatus } = await runCommand(Read, [dir, '--where', where, '--count'])
      expect(stderr).toEqual(said === undefined ? '' : expect.stringContaining(said))
      expect(exitStatus).toBe(said === undefined ? 0 : 2)
      expect(stderr.includes(DECIMALS)).toBe(said === DECIMALS)
    }
  })

  test.each([
    ['?f = true', [1, 'Y'], 'f is a number such as 1 or a text such as "Y"'],
    ['f < 2026-01-01', ['2025-01-01', 5], 'in some searched records f is a number'],
  ])('%s on %j has the note %j', async (where, fields, note) => {
    const dir = await partitionOf(fields.map((f) => ({ f })))
    expect(await succeeds(Read, dir, '--where', where)).toContain(note)
  })
})
