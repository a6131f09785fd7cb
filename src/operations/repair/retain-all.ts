/** Retention over many partitions: all are planned before one is changed. */
import { dirname } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import { nodeLookup } from '../../internal-topics/placement/node-layout.ts'
import { groupByNode } from '../../sources/locate/nodes.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import {
  type TopicSettings,
  topicSettings,
  withheldText,
} from '../../sources/locate/topic-settings.ts'
import {
  type ConfigProperties,
  isDiskFull,
  OverlayFileSystem,
  parseLogConfig,
  parsePartitionFolder,
} from '../../storage/index.ts'
import { targetCompaction } from './compacted.ts'
import { knowsRetention, retainPartition, type RetentionPass, unknownRetention } from './retain.ts'
import type { RepairOptions } from './run.ts'
import { refuseRunningBrokers, repairTargets } from './target.ts'
import { targetTiering } from './tiered.ts'
import type { PartitionError } from '../../sources/error-json.ts'

/** A partition that retention leaves untouched. */
export interface SparedPartition {
  readonly partition: string
  /** `set-aside` is a stray partition, or one that moves between disks. */
  readonly spared: 'within-limits' | 'no-limit' | 'compacted' | 'internal' | 'tiered' | 'set-aside'
  readonly segmentsRemoved: 0
  readonly bytesRemoved: 0
}

export type RetentionOutcome = RetentionPass | SparedPartition

export interface RetentionTarget extends PartitionPath {
  readonly settings: TopicSettings
  /** Set if the log is not even opened. */
  readonly spared: SparedPartition['spared'] | undefined
}

/**
 * The partitions of a source with their settings, by all named log directories of their node.
 * Throws PartitionLockedError if a broker runs, and InvalidArgumentError if no topic has a known retention.
 */
export function retentionTargets(
  source: Source,
  options: RepairOptions,
): readonly RetentionTarget[] {
  const { fs, config: given } = options
  parseLogConfig(given)
  const partitions = [...new Map(repairTargets(source).map((each) => [each.dir, each])).values()]
  // Plans are made in memory, where the lock that a crashed broker has left cannot be tried.
  refuseRunningBrokers(partitions, { ...options, fs: new OverlayFileSystem(fs) })
  source.reportLacks('partitions')
  const roots = source.named.filter((found) => found.kind === 'data-root')
  const nodes = new Map(
    groupByNode(roots, fs).flatMap((each) => each.roots.map(({ dir }) => [dir, each.node])),
  )
  const alone = nodeLookup(fs)
  const settingsOf = topicSettings(fs, (root) => nodes.get(root) ?? alone(root))
  const named = new Set(
    source.named.flatMap((found) => (found.kind === 'partition' ? found.dir : [])),
  )
  const targets = partitions.map((path): RetentionTarget => {
    const target = { ...path, node: nodes.get(path.root ?? '') ?? path.node }
    const settings = settingsOf(target.dir, given)
    const config = settings.applied
    const isSetAside = !named.has(path.dir) && parsePartitionFolder(path.name)?.suffix !== undefined
    const isNamed = named.has(path.dir) || source.topic !== undefined
    const protection = isNamed ? undefined : protectionOf(target, { ...options, config })
    const spared = isSetAside
      ? 'set-aside'
      : (protection ?? (knowsRetention(config) ? undefined : 'no-limit'))
    return { ...target, settings, spared }
  })
  for (const text of withheldNotes(targets)) source.note(text)
  if (
    targets.every(({ spared }) => spared !== undefined) &&
    targets.some(({ spared }) => spared === 'no-limit')
  )
    throw unknownRetention()
  return targets
}

/** The defaults of the broker or the cluster that are not applied, each once. */
function withheldNotes(targets: readonly RetentionTarget[]): ReadonlySet<string> {
  return new Set(
    targets
      .filter(({ spared }) => spared === undefined || spared === 'no-limit')
      .flatMap(({ settings }) => settings.withheld)
      .filter(({ name, value }) => knowsRetention({ [name]: value }))
      .map(withheldText),
  )
}

/** Limits that are given for a whole log directory are not meant for these topics, and neither is a given `cleanup.policy`. */
function protectionOf(
  target: PartitionPath,
  options: RepairOptions,
): SparedPartition['spared'] | undefined {
  if (isKafkasOwn(target.topic)) return 'internal'
  if (targetTiering(target, options) !== undefined) return 'tiered'
  const policy = targetCompaction(target, { ...options, config: {} })?.policy ?? 'delete'
  return deletes({ 'cleanup.policy': policy }) ? undefined : 'compacted'
}

function deletes(settings: ConfigProperties): boolean {
  return parseLogConfig(settings).delete
}

/** Plans the pass of a partition. One that loses no segment is spared, so that its log is not even recovered. */
export function planRetention(target: RetentionTarget, options: RepairOptions): RetentionOutcome {
  let { spared } = target
  if (spared === undefined) {
    const plan = retainTarget(target, { ...options, dryRun: true })
    if (plan.segmentsRemoved > 0) return plan
    const { retentionMs, retentionBytes } = parseLogConfig(plan.settings)
    const hasLimit = retentionMs >= 0 || retentionBytes >= 0
    spared = !deletes(plan.settings) ? 'compacted' : hasLimit ? 'within-limits' : 'no-limit'
  }
  return { partition: target.shown, spared, segmentsRemoved: 0, bytesRemoved: 0 }
}

/** The partitions that lose segments. The one that frees most comes first, so that a full disk has room for the checkpoints. */
export function dueTargets(
  targets: readonly RetentionTarget[],
  plans: ReadonlyMap<string, RetentionOutcome | PartitionError>,
): readonly RetentionTarget[] {
  return targets
    .flatMap((target) => {
      const plan = plans.get(target.shown)
      return plan !== undefined && 'settings' in plan ? { target, plan } : []
    })
    .sort((a, b) => b.plan.bytesRemoved - a.plan.bytesRemoved)
    .map(({ target }) => target)
}

export function retainTarget(target: RetentionTarget, options: RepairOptions): RetentionPass {
  return retainPartition(target, { ...options, config: target.settings.applied })
}

/** Whether the backups stay on the disks of their partitions, so that no space is freed. */
export function keepsSpace({ backup, backupDir }: RepairOptions): boolean {
  return backup && backupDir === undefined
}

/** Throws StorageIoError if a disk has no room for the backups, once instead of for each partition. */
export function ensureRoomForBackups(
  targets: readonly RetentionTarget[],
  options: RepairOptions,
): void {
  if (!keepsSpace(options)) return
  const roots = new Set(targets.map(({ shown }) => dirname(shown)))
  const full = [...roots].find((root) => isDiskFull(options.fs, root))
  if (full === undefined) return
  throw new StorageIoError(`nothing was changed, because ${full} has no space for a backup`, {
    file: full,
    hint: 'give --no-backup, or --backup-dir with a path on another disk',
  })
}
