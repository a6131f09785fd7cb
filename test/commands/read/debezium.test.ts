import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Dump from '../../../src/commands/dump.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { readRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, logical, SchemaLog } from '../../support/schema-log.ts'
import { succeeds } from '../../support/succeeds.ts'

/** The beginning of 2026. */
const MS = 1767225600000n
const DAY = 20454
const DEBEZIUM = '--decoder=debezium'
const CONNECT = '--value-decoder=connect'
const AVRO = '--value-decoder=avro'
const VARIABLE = 'io.debezium.data.VariableScaleDecimal'

const time = (type: string, name: string): object => ({ type, name: `io.debezium.time.${name}` })
const avroTime = (name: string): object => ({
  type: 'long',
  'connect.name': `io.debezium.time.${name}`,
})
const DATE = time('int32', 'Date')
const MILLIS = time('int64', 'Timestamp')
const MICROS = time('int64', 'MicroTimestamp')
const ZONED = time('string', 'ZonedTimestamp')

/** The type of the field `at`, and the JSON of its value. */
type Field = readonly [type: unknown, json: string | number | bigint]

function event([type, json]: Field, others: readonly object[] = []): string {
  const schema = { type: 'struct', fields: [{ ...(type as object), field: 'at' }, ...others] }
  return `{"schema":${JSON.stringify(schema)},"payload":{"at":${json}}}`
}

async function logOf(lines: readonly string[], ...flags: string[]): Promise<string> {
  const dir = join(temporaryDir(), 't-0')
  expect(await runCommand(Append, [dir, ...flags], { stdin: lines.join('\n') })).toMatchObject({
    exitStatus: 0,
  })
  return dir
}

const connectLog = (...fields: Field[]): Promise<string> => logOf(fields.map((it) => event(it)))

/** Each field gets a schema and two records, because the loop decodes only the second. */
async function avroLog(...fields: Field[]): Promise<[dir: string, schemas: string]> {
  const schemas = temporaryDir()
  const dir = join(temporaryDir(), 't-0')
  for (const [index, [at, json]] of fields.entries()) {
    const file = join(schemas, `${index + 1}.avsc`)
    writeFileSync(file, JSON.stringify(avroRecord({ at })))
    const stdin = `{"at":${json}}\n`.repeat(2)
    expect(await runCommand(Append, [dir, '--value-schema', file], { stdin })).toMatchObject({
      exitStatus: 0,
    })
  }
  return [dir, `--value-schema=${schemas}`]
}

/** The count, with the notes. */
const count = async (where: string, ...words: string[]): Promise<string> =>
  (await succeeds(Read, ...words, '--count', '--where', where)).trim()

async function refusal(where: string, ...words: string[]): Promise<string> {
  const run = await runCommand(Read, [...words, '--count', '--where', where])
  expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
  return run.stderr
}

async function exported(
  ...words: string[]
): Promise<{ output: string; column: unknown; values: unknown[] }> {
  const path = join(temporaryDir(), 'a.parquet')
  const output = await succeeds(Export, ...words, '-o', path)
  const file = new Uint8Array(readFileSync(path)).buffer
  const metadata = parquetMetadata(file)
  const column = { ...metadata.schema.find(({ name }) => name === 'at') }
  // Without their logical types, the library gives times as they are stored.
  for (const each of metadata.schema.filter(({ type }) => type?.startsWith('INT'))) {
    delete each.logical_type
    delete each.converted_type
  }
  const rows = await parquetReadObjects({ file, metadata })
  return { output, column, values: rows.map((row) => (row['value'] as { at: unknown }).at) }
}

