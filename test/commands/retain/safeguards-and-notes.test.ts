import {
  appendFileSync,
  copyFileSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Read from '../../../src/commands/read.ts'
import Retain from '../../../src/commands/retain.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { startBroker } from '../../../src/server/index.ts'
import { logFileName, timeIndexFileName } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runLine } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const ALL = '--config=retention.bytes=0'
const KSQL = '_confluent-ksql-default__command_topic'

const countOf = async (dir: string): Promise<number> => Number(await succeeds(Read, dir, '--count'))

/** What a terminal shows up to the question, on one line. */
async function beforeQuestion(...argv: string[]): Promise<string> {
  const { stderr } = await runCommand(Retain, argv, { terminal: true, stdin: 'n\n' })
  expect(stderr).toContain('Do it?')
  return stderr.slice(0, stderr.indexOf('Do it?')).replace(/\s+/g, ' ')
}

async function followHint(text: string): Promise<void> {
  expect(await runLine(/"kafkats ([^"]+)"/.exec(text)?.[1] ?? '')).toMatchObject({ exitStatus: 0 })
}

it('keeps the state of applications to its own limits, unless its topic is named', async () => {
  const logDir = temporaryDir()
  const topics = {
    archive: { config: { 'retention.ms': '-1' } },
    windows: { config: { 'cleanup.policy': 'compact,delete', 'retention.ms': '86400000' } },
    [KSQL]: { config: { 'retention.ms': '-1' } },
  }
  await (await startBroker({ dir: logDir, topics })).close()
  const dirs = Object.keys(topics).map((topic) => join(logDir, `${topic}-0`))
  for (const dir of dirs)
    await succeeds(Append, dir, '--key=k', '--value=v', '--timestamp=2020-01-01T00:00Z')
  const [soon, later] = ['--now=2020-01-01T01:00Z', '--now=2020-01-03T00:00Z']
  const plan = await beforeQuestion(logDir, ALL, soon)
  expect(plan).toContain('overrides the unlimited retention of archive ')
  expect(plan).toContain(`does not lower the limits of ${KSQL} and windows`)
  for (const [argv, counts] of [
    [
      [logDir, soon],
      [0, 1, 1],
    ],
    [
      [...dirs, soon],
      [0, 1, 1],
    ],
    [
      [logDir, later],
      [0, 0, 1],
    ],
    [
      [logDir, soon, `--topic=${KSQL}`],
      [0, 0, 0],
    ],
  ] as const) {
    await succeeds(Retain, ...argv, ALL)
    for (const [i, dir] of dirs.entries()) expect(await countOf(dir), dir).toBe(counts[i])
  }
})

it('spares by the readable part of damaged metadata, and says when it has none', async () => {
  const logDir = copyFixture('broker-4.1.0')
  rmSync(join(logDir, 'cleaner-offset-checkpoint'))
  const log = join(logDir, '__cluster_metadata-0', logFileName(0n))
  const bytes = readFileSync(log)
  writeFileSync(log, bytes.fill('x', bytes.length - 900, bytes.length - 898))
  const plan = await beforeQuestion(logDir, ALL)
  expect(plan).toContain('the metadata log is damaged')
  expect(plan).toContain('Spared as compacted: compacted.')
  expect(await succeeds(Retain, join(logDir, 'compacted-0'), ALL, '--json')).toMatch(
    /"segmentsRemoved": ?0/,
  )
  rmSync(join(log, '..'), { recursive: true })
  expect(await beforeQuestion(logDir, ALL)).toMatch(/the configs of .* are unknown/)
})

it('needs a topic or consent for a whole directory without metadata', async () => {
  const withoutMetadata = (): { logDir: string; metadata: string } => {
    const [logDir, metadata] = [copyFixture('broker-4.1.0'), temporaryDir()]
    rmSync(join(logDir, 'cleaner-offset-checkpoint'))
    renameSync(join(logDir, '__cluster_metadata-0'), join(metadata, '__cluster_metadata-0'))
    copyFileSync(join(logDir, 'meta.properties'), join(metadata, 'meta.properties'))
    return { logDir, metadata }
  }
  const { logDir, metadata } = withoutMetadata()
  const before = dirState(logDir)
  const dirs = readdirSync(logDir).flatMap((name) => (/-\d+$/.test(name) ? join(logDir, name) : []))
  for (const argv of [[logDir], [logDir, '--json'], [logDir, '--dry-run'], dirs]) {
    const { exitStatus, output } = await runCommand(Retain, [...argv, ALL, '--no-backup'])
    expect(output).toMatch(/up to \d+ records of .*compacted.*--topic.*--accept-loss/s)
    expect(exitStatus).toBe(3)
  }
  await succeeds(Retain, logDir, ALL, '--dry-run', '--yes')
  expect(dirState(logDir)).toEqual(before)

  // This removes only a segment below the log start.
  await succeeds(Retain, logDir, '--config=retention.bytes=1000000000')
  await succeeds(Retain, logDir, ALL, '--topic=keyed')
  await succeeds(Retain, join(logDir, 'orders-none-0'), join(logDir, 'payments-0'), ALL)
  await succeeds(Retain, logDir, metadata, ALL)
  expect(await countOf(join(logDir, 'compacted-0'))).toBeGreaterThan(0)
  for (const [flags, terminal] of [
    [['--yes'], false],
    [['--accept-loss'], false],
    [[], true],
  ] as const) {
    const { logDir } = withoutMetadata()
    await runCommand(Retain, [logDir, ALL, '--no-backup', ...flags], { terminal, stdin: 'y\n' })
    expect(await countOf(join(logDir, 'compacted-0'))).toBe(0)
  }
})

