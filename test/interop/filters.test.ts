import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Read from '../../src/commands/read.ts'
import { readRecords } from '../../src/operations/index.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { COMPRESSION_TYPES } from '../../src/records/compression.ts'
import { Log } from '../../src/storage/log/log.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { runCommand } from '../support/run-command.ts'

/** `--where` and `--latest-per-key` beside DuckDB, which gets the generated records directly. */

const directory = fileURLToPath(new URL('.', import.meta.url))
const quoted = (text: string | null): string =>
  text === null ? 'NULL' : `'${text.replaceAll("'", "''")}'`

const TEXTS = [
  'paid',
  'Paid',
  'open',
  '',
  "O'Brien",
  'a "b", (c)',
  'x AND y',
  'Zürich',
  'ZÜRICH',
  '007',
]
const PATTERNS = ['^pa', 'id$|^o', '[[:digit:]]{3}', 'ü', '^[^[:space:]]+$', '3$']
const INTEGERS = ['0', '-1', '7', '10', '9007199254740992', '9007199254740993', '-9007199254740993']
const DECIMALS = [
  '9.5',
  '9.50',
  '-0.25',
  '10',
  '0.1',
  '12345678901234567.88',
  '12345678901234567.89',
]
const FIELDS = [
  { path: 'id', type: 'BIGINT', values: INTEGERS },
  { path: 'items[1].price', type: 'DECIMAL(30, 2)', values: DECIMALS },
  { path: 'ok', type: 'BOOLEAN', values: ['true', 'false'] },
  { path: 'status', type: 'VARCHAR', values: TEXTS.map(quoted) },
  { path: 'customer.name', type: 'VARCHAR', values: TEXTS.map(quoted) },
]

/** Each member is sometimes null, and sometimes missing. */
function objectOf(members: Record<string, fc.Arbitrary<string>>): fc.Arbitrary<string> {
  const written = Object.entries(members).map(([name, value]) =>
    fc.option(fc.option(value).map((json) => `"${name}": ${json}`)),
  )
  return fc.tuple(...written).map((all) => `{${all.filter((it) => it !== null).join()}}`)
}

const text = fc.constantFrom(...TEXTS.map((it) => JSON.stringify(it)), '"Z\\u00fcrich"')
const order = objectOf({
  id: fc.constantFrom(...INTEGERS),
  comment: fc.nat(300).map((length) => `"${'.'.repeat(length)}"`),
  items: fc
    .array(objectOf({ price: fc.constantFrom(...DECIMALS) }), { maxLength: 4 })
    .map((all) => `[${all.join()}]`),
  ok: fc.boolean().map(String),
  status: text,
  customer: objectOf({ name: text, id: fc.constant('7') }),
})
const record = fc.record({
  key: fc.option(fc.nat(40).map(String), { freq: 20 }),
  value: fc.option(
    fc.oneof(
      { arbitrary: order, weight: 15 },
      order.map((json) => json.slice(0, -1)),
    ),
  ),
  time: fc.integer({ min: 1000, max: 2000 }),
})
const batches = fc.array(
  fc.record({
    compressionType: fc.constantFrom(...COMPRESSION_TYPES),
    records: fc.array(record, { minLength: 1 }),
  }),
  { minLength: 10, maxLength: 30 },
)

interface Condition {
  readonly ours: string
  readonly sql: string
}

/** The one difference from SQL is that a comparison with a missing field or a null is false, and never unknown. */
function comparisons(
  { path, type, values }: (typeof FIELDS)[number],
  ignoreCase: boolean,
): fc.Arbitrary<Condition>[] {
  const cast = (sql: string): string =>
    ignoreCase && type === 'VARCHAR' ? `lower(${sql})` : `CAST(${sql} AS ${type})`
  const raw = `(doc ->> '$.${path}')`
  const value = fc.constantFrom(...values)
  const not = fc.constantFrom('', 'NOT ', 'not ')
  const operator = fc.constantFrom('=', '!=', ...(type === 'BOOLEAN' ? [] : ['<', '<=', '>', '>=']))
  return [
    fc.tuple(operator, value).map(([sign, it]) => ({
      ours: `${path} ${sign} ${it}`,
      sql: `coalesce(${cast(raw)} ${sign} ${cast(it)}, ${sign === '!='})`,
    })),
    not.map((word) => ({ ours: `${path} is ${word}null`, sql: `${raw} IS ${word}NULL` })),
    fc.tuple(not, fc.array(value, { minLength: 1, maxLength: 3 })).map(([word, all]) => ({
      ours: `${path} ${word}IN (${all.join(', ')})`,
      sql: `${word}coalesce(${cast(raw)} IN (${all.map(cast).join()}), false)`,
    })),
    fc.constantFrom(...PATTERNS.map(quoted)).map((pattern) => ({
      ours: `${path} ~ ${pattern}`,
      sql: `coalesce(regexp_matches(${raw}, ${pattern}, '${ignoreCase ? 'i' : 'c'}'), false)`,
    })),
  ]
}

