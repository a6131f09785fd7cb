import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { exportRecords, readRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { partOfRow } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { appendHex, avroRecord, SchemaLog } from '../../support/schema-log.ts'
import { succeeds } from '../../support/succeeds.ts'

async function partitionOf(values: readonly unknown[]): Promise<string> {
  const dir = join(temporaryDir(), 't-0')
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
  const directory = temporaryDir()
  const said = new Set<string>()
  const variants = [
    [Read, '--count'],
    [Read, '--last=1'],
    [Export, '-o', join(directory, 'a.csv')],
    [Export, '-o', join(directory, 'a.parquet')],
  ] as const
  // The lengths of the conditions spread the variants over the tests.
  const taken = partOfRow(where.length, variants, variants.length)
  for (const [command, ...own] of [[Erase, '--dry-run'], [Read], ...taken] as const) {
    const run = await runCommand(command, [dir, '--where', where, ...own, ...flags])
    expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
    said.add(run.stderr.replace(', so nothing was changed', ''))
  }
  const invalid = { name: 'InvalidArgumentError' }
  await expect(readRecords(dir, { where }).next()).rejects.toMatchObject(invalid)
  const output = join(directory, 'a.ndjson')
  await expect(exportRecords(dir, { where, output })).rejects.toMatchObject(invalid)
  expect(readdirSync(directory)).toEqual([])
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
    total: 1250.5,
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

/** Runs `read` with the flags that a hint prints, as a shell would pass them. */
async function offsetsByHint(dir: string, said: string): Promise<string> {
  const [, flags = ''] = /^Hint: give (.*); to keep/m.exec(said) ?? []
  const words = execFileSync('sh', ['-c', `printf '%s\\n' ${flags}`], { encoding: 'utf8' })
  return succeeds(Read, dir, '--template=%o', ...words.trimEnd().split('\n'))
}

/** The condition with the question mark that a hint names. */
function keptByHint(where: string, said: string): string {
  const [, path = ''] = /to keep the condition as it is, write \?(.*)/.exec(said) ?? []
  return where.replace(path, () => `?${path}`)
}

test.each([
  ['value.status = paid', 'is written status', '0', ''],
  ['value.status != paid', 'is written status', '12', '012'],
  ['$.value.error.code > 1', 'is written $.error.code', '2', ''],
  ['value["status"] IN (open) OR value.price = 8', 'is written ["status"]', '12', undefined],
  ['active = true', 'active is a number', '02', ''],
  ['active != true AND price < 9', 'active is a number', '1', '12'],
  ["price = '9' AND active = true", 'price is a number', '0', undefined],
  ["price IN (3, '9')", 'price is a number', '01', '1'],
  ["price >= '8'", 'price is a number', '02', ''],
  ['paid = 0', 'paid is true or false', '1', ''],
  ['status = paid or open', 'for one text', '01', ''],
  ['status != paid or open', 'for one text', '2', '012'],
  ["status = ['paid', 'open']", 'for one text', '01', ''],
  ['NOT status = (paid, open)', 'for one text', '2', '012'],
  ['status = paid|open AND price > 3', 'for one text', '0', ''],
  ['price = 3,8', 'for one text', '12', ''],
  ['total = 1,250.50', 'for one text', '0', ''],
  ['status = pa*', 'for one text', '0', ''],
  ['status = %turn%', 'for one text', '2', ''],
  ['status = paid;', 'for one text', '0', ''],
  ['status ~ /PA/i', 'the slashes of', '0', ''],
])('%s is refused, because %s, and its hint selects %j', async (where, cause, wanted, literal) => {
  const dir = await partitionOf(ORDERS)
  const said = await refusal(dir, where)
  expect(said).toContain(cause)
  expect(await offsetsByHint(dir, said)).toBe(wanted)
  if (literal === undefined) return
  expect(await offsets(dir, keptByHint(where, said))).toBe(literal)
})

test('a hint corrects all conditions of a command', async () => {
  const dir = await partitionOf(ORDERS)
  const run = await runCommand(Read, [dir, '--where=value.price > 3', '--where=value.cost < 5'])
  expect(await offsetsByHint(dir, run.stderr)).toBe('2')
})

test.each<[string, unknown[], string]>([
  ['value = 5', [4, 5], '1'],
  ['f = true', [{ f: '0' }, { f: '1' }], '1'],
  ['f = 1', [{ f: 'False' }, { f: 'True' }], '1'],
  ["f != 'true'", [{ f: true }, { f: false }], '1'],
])('the hint for %s on %j selects %j', async (where, values, wanted) => {
  const dir = await partitionOf(values)
  expect(await offsetsByHint(dir, await refusal(dir, where))).toBe(wanted)
})

test.each([
  ['stauts != open', 'all of them lack it', '012'],
  ['NOT stauts ~ ^o', 'with a name such as "status"', '012'],
  ['tags = a', 'as in tags[0]', ''],
  ['key.id = 5', 'no value has a field key', ''],
  ['key IS NULL', 'no value has a field key', '012'],
  ['offset > 1', 'no value has a field offset', ''],
  ['headers["trace-id"] = a', 'no value has a field headers', ''],
  ['paid = no', 'paid is true or false', ''],
  ['price > cost', 'takes cost for a text', ''],
  ['shipped = ordered', 'takes ordered for a text', ''],
  ['shipped != $.ordered', 'takes $.ordered for a text', '012'],
  ['ordered > yesterday', 'ordered is a date', ''],
])(
  '%s is refused, because %s, and selects %j with the mark of its hint',
  async (where, cause, wanted) => {
    const dir = await partitionOf(ORDERS)
    const said = await refusal(dir, where)
    expect(said).toContain(cause)
    expect(said).not.toContain('give --where')
    expect(await offsets(dir, keptByHint(where, said))).toBe(wanted)
  },
)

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
  ['status != piad', '012'],
  ['status != cost', '012'],
  ['title = Pride and Prejudice', ''],
  ['title != [draft]', '012'],
  ['url ~ /ap/', ''],
  ['price = none', ''],
  ['status = 5', ''],
  ["price != '7'", '012'],
  ['price = 7 AND tags = a', ''],
  ['value > 5', ''],
  ['$.offset > 1', ''],
  ['topic.name = a', ''],
  ['keys[0] = a', ''],
  ['value.warning = 5', ''],
  ['?value.status = paid', ''],
  ['price > 3 AND NOT cost >= 5', '2'],
])('%s is right, and selects %j', async (where, wanted) => {
  expect(await offsets(await partitionOf(ORDERS), where)).toBe(wanted)
})

