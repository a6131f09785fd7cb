import { cpSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { partitionForKey } from '../../../src/records/murmur2.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const KEYS = Array.from({ length: 20 }, (_, i) => `key-${i}`)
const LINES = KEYS.map((key) => `${key}:v\n`).join('')

async function keysOf(logDir: string, partition: number): Promise<string[]> {
  const argv = [
    logDir,
    '--topic',
    'orders',
    '--partition',
    String(partition),
    '--template',
    '%k\\n',
  ]
  return (await runCommand(Read, argv)).stdout.split('\n').filter((key) => key !== '')
}

describe('append to a topic of a root', () => {
  test('names adopt, and not --partitions, for a topic that the metadata log lacks', async () => {
    const logDir = join(temporaryDir(), 'data')
    cpSync(join(FIXTURES, 'broker-4.1.0'), logDir, { recursive: true })
    const { exitStatus, stderr } = await runCommand(Append, [logDir, '--topic=new', '--value=a'])
    expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('kafkats adopt')])
    expect(stderr).not.toContain('--partitions')
  })

  test('gives a new topic the partitions of its input, and says that it has created it', async () => {
    const at = (name: string) => join(dir, name)
    const dir = temporaryDir()
    const lines = { stdin: LINES }
    await runCommand(Append, [at('old'), '--topic=t', '--partitions=3', '-K:'], lines)
    await runCommand(Export, [at('old'), '-o', at('t.csv')])
    await runCommand(Append, [at('log-20260104'), '--value=x'])
    for (const [name, count, run] of [
      ['a', 1, await runCommand(Append, [at('a'), '--topic=new'], lines)],
      ['b', 3, await runCommand(Import, [at('b'), at('t.csv'), '--topic=new'])],
      ['c', 3, await runCommand(Copy, [at('old'), at('c'), '--topic=new'])],
      ['d', 1, await runCommand(Copy, [at('log-20260104'), at('d'), '--topic=new'])],
    ] as const) {
      expect(run.stdout).toContain(`Created the topic new with ${count} partition`)
      expect(readdirSync(at(name))).toHaveLength(count)
    }
    const again = await runCommand(Copy, [at('old'), at('a'), '--topic=new'])
    expect([again.stdout.includes('Created'), readdirSync(at('a'))]).toEqual([false, ['new-0']])
  })

  test('puts each key where producers do, in a new topic and an existing one', async () => {
    const logDir = join(temporaryDir(), 'data')
    const argv = [logDir, '--topic', 'orders', '-K', ':']
    const first = await runCommand(Append, [...argv, '--partitions', '7'], { stdin: 'abc:v\n' })
    expect(first.stdout).toMatch(/^orders-4: 1 record in 1 batch/)
    expect(readdirSync(logDir)).toHaveLength(7)
    expect((await runCommand(Append, argv, { stdin: LINES })).exitStatus).toBe(0)
    for (let partition = 0; partition < 7; partition++) {
      const here = ['abc', ...KEYS].filter(
        (key) => partitionForKey(Buffer.from(key), 7) === partition,
      )
      expect(await keysOf(logDir, partition)).toEqual(here)
    }
    const fewer = await runCommand(Append, [...argv, '--partitions', '3'], { stdin: LINES })
    expect(fewer.stderr).toContain('orders has 7 partitions, and cannot have fewer')
  })

  test('in a log directory the clean marker comes back, and one partition can be named', async () => {
    const logDir = join(temporaryDir(), 'root')
    cpSync(`${FIXTURES}/broker-4.1.0`, logDir, { recursive: true })
    const files = readdirSync(logDir, { recursive: false })
    const argv = [logDir, '--topic', 'keyed', '-K', ':']
    expect(await runCommand(Append, argv, { stdin: LINES })).toMatchObject({ exitStatus: 0 })
    const one = await runCommand(Append, [...argv, '--partition', '2'], { stdin: 'a:b\n' })
    expect(one.stdout).toMatch(/^1 record /)
    expect(readdirSync(logDir, { recursive: false })).toEqual(files)
  })
})

test.each(['csv', 'ndjson', 'parquet'])(
  'an export of a root as %s goes back to its partitions',
  async (format) => {
    const dir = temporaryDir()
    const [file, copy] = [join(dir, `all.${format}`), join(dir, 'copy')]
    const logDir = `${FIXTURES}/broker-4.1.0`
    await runCommand(Export, [logDir, '--topic', 'keyed', '--output', file])
    expect(await runCommand(Import, [copy, file])).toMatchObject({ stderr: '', exitStatus: 0 })
    const lines = async (path: string): Promise<string> => {
      const argv = [path, '--topic', 'keyed', '--template', '%t-%p %T %k=%s %h\\n']
      return (await runCommand(Read, argv)).stdout
    }
    expect(await lines(copy)).toBe(await lines(logDir))
  },
)

