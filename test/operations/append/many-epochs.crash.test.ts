import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { InputFiles } from '../../../src/formats/input/input-files.ts'
import { batchFeed } from '../../../src/operations/append/batch-feed.ts'
import { BatchSplitter } from '../../../src/operations/append/batch-splitter.ts'
import { appendToPartitionDir } from '../../../src/operations/append/partition-dir.ts'
import { copyEach } from '../../../src/operations/copy/destination-dirs.ts'
import { copyPartition } from '../../../src/operations/copy/copy-partition.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { PARTITION_LEADER_EPOCH_POSITION } from '../../../src/records/layout.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import {
  type EpochEntry,
  knownEpochs,
  LEADER_EPOCH_CHECKPOINT_NAME,
  Log,
} from '../../../src/storage/index.ts'
import { permitForAnyLoss, permitWithoutCuts } from '../../../src/storage/opening/consent.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { rebooted } from '../../support/dirs/dozen-partitions.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { wholeSourcesOf } from '../../../src/read/partition-source.ts'

const DIR = '/data/t-0'
const NOW = 1_767_225_600_000n
const CONFIG = { 'segment.index.bytes': '12000' }

function batchOf({ epoch, startOffset }: EpochEntry, valueBytes = 1): Buffer {
  const builder = new BatchBuilder({})
  builder.append(NOW, { key: null, value: Buffer.alloc(valueBytes) })
  const bytes = Buffer.from(builder.build() ?? expect.fail('no batch'))
  bytes.writeBigInt64BE(startOffset)
  bytes.writeInt32BE(epoch, PARTITION_LEADER_EPOCH_POSITION)
  return bytes
}

function entriesOf(...pairs: readonly (readonly [number, number])[]): EpochEntry[] {
  return pairs.map(([epoch, offset]) => ({ epoch, startOffset: BigInt(offset) }))
}

function rising(count: number): EpochEntry[] {
  return Array.from({ length: count }, (_, n) => ({ epoch: n, startOffset: BigInt(2 * n) }))
}

/** @returns the failure */
async function append(
  fs: FaultFileSystem,
  batches: readonly Buffer[],
  { allowLowerEpoch = false, config = {} } = {},
): Promise<unknown> {
  const path = join(temporaryDir(), 'input')
  writeFileSync(path, Buffer.concat(batches))
  const files = await InputFiles.open([path])
  const { failure } = await appendToPartitionDir(
    DIR,
    {
      command: 'append',
      fs,
      config: { ...CONFIG, ...config },
      now: () => NOW,
      brokerIsStopped: true,
      compressionType: 'none',
      fsync: 'end',
      onNote: () => undefined,
    },
    batchFeed(files, { as: 'follower', allowLowerEpoch }),
  )
  files.close()
  return failure
}

async function checkpointWrites(fs: FaultFileSystem, work: () => Promise<unknown>) {
  let count = 0
  fs.onOperation = (operation, _, path) => {
    if (operation === 'rename' && path.includes(LEADER_EPOCH_CHECKPOINT_NAME)) count++
  }
  await work()
  return count
}

