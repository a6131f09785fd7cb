import { Cluster, type ClusterOptions } from '../../client/cluster.ts'
import { unlessRefused } from '../../client/refusal.ts'
import { describeTopicConfigs } from '../../client/topic-admin.ts'
import { partitionsOfTopic } from '../../client/topic-partition.ts'
import { hasPolicy, POLICY } from '../../internal-topics/placement/destination-configs.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import type { CopySource } from '../copy/chosen-records.ts'
import { lagsOf, type SourceCompaction } from './source-compaction.ts'
import { TopicOffsets } from './topic-offsets.ts'
import { sourcesOfTopic } from './topic-sources.ts'

export interface ClusterCopySource extends CopySource {
  readonly close: () => Promise<void>
  readonly compaction: SourceCompaction | undefined
}

/**
 * Opens a topic as the source of a copy into one of the same cluster. It has connections of its own, because a broker answers the requests of one connection in
 * turn. Throws BrokerUnreachableError, BrokerRefusedError.
 */
export async function openCopySource(
  target: ClusterOptions & { readonly topic: string },
  topic: string,
): Promise<ClusterCopySource> {
  const cluster = await Cluster.connect(target)
  try {
    const sources = await sourcesOfTopic(cluster, { topic })
    const partitions = await partitionsOfTopic(cluster, topic)
    const offsets = new TopicOffsets(cluster, partitions)
    const ends = new Map<RecordSource, bigint>()
    for (const from of partitions) {
      const { endOffset = 0n } = await offsets.listingFor(from).rangeOf(from, {})
      const source = sources[from.partition]
      if (source !== undefined) ends.set(source, endOffset)
    }
    const compaction = await describeCompaction(cluster, topic)
    return {
      sources,
      ends,
      compaction,
      isDestination: topic === target.topic,
      close: () => cluster.close(),
    }
  } catch (error) {
    await cluster.close()
    throw error
  }
}

/** Undefined if the topic is not compacted, or if the user may not see its configs. */
async function describeCompaction(
  cluster: Cluster,
  topic: string,
): Promise<SourceCompaction | undefined> {
  const { effective = {}, own = {} } =
    (await unlessRefused(describeTopicConfigs(cluster, topic))) ?? {}
  const policy = effective[POLICY]
  if (policy === undefined || !hasPolicy(effective, 'compact')) return undefined
  return { configs: { ...lagsOf(own), [POLICY]: policy }, isGuess: false }
}
