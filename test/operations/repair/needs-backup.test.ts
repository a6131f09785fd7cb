import { readFileSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Recover from '../../../src/commands/recover.ts'
import {
  type PartitionRecoveryOptions,
  recoverPartition,
} from '../../../src/operations/recover/partition.ts'
import { reindexPartition } from '../../../src/operations/reindex/run.ts'
import { hasWork, type RepairResult } from '../../../src/operations/repair/result.ts'
import { truncatePartition } from '../../../src/operations/truncate/run.ts'
import { restoreBackup } from '../../../src/operations/repair/undo/run.ts'
import {
  diskFileSystem,
  readSnapshotFile,
  replaceFile,
  snapshotFileName,
  writeOffsetCheckpoint,
} from '../../../src/storage/index.ts'
import {
  encodeSnapshotEntries,
  writeSnapshotFile,
} from '../../../src/storage/producers/snapshot.ts'
import type { FaultFileSystem } from '../../support/fault-file-system.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { DAMAGES, DIRS, killedDozen, POINTS } from '../../support/dirs/dozen-partitions.ts'
import { CLEAN_MARKER, filesOf, repairOptions } from '../../support/dirs/repair-disk.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { logsOf, NOW, nth } from '../../support/dirs/written-replicas.ts'
import { needLinux } from '../../support/linux.ts'
import { runCommand } from '../../support/run-command.ts'

type Change = (fs: FaultFileSystem) => void

const dir = nth(DIRS, 0)
const target = { dir, displayPath: dir }
const EPOCHS = join(dir, 'leader-epoch-checkpoint')
const OWN_FILES = new RegExp(`^${dir}/[^/]+$`)

const recover = (fs: FaultFileSystem, own: Partial<PartitionRecoveryOptions> = {}): RepairResult =>
  recoverPartition(target, repairOptions(fs, { acceptLoss: true, ...own }))
const END = recover(killedDozen(), { dryRun: true }).logEndOffset

const beside = (fs: FaultFileSystem, n: number, suffix: string): string =>
  nth(logsOf(dir, fs), n).replace(/log$/, suffix)

const newEpochAt =
  (offset: bigint): Change =>
  (fs) => {
    const [, count, ...lines] = fs.readFile(EPOCHS, Infinity).toString().trim().split('\n')
    const text = [0, Number(count) + 1, ...lines, `99 ${offset}`, ''].join('\n')
    replaceFile(fs, EPOCHS, Buffer.from(text))
  }

const straySnapshot: Change = (fs) =>
  fs.copy(beside(fs, -1, 'snapshot'), join(dir, snapshotFileName(END - 1n)))

const deletedSegment: Change = (fs) => fs.copy(beside(fs, 0, 'log'), beside(fs, 0, 'log.deleted'))

function killed(...changes: readonly Change[]): FaultFileSystem {
  const fs = killedDozen()
  for (const change of changes) change(fs)
  return fs
}

describe('after a crash', () => {
  it.each<[string, Change]>([
    ['preallocated indexes', () => undefined],
    ['an index with entries', (fs) => replaceFile(fs, beside(fs, -1, 'index'), Buffer.of(7), 80)],
    ['a stray snapshot', straySnapshot],
    ['an unused leader epoch', newEpochAt(END)],
    ['a deleted segment', deletedSegment],
    ['a deleted index', (fs) => replaceFile(fs, beside(fs, 0, 'index.deleted'), Buffer.of(1))],
    [
      'a wrong index above the recovery point',
      (fs) => {
        writeOffsetCheckpoint(fs, POINTS, new Map())
        replaceFile(fs, beside(fs, 0, 'timeindex'), Buffer.alloc(12, 1))
      },
    ],
  ])('there is no work and no backup for %s', (_, change) => {
    const [fs, without] = [killed(change), killed(change)]
    expect(hasWork(recover(fs, { dryRun: true }))).toBe(false)
    const result = recover(fs)
    expect(result).toMatchObject({ backup: null, transactionsLeftOpen: [] })
    expect(result.filesChanged.length).toBeGreaterThan(2)
    recover(without, { backup: false })
    expect(filesOf(fs)).toEqual(filesOf(without))
  })

  it('a snapshot that lacks only expired producers gets no backup', () => {
    const ended = killed()
    recover(ended)
    const path = join(dir, snapshotFileName(END))
    expect(readSnapshotFile(ended, path)).not.toEqual([])
    const forgetful: Change = (fs) => writeSnapshotFile(fs, path, [encodeSnapshotEntries([])])
    expect(recover(killed(forgetful), { now: NOW + 2n * 86_400_000n }).backup).toBeNull()
    expect(recover(killed(forgetful)).backup).not.toBeNull()
  })

  it.each<[string, Change, Partial<PartitionRecoveryOptions>?]>([
    ['a torn end', (fs) => DAMAGES['a torn end'](fs, dir)],
    ['a lost end', (fs) => DAMAGES['a lost end'](fs, dir)],
    ['a leader epoch beyond the end', newEpochAt(END + 1n)],
    ['a wrong snapshot', (fs) => replaceFile(fs, beside(fs, -1, 'snapshot'), Buffer.alloc(9, 1))],
    ['a clean marker that is wrong', (fs) => replaceFile(fs, CLEAN_MARKER, Buffer.alloc(0))],
    [
      'a wrong transaction index',
      (fs) => replaceFile(fs, beside(fs, -1, 'txnindex'), Buffer.alloc(34, 1).fill(0, 0, 2)),
    ],
    [
      'a wrong index that a broker trusts',
      (fs) => replaceFile(fs, beside(fs, 0, 'timeindex'), Buffer.alloc(12, 1)),
      { recoveryPoint: 0n },
    ],
  ])('%s gets a backup of all files', (_, change, options) => {
    const fs = killed(straySnapshot, change)
    const before = filesOf(fs, OWN_FILES)
    const { backup } = recover(fs, options)
    expect(filesOf(fs, OWN_FILES)).not.toEqual(before)
    restoreBackup(backup ?? '', repairOptions(fs))
    expect(filesOf(fs, OWN_FILES)).toEqual(before)
  })

  it('a backup that can still be restored gets the next one before it', () => {
    const fs = killed((disk) => DAMAGES['a torn end'](disk, dir))
    const before = filesOf(fs, OWN_FILES)
    const first = recover(fs, { config: { 'index.interval.bytes': '1' } })
    const second = recover(fs, { config: { 'index.interval.bytes': '9999' } })
    expect(hasWork(second)).toBe(false)
    for (const { backup } of [second, first]) restoreBackup(backup ?? '', repairOptions(fs))
    expect(filesOf(fs, OWN_FILES)).toEqual(before)
  })

  it('that next backup has no deleted segment', () => {
    const fs = killed((disk) => DAMAGES['a torn end'](disk, dir))
    const before = filesOf(fs, OWN_FILES)
    const first = recover(fs, { config: { 'index.interval.bytes': '1' } })
    deletedSegment(fs)
    const second = recover(fs, { config: { 'index.interval.bytes': '9999' } })
    expect(fs.list(second.backup ?? '').filter((name) => name.includes('.log'))).toEqual([])
    for (const { backup } of [second, first]) restoreBackup(backup ?? '', repairOptions(fs))
    expect(filesOf(fs, OWN_FILES)).toEqual(before)
  })

  it('reindex has no work and makes no backup either', () => {
    const fs = killed((disk) => replaceFile(disk, beside(disk, -1, 'index'), Buffer.of(7), 80))
    const result = reindexPartition(target, repairOptions(fs))
    expect(result.filesChanged).not.toEqual([])
    expect([hasWork(result), result.backup]).toEqual([false, null])
  })

  it('a truncation makes a backup only if it removes records', () => {
    const truncate = (offset: bigint): RepairResult =>
      truncatePartition(target, { kind: 'to-offset', offset }, repairOptions(killed(straySnapshot)))
    expect(truncate(END).backup).toBeNull()
    expect(truncate(1n).backup).not.toBeNull()
  })
})

describe('on the disk of a killed Kafka', () => {
  const FLAGS = ['--config=index.interval.bytes=512', '--now=2026-01-01T00:00:00Z']

  it('backups and restored files keep their holes', async () => {
    needLinux()
    const ledger = copyFixture('crash/ledger-0')
    const files = ['index', 'timeindex', 'log'].map((suffix) =>
      join(ledger, `00000000000000000160.${suffix}`),
    )
    truncateSync(nth(files, 2), 7000)
    for (const file of files) truncateSync(file, 12 * 2 ** 18)
    const before = dirBytes(ledger)
    const run = await runCommand(Recover, [ledger, '--json', '--yes', ...FLAGS])
    const backup = (JSON.parse(run.stdout) as RepairResult).backup ?? ''
    const { files: entries } = JSON.parse(readFileSync(join(backup, 'manifest.json'), 'utf8')) as {
      files: { kept: string | null; bytes: number }[]
    }
    const large = entries.flatMap(({ kept, bytes }) => (bytes > 2 ** 20 ? (kept ?? []) : []))
    const usedBytes = (path: string): number => statSync(path).blocks * 512
    expect(large).toContainEqual(expect.stringMatching(/\.log\./))
    expect(large).toContainEqual(expect.stringMatching(/index/))
    for (const name of large) expect(usedBytes(join(backup, name))).toBeLessThan(2 ** 16)
    restoreBackup(backup, repairOptions(diskFileSystem))
    expect(dirBytes(ledger)).toEqual(before)
    for (const file of files) expect(usedBytes(file)).toBeLessThan(2 ** 16)
  })
})
