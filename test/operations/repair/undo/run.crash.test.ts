import { hash } from 'node:crypto'
import { basename, dirname } from 'node:path'
import { describe, expect, test } from 'vitest'
import { StorageIoError } from '../../../../src/base/errors.ts'
import { compactPartition } from '../../../../src/operations/compact/run.ts'
import { erasePartition } from '../../../../src/operations/erase/run.ts'
import { OffsetSet } from '../../../../src/operations/repair/offset-set.ts'
import { recoverPartition } from '../../../../src/operations/recover/partition.ts'
import { refillPartition } from '../../../../src/operations/recover/refill/partition.ts'
import { LogCopy } from '../../../../src/operations/recover/refill/log-copy.ts'
import { reindexPartition } from '../../../../src/operations/reindex/run.ts'
import { restoreBackup } from '../../../../src/operations/repair/undo/run.ts'
import { retainPartition } from '../../../../src/operations/retain/partition.ts'
import { type TruncateGoal, truncatePartition } from '../../../../src/operations/truncate/run.ts'
import { backupsIn } from '../../../../src/sources/locate/partition/backup-manifests.ts'
import { replaceFile } from '../../../../src/storage/index.ts'
import type { FaultFileSystem } from '../../../support/fault-file-system.ts'
import {
  BACKUP,
  CLEAN_MARKER,
  closedDisk,
  DIR,
  durable,
  filesOf,
  leaveSwap,
  openWriter,
  repairOptions,
  REPLICA,
  restarted,
  TARGET,
} from '../../../support/dirs/repair-disk.ts'
import {
  flip,
  logsOf,
  nth,
  storedBatches,
  writeReplica,
} from '../../../support/dirs/written-replicas.ts'
import { isTaken, partOfRow } from '../../../support/part.ts'

const OTHER = '/other/events-0'
/** The files that recovery cannot rebuild, and the transaction indexes, which it rebuilds to the same bytes. */
const DATA =
  /^\/data\/(events-0\/(\d+\.(log|txnindex)|leader-epoch-checkpoint)|(replication|log-start|cleaner)-offset-checkpoint)$/
/** All but temporary files, the pointer that outlives a half-removed backup, and the recovery point, which an interruption may leave lower. */
const ALL =
  /^\/data\/(events-0\/(?!kafkats-backup-)[^/]+(?<!\.tmp)|(replication|log-start|cleaner)-offset-checkpoint)$/
const LOGS = /^\/data\/events-0\/\d+\.log$/

const LOSSES = [
  { data: 'all', names: 'all' },
  { data: 'none', names: 'all' },
  { data: 'all', names: 'removals' },
  { data: 'subset', names: 'prefix' },
] as const

interface Repair {
  readonly run: (fs: FaultFileSystem) => unknown
  readonly damage?: (fs: FaultFileSystem) => void
  readonly backup?: string
}

const truncate = (goal: TruncateGoal, backupDir?: string) => (fs: FaultFileSystem) =>
  truncatePartition(TARGET, goal, repairOptions(fs, { backupDir }))

const REPAIRS: Record<string, Repair> = {
  'truncate --to-offset': { run: truncate({ kind: 'to-offset', offset: 6n }) },
  'truncate to nothing, with --backup-dir': {
    run: truncate({ kind: 'to-offset', offset: 0n }, '/kept/today'),
    backup: `/kept/today/events-0/${basename(BACKUP)}`,
  },
  'truncate --before-offset': { run: truncate({ kind: 'before-offset', offset: 40n }) },
  retain: {
    run: (fs) => retainPartition(TARGET, repairOptions(fs, { config: { 'retention.bytes': '0' } })),
  },
  compact: {
    run: (fs) =>
      compactPartition(TARGET, repairOptions(fs, { config: { 'cleanup.policy': 'compact' } })),
  },
  erase: {
    run: (fs) => {
      const offsets = OffsetSet.of([
        { firstOffset: 10n, lastOffset: 20n },
        { firstOffset: 47n, lastOffset: 47n },
      ])
      const found = { offsets, damage: [], isUnparsed: false, revivedKeys: [] }
      return erasePartition(TARGET, found, repairOptions(fs))
    },
  },
  recover: {
    damage: (fs) => flip(nth(storedBatches(DIR, fs), 9), 70, 0, fs),
    run: (fs) =>
      recoverPartition(TARGET, { ...repairOptions(fs), recoveryPoint: 0n, acceptLoss: true }),
  },
  'recover of a lost segment': {
    damage: (fs) => fs.remove(nth(logsOf(DIR, fs), 1)),
    run: (fs) => recoverPartition(TARGET, repairOptions(fs, { acceptLoss: true })),
  },
  'recover of an unfinished compaction': {
    damage: leaveSwap,
    run: (fs) => recoverPartition(TARGET, repairOptions(fs)),
  },
  'recover --from': {
    damage: (fs) => {
      writeReplica(OTHER, { fs, ...REPLICA })
      flip(nth(storedBatches(DIR, fs), 1), 70, 0, fs)
    },
    run: (fs) =>
      refillPartition(
        TARGET,
        [new LogCopy(fs, { dir: OTHER, displayPath: OTHER })],
        repairOptions(fs),
      ),
  },
  reindex: {
    damage: (fs) => {
      replaceFile(fs, nth(logsOf(DIR, fs), 0).replace(/log$/, 'index'), Buffer.from('wrong'))
      replaceFile(fs, `${DIR}/00000000000000000099.timeindex`, Buffer.from('orphaned'))
    },
    run: (fs) => reindexPartition(TARGET, repairOptions(fs)),
  },
}

