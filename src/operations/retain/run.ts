/**
 * The entry of the `retain` command's work on many partitions. `retentionTargets` decides which
 * settings and protections apply to each partition, and `planRetention` tries its pass in memory.
 * All partitions are planned before `retainTarget` changes the first. A partition that retention
 * leaves untouched is called spared.
 */
import { dirname } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { nodeLookup } from '../../kafka/internal-topics/placement/node-layout.ts'
import { groupByNode } from '../../sources/locate/cluster/nodes.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import {
  type TopicSettings,
  topicSettings,
  withheldText,
} from '../../sources/locate/partition/topic-settings.ts'
import {
  isDiskFull,
  OverlayFileSystem,
  parseLogConfig,
  parsePartitionDir,
} from '../../storage/index.ts'
import { excessBytesOf } from './used-space.ts'
import {
  type IsShownInFull,
  hasRetentionConfig,
  ownCompaction,
  retainPartition,
  type RetentionPass,
  unknownRetentionError,
} from './partition.ts'
import { keepingPolicyOf, type RetentionRule, retentionRule } from './rules.ts'
import type { RepairOptions } from '../repair/run-repair.ts'
import { refuseRunningBrokers, repairTargets } from '../repair/target.ts'
import { targetTiering } from '../repair/tiered.ts'
import { survey } from '../../sources/locate/survey.ts'

/** A partition that retention leaves untouched. */
export interface SparedPartition {
  readonly partition: string
  /**
   * The reason why the partition is spared. `set-aside` is a stray partition, or one that is moving
   * between disks. `empty-policy` has an empty `cleanup.policy`, which removes nothing.
   */
  readonly spared:
    | 'within-limits'
    | 'no-limit'
    | 'compacted'
    | 'internal'
    | 'tiered'
    | 'set-aside'
    | 'empty-policy'
  readonly segmentsRemoved: 0
  readonly bytesRemoved: 0
  /**
   * The number of bytes by which the log exceeds `retention.bytes`, although no whole segment may
   * be removed.
   */
  readonly excessBytes?: number
  /**
   * Present if the time index of the oldest segment contradicts its records. A broker would go by
   * that index.
   */
  readonly hasWrongTimeIndex?: true
}

export type RetentionOutcome = RetentionPass | SparedPartition

export interface RetentionTarget extends PartitionPath {
  readonly settings: TopicSettings
  readonly rule: RetentionRule
  /** Whether the user chose only the whole log directory, and not this partition's topic. */
  readonly isUnchosen: boolean
  /** The reason why the log is not even opened, or undefined if it is. */
  readonly spared: SparedPartition['spared'] | undefined
}

/**
 * Returns the partitions of a source with their settings, which are read from all log directories
 * of their node that the user named.
 *
 * Throws PartitionLockedError if a broker is running, and InvalidArgumentError if no topic has a
 * known retention. A dry run lists those topics instead, because it is often the first look at a
 * full disk.
 */
export function retentionTargets(
  source: Source,
  options: RepairOptions,
): readonly RetentionTarget[] {
  const { fs, config: given } = options
  parseLogConfig(given)
  const partitions = [...new Map(repairTargets(source).map((each) => [each.dir, each])).values()]
  // The check is made here because the plans are made in memory, where the lock that a crashed
  // broker has left cannot be tested.
  refuseRunningBrokers(partitions, { ...options, fs: new OverlayFileSystem(fs) })
  survey(source, 'partitions')
  const logDirs = source.named.filter((found) => found.kind === 'data-root')
  const nodes = new Map(
    groupByNode(logDirs, fs).flatMap((each) => each.logDirs.map(({ dir }) => [dir, each.node])),
  )
  const lookUpNode = nodeLookup(fs)
  const settingsOf = topicSettings(fs, (logDir) => nodes.get(logDir) ?? lookUpNode(logDir))
  const named = new Set(
    source.named.flatMap((found) => (found.kind === 'partition' ? found.dir : [])),
  )
  const isOneTopic =
    source.topic !== undefined ||
    (logDirs.length === 0 && new Set(partitions.map(({ topic }) => topic)).size === 1)
  const wholeLogDirs = fullyNamedLogDirs(partitions.filter(({ dir }) => named.has(dir)))
  const targets = partitions.map((path): RetentionTarget => {
    const target = { ...path, node: nodes.get(path.logDir ?? '') ?? path.node }
    const settings = settingsOf(target.dir, given)
    const config = settings.applied
    const rule = retentionRule({
      topic: path.topic,
      named: isOneTopic ? 'topic' : named.has(path.dir) ? 'directory' : 'no',
      isRetired: !named.has(path.dir) && parsePartitionDir(path.name)?.suffix !== undefined,
      isTiered: [target.node, target.node?.despiteDamage()].some(
        (node) => targetTiering({ ...target, node }, { fs, config }) !== undefined,
      ),
      compaction: ownCompaction(target, options)?.policy,
      own: settingsOf(target.dir).applied,
      wanted: config,
    })
    const spared = !rule.isOpened
      ? rule.protection
      : hasRetentionConfig(config)
        ? undefined
        : 'no-limit'
    const isUnchosen = !isOneTopic && (!named.has(path.dir) || wholeLogDirs.has(path.logDir))
    return { ...target, settings, rule, spared, isUnchosen }
  })
  for (const text of withheldNotes(targets)) source.note(text)
  if (
    !options.dryRun &&
    targets.every(({ spared }) => spared !== undefined) &&
    targets.some(({ spared }) => spared === 'no-limit')
  )
    throw unknownRetentionError()
  return targets
}

