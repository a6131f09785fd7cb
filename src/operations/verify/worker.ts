/** Checks whole partitions ahead of `verify`, and then joins in the chunks of the large ones, also for a repair. */
import { type MessagePort, parentPort } from 'node:worker_threads'
import { type AheadOrder, workAhead } from '../../base/platform/work-ahead.ts'
import { ChunkWorker } from '../../sources/parallel/chunk-walk.ts'
import { ChunkBoard } from '../../sources/parallel/chunks.ts'
import { diskFileSystem } from '../../storage/index.ts'
import type { VerifyPlan } from './plan.ts'

async function work(order: AheadOrder<VerifyPlan>, port: MessagePort): Promise<void> {
  const { partitions, chunks } = order.job
  if (partitions.length > 0) {
    // Most of the program's code, which chunks do not need: a thread begins with them 20 ms earlier without it.
    const { partitionChecker } = await import('./ahead.ts')
    workAhead(order, partitionChecker(partitions), port)
  }
  for (const plan of chunks) {
    const worker = new ChunkWorker(diskFileSystem, new ChunkBoard(plan))
    try {
      worker.runToEnd()
    } finally {
      worker.close()
    }
  }
}

const port = parentPort
port?.once('message', (order: AheadOrder<VerifyPlan>) => void work(order, port))
