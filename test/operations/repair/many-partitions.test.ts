import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { PartitionLockedError, StorageIoError } from '../../../src/base/errors.ts'
import { PartitionChooser } from '../../../src/operations/append/partition-chooser.ts'
import { appendToLogDir } from '../../../src/operations/append/log-dir.ts'
import { damagedSideFileNotes } from '../../../src/sources/locate/partition/damaged-side-files.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { walkToEndSync } from '../../../src/sources/operation.ts'
import { repairEach } from '../../../src/operations/repair/each-partition.ts'
import { erasePartition } from '../../../src/operations/erase/run.ts'
import { OffsetSet } from '../../../src/operations/repair/offset-set.ts'
import { CheckpointContents } from '../../../src/storage/checkpoints/checkpoint-contents.ts'
import { recoverPartition } from '../../../src/operations/recover/partition.ts'
import { reindexPartition } from '../../../src/operations/reindex/run.ts'
import { verifyPaths } from '../../../src/operations/verify/run.ts'
import { setCheckpointedOffsets } from '../../../src/storage/checkpoints/parsed-checkpoints.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  diskFileSystem,
  type FileSystem,
  OverlayFileSystem,
  RECOVERY_POINT_CHECKPOINT_NAME as POINTS,
  rereadOffsetCheckpoint,
  LogDirSession,
  writeOffsetCheckpoint,
} from '../../../src/storage/index.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { repairOptions } from '../../support/dirs/repair-disk.ts'
import { sizedLog } from '../../support/dirs/sized-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, n) => `t-${n}`)

/** Each log ends at offset 10. */
function broker(count: number): string {
  const [logDir, log] = [temporaryDir(), sizedLog({ batches: 2 })]
  for (const name of namesOf(count)) {
    cpSync(log, join(logDir, name), { recursive: true })
    writeFileSync(
      join(logDir, name, 'partition.metadata'),
      'version: 0\ntopic_id: 0hBtE3USSg6flJqCxqDQDw',
    )
  }
  for (const name of [POINTS, 'log-start-offset-checkpoint'])
    writeOffsetCheckpoint(
      diskFileSystem,
      join(logDir, name),
      new Map(namesOf(count).map((each) => [each, 1n])),
    )
  writeFileSync(
    join(logDir, 'meta.properties'),
    'version=1\nnode.id=1\ncluster.id=OhBtE3USSg6flJqCxqDQDw\n',
  )
  writeFileSync(join(logDir, CLEAN_SHUTDOWN_NAME), '')
  return logDir
}

type Job = (fs: FileSystem, logDir: string, count: number) => unknown

const dryRun =
  (repair: typeof reindexPartition): Job =>
  async (fs, logDir, count) => {
    const results = await repairEach(
      new Source(fs, [logDir]),
      { ...repairOptions(fs), dryRun: true },
      repair,
      {},
    )
    expect(results).toMatchObject(namesOf(count).map(() => ({ logEndOffset: 10n })))
  }

const create = (fs: FileSystem, logDir: string, partitions: number, meanwhile?: () => void) =>
  appendToLogDir(
    logDir,
    { topic: 'new', partitions, chooser: new PartitionChooser() },
    {
      command: 'append',
      fs,
      config: {},
      now: () => 0n,
      brokerIsStopped: false,
      compressionType: 'none',
      fsync: 'end',
      onNote: () => undefined,
    },
    () => Promise.resolve().then(meanwhile),
  )

