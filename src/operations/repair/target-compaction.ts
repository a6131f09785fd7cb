import { basename } from 'node:path'
import { type Compaction, compactionOf } from '../../kafka/internal-topics/placement/compaction.ts'
import { parsePartitionDir } from '../../storage/index.ts'
import { nodeLayoutOf } from '../../sources/locate/resolve-path.ts'
import type { RepairTarget } from './result.ts'
import type { RepairOptions } from './run-repair.ts'

/**
 * Returns the evidence that the topic of the partition being repaired is compacted, or undefined if
 * there is none. It considers the topic configs in `config` and all log directories of the
 * partition's node. See {@link compactionOf}.
 */
export function targetCompaction(
  target: RepairTarget,
  { fs, config }: Pick<RepairOptions, 'fs' | 'config'>,
): Compaction | undefined {
  const { dir, node = nodeLayoutOf(fs, dir) } = target
  const { topic = '' } = parsePartitionDir(basename(dir)) ?? {}
  if (node === undefined) return compactionOf(topic, { given: config, wasCleaned: false })
  return node.compactionOf(topic, config)
}