describe('an append of batches as a follower', () => {
  test('writes the leader epochs once for many', async () => {
    const fs = new FaultFileSystem()
    const epochs = rising(300)
    const batches = epochs.map((entry) => batchOf(entry))
    expect(await checkpointWrites(fs, () => append(fs, batches))).toBe(1)
    expect(knownEpochs(fs, DIR)).toEqual(epochs)
  })

  test('takes more input for each write when the log has more leader epochs', async () => {
    const fs = new FaultFileSystem()
    const epochs = rising(8064)
    fs.makeDirectory(DIR)
    const log = Log.load(DIR, { fs, config: CONFIG, now: () => NOW, permit: permitWithoutCuts() })
    log.leaderEpochs.assignAllLater()
    log.appendAsFollower(Buffer.concat(epochs.slice(0, 8000).map((entry) => batchOf(entry))))
    log.close()
    const batches = epochs.slice(8000).map((entry) => batchOf(entry, 20_000))
    expect(await checkpointWrites(fs, () => append(fs, batches))).toBe(1)
    expect(knownEpochs(fs, DIR)).toEqual(epochs)
  })

  test('leaves no epoch of the batches after a refused one', async () => {
    const fs = new FaultFileSystem()
    const batches = rising(6).map((entry) => batchOf(entry))
    batches[3]?.fill(1, 62)
    expect(await append(fs, batches)).toMatchObject({ name: 'CorruptBatchError' })
    expect(knownEpochs(fs, DIR)).toEqual(rising(3))
  })

  test('keeps the batches before a size that cannot be', async () => {
    const fs = new FaultFileSystem()
    const batches = [...rising(3).map((entry) => batchOf(entry)), Buffer.alloc(20)]
    expect(await append(fs, batches)).toMatchObject({ name: 'CorruptBatchError' })
    expect(knownEpochs(fs, DIR)).toEqual(rising(3))
  })

  test('erases later epochs for a lower one, if that is allowed', async () => {
    const fs = new FaultFileSystem()
    const given = entriesOf([1, 0], [4, 1], [5, 2], [2, 3], [3, 4], [3, 5], [6, 6])
    const batches = given.map((entry) => batchOf(entry))
    expect(await append(fs, batches, { allowLowerEpoch: true })).toBeUndefined()
    expect(knownEpochs(fs, DIR)).toEqual(entriesOf([1, 0], [2, 3], [3, 4], [6, 6]))
  })

  test('has the epochs of its records after a crash at any operation', async () => {
    const fs = new FaultFileSystem()
    const epochs = rising(8)
    // The offset of the last batch is below the log end.
    const given = [...epochs, ...entriesOf([7, 15], [7, 16], [8, 15])]
    const crashes: FaultFileSystem[] = []
    fs.onOperation = (_, seed) => {
      crashes.push(
        fs.processDeath(),
        fs.powerLoss({ data: 'prefix', names: 'prefix', seed }),
        fs.powerLoss({ data: 'all', names: 'none', seed }),
      )
    }
    const batches = given.map((entry) => batchOf(entry, 200))
    const config = { 'segment.bytes': '1000' }
    expect(await append(fs, batches, { config })).toBeInstanceOf(Error)
    const counts = new Set<number>()
    for (const crashed of crashes) {
      const listed = knownEpochs(crashed, DIR)
      const log = Log.load(DIR, {
        fs: rebooted(crashed, [DIR]),
        config: CONFIG,
        permit: permitForAnyLoss(),
      })
      const used = epochs.filter(({ startOffset }) => startOffset < log.logEndOffset)
      expect(log.leaderEpochs.entries).toEqual(used)
      // A reader does not wait for the recovery.
      expect(listed.slice(0, used.length)).toEqual(used)
      counts.add(used.length)
      log.abandon()
    }
    expect(counts.size).toBe(epochs.length + 1)
  })
})

test('the batches of a pipe are gathered until it pauses', async () => {
  const resumed = Promise.withResolvers<undefined>()
  const batch = batchOf({ epoch: 0, startOffset: 0n })
  async function* pipe(): AsyncGenerator<Buffer> {
    yield* [batch, batch, batch]
    await resumed.promise
    yield batch
  }
  const lengths: number[] = []
  const splitter = new BatchSplitter('stdin', 1000)
  for await (const group of splitter.groups(pipe(), () => ({ bytes: 10_000, waitMs: 0 }))) {
    lengths.push(group.length)
    resumed.resolve(undefined)
  }
  expect(lengths).toEqual([3, 1])
})

test('a copy writes the leader epochs once', async () => {
  const fs = new FaultFileSystem()
  const epochs = rising(300)
  const batches = epochs.map((entry) => batchOf(entry))
  await append(fs, batches)
  const copy = (): Promise<unknown> =>
    copyEach(
      wholeSourcesOf(new Source(fs, [DIR])),
      { path: '/copy', fs },
      { signal: new AbortController().signal, onNote: (text) => expect.fail(text) },
      (source, _, to) =>
        copyPartition(source, to, {
          config: CONFIG,
          now: () => NOW,
          skipDamaged: false,
          onNote: (text) => expect.fail(text),
          yieldToEventLoop: () => undefined,
        }),
    )
  expect(await checkpointWrites(fs, copy)).toBe(1)
  expect(knownEpochs(fs, '/copy/t-0')).toEqual(epochs)
})
