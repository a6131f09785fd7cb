import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { readRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { appendHex, avroRecord, type SchemaFormat, SchemaLog } from '../../support/schema-log.ts'

test('--latest-per-key refuses a key under two schemas once, also in different partitions', async () => {
  const logDir = temporaryDir()
  for (const [name, id] of Object.entries({ 'a-0': 1, 'a-1': 2, 'a-2': 3, 'b-0': 4 }))
    await appendHex(join(logDir, name), `000000000${id}02:61`)
  const { stderr, exitStatus } = await runCommand(Read, [logDir, '--latest-per-key'])
  expect(stderr.match(/two keys of \w+ differ/g)).toEqual(['two keys of a differ'])
  expect(exitStatus).toBe(1)
})

describe('--latest-per-key with keys of two schemas', () => {
  /** The schema 8 has the fields of 7 in another order. */
  function keyedLog() {
    const log = new SchemaLog('avro', avroRecord({ a: 'int', b: 'int' }))
    log.file('8.avsc', JSON.stringify(avroRecord({ b: 'int', a: 'long' })))
    const flags = ['--key-decoder=avro', '--key-schema', log.root, '--latest-per-key']
    return {
      ...log,
      table: (...argv: string[]) => runCommand(Read, [...flags, ...argv, '-f', '%s']),
    }
  }

  test('compares the decoded keys', async () => {
    const { dir, table } = keyedLog()
    await appendHex(dir, '00000000070204:61', '00000000070206:62', '00000000070402:63')
    await appendHex(dir, '00000000080402:64', '00000000080802:65')
    const stdin = '{"key":"00000000080602","value":null}'
    await runCommand(Append, [dir, '--input=ndjson', '--encoding=hex'], { stdin })
    expect(await table(dir)).toMatchObject({ stdout: 'cde', stderr: '', exitStatus: 0 })
    expect((await table(dir, '--until-offset=4')).stdout).toBe('bcd')
  })

  test('finds a key that its new schema has moved to another partition', async () => {
    const { dir, root: logDir, table } = keyedLog()
    const other = join(logDir, 'orders-1')
    await appendHex(dir, '00000000070204:61')
    await appendHex(other, '00000000080204:62')
    expect(await table(dir, other)).toMatchObject({ stdout: 'ab', stderr: '', exitStatus: 0 })
    await appendHex(other, '00000000080402:63')
    const { stderr, exitStatus } = await table(dir, other)
    expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('the partitions 0 and 1')])
  })

  test('fails if it lacks one of them', async () => {
    const { dir, table } = keyedLog()
    await appendHex(dir, '00000000070204:61', '00000000090204:62')
    const { stdout, stderr, exitStatus } = await table(dir)
    expect(stderr).toContain('no schema with the id 9')
    expect([stdout, exitStatus]).toEqual(['', 1])
  })

  test("compares a key in Connect's envelope with one without", async () => {
    const dir = join(temporaryDir(), 't-0')
    const stdin = '1|a\n{"schema":{"type":"int32"},"payload":1}|b\n'
    await runCommand(Append, [dir, '-K|'], { stdin })
    const flags = ['--key-decoder=debezium', '--latest-per-key', '-f', '%s']
    expect((await runCommand(Read, [dir, ...flags])).output).toBe('b')
  })
})

const PAID = avroRecord({ id: 'int' }, 'Paid')

describe.each<[SchemaFormat, unknown, string]>([
  ['avro', PAID, '02'],
  ['protobuf', 'syntax = "proto3"; message Paid { int32 id = 1; }', '000801'],
  ['json-schema', { title: 'Paid' }, '7b7d'],
])('events of %s with a schema each', (format, schema, hex) => {
  const IDS = [7, 7, 8, 7, 8]
  async function events(): Promise<SchemaLog> {
    const log = new SchemaLog(format, schema)
    log.file('8.txt', readFileSync(log.schema, 'utf8').replace('Paid', 'Refunded'))
    await appendHex(log.dir, ...IDS.map((id) => `0000000007${hex}:000000000${id}${hex}`))
    return log
  }

  test('have their ids in the library', async () => {
    const { dir, root: logDir } = await events()
    const options = {
      keyDecoder: format,
      keySchema: logDir,
      valueDecoder: format,
      valueSchema: logDir,
    }
    const ids: unknown[] = []
    for await (const it of readRecords(dir, options)) ids.push([it.keySchemaId, it.valueSchemaId])
    expect(ids).toEqual(IDS.map((id) => [7, id]))
  })

  test('have their ids in NDJSON, and are appended with one note', async () => {
    const { dir, root: logDir } = await events()
    const flags = ['--format=ndjson', '--value-decoder', format, '--value-schema', logDir]
    const { stdout } = await runCommand(Read, [dir, ...flags])
    expect(stdout.match(/(?<="valueSchemaId":)\d+/g)?.map(Number)).toEqual(IDS)
    const copy = new SchemaLog(format, schema)
    const { stderr } = await copy.append(stdout, '--input=ndjson')
    expect(stderr).toMatch(/^Note: line 3: the value had the schema id "8".*\n$/)
    expect(await copy.stored()).toEqual(IDS.map(() => hex))
    const plain = await runCommand(Import, [copy.dir, '--value-column=value'], { stdin: stdout })
    expect(plain).toMatchObject({ stderr: '', exitStatus: 0 })
  })

  // The decoder json-schema reads no schema file.
  if (format === 'json-schema') return
  test('are refused in Avro, and noted in Protobuf, if one file decodes all', async () => {
    const { dir, decoding } = await events()
    for (const { stderr, exitStatus } of [
      await runCommand(Read, [dir, ...decoding]),
      await runCommand(Erase, [dir, ...decoding, '--where=id = 1', '--dry-run']),
    ]) {
      expect(stderr.match(/the schema ids 7 and 8.*?--value-schema DIR/gs)).toHaveLength(1)
      expect(exitStatus).toBe(format === 'avro' ? 1 : 0)
    }
  })
})

