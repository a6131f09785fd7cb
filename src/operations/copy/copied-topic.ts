import { dirname } from 'node:path'
import { partitionFoldersIn } from '../../internal-topics/placement/directories.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { parsePartitionFolder } from '../../storage/index.ts'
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
function partitionCountOf(topic: string, sources: readonly RecordSource[]): number {
  const folder = sources[0]?.folder
  // A user may be allowed to read a partition, and not to list its log directory.
  const beside = folder && bestEffort(() => partitionFoldersIn(folder.fs, dirname(folder.dir)))
  const known = [...sources, ...(beside ?? []).map((name) => parsePartitionFolder(name))]
  return known.reduce(
    (count, each) => (each?.topic === topic ? Math.max(count, each.partition + 1) : count),
    folder?.node?.topic(topic)?.partitions.size ?? 0,
  )
}