function conditionOf(ignoreCase: boolean): fc.Arbitrary<Condition> {
  const forms = ['$0 AND $1', '$0 and $1', '$0 OR $1', '($0 or $1)', 'NOT $0', 'not ($0)']
  return fc.letrec<{ condition: Condition }>((tie) => ({
    condition: fc.oneof(
      { maxDepth: 3, depthSize: 'max' },
      fc.oneof(...FIELDS.flatMap((field) => comparisons(field, ignoreCase))),
      fc
        .tuple(fc.constantFrom(...forms), tie('condition'), tie('condition'))
        .map(([form, a, b]) => {
          const filled = (side: keyof Condition): string =>
            form.replace(/\$\d/g, (mark) => (mark === '$0' ? a : b)[side])
          return { ours: filled('ours'), sql: filled('sql') }
        }),
    ),
  })).condition
}

/** Writes twenty partitions, each of its own topic because they share keys, and returns the statement that creates a table of the same records. */
async function writeLogs(logDir: string): Promise<string> {
  const rows = (await fc.sample(batches, { numRuns: 20 })).flatMap((all, partition) => {
    const log = Log.open(join(logDir, `t${100 + partition}-${partition}`), { now: () => 2000n })
    for (const { compressionType, records } of all) {
      const builder = new BatchBuilder({ compressionType })
      const bytes = (it: string | null): Buffer | null => (it === null ? null : Buffer.from(it))
      for (const { key, value, time } of records)
        builder.append(BigInt(time), { key: bytes(key), value: bytes(value) })
      log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
    }
    log.close()
    return all
      .flatMap(({ records }) => records)
      .map(
        ({ key, value, time }, offset) =>
          `(${partition}, ${offset}, ${time}, ${quoted(key)}, ${quoted(value)})`,
      )
  })
  // DuckDB reads a JSON number with a fraction as a double, but keeps all digits of a string.
  const exact = String.raw`regexp_replace(v, '(-?\d+\.\d+)', '"\1"', 'g')`
  return `CREATE TABLE records AS SELECT *, if(json_valid(v), ${exact}, NULL) AS doc FROM (VALUES ${rows.join()}) AS given(p, o, t, k, v)`
}

function duckDb(statements: readonly (string | string[])[]): string[][] {
  const setup = [
    join(directory, 'clients/setup-python.sh'),
    '',
    join(directory, 'tables/requirements.txt'),
  ]
  const python = execFileSync('bash', setup, { encoding: 'utf8' }).trim()
  const options = {
    input: JSON.stringify(statements),
    encoding: 'utf8',
    maxBuffer: Infinity,
  } as const
  return JSON.parse(
    execFileSync(python, [join(directory, 'tables/query.py')], options),
  ) as string[][]
}

test('200 conditions select the same records of 20 logs, and of their latest records', async () => {
  const logDir = temporaryDir()
  const latest = (until: number): string =>
    `(FROM records WHERE k IS NOT NULL AND t < ${until} QUALIFY row_number() OVER (PARTITION BY p, k ORDER BY o DESC) = 1)`
  const tables = [
    { flags: ['--latest-per-key'], from: latest(9999) },
    { flags: ['--latest-per-key', '--until-timestamp=1500'], from: latest(1500) },
  ]
  const conditions = fc.oneof(
    ...[false, true].map((ignoreCase) =>
      conditionOf(ignoreCase).map((it) => ({ ...it, ignoreCase })),
    ),
  )
  const searches = [
    ...tables.map((table) => ({ ...table, where: 'v IS NOT NULL' })),
    ...(await fc.sample(conditions, { numRuns: 200 })).flatMap(({ ours, sql, ignoreCase }, index) =>
      [{ flags: [], from: 'records' }, ...(index < 20 ? tables : [])].map(({ flags, from }) => ({
        flags: [...flags, '--where', ours, ...(ignoreCase ? ['--ignore-case'] : [])],
        from,
        where: `doc IS NOT NULL AND (${sql})`,
      })),
    ),
  ]
  const [, ...expected] = duckDb([
    await writeLogs(logDir),
    ...searches.map(
      ({ from, where }) =>
        `SELECT concat(p, ':', o, ' ') FROM ${from} WHERE ${where} ORDER BY p, o`,
    ),
  ])
  expect(new Set(expected.map(({ length }) => length)).size).toBeGreaterThan(50)
  for (const [index, { flags }] of searches.entries()) {
    const { stdout, exitStatus } = await runCommand(Read, [logDir, '--template=%p:%o ', ...flags])
    expect([exitStatus, stdout], flags.join(' ')).toEqual([0, expected[index]?.join('')])
  }
})

