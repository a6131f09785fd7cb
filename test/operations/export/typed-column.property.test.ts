import fc from 'fast-check'
import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer'
import { writeRleBitPackedHybrid } from 'hyparquet-writer/src/encoding.js'
import { expect, test } from 'vitest'
import {
  type ColumnType,
  NULL_TYPE,
  typeOfValue,
  unifiedType,
} from '../../../src/operations/decode/column-type.ts'
import { JsonValue } from '../../../src/operations/decode/json-text.ts'
import { typeWithJson } from '../../../src/operations/decode/json-type.ts'
import { LeafColumn, ParquetFile } from '../../../src/operations/export/parquet-file.ts'
import { Runs } from '../../../src/operations/export/parquet-runs.ts'
import { TypedColumn } from '../../../src/operations/export/typed-column.ts'
import { widthNotes } from '../../../src/operations/export/width-notes.ts'
import { parseJsonExact } from '../../../src/text/exact-json.ts'

function fileOf(values: readonly unknown[], type: ColumnType, groupRows = Infinity): ArrayBuffer {
  const options = { codec: 'snappy', isDecoded: true } as const
  const column = new TypedColumn('value', type, (path) => new LeafColumn(path, options))
  const file = new ParquetFile([{ name: 'root', num_children: 1 }, ...column.schema])
  for (let at = 0; at < values.length; at += groupRows) {
    const rows = values.slice(at, at + groupRows)
    for (const row of rows) column.add(row)
    file.writeGroup(column.leaves(), rows.length)
  }
  file.finish([])
  return file.take().slice().buffer
}

function fileOfJson(texts: readonly string[], groupRows?: number): ArrayBuffer {
  const values = texts.map((text) => new JsonValue(Buffer.from(text)))
  const type = values.reduce(
    (known, { bytes }) => typeWithJson(known, bytes, 0, bytes.length),
    NULL_TYPE,
  )
  return fileOf(values, type, groupRows)
}

/** The values as JSON, in which an absent field and a null are the same. */
function withoutNulls(values: unknown): unknown {
  const plain = (_: string, value: unknown) =>
    typeof value === 'bigint' ? Number(value) : (value ?? undefined)
  return JSON.parse(JSON.stringify(values, plain))
}

async function valuesIn(file: ArrayBuffer): Promise<unknown> {
  return withoutNulls((await parquetReadObjects({ file })).map((row): unknown => row['value']))
}

test('runs have the bytes that the library writes', () => {
  const run = fc.tuple(fc.nat(300), fc.integer({ min: 1, max: 20 }))
  fc.assert(
    fc.property(fc.array(run), fc.constantFrom(1, 5, 300), (given, most) => {
      const runs = new Runs(most)
      for (const [value, count] of given) runs.add(value % (most + 1), count)
      const all = given.flatMap(([value, count]) => Array<number>(count).fill(value % (most + 1)))
      const expected = new ByteWriter()
      writeRleBitPackedHybrid(expected, all, runs.bitWidth)
      expect(runs.take()).toEqual(expected.getBytes())
    }),
  )
})

test('JSON gives the file that its parsed values give', () => {
  const scalar = fc.constantFrom(
    ...['null', 'true', '1', '-0', '1.0', '2.50', '1e3', '1e999', '9007199254740993'],
    ...['99999999999999999999', '""', '"é"', '"\\u00e9\\n"', '"\\ud83d"'],
  )
  const name = fc.constantFrom('"a"', '"\\u0061"', '"ab"', '"2"', '"1"', '"constructor"', '""')
  const objectOf = (value: fc.Arbitrary<string>) =>
    fc
      .array(fc.tuple(name, value), { maxLength: 4 })
      .map((all) => `{${all.map((each) => each.join(':')).join()}}`)
  const nested = (value: fc.Arbitrary<string>) =>
    fc.oneof(
      scalar,
      objectOf(value),
      fc.array(value, { maxLength: 2 }).map((all) => `[${all.join()}]`),
    )
  fc.assert(
    fc.property(fc.array(objectOf(nested(nested(scalar))), { maxLength: 3 }), (texts) => {
      const values = texts.map(parseJsonExact)
      const parsed = fileOf(values, values.map(typeOfValue).reduce(unifiedType, NULL_TYPE))
      expect(Buffer.from(fileOfJson(texts)).equals(Buffer.from(parsed))).toBe(true)
    }),
  )
})

