/** Plans partitions ahead of `recover` or `reindex`. It only reads. */
import { parentPort } from 'node:worker_threads'
import { bestEffort } from '../../base/machine-failure.ts'
import { serveTasks } from '../../base/platform/work-ahead.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { Source } from '../../sources/locate/source.ts'
import { diskFileSystem as fs } from '../../storage/index.ts'
import { metadataRecordsOf, type WorkerJob } from './plans-ahead.ts'
import { RECOVERY } from './recover.ts'
import { REINDEXING } from './reindex.ts'
import { sidePlanner } from './side-plan.ts'

/** The nodes by their log directories; undefined unless they have the metadata that the command has read. */
function nodesOf({ paths, metadataRecords }: WorkerJob): Map<string, NodeLayout> | undefined {
  const source = new Source(fs, paths, { takesLost: true })
  // The clusters read their metadata first, so that the comparison below vouches for that too.
  for (const { layout } of source.clusters) layout.topic('')
  const nodes = new Map<string, NodeLayout>()
  for (const found of source.named) {
    if (found.kind === 'file') continue
    const root = found.kind === 'data-root' ? found.dir : found.root
    if (root !== undefined && found.node !== undefined) nodes.set(root, found.node)
  }
  const isSame = [...metadataRecords].every(([root, count]) => {
    const node = nodes.get(root)
    return node !== undefined && metadataRecordsOf(node) === count
  })
  return isSame ? nodes : undefined
}

serveTasks(parentPort, (job: WorkerJob) => {
  // The command makes the plans itself if this worker gives up.
  const nodes = bestEffort(() => nodesOf(job))
  if (nodes === undefined) return undefined
  return job.kind === 'recover'
    ? sidePlanner(RECOVERY, job, { fs, nodes })
    : sidePlanner(REINDEXING, job, { fs, nodes })
})
