import { cpSync, existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import type { MetadataChange } from '../../../src/kafka/internal-topics/metadata/image.ts'
import { MetadataState } from '../../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { StorageIoError } from '../../../src/base/errors.ts'
import { KraftMetadataStore } from '../../../src/server/metadata/kraft-metadata-store.ts'
import {
  ReopeningMetadataStore,
  unlessStillFull,
} from '../../../src/server/metadata/reopening-metadata-store.ts'
import { storageIoError } from '../../../src/storage/files/io-errors.ts'
import type { Log } from '../../../src/storage/index.ts'
import { runToCompletion, type Steps } from '../../../src/base/concurrency/steps.ts'
import { HeldSyncs } from '../../storage/flush/manual-syncs.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const ROOT = '/data'
const LOCK = { owner: { pid: 1, host: 'test', startTime: '0' }, isAlive: () => false }

function creationOf(name: string, partitionCount = 1): MetadataChange[] {
  const topicId = randomUuid()
  return [{ kind: 'create-topic', name, topicId, partitionCount, configs: new Map() }]
}

it('metadata is served while its log cannot be written, and changes when it can', () => {
  const fs = new FaultFileSystem()
  fs.makeDirectory(ROOT)
  let isThere = true
  const opening = {
    open: () =>
      KraftMetadataStore.openInSteps(ROOT, { fs, now: () => 1_767_225_600_000n, lock: LOCK }),
    dirExists: () => isThere,
  }
  const first = ReopeningMetadataStore.open(opening, undefined)
  first.apply(creationOf('a'))
  fs.failWhen((operation) => operation === 'sync')
  expect(() => first.apply(creationOf('lost'))).toThrow(StorageIoError)
  expect(first.isOpen).toBe(false)
  expect([...first.image.topics.keys()]).toEqual(['a'])
  // A start fails in the same way, and has the metadata that it read before.
  const second = ReopeningMetadataStore.open(opening, first.image)
  runToCompletion(second.retry())
  expect([...second.image.topics.keys()]).toEqual(['a'])
  fs.failWhen(undefined)
  isThere = false
  expect(() => second.apply(creationOf('b'))).toThrow('the directory of the metadata log is gone')
  isThere = true
  second.apply(creationOf('b'))
  expect([...second.image.topics.keys()]).toEqual(expect.arrayContaining(['a', 'b']))
  second.close()
})

it('begins no other log in a directory that is being copied back', () => {
  const logDir = temporaryDir()
  const [dir, away] = [join(logDir, '__cluster_metadata-0'), join(logDir, 'away')]
  const opening = { open: () => KraftMetadataStore.openInSteps(logDir), dirExists: () => true }
  const store = ReopeningMetadataStore.open(opening, undefined)
  store.apply(creationOf('a'))
  renameSync(dir, away)
  expect(() => store.apply(creationOf('refused'))).toThrow(StorageIoError)
  mkdirSync(dir)
  runToCompletion(store.retry())
  expect(readdirSync(dir)).toEqual([])
  cpSync(away, dir, { recursive: true })
  expect(() => store.apply(creationOf('b'))).toThrow('may not have finished')
  expect([...store.apply(creationOf('b')).topics.keys()]).toEqual(['a', 'b'])
  store.close()
})

it('a change whose sync failed while the directory was away does not count when that is back', () => {
  const logDir = temporaryDir()
  const [dir, away] = [join(logDir, '__cluster_metadata-0'), join(logDir, 'away')]
  const opening = {
    open: () => KraftMetadataStore.openInSteps(logDir),
    dirExists: () => existsSync(dir),
  }
  const store = ReopeningMetadataStore.open(opening, undefined)
  vi.spyOn(store.log ?? expect.fail('no log'), 'flush').mockImplementation(function (this: Log) {
    renameSync(dir, away)
    this.ensureInPlace()
  })
  expect(() => store.apply(creationOf('refused'))).toThrow(StorageIoError)
  runToCompletion(store.retry())
  renameSync(away, dir)
  expect([...store.apply(creationOf('b')).topics.keys()]).toEqual(['b'])
  store.close()
})

it('an opening leaves no hole in the log, whichever of its syncs fails', () => {
  const open = (fs: FaultFileSystem): KraftMetadataStore =>
    KraftMetadataStore.open(ROOT, { fs, now: () => 1_767_225_600_000n, lock: LOCK })
  for (let failing = 1; ; failing++) {
    const fs = new FaultFileSystem()
    fs.makeDirectory(ROOT)
    open(fs).close()
    let count = 0
    fs.failWhen((operation) => operation === 'sync' && ++count === failing)
    try {
      open(fs).abandon()
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
    }
    if (count < failing) return expect(failing).toBeGreaterThan(3)
    fs.failWhen(undefined)
    open(fs).apply(creationOf('a'))
    const { image } = open(fs.powerLoss({ data: 'none', names: 'none', seed: 0 }))
    expect([...image.topics.keys()]).toEqual(['a'])
  }
})

describe('a change in steps', () => {
  const openOn = (fs: FaultFileSystem | HeldSyncs): KraftMetadataStore =>
    KraftMetadataStore.open(ROOT, { fs, now: () => 1_767_225_600_000n, lock: LOCK })

  function held(): { store: ReopeningMetadataStore; disk: FaultFileSystem; syncs: HeldSyncs } {
    const disk = new FaultFileSystem()
    disk.makeDirectory(ROOT)
    const syncs = new HeldSyncs(disk)
    const opening = {
      open: () => KraftMetadataStore.openInSteps(ROOT, { fs: syncs, lock: LOCK }),
      dirExists: () => true,
    }
    const store = ReopeningMetadataStore.open(opening, undefined)
    syncs.onLoop.length = 0
    return { store, disk, syncs }
  }

  /** @returns the error, if there is one */
  async function outcomeOf(steps: Steps<unknown>): Promise<unknown> {
    try {
      for (const step of steps) await step
      return 'done'
    } catch (error) {
      return error
    }
  }

  const topicsAfterPowerLoss = (disk: FaultFileSystem): string[] => [
    ...openOn(disk.powerLoss({ data: 'none', names: 'none', seed: 0 })).image.topics.keys(),
  ]

  it('is seen when it is durable, and the next one is decided then', async () => {
    const { store, disk, syncs } = held()
    const { lastOffset } = store
    const seen: string[][] = []
    const outcomes = ['a', 'b', 'c'].map((name) =>
      outcomeOf(
        store.change(() => {
          seen.push([...store.image.topics.keys()])
          return creationOf(name)
        }),
      ),
    )
    await syncs.release(0)
    expect([store.image.topics.size, store.lastOffset, seen]).toEqual([0, lastOffset, [[]]])
    expect(() => store.apply(creationOf('d'))).toThrow('another change')
    await syncs.release()
    expect(await Promise.all(outcomes)).toEqual(['done', 'done', 'done'])
    expect(seen).toEqual([[], ['a'], ['a', 'b']])
    expect(syncs.onLoop).toEqual([])
    expect(topicsAfterPowerLoss(disk)).toEqual(['a', 'b', 'c'])
  })

  it('whose sync fails leaves nothing in the log, and does not stop the next', async () => {
    const { store, disk, syncs } = held()
    let count = 0
    disk.failWhen((operation) => operation === 'sync' && ++count === 1)
    const outcomes = ['a', 'b'].map((name) => outcomeOf(store.change(() => creationOf(name))))
    await syncs.release()
    expect(await Promise.all(outcomes)).toEqual([expect.any(StorageIoError), 'done'])
    expect(topicsAfterPowerLoss(disk)).toEqual(['b'])
  })

  it.each([
    { partitions: 1, topics: ['a'] },
    { partitions: 10_000, topics: [] },
  ])(
    'of $partitions partitions counts whole or not after a stop',
    async ({ partitions, topics }) => {
      const { store, disk, syncs } = held()
      const outcome = outcomeOf(store.change(() => creationOf('a', partitions)))
      await syncs.release(0)
      store.close()
      await syncs.release()
      expect(await outcome).toBeInstanceOf(Error)
      expect(topicsAfterPowerLoss(disk)).toEqual(topics)
    },
  )
})

it('a lock that the failing disk has kept does not keep its own process out', () => {
  const fs = new FaultFileSystem()
  fs.makeDirectory(ROOT)
  const open = (): KraftMetadataStore => KraftMetadataStore.open(ROOT, { fs })
  const store = ReopeningMetadataStore.open(
    { open: () => KraftMetadataStore.openInSteps(ROOT, { fs }), dirExists: () => true },
    undefined,
  )
  fs.failWhen((operation) => operation === 'sync' || operation === 'truncate')
  expect(() => store.apply(creationOf('a'))).toThrow(StorageIoError)
  runToCompletion(store.retry())
  fs.failWhen(undefined)
  store.apply(creationOf('b'))
  expect(store.image.topics.has('b')).toBe(true)
  expect(open).toThrow('open for writing')
  store.close()
})

it('a directory that was moved away and back takes changes again, and has none that it refused', () => {
  const logDir = temporaryDir()
  const [dir, away] = [join(logDir, '__cluster_metadata-0'), join(logDir, 'away')]
  const opening = {
    open: () => KraftMetadataStore.openInSteps(logDir),
    dirExists: () => existsSync(dir),
  }
  const store = ReopeningMetadataStore.open(opening, undefined)
  renameSync(dir, away)
  expect(() => store.apply(creationOf('a'))).toThrow(StorageIoError)
  runToCompletion(store.retry())
  renameSync(away, dir)
  expect([...store.apply(creationOf('b')).topics.keys()]).toEqual(['b'])
  store.close()
})

it.each(['retry', 'close'] as const)(
  'a change that could neither be synced nor cut off does not count after a %s',
  (next) => {
    const fs = new FaultFileSystem()
    fs.makeDirectory(ROOT)
    const open = (disk = fs): KraftMetadataStore =>
      KraftMetadataStore.open(ROOT, { fs: disk, lock: LOCK })
    const store = ReopeningMetadataStore.open(
      {
        open: () => KraftMetadataStore.openInSteps(ROOT, { fs, lock: LOCK }),
        dirExists: () => true,
      },
      undefined,
    )
    const { topicId } = store.apply(creationOf('a')).topics.get('a') ?? expect.fail('no topic')
    fs.failWhen((operation) => operation === 'sync' || operation === 'truncate')
    expect(() => store.apply([{ kind: 'delete-topic', topicId }])).toThrow(StorageIoError)
    if (next === 'retry') runToCompletion(store.retry())
    fs.failWhen(undefined)
    if (next === 'retry') runToCompletion(store.retry())
    else expect(() => store.close()).toThrow('is closed')
    expect([...store.image.topics.keys()]).toEqual(['a'])
    expect([...open(fs.processDeath()).image.topics.keys()]).toEqual(['a'])
  },
)

it.each([
  { code: 'ENOSPC', openings: [1, 1, 2, 2, 3] },
  { code: 'EIO', openings: [1, 2, 3, 4, 5] },
])('after $code an opening waits for other space or a minute, or not', ({ code, openings }) => {
  const open = vi.fn(() => {
    throw storageIoError('write to', 'log', Object.assign(new Error('failed'), { code }))
  })
  let disk = { bytes: 0, ms: 0 }
  const guarded = unlessStillFull(
    open,
    () => disk.bytes,
    () => disk.ms,
  )
  const counts = [{}, { ms: 2000 }, { bytes: 4096 }, { ms: 61_000 }, { ms: 62_000 }].map(
    (change) => {
      disk = { ...disk, ...change }
      expect(() => runToCompletion(guarded(false))).toThrow(code)
      return open.mock.calls.length
    },
  )
  expect(counts).toEqual(openings)
})

it('a log is opened again in steps; meanwhile its metadata is served, and a change waits', async () => {
  const fs = new FaultFileSystem()
  fs.makeDirectory(ROOT)
  const open = (): Steps<KraftMetadataStore> =>
    KraftMetadataStore.openInSteps(ROOT, { fs, lock: LOCK })
  const store = ReopeningMetadataStore.open({ open, dirExists: () => true }, undefined)
  const { topics } = store.apply(creationOf('wide', 10_000))
  fs.failWhen((operation) => operation === 'sync')
  expect(() => store.apply(creationOf('lost'))).toThrow(StorageIoError)
  fs.failWhen(undefined)
  const replay = vi.spyOn(MetadataState.prototype, 'replay')
  atEndOfTest(() => replay.mockRestore())
  const retry = store.retry()
  retry.next()
  const change = store.change(() => creationOf('next'))
  const turn = change.next().value
  expect(turn).toBeInstanceOf(Promise)
  const replayed: number[] = []
  while (retry.next().done !== true) {
    expect(store.image.topics).toBe(topics)
    replayed.push(replay.mock.calls.length)
    replay.mockClear()
  }
  expect(Math.max(...replayed)).toBe(200)
  await turn
  for (const step of change) await step
  expect([...store.image.topics.keys()]).toEqual(['wide', 'next'])
  expect(store.image.topics.get('wide')?.partitions.at(-1)?.leaderEpoch).toBe(2)
  store.close()
})