describe('a condition on a time', () => {
  test('uses the unit of each record', async () => {
    const json = await connectLog(
      [DATE, DAY],
      [MILLIS, MS],
      [MICROS, MS * 1000n],
      [ZONED, '"2026-01-01T01:00:00+01:00"'],
    )
    const avro = await avroLog(
      [logical('long', 'timestamp-millis'), MS],
      [['null', avroTime('NanoTimestamp')], MS * 1_000_000n],
    )
    for (const log of [
      [json, CONNECT],
      [json, DEBEZIUM],
      [...avro, AVRO],
      [...avro, DEBEZIUM],
    ]) {
      const all =
        "at = 2026-01-01 AND at >= '2026-01-01 02:00+02' AND at IN (5, '2026-01-01') AND at < '2026-01-01T00:00:00.000000001Z'"
      expect(await count(all, ...log)).toBe('4')
      expect(
        await count("at != '2026-01-01' OR at > '2026-01-01' OR at <= '2025-12-31'", ...log),
      ).toBe('0')
    }
    expect(await count(`at = ${MS}`, json, DEBEZIUM)).toBe('1')
  })

  test.each<[string, ...Field]>([
    ["at = '08:00:01.5'", time('int64', 'MicroTime'), 28_801_500_000],
    ["at = '01:00+02'", time('string', 'ZonedTime'), '"23:00:00Z"'],
    ["NOT at = '2026-01-01 01:00:00'", ZONED, '"2026-01-01T01:00:00+01:00"'],
    ["at = '2026-01-01'", time('string', 'IsoDate'), '"2026-01-01Z"'],
    ["at = '1969-12-31 23:59:59.999999'", MICROS, -1],
    ["at > '9999-12-31'", ZONED, '"+10000-01-01T00:00:00Z"'],
    ["at > '9999-12-31' AND at = infinity", DATE, -2147472692],
    ["at[0] = '2026-01-01'", { type: 'array', items: DATE }, `[${DAY}]`],
    [
      "at.a = '2026-01-01'",
      { type: 'map', keys: { type: 'string' }, values: DATE },
      `{"a":${DAY}}`,
    ],
  ])('%s', async (where, ...field) => {
    expect(await count(where, await connectLog(field), CONNECT)).toBe('1')
  })

  test('finds a date in long rows of a wide table', async () => {
    const others = Array.from({ length: 300 }, (_, i) => ({ type: 'string', field: `f${i}` }))
    const line = event([DATE, `${DAY},"f0":"${'x'.repeat(300)}"`], others)
    expect(await count("at = '2026-01-01'", await logOf([line, line]), CONNECT)).toBe('2')
  })

  test("takes Protobuf's Timestamp as one value", async () => {
    const log = new SchemaLog(
      'protobuf',
      'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp at = 1; }',
    )
    await log.appendValues('{"at":"2026-01-01T00:00:00Z"}', '{"at":"2026-01-01T00:00:00.5Z"}')
    expect(await count("at > '2026-01-01'", log.dir, ...log.decoding)).toBe('1')
  })

  test('has a note if a record has no unit, and refuses a text that is no time', async () => {
    const dir = await connectLog([MILLIS, MS], [{ type: 'int64' }, MS])
    expect(await count("at >= '2026-01-01'", dir, CONNECT)).toContain('at is a number')
    expect(await refusal("at = '2026-02-30'", dir, CONNECT)).toContain('at is a timestamp')
  })

  test('spares the day in erase, whose plan has the note', async () => {
    const where = "--where=at != '2026-01-01'"
    const dir = await connectLog([DATE, DAY], [DATE, DAY + 1])
    await succeeds(Erase, dir, DEBEZIUM, where, '--yes')
    expect(await succeeds(Read, dir, DEBEZIUM, '-f', '%s')).toBe(`{"at":${DAY}}`)
    const plain = await logOf([`{"at":${DAY}}`])
    expect((await runCommand(Erase, [plain, where, '--dry-run'])).stderr).toContain(
      'at is a number',
    )
  })
})

