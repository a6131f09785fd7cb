/** No work is done once for each segment, leader epoch or partition if it takes longer with their number. */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { dumpIndexes } from '../../../src/operations/dump-index/run.ts'
import { repairEach } from '../../../src/operations/repair/each-partition.ts'
import { recoverPartition } from '../../../src/operations/recover/partition.ts'
import { refillPartition } from '../../../src/operations/recover/refill/partition.ts'
import { LogCopy } from '../../../src/operations/recover/refill/log-copy.ts'
import { reindexPartition } from '../../../src/operations/reindex/run.ts'
import { withUnrecoverableDamage } from '../../../src/operations/recover/remaining-damage.ts'
import type { RepairTarget } from '../../../src/operations/repair/result.ts'
import type { RepairOptions } from '../../../src/operations/repair/run-repair.ts'
import { salvagePartition } from '../../../src/operations/recover/salvage.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import {
  diskFileSystem,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  logFileName,
  OverlayFileSystem,
  PARTITION_METADATA_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
} from '../../../src/storage/index.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { repairOptions } from '../../support/dirs/repair-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { NOW } from '../../support/dirs/written-replicas.ts'

const ID = 'OhBtE3USSg6flJqCxqDQDw'
const EPOCHS = LEADER_EPOCH_CHECKPOINT_NAME

const targetOf = (dir: string) => ({ dir, displayPath: dir })

/** Only `.log` files. Each has one batch, in a leader epoch of its own or in epoch 0. */
function bareLog(
  segments: number,
  dir = join(temporaryDir(), 'orders-0'),
  hasEpochs = true,
): string {
  mkdirSync(dir)
  for (let n = 0; n < segments; n++) {
    const builder = new BatchBuilder({
      baseOffset: BigInt(n),
      partitionLeaderEpoch: hasEpochs ? n : 0,
    })
    builder.append(NOW, { key: null, value: Buffer.from('value') })
    writeFileSync(join(dir, logFileName(BigInt(n))), builder.build() ?? '')
  }
  return dir
}

function closedLog(segments: number): string {
  const dir = bareLog(segments)
  recoverPartition(targetOf(dir), repairOptions(diskFileSystem))
  return dir
}

/** Counts what is done to whole directories and to the leader epochs, on the disk and in plans. */
async function wholeWork(job: (fs: FileSystem) => unknown): Promise<Record<string, number>> {
  const disk = new CountingFileSystem()
  const lists = vi.spyOn(OverlayFileSystem.prototype, 'list')
  const opens = vi.spyOn(OverlayFileSystem.prototype, 'open')
  onTestFinished(() => void vi.restoreAllMocks())
  await job(disk.fs)
  const paths = [...disk.calls.map(({ path }) => path), ...opens.mock.calls.map(([path]) => path)]
  const counts = {
    listings: disk.listings + lists.mock.calls.length,
    epochCalls: paths.filter((path) => basename(path).startsWith(EPOCHS)).length,
  }
  vi.restoreAllMocks()
  return counts
}

describe('three times the segments and leader epochs need no more listings and checkpoints', () => {
  it.each<[string, (segments: number) => (fs: FileSystem) => unknown]>([
    [
      'recover',
      (segments) => (fs) => {
        const dir = bareLog(segments)
        recoverPartition(targetOf(dir), repairOptions(fs))
        expect(readFileSync(join(dir, EPOCHS), 'utf8')).toMatch(`0\n${segments}\n0 0\n1 1\n`)
      },
    ],
    [
      'recover with the leader epochs in place',
      (segments) => (fs) => {
        const dir = bareLog(segments, undefined, false)
        writeFileSync(join(dir, EPOCHS), '0\n1\n0 0\n')
        recoverPartition(targetOf(dir), repairOptions(fs))
      },
    ],
    [
      'reindex',
      (segments) => (fs) => reindexPartition(targetOf(bareLog(segments)), repairOptions(fs)),
    ],
    [
      'recover --salvage',
      (segments) => (fs) => {
        const to = join(temporaryDir(), 'orders-0')
        salvagePartition(targetOf(bareLog(segments)), to, repairOptions(fs))
        expect(readFileSync(join(to, EPOCHS), 'utf8')).toMatch(`0\n${segments}\n0 0\n1 1\n`)
      },
    ],
    [
      'recover --from with damage in every other segment',
      (segments) => {
        const [other, dir] = [closedLog(segments), join(temporaryDir(), 'orders-0')]
        cpSync(other, dir, { recursive: true })
        for (let n = 1; n < segments; n += 2) {
          const path = join(dir, logFileName(BigInt(n)))
          writeFileSync(path, readFileSync(path, 'latin1').replace('value', 'wrong'), 'latin1')
        }
        return (fs) => {
          const others = [new LogCopy(fs, targetOf(other))]
          const { refilled } = refillPartition(targetOf(dir), others, repairOptions(fs))
          expect(refilled).toHaveLength(segments / 2)
        }
      },
    ],
    [
      'dump-index',
      (segments) => {
        const dir = closedLog(segments)
        return (fs) => {
          const options = { types: ['offset', 'time'], check: true } as const
          const dumped = dumpIndexes(new Source(fs, [dir]), options, ({ check }) => [
            { kind: 'text', text: `${check?.problemCount}` },
          ])
          expect([...dumped]).toEqual(Array(segments).fill({ kind: 'text', text: '0' }))
        }
      },
    ],
  ])('%s', async (_, jobOf) => {
    expect(await wholeWork(jobOf(30))).toEqual(await wholeWork(jobOf(10)))
  })
})

it.each([
  [
    'recover',
    (target: RepairTarget, options: RepairOptions) =>
      withUnrecoverableDamage(recoverPartition(target, options), target, options),
  ],
  ['reindex', reindexPartition],
])('%s lists a log directory as often for any number of missing topic ids', async (_, repair) => {
  const listings = async (partitions: number): Promise<number> => {
    const logDir = temporaryDir()
    writeFileSync(join(logDir, 'meta.properties'), `version=1\nnode.id=1\ncluster.id=${ID}\n`)
    writeFileSync(join(logDir, RECOVERY_POINT_CHECKPOINT_NAME), '0\n0\n')
    for (let n = 0; n < partitions; n++) bareLog(1, join(logDir, `orders-${n}`))
    writeFileSync(join(logDir, 'orders-0', PARTITION_METADATA_NAME), `version: 0\ntopic_id: ${ID}`)
    const { fs, calls } = new CountingFileSystem()
    const results = await repairEach(new Source(fs, [logDir]), repairOptions(fs), repair, {})
    expect(JSON.stringify([results].flat().at(-1), ['findings', 'file'])).toContain(
      PARTITION_METADATA_NAME,
    )
    return calls.filter(({ name, path }) => name === 'list' && path === logDir).length
  }
  expect(await listings(9)).toBe(await listings(3))
})
