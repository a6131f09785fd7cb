import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Copy from '../../../src/commands/copy.ts'
import Diff from '../../../src/commands/diff.ts'
import Groups from '../../../src/commands/groups.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Redact from '../../../src/commands/redact.ts'
import Verify from '../../../src/commands/verify.ts'
import {
  diskFileSystem,
  logFileName,
  NewPartitions,
  storageIoError,
} from '../../../src/storage/index.ts'
import { PartitionLock } from '../../../src/storage/locks/partition-lock.ts'
import { OWN_JOURNALS } from '../../../src/storage/journal/journal.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** Calls `disturb` when a command begins to copy its second partition. */
function duringCopy(disturb: () => void): () => void {
  const makeDirectory = diskFileSystem.makeDirectory.bind(diskFileSystem)
  let count = 0
  const spy = vi.spyOn(diskFileSystem, 'makeDirectory').mockImplementation((dir) => {
    makeDirectory(dir)
    if (/unfinished.+-\d+$/.test(dir) && ++count === 2) disturb()
  })
  atEndOfTest(() => spy.mockRestore())
  return () => spy.mockRestore()
}

const SOURCES = ['keyed-0', 'keyed-1', 'keyed-2'].map((name) =>
  join(FIXTURES, 'broker-4.1.0', name),
)
const fillDisk = (): never => {
  throw storageIoError('write to', 'copy', { code: 'ENOSPC' })
}

describe.each([
  ['copy', Copy, []],
  ['copy to a new topic', Copy, ['--topic=wider', '--partitions=30']],
  ['redact', Redact, ['--output']],
  ['adopt', Adopt, ['--into']],
] as const)('an unfinished %s', (_, command, flag) => {
  it.each([
    ['SIGINT', () => void process.emit('SIGINT', 'SIGINT'), 130],
    ['SIGTERM', () => void process.emit('SIGTERM', 'SIGTERM'), 143],
    ['the disk is full', fillDisk, 1],
  ])('leaves nothing after %s, and can be repeated', async (cause, disturb, exitStatus) => {
    skipUnlessTaken(2)
    for (const name of ['new', '.']) {
      const dir = temporaryDir()
      const argv = [...SOURCES, ...flag, join(dir, name)]
      const stop = duringCopy(disturb)
      const run = await runCommand(command, argv)
      stop()
      expect(run).toMatchObject({ exitStatus })
      expect(run.stdout).toMatch(/^(nothing appended\n)?$/)
      expect(run.stderr).toContain(cause)
      expect(readdirSync(dir)).toEqual([])
      await succeeds(command, ...argv)
    }
  })

  it('that was killed has no partition yet, and is replaced', async () => {
    const [dir, killed] = [temporaryDir(), temporaryDir()]
    const filter = (path: string) => !path.endsWith('.lock')
    const stop = duringCopy(() => cpSync(dir, killed, { recursive: true, filter }))
    await succeeds(command, ...SOURCES, ...flag, dir)
    stop()
    expect(readdirSync(killed).filter((name) => name !== 'kafkats-unfinished')).toEqual([])
    expect((await runCommand(Verify, [killed])).output).toContain('only an unfinished copy')
    await succeeds(command, ...SOURCES, ...flag, killed)
    expect(readdirSync(killed)).toEqual(readdirSync(dir))
  })
})

