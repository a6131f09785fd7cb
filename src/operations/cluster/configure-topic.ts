/**
 * Plans how a command creates or configures the topic that it sends stored records to, and applies
 * that plan. A new topic inherits the compaction and retention of the records' source where it can,
 * and has its retention turned off if that would delete the records. The plan is validated with the
 * cluster before anything changes.
 */
import { HIGH_WATERMARK, listOffsets, LOG_START } from '../../kafka/client/list-offsets.ts'
import { type Cluster, isRetriable } from '../../kafka/client/cluster.ts'
import { refusal, unlessRefused } from '../../kafka/client/refusal.ts'
import {
  alterTopicConfigs,
  awaitTopicConfigs,
  autoCreatesTopics,
  createTopic,
  describeTopicConfigs,
  type DescribedTopicConfigs,
} from '../../kafka/client/topic-admin.ts'
import { partitionsOfTopic } from '../../kafka/client/cluster-partition.ts'
import { BrokerRefusedError, InvalidArgumentError } from '../../base/errors.ts'
import {
  findRemovingChange,
  type PreviousRetention,
  previousRetention,
  isSameConfig,
  CLEANUP_POLICY,
  retentionOff,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import {
  acceptedLimits,
  retentionIn,
  RetentionLimits,
  type SourceRetention,
} from '../append/retention-limits.ts'
import { acceptedConfigs, objectionTo, withoutConfigs } from './accepted-configs.ts'
import type { InputSurvey } from './input-survey.ts'
import type { SourceCompaction } from './source-compaction.ts'

export interface TopicOptions {
  /** The only partition that is written to; undefined for all. */
  readonly partition?: number | undefined
  /**
   * The partition count of `--partitions`. A missing topic is created with it, and an existing
   * topic must have it.
   */
  readonly partitions?: number | undefined
  /** The configs that the user gave with `--config`. */
  readonly configs: ConfigProperties
  readonly sourceCompaction?: SourceCompaction | undefined
  readonly sourceRetention?: SourceRetention | undefined
  /** A summary of the whole input, or of the part of a pipe that has arrived. */
  readonly survey: InputSurvey
  readonly now: () => bigint
  readonly onNote: (text: string) => void
}

/** The state of the destination topic, either as planned or after the plan was applied. */
export interface DestinationState {
  /** Whether the command creates the topic. */
  readonly isNew: boolean
  /** How many partitions are written to; undefined if the cluster does not tell that before it has created the topic. */
  readonly partitions: number | undefined
  /** The configs as the cluster describes them; undefined if the user may not see them. */
  readonly described: DescribedTopicConfigs | undefined
  /** The configs that the command sets. */
  readonly changes: ConfigProperties
  /**
   * The names of the retention limits under which the user has accepted that records are deleted.
   */
  readonly accepted: readonly string[]
  /**
   * The retention that the topic would otherwise have had. It is present if the command turns
   * retention off.
   */
  readonly previousRetention?: PreviousRetention | undefined
  /** The reason why the retention of a new topic could not be turned off. */
  readonly objection?: string | undefined
}

/** The state that a topic would have after the command. Only {@link apply} changes the cluster. */
export interface DestinationPlan extends DestinationState {
  /**
   * Creates or configures the topic.
   * @returns the actual state; undefined if another client has created the topic meanwhile
   */
  readonly apply: () => Promise<DestinationState | undefined>
}

/** The configs of a topic, as far as they are known. */
export function knownConfigs({ described, changes }: DestinationState): ConfigProperties {
  return described?.effective ?? changes
}

/**
 * Plans the creation of a missing topic, or the config changes of an existing one.
 * @throws BrokerRefusedError for a config that is invalid or forbidden, and if the cluster keeps
 * failing; InvalidArgumentError if the options do not fit the topic, or could remove records that
 * it has
 */
export async function planDestinationTopic(
  cluster: Cluster,
  name: string,
  options: TopicOptions,
): Promise<DestinationPlan> {
  const plan = (await isTopicMissing(cluster, name)) ? planCreation : planChanges
  return plan(cluster, name, options)
}

/**
 * Plans a new topic. It gets all its configs at its creation, because the ACLs of a producer allow
 * no later change.
 */
async function planCreation(
  cluster: Cluster,
  name: string,
  options: TopicOptions,
): Promise<DestinationPlan> {
  const { partition, partitions, configs: givenConfigs, survey, now, onNote } = options
  const { sourceCompaction, sourceRetention } = options
  const validate = (configs: ConfigProperties): ReturnType<typeof createTopic> =>
    createTopic(cluster, { name, partitions, configs }, { validateOnly: true })
  const isAskedFor = partitions !== undefined || Object.keys(givenConfigs).length > 0
  await requireAllowed(givenConfigs, validate)
  // `planned` is the cluster's description of the topic from the latest validation that succeeded,
  // and `changes` holds the configs to create it with. `add` updates both.
  let planned = await validate(givenConfigs).catch((error: unknown) => {
    // A cluster may create a topic for a producer, and still refuse this request.
    if (isAskedFor || !isForbidden(error)) throw error
  })
  let changes = givenConfigs
  /**
   * Adds configs to the plan if the cluster accepts them, and otherwise returns the cluster's
   * reason.
   */
  const add = async (more: ConfigProperties): Promise<string | undefined> => {
    const all = { ...changes, ...more, ...givenConfigs }
    const objection = await objectionTo(validate(all).then((result) => (planned = result)))
    if (objection === undefined) changes = all
    return objection?.message
  }
  const describedNow = (): DescribedTopicConfigs | undefined =>
    planned && Object.keys(planned.effective).length > 0 ? planned : undefined

  const compaction = givenConfigs[CLEANUP_POLICY] === undefined ? sourceCompaction : undefined
  // A topic that was made compacted later may have records without a key, which it would not take now.
  const mayCompact = compaction?.isGuess === false && !survey.hasKeyless
  const isCompacted = mayCompact && (await add(compaction.configs)) === undefined

  // A limit of the source that equals the brokers' default needs no config of the topic.
  const inherited: Record<string, string> = {}
  const ofSource = planned && sourceRetention
  for (const [key, value] of Object.entries(retentionIn(ofSource?.configs))) {
    if (key in givenConfigs || isSameConfig(value, describedNow()?.effective[key])) continue
    if ((await add({ [key]: value })) === undefined) inherited[key] = value
  }

  // Retention is turned off if the topic's limits would delete records of the input. It is also
  // turned off if the topic may keep less than the source, whose configs are hidden or whose
  // compaction the topic does not get.
  const partitionCount = planned?.partitions ?? partitions
  const expectedConfigs = describedNow()?.effective ?? changes
  const accepted = acceptedLimits(givenConfigs, expectedConfigs)
  const retentionOffConfigs = retentionOff(expectedConfigs, givenConfigs)
  const limits = new RetentionLimits(expectedConfigs, {
    ignored: accepted,
    partitions: sharingPartitions(partition === undefined ? partitionCount : 1, options),
    sourceRetention,
    now,
  })
  const isSourceHidden = ofSource !== undefined && ofSource.configs === undefined
  const mayKeepLess = isSourceHidden || (compaction !== undefined && !isCompacted)
  const turnsOff =
    Object.keys(retentionOffConfigs).length > 0 &&
    (mayKeepLess || limits.findExcess(survey) !== undefined)
  const objection = turnsOff ? await add(retentionOffConfigs) : undefined

  // A topic that needs no configs and no partition count is left to automatic creation, as for a
  // producer. If the user has asked for neither, no topic is created in a cluster that has turned
  // automatic creation off.
  const isByProducer = !isAskedFor && changes === givenConfigs
  if (!isAskedFor && !isByProducer && (await autoCreatesTopics(cluster)) === false)
    throw refusal('UNKNOWN_TOPIC_OR_PARTITION', `${cluster.bootstrap} has no topic ${name}`, {
      hint: '--partitions N creates it',
    })
  if (partition !== undefined && partition >= (partitionCount ?? Infinity))
    throw new InvalidArgumentError(
      `${name} does not exist, and would have no partition ${partition}`,
    )
  const plan = {
    isNew: true,
    partitions: partition === undefined ? partitionCount : 1,
    described: describedNow(),
    changes,
    accepted,
    objection,
  }
  const withRetention = (state: DestinationState): DestinationState =>
    turnsOff && objection === undefined
      ? afterTurningOff(state, retentionOffConfigs, inherited)
      : state
  return {
    ...withRetention(plan),
    apply: async () => {
      const topic = { name, partitions, configs: changes }
      if (!isByProducer && (await createTopic(cluster, topic)) === undefined) return undefined
      const { length } = await partitionsOfTopic(cluster, name, { partition, create: true })
      const described = await unlessRefused(describeTopicConfigs(cluster, name))
      for (const config of Object.entries(givenConfigs)) {
        const text = deviationText(config, described)
        if (text !== undefined) onNote(text)
      }
      return withRetention({ ...plan, partitions: length, described })
    },
  }
}

async function planChanges(
  cluster: Cluster,
  name: string,
  { partition, partitions, configs: given, onNote }: TopicOptions,
): Promise<DestinationPlan> {
  const { length } = await partitionsOfTopic(cluster, name, { partition })
  if (length !== (partitions ?? length)) {
    throw new InvalidArgumentError(
      `${name} has ${length === 1 ? '1 partition' : `${length} partitions`}, and in a cluster --partitions only creates a missing topic`,
      { hint: 'leave it out, or name a new topic' },
    )
  }
  const current = await unlessRefused(describeTopicConfigs(cluster, name))
  const before = current?.effective
  const changes = Object.fromEntries(
    Object.entries(given).filter(([key, value]) => !isSameConfig(value, before?.[key])),
  )
  await requireAllowed(changes, (each) =>
    alterTopicConfigs(cluster, name, each, { validateOnly: true }),
  )
  const removalError = findRemovingChange(name, changes, before ?? {})
  if (removalError !== undefined && (await hasRecords(cluster, name))) throw removalError
  const plan = {
    isNew: false,
    partitions: length,
    described: current && { ...current, effective: { ...before, ...changes } },
    changes,
    // A user who changes a limit of an existing topic may still want the records kept, so the
    // previous values decide what is accepted.
    accepted: acceptedLimits(given, before ?? {}),
  }
  return {
    ...plan,
    apply: async () => {
      const described = await setConfigs(cluster, name, changes, current)
      for (const [key, value] of Object.entries(changes)) {
        const was = before?.[key] === undefined ? '' : `; it was ${before[key]}`
        onNote(
          deviationText([key, value], described) ??
            `${key} of the existing topic ${name} is now ${value}${was}`,
        )
      }
      return { ...plan, described }
    },
  }
}

/**
 * Turns off the retention of a topic that the command has created, when a later record of a pipe
 * needs that. If the cluster refuses, the result has an `objection`.
 */
export async function turnRetentionOff(
  cluster: Cluster,
  name: string,
  topic: DestinationState,
): Promise<DestinationState> {
  const off = withoutConfigs(retentionOff(knownConfigs(topic), {}), topic.accepted)
  try {
    const described = await setConfigs(cluster, name, off, topic.described)
    const changed = { ...topic, described, changes: { ...topic.changes, ...off } }
    return afterTurningOff(changed, off, topic.described?.own ?? {})
  } catch (error) {
    if (!(error instanceof BrokerRefusedError) || isRetriable(error)) throw error
    return { ...topic, objection: error.message }
  }
}

/**
 * Returns the state after retention was turned off, with an `objection` if a limit remains. Some
 * services accept a config, and then cap or ignore it.
 */
function afterTurningOff(
  topic: DestinationState,
  off: ConfigProperties,
  own: ConfigProperties,
): DestinationState {
  const configs = knownConfigs(topic)
  return Object.keys(off).every((name) => (configs[name] ?? '-1') === '-1')
    ? { ...topic, previousRetention: previousRetention(off, own) }
    : { ...topic, objection: 'the cluster has kept a limit' }
}

/**
 * How many partitions of a new topic are expected to share the bytes of the input. All records may get the same one, unless they
 * come from a topic that has a size limit too.
 */
export function sharingPartitions(
  count: number | undefined,
  { sourceRetention }: Pick<TopicOptions, 'sourceRetention'>,
): number {
  return Number(retentionIn(sourceRetention?.configs)['retention.bytes']) >= 0 ? (count ?? 1) : 1
}

/**
 * Changes configs, and waits until the leaders have applied the change.
 * @returns the configs that the leaders then describe; undefined if `before` is undefined
 */
async function setConfigs(
  cluster: Cluster,
  topic: string,
  changes: ConfigProperties,
  before: DescribedTopicConfigs | undefined,
): Promise<DescribedTopicConfigs | undefined> {
  if (Object.keys(changes).length === 0) return before
  await alterTopicConfigs(cluster, topic, changes)
  return before && awaitTopicConfigs(cluster, topic, before, changes)
}

/** Whether ACLs or a policy have refused a request that is valid. */
function isForbidden(error: unknown): error is BrokerRefusedError {
  return (
    error instanceof BrokerRefusedError &&
    error.kafkaError !== 'INVALID_CONFIG' &&
    !isRetriable(error)
  )
}

export async function isTopicMissing(cluster: Cluster, topic: string): Promise<boolean> {
  try {
    await cluster.leadersOf(topic)
    return false
  } catch (error) {
    if (error instanceof BrokerRefusedError && error.kafkaError === 'UNKNOWN_TOPIC_OR_PARTITION')
      return true
    throw error
  }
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
  described: DescribedTopicConfigs | undefined,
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
    // A partition's result is a function that returns its offsets, or an error. After an error the
    // partition may have records.
    (offsetsOrError) =>
      typeof offsetsOrError !== 'function' ||
      offsetsOrError(HIGH_WATERMARK).offset > offsetsOrError(LOG_START).offset,
  )
}