describe('a log directory of many partitions', () => {
  it.each<[string, Job]>([
    ['a dry run of recover', dryRun(recoverPartition)],
    [
      'a dry run of recover that finds nothing to do',
      async (fs, logDir, count) => {
        await repairEach(
          new Source(diskFileSystem, [logDir]),
          repairOptions(diskFileSystem),
          recoverPartition,
          {},
        )
        await dryRun(recoverPartition)(fs, logDir, count)
      },
    ],
    ['a dry run of reindex', dryRun(reindexPartition)],
    [
      'append',
      async (...args) => {
        expect(await create(...args)).toEqual({ totals: [] })
      },
    ],
    [
      'the notes on damaged topic ids',
      (fs, logDir, count) => {
        for (const name of namesOf(count))
          writeFileSync(join(logDir, name, 'partition.metadata'), '?')
        expect(damagedSideFileNotes(new Source(fs, [logDir]).partitions())).toHaveLength(count)
      },
    ],
    [
      'verify without topic ids',
      (fileSystem, logDir, count) => {
        for (const name of namesOf(count)) rmSync(join(logDir, name, 'partition.metadata'))
        const codes: string[] = []
        walkToEndSync(
          verifyPaths([logDir], {
            fileSystem,
            deep: false,
            load: false,
            onFinding: ({ code }) => {
              codes.push(code)
            },
          }),
        )
        expect(codes.filter((code) => code === 'K8-metadata-missing')).toHaveLength(count)
      },
    ],
  ])(
    'is listed, and its checkpoints are opened, equally often at two sizes by %s',
    async (_, job) => {
      const costOf = async (count: number) => {
        const [logDir, counting] = [broker(count), new CountingFileSystem()]
        await job(counting.fs, logDir, count)
        return counting.calls
          .filter(({ name }) => ['open', 'readFile', 'list', 'entries'].includes(name))
          .filter(({ path }) => path === logDir || path.includes('offset-checkpoint'))
          .map(({ name, path }) => (path === logDir ? name : `${name} ${basename(path)}`))
      }
      expect(await costOf(6)).toEqual(await costOf(2))
    },
  )

  it('keeps what was written to a checkpoint during an append', async () => {
    const logDir = broker(1)
    await create(diskFileSystem, logDir, 2, () =>
      writeFileSync(join(logDir, POINTS), '0\n1\nt 0 7\n'),
    )
    expect(readFileSync(join(logDir, POINTS), 'utf8')).toBe('0\n3\nt 0 7\nnew 0 0\nnew 1 0\n')
    expect(existsSync(join(logDir, CLEAN_SHUTDOWN_NAME))).toBe(true)
  })

  it('is not marked as clean if an append cannot write the checkpoint', async () => {
    const logDir = broker(1)
    const { failure } = await create(diskFileSystem, logDir, 2, () =>
      mkdirSync(join(logDir, `${POINTS}.tmp`, 'a'), { recursive: true }),
    )
    expect(failure).toBeInstanceOf(StorageIoError)
    expect(existsSync(join(logDir, CLEAN_SHUTDOWN_NAME))).toBe(false)
  })

  it('shows a writer what changed before its lock, and what it wrote itself', () => {
    const logDir = broker(1)
    const session = LogDirSession.prepare(diskFileSystem, logDir, {})
    const point = () => session.stateOf(join(logDir, 't-0'))?.recoveryPoint
    expect(point()).toBe(1n)
    writeFileSync(join(logDir, POINTS), '0\n1\nt 0 7\n')
    session.lock()
    expect(point()).toBe(7n)
    session.writeRecoveryPoint('t-0', 3n)
    expect(point()).toBe(3n)
    session.end()
  })
})

