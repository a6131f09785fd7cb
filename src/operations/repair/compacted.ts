import { basename } from 'node:path'
import {
  cleanedTopics,
  type Compaction,
  compactionOf,
} from '../../internal-topics/placement/compaction.ts'
import { dataRootOf, parsePartitionFolder } from '../../storage/index.ts'
import { nodeAround } from '../locate/resolve-path.ts'
import type { RepairTarget } from './result.ts'
import type { RepairOptions } from './run.ts'

/** {@link compactionOf} the topic of a partition, by all log directories of its node. */
export function targetCompaction(
  target: RepairTarget,
  { fs, config }: Pick<RepairOptions, 'fs' | 'config'>,
): Compaction | undefined {
  const { dir, node = nodeAround(fs, dir) } = target
  const { topic = '' } = parsePartitionFolder(basename(dir)) ?? {}
  const roots = [dataRootOf(fs, dir) ?? [], node?.nearbyDirectories ?? []].flat()
  return compactionOf(topic, {
    given: config,
    configs: node?.configsOf(topic),
    clusterConfigs: node?.clusterConfigs,
    wasCleaned: roots.some((root) => cleanedTopics(fs, root).has(topic)),
  })
}
