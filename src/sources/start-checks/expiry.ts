import { ifIntact } from '../../base/machine-failure.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { TopicConfigs } from '../../kafka/internal-topics/placement/topic-configs.ts'
import { type LogConfig, parseLogConfig } from '../../storage/index.ts'

/**
 * Helps to warn of partitions that a broker's first retention check would empty, as it does if it
 * is started on an old backup.
 */

/**
 * Returns the timestamp in milliseconds before which a broker deletes the records of a topic.
 * Returns undefined if it deletes none because of their age, if the topic is internal, or if the
 * metadata log does not have the topic.
 */
export function expiryTimeOf(node: NodeLayout, topic: string, now: bigint): bigint | undefined {
  if (node.topic(topic) === undefined || topic.startsWith('__')) return undefined
  const config = retentionByTime(node.effectiveConfigsOf(topic))
  return config && now - config.retentionMs
}

/**
 * Returns the log config that governs deletion by age, or undefined if a broker deletes no records
 * because of their age. Kafka's default is used for a config that is unknown.
 */
export function retentionByTime(configs: TopicConfigs): LogConfig | undefined {
  const known = ['cleanup.policy', 'retention.ms'].flatMap((name) => {
    const { value } = configs.get(name)
    return value === undefined ? [] : [[name, value] as const]
  })
  const config = ifIntact(() => parseLogConfig(Object.fromEntries(known)))
  return config?.delete === true && config.retentionMs >= 0n ? config : undefined
}

export function expiryText(partitions: readonly string[]): string {
  return `if a broker were started here, its retention would delete all records of ${namesText(partitions)} after about 30 seconds: they are older than retention.ms, by the topic's configs or Kafka's default`
}
