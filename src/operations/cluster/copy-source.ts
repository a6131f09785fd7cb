import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { lowest } from '../../base/collections/highest.ts'
import { InvalidConfigError, KafkatsError } from '../../base/errors.ts'
import { Cluster, type ClusterClientOptions, withCluster } from '../../kafka/client/cluster.ts'
import { listOffsets } from '../../kafka/client/list-offsets.ts'
import { unlessRefused } from '../../kafka/client/refusal.ts'
import { describeTopicConfigs, type DescribedTopicConfigs } from '../../kafka/client/topic-admin.ts'
import { partitionsOfTopic } from '../../kafka/client/cluster-partition.ts'
import {
  hasPolicy,
  CLEANUP_POLICY,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import type { SourceRetention } from '../append/retention-limits.ts'
import type { CopySource } from '../copy/chosen-records.ts'
import { compareTopics, type TopicComparison } from './compare-topics.ts'
import { lagsOf, type SourceCompaction } from './source-compaction.ts'
import { TopicOffsets } from './topic-offsets.ts'
import { sourcesOfTopic } from './topic-sources.ts'
import type { TopicPartition } from '../../storage/index.ts'

export interface ClusterCopySource extends CopySource, TopicComparison {
  readonly close: () => Promise<void>
  readonly compaction: SourceCompaction | undefined
  readonly retention: SourceRetention
}

const SOURCE_HINT =
  "--from-bootstrap-server names the source, its login and TLS are in the file of --from-command-config, and its tunnels in --from-connect-to; all other flags are the destination's"

/**
 * Opens a topic of a running cluster as the source of the `copy` command. The source has
 * connections of its own, because a broker answers the requests of one connection in turn. Throws
 * BrokerUnreachableError, BrokerRefusedError.
 *
 * @param from.connection the options for the topic's cluster; undefined if that is the cluster of
 * `to`
 * @param from.isFiltered whether the copy leaves out records by their contents
 */
export async function openCopySource(
  from: {
    readonly topic: string
    readonly connection: ClusterClientOptions | undefined
    readonly isFiltered: boolean
  },
  to: ClusterClientOptions & { readonly topic: string },
): Promise<ClusterCopySource> {
  const { topic, connection } = from
  const cluster = await (connection === undefined
    ? Cluster.connect(to)
    : Cluster.connect(connection).catch(throwAsSource))
  try {
    const sources = await sourcesOfTopic(cluster, { topic })
    const partitions = await partitionsOfTopic(cluster, topic)
    const offsets = new TopicOffsets(cluster, partitions)
    const ends = new Map<PartitionSource, bigint>()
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
    // In a whole copy between clusters, each record follows the same records as in its source.
    const keepsOrder = connection !== undefined && !from.isFiltered
    const retentionMs = BigInt(facts.configs?.['retention.ms'] ?? -1)
    // Records from this timestamp on would expire by their age in the source too. If the order
    // changes, that excludes the records that have arrived late, which are older than the source's
    // first records by more than a tenth of its retention.
    const expiresFrom =
      keepsOrder || retentionMs < 0n
        ? 0n
        : (await firstTimestampOf(cluster, partitions)) - retentionMs / 10n
    const compared = await (connection === undefined
      ? compareTopics(facts, cluster, to.topic)
      : withCluster(to, (other) => compareTopics(facts, other, to.topic)))
    return {
      sources,
      retention: { configs: facts.configs, expiresFrom },
      ends,
      compaction: described && compactionOf(described),
      ...(connection === undefined
        ? { isDestination: topic === to.topic, isLikeSource: compared.isLikeSource }
        : { ...compared, keepsPartitions: true }),
      close: () => cluster.close(),
    }
  } catch (error) {
    await cluster.close()
    throw error
  }
}

/**
 * Returns the earliest of the timestamps of the partitions' first records. A record that is much
 * older has arrived late, as a dead letter does, and the source keeps it for as long as the records
 * before it.
 */
async function firstTimestampOf(
  cluster: Cluster,
  places: readonly TopicPartition[],
): Promise<bigint> {
  const first = { timestamp: 0n }
  const listed = await listOffsets(cluster, places, [first])
  return listed
    .values()
    // A partition's result is a function that returns its offsets, or an error, which counts as no
    // timestamp.
    .map((offsetsOrError) =>
      typeof offsetsOrError === 'function' ? offsetsOrError(first).timestamp : -1n,
    )
    .reduce((least, time) => (time < 0n ? least : lowest(least, time)), MAX_INT64)
}

/**
 * Rethrows a connection error of the source with a hint about the source's flags. The client's own
 * hints name the flags of the destination, which would get the source's password from a user who
 * followed them.
 */
function throwAsSource(error: unknown): never {
  if (!(error instanceof KafkatsError)) throw error
  const ofFile = error instanceof InvalidConfigError ? (error.hint ?? []) : []
  throw Object.assign(error, { hint: [SOURCE_HINT, ofFile].flat().join('; ') })
}

/** Returns the compaction configs of a topic, or undefined if it is not compacted. */
function compactionOf({ effective, own }: DescribedTopicConfigs): SourceCompaction | undefined {
  const policy = effective[CLEANUP_POLICY]
  if (policy === undefined || !hasPolicy(effective, 'compact')) return undefined
  return { configs: { ...lagsOf(own), [CLEANUP_POLICY]: policy }, isGuess: false }
}
