import { InvalidArgumentError } from '../../errors.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { whereaboutsText } from '../../internal-topics/placement/notes.ts'
import { type Log, partitionFolderName, type TopicPartition } from '../../storage/index.ts'
import { inspectLog } from '../locate/partition-log.ts'
import type { PartitionPath } from '../locate/resolve-path.ts'
import { offsetsOf } from '../summary/offsets.ts'

/** Where a group is to go on in each partition. */
export type ResetGoal =
  | { readonly kind: 'earliest' | 'latest' }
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

/**
 * The offset that a goal stands for in one partition. As in Kafka's tool, one outside of the log is moved to its start or end.
 *
 * Throws InvalidArgumentError if it depends on records that are not here, and for a shift without a committed offset.
 *
 * @param context.log undefined if the named directories do not have the partition
 */
export function newOffsetOf(
  place: TopicPartition,
  goal: ResetGoal,
  context: {
    readonly node: NodeLayout
    readonly log: PartitionPath | undefined
    readonly offsetBefore: bigint | null
  },
): NewOffset {
  const { node, log: path, offsetBefore } = context
  const name = partitionFolderName(place.topic, place.partition)
  let wanted = goal.kind === 'offset' ? goal.offset : undefined
  if (goal.kind === 'shift') {
    if (offsetBefore === null) {
      throw new InvalidArgumentError(`${name} cannot be shifted: the group has no offset there`, {
        hint: 'name the other partitions as --topic TOPIC:0,1, or give --to-offset',
      })
    }
    wanted = offsetBefore + goal.by
  }
  if (path === undefined) return withoutLog(name, wanted, node.absenceOf(place)?.whereabouts)
  const isOnlyReplica =
    node.topic(place.topic)?.partitions.get(place.partition)?.replicas.length === 1
  return inspectLog(path, (log) => {
    // After a crash the checkpoint is behind, and the only replica moves its high watermark to the log end at once.
    if (isOnlyReplica) log.updateHighWatermark(log.logEndOffset)
    if (wanted !== undefined) return withinLog(name, wanted, log)
    if (goal.kind === 'time') return { offset: offsetAtTime(name, goal.timestamp, log) }
    return { offset: goal.kind === 'earliest' ? log.logStartOffset : log.highWatermark }
  })
}

function withinLog(
  name: string,
  offset: bigint,
  { logStartOffset, highWatermark }: Log,
): NewOffset {
  if (offset < logStartOffset) {
    const note = `${name} starts at offset ${logStartOffset}, which is taken in place of ${offset}`
    return { offset: logStartOffset, note }
  }
  if (offset <= highWatermark) return { offset }
  const note = `${name} ends at offset ${highWatermark}, which is taken in place of ${offset}`
  return { offset: highWatermark, note }
}

function offsetAtTime(name: string, timestamp: bigint, log: Log): bigint {
  const { found, needsRemote, highWatermark } = offsetsOf(log, timestamp)
  if (needsRemote) {
    throw new InvalidArgumentError(
      `the time cannot be looked up in ${name}, because its older records are only in remote storage`,
      { hint: 'name that storage with --remote LOCATION, or give --to-offset' },
    )
  }
  const offset = found?.offset ?? behindLogStart(log, timestamp) ?? highWatermark
  return offset < highWatermark ? offset : highWatermark
}

/**
 * Kafka looks only in the first segment that reaches a time, and finds nothing if those records lie below the log start. The group
 * would then skip all records, so the later segments are searched, as a broker does once retention has removed the first.
 */
function behindLogStart(log: Log, timestamp: bigint): bigint | undefined {
  const { segments, logStartOffset } = log
  if (segments.every(({ largestTimestamp }) => largestTimestamp < timestamp)) return undefined
  for (const batch of log.batches()) {
    if (batch.maxTimestamp < timestamp) continue
    for (const record of batch.records()) {
      if (record.offset >= logStartOffset && record.timestamp >= timestamp) return record.offset
    }
  }
  return undefined
}

/** Only an offset that the user has given can be set for a partition whose log is on another broker. */
function withoutLog(
  name: string,
  offset: bigint | undefined,
  whereabouts: Parameters<typeof whereaboutsText>[0] | undefined,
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
