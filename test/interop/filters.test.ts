import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import Read from '../../src/commands/read.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { COMPRESSION_TYPES } from '../../src/records/compression.ts'
import { Log } from '../../src/storage/log/log.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { runCommand } from '../support/run-command.ts'

/** `--where` and `--latest-per-key` beside DuckDB, which gets the generated records directly. */

const folder = fileURLToPath(new URL('.', import.meta.url))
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

/** Writes twenty partitions, and returns the statement that creates a table of the same records. */
function writeLogs(root: string): string {
  const rows = fc.sample(batches, 20).flatMap((all, partition) => {
    const log = Log.open(join(root, `t-${partition}`), { now: () => 2000n })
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

function duckDb(statements: readonly string[]): string[][] {
  const setup = [
    join(folder, 'clients/setup-python.sh'),
    '',
    join(folder, 'tables/requirements.txt'),
  ]
  const python = execFileSync('bash', setup, { encoding: 'utf8' }).trim()
  const options = {
    input: JSON.stringify(statements),
    encoding: 'utf8',
    maxBuffer: Infinity,
  } as const
  return JSON.parse(execFileSync(python, [join(folder, 'tables/query.py')], options)) as string[][]
}

test('200 conditions select the same records of 20 logs, and of their latest records', async () => {
  const root = temporaryFolder()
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
    ...fc.sample(conditions, 200).flatMap(({ ours, sql, ignoreCase }, index) =>
      [{ flags: [], from: 'records' }, ...(index < 20 ? tables : [])].map(({ flags, from }) => ({
        flags: [...flags, '--where', ours, ...(ignoreCase ? ['--ignore-case'] : [])],
        from,
        where: `doc IS NOT NULL AND (${sql})`,
      })),
    ),
  ]
  const [, ...expected] = duckDb([
    writeLogs(root),
    ...searches.map(
      ({ from, where }) =>
        `SELECT concat(p, ':', o, ' ') FROM ${from} WHERE ${where} ORDER BY p, o`,
    ),
  ])
  expect(new Set(expected.map(({ length }) => length)).size).toBeGreaterThan(50)
  for (const [index, { flags }] of searches.entries()) {
    const { stdout, exitStatus } = await runCommand(Read, [root, '--template=%p:%o ', ...flags])
    expect([exitStatus, stdout], flags.join(' ')).toEqual([0, expected[index]?.join('')])
  }
})
