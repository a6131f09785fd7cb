import { parquetReadObjects } from 'hyparquet'
import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { gunzipSync, zstdDecompressSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { TYPE_SAMPLE_RECORDS } from '../../../src/operations/export/type-passes.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

async function partition(stdin: string | Uint8Array): Promise<string> {
  const dir = join(temporaryDir(), 'orders-0')
  await runCommand(Append, [dir, '-K', ':'], { stdin })
  return dir
}

test.each([
  ['csv', 'gz', gunzipSync],
  ['ndjson', 'gz', gunzipSync],
  ['csv', 'zst', zstdDecompressSync],
  ['ndjson', 'zst', zstdDecompressSync],
])('.%s.%s goes out and comes back', async (format, suffix, unpack) => {
  const dir = await partition('a:1\nb:2\n')
  const file = join(temporaryDir(), `out.${format}.${suffix}`)
  expect(await runCommand(Export, [dir, '--output', file])).toMatchObject({ exitStatus: 0 })
  const plain = await runCommand(Export, [dir, '--format', format])
  expect(unpack(readFileSync(file)).toString()).toBe(plain.stdout)
  const copy = join(temporaryDir(), 'copy-0')
  expect(await runCommand(Import, [copy, file])).toMatchObject({ stderr: '', exitStatus: 0 })
  const { stdout } = await runCommand(Read, [copy, '--template', '%k=%s '])
  expect(stdout).toBe('a=1 b=2 ')
})

test('a .zst file begins again if a late record changes its columns', async () => {
  const dir = await partition(`${'a:{"x":1}\n'.repeat(3 * TYPE_SAMPLE_RECORDS)}a:{"y":2}\n`)
  const file = join(temporaryDir(), 'out.csv.zst')
  await runCommand(Export, [dir, '--value-as=decoded', '-o', file])
  const plain = await runCommand(Export, [dir, '--value-as=decoded', '--format=csv'])
  expect(zstdDecompressSync(readFileSync(file)).toString()).toBe(plain.stdout)
})

test('a .zst file is not resumed, is imported once beside its original, and not if it is cut', async () => {
  const dir = await partition('a:1\n')
  const file = join(temporaryDir(), 'out.ndjson')
  for (const name of [file, `${file}.zst`]) await runCommand(Export, [dir, '-o', name])
  const resumed = await runCommand(Export, [dir, '-o', `${file}.zst`, '--resume'])
  expect(resumed.stderr).toContain('--resume does not work with .zst')
  const copy = join(temporaryDir(), 'copy-0')
  expect((await runCommand(Import, [copy, dirname(file)])).stdout).toMatch(/^1 record /)
  truncateSync(`${file}.zst`, readFileSync(`${file}.zst`).length - 1)
  const cut = await runCommand(Import, [copy, `${file}.zst`])
  expect(cut.stderr).toContain('is compressed with zstd and cannot be decompressed')
})

test('--value-as decoded writes nested JSON to NDJSON, which can be resumed', async () => {
  const dir = await partition('a:{"x": 1}\n')
  const file = join(temporaryDir(), 'out.ndjson')
  const resume = () => runCommand(Export, [dir, '--value-as=decoded', '-o', file, '--resume'])
  expect((await resume()).stderr).toContain('--value-column value')
  await runCommand(Append, [dir, '--value={"x":2}'])
  expect((await resume()).exitStatus).toBe(0)
  expect(readFileSync(file, 'utf8').match(/"value":\{.*?\}/g)).toEqual([
    '"value":{"x":1}',
    '"value":{"x":2}',
  ])
})

test('a missing directory of the output is created, but not in a log directory', async () => {
  const dir = await partition('a:1\n')
  const exportTo = async (file: string) => (await runCommand(Export, [dir, '-o', file])).exitStatus
  const top = temporaryDir()
  expect(await exportTo(join(top, '2026/01/out.csv'))).toBe(0)
  writeFileSync(join(top, 'meta.properties'), '')
  expect(await exportTo(join(top, '2027/01/out.csv'))).toBe(2)
  expect(existsSync(join(top, '2027'))).toBe(false)
})

/** @param notes how many lines stderr has */
async function rows(argv: readonly string[], notes = 0): Promise<Record<string, unknown>[]> {
  const file = join(temporaryDir(), 'out.parquet')
  const run = await runCommand(Export, [...argv, '--output', file])
  expect(run.exitStatus).toBe(0)
  expect(run.stderr.split('\n')).toHaveLength(notes + 1)
  const bytes = readFileSync(file)
  const buffer = bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + bytes.length)
  return parquetReadObjects({ file: buffer, utf8: false })
}

