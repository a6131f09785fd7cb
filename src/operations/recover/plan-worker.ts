/**
 * The entry of the worker thread that plans partitions ahead for the commands `recover` and
 * `reindex` (operations/repair/plans-ahead.ts). It tries each repair in memory and returns the
 * planned changes as plain data. It never writes to the disk.
 */
import { parentPort } from 'node:worker_threads'
import { bestEffort } from '../../base/machine-failure.ts'
import { serveTasks } from '../../base/platform/work-ahead.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { Source } from '../../sources/locate/source.ts'
import { diskFileSystem as fs } from '../../storage/index.ts'
import { metadataRecordsOf, type WorkerJob } from '../repair/plans-ahead.ts'
import { RECOVERY } from './partition.ts'
import { REINDEXING } from '../reindex/run.ts'
import { sidePlanner } from '../repair/side-plan.ts'

/**
 * Opens the command's paths again, and returns the node of each log directory. Returns undefined if
 * this worker reads other metadata than the command did, because its plans could then differ.
 */
function nodesOf({ paths, metadataRecords }: WorkerJob): Map<string, NodeLayout> | undefined {
  const source = new Source(fs, paths, { takesLost: true })
  // The clusters read their metadata now, so that the comparison below covers that too.
  for (const { layout } of source.clusters) layout.topic('')
  const nodes = new Map<string, NodeLayout>()
  for (const found of source.named) {
    if (found.kind === 'file') continue
    const logDir = found.kind === 'data-root' ? found.dir : found.logDir
    if (logDir !== undefined && found.node !== undefined) nodes.set(logDir, found.node)
  }
  const isSame = [...metadataRecords].every(([logDir, count]) => {
    const node = nodes.get(logDir)
    return node !== undefined && metadataRecordsOf(node) === count
  })
  return isSame ? nodes : undefined
}

serveTasks(parentPort, (job: WorkerJob) => {
  // If this worker declines the job, the command makes the plans itself.
  const nodes = bestEffort(() => nodesOf(job))
  if (nodes === undefined) return undefined
  return job.kind === 'recover'
    ? sidePlanner(RECOVERY, job, { fs, nodes })
    : sidePlanner(REINDEXING, job, { fs, nodes })
})
