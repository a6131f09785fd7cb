import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Copy from '../../../src/commands/copy.ts'
import Erase from '../../../src/commands/erase.ts'
import Recover from '../../../src/commands/recover.ts'
import Restore from '../../../src/commands/restore.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { retainPartition } from '../../../src/operations/retain/partition.ts'
import { backupsElsewhere, logFileName, storageIoError } from '../../../src/storage/index.ts'
import { closedDisk, DIR, repairOptions, TARGET } from '../../support/dirs/repair-disk.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { logsOf, nth } from '../../support/dirs/written-replicas.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const NOW = '--now=2036-01-01T00:00:00Z'
const POINTER = 'kafkats-backup-20360101T000000Z'
const BACKUP = join('t-0', 'kafkats-cut-20360101T000000Z')

/** The keys ann, eve, eve and bob each have a segment. */
async function partition(): Promise<string> {
  const dir = join(temporaryDir(), 't-0')
  for (const key of ['ann', 'eve', 'eve', 'bob'])
    await succeeds(Append, dir, `--key=${key}`, '--value=x', '--config=segment.bytes=100')
  return dir
}

const eraseForGood = (dir: string, key: string) =>
  runCommand(Erase, [dir, `--key=${key}`, '--no-backup'])

const pointersIn = (dir: string): string[] =>
  readdirSync(dir).filter((name) => name.startsWith('kafkats-backup-'))

function damageFirstSegment(dir: string): void {
  const path = join(dir, logFileName(0n))
  writeFileSync(path, readFileSync(path).fill(1, 30, 34))
}

it.each<[string, (dir: string, ...flags: string[]) => Promise<unknown>]>([
  ['erase', (...argv) => succeeds(Erase, ...argv, '--key=eve')],
  ['truncate', (...argv) => succeeds(Truncate, ...argv, '--to-offset=1')],
  ['retain', (...argv) => succeeds(Retain, ...argv, '--config=retention.bytes=0')],
  ['compact', (...argv) => succeeds(Compact, ...argv, '--config=cleanup.policy=compact')],
  [
    'recover',
    (dir, ...flags) => {
      damageFirstSegment(dir)
      return succeeds(Recover, dir, ...flags)
    },
  ],
])('erase finds the backup of %s below --backup-dir, until it is gone', async (_, repair) => {
  const [dir, disk] = [await partition(), temporaryDir()]
  const backup = join(disk, BACKUP)
  await repair(dir, `--backup-dir=${disk}`, '--yes', NOW)
  expect(readFileSync(join(dir, POINTER), 'utf8')).toBe(`${backup}\n`)
  expect((await runCommand(Erase, [dir, '--key=zed'])).stdout).toContain(`searched: ${backup}`)
  expect((await eraseForGood(dir, 'zed')).exitStatus).toBe(0)
  const { exitStatus, stderr } = await eraseForGood(dir, 'eve')
  expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(`still in ${backup}: `)])

  rmSync(backup, { recursive: true })
  const deleted = await eraseForGood(dir, 'eve')
  expect([deleted.exitStatus, deleted.stdout.includes(backup)]).toEqual([0, false])
  rmSync(join(disk, 't-0'), { recursive: true })
  const unmounted = await eraseForGood(dir, 'eve')
  expect([unmounted.exitStatus, unmounted.stdout.includes(backup)]).toEqual([0, true])
})

it('backups of one second on two disks have a pointer each, which restore removes', async () => {
  const [dir, first, second] = [await partition(), temporaryDir(), temporaryDir()]
  const before = dirBytes(dir)
  await succeeds(Truncate, dir, '--to-offset=3', `--backup-dir=${first}`, '--yes', NOW)
  await succeeds(Truncate, dir, '--to-offset=1', `--backup-dir=${second}`, '--yes', NOW)
  const [older, newer] = [join(first, BACKUP), join(second, `${BACKUP}-2`)]
  expect(pointersIn(dir)).toEqual([POINTER, `${POINTER}-2`])
  for (const backup of [newer, older]) await succeeds(Restore, backup)
  expect(dirBytes(dir)).toEqual(before)
})

it('a pointer is no finding of verify, and a copy does not get it', async () => {
  const [dir, copy] = [await partition(), join(temporaryDir(), 't-0')]
  await succeeds(Truncate, dir, '--to-offset=3', `--backup-dir=${temporaryDir()}`, '--yes')
  expect(pointersIn(dir)).toHaveLength(1)
  expect(await succeeds(Verify, dir, '--json')).not.toContain('kafkats-backup')
  expect(await runCommand(Copy, [dir, copy])).toMatchObject({ exitStatus: 0, stderr: '' })
  expect(pointersIn(copy)).toEqual([])
})

it('a backup that fails leaves no pointer', async () => {
  const [dir, disk] = [await partition(), temporaryDir()]
  writeFileSync(join(disk, 't-0'), '')
  const argv = [dir, '--to-offset=3', `--backup-dir=${disk}`, '--yes']
  expect((await runCommand(Truncate, argv)).exitStatus).toBe(1)
  expect(pointersIn(dir)).toEqual([])
})

it('a file that names no backup of its time is passed over', async () => {
  const [dir, other] = [await partition(), join(temporaryDir(), 'other')]
  mkdirSync(other)
  cpSync(join(dir, logFileName(1n)), join(other, logFileName(1n)))
  for (const text of [`${other}\n`, '', '\0\0', basename(BACKUP)]) {
    writeFileSync(join(dir, POINTER), text)
    expect((await eraseForGood(dir, 'eve')).exitStatus).toBe(0)
  }
})

it('on a full disk the pointer is written as soon as a segment is gone', () => {
  const fs = closedDisk()
  const [first, second] = [nth(logsOf(DIR, fs), 0), nth(logsOf(DIR, fs), 1)]
  fs.onOperation = (operation, _, path) => {
    if (operation === 'write' && path.startsWith('/data') && fs.exists(first))
      throw storageIoError('write to', path, { code: 'ENOSPC' })
    if (operation === 'remove' && path === second) known.push(...backupsElsewhere(fs, DIR))
  }
  const known: string[] = []
  const options = repairOptions(fs, { backupDir: '/other', config: { 'retention.bytes': '0' } })
  const { backup } = retainPartition(TARGET, options)
  expect([known, backupsElsewhere(fs, DIR)]).toEqual([[backup], [backup]])
})