test('Parquet has texts with --value-as utf8 and json', async () => {
  const dir = await partition('a:{"x": 1}\n')
  expect((await rows([dir]))[0]?.['key']).toBeInstanceOf(Uint8Array)
  expect(await rows([dir, '--value-as', 'utf8'])).toMatchObject([{ key: 'a', value: '{"x": 1}' }])
  expect(await rows([dir, '--value-as', 'json'])).toMatchObject([{ key: 'a', value: '{"x":1}' }])
  const text = ['--value-as', 'utf8', '--value-decoder', 'json']
  expect(await rows([dir, ...text])).toMatchObject([{ value: '{"x":1}' }])
  const binary = await partition(Buffer.from([0x61, 0x3a, 0xff, 0x0a]))
  const file = join(temporaryDir(), 'x.parquet')
  const refused = await runCommand(Export, [binary, '--value-as', 'utf8', '--output', file])
  expect(refused.exitStatus).toBe(1)
  expect(refused.stderr).toContain('the value at offset 0 is not UTF-8')
})

test.each([
  ['decoded', 1],
  ['decoded', TYPE_SAMPLE_RECORDS + 1],
  ['json', 1],
  ['utf8', 1],
])('--value-as %s takes a binary key after %d others', async (kind, count) => {
  const dir = await partition(Buffer.from(`${'a:{"x":1}\n'.repeat(count)}\xff:{"x":2}\n`, 'latin1'))
  const keys = (await rows([dir, '--value-as', kind], 1)).map((row) => row['key'])
  expect(keys.slice(count - 1)).toEqual([Uint8Array.of(0x61), Uint8Array.of(0xff)])
  const words = [dir, '--value-as', kind, '--output', join(temporaryDir(), 'x.parquet')]
  expect((await runCommand(Export, [...words, '--key-as=utf8'])).exitStatus).toBe(1)
})

test.each([
  [
    'csv',
    '--value-as=json',
    '--value-as json is for Parquet, json and ndjson',
    '--value-as decoded gives each field',
  ],
  [
    'json',
    '--value-as=bytes',
    '--value-as bytes is for Parquet',
    '--value-decoder writes decoded values to any format',
  ],
  [
    'ndjson',
    '--key-as=utf8',
    '--key-as utf8 is for Parquet',
    '--key-decoder writes decoded keys to any format',
  ],
  [
    'tsv',
    '--compression=zstd',
    '--compression is for Parquet',
    'a name that ends with .gz or .zst compresses the file',
  ],
])('%s refuses %s', async (format, flag, message, hint) => {
  const dir = await partition('a:{"x": 1}\n')
  const run = await runCommand(Export, [dir, '--format', format, flag])
  expect([run.exitStatus, run.stdout]).toEqual([2, ''])
  expect(run.stderr).toContain(`${message}, and this is ${format}`)
  expect(run.stderr).toContain(hint)
})

test('--value-decoder writes decoded values to csv', async () => {
  const dir = await partition('a:{"x": 1}\n')
  const { stdout } = await runCommand(Export, [dir, '--format', 'csv', '--value-decoder', 'json'])
  expect(stdout).toContain(',a,"{""x"":1}",')
})

