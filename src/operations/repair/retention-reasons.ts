/** Why a retention pass removes each segment, and why it stops. */
import { join } from 'node:path'
import { type NewestRecord, newestRecord, timestampText } from '../../sources/scan/segment-age.ts'
import {
  deletableByLogStart,
  deletableBySize,
  deletableByTime,
  type Log,
  logFileName,
  type LogSegment,
} from '../../storage/index.ts'
import type { RepairFinding, RepairTarget } from './result.ts'

export interface RetentionReasons {
  /** One for each segment that is removed. */
  readonly removed: readonly RepairFinding[]
  /** The record that keeps the first remaining segment, and with it all later ones. */
  readonly kept: readonly RepairFinding[]
  /** The age of a segment decides, and its time index is wrong. */
  readonly isMisdated: boolean
}

/**
 * Applies the rules in the order of `Log.deleteOldSegments`, before that is called. It reads only
 * the segments whose age decides.
 */
export function retentionReasons(target: RepairTarget, log: Log, now: bigint): RetentionReasons {
  const { config, logStartOffset, logEndOffset, highWatermark } = log
  const removed: RepairFinding[] = []
  const rest = (): Parameters<typeof deletableBySize>[0] => {
    const segments = log.segments.slice(removed.length)
    const sizeInBytes = segments.reduce((sum, { size }) => sum + size, 0)
    return { config, segments, sizeInBytes, logStartOffset, logEndOffset, highWatermark }
  }
  const fileOf = ({ baseOffset }: LogSegment): string => join(target.shown, logFileName(baseOffset))
  const remove = (segment: LogSegment, message: string): void => {
    removed.push({ file: fileOf(segment), bytes: segment.size, message })
  }
  let isMisdated = false
  const ageOf = (segment: LogSegment): string => {
    const newest = newestRecord(segment)
    isMisdated ||= newest !== undefined && newest.timestamp !== segment.largestTimestamp
    return ageText(segment, newest)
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
  if (!config.delete || config.retentionMs < 0n) return { removed, kept: [], isMisdated }
  for (const segment of deletableByTime(rest(), now)) {
    remove(segment, `${ageOf(segment)}, older than retention.ms=${config.retentionMs}`)
  }
  const first = log.segments[removed.length]
  if (first === undefined || first.size === 0) return { removed, kept: [], isMisdated }
  const future = first.largestTimestamp > now ? ', in the future' : ''
  const message = `this segment and all later ones are kept: ${ageOf(first)}${future}`
  const isYoung = now - first.largestTimestamp <= config.retentionMs
  return { removed, kept: isYoung ? [{ file: fileOf(first), message }] : [], isMisdated }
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
