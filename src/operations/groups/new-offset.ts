/** Works out a group's new offset in one partition for `groups --reset-offsets`. */
import { InvalidArgumentError } from '../../base/errors.ts'
import type { PartitionLocation } from '../../kafka/internal-topics/placement/node-layout.ts'
import { locationText } from '../../kafka/internal-topics/placement/notes.ts'
import { partitionDirName, type TopicPartition } from '../../storage/index.ts'

/** The place at which a group is to continue in a partition. */
export type ResetGoal =
  | { readonly kind: 'earliest' | 'latest' }
  /**
   * The committed offset, even if the log does not have it. Without a committed offset it is the
   * log's end.
   */
  | { readonly kind: 'current' }
  | { readonly kind: 'offset'; readonly offset: bigint }
  /**
   * The first record at or after this time, in milliseconds. Without such a record it is the log's
   * end.
   */
  | { readonly kind: 'time'; readonly timestamp: bigint }
  /** The committed offset plus `by`, which may be negative. */
  | { readonly kind: 'shift'; readonly by: bigint }

export interface NewOffset {
  readonly offset: bigint
  /** A sentence that says why the offset is not the requested one, or was not checked. */
  readonly note?: string
}

/** A partition in which a group gets a new offset. */
export interface ResetTarget extends TopicPartition {
  readonly groupId: string
  /** The committed offset, or null if the group has none. */
  readonly offsetBefore: bigint | null
  readonly goal: ResetGoal
}

/** The offsets of a partition, as ListOffsets would return them. */
export interface LogOffsets {
  readonly logStartOffset: bigint
  readonly highWatermark: bigint
  /**
   * The offset of the first record at or after the goal's time. Undefined if the goal has no time,
   * or there is no such record.
   */
  readonly offsetAtTime: bigint | undefined
}

/**
 * Returns the offsets of a partition's log, or the partition's location if its log is not
 * available.
 */
export type LogLookup = (
  place: TopicPartition,
) => LogOffsets | { readonly location: PartitionLocation | undefined }

/** Returns a partition's name, such as `orders-0`. */
export function partitionNameOf({ topic, partition }: TopicPartition): string {
  return partitionDirName(topic, partition)
}

/**
 * Returns the offset that a goal stands for in one partition. As in Kafka's tool, an offset outside
 * the log is moved to the log's start or end.
 *
 * Throws InvalidArgumentError if the offset depends on a log that is not available, and for a shift
 * without a committed offset.
 */
export function newOffsetOf(target: ResetTarget, logOf: LogLookup): NewOffset {
  const { groupId, goal, offsetBefore } = target
  const name = partitionNameOf(target)
  // To Kafka's clients, a negative offset means that none is committed.
  if (goal.kind === 'current' && offsetBefore !== null && offsetBefore >= 0n)
    return { offset: offsetBefore }
  let wanted = goal.kind === 'offset' ? goal.offset : undefined
  if (goal.kind === 'shift') {
    if (offsetBefore === null) {
      throw new InvalidArgumentError(
        `${name} cannot be shifted for ${groupId}: the group has no offset there`,
        {
          hint: 'name the other partitions as --topic TOPIC:0,1, or give --to-offset',
        },
      )
    }
    wanted = offsetBefore + goal.by
  }
  const log = logOf(target)
  if ('location' in log) return withoutLog(name, wanted, log.location)
  if (wanted !== undefined) return withinLog(name, wanted, log)
  if (goal.kind === 'time') return { offset: log.offsetAtTime ?? log.highWatermark }
  return { offset: goal.kind === 'earliest' ? log.logStartOffset : log.highWatermark }
}

function withinLog(
  name: string,
  offset: bigint,
  { logStartOffset, highWatermark }: LogOffsets,
): NewOffset {
  if (offset < logStartOffset) {
    const note = `${name} starts at offset ${logStartOffset}, which is taken in place of ${offset}`
    return { offset: logStartOffset, note }
  }
  if (offset <= highWatermark) return { offset }
  const note = `${name} ends at offset ${highWatermark}, which is taken in place of ${offset}`
  return { offset: highWatermark, note }
}

/**
 * Handles a partition whose log is not available. Only an explicit offset can be set, and only if
 * the log is on another broker.
 */
function withoutLog(
  name: string,
  offset: bigint | undefined,
  location: PartitionLocation | undefined,
): NewOffset {
  const absent = `${name} ${location === undefined ? 'has no log' : `is ${locationText(location)}`}`
  if (offset !== undefined && offset >= 0n && location?.kind === 'other-brokers') {
    return { offset, note: `${absent}, so it was not checked that its log has offset ${offset}` }
  }
  throw new InvalidArgumentError(
    `nothing was changed, because ${absent}, and its offsets are not known`,
    {
      hint:
        location?.kind === 'other-brokers'
          ? 'give --to-offset; "kafkats offsets" on its broker shows where the log starts and ends'
          : 'name all log directories of the node, or only the other partitions as --topic TOPIC:0,1',
    },
  )
}
