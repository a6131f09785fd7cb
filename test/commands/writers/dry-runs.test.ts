import {
  appendFileSync,
  closeSync,
  openSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { recover } from '../../../src/operations/library/recover.ts'
import { DryRunDisk } from '../../../src/sources/dry-run/disk.ts'
import { logFileName, offsetIndexFileName, tryPosixLock } from '../../../src/storage/index.ts'
import { commandClasses } from '../../support/command-classes.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { busyBroker, CHANGES, PARTITION, TOPIC } from '../../support/dirs/busy-broker.ts'
import { numberedBatch } from '../../support/dirs/numbered-log.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

const classes = await commandClasses()
const NOTE = 'must be stopped for the real run'
const ACTIVE = logFileName(18n)

function run(line: string, logDir: string, stdin = 'key,value\na,1\n') {
  const [id, ...argv] = shellWords(line).map((word) => word.replace(/^@/, () => logDir))
  return runCommand(classes.get(id), argv, { stdin })
}

/** Holds the lock of a log directory as Kafka does. */
function lock(logDir: string): string {
  needLinux()
  const fd = openSync(join(logDir, '.lock'), 'w')
  onTestFinished(() => closeSync(fd))
  expect(tryPosixLock(fd)).toBe('acquired')
  return logDir
}

function running(isCompacted = false) {
  const home = busyBroker(isCompacted)
  const logDir = lock(join(home, 'd1'))
  return { home, logDir, inLog: (name: string) => join(logDir, PARTITION, name) }
}

test('beside serve, each dry run has the plan that it has after the stop', async () => {
  const logDir = temporaryDir()
  const broker = await served({ dir: logDir, topics: { orders: { partitions: 1 } } })
  const to = `-b 127.0.0.1:${broker.address.port} --topic orders`
  for (const value of [1, 2, 3])
    expect((await run(`append ${to} -K :`, logDir, `a:${value}\nb:${value}\n`)).exitStatus).toBe(0)
  const lines = [
    'recover @/orders-0',
    'reindex @/orders-0',
    'truncate @/orders-0 --to-offset 2',
    'truncate @/orders-0 --before-offset 4',
    'retain @/orders-0 --config retention.ms=1 --now 4000000000000',
    'compact @/orders-0 --config cleanup.policy=compact',
    'erase @/orders-0 --key a',
    'import @ --topic orders --format csv --now 1',
    'copy @ @ --from-topic orders --topic orders',
  ]
  const plans = async (isNoted: boolean) => {
    const all = []
    for (const line of lines) {
      const { exitStatus, stdout, stderr } = await run(`${line} --dry-run --json`, logDir)
      expect([line, exitStatus, stderr.includes(NOTE)], stdout).toEqual([line, 0, isNoted])
      // Closing the log completes its indexes, so their sizes are not known before.
      const { filesChanged = [], ...plan } = JSON.parse(stdout) as {
        filesChanged?: { file: string }[]
      }
      all.push({ line, ...plan, logs: filesChanged.filter(({ file }) => file.endsWith('.log')) })
    }
    return all
  }
  const logState = () => dirState(join(logDir, 'orders-0'))
  const before = logState()
  const beside = await plans(true)
  expect(logState()).toEqual(before)
  await broker.close()
  expect(beside).toEqual(await plans(false))
})

test('a reset of offsets and the undoing of a repair are planned beside a broker', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const cut = await run('truncate @/orders-none-0 --to-offset 5 --yes --json', logDir)
  const { backup } = JSON.parse(cut.stdout) as { backup: string }
  const reset = 'groups @ --reset-offsets --group billing --topic payments --to-earliest'
  const before = dirState(lock(logDir))
  for (const [plan, real] of [
    [reset, `${reset} --execute`],
    [`restore '${backup}' --dry-run`, `restore '${backup}'`],
  ]) {
    const { exitStatus, stderr } = await run(plan, logDir)
    expect([exitStatus, stderr]).toEqual([0, expect.stringContaining(NOTE)])
    expect((await run(real, logDir)).exitStatus).toBe(1)
  }
  expect(dirState(logDir)).toEqual(before)
})

