import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { appendHex, avroRecord } from '../../support/schema-log.ts'
import { succeeds } from '../../support/succeeds.ts'

const newPath = (name: string): string => join(temporaryDir(), name)
const FIVE = '0000000000000005'
const hexOf = (text: string): string => Buffer.from(text).toString('hex')
const recordsOf = (dir: string): Promise<string> =>
  succeeds(Read, dir, '--encoding=hex', '--template=%k:%s\\n')

/** So many records are decoded and printed by the loops too. */
async function logOf(record: string): Promise<string> {
  const dir = newPath('orders-0')
  await appendHex(dir, ...Array<string>(100).fill(record))
  return dir
}

async function exported(dir: string, format: string, ...flags: string[]): Promise<string> {
  const file = newPath(`orders.${format}`)
  expect(await runCommand(Export, [dir, '-o', file, ...flags])).toMatchObject({ exitStatus: 0 })
  return file
}

describe.each(['ndjson', 'json', 'csv'])('an export to %s', (format) => {
  test.each([
    ['long', FIVE, '5'],
    ['double', '3ff8000000000000', '1.5'],
    ['hex', '61', '61'],
    ['window:string', `61${FIVE}`, '{"key":"a","start":5}'],
  ])('with the decoder %s is imported only as text', async (decoder, key, text) => {
    const file = await exported(await logOf(`${key}:61`), format, '--key-decoder', decoder)
    expect(readFileSync(file, 'utf8').match(/"keyDecoder"|,decoded,/g)).toHaveLength(100)
    const to = newPath('copy-0')
    const { exitStatus, stderr } = await runCommand(Import, [to, file])
    expect(exitStatus).toBe(1)
    expect(stderr.replaceAll('\n', ' ')).toMatch(/the key was decoded.*--key-column key/)
    await succeeds(Import, to, file, '--key-column=key')
    expect(await recordsOf(to)).toBe(`${hexOf(text)}:61\n`.repeat(100))
  })

  test('of Avro without ids is imported only with a schema', async () => {
    const schema = newPath('7.avsc')
    writeFileSync(schema, JSON.stringify(avroRecord({ id: 'int' })))
    const dir = await logOf('61:02')
    const file = await exported(dir, format, '--value-schema', schema)
    const to = newPath('copy-0')
    expect((await runCommand(Import, [to, file])).stderr).toContain('the value was decoded')
    await succeeds(Import, to, file, '--value-schema', schema)
    expect(await recordsOf(to)).toBe('61:000000000702\n'.repeat(100))
  })

  test('with decoders that keep the bytes is imported', async () => {
    const dir = await logOf(`61:${hexOf('{"n":1}')}`)
    const to = newPath('copy-0')
    await succeeds(
      Import,
      to,
      await exported(dir, format, '--key-decoder=string', '--value-decoder=json'),
    )
    expect(await recordsOf(to)).toBe(await recordsOf(dir))
  })
})

test.each(['ndjson', 'csv'])('%s that does not show its decoder is resumed', async (format) => {
  const dir = await logOf(`${FIVE}:61`)
  const file = await exported(dir, format, '--key-decoder=long')
  const text = readFileSync(file, 'utf8')
  writeFileSync(file, text.replaceAll(',"keyDecoder":"long"', '').replaceAll(',decoded,', ',utf8,'))
  await appendHex(dir, `${FIVE}:62`)
  const run = await runCommand(Export, [dir, '-o', file, '--key-decoder=long', '--resume'])
  expect(run.stdout).toContain('1 record')
})