test.each([
  ['orders', 'orders-0'],
  ['orders_3', 'orders-3'],
  ['orders12', 'orders-12'],
  ['a.b-', 'a.b-0'],
  ['orders20260131', 'orders20260131-0'],
])('import into %s of a log directory asks whether %s is meant', async (name, meant) => {
  const dir = temporaryDir()
  writeFileSync(join(dir, 'recovery-point-offset-checkpoint'), '0\n0\n')
  const run = await runCommand(Import, [join(dir, name), '--json'], { stdin: '{"value":"x"}' })
  expect(run.exitStatus).toBe(2)
  expect(JSON.parse(run.stdout)).toMatchObject({
    error: {
      message: `${join(dir, name)} is not named like a partition directory, such as orders-0`,
      hint: `is ${join(dir, meant)} meant?`,
    },
  })
  expect(readdirSync(dir)).toEqual(['recovery-point-offset-checkpoint'])
})

test('import into a directory of partitions asks for the topic', async () => {
  const dir = temporaryDir()
  await runCommand(Append, [join(dir, 'orders-0')], { stdin: 'x' })
  const run = await runCommand(Import, [dir], { stdin: '{"value":"x"}' })
  expect(run.exitStatus).toBe(2)
  expect(run.stderr.replaceAll(/\s+/g, ' ')).toContain(
    'give --topic, or the directory of one partition',
  )
})

test.each([
  ['a directory that the metadata log does not know', ['new-0'], 'new-0'],
  ['a topic that it does not know', ['', '--topic', 'new', '--partitions', '2'], 'new-0'],
  ['a further partition', ['', '--topic', 'keyed', '--partitions', '5'], 'keyed-4'],
])('what a broker would not serve is refused: %s', async (_, [name = '', ...flags], unlisted) => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(join(FIXTURES, 'broker-4.1.0'), logDir, { recursive: true })
  const before = readdirSync(logDir)
  const run = await runCommand(Append, [join(logDir, name), ...flags], { stdin: 'a\n' })
  expect([run.exitStatus, readdirSync(logDir)]).toEqual([2, before])
  expect(run.stderr).toMatch(new RegExp(`does not list ${unlisted}.*kafkats\\sadopt`, 's'))
  const known = await runCommand(Append, [join(logDir, 'keyed-0')], { stdin: 'a\n' })
  expect([known.exitStatus, known.stderr]).toEqual([0, ''])
})

test('an export of a whole log directory becomes a directory that can be served', async () => {
  const file = join(temporaryDir(), 'all.ndjson')
  const copy = join(temporaryDir(), 'copy')
  const topics = ['--topic=.*', '--topic=__cluster_metadata,__consumer_offsets']
  await runCommand(Export, [join(FIXTURES, 'share-groups'), ...topics, '-o', file])
  const run = await runCommand(Import, [copy, file])
  expect(run.exitStatus).toBe(0)
  expect(run.stderr).toMatch(/^Note: the records of __cluster_metadata-0 are left out: [^\n]*\n$/)
  const names = run.stdout.split('\n').map((line) => line.split(':')[0])
  const last = names.findIndex((name) => name?.startsWith('__') === true)
  expect(last).toBeGreaterThan(0)
  expect(names.slice(last, -1).every((name) => name?.startsWith('__') === true)).toBe(true)
  expect(readdirSync(copy)).not.toContain('__cluster_metadata-0')
  const broker = await served({ dir: copy })
  expect(broker.address.port).toBeGreaterThan(0)
})

test('a directory that has only been formatted takes a topic by the command of the hint', async () => {
  const [logDir, elsewhere] = [temporaryDir(), temporaryDir()]
  for (const name of ['meta.properties', 'bootstrap.checkpoint'])
    cpSync(join(FIXTURES, 'broker-4.1.0', name), join(logDir, name))
  const flags = ['--topic', 'new', '--partitions', '2', '--value', 'a']
  const { exitStatus, stderr } = await runCommand(Append, [logDir, ...flags])
  expect([exitStatus, readdirSync(logDir).length]).toEqual([2, 2])
  expect(stderr).toContain('kafkats adopt DIR --into')
  await runCommand(Append, [elsewhere, ...flags])
  expect((await runCommand(Adopt, [elsewhere, '--into', logDir])).exitStatus).toBe(0)
  expect((await runCommand(Append, [logDir, ...flags])).exitStatus).toBe(0)
})
