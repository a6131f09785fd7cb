import { expect, test } from 'vitest'
import { Source } from '../../../../src/sources/locate/source.ts'
import { refillEach } from '../../../../src/operations/recover/refill/run.ts'
import { removeTree } from '../../../../src/storage/index.ts'
import { FaultFileSystem } from '../../../support/fault-file-system.ts'
import {
  INDEX_CONFIG,
  logBytes,
  NOW,
  writeReplica,
} from '../../../support/dirs/written-replicas.ts'
import { verified } from '../../../support/verified.ts'

const [DIR, OTHER] = ['/a/events-0', '/b/events-0']

async function rebuild(fs: FaultFileSystem): Promise<void> {
  // Their owner is this process, which lives on.
  for (const lock of ['/a/.lock', `${DIR}/.lock`]) if (fs.exists(lock)) fs.remove(lock)
  const options = {
    fs,
    config: INDEX_CONFIG,
    now: NOW,
    dryRun: false,
    backup: true,
    brokerIsStopped: true,
  }
  await refillEach(new Source(fs, [DIR], { takesLost: true }), new Source(fs, [OTHER]), options, {})
}

test('after a crash at any operation, the same command finishes a lost directory', async () => {
  const fs = new FaultFileSystem()
  for (const dir of [DIR, OTHER]) writeReplica(dir, { fs, segmentBytes: 1500, batches: 12 })
  removeTree(fs, DIR)
  fs.syncDirectory('/a')
  const crashes = new Map<FaultFileSystem, string>()
  fs.onOperation = (operation, n, path) => {
    crashes.set(fs.processDeath(), `death at ${operation} of ${path}`)
    crashes.set(
      fs.powerLoss({ data: 'subset', names: 'prefix', seed: n }),
      `power loss at ${operation} of ${path}`,
    )
  }
  await rebuild(fs)
  fs.onOperation = undefined
  const whole = logBytes(OTHER, fs)
  expect(logBytes(DIR, fs.powerLoss({ data: 'none', names: 'none', seed: 0 }))).toEqual(whole)
  for (const [after, when] of crashes) {
    await rebuild(after)
    expect(logBytes(DIR, after).equals(whole), when).toBe(true)
    const { findings } = verified([DIR], { fileSystem: after })
    expect(
      findings.filter(({ severity }) => severity !== 'info'),
      when,
    ).toEqual([])
  }
})