/**
 * Returns the log directories of which these partitions cover every topic, as they do when a shell
 * pattern such as `data/*` names them.
 */
function fullyNamedLogDirs(named: readonly PartitionPath[]): ReadonlySet<string | undefined> {
  const whole = [...Map.groupBy(named, ({ logDir }) => logDir)].filter(([logDir, own]) => {
    const topics = new Set(own.map(({ topic }) => topic))
    const isLeftOut = (name: string): boolean => {
      const { topic = '', suffix } = parsePartitionDir(name) ?? {}
      return suffix === undefined && !isKafkaInternalTopic(topic) && !topics.has(topic)
    }
    return (
      logDir !== undefined && own[0]?.node?.partitionDirNamesIn(logDir).some(isLeftOut) === false
    )
  })
  return new Set(whole.map(([logDir]) => logDir))
}

/** Returns one note for each retention default of the broker or the cluster that is not applied. */
function withheldNotes(targets: readonly RetentionTarget[]): ReadonlySet<string> {
  return new Set(
    targets
      .filter(({ spared }) => spared === undefined || spared === 'no-limit')
      .flatMap(({ settings }) => settings.withheld)
      .filter(({ name, value }) => hasRetentionConfig({ [name]: value }))
      .map(withheldText),
  )
}

/**
 * Plans the retention pass of a partition, in memory. A partition that loses no segment is spared,
 * so that its log is not even recovered. A protected partition is reported as protected only if the
 * user's configs would have removed a segment.
 */
export function planRetention(
  target: RetentionTarget,
  options: RepairOptions,
  isShownInFull: IsShownInFull,
): RetentionOutcome {
  const { displayPath: partition, rule, settings } = target
  const sparedAs = (spared: SparedPartition['spared']): SparedPartition => ({
    partition,
    spared,
    segmentsRemoved: 0,
    bytesRemoved: 0,
  })
  if (target.spared !== undefined) return sparedAs(target.spared)
  const plan = retainPartition(
    target,
    { ...options, config: settings.applied, dryRun: true },
    (pass) => rule.protection === undefined && isShownInFull(pass),
  )
  if (plan.segmentsRemoved > 0) {
    if (rule.protection === undefined) return plan
    const allowed = retainTarget(target, { ...options, dryRun: true }, isShownInFull)
    return allowed.segmentsRemoved > 0 ? allowed : sparedAs(rule.protection)
  }
  const config = parseLogConfig(plan.settings)
  const keeping = keepingPolicyOf(plan.settings)
  if (keeping !== undefined) return sparedAs(keeping)
  if (config.retentionMs < 0 && config.retentionBytes < 0) return sparedAs('no-limit')
  const excessBytes = excessBytesOf(target, plan.settings)
  return {
    ...sparedAs('within-limits'),
    ...(excessBytes > 0 && { excessBytes }),
    ...(plan.hasWrongTimeIndex && { hasWrongTimeIndex: true }),
  }
}

/**
 * Returns the partitions that lose segments. The one that frees the most space comes first, so that
 * a full disk gets room for the checkpoints.
 */
export function dueTargets(
  planned: readonly { readonly target: RetentionTarget; readonly plan: RetentionOutcome }[],
): readonly RetentionTarget[] {
  return planned
    .filter(({ plan }) => plan.segmentsRemoved > 0)
    .sort((a, b) => b.plan.bytesRemoved - a.plan.bytesRemoved)
    .map(({ target }) => target)
}

/** Runs the retention pass of one partition, with the limits that its protection allows. */
export function retainTarget(
  target: RetentionTarget,
  options: RepairOptions,
  isShownInFull: IsShownInFull,
): RetentionPass {
  const { settings, rule } = target
  const config = { ...settings.applied, ...(rule.protection && rule.settings) }
  return retainPartition(target, { ...options, config }, isShownInFull)
}

/**
 * Whether the backups stay on the disks of their partitions, so that the command frees no space.
 */
export function freesNoSpace({ backup, backupDir }: RepairOptions): boolean {
  return backup && backupDir === undefined
}

/**
 * Throws StorageIoError if a disk has no room for the backups. This reports the problem once,
 * instead of for each partition.
 */
export function ensureRoomForBackups(
  targets: readonly RetentionTarget[],
  options: RepairOptions,
): void {
  if (!freesNoSpace(options)) return
  const logDirs = new Set(targets.map(({ displayPath }) => dirname(displayPath)))
  const full = [...logDirs].find((logDir) => isDiskFull(options.fs, logDir))
  if (full === undefined) return
  throw new StorageIoError(`nothing was changed, because ${full} has no space for a backup`, {
    file: full,
    hint: 'give --no-backup, or --backup-dir with a path on another disk',
  })
}
