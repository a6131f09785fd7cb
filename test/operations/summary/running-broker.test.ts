import { readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { inspectLog } from '../../../src/sources/locate/partition/inspect-log.ts'
import { type PartitionPath, resolvePath } from '../../../src/sources/locate/resolve-path.ts'
import { epochsOf, inspectEpochs } from '../../../src/operations/summary/epochs.ts'
import { inspectToEnd } from '../../../src/operations/summary/inspect.ts'
import { offsetsOfLog } from '../../../src/operations/summary/offsets.ts'
import { diskFileSystem, type Log, MAX_TIMESTAMP } from '../../../src/storage/index.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { asRunning, sizedLog } from '../../support/dirs/sized-log.ts'

const FIRST = '00000000000000000000'
const TIME = 1_700_000_000_000n

describe('the active segment of a running or crashed broker', () => {
  it('tells its end and its times at the same cost at four times the size', () => {
    const [small = 0, large] = [500, 2000].map((batches) => {
      const disk = new CountingFileSystem()
      const partition = resolvePath(asRunning(sizedLog({ batches })), disk.fs) as PartitionPath
      const { result } = inspectToEnd(partition, (log) => [
        log.logEndOffset,
        log.offsetForTimestamp(MAX_TIMESTAMP)?.offset,
        log.offsetForTimestamp(TIME + BigInt(batches - 50))?.offset,
      ])
      expect(result.map(Number)).toEqual([5 * batches, 5 * (batches - 1), 5 * (batches - 50)])
      return disk.bytesRead
    })
    expect(large).toBeLessThan(small + 100_000)
  })

  const change = (path: string, edit: (bytes: Buffer) => unknown): void => {
    const bytes = readFileSync(path)
    edit(bytes)
    writeFileSync(path, bytes)
  }
  const size = (log: Buffer): number => log.readInt32BE(8) + 12

  it.each<[string, (name: string) => void, boolean]>([
    ['indexes that are ahead of it', (name) => truncateSync(`${name}.log`, 400_000), false],
    [
      'a wrong offset index',
      (name) => change(`${name}.index`, (bytes) => bytes.fill(Buffer.of(0, 0, 1, 1), 800, 1600)),
      false,
    ],
    [
      'a wrong time index',
      (name) =>
        change(`${name}.timeindex`, (bytes) => bytes.fill(Buffer.of(0, 0, 2, 1), 600, 2400)),
      false,
    ],
    ['a lost page', (name) => change(`${name}.log`, (bytes) => bytes.fill(0, 8192, 12_288)), true],
    [
      'an unknown magic',
      (name) => change(`${name}.log`, (bytes) => bytes.writeInt8(9, size(bytes) + 16)),
      true,
    ],
    ['a false first size', (name) => change(`${name}.log`, (bytes) => bytes.writeInt8(1, 8)), true],
    [
      'a false later size',
      (name) => change(`${name}.log`, (bytes) => bytes.writeInt8(1, size(bytes) + 8)),
      true,
    ],
  ])(
    'has the offsets and epochs that a walk from its start finds, with %s',
    (_, harm, isDamaged) => {
      const dir = asRunning(sizedLog({ batches: 300, isTransactional: true }), 24_000)
      harm(join(dir, FIRST))
      const partition = resolvePath(dir, diskFileSystem) as PartitionPath
      const work = (log: Log): unknown => offsetsOfLog(log, isDamaged ? undefined : MAX_TIMESTAMP)
      const outcome = (inspect: () => unknown): unknown => {
        try {
          return inspect()
        } catch (error) {
          return error
        }
      }
      const found = outcome(() => {
        const { result, damage } = inspectToEnd(partition, work)
        expect(damage !== undefined).toBe(isDamaged)
        return result
      })
      const epochs = inspectEpochs(partition)
      expect(epochs.damage !== undefined).toBe(isDamaged)
      expect(epochs.result).toEqual(
        inspectLog(partition, epochsOf, { usesUntrimmedIndexes: false }),
      )
      expect(found).toEqual(
        outcome(() => inspectLog(partition, work, { usesUntrimmedIndexes: false })),
      )
    },
  )
})
