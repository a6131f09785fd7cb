import type { TopicImage } from '../../internal-topics/metadata/image.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { StorageIoError } from '../../base/errors.ts'
import type { BrokerLogs, TopicPartition } from '../../storage/index.ts'

/** A partition directory that was set aside, because no topic claims it. */
export interface StrayFolder {
  /** What it was called. */
  readonly name: string
  /** What it is called now. */
  readonly aside: string
  /** In its `partition.metadata`. */
  readonly topicId: string | undefined
  readonly why: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

/**
 * Makes the directories of a log directory those of its topics, and finishes what a crash interrupted between the metadata and the
 * directories: creates missing directories, writes missing topic ids, and renames directories that belong to no topic.
 * @returns the renamed directories
 */
export function reconcileFolders(
  topics: ReadonlyMap<string, TopicImage>,
  logs: BrokerLogs,
): readonly StrayFolder[] {
  const strays: StrayFolder[] = []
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
      const why =
        known === undefined
          ? `the metadata has no topic ${topic}`
          : isOther
            ? `it has topic id ${topicId}, but the metadata has ${known.topicId}`
            : `the topic has ${known.partitions.length} partitions`
      const aside = logs.setStray(managed)
      strays.push({ name, aside, topicId, why, logStartOffset, logEndOffset })
    } else {
      orOffline(logs, managed, () => logs.setTopicId(managed, known.topicId))
    }
  }
  for (const topic of topics.values()) {
    // The metadata log has its directory. Such a topic can only be deleted.
    if (topic.name === METADATA_TOPIC) continue
    for (const partition of topic.partitions.keys()) {
      const wanted = { topic: topic.name, partition }
      if (isMissing(logs, wanted)) orOffline(logs, wanted, () => logs.create(wanted, topic.topicId))
    }
  }
  return strays
}

/**
 * Before a partition is made. A directory that was offline at the start has not been set aside then, whatever topic it belongs to.
 * @returns false if the partition has its own log already
 */
export function makeWayFor(logs: BrokerLogs, partition: TopicPartition, topicId: string): boolean {
  if (isMissing(logs, partition)) return true
  if (logs.logs.get(`${partition.topic}-${partition.partition}`)?.topicId === topicId) return false
  logs.setStray(partition)
  return true
}

/** Whether the partition has no directory yet. */
export function isMissing(logs: BrokerLogs, { topic, partition }: TopicPartition): boolean {
  const key = `${topic}-${partition}`
  return !logs.logs.has(key) && !logs.offline.has(key)
}

/** A partition that the disk refuses must not keep the others from being served. */
function orOffline(logs: BrokerLogs, partition: TopicPartition, work: () => void): void {
  try {
    work()
  } catch (error) {
    if (!(error instanceof StorageIoError)) throw error
    logs.setOffline(partition, error)
  }
}