/** Each kind of field, with the type that its writer had in mind. */
const COLUMNS: Record<string, readonly [type: string, ...values: unknown[]]> = {
  flag: ['BOOLEAN', true, true, false],
  flagText: ['BOOLEAN', 'true', 'true', 'false'],
  tiny: ['TINYINT', 1, 1, 0],
  amount: ['DOUBLE', 5, 19.99, 250],
  amountText: ['DOUBLE', '5', '19.99', '250.00'],
  base64: ['VARCHAR', 'Yag=', 'AQOT', '96Ty'],
  word: ['VARCHAR', 'paid', 'open', ''],
  version: ['VARCHAR', '1.2.3', '5.0.1', '10.0.0'],
  day: ['DATE', '2025-12-31', '2026-01-01', '2026-01-02'],
  clock: ['TIME', '08:00:00', '12:00:00', '13:30:00'],
  local: ['TIMESTAMP', '2026-01-01T00:00:00', '2026-01-01 12:00:00.000', '2026-01-01T12:00:00.5'],
  zoned: [
    'TIMESTAMPTZ',
    '2026-01-01T09:58:31Z',
    '2026-01-01T13:00:00+01:00',
    '2026-01-01 08:00:00-05',
  ],
  list: ['JSON', [5], ['paid'], []],
  object: ['JSON', { a: 5 }, { a: true }, {}],
  nothing: ['VARCHAR', null, null, null],
}
const VALUES = {
  boolean: ['true', 'false'],
  number: ['1', '19.99', '1767268800000'],
  text: ["'paid'", "'5'", "'true'"],
  date: ["'2026-01-01'"],
  time: ["'12:00:00'"],
  local: ["'2026-01-01 12:00:00'", "'2026-01-01T00:00:00.000'"],
  zoned: ["'2026-01-01T12:00:00Z'", "'2026-01-01 13:00:00+01'"],
  null: ['null'],
}
/** The pairs of a field and a value that may differ from DuckDB without a note, and the words of the reference that say why. */
const DIFFERENCES: readonly (readonly [RegExp, string])[] = [
  [/ null$/, 'Unlike in SQL, `null` is a value'],
  [/^nothing /, 'it equals a null and the string `"null"`, and differs from all else'],
  [/^version number$/, 'holds a date or a version, the two are compared as texts'],
  // DuckDB cuts the value to the type of the column, which drops its time or its zone.
  [/^day (local|zoned)$/, 'A date stands for its midnight'],
  [/^local zoned$/, 'A time without a zone is in UTC'],
  [/^amountText text$/, 'Texts are ordered by their characters'],
]

test('each kind of field, value and operator has the count of DuckDB, a refusal, a note, or a stated difference', async () => {
  const dir = join(temporaryDir(), 't-0')
  const columns = Object.entries(COLUMNS)
  const rows = [1, 2, 3].map((row) =>
    JSON.stringify(Object.fromEntries(columns.map(([name, column]) => [name, column[row]]))),
  )
  await runCommand(Append, [dir], { stdin: rows.join('\n') })
  const cases = columns.flatMap(([name, [type]]) =>
    Object.entries(VALUES).flatMap(([kind, values]) =>
      values.flatMap((value) =>
        ['=', '!=', '<', '<=', '>', '>=', 'IN', 'NOT IN', '~'].map((operator) => {
          const raw = `(doc ->> '${name}')`
          const rest = `${operator} ${operator.endsWith('IN') ? `(${value})` : value}`
          // If DuckDB cannot convert the value to the column's type, it compares the field's text.
          const tests =
            operator === '~'
              ? [`regexp_matches(${raw}, '${value.replaceAll("'", '')}')`]
              : [`CAST(${raw} AS ${type}) ${rest}`, `${raw} ${rest}`]
          const sql = [...tests.map((it) => `SELECT count(*) FROM docs WHERE ${it}`), 'SELECT -1']
          return { pair: `${name} ${kind}`, where: `${name} ${rest}`, sql }
        }),
      ),
    ),
  )
  const [, , ...counts] = duckDb([
    "SET TimeZone = 'UTC'",
    `CREATE TABLE docs AS SELECT unnest([${rows.map(quoted).join()}]) AS doc`,
    ...cases.map(({ sql }) => sql),
  ])
  const stated = new Set<string>()
  const silent: string[] = []
  for (const [index, { pair, where }] of cases.entries()) {
    const notes: string[] = []
    const selected: unknown[] = []
    try {
      for await (const it of readRecords(dir, { where, onNote: (text) => notes.push(text) }))
        selected.push(it)
    } catch (error) {
      expect(error).toMatchObject({ code: 'KAFKATS_INVALID_ARGUMENT' })
      continue
    }
    if (selected.length === Number(counts[index]) || notes.length > 0) continue
    const words = DIFFERENCES.find(([pairs]) => pairs.test(pair))?.[1]
    if (words === undefined)
      silent.push(`${where}: ${selected.length}, not ${counts[index]?.join()}`)
    else stated.add(words)
  }
  expect(silent).toEqual([])
  expect(stated).toEqual(new Set(DIFFERENCES.map(([, words]) => words)))
  const reference = readFileSync(join(directory, '../../docs/reference/conditions.md'), 'utf8')
  for (const words of stated) expect(reference).toContain(words)
})
