import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { BrokerConfig } from '../config/broker-config.ts'

/**
 * A cache of the parsed value, keyed by a topic's map of configs. The text may be padded to 32 KB,
 * and the value is needed for each partition.
 */
const PARSED = new WeakMap<object, { readonly text: string; readonly value: number }>()

/**
 * Returns a topic's `min.insync.replicas`: the number of in-sync replicas that an append with
 * acks=all needs.
 */
export function minInsyncReplicas(
  config: BrokerConfig,
  image: MetadataImage,
  topic: string,
): number {
  const own = image.topicConfigs.get(topic)
  const text = own?.get('min.insync.replicas')
  if (own === undefined || text === undefined) return config.number('min.insync.replicas')
  let parsed = PARSED.get(own)
  if (parsed?.text !== text) PARSED.set(own, (parsed = { text, value: Number(text) }))
  return parsed.value
}
