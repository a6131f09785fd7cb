/** Outside a log directory, a log can have any name. */
import type { Command } from '@oclif/core'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { NotAPartitionError } from '../../../src/base/errors.ts'
import BenchWrite from '../../../src/commands/bench/write.ts'
import { verify } from '../../../src/operations/index.ts'
import { Broker } from '../../../src/server/index.ts'
import { logDirOf, diskFileSystem, Log } from '../../../src/storage/index.ts'
import { opened, valuesOf } from '../../open-log/opened.ts'
import { lookingLines } from '../../support/command-lines.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runLine } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'

async function kafkats([id = '', ...argv]: readonly string[], stdin = '') {
  const found = (await import(`../../../src/commands/${id}.ts`)) as {
    readonly default: abstract new (...args: never[]) => Command
  }
  return runCommand(found.default, argv, { stdin })
}

function dirWith(...files: readonly string[]): string {
  const dir = temporaryDir()
  for (const file of files) {
    mkdirSync(dirname(join(dir, file)), { recursive: true })
    writeFileSync(join(dir, file), '')
  }
  return dir
}

const SEGMENT = '00000000000000000000.log'
const valuesIn = async (dir: string) => valuesOf((await opened(dir, { readOnly: true })).log.read())

test.each([
  ['is new', () => join(temporaryDir(), 'a/my log')],
  ['is empty', () => dirWith()],
  ['is a new volume', () => dirWith('lost+found/#12')],
  ['git keeps', () => dirWith('.gitkeep', '.gitignore')],
  ['macOS has shown', () => dirWith('.DS_Store')],
  ['lies beside a copied segment', () => join(dirWith(`a/${SEGMENT}`), 'a/events')],
  [
    'a killed opening has left',
    () => dirWith('.lock', 'leader-epoch-checkpoint', 'kafkats-checkpoint'),
  ],
  ['holds a segment among other files', () => dirWith(SEGMENT, 'README')],
])('each writer takes a directory that %s', async (_, make) => {
  for (const write of [
    (dir: string) => kafkats(['append', dir], 'x'),
    (dir: string) => kafkats(['import', dir], '{"value":"x"}'),
    async (dir: string) => {
      const { log } = await opened(dir)
      await log.append({ value: 'x' })
      await log.close()
    },
  ]) {
    const dir = make()
    await write(dir)
    await write(dir)
    expect(await valuesIn(dir)).toEqual(['x', 'x'])
  }
})

test.each(['.gitkeep', '.gitignore', '.DS_Store'])(
  'a destination with only %s counts as empty, and keeps that file',
  async (name) => {
    const log = join(temporaryDir(), 'a-0')
    await kafkats(['append', log], 'x')
    for (const write of [
      (dir: string) => kafkats(['copy', log, dir]),
      (dir: string) => kafkats(['redact', log, '--output', dir]),
      (dir: string) => kafkats(['recover', log, '--salvage', dir]),
      (dir: string) => runCommand(BenchWrite, ['--records=10', '--dir', dir]),
    ]) {
      const dir = join(dirWith(`b-0/${name}`), 'b-0')
      const { exitStatus, stderr } = await write(dir)
      expect(exitStatus, stderr).toBe(0)
      expect(existsSync(join(dir, name))).toBe(true)
    }
  },
)

test.each<[reason: string, file: string, name?: string]>([
  ['is a log directory', 'data/meta.properties'],
  ['must be in the log directory', 'meta.properties'],
  ['holds partitions, such as orders-0', `data/orders-0/${SEGMENT}`],
  ['other files, such as notes.txt', 'data/notes.txt'],
  ['is not a directory', 'data'],
  ['is named like a file', 'notes.txt', SEGMENT],
  ['is inside the log', `t-0/${SEGMENT}`, 't-0/app.log'],
  ['is inside the log', `t-0/${SEGMENT}`, 't-0/a/b'],
])('each writer refuses with "%s"', async (reason, file, name = 'data') => {
  const directory = dirWith(file)
  const dir = join(directory, name)
  const before = readdirSync(directory, { recursive: true })
  const run = await kafkats(['append', dir], 'x')
  expect(run.exitStatus).toBe(2)
  expect(run.stderr).toContain(reason)
  expect((await kafkats(['import', dir], '{"value":"x"}')).exitStatus).not.toBe(0)
  await expect(opened(dir)).rejects.toThrow(reason)
  expect(() => Log.open(dir)).toThrow(NotAPartitionError)
  expect(readdirSync(directory, { recursive: true })).toEqual(before)
})