describe('a Parquet column', () => {
  test('gets the finer of two units, with a note', async () => {
    const named = await avroLog(
      [avroTime('Timestamp'), MS],
      [avroTime('MicroTimestamp'), MS * 1000n],
    )
    const typed = await avroLog(
      [logical('long', 'timestamp-micros'), MS * 1000n],
      [logical('int', 'date'), DAY],
    )
    const json = await connectLog([DATE, DAY], [MILLIS, MS], [MICROS, MS * 1000n], [MILLIS, MS])
    for (const log of [
      [...named, AVRO],
      [...named, DEBEZIUM],
      [...typed, AVRO],
      [json, CONNECT],
    ]) {
      const { output, values } = await exported(...log)
      expect(values).toEqual(Array(4).fill(MS * 1000n))
      expect(output).toContain('"value.at", so all its values are converted to microseconds')
    }
  })

  test('converts all rows if the unit changes after the sample', async () => {
    const dir = await connectLog(...Array<Field>(5001).fill([MILLIS, MS]), [MICROS, MS * 1000n])
    expect(new Set((await exported(dir, CONNECT)).values)).toEqual(new Set([MS * 1000n]))
  })

  test('keeps the stored times if one overflows the finer unit', async () => {
    const [year9999, nanos] = [253402214400000n, MS * 1_000_000n]
    const avro = await avroLog(
      [avroTime('Timestamp'), year9999],
      [avroTime('NanoTimestamp'), nanos],
    )
    expect((await exported(...avro, AVRO)).values).toEqual([year9999, year9999, nanos, nanos])
    const coarse: Field = [MILLIS, year9999]
    const fine: Field = [time('int64', 'NanoTimestamp'), nanos]
    for (const fields of [
      [fine, coarse],
      [...Array<Field>(5001).fill(coarse), fine],
    ]) {
      const { output, values } = await exported(await connectLog(...fields), DEBEZIUM)
      expect(values).toEqual(fields.map(([, stored]) => String(stored)))
      expect(output).toContain('their units may differ')
    }
  })

  const MICRO_TIME = time('int64', 'MicroTime')
  const micros = (...counts: bigint[]): Field[] => counts.map((it) => [MICRO_TIME, it])
  const LATE = [...Array<bigint>(5001).fill(1n), 135_000_000_000n]

  test.each<[string, Field[], unknown[]]>([
    ['before midnight', micros(1n, -1n, 2n), [1n, -1n, 2n]],
    ['after the sample', micros(...LATE), LATE],
    ['in milliseconds', [[time('int32', 'Time'), 86_400_001]], [86_400_001]],
    ['before a finer unit', [[time('int32', 'Time'), -1], ...micros(1n)], [-1000n, 1n]],
    ['after a finer unit', [...micros(1n), [time('int32', 'Time'), -1]], [1n, -1000n]],
    ['in a list', [[{ type: 'array', items: MICRO_TIME }, '[1,-1]']], [[1n, -1n]]],
  ])('has numbers for a time outside one day %s', async (_, fields, expected) => {
    const { output, column, values } = await exported(await connectLog(...fields), DEBEZIUM)
    expect(values).toEqual(expected)
    expect(JSON.stringify(column)).not.toContain('TIME')
    expect(output).toContain('has a time outside one day')
  })

  test('has numbers for such a time in Avro too', async () => {
    const log = await avroLog([avroTime('MicroTime'), 1], [logical('long', 'time-micros'), -1])
    const { column, values } = await exported(...log, DEBEZIUM)
    expect(values).toEqual([1n, 1n, -1n, -1n])
    expect(JSON.stringify(column)).not.toContain('TIME')
  })

  test('is converted in a record of more than 300 fields too', async () => {
    const nulls = (value: unknown): object =>
      Object.fromEntries(Array.from({ length: 300 }, (_, i) => [`f${i}`, value]))
    const wide = (name: string, seen: bigint): Field => [
      avroRecord({ ...nulls('null'), seen: avroTime(name) }, 'Wide'),
      JSON.stringify({ ...nulls(null), seen: Number(seen) }),
    ]
    const log = await avroLog(wide('Timestamp', MS), wide('MicroTimestamp', MS * 1000n))
    expect((await exported(...log, AVRO)).values).toMatchObject(Array(4).fill({ seen: MS * 1000n }))
  })

  test('has a note if its units cannot be made equal', async () => {
    const map = (values: object): object => ({ type: 'map', values })
    for (const log of [
      await avroLog(['long', MS], [avroTime('MicroTimestamp'), MS * 1000n]),
      await avroLog([map(avroTime('Timestamp')), '{}'], [map(avroTime('MicroTimestamp')), '{}']),
      await avroLog([[logical('int', 'date'), logical('long', 'timestamp-millis')], MS]),
    ])
      expect((await exported(...log, AVRO)).output).toContain('their units may differ')
  })

  test.each<[...Field, string, unknown]>([
    [DATE, -622191234, '"DATE"', 2 ** 31 - 1],
    [MILLIS, 9223372036825200n, '"TIMESTAMP"', 2n ** 63n - 1n],
    [MICROS, -9223372036832400000n, '"TIMESTAMP"', 1n - 2n ** 63n],
    [time('int64', 'NanoTimestamp'), 5, '"NANOS"', 5n],
    [time('int32', 'Time'), 5, '"TIME"', 5],
    [time('int32', 'Time'), 86_400_000, '"TIME"', 86_400_000],
    [ZONED, '"infinity"', '"TIMESTAMP"', 2n ** 63n - 1n],
    [ZONED, '"2026-01-01T00:00:00.000001Z"', '"isAdjustedToUTC":true', MS * 1000n + 1n],
    [ZONED, '"2026-01-01T00:00:00.0000001Z"', '"UTF8"', '2026-01-01T00:00:00.0000001Z'],
    [{ type: 'array', items: ZONED }, '["2026-01-01T00:00:00Z"]', '"LIST"', [MS * 1000n]],
    [{ type: 'array', items: ZONED }, '["infinity","x"]', '"LIST"', ['infinity', 'x']],
  ])('of debezium takes %j with %s', async (type, json, word, value) => {
    const { column, values } = await exported(await connectLog([type, json]), DEBEZIUM)
    expect([JSON.stringify(column), values]).toEqual([expect.stringContaining(word), [value]])
  })
})

