import { parentPort } from 'node:worker_threads'
import { diskFileSystem } from '../../storage/index.ts'
import type { PartitionUnit, VerifyAnswer, VerifyUnit } from './ahead.ts'
import { ChunkWorker } from '../../sources/parallel/chunk-walk.ts'
import { ChunkBoard, type ChunkPlan } from '../../sources/parallel/chunks.ts'
import type { UnprovenFinding } from '../../sources/finding.ts'

/** Entry of a worker thread of `verify`: takes a unit at a time and answers, with progress in between. */
const say = (answer: VerifyAnswer): void => {
  parentPort?.postMessage(answer)
}

parentPort?.on('message', (unit: VerifyUnit) => {
  if (unit.kind === 'chunks') chunks(unit.plan)
  else {
    partition(unit).catch(() => {
      say({ kind: 'failed' })
    })
  }
})

async function partition({ task }: PartitionUnit): Promise<void> {
  // Most of the program's code, which chunks do not need: a thread begins with them 20 ms earlier without it.
  const { FindingReporter } = await import('../../sources/finding.ts')
  const { verifyPartition } = await import('./partition.ts')
  const { faultOf } = await import('./ahead.ts')
  const { PartitionListing } = await import('../../sources/scan/partition-listing.ts')
  const listing = new PartitionListing(diskFileSystem, task.dir)
  const findings: UnprovenFinding[] = []
  const reporter = new FindingReporter((finding, cure) => findings.push({ finding, cure }))
  const walk = verifyPartition(listing, task, reporter)
  for (let step = walk.next(); ; step = walk.next()) {
    if (step.done === true) {
      const outcome = { report: step.value, findings }
      const isOutdated = faultOf(outcome) === undefined ? listing.isOutdated : listing.hasChanged()
      say(isOutdated ? { kind: 'failed' } : { kind: 'partition', outcome })
      return
    }
    say({ kind: 'progress', doneBytes: step.value })
  }
}

function chunks(plan: ChunkPlan): void {
  const worker = new ChunkWorker(diskFileSystem, new ChunkBoard(plan))
  try {
    worker.runToEnd()
  } finally {
    worker.close()
  }
  say({ kind: 'chunks' })
}
