/**
 * Finds a partition's offsets, and the offset for a timestamp, for the `offsets` command. `groups`
 * and `report` use it too.
 */
import {
  EARLIEST_TIMESTAMP,
  LATEST_TIMESTAMP,
  type Log,
  MAX_TIMESTAMP,
} from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { type Inspected, inspectToEnd } from './inspect.ts'
import { openSoundLog } from './sound-log.ts'
import { searchTime, type TimeSearchResult } from '../../sources/scan/time-search.ts'
import { readOnlyContext } from '../../sources/scan/partition-walk.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import { memoized } from '../../base/collections/memoized.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Source } from '../../sources/locate/source.ts'

/** The record that a lookup by timestamp has found. */
export interface FoundOffset {
  /** The record's timestamp in milliseconds, or -1 for the start and the end of the log. */
  readonly timestamp: bigint
  readonly offset: bigint
  /** The leader epoch, or -1 if it is unknown. */
  readonly leaderEpoch: number
}

export interface PartitionOffsets {
  readonly logStartOffset: bigint
  /** The first offset on this disk. Present only if the offsets before it are in remote storage. */
  readonly localLogStartOffset?: bigint
  readonly highWatermark: bigint
  readonly lastStableOffset: bigint
  readonly logEndOffset: bigint
  /**
   * The record for the timestamp, present only if one was given. Null if no record is that late.
   */
  readonly found?: FoundOffset | null
  /** Set in place of `found` if the answer depends on records that are only in remote storage. */
  readonly needsRemote?: true
}

/** The special timestamps of ListOffsets, by the names that the user gives. */
export const NAMED_TIMES = {
  earliest: EARLIEST_TIMESTAMP,
  latest: LATEST_TIMESTAMP,
  max: MAX_TIMESTAMP,
} as const

/** A replacement for {@link inspectOffsets}, from a caller that knows more about the logs. */
export type OffsetsLookup = (partition: PartitionPath) => InspectedOffsets

export interface InspectedOffsets extends Inspected<PartitionOffsets> {
  /**
   * Whether the first batch of the last segment is damaged, so that none of that segment was read.
   */
  readonly isUnread: boolean
  /** The gaps in the offsets that the search for the timestamp has passed. */
  readonly gaps?: TimeSearchResult['gaps'] | undefined
}

/**
 * Returns the offsets of a partition directory. It opens a `Log` only if the fast path of
 * operations/summary/sound-log.ts cannot answer.
 * @param options.plainEnd an offset below which the caller has found all batches to be intact and
 * outside transactions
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
  // No transaction is open, so the last stable offset equals the high watermark.
  if (sound?.isStable(plainEnd) === true) {
    const { logStartOffset, highWatermark, logEndOffset } = sound
    const result = { logStartOffset, highWatermark, lastStableOffset: highWatermark, logEndOffset }
    return { result, isUnread: false, sound }
  }
  const { result, damage } = inspectToEnd(partition, (log) => {
    const offsets = offsetsOfLog(log, timestamp)
    return { isUnread: hasUnreadStart(log), ...recheckTimeLookup(log, offsets, timestamp) }
  })
  return { ...result, damage: result.damage ?? damage, sound }
}

/**
 * Repeats a lookup by timestamp with a search that checks the indexes and headers, which `Log`
 * trusts as Kafka does. That finds damage, and corrects the answer of a wrong index.
 */
function recheckTimeLookup(
  log: Log,
  result: PartitionOffsets,
  timestamp: bigint | undefined,
): Pick<InspectedOffsets, 'result' | 'damage' | 'gaps'> {
  const { fs, dir, logStartOffset: startOffset } = log
  const search = (time: bigint): TimeSearchResult =>
    searchTime(readOnlyContext(fs, dir), time, { startOffset })
  if (result.found === undefined || timestamp === undefined) return { result }
  // For the largest timestamp the answer stays, and the search only looks for damage.
  if (timestamp === MAX_TIMESTAMP)
    return { result, damage: search(result.found?.timestamp ?? 0n).damage?.error }
  // The other negative timestamps stand for the start and the end of the log, which need no search.
  if (timestamp < 0n) return { result }
  const { found, gaps, damage } = search(timestamp)
  const answer =
    found === undefined
      ? null
      : { timestamp: found.timestamp, offset: found.offset, leaderEpoch: found.leaderEpoch }
  return { result: { ...result, found: answer }, damage: damage?.error, gaps }
}

/**
 * Returns a function that does {@link inspectOffsets} for the partitions of a source. A renamed
 * file that is read together with others as one log gets the last stable offset of that whole log.
 */
export function offsetsInspector(
  source: Source,
  timestamp: bigint | undefined,
): (partition: PartitionPath) => InspectedOffsets {
  // The map leads from the directory of each single file to the log that the files form together.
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

/**
 * Returns the offsets of a log, and looks up `timestamp` if it is given: milliseconds, or one of
 * {@link NAMED_TIMES}.
 */
export function offsetsOfLog(log: Log, timestamp?: bigint): PartitionOffsets {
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

/**
 * Returns whether a log seems to end where its last segment begins, although that segment holds
 * more than zeros. Its first batch is then damaged.
 */
function hasUnreadStart({ segments, logEndOffset }: Log): boolean {
  const last = segments.at(-1)
  return last !== undefined && last.size > 0 && logEndOffset <= last.baseOffset
}
