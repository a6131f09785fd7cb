import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { BatchBuilder, Log, type OpenLogOptions, type RecordLog } from '../../src/index.ts'
import { diskFileSystem, type FileSystem, storageIoError } from '../../src/storage/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { copyFixture } from '../support/fixtures.ts'
import { dirState } from '../support/dirs/state.ts'
import { all, errorsOf, flipBit, logFiles, newDir, offsetsOf, opened } from './opened.ts'

const COMPACT = { 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': 1 }

const filesWith = (dir: string, text: string) =>
  readdirSync(dir).filter((name) => readFileSync(join(dir, name)).includes(text))

/** A log in which the tombstone at offset 2 deletes the value at offset 0. */
async function withDeletedUser(options: OpenLogOptions = {}, fs?: FileSystem, dir = newDir()) {
  const result = await opened(dir, { ...options, config: { ...COMPACT, ...options.config } }, fs)
  await result.log.append({ key: 'user-1', value: 'secret' })
  await result.log.append({ key: 'user-2', value: 'kept' })
  await result.log.append({ key: 'user-1' })
  return result
}

/** A disk on which the first pass of the cleaner waits in its sync until it is resumed, or fails there. */
function pausingDisk() {
  const paused = Promise.withResolvers<void>()
  const resumed = Promise.withResolvers<void>()
  const disk = { paused: paused.promise, resume: resumed.resolve, fail: resumed.reject, copies: 0 }
  const fs: FileSystem = {
    ...diskFileSystem,
    open(path, mode) {
      const file = diskFileSystem.open(path, mode)
      if (!path.endsWith('.log.cleaned') || disk.copies++ > 0) return file
      const syncAhead = () => {
        paused.resolve()
        return resumed.promise
      }
      return Object.assign(file, { syncAhead })
    },
  }
  return Object.assign(disk, { fs })
}

describe.each([undefined, 1])('with cleanupIntervalMs %s', (cleanupIntervalMs) => {
  it('compact leaves a deleted value in no file, whatever the dirty ratio', async () => {
    const { log, dir, notes } = await withDeletedUser({ cleanupIntervalMs })
    await log.compact()
    expect(filesWith(dir, 'secret')).toEqual([])
    expect(await offsetsOf(log.read())).toEqual([1, 2])
    expect(await log.append({ key: 'user-2' })).toMatchObject({ firstOffset: 3n })
    await log.compact()
    await log.close()
    expect(filesWith(dir, 'kept')).toEqual([])
    expect([...notes, ...errorsOf(dir)]).toEqual([])
    expect((await opened(dir)).log.logEndOffset).toBe(4n)
  })

  it('appends, rolls and reads go on beside compact, and later calls share a pass', async () => {
    const disk = pausingDisk()
    const { log, dir, notes } = await withDeletedUser(
      { cleanupIntervalMs, config: { 'segment.bytes': 1000 } },
      disk.fs,
    )
    const first = log.compact()
    await disk.paused
    for (const value of ['older', 'newer'])
      await log.append({ key: 'user-3', value: value.padEnd(600) })
    expect(await offsetsOf(log.read())).toEqual([0, 1, 2, 3, 4])
    await log.append({ key: 'user-3' })
    const later = Array.from({ length: 20 }, () => log.compact())
    disk.resume()
    await Promise.all([first, ...later])
    expect(disk.copies).toBeLessThan(5)
    expect(await offsetsOf(log.read())).toEqual([1, 2, 5])
    expect([...notes, ...filesWith(dir, 'newer'), ...errorsOf(dir)]).toEqual([])
  })
})

it('compact takes over from the pass of the timer', async () => {
  const disk = pausingDisk()
  const config = { 'segment.bytes': 100, 'min.cleanable.dirty.ratio': 0 }
  const { log, dir } = await withDeletedUser({ cleanupIntervalMs: 1, config }, disk.fs)
  await disk.paused
  const compacted = log.compact()
  disk.resume()
  await compacted
  expect(filesWith(dir, 'secret')).toEqual([])
  // The timer goes on afterwards.
  for (const key of ['user-2', 'user-3']) await log.append({ key })
  await expect.poll(() => log.get(1)).toBeUndefined()
})

it.each([
  ['truncation', (log: RecordLog) => log.truncate({ toOffset: 3 }), [1, 2]],
  ['deletion', (log: RecordLog) => log.deleteRecords({ beforeOffset: 2 }), [2, 3]],
  ['close', (log: RecordLog) => log.close(), [1, 2, 3]],
])('compact finishes in spite of a %s', async (_, interrupt, left) => {
  const disk = pausingDisk()
  const { log, dir, notes } = await withDeletedUser({}, disk.fs)
  await log.append({ key: 'user-3', value: 'last' })
  const compacted = log.compact()
  await disk.paused
  const interrupted = interrupt(log)
  setImmediate(disk.resume)
  await Promise.all([compacted, interrupted])
  await log.close()
  expect(await offsetsOf((await opened(dir)).log.read())).toEqual(left)
  expect([...notes, ...filesWith(dir, 'secret'), ...errorsOf(dir)]).toEqual([])
})

it('compact includes the appends that were not awaited, and close waits for it', async () => {
  const { log, dir } = await withDeletedUser({ sync: false })
  const calls = [log.append({ key: 'user-2' }), log.compact()]
  await log.close()
  expect(filesWith(dir, 'kept')).toEqual([])
  await Promise.all(calls)
  await expect(log.compact()).rejects.toMatchObject({ code: 'KAFKATS_LOG_CLOSED' })
})

it('compact adds no segment to an empty log, or in a second call', async () => {
  const empty = await opened(newDir(), { config: COMPACT })
  const before = readdirSync(empty.dir)
  await empty.log.compact()
  expect(readdirSync(empty.dir)).toEqual(before)
  const { log, dir } = await withDeletedUser()
  await log.compact()
  const once = logFiles(dir).map((file) => readFileSync(file))
  await log.compact()
  expect(logFiles(dir).map((file) => readFileSync(file))).toEqual(once)
})

it.each([
  [{}, 'without compact in its cleanup.policy'],
  [{ config: { 'retention.bytes': 1e9 } }, 'without compact in its cleanup.policy'],
  [{ config: COMPACT, readOnly: true }, 'read-only'],
])('compact changes nothing in a log that is opened with %j', async (options, message) => {
  const first = await withDeletedUser()
  await first.log.close()
  const { log, dir } = await opened(first.dir, options)
  const before = dirState(dir)
  await expect(log.compact()).rejects.toThrow(message)
  expect(dirState(dir)).toEqual(before)
})

it.each([2, 3])('compact removes the records below the log start %d', async (beforeOffset) => {
  const { log, dir } = await withDeletedUser()
  await log.deleteRecords({ beforeOffset })
  await log.compact()
  await log.close()
  expect([...filesWith(dir, 'secret'), ...filesWith(dir, 'kept')]).toEqual([])
  const again = await opened(dir)
  expect(again.log.logStartOffset).toBe(BigInt(beforeOffset))
  expect([...again.notes, ...errorsOf(dir)]).toEqual([])
})

it("compact stores its offset in a log directory's checkpoint", async () => {
  const logDir = copyFixture('broker-4.1.0')
  const { log, dir } = await withDeletedUser({}, undefined, join(logDir, 'compacted-0'))
  await log.compact()
  await log.close()
  expect(readFileSync(join(logDir, 'cleaner-offset-checkpoint'), 'utf8')).toContain(
    `compacted 0 ${log.logEndOffset}\n`,
  )
  expect([...filesWith(dir, 'secret'), ...errorsOf(logDir)]).toEqual([])
})

describe("a tombstone's key", () => {
  it('goes in a call after delete.retention.ms, although nothing is dirty', async () => {
    const { log, dir } = await withDeletedUser()
    await log.compact()
    expect(filesWith(dir, 'user-1')).toHaveLength(1)
    vi.setSystemTime(Date.now() + 24 * 60 * 60 * 1000)
    atEndOfTest(() => void vi.useRealTimers())
    await log.compact()
    expect(filesWith(dir, 'user-1')).toEqual([])
  })

  it('goes in the first call if delete.retention.ms is 0', async () => {
    const { log, dir } = await withDeletedUser({ config: { 'delete.retention.ms': 0 } })
    await log.compact()
    await log.close()
    expect([...filesWith(dir, 'user-1'), ...errorsOf(dir)]).toEqual([])
    expect((await opened(dir)).log.logEndOffset).toBe(3n)
  })
})

describe('beside a read', () => {
  /** The records are so large that a read takes only two of them ahead. The tombstone is at offset 7. */
  async function withLargeRecords() {
    const config = { ...COMPACT, 'delete.retention.ms': 0 }
    const result = await opened(newDir(), { sync: false, config })
    await result.log.append({ key: 'user-1', value: 'secret' })
    for (const key of 'abcdef') await result.log.append({ key, value: Buffer.alloc(45_000) })
    await result.log.append({ key: 'user-1' })
    return result
  }

  it('compact does not wait for one that holds its files', async () => {
    const { log, dir } = await withLargeRecords()
    const read = log.read()
    await read.next()
    await log.compact()
    expect(filesWith(dir, 'user-1')).toEqual([])
    expect(await offsetsOf(read)).toEqual([1, 2, 3, 4, 5, 6, 7])
  })

  it('compact works inside the loop of a follower, which still gets the tombstone', async () => {
    const { log, dir, notes } = await withLargeRecords()
    const offsets: number[] = []
    for await (const { offset } of log.read({ follow: true })) {
      if (offsets.push(Number(offset)) > 8) break
      if (offset % 7n === 0n) await log.compact()
      expect(filesWith(dir, 'secret')).toEqual([])
      if (offset === 7n) await log.append({ key: 'later' })
    }
    expect(offsets).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8])
    expect([...notes, ...filesWith(dir, 'user-1')]).toEqual([])
  })

  it('compact waits for a follower that ends before a newer record', async () => {
    const { log, dir } = await withLargeRecords()
    await log.append({ key: 'f' })
    const read = log.read({ follow: true, untilOffset: 7 })
    await read.next()
    const compacted = log.compact()
    await expect.poll(() => logFiles(dir)).toHaveLength(2)
    await log.flush()
    expect(await offsetsOf(read)).toEqual([1, 2, 3, 4, 5, 6])
    await compacted
    expect(await offsetsOf(log.read())).toEqual([1, 2, 3, 4, 5])
  })

  it('close ends that wait', async () => {
    const { log } = await withLargeRecords()
    await log.read({ follow: true, untilOffset: 7 }).next()
    const compacted = expect(log.compact()).rejects.toThrow(
      'was closed while its compaction waited',
    )
    await log.close()
    await compacted
  })
})