describe('typed columns', () => {
  const value = async (values: readonly string[], ...argv: string[]): Promise<unknown[]> => {
    const dir = await partition(values.map((text) => `k:${text}\n`).join(''))
    const found = await rows([dir, '--value-as', 'decoded', ...argv])
    return found.map((row) => row['value'])
  }

  test('of JSON have the one type that all values fit', async () => {
    const found = await value([
      '{"id":9007199254740993,"price":1,"who":"Ada","tags":["x"],"at":{"city":"U"}}',
      '{"id":1,"price":1.5,"who":null,"tags":[],"at":{"floor":3}}',
    ])
    expect(found).toEqual([
      {
        id: 9007199254740993n,
        price: 1,
        who: 'Ada',
        tags: ['x'],
        at: { city: 'U', floor: null },
      },
      { id: 1n, price: 1.5, who: null, tags: [], at: { city: null, floor: 3n } },
    ])
  })

  test('hold JSON where values have no type in common', async () => {
    const mixed = ['{"a":1,"b":{}}', '{"a":"x","b":{}}', '{"a":[true]}', '{"a":9007199254740993}']
    expect(await value(mixed)).toEqual([
      { a: '1', b: '{}' },
      { a: '"x"', b: '{}' },
      { a: '[true]', b: null },
      { a: '9007199254740993', b: null },
    ])
    expect(await value(['{"a":9007199254740993}', '{"a":0.5}'])).toEqual([
      { a: '9007199254740993' },
      { a: '0.5' },
    ])
  })

  test('note a field that stays JSON because of its width', async () => {
    const cart = Object.fromEntries(Array.from({ length: 301 }, (_, i) => [`n${i}`, 1]))
    const json = JSON.stringify({ id: 1, cart })
    const dir = await partition(`a:${json}\nb:{"cart":{"n0":{}}}\n`)
    const file = join(temporaryDir(), 'out.parquet')
    const run = await runCommand(Export, [dir, '--output', file, '--value-as', 'decoded'])
    expect(run.exitStatus).toBe(0)
    expect(run.stderr).toMatch(/the column "value\.cart.* stays? JSON/)
  })

  test('note a list with very many columns', async () => {
    const items = Array.from({ length: 1001 }, (_, i) => ({ [`a${i % 9}`]: { [`b${i}`]: 1 } }))
    const dir = await partition(`a:${JSON.stringify({ items })}\n`)
    const file = join(temporaryDir(), 'out.parquet')
    const run = await runCommand(Export, [dir, '--output', file, '--value-as', 'decoded'])
    expect(run.stderr).toContain('the list "value.items" has 1001 columns')
  })

  test('leave what cannot be decoded in a column of its own', async () => {
    const dir = await partition('a:{"x":1}\nb:oops\n')
    const file = join(temporaryDir(), 'out.parquet')
    const run = await runCommand(Export, [dir, '--output', file, '--value-as', 'decoded'])
    expect(run.stderr.match(/cannot be decoded/g)).toHaveLength(1)
    const found = await rows([dir, '--value-as', 'decoded'], 1)
    expect(found).toMatchObject([
      { key: 'a', value: { x: 1n }, undecodedValue: null },
      { key: 'b', value: null, undecodedValue: new Uint8Array(Buffer.from('oops')) },
    ])
    const json = await runCommand(Export, [dir, '--output', file, '--force', '--value-as', 'json'])
    expect(json).toMatchObject({ exitStatus: 1 })
    expect(json.stderr).toContain('the value at offset 1 cannot be decoded')
  })
})

test.each([
  ['2026-01-31T12:00:00.5+01:00', '1769857200500'],
  ['2026-01-31 12:00', '1769860800000'],
  ['2026-01-31', '1769817600000'],
])('import takes the time %s', async (time, ms) => {
  const csv = join(temporaryDir(), 'a-0')
  await runCommand(Import, [csv, '--format', 'csv'], { stdin: `timestamp,value\n${time},x\n` })
  expect((await runCommand(Read, [csv, '--template', '%T'])).stdout).toBe(ms)
  const lines = join(temporaryDir(), 'a-0')
  await runCommand(Import, [lines], { stdin: `{"timestamp":"${time}","value":"x"}\n` })
  expect((await runCommand(Read, [lines, '--template', '%T'])).stdout).toBe(ms)
})

test('a day that does not exist is refused', async () => {
  const argv = [join(temporaryDir(), 'a-0'), '--format', 'csv']
  const run = await runCommand(Import, argv, { stdin: 'timestamp,value\n2026-02-30,x\n' })
  expect(run.exitStatus).not.toBe(0)
  expect(run.stderr).toContain('timestamp')
})

const leftOut = (column: string): string =>
  `Note: the column "${column}" is left out; --whole-row keeps all columns, as a JSON value\n`

describe('the partition of a record', () => {
  async function logDir(): Promise<string> {
    const dir = temporaryDir()
    for (const name of ['a-b-0', 'a-b-11']) {
      await runCommand(Append, [join(dir, name)], { stdin: `of ${name}` })
    }
    return dir
  }

  test('is a topic and a number', async () => {
    const dir = await logDir()
    const both = [
      { topic: 'a-b', partition: 0 },
      { topic: 'a-b', partition: 11 },
    ]
    // The note is on the gap between the two numbers.
    expect(await rows([dir], 1)).toMatchObject(both)
    const csv = await runCommand(Export, [dir, '--format', 'csv'])
    expect(csv.stdout).toMatch(/^topic,partition,offset,.*\na-b,0,0,.*\na-b,11,0,/)
    const ndjson = await runCommand(Export, [dir])
    const lines = ndjson.stdout.trimEnd().split('\n')
    expect(lines.map((line) => JSON.parse(line) as unknown)).toMatchObject(both)
  })

  test.each([1, 2])('is named if a directory of %i is, by read and export alike', async (count) => {
    const dir = await logDir()
    if (count === 1) rmSync(join(dir, 'a-b-11'), { recursive: true })
    const lines = (text: string): unknown[] =>
      text
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line) as unknown)
    const read = await runCommand(Read, [dir, '--format', 'ndjson'])
    const exported = await runCommand(Export, [dir])
    expect(exported.stdout).toBe(read.stdout)
    expect(lines(read.stdout)).toMatchObject(
      [0, 11].slice(0, count).map((partition) => ({ topic: 'a-b', partition })),
    )
    const batches = await runCommand(Read, [dir, '--format', 'batches'])
    expect(lines(batches.stdout)[0]).toMatchObject({ topic: 'a-b', partition: 0, baseOffset: 0 })
    for (const argv of [[join(dir, 'a-b-0')], [dir, '--topic', 'a-b', '--partition', '0']]) {
      const one = await runCommand(Read, [...argv, '--format', 'ndjson'])
      expect(one.stdout).toMatch(/^\{"offset":0,/)
      expect((await runCommand(Export, argv)).stdout).toBe(one.stdout)
    }
    const copy = join(temporaryDir(), 'copy-0')
    const run = await runCommand(Append, [copy, '--input', 'ndjson'], { stdin: read.stdout })
    expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
    const values = await runCommand(Read, [copy, '--template', '%s\\n'])
    expect(values.stdout).toBe(['of a-b-0\n', 'of a-b-11\n'].slice(0, count).join(''))
  })

  test('does not matter to an import if it is only one', async () => {
    const dir = await logDir()
    rmSync(join(dir, 'a-b-11'), { recursive: true })
    for (const format of ['csv', 'parquet', 'ndjson.gz']) {
      const file = join(temporaryDir(), `out.${format}`)
      await runCommand(Export, [dir, '--output', file])
      const copy = join(temporaryDir(), 'copy-0')
      const run = await runCommand(Import, [copy, file])
      expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
      expect((await runCommand(Read, [copy, '--template', '%s'])).stdout).toBe('of a-b-0')
    }
  })

  test.each([
    ['csv', 'partition,value\na-b-0,x\na-b-11,y\n'],
    ['ndjson', '{"partition":"a-b-0","value":"x"}\n{"partition":"a-b-11","value":"y"}\n'],
  ])('may be a directory name in %s', async (format, stdin) => {
    const dir = temporaryDir()
    const run = await runCommand(Import, [dir, '--format', format], { stdin })
    expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
    expect((await runCommand(Read, [dir, '--template', '%t %p %s\\n'])).stdout).toBe(
      'a-b 0 x\na-b 11 y\n',
    )
  })

  test('is left alone in a table that has only a topic', async () => {
    const dir = join(temporaryDir(), 'news-0')
    const run = await runCommand(Import, [dir], {
      stdin: '{"topic":"sport","key":"k","value":"x"}\n',
    })
    expect(run).toMatchObject({ stderr: leftOut('topic'), exitStatus: 0 })
  })
})

