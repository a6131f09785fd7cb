import { expect, it } from 'vitest'
import { type PartitionPath, resolvePath } from '../../../src/sources/locate/resolve-path.ts'
import { truncatePartition } from '../../../src/operations/truncate/run.ts'
import { logBytesIn } from '../../../src/operations/summary/log-bytes.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { sizedLog } from '../../support/dirs/sized-log.ts'

it.each([1000, 3000])('a dry run of truncate reads a log of %i batches once', (batches) => {
  const dir = sizedLog({ batches })
  const end = BigInt(5 * batches)
  for (const offset of [5n, end - 5n]) {
    const disk = new CountingFileSystem()
    const { fs } = disk
    const options = { fs, config: {}, now: 0n, dryRun: true, backup: false, brokerIsStopped: true }
    const target = resolvePath(dir, fs) as PartitionPath
    expect(truncatePartition(target, { kind: 'to-offset', offset }, options)).toMatchObject({
      logEndOffsetBefore: end,
      removed: { records: Number(end - offset) },
    })
    expect(disk.bytesRead).toBeLessThan(logBytesIn(dir, fs) + 1_000_000)
  }
})
