import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { exportRecords, readRecords } from '../../../src/operations/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { withPieces } from '../../support/pieces.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const BATCHES = [
  [
    ['a', 1],
    ['b', 1],
    ['c', 1],
  ],
  [
    ['d', 1],
    ['b', null],
    ['a', 2],
  ],
  [
    ['b', 3],
    ['c', null],
  ],
] as const

/** The records of each batch have the time 1000, 2000 or 3000. */
async function fill(...target: string[]): Promise<void> {
  for (const [index, batch] of BATCHES.entries()) {
    const lines = batch.map(([key, n]) =>
      JSON.stringify({ key, value: n && `{"n":${n}}`, timestamp: 1000 * (index + 1) }),
    )
    const run = await runCommand(Append, [...target, '--input=ndjson'], {
      stdin: lines.join('\n'),
    })
    expect(run.exitStatus, run.output).toBe(0)
  }
}

async function partition(name = 't-0'): Promise<string> {
  const dir = join(temporaryDir(), name)
  await fill(dir)
  return dir
}

const TABLE = ['--latest-per-key', '--template=%k%o ']
const CASES = [
  [[], 'd3 a5 b6 '],
  [['--until-timestamp=3000'], 'c2 d3 a5 '],
  [['--until-offset=4'], 'a0 b1 c2 d3 '],
  [['--offset=4'], 'a5 b6 '],
  [['--where=n = 1'], 'd3 '],
  [['--where=n < 3', '--last=1', '--value-decoder=json'], 'a5 '],
  [['--key=a', '--key=c'], 'a5 '],
  [['--key=61', '--key-decoder=hex'], '615 '],
  [['--tombstones'], 'c7 '],
  [['--last=2'], 'a5 b6 '],
  [['--last=9'], 'd3 a5 b6 '],
  [['-n', '1'], 'd3 '],
] as const

test('a directory and a cluster give the same table', async () => {
  const config = { 'retention.ms': '-1' }
  const broker = await startBroker({ topics: { t: { partitions: 1, config } } })
  onTestFinished(() => broker.close())
  const cluster = ['--bootstrap-server', broker.bootstrapServers.join(), '--topic=t']
  await fill(...cluster)
  for (const source of [[await partition()], cluster]) {
    for (const [flags, expected] of CASES) {
      expect(await succeeds(Read, ...source, ...TABLE, ...flags), flags.join(' ')).toBe(expected)
    }
  }
})

test('a key in several partitions of a topic is refused', async () => {
  const logDir = temporaryDir()
  for (const name of ['t-0', 't-1']) await fill(join(logDir, name))
  for (const flags of [['--count'], ['--merge=offset'], ['--key=a']]) {
    const { stderr, exitStatus } = await runCommand(Read, [logDir, '--latest-per-key', ...flags])
    expect(stderr).toMatch(/^Error: a key of t occurs in both.*\nHint: --partition N .*\n$/)
    expect(exitStatus).toBe(1)
  }
  const dir = temporaryDir()
  const output = join(dir, 'table.csv')
  await expect(exportRecords(logDir, { output, latestPerKey: true })).rejects.toThrow('partitions')
  expect(readdirSync(dir)).toEqual([])
  expect(await succeeds(Read, logDir, '--topic=t', '--partition=1', ...TABLE)).toBe('d3 a5 b6 ')
  await succeeds(Copy, logDir, dir, '--topic=t', '--partitions=1')
  expect(await succeeds(Read, dir, '--latest-per-key', '--count')).toBe('3\n')
  const topics = [await partition(), await partition('u-1')]
  expect(await succeeds(Read, ...topics, '--latest-per-key', '--count')).toBe('6\n')
})

/** Each partition gets its lines of `KEY:VALUE`, in which no value is a tombstone. */
async function topicOf(partitions: readonly string[], ...flags: string[]): Promise<string[]> {
  const logDir = temporaryDir()
  for (const [n, stdin] of partitions.entries()) {
    const run = await runCommand(Append, [join(logDir, `t-${n}`), '-K:', '-Z', ...flags], { stdin })
    expect(run.exitStatus, run.output).toBe(0)
  }
  return [logDir, '--topic=t', '--latest-per-key', '--template=%s']
}

test('one key of many that has moved is refused, whichever thread finds it', async () => {
  const lines = Array.from({ length: 30_000 }, (_, n) => `user-${n}:old`).join('\n')
  const [moved, other] = [await topicOf([lines, 'user-7:new']), await topicOf([lines, 'user:new'])]
  const check = async (...flags: string[]) => {
    const { exitStatus, stderr } = await runCommand(Read, [...moved, ...flags])
    expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('the partitions 0 and 1')])
    expect((await runCommand(Read, [...other, ...flags])).exitStatus).toBe(0)
  }
  await check('--threads=1')
  await withPieces(1000, 'workers', () => check('--threads=2'))
})

