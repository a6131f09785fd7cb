import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Erase from '../../src/commands/erase.ts'
import Export from '../../src/commands/export.ts'
import Read from '../../src/commands/read.ts'
import { exportRecords, readRecords } from '../../src/operations/index.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { runCommand } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

/** Returns the directory of a partition for each list of values. */
async function partitionsOf(...lists: string[][]): Promise<string[]> {
  const root = temporaryFolder()
  for (const [index, values] of lists.entries()) {
    await runCommand(Append, [join(root, `t-${index}`), '-K', '|'], {
      stdin: values.map((value) => `k|${value}\n`).join(''),
    })
  }
  return lists.map((_, index) => join(root, `t-${index}`))
}

test('each command and function notes once what a condition could not see', async () => {
  const dirs = await partitionsOf(['{"n":1}'], ['{"n":2,"m":1}', '{"n":', 'text'])
  const where = 'm = 7 OR value.n > 1'
  const expected = [
    '--where left out values that are not JSON, such as the one at offset 1 of t-1',
    'no searched record has the field value.n; a path of --where begins inside the value, with a name such as "n", "m"',
  ]
  const output = join(temporaryFolder(), 'out.parquet')
  for (const [command, ...flags] of [
    [Read],
    [Read, '--count'],
    [Read, '--merge=time', '--last=1', '--key-decoder=hex'],
    [Export],
    [Export, '--output', output, '--value-as=decoded'],
    [Erase],
  ] as const) {
    const { stderr, exitStatus } = await runCommand(command, [...dirs, '--where', where, ...flags])
    expect([exitStatus, stderr.match(/(?<=Note: ).*--where.*/g)]).toEqual([0, expected])
  }
  const notes: string[] = []
  const options = { where, onNote: (text: string) => notes.push(text) }
  await readRecords(dirs, options).next()
  await exportRecords(dirs, { ...options, output, force: true })
  expect(notes.filter((text) => text.includes('--where'))).toEqual([...expected, ...expected])
})

test('only the searched records count for the notes', async () => {
  const dirs = await partitionsOf(['text', '{"n":1}'])
  expect(await succeeds(Read, ...dirs, '--where=n = 2', '--offset=1')).toBe('')
  expect(await succeeds(Read, ...dirs, '--where=m = 2', '--key=other')).toBe('')
  expect(await succeeds(Read, ...dirs, '--where=n = 2', '--until-offset=1')).toContain(
    'no searched value is JSON',
  )
})

test('large values are selected and noted like small ones', async () => {
  const large = (field: string): string => `{"pad":"${'x'.repeat(300)}",${field}}`
  const values = ['"a":1', '"s":"open"', '"s":"paid"', '"s":"p\\u0061id"', '"s":"PAID"'].map(large)
  const read = [...(await partitionsOf(values)), '--template=%o']
  expect(await succeeds(Read, ...read, '--where=s = paid')).toBe('23')
  expect(await succeeds(Read, ...read, '--where=s = paid', '-i')).toBe('234')
  expect(await succeeds(Read, ...read, '--where=NOT s = paid')).toBe('014')
  expect(await succeeds(Read, ...read, '--where=s = sent')).toBe('')
})

describe('a field of another kind than its value', () => {
  const DECIMALS = 'decimal.handling.mode'

  test.each<[string, unknown[], string | undefined]>([
    ['f != true', [null, 1, 0], 'f is a number such as 1; compare it with 1'],
    ['?f = true', [1, 'Y'], 'f is a number such as 1 or a text such as "Y"'],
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
    ['f < 2026-01-01', ['2025-01-01', 5], 'in some searched records f is a number'],
    ["f >= '2026-01-01 12:00:00 CET'", ['2026-01-01T01:00:00Z'], 'f is a timestamp; write one'],
    ["f >= '2026-01-01 12'", ['2026-01-01T01:00:00Z'], 'f is a timestamp; write one'],
    ["f < '31.12.2025'", ['2026-01-01'], 'f is a date; write one'],
    ['f < yesterday', ['2026-01-01 01:00'], 'f is a timestamp; write one'],
    ["f < '2026/03/01'", ['2026-07-15T12:00:00Z'], "write one such as '2026-07-15T12:00:00Z'"],
    ['f < 2026-3-1', ['2026-07-15T12:00:00Z'], 'a date of another layout'],
    ['f >= 2026-03-1', ['2026-03-09'], 'a date of another layout'],
    ['f < 2026-03-01', ['2026/07/15'], "write one such as '2026/07/15'"],
    ['f < 2026-03-01', ['2026.01.15'], 'a date of another layout'],
    ['f < 2026-03-01', ['20260115T120000Z'], 'a date of another layout'],
    ["f < '2026/03/01 12:00'", ['2026-07-15'], 'a date of another layout'],
    ['f != 2026/03/01', ['2026-03-01'], 'a date of another layout'],
    ['f IN (2026-3-1, 2026-3-2)', ['2026-03-01'], 'a date of another layout'],
    ['f < 8:30', ['10:00:00'], 'a time of day of another layout'],
    ['f < 10:00', ['9:30'], "write one such as '9:30'"],
    ["f < '8.30'", ['10:00'], 'f is a time of day; write one'],
    ["f < '2026-1'", ['2026-10-01'], 'f is a date; write one'],
    ["f < '31.12.2025'", ['2026/01/01'], 'f is a date; write one'],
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
  ])('%s on %j has the note %j, in small and large values', async (where, fields, note) => {
    for (const pad of ['', 'x'.repeat(300)]) {
      const dirs = await partitionsOf(fields.map((f) => JSON.stringify({ f, pad })))
      const { stderr } = await runCommand(Read, [...dirs, '--where', where, '--count'])
      expect(stderr).toEqual(note === undefined ? '' : expect.stringContaining(note))
      expect(stderr.includes(DECIMALS)).toBe(note === DECIMALS)
    }
  })
})

