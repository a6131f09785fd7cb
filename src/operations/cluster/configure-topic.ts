import { type Cluster, isRetriable } from '../../client/cluster.ts'
import { HIGH_WATERMARK, listOffsets, LOG_START } from '../../client/list-offsets.ts'
import {
  alterTopicConfigs,
  awaitTopicConfigs,
  configsIfDescribed,
  createTopic,
  isSameConfig,
  type TopicConfigs,
} from '../../client/topic-admin.ts'
import { partitionsOfTopic } from '../../client/topic-partition.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { acceptedConfigs, objectionTo } from './accepted-configs.ts'

type OnNote = (text: string) => void

/**
 * Creates a topic with configs, or sets them on the existing one. Notes say what ACLs or a policy forbid, and what the cluster changes.
 * @throws BrokerRefusedError for an invalid config, and if the cluster keeps failing
 */
export async function configureTopic(
  cluster: Cluster,
  { topic, partition }: { readonly topic: string; readonly partition?: number | undefined },
  configs: ConfigProperties,
  onNote: OnNote,
): Promise<void> {
  if (Object.keys(configs).length === 0) return
  try {
    if ((await isMissing(cluster, topic)) && (await create(cluster, topic, configs, onNote))) return
    // A copy that is going to fail for its partition must change nothing.
    await partitionsOfTopic(cluster, topic, { partition })
    await alter(cluster, topic, configs, onNote)
  } catch (error) {
    if (!(error instanceof BrokerRefusedError)) throw error
    if (error.kafkaError === 'INVALID_CONFIG' || isRetriable(error)) throw error
    onNote(`--config has no effect, because ${error.message}`)
  }
}

async function isMissing(cluster: Cluster, topic: string): Promise<boolean> {
  try {
    await cluster.leadersOf(topic)
    return false
  } catch (error) {
    if (error instanceof BrokerRefusedError && error.kafkaError === 'UNKNOWN_TOPIC_OR_PARTITION')
      return true
    throw error
  }
}

/** @returns false if the topic exists already */
async function create(
  cluster: Cluster,
  name: string,
  wanted: ConfigProperties,
  onNote: OnNote,
): Promise<boolean> {
  const configs = await allowed(wanted, onNote, (configs) =>
    createTopic(cluster, { name, configs }, { validateOnly: true }),
  )
  if ((await createTopic(cluster, { name, configs })) === undefined) return false
  const described = await configsIfDescribed(cluster, name)
  for (const config of Object.entries(configs)) {
    const text = deviationText(config, described)
    if (text !== undefined) onNote(text)
  }
  return true
}

async function alter(
  cluster: Cluster,
  topic: string,
  configs: ConfigProperties,
  onNote: OnNote,
): Promise<void> {
  const described = await configsIfDescribed(cluster, topic)
  const before = described?.effective ?? {}
  const wanted = Object.entries(configs).filter(
    ([name, value]) => !isSameConfig(value, before[name]),
  )
  const removing = wanted.filter(([name, value]) => mayRemoveRecords(name, value, before[name]))
  const spared = removing.length > 0 && (await hasRecords(cluster, topic)) ? removing : []
  for (const [name, value] of spared) {
    onNote(
      `--config ${name}=${value} has no effect, because it could remove records that ${topic} has already; kafka-configs.sh sets it`,
    )
  }
  const harmless = Object.fromEntries(wanted.filter((each) => !spared.includes(each)))
  const changes = await allowed(harmless, onNote, (each) =>
    alterTopicConfigs(cluster, topic, each, { validateOnly: true }),
  )
  if (Object.keys(changes).length === 0) return
  await alterTopicConfigs(cluster, topic, changes)
  const after = described && (await awaitTopicConfigs(cluster, topic, described, changes))
  for (const [name, value] of Object.entries(changes)) {
    const was = before[name] === undefined ? '' : `; it was ${before[name]}`
    onNote(
      deviationText([name, value], after) ??
        `${name} of the existing topic ${topic} is now ${value}${was}`,
    )
  }
}

/** The configs that no policy forbids, after a note on each other one. */
async function allowed(
  wanted: ConfigProperties,
  onNote: OnNote,
  validate: (configs: ConfigProperties) => Promise<unknown>,
): Promise<ConfigProperties> {
  const { configs, refused } = await acceptedConfigs({}, wanted, (each) =>
    objectionTo(validate(each)),
  )
  for (const [name, error] of refused) {
    if (error.kafkaError === 'INVALID_CONFIG') throw error
    onNote(`--config ${name}=${wanted[name]} has no effect, because ${error.message}`)
  }
  return configs
}

function deviationText(
  [name, value]: readonly [string, string],
  described: TopicConfigs | undefined,
): string | undefined {
  const actual = described?.effective[name]
  if (described === undefined || isSameConfig(value, actual)) return undefined
  return `the cluster has accepted --config ${name}=${value}, but the topic has ${actual ?? 'no such config'}`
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