describe('keys of several schemas without a decoder', () => {
  const hex = (text: string) => Buffer.from(text).toString('hex')
  const envelope = (type: string, id: number) =>
    hex(`{"schema":{"type":"${type}"},"payload":${id}}`)
  const FORMS = {
    ids: (schema: number, id: number) => `000000000${schema}0${id}`,
    envelopes: (schema: number, id: number) => envelope(schema === 1 ? 'int32' : 'int64', id),
  }

  describe.each(Object.entries(FORMS))('with %s', (_, key) => {
    const read = async (partitions: string[][], ...flags: string[]) => {
      const lines = partitions.map((each) => each.join('\n'))
      return runCommand(Read, [...(await topicOf(lines, '--encoding=hex')), ...flags])
    }
    const [a, b] = [`${key(1, 2)}:61`, `${key(1, 4)}:62`]

    test.each([
      ['deleted', [[a, b, `${key(2, 2)}:`]]],
      ['updated', [[a, b, `${key(2, 2)}:63`]]],
      ['deleted in another partition', [[a, b], [`${key(2, 2)}:`]]],
    ])('are refused if a row is %s under another schema', async (_, partitions) => {
      const { exitStatus, stderr } = await read(partitions)
      expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('--key-decoder avro')])
      expect((await read(partitions, '--key-decoder=hex')).exitStatus).toBe(0)
    })

    test('give their table if the schemas change nothing', async () => {
      const again = [a, b, `${key(1, 2)}:`, `${key(2, 2)}:63`]
      expect(await read([again, [`${key(2, 6)}:64`]])).toMatchObject({
        stdout: 'bcd',
        exitStatus: 0,
      })
    })
  })
})

test('an export that reads twice does not bring a deleted key back', async () => {
  const dir = await partition()
  const output = join(temporaryDir(), 'table.parquet')
  const run = await runCommand(Export, [
    dir,
    '--latest-per-key',
    '-o',
    output,
    '--value-as=decoded',
    '--json',
  ])
  expect(JSON.parse(run.stdout)).toMatchObject({ records: 3 })
  expect(await exportRecords(dir, { latestPerKey: true, output, force: true })).toMatchObject({
    records: 3,
  })
})

test.each([undefined, 'read_uncommitted'] as const)(
  'transactions with the isolation %s',
  async (isolation) => {
    const dir = join(FIXTURES, 'broker-4.1.0/payments-0')
    const model = new Map<unknown, bigint>()
    for await (const { key, value, offset } of readRecords(dir, {
      isolation: isolation ?? 'read_committed',
    })) {
      model.delete(key)
      if (key !== null && value !== null) model.set(key, offset)
    }
    const offsets: bigint[] = []
    for await (const { offset } of readRecords(dir, { latestPerKey: true, isolation }))
      offsets.push(offset)
    expect(offsets).toEqual([...model.values()])
    const flags = isolation === undefined ? [] : ['--isolation', isolation]
    const run = await runCommand(Read, [dir, '--latest-per-key', '--template=%o,', ...flags])
    expect(run.stdout).toBe(`${offsets.join()},`)
  },
)

test('notes records without a key', async () => {
  const dir = await partition()
  await runCommand(Append, [dir], { stdin: 'x\ny\n' })
  expect(await runCommand(Read, [dir, ...TABLE])).toMatchObject({
    stdout: 'd3 a5 b6 ',
    stderr: 'Note: --latest-per-key left out 2 records without a key in t-0\n',
  })
})

test('damage gives no outdated table, unless it is skipped', async () => {
  const dir = await partition()
  const file = join(dir, '00000000000000000000.log')
  writeFileSync(file, readFileSync(file, 'latin1').replace('"n":2', '"n":9'), 'latin1')
  expect(await runCommand(Read, [dir, ...TABLE])).toMatchObject({ stdout: '', exitStatus: 3 })
  for (const [most, stdout] of [
    ['1', 'a0 '],
    ['9', 'a0 b6 '],
  ] as const) {
    const run = await runCommand(Read, [dir, ...TABLE, '--skip-damaged', '-n', most])
    expect(run).toMatchObject({ stdout, exitStatus: 3 })
    expect(run.stderr.match(/skipped/g)).toHaveLength(1)
  }
})

test('a table is neither followed nor resumed', async () => {
  const dir = await partition()
  const output = join(temporaryDir(), 'table.csv')
  expect(await runCommand(Read, [dir, ...TABLE, '--follow'])).toMatchObject({ exitStatus: 2 })
  expect(
    await runCommand(Export, [dir, '--latest-per-key', '-o', output, '--resume']),
  ).toMatchObject({ exitStatus: 2 })
  await expect(exportRecords(dir, { latestPerKey: true, output, resume: true })).rejects.toThrow(
    'exclude each other',
  )
})