test('append refuses a backup, the name of a deleted partition, and a bad topic', async () => {
  const directory = temporaryDir()
  const dir = join(directory, 'events')
  await kafkats(['append', dir], 'x')
  await kafkats(['truncate', dir, '--to-offset=0', '--yes'])
  const backup = readdirSync(dir).find((name) => name.startsWith('kafkats-cut-')) ?? ''
  for (const argv of [
    [join(dir, backup)],
    [join(directory, 'a-0.0123456789abcdef0123456789abcdef-delete')],
    [directory, '--topic=a b', '--partition=0'],
    ['-'],
  ])
    expect((await kafkats(['append', ...argv], 'x')).exitStatus, argv.join()).toBe(2)
})

test('an append creates such a log without a note', async () => {
  const dir = join(temporaryDir(), 'events')
  expect((await kafkats(['append', dir], 'x')).stderr).toBe('')
})

test('messages give such a log no partition number, and do not call it a log directory', async () => {
  const dir = join(temporaryDir(), 'logs/events')
  await kafkats(['append', dir], 'x')
  expect((await kafkats(['info', dir])).stdout).not.toMatch(/partition +-1/)
  expect((await kafkats(['info', dirname(dir)])).stderr).toContain('name the log below it')
})

test('import makes a log directory only of records that name a partition of a topic', async () => {
  const dir = temporaryDir()
  const at = (name: string) => join(dir, name)
  for (const name of ['a-0', 'a-1', 'one', 'two']) await kafkats(['append', at(name)], name)
  await kafkats(['export', at('a-0'), at('a-1'), '-o', at('topic.csv')])
  await kafkats(['export', at('one'), at('two'), '-o', at('logs.csv')])
  await kafkats(['import', at('root'), at('topic.csv')])
  expect(readdirSync(at('root'))).toEqual(['a-0', 'a-1'])
  expect((await kafkats(['import', at('both'), at('logs.csv')])).stderr).toContain('--merge')
  await kafkats(['import', at('both'), at('logs.csv'), '--merge', '--dry-run'])
  expect(existsSync(at('both'))).toBe(false)
  await kafkats(['import', at('both'), at('logs.csv'), '--merge'])
  await kafkats(['import', at('both'), at('topic.csv'), '--from-partition=a-1'])
  expect(await valuesIn(at('both'))).toEqual(['one', 'two', 'a-1'])
})

test('a copied segment keeps no import from making partitions, and no output spoils a log', async () => {
  const dir = dirWith('downloads/00000000000000000000.log')
  const at = (name: string) => join(dir, name)
  for (const name of ['a-0', 'a-1', 'events']) await kafkats(['append', at(name)], name)
  await kafkats(['export', at('a-0'), at('a-1'), '-o', at('topic.csv')])
  await kafkats(['import', at('downloads'), at('topic.csv')])
  expect(await valuesIn(at('downloads/a-1'))).toEqual(['a-1'])
  for (const name of ['events/out.log', 'events/.lock'])
    expect((await kafkats(['export', at('a-0'), '--format=csv', '-o', at(name)])).exitStatus).toBe(
      2,
    )
})

test('the other commands take such a log', async () => {
  const directory = temporaryDir()
  const [dir, twin] = [join(directory, 'events'), join(directory, 'copies/events')]
  for (const text of ['a:1', 'a:2', 'b:3', 'c:4'])
    await kafkats(['append', dir, '-K:', '--config=segment.bytes=100'], text)
  for (const line of [
    ['copy', dir, dirname(twin)],
    ...lookingLines(dir, twin),
    ['info', dir],
    ['report', dir, '--html=-'],
    ['recover', dir, '--from', twin],
    ['reindex', dir],
    ['compact', dir, '--config=cleanup.policy=compact'],
    ['truncate', dir, '--to-offset=3', '--yes'],
    ['verify', dir],
  ]) {
    const { exitStatus, stderr } = await kafkats(line)
    expect(exitStatus, `${line.join(' ')}: ${stderr}`).toBe(0)
  }
  expect(await valuesIn(dir)).toEqual(['2', '3'])
})

test('a program keeps its logs and their starts while its directory is served, and afterwards', async () => {
  const data = temporaryDir()
  const run = async (names: readonly string[]) => {
    const logs = []
    for (const name of names) logs.push((await opened(join(data, name))).log)
    for (const log of logs) {
      const { firstOffset } = await log.append({ value: `${log.logEndOffset}` })
      expect(await valuesOf(log.read())).toHaveLength(firstOffset === 0n ? 1 : 2)
      await log.deleteRecords({ beforeOffset: firstOffset })
    }
    for (const log of logs) await log.close()
  }
  await run(['events', 'outbox'])
  await run(['events', 'outbox'])
  const broker = await Broker.start({ dir: data, port: 0 })
  try {
    expect(broker.notes.join()).toMatch(/events and .+outbox are not served/)
    const [, hint = ''] = /"kafkats (read .*)"/.exec(broker.notes.join()) ?? []
    expect((await runLine(`${hint} --template %s`)).stdout).toBe('11')
    await run(['events', 'outbox'])
  } finally {
    await broker.close()
  }
  await run(['events', 'outbox', 'new'])
  expect((await kafkats(['read', join(data, 'events'), '--template=%s'])).stdout).toBe('3')
  expect(existsSync(join(data, '.kafka_cleanshutdown'))).toBe(true)
})