test('a field named value is compared', async () => {
  const dir = await partitionOf([{ status: 'paid' }, { value: { status: 'paid' } }])
  expect(await offsets(dir, 'value.status = paid')).toBe('1')
  expect(await offsets(dir, 'value.status = paid', '--until-offset=1')).toBe('')
})

describe('outside the selected range', () => {
  test('a record proves a condition right, for each reader', async () => {
    const dir = await partitionOf(ORDERS)
    const [where, directory] = ['error.code != 7', temporaryDir()]
    expect(await succeeds(Read, dir, '--where', where, '--until-offset=2', '-f%o')).toBe('01')
    const output = join(directory, 'a.csv')
    expect(await exportRecords(dir, { where, output, untilOffset: 2 })).toMatchObject({
      records: 2,
    })
    await succeeds(
      Copy,
      dir,
      directory,
      '--topic=u',
      '--partitions=1',
      '--where',
      where,
      '--until-offset=2',
    )
    expect(await succeeds(Read, directory, '--topic=u', '--count')).toBe('2\n')
  })

  test('a record spares a resumed export the note on its field', async () => {
    const dir = await partitionOf(ORDERS)
    const argv = [dir, '--where=error.code != 7', '-o', join(temporaryDir(), 'a.csv'), '--resume']
    await runCommand(Export, argv)
    await runCommand(Append, [dir], { stdin: '{"status":"paid"}' })
    const { stdout, stderr } = await runCommand(Export, argv)
    expect(stdout + stderr).toMatch(/^1 record to [^\n]*\n$/)
  })

  test('a record shows that a name such as offset is a field', async () => {
    const dir = await partitionOf([{ n: 1 }, { offset: 3 }])
    expect(await offsets(dir, 'offset > 1', '--until-offset=1')).toBe('')
  })

  test('a mistake stays one', async () => {
    const run = await runCommand(Read, [
      await partitionOf(ORDERS),
      '--where=eror != 7',
      '--offset=1',
    ])
    expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
  })

  test('nothing is read for a condition that is not about to be refused', async () => {
    const log = new SchemaLog('avro', avroRecord({ id: 'int' }))
    // One file cannot decode two schema ids, so a look at the first record would end the read.
    await appendHex(log.dir, '61:000000000702', '61:000000000802')
    for (const where of ['id != 5', 'id = 5 AND test != true', 'id = a or b'])
      await succeeds(Read, log.dir, ...log.decoding, '--offset=1', '--where', where)
  })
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
    const [dir, directory] = [join(temporaryDir(), 't-0'), temporaryDir()]
    await runCommand(Append, [dir, '--encoding=hex'], { stdin: values.join('\n') })
    const run = await runCommand(Export, [
      dir,
      '--where=n = 1',
      '-o',
      join(directory, 'a.csv'),
      ...flags,
    ])
    return [run.exitStatus, readdirSync(directory)]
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
      const dir = join(temporaryDir(), 't-0')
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
    ['shipped != ordered', '012', 'takes ordered for a text'],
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
    ['f != true', [null, 1, 0], "--where 'f != 1'"],
    ['f = true', ['Y'], 'a text such as "Y"'],
    ['f = 0', [true, false], "--where 'f = false'"],
    ['f >= true', [true], 'no order'],
    ["f IN (4, '5')", [5], "--where 'f IN (4, 5)'"],
    ['f > paid', [null, 5], 'f is a number'],
    ['f > 10', ['96Ty', 'AQOT', '12/4'], DECIMALS],
    ['f = 19.99', ['1234', 'B88=', '1e10'], DECIMALS],
    ['f > 1', [{ scale: 2, value: 'B88=' }], DECIMALS],
    ['f > 1767225600000', ['2026-01-01T00:00:00Z'], 'f is a text'],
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
    ['f > 5', ['', 'n/a', 'NaN'], undefined],
    ['f = true', ['', null], undefined],
    ['f = 5', ['NULL', '1234'], undefined],
    ['f = 5', ['1234', 'B88=', '9.50'], undefined],
    ['f IN (null, 5)', [6], undefined],
    ['f = true', ['False'], undefined],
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
    ['f = paid', [null, 5], 'f is a number'],
    ['f = 2026', ['2026-01-01'], 'f is a text'],
    ['?f = true', [1, 'Y'], 'f is a number such as 1 or a text such as "Y"'],
    ['f < 2026-01-01', ['2025-01-01', 5], 'in some searched records f is a number'],
  ])('%s on %j has the note %j', async (where, fields, note) => {
    const dir = await partitionOf(fields.map((f) => ({ f })))
    expect(await succeeds(Read, dir, '--where', where)).toContain(note)
  })
})

