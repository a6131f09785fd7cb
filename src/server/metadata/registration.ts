/** Enters logs that come from elsewhere into the metadata of a single node. */
import { ifIntact } from '../../base/machine-failure.ts'
import type { MetadataChange, MetadataImage } from '../../internal-topics/metadata/image.ts'
import {
  type ConfigProperties,
  lastBatchEpoch,
  type Log,
  type LogManager,
  partitionFolderName,
} from '../../storage/index.ts'
import { partitionCountOf } from './coordinator-topics.ts'
import { producerIdAbove } from './folder-image.ts'

export interface ArrivingTopic {
  readonly topic: string
  readonly topicId: string
  /** They are added to those of an existing topic. */
  readonly configs: ConfigProperties
  /** The numbers of the partitions that arrive. */
  readonly partitions: readonly number[]
  /** It gets at least so many partitions. */
  readonly minPartitionCount: number
}

/** Topics, with each partition in an epoch above those of its log, and producer ids above all in the logs. */
export function registrationOf(
  topics: readonly ArrivingTopic[],
  logs: LogManager,
  image: MetadataImage,
): MetadataChange[] {
  const changes: MetadataChange[] = []
  for (const { topic, topicId, configs, partitions, minPartitionCount } of topics) {
    const partitionCount = Math.max(minPartitionCount, partitionCountOf(topic, logs))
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
      const log = logs.logs.get(partitionFolderName(topic, partition))?.log
      const reached = log === undefined ? -1 : latestEpochIn(log)
      if (reached < (existing?.partitions[partition]?.leaderEpoch ?? 0)) continue
      changes.push({ kind: 'begin-epoch', topicId, partition, leaderEpoch: reached + 1 })
    }
  }
  const nextProducerId = producerIdAbove(logs)
  if (nextProducerId > image.nextProducerId) {
    changes.push({ kind: 'reserve-producer-ids', nextProducerId })
  }
  return changes
}

/** −1 for none. A leader with a lower epoch drops that of the last batch from the checkpoint. */
export function latestEpochIn(log: Log): number {
  return Math.max(log.leaderEpochs.latestEpoch ?? -1, ifIntact(() => lastBatchEpoch(log)) ?? -1)
}
