import { parse } from 'csv-parse/sync'
import * as fc from 'fast-check'
import { parquetReadObjects } from 'hyparquet'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import {
  COLUMN_KINDS,
  type ColumnKind,
  PARQUET_CODECS,
} from '../../../src/formats/export/parquet.ts'
import { exportRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { runs } from '../../support/part.ts'

/** All bytes are in hex, apart from the keys of headers. */
interface Line {
  readonly timestamp: number
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly (readonly [string, string | null])[]
}

const hex = (data: string | Uint8Array): string => Buffer.from(data).toString('hex')
const text = fc.string({ unit: fc.constantFrom(...'a1 ß€,;|\t"\\\r\n\0=+\ufeff'), maxLength: 6 })
const bytes = fc.oneof(text, fc.uint8Array({ maxLength: 8 })).map(hex)

/** Each shape gives values that mostly share a type, so that they get typed columns. */
type Shape = fc.Arbitrary<unknown>
const scalars: Shape[] = [
  text,
  fc.constant('aGk='),
  fc.boolean(),
  fc.integer(),
  fc.integer().map((n) => n / 8),
]
const nested = (inner: fc.Arbitrary<Shape>): fc.Arbitrary<Shape> =>
  fc.oneof(
    inner,
    inner.map((item) => fc.array(fc.option(item), { maxLength: 3 })),
    inner.map((one) => fc.oneof(one, ...scalars)),
    inner.map((base64) => fc.record({ base64 }, { requiredKeys: [] })),
    fc
      .tuple(inner, inner)
      .map(([a, b]) => fc.record({ a: fc.option(a), 'b.c': b }, { requiredKeys: ['a'] })),
  )
const shape = nested(nested(fc.constantFrom(...scalars)))

function linesOf(key: ColumnKind = 'bytes', value: ColumnKind = 'bytes'): fc.Arbitrary<Line[]> {
  return shape.chain((values) => {
    const json = fc.option(values).map((each) => hex(JSON.stringify(each)))
    const notJson = bytes.map((each) => `78${each}`)
    const cells = { bytes, utf8: text.map(hex), json, decoded: fc.oneof(json, json, notJson) }
    const line = fc.record({
      timestamp: fc.oneof(fc.nat(1_000_000_000_000), fc.constant(-1)),
      key: fc.option(cells[key]),
      value: fc.option(cells[value]),
      headers: fc.array(fc.tuple(text, fc.option(bytes)), { maxLength: 2 }),
    })
    return fc.array(line, { minLength: 1, maxLength: 12 })
  })
}

async function exported(
  lines: readonly Line[],
  name: string,
  flags: readonly string[],
): Promise<{ readonly file: string; readonly notes: string }> {
  const base = temporaryDir()
  const [dir, file] = [join(base, 'from-0'), join(base, name)]
  // Only the rows of an export may have times that look like seconds.
  const stdin = lines
    .map((line) => JSON.stringify({ ...line, timestampType: 'CreateTime' }))
    .join('\n')
  await runCommand(Append, [dir, '--input', 'ndjson', '--encoding', 'hex'], { stdin })
  const { exitStatus, stderr } = await runCommand(Export, [dir, '--output', file, ...flags])
  expect(exitStatus, stderr).toBe(0)
  return { file, notes: stderr }
}

/** The import gets only the flags that the export has printed. */
async function expectRoundTrip(
  lines: readonly Line[],
  name: string,
  flags: readonly string[],
): Promise<void> {
  const { file, notes } = await exported(lines, name, flags)
  const printed = /"kafkats import DIR .*? (--[^"/]*)" reads/.exec(notes)?.[1]?.split(' ') ?? []
  const dir = join(temporaryDir(), 'to-0')
  const { exitStatus, stderr } = await runCommand(Import, [dir, file, ...printed])
  expect(exitStatus, stderr).toBe(0)
  const { stdout } = await runCommand(Read, [dir, '--format', 'ndjson', '--encoding', 'hex'])
  expect(
    stdout
      .trimEnd()
      .split('\n')
      .map((line): unknown => JSON.parse(line)),
  ).toMatchObject(lines)
}

const encoding = fc.constantFrom('utf8', 'base64', 'hex')

test.each(['csv', 'tsv', 'json', 'ndjson'])('records come back from %s', async (format) => {
  const name = fc.constantFrom(`out.${format}`, `out.${format}.gz`, 'out.dat', 'out.csv')
  await fc.assert(
    fc.property(linesOf(), name, encoding, encoding, (lines, file, key, value) =>
      expectRoundTrip(lines, file, [
        '--format',
        format,
        '--key-encoding',
        key,
        '--value-encoding',
        value,
      ]),
    ),
    { numRuns: runs(6) },
  )
})

test.each(['csv', 'ndjson'])(
  'decoded objects and other bytes come back from %s',
  async (format) => {
    const cells = [hex('{"a":[1.50]}'), hex('plain'), 'ff00', null]
    const lines = cells.map((cell): Line => ({
      timestamp: 5,
      key: cell,
      value: cell,
      headers: [['h', 'ff']],
    }))
    for (const each of ['utf8', 'base64', 'hex'])
      await expectRoundTrip(lines, `out.${format}`, [
        '--key-decoder',
        'json',
        '--value-decoder',
        'json',
        '--encoding',
        each,
      ])
  },
)

