import { describe, expect, test } from 'vitest'
import { StorageIoError } from '../../../../src/base/errors.ts'
import { compactPartition } from '../../../../src/operations/compact/run.ts'
import { erasePartition } from '../../../../src/operations/erase/run.ts'
import { OffsetSet } from '../../../../src/operations/repair/offset-set.ts'
import { recoverPartition } from '../../../../src/operations/recover/partition.ts'
import { readBackupManifest } from '../../../../src/sources/locate/partition/backup-manifests.ts'
import { restoreBackup } from '../../../../src/operations/repair/undo/run.ts'
import { retainPartition } from '../../../../src/operations/retain/partition.ts'
import { truncatePartition } from '../../../../src/operations/truncate/run.ts'
import { readLogDirState, replaceFile, storageIoError } from '../../../../src/storage/index.ts'
import type { FaultFileSystem } from '../../../support/fault-file-system.ts'
import {
  appendRecord,
  BACKUP,
  CLEAN_MARKER,
  closedDisk,
  DIR,
  filesOf,
  leaveSwap,
  openWriter,
  repairOptions,
  restarted,
  TARGET,
} from '../../../support/dirs/repair-disk.ts'
import {
  flip,
  logBytes,
  logsOf,
  nth,
  storedBatches,
} from '../../../support/dirs/written-replicas.ts'

function truncate(fs: FaultFileSystem, offset = 6n, backup = true): void {
  truncatePartition(TARGET, { kind: 'to-offset', offset }, repairOptions(fs, { backup }))
}

function erase(fs: FaultFileSystem, offset: bigint, backup = true): void {
  const offsets = OffsetSet.of([{ firstOffset: offset, lastOffset: offset }])
  const found = { offsets, damage: [], isUnparsed: false, revivedKeys: [] }
  erasePartition(TARGET, found, repairOptions(fs, { backup }))
}

function expectRefused(fs: FaultFileSystem, message = 'was written to after'): void {
  const before = filesOf(fs)
  for (const dryRun of [true, false])
    expect(() => restoreBackup(BACKUP, repairOptions(fs, { dryRun }))).toThrow(message)
  expect(filesOf(fs)).toEqual(before)
}

test('refuses a manifest that does not account for all bytes of a file', () => {
  const fs = closedDisk()
  truncate(fs)
  const manifest = readBackupManifest(fs, BACKUP)
  const files = manifest.files.map((entry) => ({ ...entry, from: 0 }))
  replaceFile(fs, `${BACKUP}/manifest.json`, Buffer.from(JSON.stringify({ ...manifest, files })))
  expectRefused(fs, 'does not account for all bytes of 00000000000000000000.log')
})

test('refuses the end of a segment that retention has removed since', () => {
  const fs = closedDisk()
  leaveSwap(fs)
  recoverPartition(TARGET, repairOptions(fs))
  retainPartition(TARGET, repairOptions(fs, { backup: false, config: { 'retention.bytes': '1' } }))
  expectRefused(fs)
})

test('refuses a segment that compaction has merged into another since', () => {
  const fs = closedDisk()
  erase(fs, 25n)
  compactPartition(
    TARGET,
    repairOptions(fs, { backup: false, config: { 'cleanup.policy': 'compact' } }),
  )
  expectRefused(fs)
})

test('refuses a segment that a later erasure has renamed', () => {
  const fs = closedDisk()
  erase(fs, 25n)
  const second = nth(logsOf(DIR, fs), 1)
  const batches = storedBatches(DIR, fs).filter(({ path }) => path === second)
  // An erasure of the end of a segment moves the next one's base offset.
  for (let offset = nth(batches, 0).offset - 3n; offset < nth(batches, 1).offset; offset++)
    erase(fs, offset, false)
  expect(fs.exists(second)).toBe(false)
  expectRefused(fs)
})

test('puts the files of a read-only backup back, and fails only to remove it', () => {
  const fs = closedDisk()
  const before = logBytes(DIR, fs)
  truncate(fs)
  fs.onOperation = (operation, _, path) => {
    if (path.startsWith(BACKUP)) throw storageIoError(operation, path, { code: 'EROFS' })
  }
  expect(() => restoreBackup(BACKUP, repairOptions(fs))).toThrow('remove')
  expect(logBytes(DIR, fs)).toEqual(before)
})

