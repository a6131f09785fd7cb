import { KafkatsError } from '../../../base/errors.ts'
import type { TopicChoice } from '../../../sources/locate/source.ts'
import type { PartitionOffsets } from '../../summary/offsets.ts'
import { type ClusterClientOptions, withCluster } from '../../../kafka/client/cluster.ts'
import { partitionsOfTopic } from '../../../kafka/client/cluster-partition.ts'
import {
  HIGH_WATERMARK,
  LAST_STABLE,
  type ListedOffsets,
  listOffsets,
  LOCAL_LOG_START,
  LOG_END,
  LOG_START,
  type OffsetTarget,
} from '../../../kafka/client/list-offsets.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { partitionIdsOf, readTopics } from './partitions.ts'

/**
 * Lists the offsets of the chosen partitions of a running cluster. Returns each partition's name
 * with its offsets or its error, in order.
 * @param timestamp a time whose offset is looked up too, as for a stored log
 */
export function offsetsOfCluster(
  connection: ClusterClientOptions,
  { topic, partition }: TopicChoice,
  timestamp: bigint | undefined,
): Promise<readonly (readonly [name: string, offsets: PartitionOffsets | KafkatsError])[]> {
  return withCluster(connection, async (cluster) => {
    const places =
      topic === undefined
        ? (await readTopics(cluster)).topics.flatMap(partitionIdsOf)
        : await partitionsOfTopic(cluster, topic, { partition })
    const time = timestamp === undefined ? undefined : { timestamp }
    // The offsets are listed from the lowest to the highest, so that they stay ordered while a log
    // grows.
    const targets = [LOG_START, LOCAL_LOG_START, LAST_STABLE, HIGH_WATERMARK, LOG_END]
    const listed = await listOffsets(
      cluster,
      places,
      time === undefined ? targets : [...targets, time],
    )
    return places.map(nameOfPartition).flatMap((name) => {
      const found = listed.get(name)
      if (found === undefined) return []
      return [[name, found instanceof KafkatsError ? found : offsetsOf(found, time)] as const]
    })
  })
}

function offsetsOf(at: ListedOffsets, time: OffsetTarget | undefined): PartitionOffsets {
  const [logStartOffset, localLogStartOffset] = [at(LOG_START).offset, at(LOCAL_LOG_START).offset]
  const found = time && at(time)
  return {
    logStartOffset,
    ...(localLogStartOffset > logStartOffset && { localLogStartOffset }),
    highWatermark: at(HIGH_WATERMARK).offset,
    lastStableOffset: at(LAST_STABLE).offset,
    logEndOffset: at(LOG_END).offset,
    ...(found && { found: found.offset < 0n ? null : found }),
  }
}
