import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeAll, expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Export from '../../src/commands/export.ts'
import { runCommand } from '../support/run-command.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

type Bytes = string | null
type Row = readonly [
  partition: number,
  offset: number,
  timestamp: number,
  key: Bytes,
  value: Bytes,
  headers: readonly (readonly [Bytes, Bytes])[],
]

const dir = fileURLToPath(new URL('.', import.meta.url))
const TIME = 1767225600123

/** Texts that programs take for something else. */
const VALUES: readonly Bytes[] = [
  '{"id":1,"at":{"city":"Ü, \\"x\\""},"tags":["a",null]}',
  '',
  null,
  'NA',
  'null',
  '007',
  '9007199254740993',
  'line\r\nline\n"quoted",x\ttab ',
  "' or 1=1",
  '2026-01-01',
  'true',
]

const FILES = ['csv', 'tsv', 'csv.gz', 'json', 'ndjson', 'ndjson.gz', 'parquet'] as const

const hex = (text: Bytes): Bytes => (text === null ? null : Buffer.from(text).toString('hex'))

let rows: Row[]
let found: Readonly<Record<string, Readonly<Record<string, readonly Row[]>>>>

beforeAll(async () => {
  const requirements = join(dir, 'tables/requirements.txt')
  const setup = [join(dir, 'clients/setup-python.sh'), '', requirements]
  const python = execFileSync('bash', setup, { encoding: 'utf8' }).trim()
  const logDir = temporaryDir()
  const headers = [
    ['trace-id', '0ff'],
    ['trace-id', ''],
    ['nil', null],
  ] as const
  rows = []
  for (const partition of [0, 1]) {
    const lines = VALUES.map((value, offset) => {
      const key = VALUES[VALUES.length - 1 - offset] ?? null
      const timestamp = offset === 0 ? -1 : TIME + offset
      const own = offset === 1 ? headers : []
      const pairs = own.map(([name, each]) => [hex(name), hex(each)] as const)
      rows.push([partition, offset, timestamp, hex(key), hex(value), pairs])
      return JSON.stringify({ key, value, timestamp, headers: own })
    })
    const argv = [join(logDir, `orders-${partition}`), '--input', 'ndjson']
    await runCommand(Append, argv, { stdin: lines.join('\n') })
  }
  const paths = FILES.map((name) => join(logDir, `out.${name}`))
  for (const path of paths) {
    const run = await runCommand(Export, [logDir, '--output', path])
    expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
  }
  const script = join(dir, 'tables/read_tables.py')
  const byPath = JSON.parse(
    execFileSync(python, [script, ...paths], { encoding: 'utf8' }),
  ) as object
  found = Object.fromEntries(Object.values(byPath).map((each, i) => [FILES[i] ?? '', each]))
}, 600_000)

test.each(FILES)('pyarrow, pandas and DuckDB read in .%s what went in', (name) => {
  const { pyarrow, pandas, duckdb } = found[name] ?? {}
  expect(duckdb).toEqual(rows)
  // It reads no list of JSON.
  if (name !== 'json') expect(pyarrow).toEqual(rows)
  // In CSV it does not distinguish null and an empty text.
  const isText = name.includes('sv')
  const merged = rows.map(([partition, offset, time, key, value, headers]) => [
    ...[partition, offset, time, key ?? '', value ?? ''],
    headers,
  ])
  expect(pandas).toEqual(isText ? merged : rows)
})
