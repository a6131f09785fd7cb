import { describe, expect, test } from 'vitest'
import { compactPartition } from '../../../../src/operations/compact/run.ts'
import { erasePartition } from '../../../../src/operations/erase/run.ts'
import { OffsetSet } from '../../../../src/operations/repair/offset-set.ts'
import { recoverPartition } from '../../../../src/operations/recover/partition.ts'
import { reindexPartition } from '../../../../src/operations/reindex/run.ts'
import type { RepairResult } from '../../../../src/operations/repair/result.ts'
import { retainPartition } from '../../../../src/operations/retain/partition.ts'
import type { RepairOptions } from '../../../../src/operations/repair/run-repair.ts'
import { truncatePartition, type TruncateGoal } from '../../../../src/operations/truncate/run.ts'
import { restoreBackup, RestoreRefusedError } from '../../../../src/operations/repair/undo/run.ts'
import { OffsetOutOfRangeError } from '../../../../src/base/errors.ts'
import { RepairRefusedError } from '../../../../src/sources/start-checks/refusal.ts'
import { readLogDirState } from '../../../../src/storage/index.ts'
import type { FaultFileSystem } from '../../../support/fault-file-system.ts'
import {
  closedDisk,
  DIR,
  filesOf,
  repairOptions,
  TARGET,
} from '../../../support/dirs/repair-disk.ts'
import { flip, logBytes, NOW, nth, storedBatches } from '../../../support/dirs/written-replicas.ts'
import { part } from '../../../support/part.ts'

type Repair = (options: RepairOptions) => RepairResult

const withConfig = (options: RepairOptions, name: string, value: string): RepairOptions => ({
  ...options,
  config: { ...options.config, [name]: value },
})
const retain =
  (bytes: number): Repair =>
  (options) =>
    retainPartition(TARGET, withConfig(options, 'retention.bytes', `${bytes}`))
const truncate =
  (goal: TruncateGoal): Repair =>
  (options) =>
    truncatePartition(TARGET, goal, options)
const erase =
  (offset: bigint): Repair =>
  (options) => {
    const offsets = OffsetSet.of([{ firstOffset: offset, lastOffset: offset }])
    const found = { offsets, damage: [], isUnparsed: false, revivedKeys: [] }
    return erasePartition(TARGET, found, options)
  }

const REPAIRS = {
  'retain much': retain(2000),
  'retain little': retain(500),
  'start at 5': truncate({ kind: 'before-offset', offset: 5n }),
  'start at 25': truncate({ kind: 'before-offset', offset: 25n }),
  'end at 20': truncate({ kind: 'to-offset', offset: 20n }),
  'erase 1': erase(1n),
  'erase 25': erase(25n),
  compact: (options) => compactPartition(TARGET, withConfig(options, 'cleanup.policy', 'compact')),
  reindex: (options) => reindexPartition(TARGET, withConfig(options, 'index.interval.bytes', '1')),
  recover: (options) => recoverPartition(TARGET, options),
} satisfies Record<string, Repair>

type Name = keyof typeof REPAIRS

const NAMES = Object.keys(REPAIRS) as Name[]
const PAIRS = NAMES.flatMap((a) => NAMES.map((b) => [a, b]))
const TRIPLES = PAIRS.flatMap((pair) => NAMES.map((c) => [...pair, c]))

const DISKS: Record<string, (fs: FaultFileSystem) => void> = {
  'a log directory': () => undefined,
  'a partition by itself': (fs) => {
    for (const name of fs.list('/data')) if (name !== 'events-0') fs.remove(`/data/${name}`)
  },
  'a log with a damaged end': (fs) => {
    flip(nth(storedBatches(DIR, fs), -1), 30, 0, fs)
    fs.remove('/data/.kafka_cleanshutdown')
  },
}

function ordersOf<T>(all: readonly T[]): T[][] {
  if (all.length === 0) return [[]]
  return all.flatMap((first, i) => ordersOf(all.toSpliced(i, 1)).map((rest) => [first, ...rest]))
}