test('the clean marker stays away if a segment cannot be put back', () => {
  const fs = closedDisk()
  truncate(fs)
  fs.failWhen((operation, _, path) => operation === 'write' && path.endsWith('.log'))
  expect(() => restoreBackup(BACKUP, repairOptions(fs))).toThrow(StorageIoError)
  expect(fs.exists(CLEAN_MARKER)).toBe(false)
})

test('can be repeated whichever sectors of a rewritten segment have reached the disk', () => {
  const fs = closedDisk()
  const before = logBytes(DIR, fs)
  erase(fs, 1n)
  const crashes: FaultFileSystem[] = []
  fs.onOperation = (operation, _, path) => {
    if (operation === 'link' && path.startsWith(BACKUP))
      throw new StorageIoError('the backup is on another disk')
    if (operation !== 'sync' || !path.endsWith('.log')) return
    for (let seed = 0; seed < 16; seed++)
      crashes.push(fs.powerLoss({ data: 'subset', names: 'all', seed }))
  }
  restoreBackup(BACKUP, repairOptions(fs))
  expect(crashes).not.toHaveLength(0)
  for (const after of crashes) {
    restoreBackup(BACKUP, repairOptions(restarted(after)))
    expect(logBytes(DIR, after)).toEqual(before)
  }
})

describe('after an interrupted repair', () => {
  /** The repair fails at the first operation that matches, such as `rename /data/events-0/…`. */
  function interrupted(
    repair: (fs: FaultFileSystem) => void,
    at = /^create .*kafka_cleanshutdown/,
  ): FaultFileSystem {
    const fs = closedDisk()
    fs.failWhen((operation, _, path) => at.test(`${operation} ${path}`))
    expect(() => repair(fs)).toThrow(StorageIoError)
    fs.failWhen(undefined)
    return fs
  }
  const EARLY = /^rename .*\.log$/

  test.each<[string, (fs: FaultFileSystem) => void]>([
    ['an append', (fs) => appendRecord(fs)],
    ['a deeper truncation', (fs) => truncate(fs, 3n, false)],
    ['an erasure', (fs) => erase(fs, 4n, false)],
    [
      'a new segment',
      (fs) => replaceFile(fs, `${DIR}/00000000000000000050.log`, Buffer.from('newer')),
    ],
    [
      'half a compaction',
      (fs) => replaceFile(fs, `${nth(logsOf(DIR, fs), 0)}.swap`, Buffer.from('merged')),
    ],
  ])('refuses if %s has followed', (_, change) => {
    const fs = interrupted(truncate)
    change(fs)
    expectRefused(fs)
  })

  test('refuses if a segment that the repair left alone has grown', () => {
    const fs = interrupted((fs) => erase(fs, 10n))
    appendRecord(fs)
    expectRefused(fs)
  })

  test('does not bring back a record that was erased since', () => {
    const fs = interrupted(truncate, EARLY)
    erase(fs, 10n, false)
    expectRefused(fs)
  })

  test.each<[string, (fs: FaultFileSystem) => void]>([
    ['the log was recovered', (fs) => openWriter(fs).close({ flush: true })],
    ['the repair was repeated', (fs) => truncate(fs)],
  ])('restores the log with a note, although %s', (_, change) => {
    const fs = interrupted(truncate, EARLY)
    change(fs)
    const { findings } = restoreBackup(BACKUP, repairOptions(fs))
    expect(findings[0]?.message).toContain('"truncate" or its undoing was interrupted')
    expect(logBytes(DIR, fs)).toEqual(logBytes(DIR, closedDisk()))
  })

  test('leaves indexes that may be half rebuilt to the next recovery', () => {
    const fs = interrupted((fs) => {
      flip(nth(storedBatches(DIR, fs), -1), 70, 0, fs)
      recoverPartition(TARGET, { ...repairOptions(fs), recoveryPoint: 0n, acceptLoss: true })
    }, /^truncate .*\.log$/)
    restoreBackup(BACKUP, repairOptions(fs))
    expect(readLogDirState(fs, DIR)).toMatchObject({ recoveryPoint: 0n, cleanShutdown: false })
    expect(fs.list(DIR)).toContain('.lock')
  })
})
