import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { exportRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { appendHex, avroRecord, SchemaLog } from '../../support/schema-log.ts'

/** Three records with the id 1 as key and value. The value at offset 1 has the schema 8, which is missing. */
async function logOf(second = '000000000702:000000000802') {
  const log = new SchemaLog('avro', avroRecord({ id: 'int' }))
  await appendHex(log.dir, '000000000702:000000000702', second, '000000000702:000000000702')
  const values = ['--value-decoder=avro', '--value-schema', log.root]
  const keys = ['--key-decoder=avro', '--key-schema', log.root]
  const read = (...flags: string[]) => runCommand(Read, [log.dir, '-f', '%o', ...values, ...flags])
  return { ...log, values, keys, read }
}

describe('a filter that needs what cannot be decoded', () => {
  test.each([['--where=id = 1'], ['--value-regex=id'], ['--where=id = 1', '--last=2']])(
    'fails with %s, and names the schema',
    async (...flags) => {
      const { stderr, exitStatus } = await (await logOf()).read(...flags)
      expect(stderr).toMatch(
        /^Error: the value at offset 1 .* no schema with the id 8\nHint: .*\n$/,
      )
      expect(exitStatus).toBe(1)
    },
  )

  test('fails for a key, and for a decoder that looks for no schema', async () => {
    const { read, keys, dir } = await logOf('000000000802:000000000702')
    expect((await read(...keys, '--key={"id":1}')).stderr).toContain('Error: the key at offset 1')
    const run = await runCommand(Read, [dir, '--value-decoder=json', '--value-regex=id', '--count'])
    expect(run).toMatchObject({ stdout: '', exitStatus: 1 })
  })

  test('erases nothing, and rejects in the library', async () => {
    const { dir, root: logDir, values, read } = await logOf()
    const run = await runCommand(Erase, [dir, ...values, '--where=id = 1', '--yes'])
    expect([run.exitStatus, (await read()).stdout]).toEqual([1, '012'])
    const output = join(temporaryDir(), 'out.csv')
    const options = { output, valueDecoder: 'avro', valueSchema: logDir, where: 'id = 1' }
    await expect(exportRecords(dir, options)).rejects.toThrow('no schema with the id 8')
  })

  test('searches the other records with --skip-damaged', async () => {
    const run = await (await logOf()).read('--where=id = 1', '--skip-damaged')
    expect(run).toMatchObject({ stdout: '02', exitStatus: 3 })
    expect(run.stderr).toContain('the filter may miss it')
  })

  test('succeeds if it does not need that record', async () => {
    const { read, keys } = await logOf('000000000704:000000000802')
    for (const [stdout, ...flags] of [
      ['0', '--where=id = 1', '-n', '1'],
      ['2', '--where=id = 1', '--offset=2'],
      ['02', '--where=id = 1', ...keys, '--key={"id":1}'],
      ['1', ...keys, '--key={"id":2}'],
    ])
      expect(await read(...flags)).toMatchObject({ stdout, exitStatus: 0 })
  })

  test('passes over bytes that name no schema', async () => {
    const run = await (await logOf('61:706f69736f6e')).read('--where=id = 1')
    expect(run).toMatchObject({ stdout: '02', exitStatus: 0 })
  })
})

test.each(['csv', 'parquet'])('one Avro file for two ids leaves no %s', async (format) => {
  const { dir, decoding } = await logOf('61:000000000702')
  await appendHex(dir, '61:000000000802')
  const directory = temporaryDir()
  const argv = [dir, ...decoding, '-o', join(directory, `out.${format}`)]
  const { stderr, exitStatus } = await runCommand(Export, argv)
  expect(stderr).toMatch(/^Error: the values have the schema ids 7 and 8/)
  expect([exitStatus, readdirSync(directory)]).toEqual([1, []])
  expect((await runCommand(Export, [...argv, '--offset=3'])).exitStatus).toBe(0)
})
