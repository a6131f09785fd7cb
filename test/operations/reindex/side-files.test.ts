import * as fc from 'fast-check'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, test } from 'vitest'
import { RepairRefusedError } from '../../../src/sources/start-checks/refusal.ts'
import { reindexPartition, type ReindexOptions } from '../../../src/operations/reindex/run.ts'
import { openRepairOptions } from '../../../src/operations/repair/run-repair.ts'
import { repairTarget } from '../../../src/operations/repair/target.ts'
import {
  diskFileSystem,
  LeaderEpochs,
  readOffsetCheckpoint,
  readPartitionMetadata,
} from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runs } from '../../support/part.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')
const OPTIONS: ReindexOptions = openRepairOptions({
  config: {},
  now: 1_767_225_600_000n,
  dryRun: false,
  backup: true,
  brokerIsStopped: true,
})
const EPOCHS = 'leader-epoch-checkpoint'
const METADATA = 'partition.metadata'
const CHECKPOINTS = [
  'recovery-point-offset-checkpoint',
  'log-start-offset-checkpoint',
  'replication-offset-checkpoint',
  'cleaner-offset-checkpoint',
]

/** A log directory with some partitions, and its checkpoints. */
function copyLogDir(...partitions: readonly string[]): string {
  const logDir = join(temporaryDir(), 'root')
  mkdirSync(logDir)
  for (const name of [...partitions, 'meta.properties', ...CHECKPOINTS]) {
    cpSync(join(ROOT, name), join(logDir, name), { recursive: true })
  }
  return logDir
}

/** Ways in which a small text file ends up: cut, NULs of a power loss, foreign bytes, a changed byte. */
function damaged(bytes: Buffer): fc.Arbitrary<Buffer> {
  return fc.oneof(
    fc.nat(Math.max(0, bytes.length - 1)).map((length) => bytes.subarray(0, length)),
    fc.nat(64).map((length) => Buffer.alloc(length)),
    fc.uint8Array({ maxLength: 64 }).map((each) => Buffer.from(each)),
    fc.tuple(fc.nat(bytes.length - 1), fc.integer({ min: 1, max: 255 })).map(([at, flip]) => {
      const changed = Buffer.from(bytes)
      changed[at] = (changed[at] ?? 0) ^ flip
      return changed
    }),
    fc.constant(Buffer.concat([bytes, Buffer.from('aa\n')])),
  )
}

function isReadable(read: () => unknown): boolean {
  try {
    read()
    return true
  } catch {
    return false
  }
}