test('nested values with gaps come back from any number of row groups', async () => {
  const listOf = <T>(item: fc.Arbitrary<T>) => fc.array(fc.option(item), { maxLength: 3 })
  const some = { requiredKeys: [] }
  const line = fc.record(
    { sku: fc.string(), isGift: fc.boolean(), sizes: listOf(fc.integer()) },
    some,
  )
  const order = fc.option(fc.record({ first: line, lines: listOf(line) }, some))
  const full = { first: { sku: '' }, lines: [{ sku: '' }] }
  await fc.assert(
    fc.asyncProperty(
      fc.array(order, { maxLength: 20, size: 'max' }),
      fc.constantFrom(1, 9, 99),
      async (orders, groupRows) => {
        const values = [...orders, full]
        const file = fileOfJson(
          values.map((value) => JSON.stringify(value)),
          groupRows,
        )
        expect(await valuesIn(file)).toEqual(withoutNulls(values))
      },
    ),
    { numRuns: 40 },
  )
})

test('each item of a list counts for all its leaves until the row group ends', () => {
  const type = typeOfValue([{ a: 1, b: 1, c: 1 }])
  const column = new TypedColumn('value', type, (path) => new LeafColumn(path, { codec: 'none' }))
  for (const row of [[{}, {}], [], new JsonValue(Buffer.from('[{},{}]'))]) column.add(row)
  expect(column.listLevels).toBe(15)
  column.leaves()
  expect(column.listLevels).toBe(0)
})

test('a column leaves its dictionary when its values stop repeating, and has the bounds of all', async () => {
  const values = Array.from({ length: 3000 }, (_, i) =>
    (i < 2000 ? `a${i % 3}` : `b${i}`).padEnd(400),
  )
  const file = fileOf(values, { kind: 'string' })
  expect(await valuesIn(file)).toEqual(values)
  const { encodings, statistics } = parquetMetadata(file).row_groups[0]?.columns[0]?.meta_data ?? {}
  expect(encodings).toContain('RLE_DICTIONARY')
  expect(statistics?.min_value).toMatch(/^a0 /)
  expect(statistics?.max_value).toMatch(/^b2999 /)
})

test('a missing field with an inherited name is null', async () => {
  const values: object[] = [{ toString: 'x', valueOf: 1 }, {}]
  expect(await valuesIn(fileOf(values, typeOfValue(values[0])))).toEqual(values)
})

test('the widest field stays JSON if there would be too many columns', () => {
  const wide = (value: unknown) =>
    Object.fromEntries(Array.from({ length: 101 }, (_, i) => [`n${i}`, value]))
  const json = Buffer.from(JSON.stringify({ id: 1, cart: wide(wide(1)) }))
  const leavesOf = (type: ColumnType): string[] =>
    type.kind === 'record' ? [...type.fields.values()].flatMap(leavesOf) : [type.kind]
  const type = typeWithJson(NULL_TYPE, json, 0, json.length)
  expect(widthNotes(type, 'value').join()).toMatch(/"value\.cart.* stays? JSON/)
  const leaves = leavesOf(type)
  expect(leaves[0]).toBe('integer')
  expect(leaves.length).toBeLessThanOrEqual(10_000)
})

test('JSON of any depth is written', () => {
  expect(parquetMetadata(fileOfJson(['['.repeat(20_000) + ']'.repeat(20_000)])).num_rows).toBe(1n)
})

test('a decimal with more digits than its schema says is refused', () => {
  expect(() => fileOf(['999.9'], { kind: 'decimal', precision: 2, scale: 1 })).toThrow(
    'does not fit',
  )
})