describe.each(Object.entries(REPAIRS))('%s', (_, { run, damage, backup = BACKUP }) => {
  const original = closedDisk()
  for (const name of ['log-start', 'cleaner'])
    replaceFile(original, `/data/${name}-offset-checkpoint`, Buffer.from('0\n0\n'))
  damage?.(original)
  const undo = (fs: FaultFileSystem): unknown => restoreBackup(backup, repairOptions(fs))

  function repaired(): FaultFileSystem {
    const fs = original.processDeath()
    run(fs)
    return fs
  }

  // Many interruptions leave the same files.
  const restored = new Set<string>()

  function expectRestorable(fs: FaultFileSystem, when: string): void {
    const state = hash('sha256', JSON.stringify([filesOf(fs), fs.exists(`${DIR}/.lock`)]))
    if (restored.has(state)) return
    // A backup has no manifest before the first change, and none after the last file is back.
    if (fs.exists(`${backup}/manifest.json`)) expect(() => undo(restarted(fs)), when).not.toThrow()
    // A broker checks nothing in a log directory that says it was closed.
    const isClosed = fs.exists(CLEAN_MARKER)
    // Recovery would truncate a damaged log again.
    if (!isClosed && damage === undefined) openWriter(restarted(fs)).close({ flush: true })
    const compared = isClosed ? ALL : damage === undefined ? DATA : LOGS
    expect(filesOf(fs, compared), when).toEqual(filesOf(original, compared))
    restored.add(state)
  }

  test('is durable when it ends, and so is its undoing, which brings back every byte', () => {
    const fs = repaired()
    expect(filesOf(fs)).not.toEqual(filesOf(original))
    const after = durable(fs)
    expect(filesOf(after)).toEqual(filesOf(fs))
    undo(after)
    expect(filesOf(durable(after))).toEqual(filesOf(original))
  })

  test('can be repeated after a kill, and both runs are undone', () => {
    const fs = original.processDeath()
    const kills: [FaultFileSystem, string][] = []
    fs.onOperation = (operation, n, path) => {
      if (isTaken(n, 5)) kills.push([fs.processDeath(), `${n}: ${operation} of ${path}`])
    }
    run(fs)
    for (const [after, when] of kills) {
      run(restarted(after))
      for (const { backupDir } of backupsIn(after, dirname(backup)).reverse())
        expect(() => restoreBackup(backupDir, repairOptions(restarted(after))), when).not.toThrow()
      expect(filesOf(after, LOGS), when).toEqual(filesOf(original, LOGS))
    }
  })

  describe.each([
    ['the repair', () => original, run],
    ['its undoing', repaired, undo],
  ])('can be undone if %s', (_, disk, work) => {
    test('loses power at any operation', () => {
      const fs = disk().processDeath()
      const crashes: [FaultFileSystem, string][] = []
      fs.onOperation = (operation, seed, path) => {
        for (const loss of partOfRow(seed, LOSSES, LOSSES.length)) {
          crashes.push([
            fs.powerLoss({ ...loss, seed }),
            `${seed}: ${operation} of ${path}, ${JSON.stringify(loss)}`,
          ])
        }
      }
      work(fs)
      expect(crashes).not.toHaveLength(0)
      for (const [after, when] of crashes) expectRestorable(after, when)
    })

    test('fails at any operation', () => {
      const before = disk()
      const counted = before.processDeath()
      work(counted)
      for (let failing = 1; failing <= counted.operations; failing++) {
        if (!isTaken(failing, 3)) continue
        const fs = before.processDeath()
        fs.failWhen((_, n) => n === failing)
        try {
          work(fs)
        } catch (error) {
          if (!(error instanceof StorageIoError)) throw error
        }
        expectRestorable(fs.processDeath(), `operation ${failing}`)
      }
    })
  })
})
