import {
  chmodSync,
  cpSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Recover from '../../../src/commands/recover.ts'
import Restore from '../../../src/commands/restore.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { openLog } from '../../../src/index.ts'
import { DescriptorPool } from '../../../src/storage/files/descriptor-pool.ts'
import { storageIoError } from '../../../src/storage/files/io-errors.ts'
import { UNSHARED_DRAFT_END, unsharedDraftPath } from '../../../src/storage/files/names.ts'
import { diskFileSystem, Log, logFileName } from '../../../src/storage/index.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { numberedBatch, writeNumberedLog } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { processWarnings } from '../../support/process-warnings.ts'
import { runCommand } from '../../support/run-command.ts'
import { adopt } from '../../support/whole-steps.ts'

const FIRST = logFileName(0n)
const newPartition = (): string => join(temporaryDir(), 't-0')
const batch = (at: number) => ({ at, times: [at] })

/** The first segment has the offsets 0 to 4 and an aborted transaction. */
function written(): string {
  return writeNumberedLog(newPartition(), [
    [
      batch(0),
      batch(1),
      { ...batch(2), transaction: 'open' },
      { ...batch(3), transaction: 'ABORT' },
      batch(4),
    ],
    [batch(5), batch(6)],
    [batch(7)],
  ])
}

function damaged(): string {
  const dir = written()
  const bytes = readFileSync(join(dir, FIRST))
  writeFileSync(join(dir, FIRST), bytes.fill(0xff, 135, 140))
  // The lock of a dead writer makes the next opening recover the log.
  writeFileSync(join(dir, '.lock'), '')
  return dir
}

async function truncated(): Promise<string> {
  const dir = written()
  await run(Truncate, [dir, '--to-offset', '2', '--yes'])
  return dir
}

async function run(...line: Parameters<typeof runCommand>): Promise<void> {
  const { exitStatus, stderr } = await runCommand(...line)
  if (exitStatus !== 0) throw new Error(stderr)
}

function filesIn(dir: string): Record<string, string> {
  const names = readdirSync(dir).filter((name) => statSync(join(dir, name)).isFile())
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(dir, name), 'base64')]))
}

function linkedTo(dir: string): string {
  const other = newPartition()
  mkdirSync(other)
  for (const name of Object.keys(filesIn(dir))) linkSync(join(dir, name), join(other, name))
  return other
}

function leaveNoRoomForCopies(): void {
  const open = diskFileSystem.open.bind(diskFileSystem)
  const spy = vi.spyOn(diskFileSystem, 'open').mockImplementation((path, mode) => {
    const file = open(path, mode)
    if (UNSHARED_DRAFT_END.test(path)) {
      file.write = () => {
        throw storageIoError('write to', path, Object.assign(new Error('full'), { code: 'ENOSPC' }))
      }
    }
    return file
  })
  onTestFinished(() => spy.mockRestore())
}

function truncateInPool(dir: string): void {
  const log = Log.open(dir, { fs: new DescriptorPool(diskFileSystem, 1) })
  try {
    log.truncateTo(2n)
    log.appendAsFollower(numberedBatch({ ...batch(2), isReplacement: true }))
    log.ensureInPlace()
  } finally {
    log.close()
  }
}

const backupIn = (dir: string): string =>
  join(dir, readdirSync(dir).find((name) => name.startsWith('kafkats-cut-')) ?? '')

describe.each<[string, () => string | Promise<string>, (dir: string) => unknown]>([
  ['truncate', written, (dir) => run(Truncate, [dir, '--to-offset', '2', '--yes'])],
  [
    'truncate --no-backup',
    written,
    (dir) => run(Truncate, [dir, '--to-offset', '5', '--yes', '--no-backup']),
  ],
  ['recover', damaged, (dir) => run(Recover, [dir, '--accept-loss'])],
  ['restore', truncated, (dir) => run(Restore, [backupIn(dir)])],
  ['a log in a descriptor pool', written, truncateInPool],
  [
    'the recovery of openLog',
    damaged,
    async (dir) => (await openLog(dir, { acceptLoss: true, onNote: () => undefined })).close(),
  ],
])('%s', (_, prepare, change) => {
  test('gives the same files as without hard links, and the other links keep their bytes', async () => {
    const dir = await prepare()
    chmodSync(join(dir, FIRST), 0o640)
    const { mode } = statSync(join(dir, FIRST))
    const [plain, other, before] = [newPartition(), linkedTo(dir), filesIn(dir)]
    cpSync(dir, plain, { recursive: true })
    await change(dir)
    await change(plain)
    expect(filesIn(other)).toEqual(before)
    expect(filesIn(dir)).not.toEqual(before)
    expect(filesIn(dir)).toEqual(filesIn(plain))
    expect(statSync(join(dir, FIRST)).mode).toBe(mode)
  })

  test('removes the copy that a kill has left, and keeps it in no backup', async () => {
    const dir = await prepare()
    linkedTo(dir)
    writeFileSync(unsharedDraftPath(join(dir, FIRST)), 'half')
    await change(dir)
    const names = readdirSync(dir, { recursive: true, encoding: 'utf8' })
    expect(names.filter((name) => UNSHARED_DRAFT_END.test(name))).toEqual([])
  })

  test('changes nothing without room for the copy', async () => {
    const dir = await prepare()
    linkedTo(dir)
    const before = [readdirSync(dir), filesIn(dir)]
    leaveNoRoomForCopies()
    await expect(Promise.resolve(dir).then(change)).rejects.toThrow('has another hard link')
    expect([readdirSync(dir), filesIn(dir)]).toEqual(before)
  })
})

