import { basename } from 'node:path'
import { expect, test } from 'vitest'
import { truncatePartition } from '../../../src/operations/truncate/run.ts'
import { readOffsetCheckpoint, writeOffsetCheckpoint } from '../../../src/storage/index.ts'
import { closedDisk, DIR, repairOptions, TARGET } from '../../support/dirs/repair-disk.ts'
import { logsOf, nth } from '../../support/dirs/written-replicas.ts'

const CLEANER = '/data/cleaner-offset-checkpoint'

test("truncate lowers the cleaner's checkpoint to the active segment, and never raises it", () => {
  const second = BigInt(basename(nth(logsOf(DIR, closedDisk()), 1), '.log'))
  for (const [before, after] of [
    [40n, second],
    [3n, 3n],
  ] as const) {
    const fs = closedDisk()
    const offsets = (own: bigint) =>
      new Map([
        ['events-0', own],
        ['events-1', 40n],
      ])
    writeOffsetCheckpoint(fs, CLEANER, offsets(before))
    truncatePartition(TARGET, { kind: 'to-offset', offset: second + 6n }, repairOptions(fs))
    expect(readOffsetCheckpoint(fs, CLEANER)).toEqual(offsets(after))
  }
})
