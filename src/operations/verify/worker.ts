/**
 * The entry of the worker thread of `verify`. It checks whole partitions ahead of the main walk, or
 * chunks of large logs. `recover` and `reindex` use it for chunks too.
 */
import { parentPort } from 'node:worker_threads'
import { serveTasks } from '../../base/platform/work-ahead.ts'
import { chunkChecker, type ChunkPlan } from '../../sources/parallel/chunks.ts'
import type { PartitionTask } from './partition.ts'

serveTasks(parentPort, async (job: ChunkPlan | readonly PartitionTask[]) => {
  if ('chunks' in job) return chunkChecker(job)
  // This import is most of the program's code, so it is loaded only when needed. A worker without
  // it starts on its chunks 20 ms earlier.
  const { partitionChecker } = await import('./ahead.ts')
  return partitionChecker(job)
})