describe('the decoder debezium', () => {
  test('reads a NUMERIC in Avro, and avro names it', async () => {
    const type = avroRecord({ scale: 'int', value: 'bytes' }, VARIABLE)
    const log = await avroLog([type, '{"scale":0,"value":"x"}'], [type, '{"scale":2,"value":"2"}'])
    expect(await count('at > 100', ...log, DEBEZIUM)).toBe('2')
    expect(await exported(...log, DEBEZIUM)).toMatchObject({
      column: { precision: 5, scale: 2 },
      values: [120, 120, 0.5, 0.5],
    })
    expect(await succeeds(Dump, ...log, DEBEZIUM)).toContain('0.50')
    expect(await refusal('at > 100', ...log, AVRO)).toContain('--value-decoder debezium')
    expect((await exported(...log, AVRO)).output).toContain('--value-decoder debezium')
  })

  test('refuses Avro without schemas', async () => {
    const [dir] = await avroLog(['int', 1])
    expect(await runCommand(Read, [dir, DEBEZIUM])).toMatchObject({ exitStatus: 2, stdout: '' })
  })

  test('leaves each kind of deletion out of the latest records', async () => {
    const row = event([DATE, DAY])
    const deletions = [
      '{"schema":{"type":"struct"},"payload":null}',
      '{"before":{},"after":null,"op":"d"}',
      '{"at":1,"__deleted":"true"}',
    ]
    const dir = await logOf(
      [
        ...[0, 1, 2, 3].map((key) => `${key}|${row}`),
        '4|{"op":"d"}',
        ...deletions.map((it, key) => `${key}|${it}`),
      ],
      '-K|',
    )
    const keys = (...flags: string[]): Promise<string> =>
      succeeds(Read, dir, '--latest-per-key', '-f', '%k', ...flags)
    expect(await keys(DEBEZIUM)).toBe('34')
    expect(await keys(DEBEZIUM, '--last=1')).toBe('4')
    expect(await keys(DEBEZIUM, '--tombstones')).toBe('012')
    expect(await keys(CONNECT)).toMatch(/--value-decoder debezium.*\n34012$/)
    const found: unknown[] = []
    for await (const { key } of readRecords(dir, { decoder: 'debezium', latestPerKey: true }))
      found.push(key)
    expect(found).toEqual([3, 4])
  })

  test.each([
    ['{"after":null,"op":"d"}', 0],
    ['{"source":{"connector":"mysql"},"op":"d"}', 0],
    ['{"after":{"id":1},"source":{"connector":"mysql"},"op":"u"}', 1],
    ['{"after":"lunch","source":"web","op":"d"}', 1],
  ])('leaves of %s, which has no before, %d rows', async (value, rows) => {
    const dir = await logOf([`1|${value}`], '-K|')
    expect(await succeeds(Read, dir, DEBEZIUM, '--latest-per-key', '--count')).toBe(`${rows}\n`)
  })

  const UNAVAILABLE = '__debezium_unavailable_value'
  const table = (...argv: string[]) =>
    runCommand(Read, [...argv, DEBEZIUM, '--latest-per-key', '-f', '%o'])

  test.each([
    [`{"note":"${UNAVAILABLE}"}`, 1],
    [`{"before":null,"after":{"tags":["${UNAVAILABLE}"]},"op":"u"}`, 1],
    [`{"bytes":"${btoa(UNAVAILABLE)}"}`, 1],
    [`{"before":{"note":"${UNAVAILABLE}"},"after":{"note":"new"},"op":"u"}`, 0],
    [`{"before":{"note":"${UNAVAILABLE}"},"after":null,"op":"d"}`, 0],
    [`{"note":"we saw ${UNAVAILABLE} there"}`, 0],
  ])('gives the row %s the status %d', async (value, status) => {
    expect((await table(await logOf([`1|${value}`], '-K|'))).exitStatus).toBe(status)
  })

  test('gives a row that lacks a value only with --skip-damaged', async () => {
    const dir = await logOf(['1|{"note":"a"}', `2|{"note":"${UNAVAILABLE}"}`], '-K|')
    expect((await table(dir)).stderr).toMatch(/^Error: the row at offset 1 .* did not change/)
    expect(await table(dir, '--skip-damaged')).toMatchObject({ stdout: '01', exitStatus: 3 })
    expect(await table(dir, '--key=1')).toMatchObject({ stdout: '0', exitStatus: 0 })
    expect(await succeeds(Read, dir, CONNECT, '--latest-per-key')).toContain('did not change')
  })

  /** @param events each is a key or null for a TRUNCATE, and a time */
  async function changes(dir: string, ...events: [string | null, number][]): Promise<string> {
    const lines = events.map(([key, timestamp]) => {
      const value = JSON.stringify(key === null ? { op: 't' } : { after: {}, op: 'c' })
      return JSON.stringify({ key, value, timestamp: Number(MS) + timestamp })
    })
    await runCommand(Append, [dir, '--input=ndjson'], { stdin: lines.join('\n') })
    return dir
  }

  test('refuses rows from before a TRUNCATE', async () => {
    const dir = await changes(join(temporaryDir(), 't-0'), ['1', 1], [null, 2], ['2', 3])
    const { stdout, stderr, exitStatus } = await table(dir)
    expect(stderr).toMatch(/^Error: the table was truncated at offset 1 .*\n.* --offset 2 /)
    expect([stdout, exitStatus]).toEqual(['', 1])
    const ofKey = [dir, '--value-decoder=debezium', '--latest-per-key', '--key=1']
    expect((await runCommand(Read, ofKey)).exitStatus).toBe(1)
    expect(await table(dir, '--offset=2')).toMatchObject({ stdout: '2', exitStatus: 0 })
    expect(await table(dir, '--until-offset=1')).toMatchObject({ stdout: '0', exitStatus: 0 })
    await changes(dir, ['1', 4])
    expect(await table(dir)).toMatchObject({ stdout: '23', exitStatus: 0 })
  })

  test.each([0, 1])('finds a TRUNCATE in partition %d of two', async (partition) => {
    const logDir = temporaryDir()
    await changes(join(logDir, `t-${partition}`), [null, 2])
    await changes(join(logDir, `t-${1 - partition}`), ['1', 1], ['2', 2])
    const { stderr, exitStatus } = await table(logDir)
    expect(exitStatus).toBe(1)
    const flag = /--timestamp \d+/.exec(stderr)?.[0].split(' ') ?? []
    expect(await table(logDir, ...flag)).toMatchObject({ stdout: '1', exitStatus: 0 })
  })
})