/** Leaves out the repairs that have nothing to undo. The clock runs backwards, as it may with --now. */
function repaired(fs: FaultFileSystem, names: readonly Name[]): string[] {
  return names.flatMap((name, i) => {
    try {
      const run = (on: FaultFileSystem): string | null =>
        REPAIRS[name](repairOptions(on, { now: NOW - 1000n * BigInt(i), acceptLoss: true })).backup
      return (run(fs.processDeath()) && run(fs)) ?? []
    } catch (error) {
      if (error instanceof OffsetOutOfRangeError || error instanceof RepairRefusedError) return []
      throw error
    }
  })
}

function stateOf(fs: FaultFileSystem) {
  const { logStartOffset, highWatermark } = readLogDirState(fs, DIR) ?? {}
  return { files: filesOf(fs, /events-0/), logStartOffset, highWatermark }
}

/** Restores a backup as a user does who follows each hint. */
function undo(fs: FaultFileSystem, backup: string): void {
  while (fs.exists(backup)) {
    const before = filesOf(fs)
    try {
      restoreBackup(backup, repairOptions(fs))
      expect(fs.exists(backup)).toBe(false)
    } catch (error) {
      if (!(error instanceof RestoreRefusedError)) throw error
      expect(filesOf(fs)).toEqual(before)
      const [, first = ''] = /"kafkats restore (\S+)"/.exec(error.hint ?? '') ?? []
      expect(fs.exists(first), error.message).toBe(true)
      undo(fs, first)
    }
  }
}

describe.each(Object.entries(DISKS))('in %s', (_, prepare) => {
  const sequences = [['retain much', 'retain little'], ...part(PAIRS, 23), ...part(TRIPLES, 211)]
  test.each(sequences.map((names) => [names as Name[]]))('any order undoes %j', (names) => {
    const fs = closedDisk()
    prepare(fs)
    const original = stateOf(fs)
    const backups = repaired(fs, names)
    for (const order of ordersOf(backups)) {
      const copy = fs.processDeath()
      for (const backup of order) undo(copy, backup)
      expect(stateOf(copy), order.join()).toEqual(original)
    }
  })
})

test.each<[Name[]]>([
  [['erase 1', 'erase 25']],
  [['erase 25', 'start at 5']],
  [['end at 20', 'erase 1']],
  [['end at 20', 'start at 5']],
])('the older of the independent repairs %j may be undone alone', (names) => {
  const fs = closedDisk()
  const [older = '', newer = ''] = repaired(fs, names)
  restoreBackup(older, repairOptions(fs))
  expect([fs.exists(older), fs.exists(newer)]).toEqual([false, true])
})

test.each<[Name, Name]>([
  ['retain much', 'retain little'],
  ['start at 5', 'start at 25'],
])('"%s" is undone before "%s" without a loss if that backup is elsewhere', (first, second) => {
  const fs = closedDisk()
  const original = stateOf(fs)
  const backups = [
    REPAIRS[first](repairOptions(fs)),
    REPAIRS[second](repairOptions(fs, { backupDir: '/elsewhere' })),
  ]
  for (const { backup } of backups) restoreBackup(backup ?? '', repairOptions(fs))
  expect(stateOf(fs)).toEqual(original)
})

test('a backup stays if the log start hides its records, and older ones do not wait for it', () => {
  const fs = closedDisk()
  const original = logBytes(DIR, fs)
  const backups = [erase(1n), erase(2n)].map((repair) => repair(repairOptions(fs)).backup ?? '')
  REPAIRS['start at 5'](repairOptions(fs, { backup: false }))
  for (const backup of backups.toReversed()) {
    const { findings } = restoreBackup(backup, repairOptions(fs))
    expect(findings[0]?.message).toContain('has since risen to 5')
    expect(fs.exists(backup)).toBe(true)
  }
  expect(logBytes(DIR, fs)).toEqual(original)
})

test("a later directory without a manifest is in nobody's way", () => {
  const fs = closedDisk()
  const [backup = ''] = repaired(fs, ['erase 1'])
  fs.makeDirectory(`${backup}-2`)
  restoreBackup(backup, repairOptions(fs))
  expect(fs.exists(backup)).toBe(false)
})
