import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ifIntact } from '../../../src/base/machine-failure.ts'
import type { PartitionPath } from '../../../src/sources/locate/resolve-path.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { segmentEndOf } from '../../../src/sources/scan/segment-probes.ts'
import { inspectToEnd } from '../../../src/operations/summary/inspect.ts'
import { inspectOffsets, offsetsOfLog } from '../../../src/operations/summary/offsets.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { sizedLog } from '../../support/dirs/sized-log.ts'
import { partOfRow } from '../../support/part.ts'

const partitionsAt = (path: string) => new Source(diskFileSystem, [path]).partitions()

/** @returns whether the log counts as sound */
function expectAsEngine(partition: PartitionPath, what = partition.name): boolean {
  const { result, damage, sound } = ifIntact(() => inspectOffsets(partition)) ?? {}
  if (sound === undefined) return false
  expect({ result, damage }, what).toEqual(inspectToEnd(partition, (log) => offsetsOfLog(log)))
  const end = segmentEndOf(partition.fs, partition.dir, sound.segments.at(-1)?.baseOffset ?? 0n)
  expect(end, what).toEqual({ nextOffset: sound.logEndOffset, isClean: true })
  return true
}

it('finds the logs of Kafka sound, with the offsets that the engine finds', () => {
  for (const each of partitionsAt(copyFixture('broker-4.1.0')))
    expect(expectAsEngine(each), each.name).toBe(true)
})

it.each([false, true])(
  'agrees with the engine on changed and cut files (transactions: %s)',
  (isTransactional) => {
    const dir = sizedLog({ batches: 6, isTransactional })
    const verdicts = new Set<boolean>()
    for (const name of readdirSync(dir).filter((each) => /\.(log|index|snapshot)$/.test(each))) {
      const bytes = readFileSync(join(dir, name))
      const batchBytes = bytes.length / 6
      const starts = name.endsWith('.log') ? [4 * batchBytes, 5 * batchBytes] : [0]
      const positions = starts.flatMap((start) =>
        [...bytes.subarray(0, 27).keys()].map((at) => start + at),
      )
      for (const at of positions) {
        const flipped = [1, 0x80].map((bit) =>
          bytes.map((byte, n) => (n === at ? byte ^ bit : byte)),
        )
        const harmed = [...flipped, bytes.subarray(0, at)]
        for (const changed of partOfRow(at + Number(isTransactional), harmed, 2)) {
          writeFileSync(join(dir, name), changed)
          for (const each of partitionsAt(dir)) verdicts.add(expectAsEngine(each, `${name} ${at}`))
        }
      }
      writeFileSync(join(dir, name), bytes)
    }
    expect(verdicts.size).toBe(2)
  },
)
