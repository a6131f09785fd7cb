/**
 * Registers logs that were copied into a log directory, as by `kafkats adopt`, in the metadata of a
 * single node.
 */
import { ifIntact } from '../../base/machine-failure.ts'
import type { MetadataChange, MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import {
  type ConfigProperties,
  lastBatchEpoch,
  type Log,
  type LogManager,
  partitionDirName,
} from '../../storage/index.ts'
import { inferPartitionCount } from './infer-partition-count.ts'
import { producerIdAbove } from './derived-topics.ts'

export interface ArrivingTopic {
  readonly topic: string
  readonly topicId: string
  /** The topic's configs. If the topic exists, they are added to its own. */
  readonly configs: ConfigProperties
  /** The numbers of the copied partitions. */
  readonly partitions: readonly number[]
  /** The minimum number of partitions that the topic gets. */
  readonly minPartitionCount: number
}

/**
 * Returns the changes that create or extend the topics, give each partition a leader epoch above
 * those in its log, and reserve all producer ids that occur in the logs.
 */
export function registrationOf(
  topics: readonly ArrivingTopic[],
  logs: LogManager,
  image: MetadataImage,
): MetadataChange[] {
  const changes: MetadataChange[] = []
  for (const { topic, topicId, configs, partitions, minPartitionCount } of topics) {
    const partitionCount = Math.max(minPartitionCount, inferPartitionCount(topic, logs))
    const values = new Map(Object.entries(configs))
    const existing = image.topicsById.get(topicId)
    if (existing === undefined) {
      changes.push({ kind: 'create-topic', name: topic, topicId, partitionCount, configs: values })
    } else {
      changes.push(
        { kind: 'configure', resource: { type: 'topic', name: topic }, values },
        { kind: 'create-partitions', topicId, partitionCount },
      )
    }
    for (const partition of partitions) {
      const log = logs.logs.get(partitionDirName(topic, partition))?.log
      const latestLogEpoch = log === undefined ? -1 : latestEpochIn(log)
      // The partition needs no new epoch if its epoch in the metadata is already above those in its
      // log.
      if (latestLogEpoch < (existing?.partitions[partition]?.leaderEpoch ?? 0)) continue
      changes.push({ kind: 'begin-epoch', topicId, partition, leaderEpoch: latestLogEpoch + 1 })
    }
  }
  const nextProducerId = producerIdAbove(logs)
  if (nextProducerId > image.nextProducerId) {
    changes.push({ kind: 'reserve-producer-ids', nextProducerId })
  }
  return changes
}

/**
 * Returns the highest leader epoch of a log, or −1 if it has none. The last batch is read as well
 * as the checkpoint, because a leader with a lower epoch removes that batch's epoch from the
 * checkpoint.
 */
export function latestEpochIn(log: Log): number {
  return Math.max(log.leaderEpochs.latestEpoch ?? -1, ifIntact(() => lastBatchEpoch(log)) ?? -1)
}
