import { describe, expect, test } from 'vitest'
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  BatchBuilder,
  DecompressedTooLargeError,
  diskFileSystem,
  Log,
  PartitionLockedError,
  RecordBatch,
  StorageIoError,
} from '../../src/index.ts'
import { startBroker } from '../../src/server/index.ts'

/*
 * Run by Jest, see jest.test.ts, which replaces the import of vitest. Jest gives each test file a realm of its own, in which an error of Node's modules is not
 * an instance of `Error`.
 */

const directory = (): string => mkdtempSync(join(tmpdir(), 'kafkats-jest-'))

function thrownBy(act: () => void): unknown {
  try {
    act()
  } catch (error) {
    return error
  }
  throw new Error('nothing was thrown')
}

test('Jest has the trap that this file is about', () => {
  const error = thrownBy(() => {
    mkdirSync(tmpdir())
  })
  expect(error instanceof Error).toBe(false)
})

describe('the file system', () => {
  test('knows an existing directory, a missing file and a taken name by their codes', () => {
    const dir = directory()
    diskFileSystem.makeDirectory(dir)
    diskFileSystem.makeDirectory(join(dir, 'a', 'b'))
    diskFileSystem.remove(join(dir, 'none'))
    diskFileSystem.removeDirectory(join(dir, 'none'))
    writeFileSync(join(dir, 'file'), '')
    expect(diskFileSystem.exists(join(dir, 'file', 'below'))).toBe(false)
    const error = thrownBy(() => diskFileSystem.open(join(dir, 'file'), 'create-new'))
    expect(error).toBeInstanceOf(StorageIoError)
    expect((error as StorageIoError).message).toContain('it exists already (EEXIST)')
  })
})

describe('a log', () => {
  test('opens again, and only once at a time', () => {
    const dir = join(directory(), 'orders-0')
    for (const expected of [0n, 1n]) {
      const log = Log.open(dir)
      const builder = new BatchBuilder()
      builder.append(0n, { key: null, value: Buffer.from('pear') })
      expect(log.appendAsLeader(builder.build() ?? Buffer.alloc(0)).firstOffset).toBe(expected)
      expect(thrownBy(() => Log.open(dir))).toBeInstanceOf(PartitionLockedError)
      log.close()
    }
  })

  test('refuses what decompresses to too much', () => {
    for (const compressionType of ['gzip', 'zstd'] as const) {
      const builder = new BatchBuilder({ compressionType })
      builder.append(0n, { key: null, value: Buffer.alloc(100_000) })
      const batch = new RecordBatch(builder.build() ?? Buffer.alloc(0))
      const read = (): unknown => [...batch.records({ maxDecompressedBytes: 1000 })]
      expect(thrownBy(read)).toBeInstanceOf(DecompressedTooLargeError)
    }
  })
})

test('a broker starts in an existing directory, and again', async () => {
  const dir = directory()
  for (let round = 0; round < 2; round++) {
    const broker = await startBroker({ dir, topics: { orders: { partitions: 1 } } })
    expect(broker.address.port).toBeGreaterThan(0)
    await broker.close()
  }
})