describe('any table', () => {
  const LONG = '9007199254740993'

  async function imported(stdin: string, argv: readonly string[]): Promise<string> {
    const stderr = argv.includes('--value-column') && !argv.includes('id') ? leftOut('id') : ''
    const dir = join(temporaryDir(), 'people-0')
    const run = await runCommand(Import, [dir, '--now', '5', ...argv], { stdin })
    expect(run).toMatchObject({ stderr, exitStatus: 0 })
    return (await runCommand(Read, [dir, '--template', '%T %k=%s|'])).stdout
  }

  test.each([
    [['--key-column', 'id'], '5 7={"id":"7","name":"Ada","timestamp":"1815"}|'],
    [['--value-column', 'name'], '1815 =Ada|'],
    [['--key-column', 'id', '--value-column', 'name'], '1815 7=Ada|'],
    [[], '5 ={"id":"7","name":"Ada","timestamp":"1815"}|'],
  ])('of text with %j', async (argv, shown) => {
    const table = 'id,name,timestamp\n7,Ada,1815\n'
    expect(await imported(table, ['--format', 'csv', ...argv])).toBe(shown)
    const tabs = table.replaceAll(',', '\t')
    expect(await imported(tabs, ['--format', 'tsv', ...argv])).toBe(shown)
  })

  test.each([
    [['--key-column', 'id'], `5 ${LONG}={"id":${LONG},"a":{"b":1.50}}|`],
    [['--key-column', 'id', '--value-column', 'a'], `5 ${LONG}={"b":1.50}|`],
    [['--value-encoding', 'hex'], `5 ={"id":${LONG},"a":{"b":1.50}}|`],
  ])('of JSON with %j keeps all digits', async (argv, shown) => {
    const object = `{"id": ${LONG},\n "a": {"b": 1.50}}`
    expect(await imported(`[${object}]`, ['--format', 'json', ...argv])).toBe(shown)
    expect(await imported(object.replace('\n', ''), argv)).toBe(shown)
  })

  test('of Parquet, with an export as an example', async () => {
    const file = join(temporaryDir(), 'out.parquet')
    await runCommand(Export, [await partition('a:1\n'), '--output', file])
    const dir = join(temporaryDir(), 'copy-0')
    const argv = [dir, file, '--key-column', 'offset', '--value-column', 'key']
    expect(await runCommand(Import, argv)).toMatchObject({
      stderr: leftOut('value'),
      exitStatus: 0,
    })
    expect((await runCommand(Read, [dir, '--template', '%k=%s'])).stdout).toBe('0=a')
  })

  test.each(['csv', 'json', 'ndjson'])('of %s without the column is refused', async (format) => {
    const dir = join(temporaryDir(), 'people-0')
    const stdin = format === 'csv' ? 'id,name\n7,Ada\n' : '{"id":7,"name":"Ada"}'
    const argv = [dir, '--format', format, '--key-column', 'nr', '--json']
    const run = await runCommand(Import, argv, { stdin })
    expect(run.exitStatus).not.toBe(0)
    expect(JSON.parse(run.stdout)).toMatchObject({
      error: {
        message: 'line 1: there is no column "nr"',
        hint: expect.stringContaining('the columns are "id", "name"') as string,
      },
    })
  })
})

