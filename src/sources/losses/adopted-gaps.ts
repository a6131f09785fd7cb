import { resolve } from 'node:path'
import { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { diskFileSystem as fs } from '../../storage/index.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { type PartitionPath, partitionPath } from '../locate/resolve-path.ts'
import { markGap } from './writer-losses.ts'

/**
 * After an adoption, marks each gap between segments that would count as lost in the copy although
 * it does not in the source. The mark is an empty segment, like one that the cleaner leaves. It is
 * needed because the new log directory has neither the topic's earlier configs nor the checkpoints
 * of its other replicas, which explained the gap.
 *
 * @param sources the source partitions, keyed by the directory name of their copies
 * @param acceptLoss whether the gaps that are lost in the source are marked too
 */
export function markUnprovenGaps(
  {
    root: logDir,
    partitions,
  }: { readonly root: string; readonly partitions: readonly { readonly partition: string }[] },
  sources: ReadonlyMap<string, PartitionPath>,
  acceptLoss = false,
): void {
  const node = new NodeLayout([resolve(logDir)], { fs })
  for (const { partition: name } of partitions) {
    const [dir, source] = [resolve(logDir, name), sources.get(name)]
    if (source === undefined) continue
    for (const gap of new MissingOffsets(partitionPath(fs, dir, dir, node)).within()) {
      if (gap.where !== 'between' || gap.fate !== 'lost') continue
      if (!acceptLoss && new MissingOffsets(source).between(gap)?.fate === 'lost') continue
      markGap(fs, dir, gap.from)
    }
  }
}
