import { expect, test } from 'vitest'
import { StorageIoError } from '../../../../src/base/errors.ts'
import { refillPartition } from '../../../../src/operations/recover/refill/partition.ts'
import { LogCopy } from '../../../../src/operations/recover/refill/log-copy.ts'
import { FaultFileSystem } from '../../../support/fault-file-system.ts'
import {
  flip,
  INDEX_CONFIG,
  logBytes,
  logsOf,
  NOW,
  nth,
  removeSegment,
  storedBatches,
  writeReplica,
} from '../../../support/dirs/written-replicas.ts'
import { verified } from '../../../support/verified.ts'
import { isTaken } from '../../../support/part.ts'

const [DIR, OTHER] = ['/a/events-0', '/b/events-0']

/** A damaged batch, a lost segment with an abort marker, and a damaged last batch. With `isLossy` no replica has the first. */
function damagedDisk(isLossy: boolean): FaultFileSystem {
  const fs = new FaultFileSystem()
  writeReplica(DIR, { fs, segmentBytes: 1200, batches: 18 })
  writeReplica(OTHER, { fs, segmentBytes: 1700, batches: 18 })
  const batches = storedBatches(DIR, fs)
  for (const index of [1, -1]) flip(nth(batches, index), 70, 0, fs)
  removeSegment(nth(logsOf(DIR, fs), 1), fs)
  fs.syncDirectory(DIR)
  if (isLossy) flip(nth(storedBatches(OTHER, fs), 1), 70, 0, fs)
  return fs
}

function refill(fs: FaultFileSystem, acceptLoss: boolean): Buffer {
  // Their owner is this process, which lives on.
  for (const lock of ['/a/.lock', `${DIR}/.lock`]) if (fs.exists(lock)) fs.remove(lock)
  const options = {
    fs,
    config: INDEX_CONFIG,
    now: NOW,
    dryRun: false,
    backup: true,
    brokerIsStopped: true,
    acceptLoss,
  }
  refillPartition(
    { dir: DIR, displayPath: DIR },
    [new LogCopy(fs, { dir: OTHER, displayPath: OTHER })],
    options,
  )
  return logBytes(DIR, fs)
}

function expectFinished(fs: FaultFileSystem, isLossy: boolean, bytes: Buffer, when: string): void {
  expect(refill(fs, isLossy).equals(bytes), when).toBe(true)
  const { findings } = verified([DIR], { fileSystem: fs })
  expect(
    findings.filter(({ severity }) => severity !== 'info'),
    when,
  ).toEqual([])
}

test.each([false, true])(
  'after a crash at any operation, the same command finishes the work (loss: %s)',
  (isLossy) => {
    const repaired = refill(damagedDisk(isLossy), isLossy)
    const fs = damagedDisk(isLossy)
    fs.onOperation = (operation, n, path) => {
      if (!isTaken(n + Number(isLossy), 4)) return
      for (const after of [
        fs.processDeath(),
        fs.powerLoss({ data: 'subset', names: 'prefix', seed: n }),
      ]) {
        expectFinished(after, isLossy, repaired, `${operation} of ${path}`)
      }
    }
    refill(fs, isLossy)
    fs.onOperation = undefined
    expect(logBytes(DIR, fs.powerLoss({ data: 'none', names: 'none', seed: 0 }))).toEqual(repaired)
  },
)

test('after a failure of any operation, the same command finishes the work', () => {
  const counted = damagedDisk(false)
  const first = counted.operations
  refill(counted, false)
  for (let failing = first + 1; failing <= counted.operations; failing++) {
    if (!isTaken(failing, 3)) continue
    const fs = damagedDisk(false)
    fs.failWhen((_, n) => n === failing)
    try {
      refill(fs, false)
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
    }
    expectFinished(fs.processDeath(), false, logBytes(OTHER, counted), `operation ${failing}`)
  }
})
