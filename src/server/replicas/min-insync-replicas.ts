import type { MetadataImage } from '../../internal-topics/metadata/image.ts'
import type { BrokerConfig } from '../config/broker-config.ts'

/** By a topic's settings. A number may be padded to 32 KB, and is asked for with each partition. */
const PARSED = new WeakMap<object, { readonly text: string; readonly value: number }>()

/** How many in-sync replicas a topic's records with acks all need. */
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
