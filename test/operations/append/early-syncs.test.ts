import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import {
  appendToPartitionDir,
  type PartitionAppendOptions,
} from '../../../src/operations/append/partition-dir.ts'
import { PartitionChooser } from '../../../src/operations/append/partition-chooser.ts'
import { appendToLogDir } from '../../../src/operations/append/log-dir.ts'
import type { RecordSink } from '../../../src/operations/append/sink.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { CRC_POSITION } from '../../../src/records/layout.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  diskFileSystem,
  type FileSystem,
  Log,
  readLogDirState,
} from '../../../src/storage/index.ts'
import { failing, onFailingDisk } from '../../support/durability/failing-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { rowOf } from '../../support/input.ts'
import { needLinux } from '../../support/linux.ts'

const NOW = 1_767_225_600_000n
const OPTIONS: PartitionAppendOptions = {
  command: 'append',
  config: {},
  now: () => NOW,
  brokerIsStopped: true,
  compressionType: 'none',
  fsync: 'end',
  onNote: () => undefined,
}
const LOG = '00000000000000000000.log'

/** Adds so many records of a million bytes. */
function feedOf(count: number) {
  const rows = rowOf({ timestamp: NOW, key: null, value: Buffer.alloc(1_000_000, 'v') })
  return async (sink: RecordSink): Promise<void> => {
    for (let n = 0; n < count; n++) sink.add(rows)
    await sink.flush()
  }
}

/** The disk, which notes the syncs of segments. */
function watchedDisk() {
  const syncs: string[] = []
  const fs: FileSystem = {
    ...diskFileSystem,
    open(path, mode) {
      const file = diskFileSystem.open(path, mode)
      if (!path.endsWith(LOG)) return file
      return Object.assign(file, {
        sync: () => void syncs.push('final'),
        syncAhead: () => (syncs.push('early'), Promise.resolve()),
      })
    },
  }
  return { fs, syncs }
}

/** Fails the first sync of a segment that has records. */
function onDiskThatFails(dir: string, work: () => Promise<void>): Promise<unknown> {
  const isFirst = failing(/\.log$/)
  return onFailingDisk(dir, (path) => statSync(path).size > 0 && isFirst(path), work)
}

const FAILURE = { message: expect.stringMatching(/^cannot sync .*\.log: .*EIO/) as string }

function spoilChecksum(batch: Buffer): void {
  batch.writeUInt8(batch.readUInt8(CRC_POSITION) ^ 1, CRC_POSITION)
}

function cleanLogDir(): string {
  const logDir = temporaryDir()
  writeFileSync(join(logDir, 'meta.properties'), 'version=1\nnode.id=1\n')
  writeFileSync(join(logDir, CLEAN_SHUTDOWN_NAME), '')
  return logDir
}

describe('early syncs', () => {
  beforeEach(needLinux)

  test('change no byte, and do not replace the sync at the end', async () => {
    const [synced, unsynced] = [watchedDisk(), watchedDisk()]
    const [a, b] = [join(temporaryDir(), 't-0'), join(temporaryDir(), 't-0')]
    await appendToPartitionDir(a, { ...OPTIONS, fs: synced.fs }, feedOf(11))
    await appendToPartitionDir(b, { ...OPTIONS, fs: unsynced.fs, fsync: 'never' }, feedOf(11))
    expect(synced.syncs.slice(-2)).toEqual(['early', 'final'])
    expect(unsynced.syncs).not.toContain('early')
    expect(readFileSync(join(a, LOG)).equals(readFileSync(join(b, LOG)))).toBe(true)
  })

  test.each([
    [
      'partition',
      (logDir: string, options: PartitionAppendOptions) =>
        appendToPartitionDir(join(logDir, 't-0'), options, feedOf(9)),
    ],
    [
      'topic',
      (logDir: string, options: PartitionAppendOptions) =>
        appendToLogDir(
          logDir,
          { topic: 't', partitions: 1, chooser: new PartitionChooser() },
          options,
          feedOf(9),
        ),
    ],
  ])(
    'that fail after the last record fail the append to a %s, and a broker recovers',
    async (_, append) => {
      const logDir = cleanLogDir()
      await onDiskThatFails(logDir, async () => {
        expect((await append(logDir, OPTIONS)).failure).toMatchObject(FAILURE)
      })
      expect(existsSync(join(logDir, CLEAN_SHUTDOWN_NAME))).toBe(false)
      expect(readLogDirState(diskFileSystem, join(logDir, 't-0'))?.recoveryPoint ?? 0n).toBe(0n)
    },
  )

  test('that have failed end the input', async () => {
    const dir = temporaryDir()
    await onDiskThatFails(dir, async () => {
      const outcome = await appendToPartitionDir(
        join(dir, 't-0'),
        OPTIONS,
        async (appender, log) => {
          await feedOf(9)(appender)
          await log.syncing
          await feedOf(5)(appender)
        },
      )
      expect(outcome).toMatchObject({ failure: FAILURE, totals: { records: 0 } })
    })
  })
})

describe.each(['none', 'lz4'] as const)('with the codec %s', (compressionType) => {
  test('the checksum of a built batch is computed once', async () => {
    const append = Reflect.get(Log.prototype, 'appendAllAsLeader')
    // A second computation would find the wrong checksum.
    using spy = vi.spyOn(Log.prototype, 'appendAllAsLeader')
    spy.mockImplementation(function (this: Log, appends, options) {
      for (const { bytes } of appends) spoilChecksum(bytes)
      return append.call(this, appends, options)
    })
    const dir = join(temporaryDir(), 't-0')
    const outcome = await appendToPartitionDir(dir, { ...OPTIONS, compressionType }, feedOf(3))
    expect(spy).toHaveBeenCalled()
    expect(outcome).toMatchObject({ totals: { records: 3 } })
  })

  test('a batch that was built elsewhere is still checked', async () => {
    const builder = new BatchBuilder({ compressionType })
    builder.append(NOW, { value: Buffer.from('value') })
    const bytes = builder.build() ?? Buffer.of()
    spoilChecksum(bytes)
    const dir = join(temporaryDir(), 't-0')
    const { failure } = await appendToPartitionDir(dir, OPTIONS, (appender) => {
      appender.appendBatch(bytes, 'leader')
      return Promise.resolve(appender.flush())
    })
    expect(failure).toMatchObject({ code: 'KAFKATS_CORRUPT_BATCH' })
  })
})
