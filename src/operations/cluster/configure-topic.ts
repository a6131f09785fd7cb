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
 * Creates a missing topic: with `--partitions` and the configs of `--config`, or else as a producer does, which the cluster may forbid. Notes say what
 * ACLs or a policy forbid, and what the cluster changes.
 * @returns false if it existed
 * @throws BrokerRefusedError for an invalid config, and if the cluster keeps failing
 */
export async function createIfMissing(
  cluster: Cluster,
  topic: NewTopic,
  onNote: OnNote,
): Promise<boolean> {
  if (!(await isMissing(cluster, topic.name))) return false
  const isDescribed = topic.partitions !== undefined || Object.keys(topic.configs).length > 0
  if (isDescribed && (await ifPossible(topic, create(cluster, topic, onNote), onNote)) === false)
    return false
  await cluster.leadersOf(topic.name, { create: true })
  return true
}

/** What {@link createIfMissing} would make of a missing topic, if the cluster tells. It throws alike, and changes nothing. */
export function planCreation(cluster: Cluster, topic: NewTopic): Promise<CreatedTopic | undefined> {
  const quiet = (): undefined => undefined
  const planned = allowedOf(cluster, topic, quiet).then((each) =>
    createTopic(cluster, each, { validateOnly: true }),
  )
  return ifPossible(topic, planned, quiet)
}

/** The topic that a producer makes can do without configs, but not without its partitions, which decide where keys go. */
function ifPossible<T>(
  topic: NewTopic,
  request: Promise<T>,
  onNote: OnNote,
): Promise<T | undefined> {
  return topic.partitions === undefined ? unlessForbidden(request, onNote) : request
}

/**
 * Those configs of `--config` that an existing topic lacks and the cluster allows. It changes nothing.
 * @throws InvalidArgumentError if one of them could remove records that the topic has, and as {@link createIfMissing}
 */
export async function planChanges(
  cluster: Cluster,
  topic: string,
  configs: ConfigProperties,
  before: ConfigProperties,
  onNote: OnNote,
): Promise<ConfigProperties> {
  const wanted = Object.entries(configs).filter(
    ([name, value]) => !isSameConfig(value, before[name]),
  )
  const validated = allowed(Object.fromEntries(wanted), onNote, (each) =>
    alterTopicConfigs(cluster, topic, each, { validateOnly: true }),
  )
  const changes = (await unlessForbidden(validated, onNote)) ?? {}
  const removing = findRemovingChange(topic, changes, before)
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

async function unlessForbidden<T>(request: Promise<T>, onNote: OnNote): Promise<T | undefined> {
  try {
    return await request
  } catch (error) {
    if (!(error instanceof BrokerRefusedError)) throw error
    if (error.kafkaError === 'INVALID_CONFIG' || isRetriable(error)) throw error
    onNote(`--config has no effect, because ${error.message}`)
    return undefined
  }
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
async function create(cluster: Cluster, wanted: NewTopic, onNote: OnNote): Promise<boolean> {
  const topic = await allowedOf(cluster, wanted, onNote)
  if ((await createTopic(cluster, topic)) === undefined) return false
  const described = await configsIfDescribed(cluster, topic.name)
  for (const config of Object.entries(topic.configs)) {
    const text = deviationText(config, described)
    if (text !== undefined) onNote(text)
  }
  return true
}

async function allowedOf(cluster: Cluster, topic: NewTopic, onNote: OnNote): Promise<NewTopic> {
  const configs = await allowed(topic.configs, onNote, (configs) =>
    createTopic(cluster, { ...topic, configs }, { validateOnly: true }),
  )
  return { ...topic, configs }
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

async function hasRecords(cluster: Cluster, topic: string): Promise<boolean> {
  const listed = await listOffsets(cluster, await partitionsOfTopic(cluster, topic), [
    LOG_START,
    HIGH_WATERMARK,
  ])
  return [...listed.values()].some(
    (at) => typeof at !== 'function' || at(HIGH_WATERMARK).offset > at(LOG_START).offset,
  )
}
