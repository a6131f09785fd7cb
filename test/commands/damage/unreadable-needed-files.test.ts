/** What a command still delivers, and what it reports, if the disk fails a file that its answer needs. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Read from '../../../src/commands/read.ts'
import Verify from '../../../src/commands/verify.ts'
import { startBroker } from '../../../src/server/index.ts'
import { withFailingReads } from '../../support/failing-reads.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { logDirWith } from '../../support/readers.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')

function withEio<T>(pattern: RegExp, work: () => Promise<T>): Promise<T> {
  return withFailingReads('EIO', (path) => pattern.test(path), work)
}

const read = (...argv: readonly string[]): Promise<CommandRun> =>
  runCommand(Read, [...argv, '--threads', '1'])

const errorsOf = ({ stderr }: CommandRun): number => stderr.match(/^Error: /gm)?.length ?? 0

it.each([
  ['the recovery points', /recovery-point-offset-checkpoint$/],
  ['the high watermarks', /replication-offset-checkpoint$/],
  ['the metadata log', /__cluster_metadata-0.\d+\.log$/],
])('read gives all partitions without %s, and reports that file once', async (_, pattern) => {
  const whole = await read(ROOT, '--topic', 'keyed')
  const run = await withEio(pattern, () => read(ROOT, '--topic', 'keyed'))
  expect([run.exitStatus, errorsOf(run)], run.stderr).toEqual([1, 1])
  expect(run.stdout).toBe(whole.stdout)
})

it.each([
  ['cleaner-offset-checkpoint', []],
  ['leader-epoch-checkpoint', []],
  ['meta.properties', []],
  ['.index', ['--offset', '700']],
  ['.timeindex', ['--timestamp', '2020-01-01']],
])('read of a partition without gaps does not need %s', async (name, flags) => {
  const argv = [join(ROOT, 'orders-none-0'), '--count', ...flags]
  const whole = await read(...argv)
  const run = await withFailingReads(
    'EIO',
    (path) => path.endsWith(name),
    () => read(...argv),
  )
  expect([run.exitStatus, run.stdout], run.stderr).toEqual([0, whole.stdout])
})

it('read takes the other replicas, and fails because an unreadable one may have had more', async () => {
  const argv = [threeNodes(), '--topic', 'orders', '--count']
  const whole = await read(...argv)
  const run = await withEio(/node-1.orders-0.\d+\.log$/, () => read(...argv))
  expect([whole.exitStatus, run.exitStatus, errorsOf(run)], run.stderr).toEqual([0, 1, 1])
  expect(run.stdout).toBe(whole.stdout)
})

it.each([
  'recovery-point-offset-checkpoint',
  'log-start-offset-checkpoint',
  'bootstrap.checkpoint',
  'meta.properties',
  'quorum-state',
  join('__cluster_metadata-0', '00000000000000000000.log'),
])('verify reports EIO on %s as unreadable, and finds no damage', async (name) => {
  const run = await withFailingReads(
    'EIO',
    (path) => path.endsWith(name),
    () => runCommand(Verify, [ROOT, '--threads', '1']),
  )
  expect([run.exitStatus, run.stdout], run.output).toEqual([
    1,
    expect.stringContaining('N5-unreadable'),
  ])
})

it.each([
  ['one partition', () => [join(ROOT, 'orders-none-0')]],
  ['a cluster', () => [threeNodes()]],
])('verify of %s reports an unreadable metadata log, and checks the rest', async (_, pathsOf) => {
  const run = await withEio(/(4\.1\.0|node-1).__cluster_metadata-0.0{20}\.log$/, () =>
    runCommand(Verify, [...pathsOf(), '--threads', '1']),
  )
  expect([run.exitStatus, run.stdout.match(/N5-unreadable/g)?.length], run.output).toEqual([1, 1])
})

it('the broker keeps the proof of a loss while it cannot judge the gap', async () => {
  const logDir = logDirWith(join(temporaryDir(), 'root'), ['orders-none-0'])
  for (const suffix of ['.log', '.index', '.timeindex'])
    rmSync(join(logDir, 'orders-none-0', `00000000000000000450${suffix}`))
  const before = dirState(logDir)
  const start = withEio(/0900\.snapshot$/, () => startBroker({ dir: logDir, port: 0 }))
  await expect(start).rejects.toMatchObject({ name: 'StorageIoError' })
  expect(dirState(logDir)).toEqual(before)
})