describe('a condition that may be a slip', () => {
  const values = [
    '{"price":9,"status":"open","tags":null,"url":"/"}',
    '{"price":3,"cost":4,"status":"paid","paid":true,"tags":["a"],"url":"/api/"}',
  ]

  test.each([
    ['price < cost', '', 'takes cost for a text'],
    ['status != cost', '01', 'takes cost for a text'],
    ['status = price', '', 'takes price for a text'],
    ['$.price > $.cost', '', 'takes $.cost for a text'],
    ['price = $.cots OR price = 9', '0', 'takes $.cots for a text'],
    ["tags = 'a'", '', 'tags is a list'],
    ['tags NOT IN (a) AND tags != b', '01', 'tags is a list'],
    ['status ~ /^pa/', '', 'the slashes of /^pa/'],
    ['status ~ /PA/i', '', 'give --ignore-case'],
    ["status != 'cost'", '01', undefined],
    ['status != paid', '0', undefined],
    ['status = paid', '1', undefined],
    ['tags != null AND tags[0] = a', '1', undefined],
    ['url ~ /api/', '1', undefined],
    ['?hold != true', '01', undefined],
  ])('%s selects %j with the note %j', async (where, offsets, note) => {
    const dirs = await partitionsOf(values)
    const notes: string[] = []
    let selected = ''
    for await (const { offset } of readRecords(dirs, { where, onNote: (it) => notes.push(it) }))
      selected += offset
    expect(selected).toBe(offsets)
    expect(notes).toEqual(note === undefined ? [] : [expect.stringContaining(note)])
  })
})

describe('an unquoted text that breaks the grammar', () => {
  const texts = [
    'Home > Garden',
    'Portland, OR',
    'R AND D',
    "'s-Hertogenbosch",
    '“x”',
    ':)',
    '<none>',
    '"A" side',
  ]
  const values = texts.map((place) => JSON.stringify({ place }))

  test('is compared if any partition has it', async () => {
    const dirs = await partitionsOf(['{"place":"x"}'], values)
    for (const [offset, text] of texts.entries()) {
      const run = await runCommand(Read, [...dirs, `--where=place=${text}`, '--template=%o'])
      expect(run).toMatchObject({ stdout: String(offset), exitStatus: 0 })
    }
    await succeeds(Erase, ...dirs, '--where=place != R AND D')
    expect(await succeeds(Read, ...dirs, '--template=%s')).toBe(values[2])
  })

  test.each(['place != x OR y', 'place > 1,000', 'place ~ Home|x AND y'])(
    'is refused before anything is printed, written or erased: %s',
    async (where) => {
      const dirs = await partitionsOf(values)
      const folder = temporaryFolder()
      for (const [command, ...flags] of [
        [Read],
        [Erase],
        [Export, '-o', join(folder, 'a.csv')],
      ] as const) {
        const run = await runCommand(command, [...dirs, '--where', where, ...flags])
        expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
        expect(run.stderr).toContain('is not a condition')
      }
      await expect(readRecords(dirs, { where }).next()).rejects.toThrow('is not a condition')
      expect(readdirSync(folder)).toEqual([])
      expect(await succeeds(Read, ...dirs, '--count')).toBe(`${values.length}\n`)
    },
  )
})

describe('in an internal topic', () => {
  const OFFSETS = '__consumer_offsets-0'
  const root = join(FIXTURES, 'broker-4.1.0')

  test.each([
    [OFFSETS, '--where=offset = 5', '"offset":5,'],
    [OFFSETS, '--where=data.offset = 5', '"offset":5,'],
    [OFFSETS, '--value-regex="offset":5,', '"offset":5,'],
    [OFFSETS, '--key-regex=^OffsetCommit .*"txgroup"', 'OffsetCommit {"group":"txgroup"'],
    [OFFSETS, '--key-regex=\\x07txgroup', '"txgroup"'],
    [
      '__cluster_metadata-0',
      '--where=type = TopicRecord AND name = keyed',
      'TopicRecord {"name":"keyed"',
    ],
  ])('%s %s selects what read prints', async (name, flag, text) => {
    const dir = join(root, name)
    const lines = (await succeeds(Read, dir)).split('\n').filter((line) => line.includes(text))
    expect(await succeeds(Read, dir, flag)).toBe(`${lines.join('\n')}\n`)
  })

  test('erase takes a condition on the fields, but no name of a field for a match', async () => {
    const dir = join(temporaryFolder(), OFFSETS)
    cpSync(join(root, OFFSETS), dir, { recursive: true })
    expect(await succeeds(Erase, dir, '--key-regex=partition')).toMatch(/stored bytes.*No record/s)
    await succeeds(Erase, dir, '--where=offset = 5')
    expect(await succeeds(Read, dir)).not.toContain('"offset":5,')
    expect(await succeeds(Erase, dir, '--where=offset = 5')).toMatch(/^No record/)
  })
})
