import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Export from '../../src/commands/export.ts'
import Import from '../../src/commands/import.ts'
import Read from '../../src/commands/read.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { runCommand } from '../support/run-command.ts'
import { appendHex, SchemaLog } from '../support/schema-log.ts'

async function stored(dir: string): Promise<unknown[]> {
  const { stdout } = await runCommand(Read, [dir, '--format=ndjson', '--encoding=hex'])
  return stdout.match(/"key":.*?(?=,"headers")/g) ?? []
}

async function exported(dir: string, format: string, ...flags: string[]): Promise<string> {
  const file = join(temporaryFolder(), `rows.${format}`)
  expect(await runCommand(Export, [dir, '-o', file, ...flags])).toMatchObject({ exitStatus: 0 })
  return file
}

const newPartition = (): string => join(temporaryFolder(), 'orders-0')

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
