import { basename } from 'node:path'
import { type Compaction, compactionOf } from '../../internal-topics/placement/compaction.ts'
import { parsePartitionFolder } from '../../storage/index.ts'
import { nodeAround } from '../../sources/locate/resolve-path.ts'
import type { RepairTarget } from './result.ts'
import type { RepairOptions } from './run.ts'

/** {@link compactionOf} the topic of a partition, by all log directories of its node. */
export function targetCompaction(
  target: RepairTarget,
  { fs, config }: Pick<RepairOptions, 'fs' | 'config'>,
): Compaction | undefined {
  const { dir, node = nodeAround(fs, dir) } = target
  const { topic = '' } = parsePartitionFolder(basename(dir)) ?? {}
  if (node === undefined) return compactionOf(topic, { given: config, wasCleaned: false })
  return node.compactionOf(topic, config)
}
