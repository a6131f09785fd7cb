import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { Worker } from 'node:worker_threads'
import { describe, expect, test, vi } from 'vitest'
import { repairEach, type RepairObservers } from '../../../src/operations/repair/each-partition.ts'
import {
  type PartitionRecoveryOptions,
  RECOVERY,
} from '../../../src/operations/recover/partition.ts'
import { REINDEXING } from '../../../src/operations/reindex/run.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import {
  diskFileSystem,
  type FileSystem,
  Log,
  replaceFile,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  writeOffsetCheckpoint,
} from '../../../src/storage/index.ts'
import type { FaultFileSystem } from '../../support/fault-file-system.ts'
import {
  closedDozen,
  DAMAGES,
  DIRS,
  killedDozen,
  POINTS,
  pointsOf,
  ROOT,
} from '../../support/dirs/dozen-partitions.ts'
import { appendRecord, durable, filesOf, repairOptions } from '../../support/dirs/repair-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { logsOf, nth } from '../../support/dirs/written-replicas.ts'
import { partOfRow } from '../../support/part.ts'

const HIGH_WATERMARKS = join(ROOT, REPLICATION_OFFSET_CHECKPOINT_NAME)

type Kind = typeof RECOVERY

interface Run extends Partial<PartitionRecoveryOptions> {
  readonly paths?: readonly string[]
  readonly observers?: RepairObservers
  /** Each partition gets the whole repair. */
  readonly isWhole?: boolean
}

async function repairAll(fs: FileSystem, kind: Kind, run: Run = {}) {
  const { paths = [ROOT], observers = {}, isWhole = false, ...own } = run
  const repair: Kind['repair'] = (target, given) => {
    const result = kind.repair(target, given)
    return kind.inspect?.(result, target, given) ?? result
  }
  const choice = isWhole ? {} : { kind }
  const source = new Source(fs, paths)
  return [await repairEach(source, repairOptions(fs, own), repair, observers, choice)].flat()
}

/** Runs a repair on two equal disks, with plans and without, and compares the results and the files. */
async function expectSameAsWhole(diskOf: () => FaultFileSystem, kind: Kind, run: Run = {}) {
  const [planned, whole] = [diskOf(), diskOf()]
  const results = await repairAll(planned, kind, run)
  expect(results).toEqual(await repairAll(whole, kind, { ...run, isWhole: true }))
  expect(planned.contents()).toEqual(whole.contents())
  return { results, fs: planned }
}

const failedIn = (results: Awaited<ReturnType<typeof repairAll>>): string[] =>
  results.flatMap((result) => ('error' in result ? result.partition : []))

const ALL_DAMAGES = Object.fromEntries(Object.values(DAMAGES).map((each, i) => [2 + 2 * i, each]))
const withoutIndexes = (): FaultFileSystem =>
  closedDozen(Object.fromEntries(DIRS.map((_, n) => [n, DAMAGES['no indexes']])))

const KINDS = [RECOVERY, REINDEXING].map((kind): [string, Kind] => [kind.name, kind])

