import { WorkAhead } from '../../base/platform/work-ahead.ts'
import { besideWorkers, type WalkOptions, walkToEnd } from '../../sources/operation.ts'
import { ChunksAhead } from '../../sources/parallel/chunks.ts'
import { diskFileSystem } from '../../storage/index.ts'
import type { PartitionOutcome, VerifyAhead } from './ahead.ts'
import { planUnits } from './plan.ts'
import { verify, type VerifyOptions, type VerifyTotals } from './run.ts'

export interface ThreadedVerifyOptions extends Omit<
  VerifyOptions,
  'fileSystem' | 'load' | 'ahead'
> {
  /**
   * Threads to use at most. If partitions are handed out, all of them are workers, and this thread puts together what
   * they find; in one large partition it does its share.
   */
  readonly threads: number
  /** Size of the chunks that a large partition is cut into; for tests. */
  readonly chunkBytes?: number
}

/**
 * Runs {@link verify} on the disk with several threads: the same findings in the same order.
 * @throws what `verify` throws
 */
export async function verifyInThreads(
  paths: Parameters<typeof verify>[0],
  options: ThreadedVerifyOptions,
  walkOptions: WalkOptions = {},
): Promise<VerifyTotals> {
  const { threads, watch } = options
  const plan = planUnits(diskFileSystem, paths, options)
  // A watcher sees only the walk of this thread.
  const partitions = watch === undefined ? plan.partitions : []
  const count = partitions.length
  const workers = new WorkAhead('verify')
  try {
    workers.start(Math.min(count === 0 ? threads - 1 : threads, count + plan.chunks.chunks))
    const outcomes = workers.submit<PartitionOutcome>(partitions, count)
    const chunks = new ChunksAhead(workers, plan.chunks)
    workers.end()
    const indexes = new Map(partitions.map(({ dir }, index) => [dir, index]))
    const ahead: VerifyAhead = {
      partition: (dir) => outcomes.waitFor(indexes.get(dir)),
      batches: (log) => chunks.batches(log),
    }
    const walk = verify(paths, { ...options, fileSystem: diskFileSystem, ahead })
    return await walkToEnd(walk, besideWorkers(walkOptions, outcomes))
  } finally {
    await workers.close()
  }
}
