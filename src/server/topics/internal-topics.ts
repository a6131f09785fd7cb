import type { BrokerConfig } from '../config/broker-config.ts'

/**
 * The names of the broker configs that give each internal topic its partition count and segment
 * size, and the topic's other configs.
 */
const SETTINGS = {
  __consumer_offsets: {
    partitions: 'offsets.topic.num.partitions',
    segmentBytes: 'offsets.topic.segment.bytes',
    configs: { 'cleanup.policy': 'compact', 'compression.type': 'producer' },
  },
  __transaction_state: {
    partitions: 'transaction.state.log.num.partitions',
    segmentBytes: 'transaction.state.log.segment.bytes',
    configs: { 'cleanup.policy': 'compact', 'compression.type': 'uncompressed' },
  },
  // An update needs the records before it, so the share coordinator prunes this topic itself.
  __share_group_state: {
    partitions: 'share.coordinator.state.topic.num.partitions',
    segmentBytes: 'share.coordinator.state.topic.segment.bytes',
    configs: { 'cleanup.policy': 'delete', 'compression.type': 'producer', 'retention.ms': '-1' },
  },
} as const

/** A topic in which a coordinator keeps its records. */
export type InternalTopic = keyof typeof SETTINGS

/**
 * Returns the partition count and the configs with which an internal topic is created.
 *
 * Kafka: core/server/AutoTopicCreationManager.scala
 */
export function internalTopic(
  name: InternalTopic,
  config: BrokerConfig,
): { readonly partitionCount: number; readonly configs: ReadonlyMap<string, string> } {
  const { partitions, segmentBytes, configs } = SETTINGS[name]
  return {
    partitionCount: config.number(partitions),
    configs: new Map([...Object.entries(configs), ['segment.bytes', config.get(segmentBytes)]]),
  }
}
