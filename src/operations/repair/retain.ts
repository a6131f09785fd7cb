import { basename, join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  type ConfigProperties,
  deletableByLogStart,
  deletableBySize,
  type FileSystem,
  isDiskFull,
  type Log,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  logFileName,
  type LogSegment,
  parseLogConfig,
  parsePartitionFolder,
  type PartitionWriter,
} from '../../storage/index.ts'
import { newestRecord, timestampText } from '../../sources/scan/segment-age.ts'
import type { RepairFinding, RepairResult, RepairTarget } from './result.ts'
import { runRepair, type RepairOptions, type RepairOutcome } from './run.ts'
import { restoreHighWatermark, withWriter, writeCheckpointedOffset } from './writer-pass.ts'
import { keptMirrorFindings } from './kept-mirror.ts'
import { refuseTiered } from './tiered.ts'
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import type { Compaction } from '../../internal-topics/placement/compaction.ts'
import { targetCompaction } from './compacted.ts'
import { removeSegmentsFirst } from './full-disk.ts'

const LIMITS = ['cleanup.policy', 'retention.ms', 'retention.bytes'] as const

export interface RetentionPass extends RepairResult {
  /** What decided, by Kafka's names. */
  readonly settings: ConfigProperties
  readonly segmentsRemoved: number
}

export function knowsRetention(config: ConfigProperties): boolean {
  return LIMITS.some((name) => config[name] !== undefined)
}

export function unknownRetention(): InvalidArgumentError {
  return new InvalidArgumentError("the topic's retention is not known, so nothing may be deleted", {
    hint: 'give it with --config cleanup.policy=…, retention.ms=… or retention.bytes=…; the log directory has none for the topic',
  })
}

/**
 * The settings of a retention pass: a limit that is not known does not apply, because Kafka's default of seven days
 * would delete data that the user did not mean to delete.
 *
 * Throws InvalidArgumentError if none of them is known, InvalidConfigError if one is wrong.
 */
export function retentionSettings(target: RepairTarget, options: RepairOptions): ConfigProperties {
  const { config } = options
  if (!knowsRetention(config)) throw unknownRetention()
  const settings = {
    'cleanup.policy': config['cleanup.policy'] ?? protectionOf(target, options)?.policy ?? 'delete',
    'retention.ms': config['retention.ms'] ?? '-1',
    'retention.bytes': config['retention.bytes'] ?? '-1',
  }
  parseLogConfig({ ...config, ...settings })
  return settings
}

/** Why the limits do not apply. Kafka's other internal topics are not compacted, but a broker needs their old records just as much. */
function protectionOf(target: RepairTarget, options: RepairOptions): Compaction | undefined {
  const { topic = '' } = parsePartitionFolder(basename(target.dir)) ?? {}
  const isState = isKafkasOwn(topic) && options.config['cleanup.policy'] === undefined
  const state = { policy: 'compact', reason: 'Kafka keeps its own state in it' }
  return targetCompaction(target, options) ?? (isState ? state : undefined)
}

/** Throws InvalidArgumentError for a partition with tiered storage. */
export function refuseTieredRetention(target: RepairTarget, options: RepairOptions): void {
  const why =
    'retention here would move the log start over the remote segments, and Kafka would then delete them'
  refuseTiered(target, options, why)
}

/** One retention pass: removes the segments that are wholly below the log start, too old, or too many. */
export function retainPartition(target: RepairTarget, options: RepairOptions): RetentionPass {
  refuseTieredRetention(target, options)
  const settings = retentionSettings(target, options)
  const reason = protectionOf(target, options)?.reason
  const spared =
    reason === undefined || parseLogConfig(settings).delete
      ? []
      : [
          {
            file: target.shown,
            message: `the topic is treated as compacted, because ${reason}, so the limits do not apply; --config cleanup.policy=delete applies them`,
          },
        ]
  const config = { ...options.config, ...settings }
  let segmentsRemoved = 0
  const retain = (fs: FileSystem): RepairOutcome =>
    withWriter(fs, target, { ...options, config }, (writer) => {
      const { log } = writer
      restoreHighWatermark(fs, target, log)
      const before = log.logStartOffset
      const removed = reasonsToRemove(target, log)
      const kept = options.dryRun ? reasonsToStay(target, log, options.now) : []
      const { loadFindings: loaded } = log
      segmentsRemoved = log.deleteOldSegments()
      const left = new Set(log.segments.map(({ baseOffset }) => baseOffset))
      if (log.logStartOffset > before) {
        writeCheckpointedOffset(fs, writer, LOG_START_OFFSET_CHECKPOINT_NAME, log.logStartOffset)
      }
      return {
        logStartOffset: log.logStartOffset,
        logStartOffsetBefore: before,
        loaded,
        findings: [
          ...(segmentsRemoved > 0 ? keptMirrorFindings(options.fs, target) : []),
          ...spared,
          ...removed
            .filter(({ baseOffset }) => !left.has(baseOffset))
            .map(({ finding }) => finding),
          ...kept
            .filter(({ baseOffset }) => baseOffset === log.segments[0]?.baseOffset)
            .map(({ finding }) => finding),
        ],
      }
    })
  let logStartOffset = 0n
  let hasWork = false
  let wasFull: boolean | undefined
  const isFull = (): boolean => (wasFull ??= !options.dryRun && isDiskFull(options.fs, target.dir))
  const result = runRepair(target, options, {
    command: 'retain',
    plan: (overlay) => {
      const outcome = retain(overlay)
      logStartOffset = outcome.logStartOffset
      hasWork = segmentsRemoved > 0 || (outcome.loaded?.length ?? 0) > 0
      return outcome
    },
    // What opening the log would tidy is no reason to fail, in a loop over all partitions of a full disk.
    concerns: () => hasWork || !isFull(),
    act: (fs, changes) => {
      if (isFull() && removeSegmentsFirst(fs, target, { changes, logStartOffset }, options)) {
        moveStart(fs, target, { ...options, config }, logStartOffset)
      } else retain(fs)
    },
  })
  return { ...result, settings, segmentsRemoved }
}

