import { hash } from 'node:crypto'
import { basename, dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { copyEach } from '../../../src/operations/copy/destination-dirs.ts'
import { copyPartition } from '../../../src/operations/copy/copy-partition.ts'
import { repairEach } from '../../../src/operations/repair/each-partition.ts'
import {
  type PartitionRecoveryOptions,
  RECOVERY,
} from '../../../src/operations/recover/partition.ts'
import { REINDEXING } from '../../../src/operations/reindex/run.ts'
import { restoreBackup } from '../../../src/operations/repair/undo/run.ts'
import { backupsIn } from '../../../src/sources/locate/partition/backup-manifests.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { removeTree } from '../../../src/storage/index.ts'
import type { FaultFileSystem, PowerLoss } from '../../support/fault-file-system.ts'
import {
  closedDozen,
  DAMAGES,
  DIRS,
  killedDozen,
  pointsOf,
  rebooted,
  ROOT,
} from '../../support/dirs/dozen-partitions.ts'
import { CLEAN_MARKER, repairOptions } from '../../support/dirs/repair-disk.ts'
import { logBytes, NOW } from '../../support/dirs/written-replicas.ts'
import { isTaken, SEED } from '../../support/part.ts'
import { wholeSourcesOf } from '../../../src/read/partition-source.ts'

type Files = Record<string, string>
type Run = (fs: FaultFileSystem) => Promise<unknown>

const LOSSES: readonly Omit<PowerLoss, 'seed'>[] = [
  { data: 'none', names: 'none' },
  { data: 'none', names: 'all' },
  { data: 'subset', names: 'prefix' },
  { data: 'all', names: 'all' },
]
/** A dozen partitions repeat each operation, so a run takes one of so many pairs of an operation and a loss. */
const ONE_OF = 17
const NOTHING_UNSYNCED = { data: 'none', names: 'none', seed: 0 } as const

/** Without locks, drafts and backups, of which an interruption leaves more. */
function lasting(fs: FaultFileSystem, dir = ''): Files {
  const isLasting = (path: string) => !/\.lock|\.tmp$|kafkats-cut|kafkats-unfinished/.test(path)
  const files = Object.entries(fs.contents())
  return Object.fromEntries(files.filter(([path]) => path.startsWith(`${dir}/`) && isLasting(path)))
}

/** The disks that a power loss after each operation leaves. Many of them are equal. */
async function powerLosses(fs: FaultFileSystem, run: Run): Promise<Map<string, FaultFileSystem>> {
  const seen = new Set<string>()
  const disks = new Map<string, FaultFileSystem>()
  fs.onOperation = (operation, n, path) => {
    for (const loss of LOSSES.filter((_, i) => isTaken(n * LOSSES.length + i, ONE_OF))) {
      const disk = fs.powerLoss({ ...loss, seed: SEED + n })
      const files = Object.entries(disk.contents()).filter(([name]) => !name.includes('.lock.'))
      const state = hash('sha1', JSON.stringify(files))
      if (!seen.has(state))
        disks.set(`${JSON.stringify(loss)} before ${operation} ${path}, ${n}`, disk)
      seen.add(state)
    }
  }
  await run(fs)
  fs.onOperation = undefined
  return disks
}

const repairAll =
  (kind: typeof REINDEXING, own: Partial<PartitionRecoveryOptions> = {}): Run =>
  async (fs) => {
    const options = repairOptions(fs, { acceptLoss: true, ...own })
    const results = await repairEach(new Source(fs, [ROOT]), options, kind.repair, {}, { kind })
    expect([results].flat().filter((result) => 'error' in result)).toEqual([])
  }

const { 'no indexes': noIndexes, 'a wrong index': wrongIndex } = DAMAGES
const ALL_DAMAGES = Object.fromEntries(Object.values(DAMAGES).map((each, i) => [2 + 2 * i, each]))

describe.each<[string, () => FaultFileSystem, Run]>([
  ['recover after a kill', () => killedDozen(ALL_DAMAGES), repairAll(RECOVERY)],
  [
    'recover after a clean stop',
    () => closedDozen({ 1: noIndexes, 4: DAMAGES['a lost end'], 8: noIndexes }),
    repairAll(RECOVERY),
  ],
  [
    'recover from an earlier offset',
    () => killedDozen({ 1: noIndexes, 4: DAMAGES['a torn end'], 8: wrongIndex }),
    repairAll(RECOVERY, { recoveryPoint: 0n }),
  ],
  [
    'reindex',
    () => closedDozen({ 1: noIndexes, 4: wrongIndex, 8: noIndexes, 11: noIndexes }),
    repairAll(REINDEXING),
  ],
])('%s of a dozen partitions', (_, diskOf, run) => {
  test('is durable when it ends', async () => {
    const fs = diskOf()
    const before = lasting(fs)
    await run(fs)
    expect(lasting(fs)).not.toEqual(before)
    expect(lasting(fs.powerLoss(NOTHING_UNSYNCED))).toEqual(lasting(fs))
  })

  test('survives a power loss after every operation', { timeout: 600_000 }, async () => {
    const [original, finished] = [diskOf(), diskOf()]
    const disks = await powerLosses(finished, run)
    const [pointsBefore, pointsAfter] = [pointsOf(original), pointsOf(finished)]
    const filesAfter = lasting(finished)
    let restoredCount = 0
    for (const [when, disk] of disks) {
      const files = lasting(rebooted(disk))
      for (const dir of DIRS) {
        const name = basename(dir)
        const point = pointsOf(disk).get(name) ?? 0n
        if (point <= (pointsBefore.get(name) ?? 0n)) continue
        expect(point, when).toBe(pointsAfter.get(name))
        expect(filesIn(files, dir), when).toEqual(filesIn(filesAfter, dir))
      }

      // A broker trusts the transaction index of a segment that has its offset index.
      for (const index of Object.keys(files).filter((path) => path.endsWith('.index'))) {
        const aborts = index.replace(/index$/, 'txnindex')
        if (!original.exists(index)) expect(files[aborts], when).toBe(filesAfter[aborts])
      }

      const restored = disk.processDeath()
      for (const { backupDir: backup } of DIRS.flatMap((dir) => backupsIn(disk, dir))) {
        restoreBackup(backup, repairOptions(restored))
        const dir = dirname(backup)
        expect(logBytes(dir, restored), when).toEqual(logBytes(dir, original))
        restoredCount++
      }

      // The batches that the killed broker had not synced are lost, whatever the repair does.
      const isWhole = (dir: string) =>
        [original, finished].some((fs) => logBytes(dir, disk).equals(logBytes(dir, fs)))
      const whole = DIRS.filter(isWhole)
      await run(disk)
      const again = lasting(disk)
      for (const dir of whole) {
        expect(filesIn(again, dir), when).toEqual(filesIn(filesAfter, dir))
        expect(pointsOf(disk).get(basename(dir)), when).toBe(pointsAfter.get(basename(dir)))
      }
      if (!original.exists(CLEAN_MARKER)) expect(disk.exists(CLEAN_MARKER), when).toBe(false)
    }
    expect(restoredCount).toBeGreaterThan(0)
  })
})

function filesIn(files: Files, dir: string): Files {
  return Object.fromEntries(Object.entries(files).filter(([path]) => dirname(path) === dir))
}

describe('copy of a dozen partitions', () => {
  const COPIES = DIRS.map((dir) => join('/copy', basename(dir)))
  const copy: Run = (fs) =>
    copyEach(
      wholeSourcesOf(new Source(fs, [ROOT])),
      { path: '/copy', fs },
      { signal: new AbortController().signal, onNote: (text) => expect.fail(text) },
      (source, _, to) =>
        copyPartition(source, to, {
          config: { 'segment.index.bytes': '1200', 'segment.bytes': '1100' },
          now: () => NOW,
          skipDamaged: false,
          onNote: (text) => expect.fail(text),
          yieldToEventLoop: () => undefined,
        }),
    )

  test('gives a name only to a durable copy', { timeout: 600_000 }, async () => {
    const finished = closedDozen()
    const disks = await powerLosses(finished, copy)
    const filesAfter = lasting(finished)
    for (const [i, dir] of DIRS.entries())
      expect(logBytes(COPIES[i] ?? '', finished)).toEqual(logBytes(dir, finished))
    expect(lasting(finished.powerLoss(NOTHING_UNSYNCED))).toEqual(filesAfter)
    let namedCount = 0
    for (const [n, [when, disk]] of [...disks].entries()) {
      const files = lasting(disk)
      for (const dir of COPIES.filter((each) => disk.exists(each))) {
        expect(filesIn(files, dir), when).toEqual(filesIn(filesAfter, dir))
        namedCount++
        // A copy overwrites nothing, so the user removes those that have their names.
        removeTree(disk, dir)
      }
      if (!isTaken(n, 8)) continue
      await copy(rebooted(disk, ['/copy/kafkats-unfinished']))
      expect(lasting(disk), when).toEqual(filesAfter)
    }
    expect(namedCount).toBeGreaterThan(0)
  })
})
