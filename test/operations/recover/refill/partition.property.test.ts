import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { refillPartition } from '../../../../src/operations/recover/refill/partition.ts'
import { LogCopy } from '../../../../src/operations/recover/refill/log-copy.ts'
import { restoreBackup } from '../../../../src/operations/repair/undo/run.ts'
import { type FileSystem, replaceFile } from '../../../../src/storage/index.ts'
import { FaultFileSystem, seededRandom } from '../../../support/fault-file-system.ts'
import {
  alter,
  flip,
  INDEX_CONFIG,
  logBytes,
  NOW,
  nth,
  removeSegment,
  type StoredBatch,
  storedBatches,
  writeReplica,
} from '../../../support/dirs/written-replicas.ts'
import { verified } from '../../../support/verified.ts'
import { runs } from '../../../support/part.ts'

const DIRS = ['/a/events-0', '/b/events-0', '/c/events-0']
const KINDS = [
  'bit',
  'offset',
  'epoch',
  'length',
  'page',
  'cut',
  'boundary',
  'log',
  'segment',
] as const
const PAGE_BYTES = 512

/** Some damage at a batch, and the bytes of its file that it reaches. */
function damageAt(
  fs: FileSystem,
  batch: StoredBatch,
  below: (limit: number) => number,
): readonly [from: number, to: number, apply: () => void] {
  const { path, position, size } = batch
  const bitIn = (at: number, bytes: number) =>
    [position, position + size, () => flip(batch, at + below(bytes), below(8), fs)] as const
  const cutAt = (end: number) =>
    [
      end,
      Infinity,
      () => replaceFile(fs, path, fs.readFile(path, 2 ** 30).subarray(0, end)),
    ] as const
  const page = position - (position % PAGE_BYTES)
  const zeroPage = () =>
    alter({ ...batch, position: page }, (bytes) => bytes.subarray(0, PAGE_BYTES).fill(0), fs)
  switch (nth(KINDS, below(KINDS.length))) {
    case 'bit':
      return bitIn(16, size - 16)
    case 'offset':
      return below(2) === 0 ? bitIn(0, 7) : bitIn(7, 1)
    case 'length':
      return bitIn(8, 4)
    case 'epoch':
      return bitIn(12, 4)
    case 'page':
      return [page, page + PAGE_BYTES, zeroPage]
    case 'cut':
      return cutAt(position + below(size))
    case 'boundary':
      return cutAt(position)
    case 'log':
      return [0, Infinity, () => fs.remove(path)]
    case 'segment':
      return [0, Infinity, () => removeSegment(path, fs)]
  }
}

/** Damages each replica in up to three places, so that one of them still has each batch. */
function damageAll(fs: FileSystem, below: (limit: number) => number): void {
  const damaged = DIRS.map(() => new Set<bigint>())
  for (const [i, dir] of DIRS.entries()) {
    const own = nth(damaged, i)
    const batches = storedBatches(dir, fs)
    for (let n = 0; n < 3; n++) {
      const batch = nth(batches, below(batches.length))
      const [from, to, apply] = damageAt(fs, batch, below)
      const hit = batches.filter(
        ({ path, position, size }) =>
          path === batch.path && position < to && position + size > from,
      )
      const isSpared = ({ offset }: StoredBatch): boolean =>
        own.has(offset) || damaged.filter((each) => each.has(offset)).length === 2
      if (hit.some(isSpared)) continue
      for (const { offset } of hit) own.add(offset)
      apply()
    }
  }
}

function check(seed: number): void {
  const random = seededRandom(seed)
  const below = (limit: number): number => Math.floor(random() * limit)
  const disk = new FaultFileSystem()
  for (const dir of DIRS) writeReplica(dir, { fs: disk, seed, segmentBytes: 1000 + below(2000) })
  const original = logBytes(nth(DIRS, 0), disk)
  damageAll(disk, below)
  for (const dir of DIRS) {
    const fs = disk.processDeath()
    const options = {
      fs,
      config: INDEX_CONFIG,
      now: NOW,
      backup: true,
      brokerIsStopped: false,
      dryRun: false,
    }
    const others = DIRS.filter((each) => each !== dir).map(
      (each) => new LogCopy(fs, { dir: each, displayPath: each }),
    )
    const { backup } = refillPartition({ dir, displayPath: dir }, others, options)
    expect(logBytes(dir, fs).equals(original), dir).toBe(true)
    expect(
      verified([dir], { fileSystem: fs }).findings.filter(({ severity }) => severity !== 'info'),
    ).toEqual([])
    if (backup !== null) restoreBackup(backup, options)
    expect(fs.list(dir)).toEqual(disk.list(dir))
    expect(logBytes(dir, fs)).toEqual(logBytes(dir, disk))
  }
}

test('three damaged replicas repair each other byte for byte, and restore undoes that', async () => {
  await fc.assert(fc.property(fc.noShrink(fc.nat()), check), { numRuns: runs(15) })
})

test.each([30, 206, 563, 1158, 1719, 2077, 2082])(
  'a false size, offset or epoch discredits no other batch (seed %i)',
  (seed) => check(seed),
)

test('a lost end is refilled although a size shortly before it is false', () => check(1715923380))
