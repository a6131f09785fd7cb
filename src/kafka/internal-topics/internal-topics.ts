import { naturalOrder } from '../../base/text/natural-order.ts'

export const OFFSETS_TOPIC = '__consumer_offsets'
export const TRANSACTIONS_TOPIC = '__transaction_state'
export const SHARE_STATE_TOPIC = '__share_group_state'

/** Kafka's internal topics, each with the name of the decoder for its records. */
const DECODERS = {
  __consumer_offsets: 'offsets',
  __transaction_state: 'transactions',
  __cluster_metadata: 'metadata',
  __share_group_state: 'share-groups',
  __remote_log_metadata: 'remote-metadata',
} as const

export type InternalDecoder = (typeof DECODERS)[keyof typeof DECODERS]

export const INTERNAL_DECODERS: readonly InternalDecoder[] = Object.values(DECODERS)

/**
 * Returns the decoder for a topic's records, or undefined unless it is one of Kafka's internal
 * topics.
 */
export function decoderOfTopic(topic: string): InternalDecoder | undefined {
  return isKafkaInternalTopic(topic) ? DECODERS[topic] : undefined
}

export function isKafkaInternalTopic(topic: string): topic is keyof typeof DECODERS {
  return Object.hasOwn(DECODERS, topic)
}

/** Orders topics by name, with `t2` before `t10`, and Kafka's internal topics after all others. */
export function byTopic(a: string, b: string): number {
  if (isKafkaInternalTopic(a) !== isKafkaInternalTopic(b)) return isKafkaInternalTopic(a) ? 1 : -1
  return naturalOrder(a, b)
}

/** Orders partitions by topic, as {@link byTopic} does, and then by partition number. */
export function byTopicAndNumber(
  a: { readonly topic: string; readonly partition: number },
  b: { readonly topic: string; readonly partition: number },
): number {
  return byTopic(a.topic, b.topic) || a.partition - b.partition
}

/** The only partition of the topic in which a schema registry keeps its schemas. */
export const SCHEMAS_PARTITION = '_schemas-0'
export const SCHEMAS_TOPIC = '_schemas'

/**
 * Returns whether Kafka Streams repartitions records through this topic. Streams deletes such
 * records as soon as it has processed them.
 */
export function isRepartitionTopic(topic: string): boolean {
  return topic.endsWith('-repartition')
}
