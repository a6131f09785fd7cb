import { dirname } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { type PartitionPath, resolvePath } from '../../../src/sources/locate/resolve-path.ts'
import { OpenedSource } from '../../../src/sources/mount/open-source.ts'
import { walkToEndSync } from '../../../src/sources/operation.ts'
import { collectReport } from '../../../src/operations/report/run.ts'
import { partitionPicture } from '../../../src/operations/report/partition-picture.ts'
import { WatchedLog } from '../../../src/operations/report/watched-log.ts'
import { logBytesIn } from '../../../src/operations/summary/log-bytes.ts'
import { summarizeTopics } from '../../../src/operations/summary/topics.ts'
import { verifyInThreads } from '../../../src/operations/verify/threads.ts'
import { diskFileSystem as fs, type OpenFile } from '../../../src/storage/index.ts'
import { asRunning, sizedLog } from '../../support/dirs/sized-log.ts'

it.each([
  [350, 'closed'],
  [1050, 'closed'],
  [1050, 'running'],
])(
  'a report reads segments of %i batches of a %s log once, and shows what separate walks find',
  async (batches, state) => {
    const dir = sizedLog({ segments: 2, batches, isTransactional: state === 'closed' })
    if (state === 'running') asRunning(dir, 24_000)
    // A source always reads the disk itself.
    const file = fs.open(`${dir}/00000000000000000000.log`, 'read')
    file.close()
    const read = vi.spyOn(Object.getPrototypeOf(file) as OpenFile, 'read')
    onTestFinished(() => read.mockRestore())
    const source = new OpenedSource([dirname(dir)])
    const report = await collectReport(source, { now: 0n, samples: 0, run: (_, work) => work({}) })
    const bytes = read.mock.results.reduce((sum, { value }) => sum + Number(value), 0)
    expect(bytes).toBeLessThan(logBytesIn(dir, fs) + 700_000)

    const picture = walkToEndSync(partitionPicture(fs, resolvePath(dir, fs) as PartitionPath))
    const { topics } = walkToEndSync(
      summarizeTopics(source.chosenNode(), { count: true, internal: true }),
    )
    expect(report.partitions).toMatchObject([picture])
    expect(report.topics).toEqual([{ ...topics[0], rate: picture.rate }])
  },
)

it('the batches that other threads have checked are watched too', async () => {
  const dir = sizedLog({ segments: 2, batches: 100, isTransactional: true })
  const partition = resolvePath(dir, fs) as PartitionPath
  const log = new WatchedLog(partition, { isDrawn: true })
  const options = { deep: false, threads: 2, chunkBytes: 65_536, onFinding: () => undefined }
  await verifyInThreads([dir], { ...options, watch: () => log })
  expect(log.countFrom(0n)?.records).toBe(1000)
  expect(walkToEndSync(partitionPicture(fs, partition, { watched: log.picture }))).toEqual(
    walkToEndSync(partitionPicture(fs, partition)),
  )
})
