import * as fc from 'fast-check'
import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer'
import { writeRleBitPackedHybrid } from 'hyparquet-writer/src/encoding.js'
import { expect, test } from 'vitest'
import {
  type ColumnType,
  NULL_TYPE,
  typeOfValue,
  unifiedType,
} from '../../../src/formats/decode/types/column-type.ts'
import { JsonValue } from '../../../src/formats/decode/json-text.ts'
import { typeWithJson } from '../../../src/formats/decode/types/inferred-type.ts'
import { typeWithDecoded } from '../../../src/formats/export/decoded-types.ts'
import { LeafColumn, ParquetFile } from '../../../src/formats/export/parquet-file.ts'
import { RleEncoder } from '../../../src/formats/export/parquet-rle.ts'
import { TypedColumn } from '../../../src/formats/export/typed-column.ts'
import { columnNotes } from '../../../src/formats/export/column-notes.ts'
import { parseJsonLossless } from '../../../src/formats/decode/lossless-numbers.ts'
import { fuzz } from '../../support/fuzz.ts'

/** The file is empty if a value does not fit. */
function fileOf(
  values: readonly unknown[],
  type: ColumnType,
  groupRows = Infinity,
  isGuess = false,
): ArrayBuffer {
  const options = { codec: 'snappy', isDecoded: true } as const
  const column = new TypedColumn('value', type, (path) => new LeafColumn(path, options), isGuess)
  const file = new ParquetFile([{ name: 'root', num_children: 1 }, ...column.schema])
  for (let at = 0; at < values.length; at += groupRows) {
    const rows = values.slice(at, at + groupRows)
    for (const row of rows) if (!column.add(row)) return new ArrayBuffer(0)
    file.writeGroup(column.leaves(), rows.length)
  }
  file.finish([{ key: 'absent', value: JSON.stringify(column.absentFields()) }])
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

test('runs have the bytes that the library writes', async () => {
  const run = fc.tuple(fc.nat(300), fc.integer({ min: 1, max: 20 }))
  await fc.assert(
    fc.property(fc.array(run), fc.constantFrom(1, 5, 300), (given, most) => {
      const runs = new RleEncoder(most)
      for (const [value, count] of given) runs.add(value % (most + 1), count)
      const all = given.flatMap(([value, count]) => Array<number>(count).fill(value % (most + 1)))
      const expected = new ByteWriter()
      writeRleBitPackedHybrid(expected, all, runs.bitWidth)
      expect(runs.take()).toEqual(expected.getBytes())
    }),
  )
})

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

test('JSON gives the file that its parsed values give', async () => {
  await fc.assert(
    fc.property(fc.array(objectOf(nested(nested(scalar))), { maxLength: 3 }), (texts) => {
      const values = texts.map(parseJsonLossless)
      // A parsed number does not show that it was written with a fraction or an exponent.
      const typeOf = (text: string) =>
        typeOfValue(parseJsonLossless(text.replaceAll(/1\.0|1e3/g, '0.5')))
      const parsed = fileOf(values, texts.map(typeOf).reduce(unifiedType, NULL_TYPE))
      expect(Buffer.from(fileOfJson(texts)).equals(Buffer.from(parsed))).toBe(true)
    }),
  )
})

test('a guessed type takes just the values that leave it as it is, and gives the same file', async () => {
  const pairs = [scalar, nested(scalar), nested(nested(scalar))].map((it) => fc.tuple(it, it))
  await fc.assert(
    fc.property(fc.oneof(...pairs), fc.constantFrom(1, 2), (texts, sampleCount) => {
      const values = texts.map((text) => new JsonValue(Buffer.from(text)))
      const guess = values.slice(0, sampleCount).reduce(typeWithDecoded, NULL_TYPE)
      const file = Buffer.from(fileOf(values, guess, Infinity, true))
      const isRight = values.reduce(typeWithDecoded, guess) === guess
      expect(file.length > 0).toBe(isRight)
      if (file.length > 0) expect(file.equals(Buffer.from(fileOfJson(texts)))).toBe(true)
    }),
    { numRuns: 200 },
  )
})

/** Gives values that mostly have one type, so that few of their columns become JSON text. */
function similar(depth: number): fc.Arbitrary<fc.Arbitrary<string>> {
  const text = fc.constantFrom(
    '1234567',
    'é',
    '],}',
    '\\"',
    '\\\\',
    '\\u65E5',
    '\\ud83d',
    '\\ud83d\\ude00',
  )
  const leaves = fc.constantFrom<fc.Arbitrary<string>>(
    scalar,
    fc.boolean().map(String),
    fc.bigInt(-(2n ** 63n) - 1n, 2n ** 63n).map(String),
    fc
      .tuple(fc.maxSafeInteger(), fc.constantFrom('', '.00', 'E0', '.01'))
      .map((all) => all.join('')),
    fc.stringMatching(/^-?(0|[1-9]\d{0,9})(\.\d{1,12})?$/),
    fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
    fc.array(text).map((all) => `"${all.join('')}"`),
  )
  if (depth === 0) return leaves
  const inner = similar(depth - 1).map((it) => fc.option(it, { nil: 'null' }))
  const anyName = fc.oneof(
    name,
    fc.nat(20).map((length) => `"${'n'.repeat(12 + length)}"`),
  )
  const objects = fc.array(fc.tuple(anyName, inner), { maxLength: 4 }).map((members) =>
    fc
      .tuple(...members.map(([key, value]) => value.map((it) => `${key}:${it}`)))
      .chain((all) => fc.shuffledSubarray(all))
      .map((all) => `{${all.join()}}`),
  )
  const lists = inner.map((item) =>
    fc.array(item, { maxLength: 3 }).map((all) => `[${all.join()}]`),
  )
  return fc.oneof(leaves, objects, lists)
}

test('WebAssembly writes the file that TypeScript writes', { timeout: 0 }, async () => {
  const rows = similar(3).chain((value) => fc.array(fc.option(value), { minLength: 4 }))
  // The loop declines a value that does not lie in its window.
  const elsewhere = { bytes: Buffer.alloc(0), end: 0, generation: 0 }
  const property = fc.property(rows, fc.constantFrom(3, Infinity), (texts, sampleCount) => {
    const [own, expected] = [undefined, elsewhere].map((window) => {
      const values = texts.map((text) =>
        text === null ? undefined : new JsonValue(Buffer.from(text), 0, undefined, window),
      )
      const type = values.slice(0, sampleCount).reduce(typeWithDecoded, NULL_TYPE)
      return Buffer.from(fileOf(values, type, 7, true)).toString('latin1')
    })
    expect(own).toBe(expected)
  })
  await fuzz(property, 200)
})

test('rows come back that fill the memory of the loop, or do not fit into it', async () => {
  const values = Array.from({ length: 40 }, (_, i) => ({
    numbers: Array<number>(i === 9 ? 20_000 : 300).fill(i % 2 === 0 ? i : i / 7),
    text: 'x'.repeat(i === 20 ? 2 ** 20 : 65_480 + i),
    last: i,
  }))
  expect(await valuesIn(fileOfJson(values.map((it) => JSON.stringify(it))))).toEqual(values)
})

test('escapes give the text that JSON.parse gives', async () => {
  const codes = [
    '0000',
    '007F',
    '0080',
    '07ff',
    '0800',
    'd7ff',
    'D800',
    'dbff',
    'dc00',
    'dfff',
    'e000',
    'ffff',
  ]
  const parts = [
    'é',
    'x'.repeat(200),
    '\\"\\\\\\/\\b\\f\\n\\r\\t',
    ...codes.map((it) => `\\u${it}`),
  ]
  const texts = parts.flatMap((first) => parts.map((second) => `"${first}${second}"`))
  const expected = texts.map((text) => Buffer.from(JSON.parse(text) as string).toString())
  expect(await valuesIn(fileOfJson(texts))).toEqual(expected)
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
    fc.property(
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
  expect(columnNotes(type, 'value').join()).toMatch(/"value\.cart.* stays? JSON/)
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
