import type { BrokerConfig } from '../config/broker-config.ts'

/**
 * The names of the broker configs that give each internal topic its partition count and segment
 * size, and the topic's `compression.type`.
 */
const SETTINGS = {
  __consumer_offsets: {
    partitions: 'offsets.topic.num.partitions',
    segmentBytes: 'offsets.topic.segment.bytes',
    compression: 'producer',
  },
  __transaction_state: {
    partitions: 'transaction.state.log.num.partitions',
    segmentBytes: 'transaction.state.log.segment.bytes',
    compression: 'uncompressed',
  },
} as const

/** A topic of the group coordinator's or transaction coordinator's records. */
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
  const { partitions, segmentBytes, compression } = SETTINGS[name]
  return {
    partitionCount: config.number(partitions),
    configs: new Map([
      ['cleanup.policy', 'compact'],
      ['segment.bytes', config.get(segmentBytes)],
      ['compression.type', compression],
    ]),
  }
}