/** The rest of a pass whose segments are gone already. */
function moveStart(
  fs: FileSystem,
  target: RepairTarget,
  options: RepairOptions,
  offset: bigint,
): void {
  const move = (writer: PartitionWriter): void => {
    writer.log.updateHighWatermark(offset)
    if (writer.log.incrementLogStartOffset(offset))
      writeCheckpointedOffset(fs, writer, LOG_START_OFFSET_CHECKPOINT_NAME, offset)
  }
  // Like a tiered log it still starts below its first segment, and needs the producer snapshot there.
  withWriter(fs, target, options, move, { isTiered: true })
}

interface Reason {
  readonly baseOffset: bigint
  readonly finding: RepairFinding
}

/** For each segment the record that keeps it. The first one that stays keeps all later ones. */
function reasonsToStay(target: RepairTarget, log: Log, now: bigint): readonly Reason[] {
  const { retentionMs } = log.config
  if (retentionMs < 0n || !log.config.delete) return []
  return log.segments
    .filter(({ largestTimestamp, size }) => size > 0 && now - largestTimestamp <= retentionMs)
    .map((segment) => {
      const future = segment.largestTimestamp > now ? ', in the future' : ''
      const message = `this segment and all later ones are kept: ${ageText(segment)}${future}`
      const file = join(target.shown, logFileName(segment.baseOffset))
      return { baseOffset: segment.baseOffset, finding: { file, message } }
    })
}

/** What a broker goes by when it asks how old a segment is, and if that is not its newest record, why. */
function ageText(segment: LogSegment): string {
  const { largestTimestamp } = segment
  const used = timestampText(largestTimestamp)
  const newest = newestRecord(segment)
  if (newest === undefined) {
    return `its records have no timestamps, and its file was last changed at ${used}`
  }
  if (newest.timestamp === largestTimestamp) {
    return `its newest record, at offset ${newest.offset}, has timestamp ${used}`
  }
  const { offset, timestamp } = newest
  return `a broker uses the last time in its time index, ${used}, although its newest record, at offset ${offset}, has timestamp ${timestampText(timestamp)} ("kafkats reindex" rebuilds the index)`
}

/** For each segment the reason to remove it, if any: the rules are checked in the order in which they are applied. */
function reasonsToRemove(target: RepairTarget, log: Log): readonly Reason[] {
  const { config, segments, logStartOffset, logEndOffset, highWatermark } = log
  const below = new Set(deletableByLogStart(log))
  const rest = segments.filter((segment) => !below.has(segment))
  const sizeInBytes = rest.reduce((sum, { size }) => sum + size, 0)
  const bySize = new Set(
    deletableBySize({
      config,
      segments: rest,
      sizeInBytes,
      logStartOffset,
      logEndOffset,
      highWatermark,
    }),
  )
  return segments.map((segment) => {
    let message = `${ageText(segment)}, older than retention.ms=${config.retentionMs}`
    if (below.has(segment)) message = `it is below the log start offset ${logStartOffset}`
    else if (bySize.has(segment)) {
      message = `deleted by size: the remaining segments hold at least retention.bytes=${config.retentionBytes}`
    }
    const { baseOffset, size } = segment
    const file = join(target.shown, logFileName(baseOffset))
    return { baseOffset, finding: { file, bytes: size, message } }
  })
}
