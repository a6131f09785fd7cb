/**
 * Explains a pass of the `retain` command: why each segment is removed, and why the pass stops
 * where it does.
 */
import { join } from 'node:path'
import { timestampText } from '../../sources/scan/segment-age.ts'
import {
  deletableByLogStart,
  deletableBySize,
  type Log,
  logFileName,
  type LogSegment,
} from '../../storage/index.ts'
import type { RepairFinding, RepairTarget } from '../repair/result.ts'
import { ageOf, type SegmentAge } from './segment-age.ts'

export interface RetentionReasons {
  /** One finding for each segment that is removed, oldest first. */
  readonly removed: readonly RepairFinding[]
  /**
   * At most one finding, which names the record that is too young for the first remaining segment
   * to be removed. That keeps all later segments too.
   */
  readonly kept: readonly RepairFinding[]
  /** Whether a segment whose age mattered has a wrong time index. */
  readonly hasWrongTimeIndex: boolean
}

/**
 * Applies the rules in the order of `Log.deleteOldSegments`, without changing the log. It judges
 * age by the records and not by the time index, and reads only the segments whose age matters.
 */
export function retentionReasons(target: RepairTarget, log: Log, now: bigint): RetentionReasons {
  const { config, logStartOffset, logEndOffset, highWatermark } = log
  const removed: RepairFinding[] = []
  const rest = (): Parameters<typeof deletableBySize>[0] => {
    const segments = log.segments.slice(removed.length)
    const sizeInBytes = segments.reduce((sum, { size }) => sum + size, 0)
    return { config, segments, sizeInBytes, logStartOffset, logEndOffset, highWatermark }
  }
  const fileOf = ({ baseOffset }: LogSegment): string =>
    join(target.displayPath, logFileName(baseOffset))
  const remove = (segment: LogSegment, message: string): void => {
    removed.push({ file: fileOf(segment), bytes: segment.size, message })
  }

  for (const segment of deletableByLogStart(log)) {
    remove(segment, `it is below the log start offset ${logStartOffset}`)
  }
  for (const segment of config.delete ? deletableBySize(rest()) : []) {
    remove(
      segment,
      `deleted by size: the remaining segments hold at least retention.bytes=${config.retentionBytes}`,
    )
  }
  const kept: RepairFinding[] = []
  let hasWrongTimeIndex = false
  if (!config.delete || config.retentionMs < 0n) return { removed, kept, hasWrongTimeIndex }
  // A size limit of 0 bytes selects every segment that retention may ever remove.
  const removable = new Set(
    deletableBySize({ ...rest(), config: { ...config, retentionBytes: 0n } }),
  )
  for (const segment of rest().segments) {
    if (segment.size === 0 && !removable.has(segment)) break
    const age = ageOf(log.fs, segment)
    hasWrongTimeIndex ||= age.timestamp !== segment.largestTimestamp
    if (now - age.timestamp <= config.retentionMs) {
      const future = age.timestamp > now ? ', in the future' : ''
      const message = `this segment and all later ones are kept: ${ageText(age)}${future}`
      if (segment.size > 0) kept.push({ file: fileOf(segment), message })
      break
    }
    if (!removable.has(segment)) break
    remove(segment, `${ageText(age)}, older than retention.ms=${config.retentionMs}`)
  }
  return { removed, kept, hasWrongTimeIndex }
}

function ageText({ timestamp, origin }: SegmentAge): string {
  const time = timestampText(timestamp)
  if (origin === 'time-index') return `it is damaged, and its time index ends at ${time}`
  return origin === 'file'
    ? `its records have no timestamps, and its file was last changed at ${time}`
    : `its newest record, at offset ${origin.offset}, has timestamp ${time}`
}
