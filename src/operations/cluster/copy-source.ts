import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { InvalidConfigError, KafkatsError } from '../../base/errors.ts'
import { Cluster, type ClusterOptions } from '../../client/cluster.ts'
import { unlessRefused } from '../../client/refusal.ts'
import { describeTopicConfigs, type TopicConfigs } from '../../client/topic-admin.ts'
import { partitionsOfTopic } from '../../client/topic-partition.ts'
import { hasPolicy, POLICY } from '../../internal-topics/placement/destination-configs.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import type { CopySource } from '../copy/chosen-records.ts'
import { compareTopics, type TopicComparison } from './other-cluster.ts'
import { lagsOf, type SourceCompaction } from './source-compaction.ts'
import { TopicOffsets } from './topic-offsets.ts'
import { sourcesOfTopic } from './topic-sources.ts'

export interface ClusterCopySource extends CopySource, TopicComparison {
  readonly close: () => Promise<void>
  readonly compaction: SourceCompaction | undefined
}

const SOURCE_HINT =
  "--from-bootstrap-server names the source, and its login and TLS are in the file of --from-command-config; all other flags are the destination's"

/**
 * Opens a topic as the source of a copy. It has connections of its own, because a broker answers the requests of one
 * connection in turn. Throws BrokerUnreachableError, BrokerRefusedError.
 *
 * @param from has the connection to the topic's cluster, unless that is the cluster of `to`
 */
export async function openCopySource(
  from: { readonly topic: string; readonly connection: ClusterOptions | undefined },
  to: ClusterOptions & { readonly topic: string },
): Promise<ClusterCopySource> {
  const { topic, connection } = from
  const cluster = await (connection === undefined
    ? Cluster.connect(to)
    : Cluster.connect(connection).catch(throwAsSource))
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
    const described = await unlessRefused(describeTopicConfigs(cluster, topic))
    const facts = {
      topicId: partitions[0]?.topicId ?? ZERO_UUID,
      partitions: partitions.length,
      configs: described?.effective,
    }
    return {
      sources,
      ends,
      compaction: described && compactionOf(described),
      ...(connection === undefined
        ? { isDestination: topic === to.topic }
        : { ...(await compareTopics(facts, to)), keepsPartitions: true }),
      close: () => cluster.close(),
    }
  } catch (error) {
    await cluster.close()
    throw error
  }
}

/** The client's hints name the flags of the destination, which would get the source's password from a user who followed them. */
function throwAsSource(error: unknown): never {
  if (!(error instanceof KafkatsError)) throw error
  const ofFile = error instanceof InvalidConfigError ? (error.hint ?? []) : []
  throw Object.assign(error, { hint: [SOURCE_HINT, ofFile].flat().join('; ') })
}

/** Undefined if the topic is not compacted. */
function compactionOf({ effective, own }: TopicConfigs): SourceCompaction | undefined {
  const policy = effective[POLICY]
  if (policy === undefined || !hasPolicy(effective, 'compact')) return undefined
  return { configs: { ...lagsOf(own), [POLICY]: policy }, isGuess: false }
}
