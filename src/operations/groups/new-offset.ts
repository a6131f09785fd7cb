import { InvalidArgumentError } from '../../base/errors.ts'
import type { Whereabouts } from '../../internal-topics/placement/node-layout.ts'
import { whereaboutsText } from '../../internal-topics/placement/notes.ts'
import { partitionFolderName, type TopicPartition } from '../../storage/index.ts'

/** Where a group is to go on in each partition. */
export type ResetGoal =
  | { readonly kind: 'earliest' | 'latest' }
  /** At the committed offset, even if the log does not have it; without one at the end. */
  | { readonly kind: 'current' }
  | { readonly kind: 'offset'; readonly offset: bigint }
  /** At the first record of this time or later, in milliseconds; without one at the end. */
  | { readonly kind: 'time'; readonly timestamp: bigint }
  /** So many offsets after the committed one; back if it is negative. */
  | { readonly kind: 'shift'; readonly by: bigint }

export interface NewOffset {
  readonly offset: bigint
  /** Why it is not the offset that was asked for, or was not checked. */
  readonly note?: string
}

/** A partition in which a group gets a new offset. */
export interface ResetTarget extends TopicPartition {
  readonly groupId: string
  /** Null if the group had committed none. */
  readonly offsetBefore: bigint | null
  readonly goal: ResetGoal
}

/** What ListOffsets answers for a partition. */
export interface LogOffsets {
  readonly logStartOffset: bigint
  readonly highWatermark: bigint
  /** Of the first record at or after the time of the reset, if it has a time and there is such a record. */
  readonly offsetAtTime: bigint | undefined
}

/** The offsets of a partition's log, or where the log is if they are not known. */
export type LogLookup = (
  place: TopicPartition,
) => LogOffsets | { readonly whereabouts: Whereabouts | undefined }

/** Such as `orders-0`. */
export function nameOf({ topic, partition }: TopicPartition): string {
  return partitionFolderName(topic, partition)
}

/**
 * The offset that a goal stands for in one partition. As in Kafka's tool, one outside of the log is moved to its start or end.
 *
 * Throws InvalidArgumentError if it depends on records that are not here, and for a shift without a committed offset.
 */
export function newOffsetOf(target: ResetTarget, logOf: LogLookup): NewOffset {
  const { groupId, goal, offsetBefore } = target
  const name = nameOf(target)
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
  if ('whereabouts' in log) return withoutLog(name, wanted, log.whereabouts)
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

/** Only an offset that the user has given can be set for a partition whose log is on another broker. */
function withoutLog(
  name: string,
  offset: bigint | undefined,
  whereabouts: Whereabouts | undefined,
): NewOffset {
  const absent = `${name} ${whereabouts === undefined ? 'has no log' : `is ${whereaboutsText(whereabouts)}`}`
  if (offset !== undefined && offset >= 0n && whereabouts?.kind === 'other-brokers') {
    return { offset, note: `${absent}, so it was not checked that its log has offset ${offset}` }
  }
  throw new InvalidArgumentError(
    `nothing was changed, because ${absent}, and its offsets are not known`,
    {
      hint:
        whereabouts?.kind === 'other-brokers'
          ? 'give --to-offset; "kafkats offsets" on its broker shows where the log starts and ends'
          : 'name all log directories of the node, or only the other partitions as --topic TOPIC:0,1',
    },
  )
}
