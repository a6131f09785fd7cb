/**
 * Applies retention to one partition, for the `retain` command. Like every repair, the pass runs
 * first in memory and then on the disk (operations/repair/run-repair.ts). Unlike a broker, it judges the
 * age of a segment by its records if the time index is wrong, and it works on a full disk.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  type ConfigProperties,
  isDiskFull,
  type Log,
  parseLogConfig,
  type PartitionWriter,
  type Permitted,
} from '../../storage/index.ts'
import type { RepairResult, RepairTarget } from '../repair/result.ts'
import { runRepair, type RepairOptions, type RepairOutcome } from '../repair/run-repair.ts'
import { restoreHighWatermark, withWriter } from '../repair/with-writer.ts'
import { RETENTION_CONFIGS } from '../../kafka/internal-topics/placement/destination-configs.ts'
import { takesKeptRecords, withoutClusterLimits } from '../repair/mirror-protection.ts'
import { refuseTiered } from '../repair/tiered.ts'
import { topicOfDir } from '../../sources/losses/replica-facts.ts'
import { nodeLayoutOf } from '../../sources/locate/resolve-path.ts'
import { retentionReasons } from './reasons.ts'
import { retentionRule } from './rules.ts'
import type { Compaction } from '../../kafka/internal-topics/placement/compaction.ts'
import { targetCompaction } from '../repair/target-compaction.ts'
import { removeSegmentsFirst } from './full-disk.ts'

const LIMITS = ['cleanup.policy', 'retention.ms', 'retention.bytes'] as const

export interface RetentionPass extends RepairResult {
  /** The topic configs that governed the pass, by their names in Kafka. */
  readonly settings: ConfigProperties
  readonly segmentsRemoved: number
  /**
   * Present if the time index of a segment whose age mattered contradicts its records. A broker
   * would go by that index.
   */
  readonly hasWrongTimeIndex?: true
}

/**
 * Decides whether the result of a pass is shown with the number of removed records. Counting them
 * means reading them, so other results have only the offsets. It is called before any file changes.
 */
export type IsShownInFull = (pass: RetentionPass) => boolean

/** Whether the configs include the cleanup policy or a retention limit. */
export function hasRetentionConfig(config: ConfigProperties): boolean {
  return LIMITS.some((name) => config[name] !== undefined)
}

export function unknownRetentionError(): InvalidArgumentError {
  return new InvalidArgumentError("the topic's retention is not known, so nothing may be deleted", {
    hint: 'give it with --config cleanup.policy=…, retention.ms=… or retention.bytes=…; the log directory has none for the topic',
  })
}

/**
 * Returns the settings for a retention pass over a partition that the user named by itself.
 *
 * Throws InvalidArgumentError if none of them is known, and InvalidConfigError if one is invalid.
 */
export function retentionSettings(target: RepairTarget, options: RepairOptions): ConfigProperties {
  const { config } = options
  if (!hasRetentionConfig(config)) throw unknownRetentionError()
  const { settings } = retentionRule({
    named: 'topic',
    isRetired: false,
    isTiered: false,
    own: {},
    wanted: config,
    topic: topicOfDir({ ...target, fs: options.fs }),
    compaction: ownCompaction(target, options)?.policy,
  })
  parseLogConfig({ ...config, ...settings })
  return withoutClusterLimits(target, options, settings)
}

/**
 * Returns the evidence that the topic itself is compacted, or undefined if there is none. It
 * ignores the configs that the user gave, and also uses the readable part of a damaged metadata
 * log.
 */
export function ownCompaction(target: RepairTarget, { fs }: RepairOptions): Compaction | undefined {
  const { node = nodeLayoutOf(fs, target.dir) } = target
  const known = targetCompaction({ ...target, node }, { fs, config: {} })
  if (known !== undefined) return known
  const read = targetCompaction({ ...target, node: node?.despiteDamage() }, { fs, config: {} })
  return read && { ...read, reason: 'the readable part of the metadata log says so' }
}

/**
 * Returns the reason for assuming that a topic is compacted, or undefined if a config gives its
 * `cleanup.policy`. The caller uses it only if the topic is treated as compacted.
 */
function assumedCompactionReason(target: RepairTarget, options: RepairOptions): string | undefined {
  if (options.config['cleanup.policy'] !== undefined) return undefined
  return (ownCompaction(target, options) ?? { reason: 'Kafka keeps its own state in it' }).reason
}

/** Throws InvalidArgumentError for a partition with tiered storage. */
export function refuseTieredRetention(target: RepairTarget, options: RepairOptions): void {
  const why =
    'retention here would move the log start over the remote segments, and Kafka would then delete them'
  refuseTiered(target, options, why)
}

