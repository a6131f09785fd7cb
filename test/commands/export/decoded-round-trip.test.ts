import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { appendHex, avroRecord, SchemaLog } from '../../support/schema-log.ts'

async function stored(dir: string): Promise<unknown[]> {
  const { stdout } = await runCommand(Read, [dir, '--format=ndjson', '--encoding=hex'])
  return stdout.match(/"key":.*?(?=,"headers")/g) ?? []
}

async function exported(dir: string, format: string, ...flags: string[]): Promise<string> {
  const file = join(temporaryDir(), `rows.${format}`)
  expect(await runCommand(Export, [dir, '-o', file, ...flags])).toMatchObject({ exitStatus: 0 })
  return file
}

const newPartition = (): string => join(temporaryDir(), 'orders-0')

describe('a decoded null', () => {
  const DECODERS = ['--key-decoder=json', '--value-decoder=json']
  const COLUMNS = ['--key-column=key', '--value-column=value']
  // The loop decodes the rows after the first.
  const LINES = 'null:null\n1:{"n":1}\n2:\n:null\nnull:{"n":2}\n3:null\n'

  test.each(['ndjson', 'json', 'csv', 'tsv', 'parquet'])('comes back from %s', async (format) => {
    const [dir, copy] = [newPartition(), newPartition()]
    await runCommand(Append, [dir, '-K', ':', '-Z'], { stdin: LINES })
    const file = await exported(dir, format, ...DECODERS)
    const flags = format.endsWith('json') ? COLUMNS : []
    const run = await runCommand(Import, [copy, file, ...flags])
    expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
    expect(await stored(copy)).toEqual(await stored(dir))
  })

  test('is told from a tombstone by read and append', async () => {
    const [dir, copy] = [newPartition(), newPartition()]
    await runCommand(Append, [dir, '-K', ':', '-Z'], { stdin: 'a:null\nb:\nc:null\n' })
    const { stdout } = await runCommand(Read, [dir, '--value-decoder=json', '--format=ndjson'])
    const rows = stdout.trim().split('\n')
    expect(rows.map((row) => row.includes('"isTombstone":false'))).toEqual([true, false, true])
    await runCommand(Append, [copy, '--input=ndjson'], { stdin: stdout })
    expect(await stored(copy)).toEqual(await stored(dir))
  })

  test.each(['ndjson', 'parquet'])('of Avro comes back from %s', async (format) => {
    const [log, copy] = [0, 1].map(() => new SchemaLog('avro', ['null', 'string']))
    if (!log || !copy) return expect.unreachable()
    await appendHex(log.dir, '61:000000000700', '62:000000000702086e756c6c', '63:000000000700')
    const run = await copy.import(await exported(log.dir, format, ...log.decoding))
    expect(run).toMatchObject({ exitStatus: 0 })
    expect(await stored(copy.dir)).toEqual(await stored(log.dir))
  })
})

describe('an import of what a decoder has changed', () => {
  const SCHEMAS = [
    ['avro', avroRecord({ id: 'int' })],
    ['protobuf', 'syntax = "proto3"; message Order { int32 id = 1; }'],
    ['json-schema', { type: 'object', properties: { id: { type: 'integer' } } }],
  ] as const

  test.each(SCHEMAS)('needs the schema of %s, or the column', async (format, schema) => {
    const log = new SchemaLog(format, schema)
    await log.appendValues('{"id":1}', 'null')
    const before = await stored(log.dir)
    const files = [
      await exported(log.dir, 'parquet', ...log.decoding),
      await exported(log.dir, 'parquet', ...log.decoding, '--value-as=json'),
      await exported(log.dir, 'ndjson', ...log.decoding),
      await exported(log.dir, 'csv', ...log.decoding),
    ]
    for (const file of files) {
      const refused = await runCommand(Import, [log.dir, file])
      expect(refused.exitStatus).toBe(1)
      expect(refused.stderr).toMatch(/--value-subject NAME.*--value-column\s+value/s)
      const [encoded, plain] = [new SchemaLog(format, schema), newPartition()]
      await encoded.import(file)
      expect(await stored(encoded.dir)).toEqual(before)
      const run = await runCommand(Import, [plain, file, '--value-column=value'])
      expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
      expect((await runCommand(Read, [plain, '--template=%s', '-n1'])).stdout).toBe('{"id":1}')
    }
    expect(await stored(log.dir)).toEqual(before)
  })

  test.each(['parquet', 'ndjson', 'tsv'])('refuses the keys of Avro in %s', async (format) => {
    const log = new SchemaLog('avro', 'string')
    await appendHex(log.dir, '00000000070261:62')
    const file = await exported(log.dir, format, '--key-decoder=avro', '--key-schema', log.schema)
    const refused = await runCommand(Import, [log.dir, file])
    expect([refused.exitStatus, refused.stderr]).toEqual([1, expect.stringMatching(/--key-sub/)])
    const copy = newPartition()
    await runCommand(Import, [copy, file, '--key-schema', log.schema])
    expect(await stored(copy)).toEqual(await stored(log.dir))
  })

  test('continues a CSV file that does not mark decoded cells', async () => {
    const log = new SchemaLog('avro', avroRecord({ id: 'int' }))
    await log.appendValues('{"id":1}')
    const file = await exported(log.dir, 'csv', ...log.decoding)
    const old = readFileSync(file, 'utf8')
      .replace('"valueEncoding"', 'valueEncoding')
      .replace(',decoded', ',utf8')
    writeFileSync(file, old)
    await log.appendValues('{"id":2}')
    const run = await runCommand(Export, [log.dir, ...log.decoding, '-o', file, '--resume'])
    expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
    expect(readFileSync(file, 'utf8').replace(old, '')).toMatch(/^1,.*,utf8,decoded\n$/)
  })

  test('refuses numbers, unless all of them are null', async () => {
    const [numbers, keyless] = [newPartition(), newPartition()]
    await appendHex(numbers, '00000005:62')
    await runCommand(Append, [keyless, '--value=b'])
    const statusOf = async (dir: string): Promise<unknown> => {
      const file = await exported(dir, 'parquet', '--key-decoder=int')
      return (await runCommand(Import, [newPartition(), file])).exitStatus
    }
    expect([await statusOf(numbers), await statusOf(keyless)]).toEqual([1, 0])
  })

  test('takes JSON that had no id of a schema', async () => {
    const [dir, copy] = [newPartition(), newPartition()]
    await runCommand(Append, [dir, '--value={"id":1}'])
    const file = await exported(dir, 'parquet', '--value-decoder=json-schema')
    expect(await runCommand(Import, [copy, file])).toMatchObject({ stderr: '', exitStatus: 0 })
    expect(await stored(copy)).toEqual(await stored(dir))
  })
})