/** Bytes of all files below a directory, without those that reindex adds and what it keeps. */
function others(dir: string, but: string): Record<string, string> {
  return Object.fromEntries(
    readdirSync(dir, { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.(log|metadata|properties)$|-checkpoint$/.test(name))
      .filter((name) => name !== but && !name.includes('kafkats-cut'))
      .map((name) => [name, readFileSync(join(dir, name)).toString('hex')]),
  )
}

describe('leader-epoch-checkpoint', () => {
  test('that cannot be read is rebuilt from the batches, whatever is in it', async () => {
    const logDir = copyLogDir('payments-0')
    const dir = join(logDir, 'payments-0')
    const original = readFileSync(join(dir, EPOCHS))
    const rebuilt = (): Buffer => {
      reindexPartition(repairTarget(dir), OPTIONS)
      return readFileSync(join(dir, EPOCHS))
    }
    await fc.assert(
      fc.property(damaged(original), (bytes) => {
        writeFileSync(join(dir, EPOCHS), bytes)
        const path = join(dir, EPOCHS)
        const valid = isReadable(() => LeaderEpochs.read(diskFileSystem, path))
        const entries = valid ? LeaderEpochs.read(diskFileSystem, path).entries : []
        // A checkpoint that can be read, and has entries, is trusted.
        expect(rebuilt()).toEqual(entries.length > 0 ? bytes : original)
      }),
      { numRuns: runs(5) },
    )
  })

  test('that is missing is restored as it was', () => {
    const dir = join(copyLogDir('payments-0'), 'payments-0')
    const original = readFileSync(join(dir, EPOCHS))
    diskFileSystem.remove(join(dir, EPOCHS))
    const result = reindexPartition(repairTarget(dir), OPTIONS)
    expect(readFileSync(join(dir, EPOCHS))).toEqual(original)
    expect(result.findings.map(({ message }) => message)).toContain(
      'it is missing, so it is rebuilt: 3 epochs from the batches',
    )
  })
})

describe('partition.metadata', () => {
  const idOf = (name: string): string =>
    readPartitionMetadata(diskFileSystem, join(ROOT, name, METADATA)).topicId

  test('that cannot be read gets the id of another partition of the topic', async () => {
    const logDir = copyLogDir('keyed-0', 'keyed-1', 'payments-0')
    const path = join(logDir, 'keyed-0', METADATA)
    const original = readFileSync(path)
    const before = others(logDir, 'keyed-0/partition.metadata')
    await fc.assert(
      fc.property(damaged(original), (bytes) => {
        writeFileSync(path, bytes)
        const valid = isReadable(() => readPartitionMetadata(diskFileSystem, path))
        reindexPartition(repairTarget(join(logDir, 'keyed-0')), OPTIONS)
        expect(readFileSync(path)).toEqual(valid ? bytes : original)
      }),
      { numRuns: runs(8) },
    )
    expect(others(logDir, 'keyed-0/partition.metadata')).toEqual(before)
  })

  test('takes the id that was looked up before that of a sibling', () => {
    const logDir = copyLogDir('keyed-0', 'keyed-1')
    writeFileSync(join(logDir, 'keyed-0', METADATA), '')
    const topicIdOf = (_: string | undefined, topic: string): string | undefined =>
      topic === 'keyed' ? idOf('payments-0') : undefined
    reindexPartition(repairTarget(join(logDir, 'keyed-0')), { ...OPTIONS, topicIdOf })
    const { topicId } = readPartitionMetadata(diskFileSystem, join(logDir, 'keyed-0', METADATA))
    expect(topicId).toBe(idOf('payments-0'))
  })

  test('whose id is unknown is left as it is, and so is everything else', () => {
    const logDir = copyLogDir('payments-0')
    const dir = join(logDir, 'payments-0')
    writeFileSync(join(dir, METADATA), '')
    writeFileSync(join(dir, EPOCHS), Buffer.alloc(20))
    const before = others(logDir, '')
    expect(() => reindexPartition(repairTarget(dir), OPTIONS)).toThrow(RepairRefusedError)
    expect(() => reindexPartition(repairTarget(dir), OPTIONS)).toThrow(/names the topic id/)
    expect(others(logDir, '')).toEqual(before)
  })
})

describe('a checkpoint of the log directory', () => {
  it.each(CHECKPOINTS)(
    '%s that cannot be read is rebuilt, and the damaged one is kept',
    async (name) => {
      const logDir = copyLogDir('keyed-0', 'payments-0', 'trimmed-0')
      const path = join(logDir, name)
      const original = readFileSync(path)
      await fc.assert(
        fc.property(damaged(original), (bytes) => {
          writeFileSync(path, bytes)
          const valid = isReadable(() => readOffsetCheckpoint(diskFileSystem, path))
          reindexPartition(repairTarget(join(logDir, 'keyed-0')), OPTIONS)
          if (valid) {
            expect(readFileSync(path)).toEqual(bytes)
            return
          }
          const known = readOffsetCheckpoint(diskFileSystem, path)
          for (const dir of known.keys()) expect(existsSync(join(logDir, dir))).toBe(true)
          const kept = readdirSync(logDir).filter((each) => each.startsWith(`${name}.kafkats-cut-`))
          expect(kept.some((each) => readFileSync(join(logDir, each)).equals(bytes))).toBe(true)
        }),
        { numRuns: runs(8) + 1, examples: [[original]] },
      )
    },
  )

  test('keeps the lines that are whole, and recovers every partition from its start', () => {
    const logDir = copyLogDir('keyed-0', 'payments-0', 'trimmed-0')
    for (const name of CHECKPOINTS) {
      const text = readFileSync(join(logDir, name), 'utf8')
      // One line is not a line of a checkpoint; another partition does not exist.
      writeFileSync(join(logDir, name), `${text}aa\nkeyed 7 12\n`)
    }
    reindexPartition(repairTarget(join(logDir, 'keyed-0')), OPTIONS)
    const read = (name: string): Record<string, bigint> =>
      Object.fromEntries(readOffsetCheckpoint(diskFileSystem, join(logDir, name)))
    expect(read('log-start-offset-checkpoint')).toEqual({ 'trimmed-0': 137n })
    const logs = readdirSync(join(logDir, 'trimmed-0')).filter((name) => name.endsWith('.log'))
    const firstBase = BigInt((logs.sort()[0] ?? '').slice(0, 20))
    expect(read('recovery-point-offset-checkpoint')).toEqual({
      'keyed-0': 0n,
      'payments-0': 0n,
      'trimmed-0': firstBase,
    })
    const highWatermarks = readOffsetCheckpoint(
      diskFileSystem,
      join(ROOT, 'replication-offset-checkpoint'),
    )
    expect(read('replication-offset-checkpoint')).toEqual(
      Object.fromEntries(
        ['keyed-0', 'payments-0', 'trimmed-0'].map((name) => [name, highWatermarks.get(name)]),
      ),
    )
    expect(read('cleaner-offset-checkpoint')).toEqual({})
  })
})

test('a dry run reports what it would rebuild and touches nothing', () => {
  const logDir = copyLogDir('keyed-0', 'keyed-1')
  const dir = join(logDir, 'keyed-0')
  writeFileSync(join(dir, EPOCHS), Buffer.alloc(20))
  writeFileSync(join(dir, METADATA), '')
  writeFileSync(join(logDir, 'replication-offset-checkpoint'), '0\nx')
  const before = others(logDir, '')
  const result = reindexPartition(repairTarget(dir), { ...OPTIONS, dryRun: true })
  expect(others(logDir, '')).toEqual(before)
  const names = result.filesChanged.map(({ file }) => file.slice(logDir.length + 1))
  expect(names).toEqual(
    expect.arrayContaining([
      'replication-offset-checkpoint',
      `keyed-0/${EPOCHS}`,
      `keyed-0/${METADATA}`,
    ]),
  )
  reindexPartition(repairTarget(dir), OPTIONS)
  const again = reindexPartition(repairTarget(dir), { ...OPTIONS, dryRun: true })
  expect(again.filesChanged).toEqual([])
})
