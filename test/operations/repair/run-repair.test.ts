import { describe, expect, test } from 'vitest'
import { PartitionLockedError } from '../../../src/base/errors.ts'
import { refillPartition } from '../../../src/operations/recover/refill/partition.ts'
import { LogCopy } from '../../../src/operations/recover/refill/log-copy.ts'
import { reindexPartition } from '../../../src/operations/reindex/run.ts'
import { restoreBackup } from '../../../src/operations/repair/undo/run.ts'
import type { RepairOptions } from '../../../src/operations/repair/run-repair.ts'
import { truncatePartition } from '../../../src/operations/truncate/run.ts'
import { PartitionLock, replaceFile, LogDirSession } from '../../../src/storage/index.ts'
import type { FaultFileSystem } from '../../support/fault-file-system.ts'
import {
  appendRecord,
  BACKUP,
  closedDisk,
  DIR,
  filesOf,
  repairOptions,
  REPLICA,
  TARGET,
} from '../../support/dirs/repair-disk.ts'
import {
  flip,
  logBytes,
  nth,
  storedBatches,
  writeReplica,
} from '../../support/dirs/written-replicas.ts'

const truncate = (options: RepairOptions) =>
  truncatePartition(TARGET, { kind: 'to-offset', offset: 6n }, options)

describe.each<
  [string, (options: RepairOptions) => unknown, ((options: RepairOptions) => unknown)?]
>([
  ['truncate', truncate],
  ['truncate --no-backup', (options) => truncate({ ...options, backup: false })],
  [
    'reindex',
    (options) => reindexPartition(TARGET, options),
    ({ fs }) => replaceFile(fs, `${DIR}/00000000000000000000.index`, Buffer.alloc(8, 1)),
  ],
  ['restore', (options) => restoreBackup(BACKUP, options), truncate],
])('%s changes nothing if, after its plan, another writer', (_, repair, prepare) => {
  test.each<[string, (fs: FaultFileSystem) => unknown, string]>([
    ['appends a record', (fs) => appendRecord(fs), 'was written to'],
    ['locks the partition', (fs) => PartitionLock.acquire(fs, DIR), 'open for writing'],
    ['locks the log directory', (fs) => LogDirSession.begin(fs, '/data', {}), 'process'],
  ])('%s', (_, disturb, message) => {
    const fs = closedDisk()
    prepare?.(repairOptions(fs))
    let expected: unknown
    const beforeChange = (): void => {
      disturb(fs)
      expected = filesOf(fs)
    }
    expect(() => repair(repairOptions(fs, { beforeChange }))).toThrow(message)
    expect(filesOf(fs)).toEqual(expected)
  })
})

test('nothing is changed if the manifest of the backup cannot be written', () => {
  const fs = closedDisk()
  const before = filesOf(fs)
  fs.failWhen((operation, _, path) => operation === 'write' && path.includes('manifest'))
  expect(() => truncate(repairOptions(fs))).toThrow('nothing was changed')
  expect(filesOf(fs)).toEqual(before)
})

test('the backup stays if another writer takes the partition after segments were replaced', () => {
  const fs = closedDisk()
  const dir = writeReplica('/other/events-0', { fs, ...REPLICA })
  flip(nth(storedBatches(DIR, fs), 1), 70, 0, fs)
  const damaged = logBytes(DIR, fs)
  let lock: PartitionLock | undefined
  fs.onOperation = (operation, _, path) => {
    if (operation === 'remove' && path === '/data/.lock') lock ??= PartitionLock.acquire(fs, DIR)
  }
  expect(() =>
    refillPartition(TARGET, [new LogCopy(fs, { dir, displayPath: dir })], repairOptions(fs)),
  ).toThrow(PartitionLockedError)
  expect(logBytes(DIR, fs)).not.toEqual(damaged)
  lock?.release()
  restoreBackup(BACKUP, repairOptions(fs))
  expect(logBytes(DIR, fs)).toEqual(damaged)
})