describe('a .proto file that lacks a field of the records', () => {
  const PROTO = 'syntax = "proto3"; message Order { int32 id = 1; Item item = 3; } message Item {}'
  const [OLD, NEW, NESTED] = ['7000801', '800080212046d61696c', '80008021a020801']

  async function read(...values: string[]): Promise<CommandRun> {
    const { dir, decoding } = new SchemaLog('protobuf', PROTO)
    await appendHex(dir, ...values.map((hex) => `61:000000000${hex}`))
    return runCommand(Read, [dir, ...decoding])
  }

  test.each([
    ['the later id has it', [OLD, OLD, NEW]],
    ['the earlier id has it', [NEW, NEW, OLD]],
    ['only a late record has it', [OLD, '8000801', OLD, '8000801', NEW]],
    ['an inner message has it', [OLD, NESTED]],
  ])('is refused if %s', async (_, values) => {
    const { stderr, exitStatus } = await read(...values)
    expect([exitStatus, stderr]).toEqual([1, expect.stringMatching(/Error: .*lacks\s+a\s+field/s)])
  })

  test('gets a note if all records have one id', async () => {
    const { stderr, exitStatus } = await read(NEW, NEW)
    expect([exitStatus, stderr]).toEqual([0, expect.stringContaining('the field number 2')])
  })
})

test('a record that does not fit the file names its id', async () => {
  const { dir, decoding } = new SchemaLog('avro', avroRecord({ id: 'int', added: 'int' }))
  await appendHex(dir, '61:000000000602')
  const { stderr } = await runCommand(Read, [dir, ...decoding])
  expect(stderr).toContain('truncated buffer; it has the schema id 6')
})

test('bytes that only begin like an id have none', async () => {
  const log = new SchemaLog('avro', { type: 'fixed', name: 'Five', size: 5 })
  await appendHex(log.dir, '61:0000000001', '61:0000000002')
  expect(await log.read('--format=ndjson')).not.toContain('SchemaId')
})

test('a GUID in a header is a string', async () => {
  const log = new SchemaLog('avro', PAID)
  const headers = [['__value_schema_id', `01${'aa'.repeat(16)}`]]
  const stdin = `${JSON.stringify({ value: '02', headers })}\n`.repeat(2)
  await runCommand(Append, [log.dir, '--input=ndjson', '--encoding=hex'], { stdin })
  const lines = await log.read('--format=ndjson')
  expect(lines.match(/"valueSchemaId":"[a-]{36}"/g)).toHaveLength(2)
  expect((await log.append(lines, '--input=ndjson')).stderr).toBe('')
})

test('an export without ids is resumed with its decoder, and with no other', async () => {
  const log = new SchemaLog('avro', PAID)
  await log.appendValues('{"id":1}')
  const file = join(log.root, 'out.ndjson')
  const resume = async (...flags: string[]) =>
    (await runCommand(Export, [log.dir, ...flags, '-o', file, '--resume'])).exitStatus
  const decoded = (await runCommand(Export, [log.dir, ...log.decoding])).stdout
  writeFileSync(file, decoded.replace(',"valueSchemaId":7', ''))
  expect([await resume(...log.decoding), await resume()]).toEqual([0, 2])
  writeFileSync(file, (await runCommand(Export, [log.dir])).stdout)
  expect([await resume(...log.decoding), await resume()]).toEqual([2, 0])
})
