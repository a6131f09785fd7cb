/** The topic of a stopped broker is judged like that of a running one, if its metadata log has the limit. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

const DAY_MS = 86_400_000
const NOW = Date.parse('2020-06-01T00:00:00Z')
const ONE_DAY = { 'retention.ms': String(DAY_MS) }
/** The key `a` belongs in the first of two partitions, and `d` in the second. */
type Row = `${'a' | 'd'} ${number}`

async function stoppedBroker(config: Record<string, string>): Promise<string> {
  const dir = temporaryDir()
  await (await served({ dir, topics: { orders: { partitions: 2, config } } })).close()
  return dir
}

/** Each row is a key and an age in days. */
function fileOf(rows: readonly Row[]): string {
  const file = join(temporaryDir(), 'rows.ndjson')
  const lines = rows.map((row) => {
    const [key, age] = row.split(' ')
    return `${JSON.stringify({ key, value: row, timestamp: NOW - Number(age) * DAY_MS })}\n`
  })
  writeFileSync(file, lines.join(''))
  return file
}

async function logOf(rows: readonly Row[]): Promise<string> {
  const dir = join(temporaryDir(), 'dlq-0')
  await runCommand(Append, [dir, fileOf(rows), '--input=ndjson'])
  return dir
}

const countIn = async (logDir: string): Promise<number> =>
  Number((await runCommand(Read, [logDir, '--topic=orders', '--count'])).stdout)

describe.each(['append', 'import', 'copy'])('%s', (command) => {
  beforeEach(() => skipUnlessTaken(3))

  async function write(
    logDir: string,
    rows: readonly Row[],
    ...more: string[]
  ): Promise<CommandRun> {
    const flags = ['--topic=orders', `--now=${NOW}`, ...more]
    if (command === 'copy') return runCommand(Copy, [await logOf(rows), logDir, ...flags])
    if (command === 'import') return runCommand(Import, [logDir, fileOf(rows), ...flags])
    return runCommand(Append, [logDir, fileOf(rows), '--input=ndjson', ...flags])
  }

  test('takes recent records, and old ones behind them', async () => {
    const logDir = await stoppedBroker(ONE_DAY)
    expect(await write(logDir, ['a 0.5', 'a 30'])).toMatchObject({ exitStatus: 0, stderr: '' })
    expect([(await write(logDir, ['a 30'])).exitStatus, await countIn(logDir)]).toEqual([0, 3])
  })

  test.each(['--accept-loss', '--new-timestamps'])(
    'leaves no record if one would be deleted, and takes them with %s',
    async (flag) => {
      const logDir = await stoppedBroker(ONE_DAY)
      const { exitStatus, stderr } = await write(logDir, ['a 0', 'd 30'])
      expect([exitStatus, await countIn(logDir)]).toEqual([2, 0])
      expect(stderr.replace(/\s+/g, ' ')).toContain('no recent record before it in orders-1')
      expect(stderr).toContain(flag)
      expect((await write(logDir, ['a 0', 'd 30'], flag)).exitStatus).toBe(0)
      expect(await countIn(logDir)).toBe(2)
    },
  )

  test.each<[Record<string, string>, Row[], string[], number]>([
    [{}, ['a 30'], [], 0],
    [{ 'retention.ms': '-1' }, ['a 30'], [], 0],
    [{ ...ONE_DAY, 'cleanup.policy': 'compact' }, ['a 30'], [], 0],
    [{ ...ONE_DAY, 'message.timestamp.type': 'LogAppendTime' }, ['a 30'], [], 0],
    [{ ...ONE_DAY, 'cleanup.policy': 'compact,delete' }, ['a 0', 'a 30'], [], 2],
    [ONE_DAY, ['a 30'], ['--config=retention.ms=-1'], 2],
    [{ 'retention.bytes': '10' }, ['a 0', 'd 0'], [], 0],
    [{ 'retention.bytes': '10' }, ['a 0', 'a 0'], [], 2],
  ])('into a topic with %j of %j and %j has status %i', async (config, rows, flags, status) => {
    const logDir = await stoppedBroker(config)
    const { exitStatus } = await write(logDir, rows, ...flags)
    expect([exitStatus, await countIn(logDir)]).toEqual([status, status === 0 ? rows.length : 0])
  })
})

test('a dry run, a pipe and a partition directory are refused too', async () => {
  const dir = join(await stoppedBroker(ONE_DAY), 'orders-0')
  const runs = [
    await runCommand(Import, [dir, fileOf(['a 30']), '--dry-run', `--now=${NOW}`]),
    await runCommand(Import, [dir, `--now=${NOW}`], { stdin: 'value,timestamp\nx,2019-01-01\n' }),
  ]
  for (const { exitStatus, stderr } of runs)
    expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('retention would')])
})

test('old batches are refused as a leader, and taken as a follower', async () => {
  const dir = join(await stoppedBroker(ONE_DAY), 'orders-0')
  const segment = join(await logOf(['a 30']), logFileName(0n))
  const argv = [dir, segment, '--input=batches', `--now=${NOW}`]
  expect((await runCommand(Append, argv)).exitStatus).toBe(2)
  expect((await runCommand(Append, [...argv, '--as=follower'])).exitStatus).toBe(0)
})