describe('a number that a double cannot hold', () => {
  async function importedAgain(values: readonly string[], ...flags: string[]): Promise<string[]> {
    const dir = await partition(values.map((value) => `k:${value}\n`).join(''))
    const [file, copy] = [join(temporaryDir(), 'x.parquet'), join(temporaryDir(), 'copy-0')]
    await runCommand(Export, [dir, '--value-as=decoded', ...flags, '--output', file])
    await runCommand(Import, [copy, file, '--value-column=value'])
    return (await runCommand(Read, [copy, '--template', '%s '])).stdout.trim().split(' ')
  }

  const LONG = ['1.123456789012345678', '-123456789.123456789', '1e400', '1e-400']

  test.each(LONG)('%s stays whole, also after the first records', async (number) => {
    const values = [...Array<string>(TYPE_SAMPLE_RECORDS + 2).fill('{"n":0.5}'), `{"n":${number}}`]
    expect((await importedAgain(values)).slice(-2)).toEqual(values.slice(-2))
  })

  test('stays whole in lists, in JSON columns and without a schema of Connect', async () => {
    const values = ['{"a":[0.5],"b":"x"}', ...LONG.map((n) => `{"a":[${n}],"b":{"n":${n}}}`)]
    expect(await importedAgain(values)).toEqual(values)
    const enveloped = values.map((value) => `{"schema":null,"payload":${value}}`)
    expect(await importedAgain(enveloped, '--value-decoder=connect')).toEqual(values)
  })

  test('is none with 17 digits, or with zeros around them', async () => {
    const numbers = [
      '0.10000000000000001',
      '0.00012345678901234567',
      '1.500000000000000000',
      '1e300',
    ]
    const dir = await partition(numbers.map((n) => `k:{"n":${n}}\n`).join(''))
    const values = (await rows([dir, '--value-as=decoded'])).map(({ value }) => value)
    expect(values).toEqual(numbers.map((n) => ({ n: Number(n) })))
  })
})