describe('a field that the records have in another letter case', () => {
  const SALES = [{ id: 1 }, { Amount: 5, Items: [{ 'Unit price': 2 }] }, { Amount: 50, Key: 'a' }]

  test.each([
    ['amount > 10', 'Amount', '2'],
    ['amount != 5', 'Amount', '02'],
    ['id = 1 OR AMOUNT = 5', 'Amount', '01'],
    ['items[0]["unit price"] = 2', 'Items[0]["Unit price"]', '1'],
    ['key = a', 'Key', '2'],
  ])('is refused in %s, and the error names %s', async (where, name, selected) => {
    const dir = await partitionOf(SALES)
    const said = await refusal(dir, where)
    expect(said).toContain(`but some have ${name},`)
    expect(await offsetsByHint(dir, said)).toBe(selected)
    await offsets(dir, keptByHint(where, said))
  })

  test('is refused if it first occurs late in the log', async () => {
    const dir = await partitionOf([...Array<unknown>(20_000).fill({ id: 1 }), ...SALES])
    const run = await runCommand(Read, [dir, '--where=amount > 10'])
    expect([run.exitStatus, run.stderr]).toEqual([2, expect.stringContaining('some have Amount')])
    expect(await offsets(dir, 'price > 10')).toBe('')
  })

  test('is accepted if the condition or the log has both spellings', async () => {
    expect(await offsets(await partitionOf(SALES), 'amount > 10 OR Amount > 10')).toBe('2')
    const dir = await partitionOf([...SALES, { amount: 20 }])
    expect(await offsets(dir, 'amount > 10')).toBe('3')
    expect(await offsets(dir, 'amount > 10', '--until-offset=3')).toBe('')
  })
})
