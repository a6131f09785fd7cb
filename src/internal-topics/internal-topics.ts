import { naturalOrder } from '../base/text/natural-order.ts'

export const OFFSETS_TOPIC = '__consumer_offsets'
export const TRANSACTIONS_TOPIC = '__transaction_state'

/** The topics that Kafka keeps for itself, and what decodes their records. */
const DECODERS = {
  __consumer_offsets: 'offsets',
  __transaction_state: 'transactions',
  __cluster_metadata: 'metadata',
  __share_group_state: 'share-groups',
  __remote_log_metadata: 'remote-metadata',
} as const

export type InternalDecoder = (typeof DECODERS)[keyof typeof DECODERS]

export const INTERNAL_DECODERS: readonly InternalDecoder[] = Object.values(DECODERS)

/** The decoder for a topic's records; undefined if Kafka gives them no meaning. */
export function decoderOfTopic(topic: string): InternalDecoder | undefined {
  return isKafkasOwn(topic) ? DECODERS[topic] : undefined
}

export function isKafkasOwn(topic: string): topic is keyof typeof DECODERS {
  return Object.hasOwn(DECODERS, topic)
}

/** Orders topics by name, 2 before 10, and those that Kafka keeps for itself after all others. */
export function byTopic(a: string, b: string): number {
  if (isKafkasOwn(a) !== isKafkasOwn(b)) return isKafkasOwn(a) ? 1 : -1
  return naturalOrder(a, b)
}

/** `orders-2` before `orders-10`, and Kafka's own topics after all others. */
export function byTopicAndNumber(
  a: { readonly topic: string; readonly partition: number },
  b: { readonly topic: string; readonly partition: number },
): number {
  return byTopic(a.topic, b.topic) || a.partition - b.partition
}

/** The only partition of the topic in which a registry keeps its schemas. */
export const SCHEMAS_PARTITION = '_schemas-0'
export const SCHEMAS_TOPIC = '_schemas'

/** Whether a topic is one through which Kafka Streams repartitions records. It deletes them as soon as it has processed them. */
export function isRepartitionTopic(topic: string): boolean {
  return topic.endsWith('-repartition')
}
