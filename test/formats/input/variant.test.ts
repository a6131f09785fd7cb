import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SchemaElement } from 'hyparquet'
import { parquetMetadata } from 'hyparquet'
import { ByteWriter, parquetWriteBuffer } from 'hyparquet-writer'
import { writeMetadata } from 'hyparquet-writer/src/metadata.js'
import { expect, test } from 'vitest'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const hex = (text: string) => Uint8Array.from(Buffer.from(text.replaceAll(' ', ''), 'hex'))
const NO_NAMES = hex('01 00 00')
const SEVEN = hex('0c 07')

const leaf = (name: string, type: SchemaElement['type'] = 'BYTE_ARRAY'): SchemaElement[] => [
  { name, type, repetition_type: 'OPTIONAL' },
]
const group = (name: string, ...children: SchemaElement[][]): SchemaElement[] => [
  { name, num_children: children.length, repetition_type: 'OPTIONAL' },
  ...children.flat(),
]
const ENCODED = group('v', leaf('metadata'), leaf('value'))
const shredded = (typed: SchemaElement[]) => group('v', leaf('metadata'), leaf('value'), typed)

/** Imports one row. Its group `v` is written as a struct, and then marked as a VARIANT. */
async function imported(column: SchemaElement[], cell: unknown, sparkSchema?: string) {
  const schema = [{ name: 'root', num_children: 1 }, ...column]
  const columnData = [{ name: column[0]?.name ?? '', data: [cell] }]
  const plain = parquetWriteBuffer({ schema, columnData, statistics: false })
  const metadata = parquetMetadata(plain)
  for (const element of metadata.schema)
    if (element.name === 'v') element.logical_type = { type: 'VARIANT' }
  if (sparkSchema !== undefined)
    metadata.key_value_metadata = [
      { key: 'org.apache.spark.sql.parquet.row.metadata', value: sparkSchema },
    ]
  const footer = new ByteWriter()
  writeMetadata(footer, metadata)
  const [file, dir] = [join(temporaryDir(), 'in.parquet'), join(temporaryDir(), 'new-0')]
  writeFileSync(
    file,
    Buffer.concat([Buffer.from(plain), Buffer.from(footer.getBuffer()), Buffer.from('PAR1')]),
  )
  const run = await runCommand(Import, [dir, file])
  if (run.exitStatus !== 0) return `status ${run.exitStatus}: ${run.stderr}`
  return (await runCommand(Read, [dir, '--template', '%s'])).stdout
}

test.each([
  ['array', '[{"a":1}]'],
  ['s_tuple', '[{"a":1}]'],
  ['list', '[1]'],
])('a list that repeats a group %s with one field is %s', async (name, json) => {
  const column: SchemaElement[] = [
    { name: 's', num_children: 1, repetition_type: 'OPTIONAL', converted_type: 'LIST' },
    { name, num_children: 1, repetition_type: 'REPEATED' },
    ...leaf('a', 'INT32'),
  ]
  expect(await imported(column, [1])).toBe(`{"s":${json}}`)
})

test('a VARIANT may lie in a struct and in a list', async () => {
  const list: SchemaElement[] = [
    { name: 'value', num_children: 1, repetition_type: 'OPTIONAL', converted_type: 'LIST' },
    { name: 'list', num_children: 1, repetition_type: 'REPEATED' },
    ...shredded(group('typed_value', group('value', leaf('typed_value', 'INT32')))),
  ]
  const items = [
    { metadata: NO_NAMES, typed_value: { value: { typed_value: 1 } } },
    { metadata: NO_NAMES, typed_value: { value: {} } },
    { metadata: NO_NAMES, value: SEVEN },
    null,
  ]
  expect(await imported(group('s', list), { value: items })).toBe(
    '{"s":{"value":[{"value":1},{},7,null]}}',
  )
})

test.each([
  ['30', '"1970-01-01T00:00:00.000001Z"'],
  ['34', '"1970-01-01T00:00:00.000001"'],
  ['48', '"1970-01-01T00:00:00.000000001Z"'],
  ['4c', '"1970-01-01T00:00:00.000000001"'],
])('a VARIANT with the header %s is the timestamp %s', async (header, json) => {
  const value = hex(`${header} 01 00 00 00 00 00 00 00`)
  expect(await imported(ENCODED, { metadata: NO_NAMES, value })).toBe(`{"v":${json}}`)
})

const sparkSchemaOf = (type: unknown) =>
  JSON.stringify({ type: 'struct', fields: [{ name: 's', type }] })

test.each([
  ['"variant"', leaf('s', 'INT32'), 1, '1'],
  ['"variant"', group('s', leaf('a', 'INT32')), { a: 1 }, '{"a":1}'],
  ['{"type":"array","elementType":"variant"}', leaf('s', 'INT32'), 1, '1'],
  ['{"type":"map","keyType":"string","valueType":"variant"}', leaf('s', 'INT32'), 1, '1'],
])("a column of another shape than Spark's %s stays as it is", async (type, column, cell, json) => {
  expect(await imported(column, cell, sparkSchemaOf(JSON.parse(type)))).toBe(`{"s":${json}}`)
})

test("a user-defined type of Spark's may be stored as a VARIANT", async () => {
  const column = group('s', leaf('value'), leaf('metadata'))
  const cell = { metadata: NO_NAMES, value: SEVEN }
  const schema = sparkSchemaOf({ type: 'udt', sqlType: 'variant' })
  expect(await imported(column, cell, schema)).toBe('{"s":7}')
  expect(await imported(column, cell, schema.slice(0, -1))).toMatch(/^status 1: .*is not JSON/s)
})

/** Arrays of one item, with offsets of four bytes. */
function nested(levels: number) {
  const bytes = Buffer.alloc(10 * levels + 1)
  for (let at = 0; at < 10 * levels; at += 10) {
    bytes.set([0x0f, 1], at)
    bytes.writeUInt32LE(bytes.length - at - 10, at + 6)
  }
  return bytes
}

test.each([
  ['has no binary metadata', group('v', leaf('value')), { value: SEVEN }],
  ['has neither value nor typed_value', group('v', leaf('metadata')), {}],
  ['v.other is neither', shredded(leaf('other')), {}],
  ['v.value is neither', group('v', leaf('metadata'), leaf('value', 'INT32')), {}],
  ['v.typed_value.a has neither', shredded(group('typed_value', leaf('a'))), {}],
  ['without metadata', ENCODED, { metadata: null, value: SEVEN }],
  ['two values', shredded(leaf('typed_value', 'INT32')), { value: SEVEN, typed_value: 8 }],
  ['the version 2', ENCODED, { metadata: hex('02 00 00'), value: SEVEN }],
  ['the type 21', ENCODED, { value: hex('54') }],
  ['nested too deeply', ENCODED, { value: nested(100_000) }],
])('a VARIANT is refused, and not called damaged: %s', async (text, column, cell) => {
  const result = await imported(column, { metadata: NO_NAMES, ...cell })
  expect(result).toMatch(/^status 1: .*in\.parquet.*VARIANT/)
  expect(result).toContain(text)
  expect(result).not.toContain('damaged')
})

test.each([
  ['a text that ends early', '0d 61'],
  ['a number that ends early', '14 01'],
  ['a name that the metadata lacks', '02 01 00 00 01 00'],
  ['items that share their bytes', `${'03 02 00 00 00'.repeat(50)} 00`],
])('a VARIANT with %s is damaged', async (_, value) => {
  expect(await imported(ENCODED, { metadata: NO_NAMES, value: hex(value) })).toMatch(
    /^status 1: .*it is damaged/,
  )
})
