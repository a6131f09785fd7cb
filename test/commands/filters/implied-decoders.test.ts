import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Dump from '../../../src/commands/dump.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { exportRecords, readRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { appendHex, avroRecord, SchemaLog } from '../../support/schema-log.ts'
import { servedRegistry } from '../../support/server/registry.ts'
import { succeeds } from '../../support/succeeds.ts'

const SCHEMAS = [
  ['avro', avroRecord({ id: 'int' })],
  ['protobuf', 'syntax = "proto3"; message Order { int32 id = 1; }'],
  ['json-schema', { type: 'object', properties: { id: { type: 'integer' } } }],
] as const

const newPath = (name: string): string => join(temporaryDir(), name)
const rowsOf = (dir: string, ...flags: string[]): Promise<string> =>
  succeeds(Read, dir, '--template=%k=%s ', ...flags)

describe.each(SCHEMAS)('a schema of %s needs no decoder', (format, schema) => {
  test('as a file or in a directory, in any command or function', async () => {
    const log = new SchemaLog(format, schema)
    await log.appendValues('{"id":1}', '{"id":2}')
    for (const valueSchema of [log.schema, log.root]) {
      const flags = ['--value-schema', valueSchema]
      const second = [...flags, '--where=id = 2']
      expect(await rowsOf(log.dir, ...flags)).toBe('={"id":1} ={"id":2} ')
      expect(await succeeds(Export, log.dir, ...second)).toContain('"value":{"id":2}')
      expect(await succeeds(Dump, log.dir, ...flags)).toContain('{"id":2}')
      expect(await succeeds(Erase, log.dir, ...second, '--dry-run')).toContain('1 record')
      const copy = [log.dir, newPath('logs'), '--topic=t', '--partitions=1']
      expect(await succeeds(Copy, ...copy, ...second)).toContain('1 record')
      const records = await Array.fromAsync(readRecords(log.dir, { valueSchema }))
      expect(records.map(({ value }) => value)).toEqual([{ id: 1 }, { id: 2 }])
      const [output, back] = [newPath('a.parquet'), new SchemaLog(format, schema)]
      await exportRecords(log.dir, { valueSchema, output })
      expect((await runCommand(Import, [newPath('t-0'), output])).stderr).toContain(
        '--value-subject',
      )
      await back.import(output)
      expect(await back.stored()).toEqual(await log.stored())
    }
  })
})

test('a schema of keys decodes only the keys', async () => {
  const log = new SchemaLog('avro', 'int')
  await appendHex(log.dir, '00000000070a:61')
  expect(await rowsOf(log.dir, '--key-schema', log.schema, '--key=5')).toBe('5=a ')
})

describe('a registry', () => {
  async function registry(): Promise<string[]> {
    const { broker, ask } = await servedRegistry()
    await ask('POST /subjects/t-value/versions', { schema: JSON.stringify(SCHEMAS[0][1]) })
    await ask('POST /subjects/p/versions', { schemaType: 'PROTOBUF', schema: SCHEMAS[1][1] })
    await ask('POST /subjects/j/versions', { schemaType: 'JSON', schema: '{}' })
    await ask('POST /subjects/k/versions', { schema: '{"type":"string"}' })
    return ['--schema-registry', String(broker.schemaRegistryUrl)]
  }
  const hex = (text: string): string => Buffer.from(text).toString('hex')

  test('decodes each key and value by the type of its own schema', async () => {
    const [flags, dir] = [await registry(), newPath('t-0')]
    const records = [
      '00000000040261:000000000102',
      '62:0000000002000802',
      `63:0000000003${hex('{"id":3}')}`,
      `64:${hex('{"id":4}')}`,
    ]
    // The loop decodes the records of the second round.
    await appendHex(dir, ...records, ...records)
    expect(await rowsOf(dir, ...flags)).toBe(
      'a={"id":1} b={"id":2} c={"id":3} d={"id":4} '.repeat(2),
    )
    expect(await rowsOf(dir, ...flags, '--key=a', '--latest-per-key')).toBe('a={"id":1} ')
  })

  test('leaves the keys as they are if it is given for a decoder of values', async () => {
    const [flags, dir] = [await registry(), newPath('t-0')]
    await appendHex(dir, '00000000040261:000000000102')
    const row = await succeeds(Read, dir, ...flags, '--value-decoder=avro', '--format=ndjson')
    expect(JSON.parse(row)).toMatchObject({ key: '\0\0\0\0\x04\x02a', value: { id: 1 } })
  })

  test('gives an export whose keys of text need no schema to be imported', async () => {
    const [flags, dir, copy, file] = [
      await registry(),
      newPath('t-0'),
      newPath('t-0'),
      newPath('a.parquet'),
    ]
    await runCommand(Append, [dir, ...flags, '--value-subject=t-value', '-K', '='], {
      stdin: 'a={"id":1}',
    })
    await succeeds(Export, dir, ...flags, '-o', file)
    await succeeds(Import, copy, file, ...flags, '--value-subject=t-value')
    expect(await rowsOf(copy, '--encoding=hex')).toBe('61=000000000102 ')
  })
})
