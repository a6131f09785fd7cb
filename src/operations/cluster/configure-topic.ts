import type { Cluster } from '../../client/cluster.ts'
import { unlessRefused } from '../../client/refusal.ts'
import {
  alterTopicConfigs,
  awaitTopicConfigs,
  createTopic,
  describeTopicConfigs,
} from '../../client/topic-admin.ts'
import { BrokerRefusedError } from '../../errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/**
 * Creates a topic with configs, or sets them on the existing one. A user who may only write gets a note.
 * @throws BrokerRefusedError for an invalid config
 */
export async function configureTopic(
  cluster: Cluster,
  topic: string,
  configs: ConfigProperties,
  onNote: (text: string) => void,
): Promise<void> {
  if (Object.keys(configs).length === 0) return
  try {
    const isMissing = (await unlessRefused(cluster.leadersOf(topic))) === undefined
    if (isMissing && (await createTopic(cluster, { name: topic, configs })) !== undefined) return
    const before = (await unlessRefused(describeTopicConfigs(cluster, topic)))?.effective ?? {}
    const changes = Object.entries(configs).filter(([name, value]) => !isSame(value, before[name]))
    if (changes.length === 0) return
    await alterTopicConfigs(cluster, topic, Object.fromEntries(changes))
    for (const [name, value] of changes) {
      const was = before[name] === undefined ? '' : `; it was ${before[name]}`
      onNote(`${name} of the existing topic ${topic} is now ${value}${was}`)
    }
    const hasArrived = (own: ConfigProperties): boolean =>
      changes.every(([name, value]) => isSame(value, own[name]))
    await unlessRefused(awaitTopicConfigs(cluster, topic, hasArrived))
  } catch (error) {
    if (!(error instanceof BrokerRefusedError) || error.kafkaError === 'INVALID_CONFIG') throw error
    onNote(`--config has no effect, because ${error.message}`)
  }
}

/** A broker describes numbers, lists and booleans in its own spelling. */
function isSame(given: string, described: string | undefined): boolean {
  const plain = (text: string): string => text.replace(/\s/g, '').toLowerCase()
  return (
    described !== undefined &&
    (plain(given) === plain(described) || parseFloat(described) === Number(given))
  )
}
