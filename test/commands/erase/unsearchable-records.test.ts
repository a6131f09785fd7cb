import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

async function partitionOf(stdin: string): Promise<string> {
  const dir = join(temporaryDir(), 't-0')
  await runCommand(Append, [dir, '-K', '|'], { stdin })
  return dir
}

const KEYS = ['--key=user-7', '--key=user-1', '--key=user-2']

it.each([
  ['a topic', (logDir: string) => [logDir, '--topic=keyed']],
  ['several partitions', (logDir: string) => [0, 1, 2, 3].map((n) => join(logDir, `keyed-${n}`))],
])('erases several keys from %s, after one question', async (_, pathsIn) => {
  const paths = pathsIn(copyFixture('broker-4.1.0'))
  const count = async (...flags: string[]) =>
    Number(await succeeds(Read, ...paths, '--count', ...flags))
  const [all, selected] = [await count(), await count(...KEYS)]
  expect(selected).toBeGreaterThan(await count('--key=user-7'))
  const run = await runCommand(Erase, [...paths, ...KEYS, '--json'], {
    terminal: true,
    stdin: 'y\n',
  })
  expect(JSON.parse(run.stdout)).toHaveLength(4)
  expect([await count(), await count(...KEYS)]).toEqual([all - selected, 0])
})

it('changes no partition if another one cannot be searched', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const file = join(logDir, 'keyed-2/00000000000000000000.log')
  writeFileSync(file, readFileSync(file).fill(0xff, 80, 84))
  const before = dirState(logDir)
  expect(await runCommand(Erase, [logDir, '--topic=keyed', ...KEYS])).toMatchObject({
    exitStatus: 3,
  })
  expect(dirState(logDir)).toEqual(before)
})

it('searches a log whose torn end recovery removes', async () => {
  const dir = await partitionOf('a|1\nb|2\n')
  appendFileSync(join(dir, '00000000000000000000.log'), 'torn')
  await succeeds(Erase, dir, '--key=a')
  expect(await succeeds(Read, dir, '--template=%k')).toBe('b')
})

it('refuses a condition if no value is JSON, and finds the records with a decoder', async () => {
  const dir = await partitionOf('a|\x06ada\nb|\x06bob\n')
  const schema = join(temporaryDir(), 'person.avsc')
  writeFileSync(schema, '{"type":"record","name":"P","fields":[{"name":"name","type":"string"}]}')
  const { exitStatus, stderr } = await runCommand(Erase, [dir, '--where=name = ada'])
  expect([exitStatus, stderr]).toEqual([
    2,
    expect.stringMatching(/no value of t is JSON.*--value-decoder/s),
  ])
  const decoder = ['--value-decoder=avro', '--value-schema', schema]
  expect(await succeeds(Erase, dir, '--where=name = eve', ...decoder)).toMatch(/^No record/)
  await succeeds(Erase, dir, '--where=name = ada', ...decoder)
  expect(await succeeds(Read, dir, '--template=%k%s')).toBe('b\x06bob')
})

it('refuses a condition if some values name a schema, until they are decoded', async () => {
  const dir = await partitionOf('a|{"name":"ada"}\nb|\0\0\0\0\x01\x06ada\nc|{"name":"eve"}\n')
  const schema = join(temporaryDir(), 'person.avsc')
  writeFileSync(schema, '{"type":"record","name":"P","fields":[{"name":"name","type":"string"}]}')
  const { exitStatus, stderr } = await runCommand(Erase, [dir, '--where=name = ada'])
  expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('offset 1 of t-0')])
  await succeeds(Erase, dir, '--where=name = eve', '--key=c')
  expect(await succeeds(Read, dir, '--template=%k')).toBe('ab')
  await succeeds(Erase, dir, '--where=name = ada', '--value-decoder=avro', '--value-schema', schema)
  expect(await succeeds(Read, dir, '--template=%k')).toBe('')
})

it('erases from a topic of JSON although one partition has only a text', async () => {
  const dirs = [await partitionOf('a|{"n":1}\nb|{"n":2}\n'), await partitionOf('c|poison\n')]
  const { stdout, exitStatus } = await runCommand(Erase, [...dirs, '--where=n = 1', '--json'])
  expect(exitStatus).toBe(0)
  expect(JSON.parse(stdout)).toMatchObject([
    { recordsErased: 1 },
    { recordsErased: 0, isUnparsed: true },
  ])
})

it.each([
  ['n > 10', ['50', ' 11', '1e3', '10.01'], ['5', '9.50', '-20', 'n/a', '5 EUR', '']],
  ['n < 10', ['5', '-20', '.5', '0'], ['100', '10.0', '', '0x1']],
  ['n = 0042', ['0042'], ['42', '042']],
  ['n = 9.5', ['9.50', '+9.5'], ['95', '-9.5']],
  ['n >= -1.5', ['-1.50', '-1.25', '-0'], ['-1.75', '-10']],
  ['n = 12345678901234567890', ['12345678901234567890'], ['12345678901234567891']],
  ["n > '10'", ['5', 'n/a'], ['09']],
  ['n >= 2026', ['2026-01-31'], ['2025-12-31']],
])('%s selects the strings %j, and not %j', async (condition, selected, others) => {
  const dir = await partitionOf(
    [...selected, ...others].map((n) => `<${n}>|{"n":"${n}"}\n`).join(''),
  )
  const keys = (texts: string[]) => texts.map((n) => `<${n}>`).join('')
  expect(await succeeds(Read, dir, '--where', condition, '--template=%k')).toBe(keys(selected))
  await succeeds(Erase, dir, '--where', condition)
  expect(await succeeds(Read, dir, '--template=%k')).toBe(keys(others))
})

it.each(['# IS NULL', 'NOT # = 1', '# NOT IN (1)'])(
  'erases by "%s" only if some record has the field',
  async (condition) => {
    const dir = await partitionOf('a|{"consent":1}\nb|{}\n')
    const where = (name: string) => `--where=${condition.replace('#', name)}`
    expect(await runCommand(Erase, [dir, where('consnet')])).toMatchObject({ exitStatus: 2 })
    expect(await succeeds(Read, dir, '--template=%k')).toBe('ab')
    await succeeds(Erase, dir, where('consent'))
    expect(await succeeds(Read, dir, '--template=%k')).toBe('a')
  },
)