/**
 * Runs one retention pass. It removes the segments that lie wholly below the log start offset,
 * exceed `retention.bytes` or are older than `retention.ms`.
 */
export function retainPartition(
  target: RepairTarget,
  options: RepairOptions,
  isShownInFull: IsShownInFull = () => true,
): RetentionPass {
  refuseTieredRetention(target, options)
  const settings = retentionSettings(target, options)
  const reason = assumedCompactionReason(target, options)
  const compactionFindings =
    reason === undefined || parseLogConfig(settings).delete
      ? []
      : [
          {
            file: target.displayPath,
            message: `the topic is treated as compacted, because ${reason}, so the limits do not apply; --config cleanup.policy=delete applies them`,
          },
        ]
  const config = { ...options.config, ...settings }
  let segmentsRemoved = 0
  /**
   * The offset at which the log must start, if a wrong time index keeps the `Log` from finding it.
   * The plan sets it.
   */
  let correctedStart: bigint | undefined
  const withLog = <T>(files: Permitted, work: (writer: PartitionWriter) => T): T =>
    withWriter(files, target, { ...options, config }, (writer) => {
      restoreHighWatermark(files.fs, target, writer.log)
      return work(writer)
    })
  const removeSegments = ({ log, offsets }: PartitionWriter): void => {
    const before = log.logStartOffset
    if (correctedStart !== undefined) expireBefore(log, correctedStart)
    segmentsRemoved = log.deleteOldSegments()
    if (log.logStartOffset > before) offsets.set({ logStartOffset: log.logStartOffset })
  }
  const plan = (writer: PartitionWriter): RepairOutcome => {
    const { log } = writer
    const { logStartOffset: logStartOffsetBefore } = log
    const reasons = retentionReasons(target, log, options.now)
    const { loadFindings: loaded } = log
    if (reasons.hasWrongTimeIndex)
      correctedStart = log.segments[reasons.removed.length]?.baseOffset ?? log.logEndOffset
    removeSegments(writer)
    return {
      logStartOffset: log.logStartOffset,
      logStartOffsetBefore,
      loaded,
      takesKept:
        log.logStartOffset > logStartOffsetBefore &&
        takesKeptRecords(target, options, RETENTION_CONFIGS),
      findings: [
        ...compactionFindings,
        ...reasons.removed,
        ...(options.dryRun ? reasons.kept : []),
      ],
    }
  }
  const passOf = (result: RepairResult): RetentionPass => ({
    ...result,
    settings,
    segmentsRemoved,
    ...(correctedStart !== undefined && { hasWrongTimeIndex: true }),
  })
  let logStartOffset = 0n
  let hasWork = false
  let wasFull: boolean | undefined
  const isFull = (): boolean => (wasFull ??= !options.dryRun && isDiskFull(options.fs, target.dir))
  const result = runRepair(target, options, {
    command: 'retain',
    plan: (trial) => {
      const outcome = withLog(trial, plan)
      logStartOffset = outcome.logStartOffset
      hasWork = segmentsRemoved > 0 || (outcome.loaded?.length ?? 0) > 0
      return outcome
    },
    // On a full disk, the routine cleanup of opening the log is left out if there is no other work.
    // It could fail, and that would stop a loop over all partitions.
    concerns: () => hasWork || !isFull(),
    act: (disk, changes) => {
      if (isFull() && removeSegmentsFirst(disk.fs, target, { changes, logStartOffset }, options)) {
        moveStart(disk, target, { ...options, config }, logStartOffset)
      } else withLog(disk, removeSegments)
    },
    isShownInFull: (planned) => isShownInFull(passOf(planned)),
  })
  return passOf(result)
}

/**
 * Prepares the log so that its next retention pass deletes the segments below `offset`, and none by
 * their time indexes.
 */
function expireBefore(log: Log, offset: bigint): void {
  log.updateConfig({ ...log.config, retentionMs: -1n })
  if (offset > (log.segments.at(-1)?.baseOffset ?? offset)) log.roll()
  if (offset > (log.segments[0]?.baseOffset ?? offset)) log.incrementLogStartOffset(offset)
}

/**
 * Completes a pass whose segments were already deleted to free a full disk, by recording the new
 * log start offset.
 */
function moveStart(
  disk: Permitted,
  target: RepairTarget,
  options: RepairOptions,
  offset: bigint,
): void {
  const move = (writer: PartitionWriter): void => {
    writer.log.updateHighWatermark(offset)
    if (writer.log.incrementLogStartOffset(offset)) writer.offsets.set({ logStartOffset: offset })
  }
  // The log is opened as a tiered one, because it too starts below its first segment, and needs the
  // producer snapshot there.
  withWriter(disk, target, options, move, { isTiered: true })
}
