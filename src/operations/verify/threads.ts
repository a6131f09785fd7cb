import { WorkAhead } from '../../base/platform/work-ahead.ts'
import { besideWorkers, type WalkOptions, walkToEnd } from '../../sources/operation.ts'
import { ChunksAhead } from '../../sources/parallel/chunks.ts'
import { diskFileSystem } from '../../storage/index.ts'
import type { VerifiedPartition, VerifyAhead } from './ahead.ts'
import { planVerifyWork } from './thread-plan.ts'
import { verifyPaths, type VerifyPathsOptions, type VerifyTotals } from './run.ts'

export interface ThreadedVerifyOptions extends Omit<
  VerifyPathsOptions,
  'fileSystem' | 'load' | 'ahead'
> {
  /**
   * The maximum number of threads. If whole partitions are handed out, all threads are workers, and
   * the calling thread only collects their findings. With a single large partition, the calling
   * thread does its share.
   */
  readonly threads: number
  /** The size of the chunks into which a large partition is split. Only tests set it. */
  readonly chunkBytes?: number
}

/**
 * Runs {@link verifyPaths} on the disk with several threads. Workers check whole partitions, or
 * chunks of large ones, ahead of the main walk, so the findings and their order are the same as
 * with one thread.
 * @throws the errors of `verifyPaths`
 */
export async function verifyInThreads(
  paths: Parameters<typeof verifyPaths>[0],
  options: ThreadedVerifyOptions,
  walkOptions: WalkOptions = {},
): Promise<VerifyTotals> {
  const { threads, watch } = options
  const plan = planVerifyWork(diskFileSystem, paths, options)
  // With a watcher, no whole partitions are handed out, because it sees only the batches that this
  // thread walks.
  const partitions = watch === undefined ? plan.partitions : []
  const count = partitions.length
  const workers = new WorkAhead('verify')
  try {
    workers.start(Math.min(count === 0 ? threads - 1 : threads, count + plan.chunks.chunks))
    const outcomes = workers.submit<VerifiedPartition>(partitions, count)
    const chunks = new ChunksAhead(workers, plan.chunks)
    workers.end()
    const indexes = new Map(partitions.map(({ dir }, index) => [dir, index]))
    const ahead: VerifyAhead = {
      partition: (dir) => outcomes.waitFor(indexes.get(dir)),
      batches: (log) => chunks.batches(log),
    }
    const walk = verifyPaths(paths, { ...options, fileSystem: diskFileSystem, ahead })
    return await walkToEnd(walk, besideWorkers(walkOptions, outcomes))
  } finally {
    await workers.close()
  }
}
