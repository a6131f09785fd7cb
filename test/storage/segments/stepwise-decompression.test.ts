import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { crc32 } from '../../../src/base/bytes/checksum.ts'
import { KafkatsError, StorageIoError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { compress, type CompressionType } from '../../../src/records/compression.ts'
import { LegacyBatch } from '../../../src/records/legacy-message.ts'
import { BatchWorkers } from '../../../src/storage/append/batch-workers.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import type { FileSystem, OpenFile, OpenMode } from '../../../src/storage/files/file-system.ts'
import { ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { runToCompletion, type Steps } from '../../../src/base/concurrency/steps.ts'
import { BYTES_PER_STEP } from '../../../src/base/concurrency/steps.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const NOW = 1_767_225_600_000n
const LARGE = Buffer.alloc(BYTES_PER_STEP, 'a')
const thread = new BatchWorkers()
afterAll(() => thread.close())

/** With a batch that becomes large, two of its keys written again, and a small batch. */
function openLog(compressionType: CompressionType, fs: FileSystem = diskFileSystem): Log {
  const log = Log.open(join(temporaryDir(), 'orders-0'), {
    fs,
    config: { 'cleanup.policy': 'compact' },
    now: () => NOW,
  })
  for (const keys of ['abc', 'ab']) {
    const builder = new BatchBuilder({ compressionType })
    for (const [i, key] of [...keys].entries()) {
      const value = keys === 'abc' ? LARGE : Buffer.from('small')
      builder.append(NOW + BigInt(i), { key: Buffer.from(key), value })
    }
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  log.roll()
  return log
}

/** Waits for what is to be waited for. */
async function finish<Result>(
  steps: Steps<Result>,
): Promise<{ readonly result: Result; readonly waits: number }> {
  let waits = 0
  for (;;) {
    const step = steps.next()
    if (step.done === true) return { result: step.value, waits }
    if (step.value === undefined) continue
    waits++
    await step.value
  }
}

function filesOf(dir: string): Record<string, string> {
  const names = readdirSync(dir).sort()
  return Object.fromEntries(
    names.map((name) => [name, readFileSync(join(dir, name)).toString('base64')]),
  )
}

describe.each(['gzip', 'snappy', 'lz4', 'zstd'] as const)('a large batch of %s', (codec) => {
  test('is compacted to the same bytes beside the event loop', async () => {
    const [direct, beside] = [openLog(codec), openLog(codec)]
    const range = { firstDirtyOffset: 0n, firstUncleanableOffset: 5n }
    const expected = runToCompletion(direct.cleanInSteps(range))
    const { result, waits } = await finish(beside.cleanInSteps({ ...range, codecs: thread }))
    expect(result).toEqual(expected)
    // To map its keys, to filter its records, to write what is left, and for the disk. Twice for its file.
    expect(waits).toBe(6)
    for (const log of [direct, beside]) log.close()
    expect(filesOf(beside.dir)).toEqual(filesOf(direct.dir))
  })

  test('takes no memory when its reading has ended', async () => {
    const log = openLog(codec)
    const decompress = vi.spyOn(thread, 'decompress')
    await finish(log.offsetForTimestampInSteps(NOW + 1n, thread))
    const payloads = decompress.mock.settledResults.map(({ value }) => value as Buffer)
    decompress.mockRestore()
    expect(payloads.map(({ length }) => length)).toEqual([0])
    log.close()
  })

  test.each([
    [100_000, 0],
    [200_000, 1],
  ])('of %i bytes that unpack to no more is left to the thread %i times', async (bytes, times) => {
    const log = Log.open(join(temporaryDir(), 'orders-0'), { now: () => NOW })
    const builder = new BatchBuilder({ compressionType: codec })
    builder.append(NOW, { key: null, value: randomBytes(bytes) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    const decompress = vi.spyOn(thread, 'decompress')
    const { result } = await finish(log.offsetForTimestampInSteps(NOW, thread))
    const { length } = decompress.mock.calls
    decompress.mockRestore()
    expect([result?.offset, length]).toEqual([0n, times])
    log.close()
  })

  test('is searched for a time beside the event loop', async () => {
    const log = openLog(codec)
    for (const time of [NOW, NOW + 2n, NOW + 3n, -3n]) {
      const { result } = await finish(log.offsetForTimestampInSteps(time, thread))
      expect(result).toEqual(log.offsetForTimestamp(time))
    }
    log.close()
  })
})

describe('a large compressed message of magic 1', () => {
  function message(offset: bigint, attributes: number, value: Buffer): Buffer {
    const all = Buffer.concat([Buffer.alloc(34), value])
    all.writeBigInt64BE(offset)
    all.writeInt32BE(all.length - 12, 8)
    all.set([1, attributes], 16)
    all.writeBigInt64BE(NOW + offset, 18)
    all.writeInt32BE(-1, 26)
    all.writeInt32BE(value.length, 30)
    all.writeUInt32BE(crc32(all.subarray(16)), 12)
    return all
  }
  const inner = [0n, 1n, 2n].map((offset) => message(offset, 0, LARGE))
  const wrapper = message(2n, 1, gzipSync(Buffer.concat(inner)))

  function openOld(): Log {
    const dir = join(temporaryDir(), 'orders-0')
    mkdirSync(dir)
    writeFileSync(join(dir, '00000000000000000000.log'), wrapper)
    return Log.open(dir, { now: () => NOW, cleanShutdown: false })
  }

  test('is read without being unpacked, if it does not matter where it begins', () => {
    const log = openOld()
    const payload = vi.spyOn(LegacyBatch.prototype, 'payload')
    const { slice } = log.read(1n, { unpacks: false })
    expect(slice).toMatchObject({ position: 0, length: wrapper.length })
    expect(payload).not.toHaveBeenCalled()
    payload.mockRestore()
    expect(log.read(1n).fetchOffset.offset).toBe(0n)
    log.close()
  })

  test('is searched for a time beside the event loop', async () => {
    const log = openOld()
    const found = await finish(log.offsetForTimestampInSteps(NOW + 1n, thread))
    expect(found).toMatchObject({ result: { offset: 1n }, waits: 1 })
    log.close()
  })
})

test('the other thread reads the frames of LZ4 that magic 0 has', async () => {
  const frame = compress('lz4', LARGE, { magic: 0 })
  const bytes = await thread.decompress('lz4', frame, { place: {}, magic: 0 })
  expect(bytes.equals(LARGE)).toBe(true)
})

test('a compaction fails if another thread could not bring it to the disk', async () => {
  class FailingDisk extends ForwardingFileSystem {
    override open(path: string, mode: OpenMode): OpenFile {
      // As Linux: the same file can be synced right after a failure.
      const syncAhead = () => Promise.reject(new StorageIoError('EIO', { file: path }))
      return Object.assign(super.open(path, mode), { syncAhead })
    }
  }
  const log = openLog('lz4', new FailingDisk(diskFileSystem))
  const before = filesOf(log.dir)
  const range = { firstDirtyOffset: 0n, firstUncleanableOffset: 5n }
  await expect(finish(log.cleanInSteps({ ...range, codecs: thread }))).rejects.toThrow('EIO')
  expect(filesOf(log.dir)).toMatchObject(before)
  log.close()
})

test('a compaction in steps reads only what another thread has prefetched', async () => {
  let isCleaning = false
  const ahead: number[] = []
  class Disk extends ForwardingFileSystem {
    override open(path: string, mode: OpenMode): OpenFile {
      const file = super.open(path, mode)
      if (!path.endsWith('00.log')) return file
      const [read, prefetch] = [file.read.bind(file), file.prefetch?.bind(file)]
      let cachedTo = 0
      return Object.assign(file, {
        prefetch: async (position: number, length: number) => {
          await prefetch?.(position, length)
          if (position <= cachedTo) cachedTo = position + length
        },
        read: (target: Uint8Array, start: number, length: number, position: number) => {
          if (isCleaning && length > 100_000) ahead.push(cachedTo - position - length)
          return read(target, start, length, position)
        },
      })
    }
  }
  const log = Log.open(join(temporaryDir(), 'orders-0'), {
    ...{ fs: new Disk(diskFileSystem), config: { 'cleanup.policy': 'compact' }, now: () => NOW },
  })
  for (let i = 0; i < 40; i++) {
    const builder = new BatchBuilder()
    builder.append(NOW, { key: Buffer.from('key'), value: Buffer.alloc(500_000) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  log.roll()
  isCleaning = true
  await finish(
    log.cleanInSteps({ firstDirtyOffset: 0n, firstUncleanableOffset: 40n, codecs: thread }),
  )
  expect(log.sizeInBytes).toBeLessThan(600_000)
  expect(ahead.length).toBeGreaterThan(20)
  expect(Math.min(...ahead)).toBeGreaterThanOrEqual(0)
  log.close()
})

test('many small batches are searched for a time in steps, also if their file is removed meanwhile', () => {
  const log = Log.open(join(temporaryDir(), 'orders-0'), { now: () => NOW })
  const appends = Array.from({ length: 5001 }, (_, i) => {
    const builder = new BatchBuilder()
    builder.append(i < 5000 ? NOW : NOW + 1n, { key: null, value: null })
    return { bytes: builder.build() ?? expect.fail('no batch') }
  })
  log.appendAllAsLeader(appends)
  const steps = log.offsetForTimestampInSteps(NOW + 1n)
  expect(steps.next().done).toBe(false)
  log.roll()
  log.incrementLogStartOffset(5001n)
  expect(log.deleteOldSegments()).toBe(1)
  expect(runToCompletion(steps)?.offset).toBe(5000n)
  log.close()
})

test('what is wrong with a large batch is said with its place', async () => {
  const place = { file: 'a.log', position: 7, offset: 3n }
  const failure = thread.decompress('gzip', Buffer.from('no gzip'), { place, magic: 2 })
  await expect(failure).rejects.toBeInstanceOf(KafkatsError)
  await expect(failure).rejects.toMatchObject(place)
})

test('the time indexes of many segments are opened some at a time', () => {
  const dir = join(temporaryDir(), 'orders-0')
  const written = Log.open(dir, { now: () => NOW })
  for (let i = 0n; i < 120n; i++) {
    const builder = new BatchBuilder()
    builder.append(NOW + i, { key: null, value: null })
    written.roll()
    written.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  written.close()
  let opened = 0
  class CountingDisk extends ForwardingFileSystem {
    override open(path: string, mode: OpenMode): OpenFile {
      if (path.endsWith('.timeindex')) opened++
      return super.open(path, mode)
    }
  }
  const log = Log.open(dir, { fs: new CountingDisk(diskFileSystem), cleanShutdown: true })
  const steps = log.offsetForTimestampInSteps(NOW + 110n)
  for (const expected of [0, 50, 50]) {
    opened = 0
    expect([steps.next().done, opened]).toEqual([false, expected])
  }
  expect(runToCompletion(steps)?.offset).toBe(110n)
  log.close()
})
