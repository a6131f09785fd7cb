import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parquetMetadata } from 'hyparquet'
import { ByteWriter, parquetWriteBuffer, ParquetWriter } from 'hyparquet-writer'
import { compressSync } from 'lz4-napi'
import { describe, expect, test } from 'vitest'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

/** Writes the files, and imports the `named` ones or their directory. */
async function imported(
  files: Readonly<Record<string, string | Uint8Array>>,
  { named = ['.'], flags = [] }: { readonly named?: string[]; readonly flags?: string[] } = {},
): Promise<{ readonly values: string[]; readonly stderr: string }> {
  const table = temporaryDir()
  for (const [name, contents] of Object.entries(files)) {
    mkdirSync(dirname(join(table, name)), { recursive: true })
    writeFileSync(join(table, name), contents)
  }
  const dir = join(temporaryDir(), 'new-0')
  const { stderr } = await runCommand(Import, [
    dir,
    ...named.map((name) => join(table, name)),
    ...flags,
  ])
  const { stdout } = await runCommand(Read, [dir, '--template', '%s\\n'])
  return { values: stdout.split('\n').slice(0, -1), stderr }
}

const columnData = [{ name: 'id', data: [1] }]
const ONE_ROW = { values: ['{"id":1}'], stderr: '' }

test.each([
  ['"id"', '101, "stop": 104, "step": 1', ['101', '102', '103']],
  [
    '"id"',
    '9007199254740999, "stop": 9007199254740994, "step": -2',
    ['9007199254740999', '9007199254740997', '9007199254740995'],
  ],
  ['null', '0, "stop": 3, "step": 1', undefined],
  ['"n"', '1, "stop": 4, "step": 1', undefined],
  ['"id"', '101, "stop": 110, "step": 1', undefined],
])('the index %s of pandas from %s has the ids %j', async (name, range, ids) => {
  const value = `{"index_columns": [{"kind": "range", "name": ${name}, "start": ${range}}], "attributes": {"a": NaN}}`
  const file = parquetWriteBuffer({
    columnData: [{ name: 'n', data: [1, 2, 3] }],
    kvMetadata: [{ key: 'pandas', value }],
    rowGroupSize: 2,
  })
  expect(await imported({ 'a.parquet': new Uint8Array(file) })).toEqual({
    values: [0, 1, 2].map((row) => `{"n":${row + 1}${ids ? `,"id":${ids[row]}` : ''}}`),
    stderr: '',
  })
})

describe('a directory', () => {
  test('needs a named field in only one of its files', async () => {
    const files = { 'a.json': '{"n":1}', 'b.json': '{"n":2,"user":"ada"}', 'c.json': '{"n":3}' }
    expect((await imported(files, { flags: ['--key-column', 'user'] })).values).toHaveLength(3)
    expect(await imported(files, { flags: ['--key-column', 'usr'] })).toEqual({
      values: [],
      stderr: expect.stringContaining('a.json, line 1: there is no column "usr"') as string,
    })
  })

  test.each([
    ['parquet', new Uint8Array(parquetWriteBuffer({ columnData })), '1'],
    ['json', '{"id":1}', '1'],
    ['csv', 'id\n1\n', '"1"'],
  ])('of %s has the columns of its paths', async (format, part, id) => {
    const files = {
      [`day=10/zip=__HIVE_DEFAULT_PARTITION__/part-0.${format}`]: part,
      [`day=9/zip=7/part-0.${format}`]: part,
      [`day=9/zip=a%2Fb/part-0.${format}`]: part,
      [`_temporary/part-0.${format}`]: part,
      'day=9/.part-0.crc': 'x',
      _SUCCESS: '',
    }
    expect(await imported(files)).toEqual({
      values: ['"day":9,"zip":"7"', '"day":9,"zip":"a/b"', '"day":10,"zip":null'].map(
        (rest) => `{"id":${id},${rest}}`,
      ),
      stderr: '',
    })
    expect((await imported(files, { flags: ['--value-column', 'day'] })).values).toEqual([
      '9',
      '9',
      '10',
    ])
  })

  test.each([
    [{ 'a.json': '{"id":1}', '_delta_log/0.json': '{}' }, 'Delta Lake'],
    [
      { 'a.json': '{"key":"a","value":"1"}', 'b.json': '{"key":"b","id":1}' },
      'a.json holds records, but',
    ],
    [{ 'a.json': '{"id":1}', 'b.json': 'id' }, 'b.json, line 1: this is not JSON'],
    [
      { 'a.csv': 'partition,value\nt-0,x', 'b.csv': 'partition,value\nt-1,y' },
      'several partitions',
    ],
    [{ 'README.md': 'x' }, 'a directory without files of'],
  ])('is refused before anything is appended: %j', async (files, cause) => {
    expect(await imported(files)).toEqual({
      values: [],
      stderr: expect.stringContaining(cause) as string,
    })
  })
})

