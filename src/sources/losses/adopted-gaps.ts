import { resolve } from 'node:path'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { diskFileSystem as fs } from '../../storage/index.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { type PartitionPath, partitionPath } from '../locate/resolve-path.ts'
import { markGap } from './writer-losses.ts'

/**
 * Gives an adopted copy an empty segment, as the cleaner leaves it, for each gap that would count as lost only in the copy. The new
 * log directory has neither the earlier configs of a topic nor the checkpoints of its other replicas, which explained the gap.
 *
 * @param sources by the name of their copy
 * @param acceptLoss the gaps that are lost in the source are marked too
 */
export function markUnprovenGaps(
  {
    root,
    partitions,
  }: { readonly root: string; readonly partitions: readonly { readonly partition: string }[] },
  sources: ReadonlyMap<string, PartitionPath>,
  acceptLoss = false,
): void {
  const node = new NodeLayout([resolve(root)], { fs })
  for (const { partition: name } of partitions) {
    const [dir, source] = [resolve(root, name), sources.get(name)]
    if (source === undefined) continue
    for (const gap of new MissingOffsets(partitionPath(fs, dir, dir, node)).within()) {
      if (gap.where !== 'between' || gap.fate !== 'lost') continue
      if (!acceptLoss && new MissingOffsets(source).between(gap)?.fate === 'lost') continue
      markGap(fs, dir, gap.from)
    }
  }
}