describe('beside another copy', () => {
  const NAMES = ['keyed-0', 'keyed-1', 'keyed-2']
  const placesIn = (dir: string, names = NAMES) => names.map((name) => join(dir, name))
  /** Begins a copy as another command would, and gives each partition a segment. */
  function begun(dirs: readonly string[]): NewPartitions {
    const other = new NewPartitions(diskFileSystem, dirs, { locksAll: dirs.length > 1 })
    atEndOfTest(() => other.close())
    for (const dir of other.begin(dirs, [])) writeFileSync(join(dir, logFileName(0n)), 'theirs')
    return other
  }

  it.each([
    ['the same partitions', Copy, SOURCES],
    ['one of them', Copy, SOURCES.slice(1, 2)],
    ['a topic of that name', Copy, [...SOURCES, '--topic=keyed']],
    ['redacted partitions', Redact, [...SOURCES, '--output']],
  ] as const)('a copy of %s is refused and removes nothing', async (_, command, argv) => {
    const directory = temporaryDir()
    const other = begun(placesIn(directory))
    const run = await runCommand(command, [...argv, directory])
    expect(run.exitStatus).toBe(1)
    expect(run.stderr).toContain('writing')
    other.finish()
    for (const dir of placesIn(directory)) expect(readdirSync(dir)).toEqual([logFileName(0n)])
  })

  it('a copy holds its lock between its partitions, and takes none for each', async () => {
    const dir = temporaryDir()
    const acquire = vi.spyOn(PartitionLock, 'acquire')
    atEndOfTest(() => acquire.mockRestore())
    duringCopy(() => expect(() => begun(placesIn(dir, ['keyed-0']))).toThrow('is writing'))
    await succeeds(Copy, ...SOURCES, dir)
    expect(acquire).toHaveBeenCalledOnce()
    expect(readdirSync(dir)).toEqual(NAMES)
  })

  it('a copy keeps what the other has finished before it got the lock', () => {
    const dirs = placesIn(temporaryDir())
    const other = begun(dirs)
    other.place()
    // The list of the other copy counts as unfinished only outside the thread that wrote it.
    OWN_JOURNALS.clear()
    const late = new NewPartitions(diskFileSystem, dirs, { locksAll: true })
    other.finish()
    other.close()
    expect(() => late.begin(dirs, [])).toThrow('is not empty')
    late.close()
    for (const dir of dirs) expect(readdirSync(dir)).toEqual([logFileName(0n)])
  })

  it('copies of single partitions share a directory', async () => {
    const dir = temporaryDir()
    const other = begun(placesIn(dir, ['keyed-0']))
    const acquire = vi.spyOn(PartitionLock, 'acquire')
    atEndOfTest(() => acquire.mockRestore())
    await succeeds(Copy, ...SOURCES.slice(1, 2), dir)
    expect(acquire.mock.calls.map(([, dir]) => basename(dir))).toEqual(['keyed-1'])
    other.finish()
    other.close()
    expect(readdirSync(dir)).toEqual(['keyed-0', 'keyed-1'])
  })
})

it('a copy begins at the log start offset, inside a batch too', async () => {
  const [source, copy] = [
    join(FIXTURES, 'broker-4.1.0/trimmed-0'),
    join(temporaryDir(), 'trimmed-0'),
  ]
  mkdirSync(copy)
  expect(await succeeds(Copy, source, copy)).toContain('offsets 137 to 399')
  await succeeds(Diff, source, copy)
  expect(await succeeds(Read, copy)).toBe(await succeeds(Read, source))
  await succeeds(Verify, copy, '--deep', '--fail-on=warning')
  expect(await succeeds(Recover, source, '--salvage', temporaryDir())).toContain(
    'offsets 137 to 399',
  )
})

it('adopt renews the offsets that would expire', async () => {
  const logDir = copyFixture('broker-4.1.0')
  for (const [group, now] of [
    ['ancient', '2001-01-01'],
    ['active', '2999-01-01'],
  ] as const) {
    await succeeds(
      Groups,
      logDir,
      '--group',
      group,
      '--reset-offsets',
      '--topic=keyed',
      '--to-latest',
      '--execute',
      '--now',
      now,
    )
  }
  const into = temporaryDir()
  await succeeds(Adopt, logDir, '--into', into)
  expect(await succeeds(Groups, logDir, '--json')).toContain('"expired"')
  expect(await succeeds(Groups, into, '--json')).not.toContain('"expired"')
})

it.each(['v0-gzip', 'v1-gzip', 'v1-none'])(
  'a copy of messages %s begins at the log start offset',
  async (topic) => {
    const source = copyFixture(`legacy/${topic}-0`)
    writeFileSync(join(source, '../log-start-offset-checkpoint'), `0\n1\n${topic} 0 3\n`)
    const copy = join(temporaryDir(), 't-0')
    await succeeds(Copy, source, copy)
    expect(await succeeds(Read, copy)).toBe(await succeeds(Read, source))
    await succeeds(Verify, copy, '--deep', '--fail-on=warning')
  },
)