describe.each(KINDS)('%s of many partitions', (_, kind) => {
  test.each([false, true])('opens each log for writing once, with dryRun %s', async (dryRun) => {
    const fs = withoutIndexes()
    const load = vi.spyOn(Log, 'load')
    await repairAll(fs, kind, { dryRun })
    const opened = load.mock.calls.flatMap(([dir, options]) => (options?.readOnly ? [] : dir))
    load.mockRestore()
    expect(opened).toEqual(DIRS)
  })

  test('syncs the disk before each step, and no file of a partition', async () => {
    const fs = withoutIndexes()
    const steps: string[] = []
    fs.onOperation = (operation, __, path) => {
      if (
        !/sync|rename/.test(operation) ||
        (operation !== 'sync-disk' && !path.includes('events-'))
      )
        return
      const step =
        operation === 'rename'
          ? `rename ${path.endsWith('.index.tmp') ? 'offset indexes' : 'others'}`
          : operation
      if (step === 'sync-disk' || steps.at(-1) !== step) steps.push(step)
    }
    await repairAll(fs, kind)
    expect(steps).toEqual([
      'sync-disk',
      'rename others',
      'sync-disk',
      'rename offset indexes',
      'sync-disk',
    ])
  })

  test('is durable where the whole disk cannot be synced', async () => {
    const fs = withoutIndexes()
    fs.syncsWholeDisk = false
    expect(failedIn(await repairAll(fs, kind))).toEqual([])
    expect(filesOf(durable(fs))).toEqual(filesOf(closedDozen()))
  })

  test('reports each partition in order, and only when its files have their names', async () => {
    const fs = withoutIndexes()
    DAMAGES['a torn end'](fs, nth(DIRS, 5))
    const reported: string[] = []
    await repairAll(fs, kind, {
      observers: {
        onFailure: (__, { dir }) => void reported.push(dir),
        around: (repair) => {
          const result = repair(true)
          const hasIndexes = logsOf(result.partition, fs).every((log) =>
            fs.exists(log.replace(/log$/, 'index')),
          )
          reported.push(hasIndexes ? result.partition : 'too early')
          return Promise.resolve(result)
        },
      },
    })
    expect(reported).toEqual(DIRS)
  })

  test.each(['sync-disk', 'rename'])(
    'fails for all that wait for a %s that fails, and leaves no draft',
    async (failing) => {
      const fs = withoutIndexes()
      const points = pointsOf(fs)
      let count = 0
      fs.failWhen((operation) => operation === failing && count++ === 1)
      const around = vi.fn<NonNullable<RepairObservers['around']>>()
      expect(failedIn(await repairAll(fs, kind, { observers: { around } }))).toEqual(DIRS)
      expect(around).not.toHaveBeenCalled()
      expect(filesOf(fs, /\.tmp$/)).toEqual({})
      expect(pointsOf(fs)).toEqual(points)
    },
  )

  test('fails only for a partition whose draft cannot be written', async () => {
    const fs = withoutIndexes()
    const dir = nth(DIRS, 3)
    let count = 0
    fs.onOperation = (operation, __, path) =>
      void (count += Number(operation === 'write' && dirname(path) === dir))
    fs.failWhen((operation) => operation === 'write' && count === 2 && count++ === 2)
    expect(failedIn(await repairAll(fs, kind))).toEqual([dir])
    expect(filesOf(fs, /\.tmp$/)).toEqual({})
  })

  test('finishes and reports the earlier partitions when it is aborted', async () => {
    const fs = withoutIndexes()
    const stop = new AbortController()
    const around = vi.fn<NonNullable<RepairObservers['around']>>((repair) =>
      Promise.resolve(repair(false)),
    )
    const between: RepairObservers['between'] = (__, done) =>
      Promise.resolve(done === 2 ? stop.abort(new Error('stopped')) : undefined)
    await expect(
      repairAll(fs, kind, { observers: { signal: stop.signal, between, around } }),
    ).rejects.toThrow('stopped')
    expect(around).toHaveBeenCalledTimes(2)
    expect(filesOf(durable(fs), /events-[01]\//)).toEqual(filesOf(closedDozen(), /events-[01]\//))
  })

  test.each<[string, (fs: FaultFileSystem, dir: string) => unknown]>([
    ['it was written to', appendRecord],
    ['only its files have changed', DAMAGES['a torn end']],
    [
      'only its state in the log directory has changed',
      (fs, dir) => writeOffsetCheckpoint(fs, HIGH_WATERMARKS, new Map([[basename(dir), 999n]])),
    ],
  ])('plans a partition again if, after its plan, %s', async (_, change) => {
    const [planned, before] = [withoutIndexes(), withoutIndexes()]
    const dir = nth(DIRS, 0)
    let isChanged = false
    const beforeChange = (): void => {
      if (!isChanged) change(planned, dir)
      isChanged = true
    }
    change(before, dir)
    expect(await repairAll(planned, kind, { beforeChange })).toEqual(await repairAll(before, kind))
    expect(planned.contents()).toEqual(before.contents())
  })

  test('refuses the lock of a crashed broker, although its plans do not see it', async () => {
    const diskOf = (): FaultFileSystem => {
      const fs = killedDozen()
      replaceFile(fs, join(ROOT, '.lock'), Buffer.alloc(0))
      return fs
    }
    const lockProbe = { locks: () => '', inode: () => 0n, lock: () => 'unavailable' as const }
    const fs = diskOf()
    // Only the check of the whole command passes, as on a disk where the system's lock is free.
    const open = fs.open.bind(fs)
    fs.open = (path, mode) =>
      basename(path) === '.lock' ? Object.assign(open(path, mode), { fd: 1000 }) : open(path, mode)
    const run = {
      brokerIsStopped: false,
      lockProbe: { ...lockProbe, lock: () => 'acquired' as const },
    }
    expect(failedIn(await repairAll(fs, kind, run))).toEqual(DIRS)
    expect(fs.contents()).toEqual(diskOf().contents())
  })

  test('gives up no record without consent', async () => {
    const { results } = await expectSameAsWhole(() => killedDozen(ALL_DAMAGES), kind)
    expect(failedIn(results)).toEqual(expect.arrayContaining([DIRS[4], DIRS[6]]))
  })

  test('repairs a partition once that is named twice', async () => {
    await expectSameAsWhole(withoutIndexes, kind, { paths: [ROOT, nth(DIRS, 11)] })
  })

  test('plans partitions that are in no log directory, and syncs each', async () => {
    const diskOf = (): FaultFileSystem => {
      const fs = closedDozen({ ...ALL_DAMAGES, 1: DAMAGES['no indexes'] })
      for (const name of fs.list(ROOT)) if (!name.startsWith('events-')) fs.remove(join(ROOT, name))
      return fs.processDeath()
    }
    const { fs } = await expectSameAsWhole(diskOf, kind, { acceptLoss: true })
    expect(filesOf(durable(fs))).toEqual(filesOf(fs))
    const load = vi.spyOn(Log, 'load')
    await repairAll(diskOf(), kind)
    const opened = load.mock.calls.filter(([dir, options]) => dir === DIRS[1] && !options?.readOnly)
    load.mockRestore()
    expect(opened).toHaveLength(1)
  })

  test('makes the backup of a partition that needs one', async () => {
    const { results } = await expectSameAsWhole(
      () => closedDozen({ 4: DAMAGES['a wrong index'] }),
      kind,
    )
    expect(results[4]).toMatchObject({ backup: expect.stringContaining('kafkats-cut') as string })
  })
})

describe('recover of many partitions', () => {
  test.each([
    ['missing', undefined],
    ['empty', ''],
    ['without a line', '0\n0\n'],
    ['with a line that grows', '0\n2\nevents 7 1\nother 0 5\n'],
    ['with other line ends', '0\r\n1\r\nevents 0 1\r\n'],
    ['damaged', '0\n2\n'],
  ])('tells the size of the recovery points after each, from a file %s', async (_, text) => {
    const diskOf = (): FaultFileSystem => {
      const fs = killedDozen({ 5: DAMAGES['a torn end'] })
      if (text === undefined) fs.remove(POINTS)
      else replaceFile(fs, POINTS, Buffer.from(text))
      return fs
    }
    for (const dryRun of [false, true]) await expectSameAsWhole(diskOf, RECOVERY, { dryRun })
  })

  test('leaves the bytes of another link of an index', async () => {
    const index = nth(logsOf(nth(DIRS, 3), killedDozen()), -1).replace(/log$/, 'index')
    const diskOf = (): FaultFileSystem => {
      const fs = killedDozen()
      fs.link(index, '/link')
      return fs
    }
    const { fs } = await expectSameAsWhole(diskOf, RECOVERY)
    expect(fs.readFile('/link', Infinity)).toEqual(killedDozen().readFile(index, Infinity))
  })

  test('removes the draft that an interrupted run has left', async () => {
    const fs = killedDozen()
    replaceFile(fs, nth(logsOf(nth(DIRS, 3), fs), -1).replace(/log$/, 'index.tmp'), Buffer.alloc(3))
    await repairAll(fs, RECOVERY)
    expect(filesOf(fs, /\.tmp$/)).toEqual({})
  })
})

describe.each(KINDS)('%s of two log directories on the disk', (_, kind) => {
  async function repairOnDisk(dir: string, run: Run) {
    const paths = ['a', 'b'].map((name) => join(dir, name))
    for (const [i, logDir] of paths.entries()) {
      rmSync(logDir, { recursive: true, force: true })
      const memory = (i === 0 ? killedDozen : closedDozen)(ALL_DAMAGES)
      for (const path of Object.keys(memory.contents())) {
        const copy = logDir + path.slice(ROOT.length)
        mkdirSync(dirname(copy), { recursive: true })
        writeFileSync(copy, memory.readFile(path, Infinity))
      }
    }
    const repair = vi.fn(kind.repair)
    const results = await repairAll(
      diskFileSystem,
      { ...kind, repair },
      { ...run, paths, acceptLoss: true },
    )
    const files = readdirSync(dir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
    const contents = Object.fromEntries(files.map((path) => [path, readFileSync(path, 'hex')]))
    return { found: { results, contents }, ownCount: repair.mock.calls.length }
  }

  test.each(partOfRow(Number(kind === RECOVERY), [false, true], 2))(
    'gives the same with one thread and with four, with dryRun %s',
    { timeout: 120_000 },
    async (dryRun) => {
      const dir = temporaryDir()
      const whole = await repairOnDisk(dir, { dryRun, isWhole: true })
      const alone = await repairOnDisk(dir, { dryRun, threads: 1 })
      expect(alone.found).toEqual(whole.found)

      // The command waits for the workers to end, so that they make its plans.
      const exits: Promise<unknown>[] = []
      const onWorker = (worker: Worker): void => void exits.push(once(worker, 'exit'))
      process.on('worker', onWorker)
      const between: RepairObservers['between'] = async () => void (await Promise.all(exits))
      const helped = await repairOnDisk(dir, { dryRun, threads: 4, observers: { between } })
      process.off('worker', onWorker)
      expect(exits).toHaveLength(3)
      expect(helped.ownCount).toBeLessThan(alone.ownCount / 2)
      expect(helped.found).toEqual(whole.found)
    },
  )
})