test.each([
  [['{"id":1,"meta":{}}', '{"id":"x","meta":{}}']],
  [['{"a":1,"b":null}', '{"b":2}', 'null', 'plain text']],
  [['"text"']],
  [['{"base64":"aGk="}']],
])('%j comes back from typed columns', async (values) => {
  const lines = values.map((value) => ({ timestamp: 5, key: null, value: hex(value), headers: [] }))
  await expectRoundTrip(lines, 'out.parquet', ['--value-as', 'decoded'])
})

test.each(['csv', 'tsv'])('a %s file has no formula, and its records come back', async (format) => {
  const formula = fc.string({ unit: fc.constantFrom(...'=+-@\' 1a,;\t"\n\0'), maxLength: 5 })
  const cell = fc.option(
    fc.oneof(
      formula.map(hex),
      bytes,
      bytes.map((it) => `f8${it}`),
    ),
  )
  const line = fc.record({
    timestamp: fc.constant(Date.UTC(2026, 0)),
    key: cell,
    value: cell,
    headers: fc.array(fc.tuple(formula, cell), { maxLength: 2 }),
  })
  await fc.assert(
    fc.property(fc.array(line, { minLength: 50, maxLength: 80 }), async (lines) => {
      await expectRoundTrip(lines, `out.${format}`, [])
      const { file } = await exported(lines, `out.${format}`, [])
      const cells = parse(readFileSync(file), { delimiter: [',', ';', '\t'] }).flat()
      const signed = cells.filter((it) => /^[\0- ]*[=+@-][^]/.test(it))
      expect(signed.filter((it) => !/^[\0- ]*[+-]\d+$/.test(it))).toEqual([])
    }),
    { numRuns: runs(3) },
  )
})

test('exportRecords escapes formulas too, unless it is told not to', async () => {
  const logDir = temporaryDir()
  const [dir, output] = [join(logDir, 't-0'), join(logDir, 'out.csv')]
  await runCommand(Append, [dir, '--value', '=1+1'])
  await exportRecords(dir, { output })
  expect(readFileSync(output, 'utf8')).toContain(",'=1+1,")
  await exportRecords(dir, { output, force: true, escapeFormulas: false })
  expect(readFileSync(output, 'utf8')).toContain(',=1+1,')
})

test('an escaped cell loses its apostrophe also if a flag names its column', async () => {
  const line = { timestamp: Date.UTC(2026, 0), key: 'ff', value: hex('=1+1'), headers: [] }
  const { file } = await exported([line], 'out.csv', [])
  const dir = join(temporaryDir(), 'to-0')
  await runCommand(Import, [dir, file, '--key-column=value', '--value-column=key'])
  const { stdout } = await runCommand(Read, [dir, '--format=ndjson', '--encoding=hex'])
  expect(JSON.parse(stdout)).toMatchObject({ key: line.value, value: line.key })
})

test('a topic that begins with a minus comes back, as does base64 with an apostrophe', async () => {
  const logDir = temporaryDir()
  const [from, to, file] = [join(logDir, 'from'), join(logDir, 'to'), join(logDir, 'out.csv')]
  for (const topic of ['-a', 'b'])
    await runCommand(Append, [
      from,
      `--topic=${topic}`,
      '--partitions=1',
      '--value=f800',
      '--encoding=hex',
    ])
  await runCommand(Export, [from, '-o', file])
  const text = readFileSync(file, 'utf8')
  expect(text).toContain("\n'-a,")
  // Releases up to 0.6.0 wrote this with --escape-formulas.
  writeFileSync(file, text.replace('f800', "'+AA=").replace('hex', 'base64'))
  mkdirSync(to)
  await runCommand(Import, [to, file])
  const read = await runCommand(Read, [to, '--format=ndjson', '--encoding=hex'])
  expect(read.stdout).toMatch(/^\{"topic":"-a".*"f800".*\n\{"topic":"b".*"f800".*\n$/)
})

test.each(COLUMN_KINDS)('records come back from Parquet with --value-as %s', async (value) => {
  const input = fc
    .constantFrom(...COLUMN_KINDS)
    .chain((key) => fc.tuple(fc.constant(key), linesOf(key, value)))
  await fc.assert(
    fc.property(input, fc.constantFrom(...PARQUET_CODECS), encoding, ([key, lines], codec, each) =>
      expectRoundTrip(lines, 'out.parquet', [
        '--key-as',
        key,
        '--value-as',
        value,
        '--compression',
        codec,
        '--encoding',
        each,
      ]),
    ),
    { numRuns: runs(value === 'decoded' ? 15 : 4) },
  )
})

test('hyparquet finds the records in an export', async () => {
  type Pair = Readonly<Record<'key' | 'value', Uint8Array | null>>
  await fc.assert(
    fc.property(linesOf(), fc.constantFrom('none', 'snappy'), async (lines, codec) => {
      const { file } = await exported(lines, 'out.parquet', ['--compression', codec])
      const rows = await parquetReadObjects({
        file: new Uint8Array(readFileSync(file)).buffer,
        utf8: false,
      })
      const found = (rows as (Pair & { timestamp: Date; headers: Pair[] })[]).map((row) => ({
        timestamp: row.timestamp.getTime(),
        key: row.key && hex(row.key),
        value: row.value && hex(row.value),
        headers: row.headers.map(({ key, value }) => [
          Buffer.from(key ?? []).toString(),
          value && hex(value),
        ]),
      }))
      expect(found).toEqual(lines)
    }),
    { numRuns: runs(15) },
  )
})
