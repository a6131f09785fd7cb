import type { Cluster } from '../../client/cluster.ts'
import { HIGH_WATERMARK, listOffsets, LOG_START } from '../../client/list-offsets.ts'
import { unlessRefused } from '../../client/refusal.ts'
import {
  alterTopicConfigs,
  awaitTopicConfigs,
  createTopic,
  describeTopicConfigs,
} from '../../client/topic-admin.ts'
import { partitionsOfTopic } from '../../client/topic-partition.ts'
import { BrokerRefusedError } from '../../errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/**
 * Creates a topic with configs, or sets them on the existing one. A user who may only write gets a note.
 * @throws BrokerRefusedError for an invalid config
 */
export async function configureTopic(
  cluster: Cluster,
  { topic, partition }: { readonly topic: string; readonly partition?: number | undefined },
  configs: ConfigProperties,
  onNote: (text: string) => void,
): Promise<void> {
  if (Object.keys(configs).length === 0) return
  try {
    const isMissing = (await unlessRefused(cluster.leadersOf(topic))) === undefined
    if (isMissing && (await createTopic(cluster, { name: topic, configs })) !== undefined) return
    // A copy that is going to fail for its partition must change nothing.
    await partitionsOfTopic(cluster, topic, { partition })
    const before = (await unlessRefused(describeTopicConfigs(cluster, topic)))?.effective ?? {}
    const wanted = Object.entries(configs).filter(([name, value]) => !isSame(value, before[name]))
    const removing = wanted.filter(([name, value]) => mayRemoveRecords(name, value, before[name]))
    const spared = removing.length > 0 && (await hasRecords(cluster, topic)) ? removing : []
    for (const [name, value] of spared) {
      onNote(
        `--config ${name}=${value} has no effect, because it could remove records that ${topic} has already; kafka-configs.sh sets it`,
      )
    }
    const changes = wanted.filter((each) => !spared.includes(each))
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

/** Releases have ignored `--config` for a cluster, so a script that gives it must not begin to delete records. */
function mayRemoveRecords(name: string, value: string, before = '-1'): boolean {
  if (name === 'cleanup.policy') return true
  if (name !== 'retention.ms' && name !== 'retention.bytes') return false
  return Number(value) >= 0 && (Number(before) < 0 || Number(value) < Number(before))
}

async function hasRecords(cluster: Cluster, topic: string): Promise<boolean> {
  const listed = await listOffsets(cluster, await partitionsOfTopic(cluster, topic), [
    LOG_START,
    HIGH_WATERMARK,
  ])
  return [...listed.values()].some(
    (at) => typeof at !== 'function' || at(HIGH_WATERMARK).offset > at(LOG_START).offset,
  )
}

/** A broker describes numbers, lists and booleans in its own spelling. */
function isSame(given: string, described: string | undefined): boolean {
  const plain = (text: string): string => text.replace(/\s/g, '').toLowerCase()
  return (
    described !== undefined &&
    (plain(given) === plain(described) || parseFloat(described) === Number(given))
  )
}
