import { parquetReadObjects } from 'hyparquet'
import { execFileSync } from 'node:child_process'
import { appendFileSync, cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import { TYPE_SAMPLE_RECORDS } from '../../../src/operations/export/type-passes.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { BIN } from '../../support/run-bin.ts'
import { runCommand } from '../../support/run-command.ts'

const FIRST = '{"a":1}\n'.repeat(TYPE_SAMPLE_RECORDS + 10)

async function partitionOf(...appends: string[]): Promise<string> {
  const dir = join(temporaryDir(), 'orders-0')
  for (const stdin of appends) await runCommand(Append, [dir], { stdin })
  return dir
}

async function exported(...argv: string[]) {
  const path = join(temporaryDir(), 'out.parquet')
  const run = await runCommand(Export, [...argv, '--value-as', 'decoded', '-o', path])
  const rows = () => parquetReadObjects({ file: new Uint8Array(readFileSync(path)).buffer })
  return { ...run, rows, files: readdirSync(dirname(path)) }
}

test.each([
  ['{ "a": 2 }', { a: 1n }, { a: 2n }],
  ['{"a":2.5}', { a: 1 }, { a: 2.5 }],
  ['{"a":2.00}', { a: 1 }, { a: 2 }],
  ['{"a":2.5}\n{"a":"x"}', { a: '1' }, { a: '"x"' }],
  ['{"b":true}', { a: 1n, b: null }, { a: null, b: true }],
  ['{"a":2,"a":3}', { a: 1n }, { a: 3n }],
  ['"text"', '{"a":1}', '"text"'],
])('the types take %j behind the first records', async (late, first, last) => {
  const run = await exported(await partitionOf(FIRST + late))
  const rows = await run.rows()
  expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
  expect(rows).toHaveLength((FIRST + late).split('\n').length)
  expect([rows[0]?.['value'], rows.at(-1)?.['value']]).toEqual([first, last])
  expect(new Set(rows.map((row): unknown => row['timestampType']))).toEqual(new Set(['CreateTime']))
})

test.each([
  ['early', `no\n${FIRST}`],
  ['late', `${FIRST}no`],
])('a value that is not JSON and comes %s has its column and one note', async (_, lines) => {
  const run = await exported(await partitionOf(lines))
  expect(run.stderr.match(/cannot be decoded/g)).toHaveLength(1)
  expect((await run.rows()).filter((row) => row['undecodedValue'] === 'no')).toHaveLength(1)
})

test.each([
  ['--where', 'a = 1'],
  ['--max-records', String(TYPE_SAMPLE_RECORDS + 10)],
  ['--max-messages', String(TYPE_SAMPLE_RECORDS + 10)],
])('a value behind the last record that %s selects has no note of the decoder', async (...flag) => {
  const run = await exported(await partitionOf(`${FIRST}no\n`), ...flag)
  expect(run.stderr).not.toContain('cannot be decoded')
  expect(await run.rows()).toHaveLength(TYPE_SAMPLE_RECORDS + 10)
})

test.each([
  ['never change', '{"a":1}', 1],
  ['change often', '{"b":1}\n{"c":1}\n{"d":1}', 2],
])('a late record is decoded at most twice if the types %s', async (_, late, times) => {
  const decoder = join(temporaryDir(), 'counting.mjs')
  writeFileSync(
    decoder,
    'let a = 0\nexport default (bytes) => bytes.length === 4 ? { a: ++a } : JSON.parse(bytes)',
  )
  const run = await exported(await partitionOf(FIRST + late, 'last'), '--value-decoder', decoder)
  expect((await run.rows()).at(-1)).toMatchObject({ value: { a: BigInt(times) } })
})

test.each([
  ['a few records', '{"a":1}'],
  ['a right guess', FIRST],
  ['a wrong guess', `${FIRST}{"a":1,"b":1}`],
])('damage behind the last match is reported after %s', async (_, lines) => {
  const dir = await partitionOf(lines, '{"a":2}', '{"a":1,"damage":1}', '{"a":2}')
  const log = join(dir, '00000000000000000000.log')
  writeFileSync(log, readFileSync(log, 'latin1').replace('damage', 'DAMAGE'), 'latin1')
  expect(await exported(dir, '--where', 'a = 1')).toMatchObject({ exitStatus: 3, files: [] })
  const skipping = await exported(dir, '--where', 'a = 1', '--skip-damaged')
  expect(skipping).toMatchObject({ exitStatus: 3, files: ['out.parquet'] })
  expect(skipping.stderr.match(/skipped/g)).toHaveLength(1)
  const matches = lines.trim().split('\n').length
  const until = (end: number) => exported(dir, '--where', 'a = 1', '--until-offset', String(end))
  expect(await until(matches + 1)).toMatchObject({ exitStatus: 0, stderr: '' })
  expect(await until(matches + 2)).toMatchObject({ exitStatus: 3, files: [] })
})

test('a torn tail fails only right behind the last selected record', async () => {
  const dir = await partitionOf('{"a":1}', '{"a":2}')
  const log = join(dir, '00000000000000000000.log')
  const other = join(dirname(dir), 'orders-1')
  cpSync(dir, other, { recursive: true })
  appendFileSync(log, Buffer.alloc(5))
  for (const flags of [[], ['--skip-damaged'], ['--merge', 'time']]) {
    const run = await exported(dir, other, '--where', 'a = 1', ...flags)
    expect(run.exitStatus).toBe(0)
    expect(run.stderr.match(/torn tail/g)).toHaveLength(1)
    expect(await run.rows()).toHaveLength(2)
  }
  expect((await exported(dir, '--until-timestamp', '1')).exitStatus).toBe(0)
  expect(await exported(dir, '--where', 'a > 0')).toMatchObject({ exitStatus: 3, files: [] })
  const skipping = await exported(dir, '--skip-damaged')
  expect(skipping).toMatchObject({ exitStatus: 3, files: ['out.parquet'] })
  expect(skipping.stderr).not.toContain('behind the selected')
})

test('a batch that is being written is no torn tail', async () => {
  const dir = await partitionOf('{"a":1}', '{"a":2}')
  const log = join(dir, '00000000000000000000.log')
  appendFileSync(log, readFileSync(log).subarray(0, 30))
  const owner = { pid: process.pid, host: hostname(), startTime: '' }
  writeFileSync(join(dir, '.lock'), JSON.stringify(owner))
  const run = await exported(dir, '--where', 'a = 1')
  expect(run.exitStatus).toBe(0)
  expect(run.stderr).not.toContain('torn tail')
  expect(await run.rows()).toHaveLength(1)
})

test('a right guess does not change what a torn tail means', async () => {
  const dir = await partitionOf(`${FIRST}{"a":2}`)
  appendFileSync(join(dir, '00000000000000000000.log'), Buffer.alloc(5))
  expect((await exported(dir, '--where', 'a = 1')).exitStatus).toBe(0)
  expect(await exported(dir)).toMatchObject({ exitStatus: 3, files: [] })
})

test('damage without an offset hides nothing at the end offset', async () => {
  const dir = await partitionOf('{"a":1}', '{"a":2}')
  appendFileSync(join(dir, '00000000000000000000.log'), Buffer.alloc(100, 0xff))
  expect((await exported(dir, '--where', 'a = 1', '--until-offset', '2')).exitStatus).toBe(0)
  expect((await exported(dir, '--where', 'a = 1')).exitStatus).toBe(3)
})

test('TypeScript searches and exports where there is no WebAssembly', async () => {
  const path = join(temporaryDir(), 'out.parquet')
  execFileSync(process.execPath, [
    ...['--import', 'data:text/javascript,WebAssembly.Instance = undefined'],
    BIN,
    ...['export', await partitionOf('{"a":1}\n{"a":2}'), '--where', 'a = 2'],
    ...['--value-as', 'decoded', '-o', path],
  ])
  const file = new Uint8Array(readFileSync(path)).buffer
  expect(await parquetReadObjects({ file })).toMatchObject([{ value: { a: 2n } }])
})
