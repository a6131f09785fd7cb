import {
  EARLIEST_TIMESTAMP,
  LATEST_TIMESTAMP,
  type Log,
  MAX_TIMESTAMP,
} from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { type Inspected, inspectToEnd } from './inspect.ts'
import { openSoundLog } from './sound-log.ts'
import { searchTime, type TimeSearch } from '../../sources/scan/time-search.ts'
import { readOnlyContext } from '../../sources/scan/partition-walk.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import { memoized } from '../../base/collections/memoized.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Source } from '../../sources/locate/source.ts'

/** The record that a time leads to. */
export interface FoundOffset {
  /** Of the record, in milliseconds; -1 for the start and the end of the log. */
  readonly timestamp: bigint
  readonly offset: bigint
  /** -1 if it is not known. */
  readonly leaderEpoch: number
}

export interface PartitionOffsets {
  readonly logStartOffset: bigint
  /** The first offset on this disk; only if the offsets before it are in remote storage. */
  readonly localLogStartOffset?: bigint
  readonly highWatermark: bigint
  readonly lastStableOffset: bigint
  readonly logEndOffset: bigint
  /** Only if a time was given; null if no record is that late. */
  readonly found?: FoundOffset | null
  /** In place of `found`: the answer for the time depends on records that are only in remote storage. */
  readonly needsRemote?: true
}

export const NAMED_TIMES = {
  earliest: EARLIEST_TIMESTAMP,
  latest: LATEST_TIMESTAMP,
  max: MAX_TIMESTAMP,
} as const

/** {@link inspectOffsets}, from a caller that knows more of the logs. */
export type OffsetsLookup = (partition: PartitionPath) => InspectedOffsets

export interface InspectedOffsets extends Inspected<PartitionOffsets> {
  /** See {@link hasUnreadStart}. */
  readonly isUnread: boolean
  /** See `TimeSearch`. */
  readonly gaps?: TimeSearch['gaps'] | undefined
}

/**
 * {@link offsetsOf} a partition directory. It opens a `Log` only if the files do not tell them at once.
 * @param options.plainEnd the caller has found all batches below this offset intact and outside of transactions
 */
export function inspectOffsets(
  partition: PartitionPath,
  {
    timestamp,
    plainEnd,
  }: { readonly timestamp?: bigint | undefined; readonly plainEnd?: bigint | undefined } = {},
): InspectedOffsets {
  const sound = timestamp === undefined ? openSoundLog(partition) : undefined
  sound?.close()
  if (sound?.isStable(plainEnd) === true) {
    const { logStartOffset, highWatermark, logEndOffset } = sound
    const result = { logStartOffset, highWatermark, lastStableOffset: highWatermark, logEndOffset }
    return { result, isUnread: false, sound }
  }
  const { result, damage } = inspectToEnd(partition, (log) => {
    const offsets = offsetsOf(log, timestamp)
    return { isUnread: hasUnreadStart(log), ...checkedByLog(log, offsets, timestamp) }
  })
  return { ...result, damage: result.damage ?? damage, sound }
}

/** The engine believes indexes and headers, as Kafka does. A search that checks them finds damage, and corrects what a wrong index did. */
function checkedByLog(
  log: Log,
  result: PartitionOffsets,
  timestamp: bigint | undefined,
): Pick<InspectedOffsets, 'result' | 'damage' | 'gaps'> {
  const { fs, dir, logStartOffset: startOffset } = log
  const search = (time: bigint): TimeSearch =>
    searchTime(readOnlyContext(fs, dir), time, { startOffset })
  if (result.found === undefined || timestamp === undefined) return { result }
  if (timestamp === MAX_TIMESTAMP)
    return { result, damage: search(result.found?.timestamp ?? 0n).damage?.error }
  if (timestamp < 0n) return { result }
  const { found, gaps, damage } = search(timestamp)
  const answer =
    found === undefined
      ? null
      : { timestamp: found.timestamp, offset: found.offset, leaderEpoch: found.leaderEpoch }
  return { result: { ...result, found: answer }, damage: damage?.error, gaps }
}

/** {@link inspectOffsets} for the partitions of a source. A renamed file is stable as far as the log that it is joined to. */
export function offsetsInspector(
  source: Source,
  timestamp: bigint | undefined,
): (partition: PartitionPath) => InspectedOffsets {
  const logs = new Map(
    source
      .joinedLogs()
      .flatMap((log) => log.placed.map(({ file }) => [file.partition.dir, log.whole])),
  )
  const stableIn = memoized((log: PartitionPath) =>
    ifIntact(() => inspectOffsets(log).result.lastStableOffset),
  )
  return (partition) => {
    const found = inspectOffsets(partition, { timestamp })
    const log = logs.get(partition.dir)
    const stable = log === undefined || log.dir === partition.dir ? undefined : stableIn(log)
    if (stable === undefined) return found
    const { logStartOffset, highWatermark } = found.result
    const lastStableOffset = highest(logStartOffset, lowest(highWatermark, stable))
    return { ...found, result: { ...found.result, lastStableOffset } }
  }
}

/** The offsets of a log, and the one for a time: milliseconds, or one of {@link NAMED_TIMES}. */
export function offsetsOf(log: Log, timestamp?: bigint): PartitionOffsets {
  const { logStartOffset, highWatermark, lastStableOffset, logEndOffset } = log
  const localLogStartOffset = log.segments[0]?.baseOffset ?? logStartOffset
  const hasRemote = localLogStartOffset > logStartOffset
  const offsets = {
    logStartOffset,
    ...(hasRemote && { localLogStartOffset }),
    highWatermark,
    lastStableOffset,
    logEndOffset,
  }
  if (timestamp === undefined) return offsets
  // Timestamps need not rise, so a remote record may be the answer for any time.
  if (hasRemote && timestamp !== EARLIEST_TIMESTAMP && timestamp !== LATEST_TIMESTAMP) {
    return { ...offsets, needsRemote: true }
  }
  const found = log.offsetForTimestamp(timestamp)
  if (found === undefined || found.offset < 0n) return { ...offsets, found: null }
  return { ...offsets, found: { ...found, leaderEpoch: found.leaderEpoch ?? -1 } }
}

/** Whether a log seems to end where its last segment begins, although that holds more than zeros: its first batch is damaged. */
function hasUnreadStart({ segments, logEndOffset }: Log): boolean {
  const last = segments.at(-1)
  return last !== undefined && last.size > 0 && logEndOffset <= last.baseOffset
}
