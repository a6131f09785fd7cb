/** Checks whole partitions ahead of `verify`, and the chunks of large ones, also for a repair. */
import { parentPort } from 'node:worker_threads'
import { serveTasks } from '../../base/platform/work-ahead.ts'
import { chunkChecker, type ChunkPlan } from '../../sources/parallel/chunks.ts'
import type { PartitionTask } from './partition.ts'

serveTasks(parentPort, async (job: ChunkPlan | readonly PartitionTask[]) => {
  if ('chunks' in job) return chunkChecker(job)
  // This is most of the program's code, without which a thread begins its chunks 20 ms earlier.
  const { partitionChecker } = await import('./ahead.ts')
  return partitionChecker(job)
})
