import { dirname } from 'node:path'
import { partitionDirsIn } from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import { parsePartitionDir } from '../../storage/index.ts'
import type { CopiedTopic } from '../append/partition-chooser.ts'
import type { CopySource } from './chosen-records.ts'

/**
 * Returns the facts about the source of a copy that are needed to choose the partitions of its
 * records. The topic is undefined unless all sources are partitions of one topic.
 */
export function copiedTopicOf({
  sources,
  isDestination,
  keepsPartitions,
}: CopySource): CopiedTopic {
  const topic = sources[0]?.topic ?? ''
  if (!sources.every((source) => source.topic === topic && source.partition >= 0))
    return { topic: undefined, partitions: Infinity, isDestination }
  return { topic, partitions: partitionCountOf(topic, sources), isDestination, keepsPartitions }
}

/**
 * Returns the partition count of a topic. The metadata log knows all partitions. In case there is
 * none, the directories beside the sources count too.
 */
function partitionCountOf(topic: string, sources: readonly PartitionSource[]): number {
  const partitionDir = sources[0]?.partitionDir
  // A user may be allowed to read a partition, and not to list its log directory.
  const beside =
    partitionDir && bestEffort(() => partitionDirsIn(partitionDir.fs, dirname(partitionDir.dir)))
  const known = [...sources, ...(beside ?? []).map((name) => parsePartitionDir(name))]
  return known.reduce(
    (count, each) => (each?.topic === topic ? Math.max(count, each.partition + 1) : count),
    partitionDir?.node?.topic(topic)?.partitions.size ?? 0,
  )
}
