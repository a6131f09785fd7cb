import { parse } from 'csv-parse/sync'
import { stringify } from 'csv-stringify/sync'
import * as fc from 'fast-check'
import { type Encoding, parquetReadObjects, type SchemaElement } from 'hyparquet'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { KafkatsError } from '../../../src/base/errors.ts'
import { jsonTextOf } from '../../../src/formats/decode/json-text.ts'
import { parquetRecords } from '../../../src/formats/input/parquet/reader.ts'
import { openParquetFile } from '../../../src/formats/parquet/file.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { kept, readText } from '../../support/input.ts'

test('a table of text has the rows that csv-parse finds', async () => {
  const cell = fc.oneof(
    fc.string({ unit: fc.constantFrom(...'ab1 ü,;|\t"\\\n\r'), maxLength: 6 }),
    fc.constantFrom('', '1,50', 'Austin, TX', 'key', 'value', '2026-01-02'),
  )
  const table = fc
    .shuffledSubarray(['team', 'city', '2025', '2026', 'net price'], { minLength: 2 })
    .chain((names) => {
      const row = fc.oneof(fc.tuple(...names.map(() => cell)), fc.constant(names.map(() => '')))
      return fc.array(row, { maxLength: 12 }).map((rows) => [names, ...rows])
    })
  const form = fc.record({
    delimiter: fc.constantFrom(',', ';', '\t', '|'),
    record_delimiter: fc.constantFrom('\n', '\r\n'),
    quoted: fc.boolean(),
    eof: fc.boolean(),
  })
  await fc.assert(
    fc.property(table, form, async (rows, how) => {
      // A row of nothing but the fields of a record may be the header below a title.
      fc.pre(!rows.some((row) => [...new Set(row)].sort().join() === 'key,value'))
      const text = stringify(rows, { ...how, quoted_match: /[\r\n]/ })
      const expected = parse<Record<string, string | null>>(text, {
        delimiter: how.delimiter,
        columns: true,
        cast: (field, { quoting }) => (field === '' && !quoting ? null : field),
      }).filter((row) => Object.values(row).some((field) => field !== null))
      const { records } = await readText(text, 'csv')
      expect(records.map(({ value }): unknown => JSON.parse(String(value)))).toEqual(expected)
    }),
    { numRuns: 300 },
  )
})

interface Column {
  readonly schema: (name: string) => SchemaElement[]
  readonly value: fc.Arbitrary<unknown>
  readonly encoding?: Encoding
}

function leaves(
  element: Omit<SchemaElement, 'name'>,
  value: fc.Arbitrary<unknown>,
  encodings: Encoding[],
): Column[] {
  return ['PLAIN' as const, ...encodings].flatMap((encoding) =>
    (['REQUIRED', 'OPTIONAL'] as const).map((repetition_type) => ({
      schema: (name) => [{ name, ...element, repetition_type }],
      value: repetition_type === 'OPTIONAL' ? fc.option(value) : value,
      encoding,
    })),
  )
}

const OF_FIXED: Encoding[] = ['RLE_DICTIONARY', 'BYTE_STREAM_SPLIT']
const leaf = fc.constantFrom(
  ...leaves({ type: 'BOOLEAN' }, fc.boolean(), ['RLE']),
  ...leaves({ type: 'INT32' }, fc.integer(), [...OF_FIXED, 'DELTA_BINARY_PACKED']),
  ...leaves({ type: 'INT64' }, fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), [
    ...OF_FIXED,
    'DELTA_BINARY_PACKED',
  ]),
  ...leaves({ type: 'FLOAT' }, fc.float(), OF_FIXED),
  ...leaves({ type: 'DOUBLE' }, fc.double(), OF_FIXED),
  ...leaves(
    { type: 'FIXED_LEN_BYTE_ARRAY', type_length: 3 },
    fc.uint8Array({ minLength: 3, maxLength: 3 }),
    OF_FIXED,
  ),
  ...leaves(
    { type: 'BYTE_ARRAY', converted_type: 'UTF8' },
    fc.string({ unit: fc.constantFrom(...'aü"\n') }),
    ['RLE_DICTIONARY', 'DELTA_BYTE_ARRAY', 'DELTA_LENGTH_BYTE_ARRAY'],
  ),
)

const listOf = (item: Column): Column => ({
  schema: (name) => [
    { name, converted_type: 'LIST', num_children: 1, repetition_type: 'OPTIONAL' },
    { name: 'list', num_children: 1, repetition_type: 'REPEATED' },
    ...item.schema('element'),
  ],
  value: fc.option(fc.array(item.value, { maxLength: 4 })),
})

const structOf = ([a, b]: [Column, Column]): Column => ({
  schema: (name) => [
    { name, num_children: 2, repetition_type: 'OPTIONAL' },
    ...a.schema('a'),
    ...b.schema('b'),
  ],
  value: fc.option(fc.record({ a: a.value, b: b.value })),
})

const nested = (inner: fc.Arbitrary<Column>): fc.Arbitrary<Column> =>
  fc.oneof(leaf, inner.map(listOf), fc.tuple(inner, inner).map(structOf))

const parquetFile = fc.oneof(leaf, nested(nested(leaf))).chain(({ schema, value, encoding }) =>
  fc
    .record({
      data: fc.array(value, { minLength: 1, maxLength: 60, size: 'max' }),
      codec: fc.constantFrom('UNCOMPRESSED', 'SNAPPY'),
      rowGroupSize: fc.integer({ min: 5, max: 60 }),
      pageSize: fc.integer({ min: 16, max: 400 }),
    })
    .map(({ data, ...options }) =>
      parquetWriteBuffer({
        ...options,
        schema: [{ name: 'root', num_children: 1 }, ...schema('cell')],
        columnData: [{ name: 'cell', data, ...(encoding && { encoding }) }],
      }),
    ),
)

async function rowsOf(path: string, bytes: Uint8Array): Promise<string[]> {
  writeFileSync(path, bytes)
  const nothing = (): void => undefined
  const options = {
    columns: {},
    encodings: { key: 'utf8', value: 'utf8' },
    onNote: nothing,
  } as const
  return (await kept(parquetRecords(openParquetFile(path), options, nothing))).map(({ value }) =>
    String(value),
  )
}

test('a Parquet file has the rows that hyparquet finds', async () => {
  const path = join(temporaryDir(), 'table.parquet')
  await fc.assert(
    fc.property(parquetFile, async (file) => {
      const expected = await parquetReadObjects({ file, utf8: false })
      expect(await rowsOf(path, new Uint8Array(file))).toEqual(
        expected.map((row) => jsonTextOf(row)),
      )
    }),
    { numRuns: 300 },
  )
})

test('a Parquet file with a wrong byte gives rows or a KafkatsError', async () => {
  const path = join(temporaryDir(), 'table.parquet')
  await fc.assert(
    fc.property(parquetFile, fc.nat(), fc.nat(255), async (file, at, byte) => {
      await rowsOf(path, new Uint8Array(file).with(at % file.byteLength, byte)).catch(
        (error: unknown) => expect(error).toBeInstanceOf(KafkatsError),
      )
    }),
    { numRuns: 200 },
  )
})