test.each(['appends', 'rolls and trims the indexes', 'deletes segments', 'swaps segments'])(
  'no step is damage in which a broker %s',
  async (name) => {
    const { home, logDir } = running(name === 'swaps segments')
    for (const [index, step] of CHANGES[name]().steps.entries()) {
      step(home)
      for (const command of ['recover', 'reindex']) {
        const { exitStatus, output } = await run(`${command} @/${PARTITION} --dry-run`, logDir)
        expect(exitStatus, `step ${index}, ${command}: ${output}`).toBe(0)
      }
    }
  },
)

test.each(['appends', 'rolls and trims the indexes', 'deletes segments', 'swaps segments'])(
  'a dry run keeps the files that it saw first when a broker %s',
  (name) => {
    const { home, logDir } = running()
    const dir = join(logDir, PARTITION)
    const disk = new DryRunDisk({ isRepair: true })
    onTestFinished(() => disk.close())
    const seen = () => disk.list(dir).map((file) => [file, disk.readFile(join(dir, file), 1e6)])
    const before = seen()
    for (const step of CHANGES[name]().steps) step(home)
    expect(seen()).toEqual(before)
  },
)

test('a batch that is being written into preallocated space is no damage', async () => {
  const { logDir, inLog } = running()
  appendFileSync(inLog(ACTIVE), numberedBatch({ at: 24, times: [240, 250] }).subarray(0, 65))
  truncateSync(inLog(ACTIVE), 4096)
  expect(await recover(join(logDir, PARTITION), { dryRun: true })).toMatchObject({
    logEndOffset: 24n,
    bytesRemoved: 0,
    filesChanged: [],
  })
})

test('a partition that the broker has yet to create is not lost', async () => {
  const { home, logDir } = running()
  const [, ...withoutMetadata] = CHANGES['removes the partition']().steps
  for (const step of withoutMetadata) step(home)
  const { exitStatus, output } = await run(`recover @ '${join(home, 'd2')}' --dry-run`, logDir)
  expect(exitStatus, output).toBe(0)
})

const flip = (path: string): void => writeFileSync(path, readFileSync(path).fill('X', 70, 72))

test.each([
  ['a checksum in the active segment', 'recover', ACTIVE, flip],
  ['a checksum in a closed segment', 'recover --recovery-point 0', logFileName(6n), flip],
  ['a closed segment that is cut', 'recover', logFileName(6n), (path) => truncateSync(path, 100)],
  ['a segment that is gone', 'recover', logFileName(6n), rmSync],
  ['an index that is gone', 'reindex', offsetIndexFileName(6n), rmSync],
  [
    'leader epochs that are garbage',
    'reindex',
    'leader-epoch-checkpoint',
    (path) => writeFileSync(path, 'x'),
  ],
] satisfies [string, string, string, (path: string) => void][])(
  'beside a broker, %s is damage for %s',
  async (_, command, name, harm) => {
    const { logDir, inLog } = running()
    harm(inLog(name))
    const { exitStatus, output } = await run(`${command} @ --topic ${TOPIC} --dry-run`, logDir)
    expect(exitStatus, output).toBe(3)
  },
)

test('the disk of a dry run refuses every change', () => {
  const logDir = copyFixture('broker-4.1.0')
  const [path, other] = [join(logDir, 'meta.properties'), join(logDir, 'new')]
  const disk = new DryRunDisk({ isRepair: true })
  for (const change of [
    () => disk.open(path, 'read-write'),
    () => disk.open(other, 'create'),
    () => disk.remove(path),
    () => disk.makeDirectory(other),
  ])
    expect(change).toThrow('a dry run may not change')
})
