import type { PartitionPath } from '../../../sources/locate/resolve-path.ts'
import { type OperationOptions, yieldToEventLoop } from '../../../sources/operation.ts'
import { folderSource, sizeOfSources } from '../../../sources/read/record-source.ts'
import type { OnRead } from './source-log.ts'

/** Reports the progress of one pass over partitions, and lets the connections work meanwhile. */
export function readProgress(
  paths: readonly PartitionPath[],
  { onProgress }: OperationOptions,
): OnRead {
  const totalBytes = sizeOfSources(paths.map((path) => folderSource(path)))
  let doneBytes = 0
  return (bytes) => {
    onProgress?.({ doneBytes: (doneBytes += bytes), totalBytes })
    return yieldToEventLoop()
  }
}
