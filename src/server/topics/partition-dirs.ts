/**
 * Keeps the partition directories on disk consistent with the topics in the metadata, at the
 * broker's start and when a partition is created.
 */
import type { TopicImage } from '../../kafka/internal-topics/metadata/image.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { StorageIoError } from '../../base/errors.ts'
import type { BrokerLogs, TopicPartition } from '../../storage/index.ts'

/**
 * A partition directory that was renamed with the suffix `-stray`, because it belongs to no topic
 * in the metadata.
 */
export interface StrayDir {
  /** The directory's original name. */
  readonly name: string
  /** The directory's name after the rename. */
  readonly retiredName: string
  /** The topic id in the directory's `partition.metadata`, or undefined if it has none. */
  readonly topicId: string | undefined
  /** The reason why the directory belongs to no topic, for the user. */
  readonly reason: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

/**
 * Makes the partition directories match the topics in the metadata, which finishes whatever a crash
 * interrupted between the two. It creates missing directories, writes missing topic ids, and
 * renames the directories that belong to no topic.
 * @returns the renamed directories
 */
export function reconcilePartitionDirs(
  topics: ReadonlyMap<string, TopicImage>,
  logs: BrokerLogs,
): readonly StrayDir[] {
  const strays: StrayDir[] = []
  for (const { topic, partition, topicId } of logs.partitions) {
    const known = topics.get(topic)
    const isOther = topicId !== undefined && topicId !== known?.topicId
    const isStray = known === undefined || isOther || partition >= known.partitions.length
    if (!isStray && topicId !== undefined) continue
    const name = `${topic}-${partition}`
    const managed = logs.logs.get(name)
    if (managed === undefined) continue
    if (isStray) {
      const { logStartOffset, logEndOffset } = managed.log
      const reason =
        known === undefined
          ? `the metadata has no topic ${topic}`
          : isOther
            ? `it has topic id ${topicId}, but the metadata has ${known.topicId}`
            : `the topic has ${known.partitions.length} partitions`
      const retiredName = logs.setStray(managed)
      strays.push({ name, retiredName, topicId, reason, logStartOffset, logEndOffset })
    } else {
      orOffline(logs, managed, () => logs.setTopicId(managed, known.topicId))
    }
  }
  for (const topic of topics.values()) {
    // The directory with this name belongs to the metadata log. Such a topic can only be deleted.
    if (topic.name === METADATA_TOPIC) continue
    for (const partition of topic.partitions.keys()) {
      const wanted = { topic: topic.name, partition }
      if (lacksPartitionDir(logs, wanted))
        orOffline(logs, wanted, () => logs.create(wanted, topic.topicId))
    }
  }
  return strays
}

/**
 * Prepares the creation of a partition by renaming, as stray, any directory of another topic that
 * has its name. Such a directory remains if it was offline at the start, because it was not
 * reconciled then.
 * @returns false if the partition already has its own log, so that nothing is to be created
 */
export function makeWayFor(logs: BrokerLogs, partition: TopicPartition, topicId: string): boolean {
  if (lacksPartitionDir(logs, partition)) return true
  if (logs.logs.get(`${partition.topic}-${partition.partition}`)?.topicId === topicId) return false
  logs.setStray(partition)
  return true
}

/** Whether the partition has no directory yet. */
export function lacksPartitionDir(logs: BrokerLogs, { topic, partition }: TopicPartition): boolean {
  const key = `${topic}-${partition}`
  return !logs.logs.has(key) && !logs.offline.has(key)
}

/**
 * Runs `work`, and takes the partition offline if the disk fails, so that the other partitions can
 * still be served.
 */
function orOffline(logs: BrokerLogs, partition: TopicPartition, work: () => void): void {
  try {
    work()
  } catch (error) {
    if (!(error instanceof StorageIoError)) throw error
    logs.setOffline(partition, error)
  }
}
