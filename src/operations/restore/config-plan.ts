/**
 * Plans the configs of a topic that is restored into a running cluster: one set while the records
 * are sent (`during`), and one afterwards (`after`). The first suspends, that is temporarily lifts,
 * retention, compaction and any limit that would reject or change the records
 * (operations/restore/temporary-configs.ts).
 *
 * A topic's "own" configs are those set on the topic, and its "effective" configs include the
 * brokers' defaults. "Leftover" configs are the temporary ones that an earlier restore has left on
 * the topic (operations/restore/leftover-configs.ts). The restore marker is a value of
 * `min.compaction.lag.ms` that stops the cleaner and shows that a restore is unfinished.
 */
import {
  hasPolicy,
  isSameConfig,
  CLEANUP_POLICY,
  RETENTION_CONFIGS,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { type AcceptedConfigs, withoutConfigs, withValuesOf } from '../cluster/accepted-configs.ts'
import { SIZE_LIMITS } from '../cluster/batch-size.ts'
import type { ReplacedConfig } from './restore-journal.ts'
import { leftoverConfigs } from './leftover-configs.ts'
import type { RestoredTopic } from './result.ts'
import type { SourceTopic } from './source-topics.ts'
import type { TargetTopic } from './target-topic.ts'
import {
  exceededRetention,
  RESTORE_MARKER,
  obstacleIn,
  risksIn,
  temporaryConfigs,
} from './temporary-configs.ts'
import type { TopicNeeds } from './topic-needs.ts'
import type { TopicNote } from './topic-notes.ts'

const MIN_ISR = 'min.insync.replicas'

/** The inputs from which the configs of one topic are planned. */
export interface ConfigFacts {
  readonly source: SourceTopic
  /** The topic in the cluster. Its own configs take precedence over those of the source. */
  readonly target: TargetTopic
  /**
   * The configs of `--config`, which take precedence over those of both the target and the source.
   */
  readonly given: ConfigProperties
  readonly needs: TopicNeeds
  readonly hasRecordsToSend: boolean
  /** Whether the cluster has some of the records already. */
  readonly hasBegun: boolean
}

/** The own configs of a topic while its records are sent, and afterwards. */
export interface ConfigPlan {
  readonly during: ConfigProperties
  readonly after: ConfigProperties
  /**
   * The temporary configs in `during`, with the values that they replace. Those that turn retention
   * off are in `after` too.
   */
  readonly replaced: Readonly<Record<string, ReplacedConfig>>
  readonly notes: readonly TopicNote[]
  /**
   * Whether an earlier restore has finished, so that the topic's configs belong to the operator and
   * are left alone.
   */
  readonly isFinished: boolean
}

/**
 * Plans the configs by asking the cluster which ones it accepts, and changes nothing. Throws
 * BrokerRefusedError if the cluster refuses the topic, the given configs, or one without which the
 * records cannot arrive.
 */
export async function planRestoreConfigs(facts: ConfigFacts): Promise<ConfigPlan> {
  const { source, target, needs, hasRecordsToSend } = facts
  const given = await configsToSet(facts)
  const { own } = target.configs
  const leftover = leftoverConfigs(target, needs)
  const leftoverNames = [...leftover.replaced.keys()]
  const isUnknown = (name: string): boolean =>
    leftover.replaced.has(name) && leftover.replaced.get(name)?.was === undefined
  // Once a restore has finished, the configs belong to the operator, and those of the source are
  // not applied again.
  const isFinished = target.existed && !hasRecordsToSend && !leftover.isUnfinished
  // The topic keeps its own configs, overridden by `--config`. The leftover ones keep their
  // temporary values until the restore has finished. `baseConfigs` adds the configs of the source
  // to these.
  const keptConfigs = withValuesOf({ ...own, ...given }, own, isFinished ? [] : leftoverNames)
  const notes: TopicNote[] = []
  const { configs: baseConfigs, refused } = isFinished
    ? { configs: keptConfigs, refused: new Map() }
    : await withSourceConfigs(keptConfigs, facts, notes)
  // These are the values that the leftover configs have replaced. The source's value stands in for
  // one that the restore journal lacks.
  const previousValues = [...leftover.replaced].flatMap(([name, { was }]) => {
    const value = leftover.guessed.includes(name) ? source.configs[name] : was
    return typeof value === 'string' ? [[name, value] as const] : []
  })
  // These are the own configs that the topic would have without any temporary one.
  const permanentConfigs = {
    ...withoutConfigs(baseConfigs, leftoverNames),
    ...Object.fromEntries(previousValues),
    ...given,
  }
  if (hasRecordsToSend && !facts.hasBegun)
    refuseKeyless({ ...target.configs.effective, ...permanentConfigs }, facts)
  const deletes = hasPolicy({ ...target.configs.effective, ...permanentConfigs }, 'delete')
  // Retention that is turned off for the restore stays off in `after`, unless `--config` gives the
  // limit. See {@link withRetention} for turning it on again.
  const limitsLeftOff = deletes ? RETENTION_CONFIGS.filter((name) => given[name] === undefined) : []

  const suspended = hasRecordsToSend
    ? await withTemporaryConfigs(baseConfigs, limitsLeftOff, facts)
    : undefined
  const during = suspended?.configs ?? baseConfigs
  const after = isFinished ? baseConfigs : withValuesOf(permanentConfigs, during, limitsLeftOff)
  await target.validate(during)
  if (!leftover.isUnfinished && Object.keys(given).length > 0) await target.validate(after)

  // If the source's limit is unknown or was refused, the previous value counts as unknown. The
  // brokers' default may be far shorter, and must not be advised in its place.
  const lacksLimit = (name: string): boolean =>
    refused.has(name) ||
    refused.has(CLEANUP_POLICY) ||
    (!target.existed && source.configState === 'unread')
  const replaced = Object.entries(during)
    .filter(([name, value]) => value !== permanentConfigs[name])
    .map(([name, value]) => {
      const isPreviousUnknown =
        isUnknown(name) || (limitsLeftOff.includes(name) && lacksLimit(name))
      return [
        name,
        { value, was: permanentConfigs[name] ?? (isPreviousUnknown ? undefined : null) },
      ] as const
    })

  const unrecordedNames = leftover.guessed.filter((name) => given[name] === undefined)
  if (
    unrecordedNames.length > 0 &&
    (leftover.isUnfinished || (facts.hasBegun && hasRecordsToSend))
  ) {
    notes.push({
      text: (topics) =>
        `an earlier restore has set ${unrecordedNames.join(', ')} for ${topics}, and its journal is not here. The source's values count; if the topic had its own before, set them again`,
    })
  }
  if (suspended !== undefined) {
    notes.push(
      ...riskNotes(
        { ...target.configs.effective, ...during },
        facts,
        (name) => suspended.refused.get(name)?.message,
      ),
    )
    if (deletes && RETENTION_CONFIGS.some((name) => during[name] === '-1' && after[name] !== '-1'))
      notes.push({
        text: (topics) =>
          `--config turns retention on for ${topics}, which may delete the restored records at once`,
      })
  }
  return { during, after, replaced: Object.fromEntries(replaced), notes, isFinished }
}

/**
 * Returns the configs of `--config`, without any retention limit that repeats the topic's value and
 * that the cluster refuses to set. Repeating a limit is how the user accepts what it deletes, which
 * must also work on such a cluster.
 */
async function configsToSet({ target, given }: ConfigFacts): Promise<ConfigProperties> {
  const { own, effective } = target.configs
  const repeated = Object.entries(given).filter(
    ([name, limit]) => RETENTION_CONFIGS.includes(name) && isSameConfig(limit, effective[name]),
  )
  if (repeated.length === 0) return given
  const { refused } = await target.findAcceptedConfigs(own, {
    ...own,
    ...Object.fromEntries(repeated),
  })
  return withoutConfigs(given, [...refused.keys()])
}

/**
 * Throws InvalidArgumentError for records without a key if the topic will be compacted, and its source was not.
 * @param values all configs of the topic after the restore
 */
function refuseKeyless(
  values: ConfigProperties,
  { source, target, given, needs }: ConfigFacts,
): void {
  if (!needs.hasNullKeys || !target.existed || given[CLEANUP_POLICY] !== undefined) return
  if (!hasPolicy(values, 'compact') || hasPolicy(source.configs, 'compact')) return
  throw target.unfitError(
    `the source has records without a key, which compaction would remove from ${target.name}`,
    `give --config ${CLEANUP_POLICY}=delete, `,
  )
}

/** The configs that turn retention on again, as far as they are known. */
export function retentionAdvice({ after, replaced }: ConfigPlan): RestoredTopic['retention'] {
  return Object.fromEntries(
    RETENTION_CONFIGS.flatMap((name) => {
      const { was } = replaced[name] ?? {}
      return after[name] === '-1' && was !== undefined ? [[name, was]] : []
    }),
  )
}

/**
 * Returns the plan with these retention limits among its final configs. Null stands for the
 * brokers' default.
 */
export function withRetention(plan: ConfigPlan, limits: RestoredTopic['retention']): ConfigPlan {
  const own = Object.entries(limits).flatMap(([name, value]) =>
    value === null ? [] : [[name, value] as const],
  )
  return { ...plan, after: withValuesOf(plan.after, Object.fromEntries(own), Object.keys(limits)) }
}

/**
 * Returns the warnings about sending the records under these configs. Throws BrokerRefusedError if
 * the records cannot arrive, or if a retention that the user has not given would delete some of
 * them at once.
 * @param reasonFor returns why the cluster does not have the value that the restore asked for
 */
export function riskNotes(
  values: ConfigProperties,
  { target, needs, given }: Pick<ConfigFacts, 'target' | 'needs' | 'given'>,
  reasonFor: (name: string) => string | undefined,
): TopicNote[] {
  const [name, effect] = obstacleIn(values, needs) ?? []
  if (name !== undefined)
    throw target.obstructingConfigError(name, `${name}=${values[name]} ${effect}`, reasonFor(name))
  for (const each of exceededRetention(values, needs)) {
    const limit = values[each] ?? ''
    if (!isSameConfig(limit, given[each]))
      throw target.retentionLimitError(each, limit, reasonFor(each))
  }
  return Array.from(risksIn(values, needs), ([each, text]) => ({ text, reason: reasonFor(each) }))
}

/**
 * Adds the configs of the source that this cluster accepts, and pushes a note for each other one.
 */
async function withSourceConfigs(
  keptConfigs: ConfigProperties,
  { source, target }: ConfigFacts,
  notes: TopicNote[],
): Promise<AcceptedConfigs> {
  const { replicationFactor = Infinity } = target
  const all = { ...source.configs }
  // A source without a policy had Kafka's default, `delete`, while the default of these brokers
  // would compact the records.
  if (target.isCompacted) all[CLEANUP_POLICY] ??= 'delete'
  if (Number(all[MIN_ISR]) > replicationFactor && keptConfigs[MIN_ISR] === undefined) {
    notes.push({
      text: (topics) =>
        `${MIN_ISR}=${source.configs[MIN_ISR]} is lowered to ${replicationFactor} for ${topics}`,
      reason: 'there are no more replicas',
    })
    all[MIN_ISR] = String(replicationFactor)
  }
  const accepted = await target.findAcceptedConfigs(keptConfigs, { ...all, ...keptConfigs })
  for (const [name, { message }] of accepted.refused)
    notes.push({
      text: (topics) => `${name}=${all[name]} is left out for ${topics}`,
      reason: `otherwise ${message}`,
    })
  return accepted
}

/**
 * Adds the temporary configs that keep the records from being rejected, changed or deleted, as far
 * as the cluster accepts them.
 */
async function withTemporaryConfigs(
  base: ConfigProperties,
  limitsLeftOff: readonly string[],
  { target, needs }: ConfigFacts,
): Promise<AcceptedConfigs> {
  const values = { ...target.configs.effective, ...base }
  const changes = Object.fromEntries([
    ...RETENTION_CONFIGS.filter((name) => values[name] !== '-1').map(
      (name) => [name, '-1'] as const,
    ),
    ...temporaryConfigs(needs)
      .filter(([name, value, isInTheWay]) => isInTheWay(values[name] ?? value))
      .map(([name, value]) => [name, value] as const),
  ])
  // The restore marker is set to stop the cleaner of a compacted topic, or to show a later run that
  // there are temporary configs to undo.
  const needsRestoreMarker =
    hasPolicy(values, 'compact') || Object.keys(withoutConfigs(changes, limitsLeftOff)).length > 0
  // A cluster that cannot alter configs could not undo them, so it gets only those without which
  // records would be lost.
  const dispensable = [
    'max.compaction.lag.ms',
    'compression.type',
    ...RETENTION_CONFIGS.filter(
      (name) => !limitsLeftOff.includes(name) && changes[CLEANUP_POLICY] === undefined,
    ),
  ]
  const { configs, refused } = await target.findAcceptedConfigs(base, {
    ...base,
    ...withoutConfigs(changes, target.canAlter ? [] : dispensable),
    ...(needsRestoreMarker && target.canAlter && { [RESTORE_MARKER.name]: RESTORE_MARKER.value }),
  })
  // The rounded size may be above a cap that the exact one is not.
  const exact = SIZE_LIMITS.filter((name) => refused.has(name)).map(
    (name) => [name, String(needs.batchBytes)] as const,
  )
  return {
    ...(await target.findAcceptedConfigs(configs, { ...configs, ...Object.fromEntries(exact) })),
    refused,
  }
}