test("a renamed copy of a partition opens a broker's log directory to no new name", async () => {
  const data = dirWith(
    'meta.properties',
    ...[SEGMENT, 'leader-epoch-checkpoint', 'partition.metadata'].map((name) => `a-0.bak/${name}`),
  )
  expect((await kafkats(['append', join(data, 'a')], 'x')).exitStatus).toBe(2)
  expect(logDirOf(diskFileSystem, join(data, 'a-0.bak'))).toBe(data)
})

test.each<[what: string, files: string[], destination: string]>([
  ['a partition', [`b-0/${SEGMENT}`], 'b-0'],
  ['a gzipped partition', [`b-0/${SEGMENT}.gz`], 'b-0'],
  ['a partition without a log', ['meta.properties', 'b-0/partition.metadata'], 'b-0'],
  ['a log', [`events/${SEGMENT}`, 'events/leader-epoch-checkpoint'], 'events'],
  ['a new directory in a partition', [`b-0/${SEGMENT}`, 'b-0/leader-epoch-checkpoint'], 'b-0/x/y'],
  ["a new directory in a broker's partition", ['meta.properties', `b-0/${SEGMENT}`], 'b-0/x'],
])('no writer makes a topic inside %s', async (_, files, destination) => {
  const source = join(temporaryDir(), 'a-0')
  await kafkats(['append', source], 'x')
  const directory = dirWith(...files)
  const dir = join(directory, destination)
  const before = readdirSync(directory, { recursive: true })
  for (const line of [
    ['copy', source, dir, '--partitions=1'],
    ['append', dir, '--partitions=1'],
    ['append', dir, '--partition=0'],
    ['import', dir, '--partitions=1'],
  ]) {
    const { exitStatus, stderr } = await kafkats([...line, '--topic=t'], '{"value":"x"}')
    expect(exitStatus, line.join(' ')).toBe(2)
    expect(stderr).toContain('cannot hold the topic t')
  }
  expect(readdirSync(directory, { recursive: true })).toEqual(before)
})

test.each([
  [[SEGMENT]],
  [[`${SEGMENT}.gz`]],
  [[SEGMENT, '00000000000000000000.index', 'notes.txt']],
])(
  'each writer makes a topic below a directory such as case-12 with the copied files %j',
  async (files) => {
    const source = join(temporaryDir(), 'a-0')
    await kafkats(['append', source], 'x')
    const directory = join(dirWith(...files.map((name) => `case-12/${name}`)), 'case-12')
    for (const line of [['copy', source], ['append'], ['import']]) {
      const dir = join(directory, line[0] ?? '', 'out')
      const run = await kafkats([...line, dir, '--topic=t', '--partitions=1'], '{"value":"x"}')
      expect(run.exitStatus, run.stderr).toBe(0)
      expect(await valuesIn(join(dir, 't-0'))).toHaveLength(1)
    }
  },
)

test('a destination with the name of the only log is its copy', async () => {
  const dir = temporaryDir()
  const at = (path: string) => join(dir, path)
  await kafkats(['append', at('data/orders')], 'x')
  await kafkats(['copy', at('data/orders'), at('backup/orders')])
  await kafkats(['copy', at('backup/orders'), `${at('restored/orders')}/`])
  await kafkats(['copy', at('data/orders'), at('all')])
  for (const path of ['backup/orders', 'restored/orders', 'all/orders'])
    expect(await valuesIn(at(path))).toEqual(['x'])
  expect((await kafkats(['copy', at('data/orders'), at('data/orders')])).exitStatus).toBe(2)
})

test('a directory that has only such logs stands for all of them', async () => {
  const [data, backup] = [temporaryDir(), temporaryDir()]
  for (const name of ['orders', 'users']) await kafkats(['append', join(data, name)], name)
  expect(await kafkats(['copy', data, backup])).toMatchObject({ exitStatus: 0, stderr: '' })
  for (const name of ['orders', 'users']) expect(await valuesIn(join(backup, name))).toEqual([name])
  expect((await kafkats(['read', backup, '--topic=users', '--template=%s'])).stdout).toBe('users')
  expect(await verify(data)).toMatchObject({ ok: true, partitions: 2, findings: [] })
  writeFileSync(join(data, 'users', SEGMENT), 'damage', { flag: 'r+' })
  expect(await verify(data)).toMatchObject({ ok: false })
})