test.each([{}, { _SUCCESS: '' }])('a directory without files has no records: %j', async (files) => {
  expect(await imported(files)).toEqual({ values: [], stderr: '' })
})

describe('a file beside day-1.csv', () => {
  const beside = (name: string, ...flags: string[]) =>
    imported({ 'day-1.csv': 'value\n1\n', [name]: 'x' }, { flags })

  test.each([
    'day-2.csv.bz2',
    'old/orders.JSON.xz',
    'day-2.zip',
    'day-2.txt',
    'orders.xlsx',
    'day-1.csv.1',
    'day-1.csv-20260101.gz',
  ])('is refused if it is named %s', async (name) => {
    const { values, stderr } = await beside(name)
    expect([values, stderr]).toEqual([[], expect.stringMatching(/^Error: .* also has data/)])
  })

  test.each([
    ['README.md'],
    ['notes.txt'],
    ['day-1.csv.bz2'],
    ['day-1.xlsx'],
    ['day-1.csv.md5'],
    ['download.zip'],
    ['schema.json', '--format=csv'],
  ])('gets a note if it is named %s', async (name, ...flags) => {
    const { values, stderr } = await beside(name, ...flags)
    expect([values, stderr]).toEqual([['1'], expect.stringContaining('are left out')])
  })

  test('is no data if Excel keeps it for an open workbook', async () => {
    expect((await beside('~$day-1.xlsx')).values).toEqual(['1'])
  })
})

test('several files are read in the order given, without the columns of their paths', async () => {
  const files = { 'day=2/a.csv': 'value\n2\n', 'day=1/a.json': '{"value":"1"}' }
  const { values, stderr } = await imported(files, { named: Object.keys(files) })
  expect(values).toEqual(['2', '1'])
  expect(stderr.match(/the column "day" in the path is not added/g)).toHaveLength(1)
})

describe('Parquet', () => {
  const checked = (): Buffer => readFileSync(join(FIXTURES, 'parquet', 'pyarrow-checksums.parquet'))

  test('may repeat a name, and has times of day as numbers or text', async () => {
    const files = { 'a.parquet': checked() }
    expect((await imported(files)).values).toEqual([
      '{"at":47100250,"at_2":47100250000000,"text":"pay 100"}',
    ])
    expect((await imported(files, { flags: ['--time-of-day', 'text'] })).values).toEqual([
      '{"at":"13:05:00.250","at_2":"13:05:00.250000000","text":"pay 100"}',
    ])
  })

  test('is refused if a page has a wrong checksum', async () => {
    const bytes = checked()
    bytes.write('pay 900', bytes.indexOf('pay 100'))
    expect(await imported({ 'a.parquet': bytes })).toEqual({
      values: [],
      stderr: expect.stringContaining('of the column text is damaged: its checksum') as string,
    })
  })

  test('is refused if its schema has a negative number of fields', async () => {
    const writer = new ByteWriter()
    const file = new ParquetWriter({ writer, schema: [{ name: 'root', num_children: 0 }] })
    file.schema.push({ name: 'group', num_children: -1 })
    await file.finish()
    expect((await imported({ 'a.parquet': writer.getBytes() })).stderr).toContain(
      'its schema is damaged',
    )
  })

  test('may count no rows in its footer', async () => {
    const writer = new ByteWriter()
    const file = new ParquetWriter({
      writer,
      schema: parquetMetadata(parquetWriteBuffer({ columnData })).schema,
    })
    await file.write({ columnData })
    file.num_rows = 0n
    await file.finish()
    expect(await imported({ 'a.parquet': writer.getBytes() })).toEqual(ONE_ROW)
  })

  const block = (page: Uint8Array): Buffer => compressSync(Buffer.from(page)).subarray(4)
  const sizeOf = ({ length }: Uint8Array): Buffer => Buffer.of(0, 0, 0, length)
  const frame = (page: Uint8Array): Buffer => {
    const blocks = [block(page.subarray(0, 2)), block(page.subarray(2))]
    return Buffer.concat([sizeOf(page), ...blocks.flatMap((each) => [sizeOf(each), each])])
  }

  test.each([block, frame])('may have the older LZ4 as a $name', async (LZ4) => {
    const file = parquetWriteBuffer({ columnData, codec: 'LZ4', compressors: { LZ4 } })
    expect(await imported({ 'a.parquet': new Uint8Array(file) })).toEqual(ONE_ROW)
  })
})
