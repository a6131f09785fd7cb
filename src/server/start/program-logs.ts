import { randomUuid } from '../../base/bytes/uuid.ts'
import type { MetadataStore } from '../../kafka/internal-topics/metadata/image.ts'
import {
  hasPolicy,
  retentionOff,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { isAutoRegistered } from '../../kafka/internal-topics/placement/auto-registration.ts'
import type { LogManager } from '../../storage/index.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { registrationOf } from '../metadata/registration.ts'
import { topicProperties } from '../topics/topic-manager.ts'

/**
 * Registers, as topics, the logs that a program has added to the log directory with `openLog`. Such
 * logs have no topic id and are not in the metadata, so they would otherwise be renamed as strays.
 * Retention is turned off for them, and the `TopicManager.reconcile` that follows gives them their
 * ids.
 * @returns the names of the registered partitions
 */
export function registerProgramLogs(
  store: MetadataStore,
  logs: LogManager,
  config: BrokerConfig,
): string[] {
  const { image } = store
  const unregisteredLogs = logs.partitions.filter(
    (each) =>
      image.topics.get(each.topic)?.partitions[each.partition] === undefined &&
      isAutoRegistered(each, each.topicId) &&
      logs.logs.has(`${each.topic}-${each.partition}`),
  )
  if (unregisteredLogs.length === 0) return []
  const topics = Array.from(
    Map.groupBy(unregisteredLogs, ({ topic }) => topic),
    ([topic, own]) => {
      const existing = image.topics.get(topic)
      // A broker's default policy must not compact a log whose program has not asked for that.
      const isCompacted = hasPolicy(config.topicDefaults, 'compact')
      const before =
        existing === undefined
          ? { ...(isCompacted && { 'cleanup.policy': 'delete' }) }
          : Object.fromEntries(image.topicConfigs.get(topic) ?? [])
      return {
        topic,
        topicId: existing?.topicId ?? randomUuid(),
        configs: { ...before, ...retentionOff(before, {}) },
        partitions: own.map(({ partition }) => partition),
        minPartitionCount: 0,
      }
    },
  )
  store.apply(registrationOf(topics, logs, image))
  for (const { topic } of topics)
    logs.updateConfig(topic, topicProperties(config, store.image.topicConfigs.get(topic), topic))
  return unregisteredLogs.map(({ topic, partition }) => `${topic}-${partition}`)
}

export function registeredLogNotes(names: readonly string[]): string[] {
  if (names.length === 0) return []
  return [`the metadata log lacked ${namesText(names)}, which it now has, with retention off`]
}
