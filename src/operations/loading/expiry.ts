import { KafkatsError } from '../../errors.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { parseLogConfig } from '../../storage/index.ts'

/** Partitions that the first retention check of a broker empties, as it does in an old backup. */

/**
 * The time before which a broker deletes the records of a topic. Undefined if it deletes none for their age, or if the metadata
 * log does not have the topic. What `server.properties` sets is not known, so Kafka's default stands in for it.
 */
export function expiryTimeOf(node: NodeLayout, topic: string, now: bigint): bigint | undefined {
  const own = node.configsOf(topic)
  if (own === undefined || topic.startsWith('__')) return undefined
  const configs = ['cleanup.policy', 'retention.ms'].flatMap((name) => {
    const value = own.get(name) ?? node.clusterConfigs.get(`log.${name}`)
    return value === undefined ? [] : [[name, value] as const]
  })
  try {
    const { delete: deletes, retentionMs } = parseLogConfig(Object.fromEntries(configs))
    return deletes && retentionMs >= 0n ? now - retentionMs : undefined
  } catch (error) {
    if (error instanceof KafkatsError) return undefined
    throw error
  }
}

export function expiryText(partitions: readonly string[]): string {
  return `about 30 seconds after its start, a broker deletes all records of ${namesText(partitions)}: they are older than retention.ms, by the topic's configs or Kafka's default`
}