describe('what compact cannot remove', () => {
  it('is noted if min.compaction.lag.ms keeps it', async () => {
    const config = { ...COMPACT, 'min.compaction.lag.ms': 60_000 }
    const { log, notes } = await opened(newDir(), { config })
    await log.append([1, 2].map((timestamp) => ({ key: 'old', value: 'x', timestamp })))
    await log.compact()
    expect(notes).toEqual([])
    await log.append([1, 2].map(() => ({ key: 'new', value: 'x' })))
    await log.compact()
    expect(await offsetsOf(log.read())).toEqual([1, 2, 3])
    expect(notes).toEqual([
      expect.stringContaining('below offset 2, because min.compaction.lag.ms'),
    ])
  })

  it('is noted if it is in a backup', async () => {
    const { log, dir, notes } = await withDeletedUser()
    mkdirSync(join(dir, 'kafkats-cut-20260101T000000Z'))
    await log.compact()
    expect(notes).toEqual([expect.stringContaining('delete them: kafkats-cut-20260101T000000Z')])
  })

  it('rejects behind an open transaction', async () => {
    const dir = newDir()
    const plain = Log.open(dir)
    const producer = { producerId: 1n, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    const builder = new BatchBuilder(producer)
    builder.append(1n, { key: Buffer.from('open'), value: null })
    plain.appendAsLeader(builder.build() as Buffer)
    plain.close()
    const { log } = await withDeletedUser({}, undefined, dir)
    await expect(log.compact()).rejects.toThrow('the transaction at offset 0 is open')
  })

  it.each([
    ['damage', (dir: string) => flipBit(logFiles(dir)[0], 70)],
    ['a lost segment', (dir: string) => rmSync(logFiles(dir)[1] ?? '')],
  ])('rejects at %s, and the log stays open', async (_, harm) => {
    const config = { ...COMPACT, 'segment.bytes': 100 }
    const first = await withDeletedUser({ config })
    await first.log.close()
    harm(first.dir)
    const { log } = await opened(first.dir, { config })
    await expect(log.compact()).rejects.toMatchObject({ code: 'KAFKATS_CORRUPT_BATCH' })
    await log.append({ key: 'user-3' })
  })

  it('rejects on a full disk, and the next call succeeds', async () => {
    const disk = pausingDisk()
    const { log, dir } = await withDeletedUser({}, disk.fs)
    const compacted = log.compact()
    await disk.paused
    disk.fail(storageIoError('sync', dir, Object.assign(new Error('full'), { code: 'ENOSPC' })))
    await expect(compacted).rejects.toMatchObject({ code: 'KAFKATS_STORAGE_IO' })
    await log.compact()
    expect(filesWith(dir, 'secret')).toEqual([])
  })

  it('rejects after a failed sync, and the log can be opened again at once', async () => {
    const disk = pausingDisk()
    const { log, dir } = await withDeletedUser({}, disk.fs)
    const compacted = log.compact()
    await disk.paused
    disk.fail(storageIoError('sync', dir, Object.assign(new Error('failed'), { code: 'EIO' })))
    await expect(compacted).rejects.toMatchObject({ code: 'KAFKATS_STORAGE_IO' })
    await expect(log.compact()).rejects.toMatchObject({ code: 'KAFKATS_LOG_CLOSED' })
    const again = await opened(dir, { config: COMPACT })
    await again.log.compact()
    expect(await all(again.log.read())).toHaveLength(2)
  })
})
