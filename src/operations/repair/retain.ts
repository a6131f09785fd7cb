import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  type ConfigProperties,
  deletableByLogStart,
  deletableBySize,
  type FileSystem,
  isDiskFull,
  type Log,
  logFileName,
  type LogSegment,
  parseLogConfig,
  type PartitionWriter,
} from '../../storage/index.ts'
import { type NewestRecord, newestRecord, timestampText } from '../../sources/scan/segment-age.ts'
import type { RepairFinding, RepairResult, RepairTarget } from './result.ts'
import { runRepair, type RepairOptions, type RepairOutcome } from './run.ts'
import { restoreHighWatermark, withWriterKeepingProof } from './writer-pass.ts'
import { keptMirrorFindings } from './kept-mirror.ts'
import { refuseTiered } from './tiered.ts'
import { topicOf } from '../../sources/locate/losses/replica-facts.ts'
import { nodeAround } from '../../sources/locate/resolve-path.ts'
import { retentionRule } from './retention-rules.ts'
import type { Compaction } from '../../internal-topics/placement/compaction.ts'
import { targetCompaction } from './compacted.ts'
import { removeSegmentsFirst } from './full-disk.ts'

const LIMITS = ['cleanup.policy', 'retention.ms', 'retention.bytes'] as const

export interface RetentionPass extends RepairResult {
  /** What decided, by Kafka's names. */
  readonly settings: ConfigProperties
  readonly segmentsRemoved: number
  /** A time index by which `retention.ms` removes or keeps a segment contradicts its records. */
  readonly hasWrongTimeIndex?: true
}

export function knowsRetention(config: ConfigProperties): boolean {
  return LIMITS.some((name) => config[name] !== undefined)
}

export function unknownRetentionError(): InvalidArgumentError {
  return new InvalidArgumentError("the topic's retention is not known, so nothing may be deleted", {
    hint: 'give it with --config cleanup.policy=…, retention.ms=… or retention.bytes=…; the log directory has none for the topic',
  })
}

/**
 * The settings of a retention pass over a partition that was named by itself.
 *
 * Throws InvalidArgumentError if none of them is known, InvalidConfigError if one is wrong.
 */
export function retentionSettings(target: RepairTarget, options: RepairOptions): ConfigProperties {
  const { config } = options
  if (!knowsRetention(config)) throw unknownRetentionError()
  const { settings } = retentionRule({
    ...{ named: 'topic', isSetAside: false, isTiered: false, own: {}, wanted: config },
    topic: topicOf({ ...target, fs: options.fs }),
    compaction: ownCompaction(target, options)?.policy,
  })
  parseLogConfig({ ...config, ...settings })
  return settings
}

/** Whether a topic is compacted, whatever the user gave, and even if its metadata log is damaged. */
export function ownCompaction(target: RepairTarget, { fs }: RepairOptions): Compaction | undefined {
  const { node = nodeAround(fs, target.dir) } = target
  const known = targetCompaction({ ...target, node }, { fs, config: {} })
  if (known !== undefined) return known
  const read = targetCompaction({ ...target, node: node?.despiteDamage() }, { fs, config: {} })
  return read && { ...read, reason: 'the readable part of the metadata log says so' }
}

/** Why a topic is spared although no config has its policy. */
function guessOf(target: RepairTarget, options: RepairOptions): string | undefined {
  if (options.config['cleanup.policy'] !== undefined) return undefined
  return (ownCompaction(target, options) ?? { reason: 'Kafka keeps its own state in it' }).reason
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
  const reason = guessOf(target, options)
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
  let isMisdated = false
  const retain = (fs: FileSystem): RepairOutcome =>
    withWriterKeepingProof(fs, target, { ...options, config }, (writer) => {
      const { log } = writer
      restoreHighWatermark(fs, target, log)
      const before = log.logStartOffset
      const removed = reasonsToRemove(target, log)
      const kept = options.dryRun ? reasonsToStay(target, log, options.now) : []
      const { loadFindings: loaded } = log
      segmentsRemoved = log.deleteOldSegments()
      const left = new Set(log.segments.map(({ baseOffset }) => baseOffset))
      isMisdated = removed.slice(0, segmentsRemoved + 1).some((each) => each.isMisdated)
      if (log.logStartOffset > before) {
        writer.offsets.set({ logStartOffset: log.logStartOffset })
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
  return {
    ...result,
    settings,
    segmentsRemoved,
    ...(isMisdated ? { hasWrongTimeIndex: true } : {}),
  }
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
    if (writer.log.incrementLogStartOffset(offset)) writer.offsets.set({ logStartOffset: offset })
  }
  // Like a tiered log it still starts below its first segment, and needs the producer snapshot there.
  withWriterKeepingProof(fs, target, options, move, { isTiered: true })
}

interface Reason {
  readonly baseOffset: bigint
  readonly finding: RepairFinding
  /** Its age decides, and its time index is wrong. */
  readonly isMisdated?: boolean
}

/** For each segment the record that keeps it. The first one that stays keeps all later ones. */
function reasonsToStay(target: RepairTarget, log: Log, now: bigint): readonly Reason[] {
  const { retentionMs } = log.config
  if (retentionMs < 0n || !log.config.delete) return []
  return log.segments
    .filter(({ largestTimestamp, size }) => size > 0 && now - largestTimestamp <= retentionMs)
    .map((segment) => {
      const future = segment.largestTimestamp > now ? ', in the future' : ''
      const message = `this segment and all later ones are kept: ${ageText(segment, newestRecord(segment))}${future}`
      const file = join(target.shown, logFileName(segment.baseOffset))
      return { baseOffset: segment.baseOffset, finding: { file, message } }
    })
}

/** What a broker goes by when it asks how old a segment is, and if that is not its newest record, why. */
function ageText(segment: LogSegment, newest: NewestRecord | undefined): string {
  const { largestTimestamp } = segment
  const used = timestampText(largestTimestamp)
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
    const newest = newestRecord(segment)
    const goesByAge =
      config.delete && config.retentionMs >= 0n && !below.has(segment) && !bySize.has(segment)
    const isMisdated =
      goesByAge && newest !== undefined && newest.timestamp !== segment.largestTimestamp
    let message = `${ageText(segment, newest)}, older than retention.ms=${config.retentionMs}`
    if (below.has(segment)) message = `it is below the log start offset ${logStartOffset}`
    else if (bySize.has(segment)) {
      message = `deleted by size: the remaining segments hold at least retention.bytes=${config.retentionBytes}`
    }
    const { baseOffset, size } = segment
    const file = join(target.shown, logFileName(baseOffset))
    return { baseOffset, finding: { file, bytes: size, message }, isMisdated }
  })
}
