import { type Cluster, isRetriable } from '../../client/cluster.ts'
import { HIGH_WATERMARK, listOffsets, LOG_START } from '../../client/list-offsets.ts'
import {
  alterTopicConfigs,
  awaitTopicConfigs,
  configsIfDescribed,
  type CreatedTopic,
  createTopic,
  isSameConfig,
  type NewTopic,
  type TopicConfigs,
} from '../../client/topic-admin.ts'
import { partitionsOfTopic } from '../../client/topic-partition.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import { findRemovingChange } from '../../internal-topics/placement/destination-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { acceptedConfigs, objectionTo } from './accepted-configs.ts'

type OnNote = (text: string) => void

/**
 * Creates a missing topic: with `--partitions` and the configs of `--config`, or else as a producer does, which the cluster may forbid. Notes say
 * what the cluster changes.
 * @returns false if it existed
 * @throws BrokerRefusedError for a config that is invalid or forbidden, and if the cluster keeps failing
 */
export async function createIfMissing(
  cluster: Cluster,
  topic: NewTopic,
  onNote: OnNote,
): Promise<boolean> {
  if (!(await isMissing(cluster, topic.name))) return false
  if (isDescribed(topic) && !(await create(cluster, topic, onNote))) return false
  await cluster.leadersOf(topic.name, { create: true })
  return true
}

/** What {@link createIfMissing} would make of a missing topic, if the cluster tells. It throws alike, and changes nothing. */
export async function planCreation(
  cluster: Cluster,
  topic: NewTopic,
): Promise<CreatedTopic | undefined> {
  await requireCreatable(cluster, topic)
  try {
    return await createTopic(cluster, topic, { validateOnly: true })
  } catch (error) {
    // A cluster may create a topic for a producer, and still refuse this request.
    if (isDescribed(topic) || !isForbidden(error)) throw error
    return undefined
  }
}

function isDescribed({ partitions, configs }: NewTopic): boolean {
  return partitions !== undefined || Object.keys(configs).length > 0
}

/**
 * Those configs of `--config` that an existing topic lacks. It changes nothing.
 * @param before undefined if the user may not see the configs
 * @throws InvalidArgumentError if one of them could remove records that the topic has, and as {@link createIfMissing}
 */
export async function planChanges(
  cluster: Cluster,
  topic: string,
  configs: ConfigProperties,
  before: ConfigProperties | undefined,
  onNote: OnNote,
): Promise<ConfigProperties> {
  const changes = Object.fromEntries(
    Object.entries(configs).filter(([name, value]) => !isSameConfig(value, before?.[name])),
  )
  try {
    await requireAllowed(changes, (each) =>
      alterTopicConfigs(cluster, topic, each, { validateOnly: true }),
    )
  } catch (error) {
    const lacksAcl = isForbidden(error) && error.kafkaError === 'TOPIC_AUTHORIZATION_FAILED'
    // A user who may only write cannot tell whether the topic has these configs already.
    if (!lacksAcl || before !== undefined) throw error
    onNote(`--config has no effect, because ${error.message}`)
    return {}
  }
  const removing = findRemovingChange(topic, changes, before ?? {})
  if (removing !== undefined && (await hasRecords(cluster, topic))) throw removing
  return changes
}

/** Changes configs, and waits until the leaders know that. @returns what they then describe; undefined if `before` is */
export async function setConfigs(
  cluster: Cluster,
  topic: string,
  changes: ConfigProperties,
  before: TopicConfigs | undefined,
): Promise<TopicConfigs | undefined> {
  if (Object.keys(changes).length === 0) return before
  await alterTopicConfigs(cluster, topic, changes)
  return before && awaitTopicConfigs(cluster, topic, before, changes)
}

/** One sentence for each config of `--config` that was set on an existing topic. */
export function changeNotes(
  topic: string,
  changes: ConfigProperties,
  { before, after }: Readonly<Record<'before' | 'after', TopicConfigs | undefined>>,
): string[] {
  return Object.entries(changes).map(([name, value]) => {
    const was = before?.effective[name]
    return (
      deviationText([name, value], after) ??
      `${name} of the existing topic ${topic} is now ${value}${was === undefined ? '' : `; it was ${was}`}`
    )
  })
}

/** Whether ACLs or a policy stand against a request that is valid. */
function isForbidden(error: unknown): error is BrokerRefusedError {
  return (
    error instanceof BrokerRefusedError &&
    error.kafkaError !== 'INVALID_CONFIG' &&
    !isRetriable(error)
  )
}

export async function isMissing(cluster: Cluster, topic: string): Promise<boolean> {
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
async function create(cluster: Cluster, topic: NewTopic, onNote: OnNote): Promise<boolean> {
  await requireCreatable(cluster, topic)
  if ((await createTopic(cluster, topic)) === undefined) return false
  const described = await configsIfDescribed(cluster, topic.name)
  for (const config of Object.entries(topic.configs)) {
    const text = deviationText(config, described)
    if (text !== undefined) onNote(text)
  }
  return true
}

function requireCreatable(cluster: Cluster, topic: NewTopic): Promise<void> {
  return requireAllowed(topic.configs, (configs) =>
    createTopic(cluster, { ...topic, configs }, { validateOnly: true }),
  )
}

/** Throws BrokerRefusedError for configs that are invalid, or that a policy forbids. */
async function requireAllowed(
  wanted: ConfigProperties,
  validate: (configs: ConfigProperties) => Promise<unknown>,
): Promise<void> {
  const { refused } = await acceptedConfigs({}, wanted, (each) => objectionTo(validate(each)))
  const [error] = refused.values()
  if (error === undefined) return
  if (error.kafkaError === 'INVALID_CONFIG') throw error
  const flags = Array.from(refused.keys(), (name) => `--config ${name}=${wanted[name]}`)
  throw new BrokerRefusedError(
    `no record was sent, because the cluster does not take ${flags.join(' and ')}: ${error.message}`,
    { kafkaError: error.kafkaError, hint: 'give a value that the cluster allows, or leave it out' },
  )
}

function deviationText(
  [name, value]: readonly [string, string],
  described: TopicConfigs | undefined,
): string | undefined {
  const actual = described?.effective[name]
  if (described === undefined || isSameConfig(value, actual)) return undefined
  return `the cluster has accepted --config ${name}=${value}, but the topic has ${actual ?? 'no such config'}`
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
