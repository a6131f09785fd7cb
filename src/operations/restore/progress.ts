import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { type OperationOptions, yieldToEventLoop } from '../../sources/operation.ts'
import { partitionDirSource, sizeOfSources } from '../../read/partition-source.ts'
import type { OnRead } from './source-log.ts'

/**
 * Returns the callback that reports the progress of a restore's read through the source's
 * partitions. The callback also yields to the event loop, so that the connections to the cluster
 * keep working.
 */
export function readProgress(
  paths: readonly PartitionPath[],
  { onProgress }: OperationOptions,
): OnRead {
  const totalBytes = sizeOfSources(paths.map((path) => partitionDirSource(path)))
  let doneBytes = 0
  return (bytes) => {
    onProgress?.({ doneBytes: (doneBytes += bytes), totalBytes })
    return yieldToEventLoop()
  }
}