it('names a wrong time index, by which a broker would go', async () => {
  const logDir = copyFixture('broker-4.1.0')
  appendFileSync(join(logDir, 'orders-none-0', timeIndexFileName(0n)), Buffer.alloc(1200))
  const argv = [
    logDir,
    '--topic=orders-none',
    '--config=retention.ms=604800000',
    '--now=2026-01-02T00:00Z',
  ]
  const { stdout, stderr } = await runCommand(Retain, argv)
  expect(stdout).toContain('No segment is removed.')
  expect(stderr).toMatch(/a time index of .* is wrong/)
  await followHint(stderr)
  expect((await runCommand(Retain, argv)).stderr).not.toContain('time index')
})

it.each([
  ['keyed', 100, 'in one segment'],
  ['orders-none', 280_000, 'deletes the oldest'],
])('says what keeps %s above its limit, and how to free it', async (topic, limit, cause) => {
  const logDir = copyFixture('broker-4.1.0')
  const count = async () => Number(await succeeds(Read, logDir, `--topic=${topic}`, '--count'))
  const before = await count()
  const run = await runCommand(Retain, [
    logDir,
    `--topic=${topic}`,
    `--config=retention.bytes=${limit}`,
  ])
  expect(run.stdout).toMatch(/^No segment is removed\.\n\nAbove retention.bytes/)
  expect(run.stderr).toContain(cause)
  await followHint(run.stderr)
  expect(await count()).toBeLessThan(before)
})

it('names the backups and the renamed segments that still hold space', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const argv = [logDir, '--topic=orders-none', '--config=retention.bytes=100000']
  await succeeds(Retain, ...argv)
  const log = join(logDir, 'orders-none-0', logFileName(900n))
  renameSync(log, `${log}.deleted`)
  const { stderr } = await runCommand(Retain, argv)
  expect(stderr).toMatch(/\.deleted files hold 6\d/)
  expect(stderr).toMatch(/backups of repairs hold 12\d/)
})

it('names the loss, and not the arguments, if a cut segment cannot roll', async () => {
  const dir = join(copyFixture('broker-4.1.0'), 'orders-none-0')
  const log = join(dir, logFileName(1800n))
  truncateSync(log, [...batchesIn(readFileSync(log))][0]?.sizeInBytes)
  const { stderr, exitStatus } = await runCommand(Retain, [dir, ALL])
  expect(exitStatus).toBe(3)
  expect(stderr).toContain('offsets 1825 to 1999 are lost')
  await succeeds(Retain, dir, ALL, '--accept-loss')
})

it('neither calls a topic with an empty cleanup.policy compacted, nor offers to compact it', async () => {
  const logDir = temporaryDir()
  const dir = join(logDir, 'ledger-0')
  const topics = { ledger: { config: { 'cleanup.policy': '' } } }
  await (await startBroker({ dir: logDir, topics })).close()
  await succeeds(Append, dir, '--key=k', '--value=1', '--value=2')
  for (const [command, exitStatus, ...argv] of [
    [Retain, 0, logDir, ALL],
    [Retain, 0, logDir, ALL, '--topic=ledger'],
    [Retain, 0, logDir],
    [Retain, 0, dir, ALL],
    [Compact, 2, dir],
  ] as const) {
    const run = await runCommand(command, [...argv, '--yes'])
    const text = (run.stdout + run.stderr).replace(/\s+/g, ' ').replaceAll(logDir, '')
    expect(run.exitStatus, text).toBe(exitStatus)
    expect(text).toContain('cleanup.policy is empty')
    expect(text).not.toContain('compact')
  }
  expect(JSON.parse(await succeeds(Retain, logDir, ALL, '--json'))).toMatchObject([
    { spared: 'empty-policy' },
    { spared: 'internal' },
  ])
  expect(await countOf(dir)).toBe(2)
})
