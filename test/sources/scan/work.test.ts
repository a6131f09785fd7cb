import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, test } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { dumpLog } from '../../../src/operations/dump/log.ts'
import { ListingReader } from '../../../src/read/partition/listing-reader.ts'
import { salvagePartition } from '../../../src/operations/recover/salvage.ts'
import { walkMetadataFile } from '../../../src/kafka/internal-topics/metadata/walk-metadata-file.ts'
import { Log, parseLogConfig, type FileSystem } from '../../../src/storage/index.ts'
import { permitForAnyLoss } from '../../../src/storage/opening/consent.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'
import { logPlace } from '../../../src/sources/locate/log-place.ts'

const MIB = 1024 * 1024
const FILE_BYTES = 3 * MIB
const LOG = '00000000000000000000.log'

/** Headers at every twelfth byte, each of which promises a larger batch than the one before. */
function promisedBatches(): Buffer {
  const units = Math.ceil(FILE_BYTES / 12)
  const bytes = Buffer.alloc(units * 12)
  for (let unit = 0; unit < units; unit++) {
    bytes[unit * 12 + 7] = 5
    bytes.writeInt32BE((unit * 1024) % 0x7fffffff, unit * 12 + 8)
  }
  return bytes.subarray(0, FILE_BYTES)
}

/** Headers of magic 2 with possible fields, each of which promises to reach to the end of the file. */
function promisedRecordBatches(): Buffer {
  const bytes = Buffer.alloc(FILE_BYTES)
  for (let at = 0; FILE_BYTES - at >= 61; at += 61) {
    bytes.writeBigInt64BE(5n, at)
    bytes.writeInt32BE(FILE_BYTES - at - 12, at + 8)
    bytes[at + 16] = 2
  }
  return bytes
}

/** As many small headers as fit. */
function promisedSmallBatches(): Buffer {
  const bytes = Buffer.alloc(FILE_BYTES)
  for (let at = 0; FILE_BYTES - at >= 200; at += 13) {
    bytes[at + 7] = 5
    bytes.writeInt32BE(100, at + 8)
  }
  return bytes
}

function batch(baseOffset: bigint, records = 1, value = Buffer.from('value')): Buffer {
  const builder = new BatchBuilder({ baseOffset })
  for (let i = 0; i < records; i++) builder.append(1n, { key: null, value })
  return builder.build() ?? Buffer.alloc(0)
}

const hostile: Readonly<Record<string, () => Buffer>> = {
  'large batches promised at every twelfth byte': promisedBatches,
  'batches to the end of the file promised at every header': promisedRecordBatches,
  'small batches promised at every thirteenth byte': promisedSmallBatches,
}

function partition(content: Buffer): { readonly dir: string; readonly path: string } {
  const dir = join(temporaryDir(), 'orders-0')
  mkdirSync(dir)
  const path = join(dir, LOG)
  writeFileSync(path, content)
  return { dir, path }
}

const drained = (items: Iterable<unknown>): void => {
  for (const item of items) void item
}

/** Reads past all damage to the end and returns the offsets of the batches. */
function readAll(fs: FileSystem, dir: string): bigint[] {
  const pass = new ListingReader(logPlace({ fs, dir })).read()
  const offsets: bigint[] = []
  try {
    for (let event = pass.next(); event !== undefined; event = pass.next()) {
      if (event.kind === 'tail') break
      if (event.kind === 'batch') offsets.push(event.batch.baseOffset)
    }
  } finally {
    pass.close()
  }
  return offsets
}

function dumped(fs: FileSystem, path: string): bigint[] {
  const options = { whole: true, skipDamaged: true, showInvalid: false }
  return [...dumpLog(fs, path, options)].flatMap((item) =>
    item.kind === 'batch' ? [item.batch.baseOffset] : [],
  )
}

const salvage = (fs: FileSystem, dir: string): ReturnType<typeof salvagePartition> =>
  salvagePartition({ dir, displayPath: dir }, join(temporaryDir(), 'out'), {
    fs,
    config: {},
    now: 0n,
    dryRun: true,
    backup: false,
    brokerIsStopped: true,
  })

function served(fs: FileSystem, dir: string): void {
  Log.load(dir, { fs, permit: permitForAnyLoss(), config: parseLogConfig(), now: () => 0n }).close()
}

const walks: Readonly<Record<string, (fs: FileSystem, dir: string, path: string) => void>> = {
  read: (fs, dir) => void readAll(fs, dir),
  dump: (fs, _, path) => void dumped(fs, path),
  'dump as Kafka': (fs, _, path) => {
    drained(dumpLog(fs, path, { whole: true, skipDamaged: false, showInvalid: true }))
  },
  salvage: (fs, dir) => void salvage(fs, dir),
  verify: (fs, dir) => void verified([dir], { fileSystem: fs, deep: true }),
  'the log of metadata': (fs, _, path) => void walkMetadataFile(fs, path, 5n, () => undefined),
  serve: served,
}

describe.each(Object.entries(hostile))('%s', (_, content) => {
  it.each(Object.entries(walks))('cost %s a few times the file', (_name, walk) => {
    const { dir, path } = partition(content())
    const counting = new CountingFileSystem()
    walk(counting.fs, dir, path)
    expect(counting.bytesRead).toBeLessThan(8 * FILE_BYTES + 48 * MIB)
    expect(counting.reads).toBeLessThan(20_000)
  })
})

test('batches that claim offsets of the next cost three reads of each byte', () => {
  const value = Buffer.alloc(1000)
  const content = Buffer.concat(
    Array.from({ length: 150 }, (_, n) => batch(BigInt(5 + 15 * n), 20, value)),
  )
  const { dir } = partition(content)
  for (const walk of [readAll, salvage]) {
    const counting = new CountingFileSystem()
    walk(counting.fs, dir)
    expect(counting.bytesRead).toBeLessThan(3 * content.length + MIB)
  }
})

describe('zeros between two batches', () => {
  const zeros = 5 * MIB + 13
  const first = batch(0n)
  const second = batch(7n)
  const content = Buffer.concat([first, Buffer.alloc(zeros), second])

  it('are passed by read, dump and salvage', () => {
    const { dir, path } = partition(content)
    const { fs } = new CountingFileSystem()
    expect(readAll(fs, dir)).toEqual([0n, 7n])
    expect(dumped(fs, path)).toEqual([0n, 7n])
    expect(salvage(fs, dir)).toMatchObject({
      batches: 2,
      lostBytes: [{ position: first.length, bytes: zeros }],
    })
  })

  it.each(Object.entries(walks))('cost %s no more than four reads of each byte', (name, walk) => {
    // verify also finds out what a broker makes of them.
    const passes = name === 'verify' ? 2 : 1
    const { dir, path } = partition(content)
    const counting = new CountingFileSystem()
    walk(counting.fs, dir, path)
    expect(counting.bytesRead).toBeLessThan(passes * (4 * content.length + MIB))
    expect(counting.reads).toBeLessThan(passes * 200)
  })
})