describe.each<[string, (dir: string) => Promise<unknown>]>([
  ['the command', (dir) => run(Append, [dir, '--value', 'x', '--config', `segment.ms=${2 ** 52}`])],
  [
    'openLog',
    async (dir) => {
      const log = await openLog(dir, { config: { 'segment.ms': 2 ** 52 } })
      await log.append({ value: 'x' }).finally(() => log.close())
    },
  ],
])('an append of %s to a linked segment', (_, append) => {
  const active = logFileName(7n)

  test('leaves the other link as it is', async () => {
    const dir = written()
    const [other, before] = [linkedTo(dir), filesIn(dir)]
    await append(dir)
    expect(filesIn(other)).toEqual(before)
    expect(filesIn(dir)[active]).not.toBe(before[active])
  })

  test('fails without room for the copy', async () => {
    const dir = written()
    const before = filesIn(linkedTo(dir))
    leaveNoRoomForCopies()
    await expect(append(dir)).rejects.toThrow('has another hard link')
    expect(filesIn(dir)[active]).toBe(before[active])
  })
})

test('a walk goes on after an append has replaced its file', () => {
  const batches = Array.from({ length: 500 }, (_, at) => batch(at))
  const dir = writeNumberedLog(newPartition(), [batches])
  linkedTo(dir)
  const log = Log.open(dir)
  onTestFinished(() => log.close())
  for (const { baseOffset } of log.batches())
    log.appendAsFollower(numberedBatch(batch(500 + Number(baseOffset))))
  expect(log.logEndOffset).toBe(1000n)
})

test('a link that is made while openLog has the log keeps its bytes', async () => {
  const dir = written()
  const log = await openLog(dir)
  const other = linkedTo(dir)
  const before = filesIn(other)
  await log.truncate({ toOffset: 2n })
  await log.append({ value: 'new' })
  const values: string[] = []
  for await (const { value } of log.read()) values.push(String(value))
  await log.close()
  expect(values).toEqual(['v0', 'v1', 'new'])
  expect(filesIn(other)).toEqual(before)
})

test('adopt with links leaves a damaged source as it is, and warns of no removal', () => {
  const warnings = processWarnings()
  const dir = damaged()
  const before = filesIn(dir)
  const logDir = join(temporaryDir(), 'new')
  expect(() => adopt([dir], logDir, { link: true })).toThrow('nothing was changed')
  expect(adopt([dir], logDir, { link: true, acceptLoss: true }).partitions).toMatchObject([
    { logEndOffset: 1n },
  ])
  expect(filesIn(dir)).toEqual(before)
  expect(warnings).toEqual([])
})

describe('in memory', () => {
  const DIR = '/data/t-0'

  /** The linked segment has the offsets 0 to 2, and the next one begins at 10. */
  function opened(): { fs: FaultFileSystem; log: Log; before: string | undefined } {
    const fs = new FaultFileSystem()
    const log = Log.open(DIR, { fs, config: { 'segment.index.bytes': '120' } })
    for (const at of [0, 1, 2]) log.appendAsFollower(numberedBatch(batch(at)))
    log.roll(10n)
    log.appendAsFollower(numberedBatch(batch(10)))
    log.flush()
    fs.link(join(DIR, FIRST), '/other')
    fs.syncDirectory('/')
    return { fs, log, before: fs.contents()['/other'] }
  }

  test('a segment that becomes the active one without losing a byte is copied too', () => {
    const { fs, log, before } = opened()
    log.truncateTo(5n)
    log.appendAsFollower(numberedBatch(batch(5)))
    expect(log.segments).toHaveLength(1)
    expect(fs.contents()['/other']).toBe(before)
  })

  test('a power loss at any step keeps the other link and the records that stay, and leaves no copy', () => {
    const { fs, log, before } = opened()
    const disks: FaultFileSystem[] = []
    fs.onOperation = () =>
      disks.push(fs.processDeath(), fs.powerLoss({ data: 'none', names: 'all', seed: 0 }))
    log.truncateTo(2n)
    for (const disk of disks) {
      const reopened = Log.open(DIR, { fs: disk, lock: { isAlive: () => false } })
      expect([2n, 3n, 11n]).toContain(reopened.logEndOffset)
      expect(reopened.segments[0]?.readNextOffset()).toBeGreaterThanOrEqual(2n)
      reopened.close()
      expect(disk.contents()['/other']).toBe(before)
      expect(disk.list(DIR).filter((name) => UNSHARED_DRAFT_END.test(name))).toEqual([])
    }
  })
})