describe('a repair that writes to many partitions', () => {
  const erase: typeof reindexPartition = (target, options) => {
    const offsets = OffsetSet.of([{ firstOffset: 3n, lastOffset: 3n }])
    return erasePartition(
      target,
      { offsets, damage: [], isUnparsed: false, revivedKeys: [] },
      options,
    )
  }

  it.each<[string, typeof reindexPartition]>([
    ['recover', recoverPartition],
    ['reindex', reindexPartition],
    ['erase', erase],
  ])('lists and parses as much at two sizes in %s', async (command, repair) => {
    const costOf = async (count: number) => {
      const [logDir, { fs, calls }] = [broker(count), new CountingFileSystem()]
      // Each partition adds a line, to contents that no other test has parsed.
      writeFileSync(join(logDir, POINTS), `0\n1\n${command} ${count} 0\n`)
      const indexes = namesOf(count).map((name) => join(logDir, name, `${'0'.repeat(20)}.index`))
      for (const path of indexes) rmSync(path)
      const parse = vi.spyOn(CheckpointContents, 'parse')
      await repairEach(new Source(fs, [logDir]), repairOptions(fs), repair, {})
      const parsedBytes = parse.mock.calls.flatMap(([bytes, path]) =>
        path.endsWith(POINTS) ? bytes.length : [],
      )
      parse.mockRestore()
      expect(indexes.filter((path) => existsSync(path))).toEqual(indexes)
      const listings = calls.filter(
        ({ name, path }) => path === logDir && ['list', 'entries'].includes(name),
      )
      return { parsedBytes, listings: listings.length }
    }
    expect(await costOf(6)).toEqual(await costOf(2))
  })

  const recover = (logDir: string, afterFirst: () => void, signal?: AbortSignal) =>
    repairEach(
      new Source(diskFileSystem, [logDir]),
      repairOptions(diskFileSystem),
      recoverPartition,
      {
        signal,
        between: (_, done) => Promise.resolve().then(done === 1 ? afterFirst : undefined),
      },
    )

  it('keeps other writers out between two of them, and lets them in at the end', async () => {
    const logDir = broker(2)
    const other = LogDirSession.prepare(diskFileSystem, logDir, {})
    const results = await recover(logDir, () => {
      expect(() => other.lock()).toThrow(PartitionLockedError)
    })
    expect(results).toMatchObject([{ logEndOffset: 10n }, { logEndOffset: 10n }])
    expect(readFileSync(join(logDir, POINTS), 'utf8')).toBe('0\n2\nt 0 10\nt 1 10\n')
    other.lock()
    other.end()
  })

  it('writes the recovery points of the finished ones when it is aborted', async () => {
    const logDir = broker(3)
    const stop = new AbortController()
    const recovery = recover(logDir, () => stop.abort(new Error('stopped')), stop.signal)
    await expect(recovery).rejects.toThrow('stopped')
    expect(readFileSync(join(logDir, POINTS), 'utf8')).toBe('0\n3\nt 0 10\nt 1 1\nt 2 1\n')
    expect(existsSync(join(logDir, '.lock'))).toBe(false)
  })

  it('removes the locks of writers that died before it', async () => {
    const logDir = broker(3)
    const locks = () => readdirSync(logDir).filter((name) => name.startsWith('.lock'))
    for (const name of ['.lock', '.lock.1.new', '.lock.2.tmp'])
      writeFileSync(join(logDir, name), '')
    await recover(logDir, () => expect(locks()).toEqual(['.lock']))
    expect(locks()).toEqual([])
  })
})

describe('a checkpoint', () => {
  it.each([
    ['0\n3\nat 0 1\nt 0 1\né 0 1\n', '0\n3\nat 0 1\nt 0 25\né 0 1\n'],
    ['0\n2\né 0 1\nt 0 1000\n', '0\n2\né 0 1\nt 0 25\n'],
    ['0\n2\nt 0 1\nt 0 1\n', '0\n1\nt 0 25\n'],
    ['0\r\n1\r\nt\t0 25', '0\n1\nt 0 25\n'],
    ['', '0\n1\nt 0 25\n'],
  ])('of %j becomes %j', (before, after) => {
    const path = join(temporaryDir(), POINTS)
    writeFileSync(path, before)
    setCheckpointedOffsets(diskFileSystem, path, new Map([['t-0', 25n]]))
    expect(readFileSync(path, 'utf8')).toBe(after)
  })

  it('shows its changes only in the overlay that made them', () => {
    const path = join(broker(1), POINTS)
    const lower = new OverlayFileSystem(diskFileSystem)
    const upper = new OverlayFileSystem(lower)
    const points = () => [lower, upper].map((fs) => rereadOffsetCheckpoint(fs, path).get('t-0'))
    expect(points()).toEqual([1n, 1n])
    const file = upper.open(path, 'read-write')
    for (const offset of [2n, 3n]) {
      file.write(Buffer.from(`0\n1\nt 0 ${offset}\n`), 0)
      expect(points()).toEqual([1n, offset])
    }
    file.close()
    setCheckpointedOffsets(upper, path, new Map([['t-0', 4n]]))
    expect(points()).toEqual([1n, 4n])
  })
})
