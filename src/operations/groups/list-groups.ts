/**
 * Lists the groups of a node from its files, with their members, offsets and lag, for the `groups`
 * command. It replays `__consumer_offsets` and `__share_group_state`, and compares the offsets with
 * the logs in the same log directories.
 */
import {
  GroupReplay,
  type GroupType,
  type ReplayedGroup,
} from '../../kafka/internal-topics/groups/replay.ts'
import type { CommittedOffset } from '../../kafka/internal-topics/groups/offset-store.ts'
import {
  ShareStateReplay,
  type SharePartitionState,
} from '../../kafka/internal-topics/groups/share-state.ts'
import { byTopicAndNumber, OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { KafkatsError } from '../../base/errors.ts'
import { isChosen, type Source, type TopicChoice } from '../../sources/locate/source.ts'
import { type SummaryOptions, walkToEnd, yieldToEventLoop } from '../../sources/operation.ts'
import { decidedBatches } from '../../sources/outcomes/decided-batches.ts'
import { memoized } from '../../base/collections/memoized.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import type { Absence } from '../../sources/losses/absence.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import { collectDataError } from '../../sources/collect-data-error.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { inspectOffsets, type OffsetsLookup, type PartitionOffsets } from '../summary/offsets.ts'
import { findEmptyLagReason, type WithoutRecords } from './empty-lag.ts'
import { findFirstUnread, type FirstUnread, lagMsOf, type UnreadRange } from './time-lag.ts'
import { highest } from '../../base/collections/highest.ts'
import { livePartitions, type NodePaths } from '../../sources/locate/cluster/nodes.ts'
import { absenceNotes } from '../../kafka/internal-topics/placement/notes.ts'
import { remoteOffsetsOf } from '../../kafka/internal-topics/placement/tiering.ts'
import {
  type FaultOf,
  onListing,
  PartitionDeletedError,
} from '../../sources/locate/partition/live-partition.ts'
import { reportAbsences, reportMissing } from '../../sources/losses/loss-report.ts'
import { omissionOf } from '../../sources/omission.ts'
import { surveyedNodeOf } from '../../sources/locate/survey.ts'
import type { TopicPartition } from '../../storage/index.ts'

const SHARE_STATE_TOPIC = '__share_group_state'
/** Kafka's default of `offsets.retention.minutes`. */
const OFFSETS_RETENTION_MS = 7n * 24n * 3_600_000n

/**
 * A group's position in one partition, compared with the log. The position is the committed offset,
 * or the start offset of a share group.
 */
export interface GroupOffset {
  readonly topic: string
  readonly partition: number
  /**
   * The offset, or −1 if nothing was committed yet, or a share group has not read the partition.
   */
  readonly offset: bigint
  /** The leader epoch that was committed with the offset, or −1. */
  readonly leaderEpoch: number
  readonly metadata: string
  /** The time of the commit in milliseconds, or −1 without a commit. */
  readonly commitTimestamp: bigint
  /**
   * The offset up to which a consumer can read, or null if the partition is not in these log
   * directories.
   */
  readonly logEndOffset: bigint | null
  /**
   * The offset up to which a `read_committed` consumer can read, which open transactions hold back.
   * Null like `logEndOffset`.
   */
  readonly lastStableOffset: bigint | null
  /**
   * The number of offsets from `offset` to `logEndOffset`, without the records that a share group
   * has completed. Null if it is unknown.
   */
  readonly lag: bigint | null
  /**
   * The age in milliseconds of the first record that the group has not read, or 0 if there is none.
   * Markers and aborted records do not count. It is absent if it is unknown.
   */
  readonly lagMs?: bigint
  /**
   * The reason why the offset or the lag needs attention, or null:
   * - `orphaned`: the partition no longer exists.
   * - `expired`: the group has been gone for longer than a broker keeps offsets by default.
   * - `deleted-records`: the log starts above the offset.
   * - `elsewhere`: the partition is not in these log directories, so the lag is unknown.
   * - `uncommitted`: a member reads the partition and has committed nothing yet, so the lag is
   *   unknown.
   * - `only-markers`: the lag consists of transaction markers, and no committed record is left to
   *   read.
   * - `only-aborted`: the same, but the lag also has aborted records.
   */
  readonly problem:
    | 'orphaned'
    | 'expired'
    | 'deleted-records'
    | 'elsewhere'
    | 'uncommitted'
    | WithoutRecords
    | null
  /**
   * Set if the log ends before the offset. A consumer is then reset, or skips records once the log
   * has grown.
   */
  readonly isBeyondLogEnd?: true
}

export interface GroupMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** The member's partitions, such as `orders-0`. */
  readonly partitions: readonly string[]
}

export interface GroupSummary {
  readonly groupId: string
  readonly type: GroupType
  readonly state: string
  readonly protocolType: string | null
  readonly assignor: string | null
  readonly members: readonly GroupMember[]
  /** The sum of the known lags, or null if none is known. */
  readonly lag: bigint | null
  /**
   * The largest `lagMs` of the offsets. It is absent if none has one, or if an offset with a lag has
   * none, because that one may be the oldest.
   */
  readonly lagMs?: bigint
  readonly offsets: readonly GroupOffset[]
}

export interface NodeGroups {
  readonly groups: readonly GroupSummary[]
  /** The errors for what could not be read. The groups come from the rest. */
  readonly errors: readonly KafkatsError[]
  /** The number of records of the two topics that a newer Kafka wrote, or that are invalid. */
  readonly unreadable: number
  /** The reasons why groups may be missing, one sentence each. */
  readonly notes: readonly string[]
  /**
   * Looks up the first unread record of a log, and the offsets that are missing at its end, which
   * would make its lag wrong.
   */
  readonly ends: Pick<LogEnds, 'absenceAt' | 'firstUnread'>
}

export interface ListGroupsOptions extends SummaryOptions {
  /**
   * The time in milliseconds by which offsets count as expired, and at which the lag in time is
   * taken. The default is the present.
   */
  readonly now?: bigint | undefined
}

/**
 * The groups and topics that the caller will show. Lost offsets are reported only for these, but a
 * damaged log end is reported wherever a group reads.
 */
interface OffsetChoice {
  readonly groupIds?: readonly string[] | undefined
  readonly topics?: readonly TopicChoice[]
}

/**
 * Returns the groups of one node. If the source selects a topic, only the groups that read it are
 * returned. The chosen offsets get their lag in time.
 */
export async function listStoredGroups(
  source: Source,
  options: ListGroupsOptions,
  { groupIds, topics = [] }: OffsetChoice = {},
): Promise<readonly GroupSummary[]> {
  const { now = BigInt(Date.now()), onNote } = options
  const found = await walkToEnd(readNodeGroups(surveyedNodeOf(source), now), options)
  for (const text of found.notes) onNote?.(source.toDisplayText(text))
  const { unreadable } = found
  if (unreadable > 0) {
    const records = unreadable === 1 ? 'record of a group is' : 'records of groups are'
    onNote?.(`${unreadable} ${records} of a newer Kafka, or not valid`)
  }
  for (const error of found.errors) source.omissions.add(omissionOf(error))
  const groups = groupsReading(found.groups, [source])
  const named = groups.filter(({ groupId }) => groupIds?.includes(groupId) ?? true)
  checkLosses(source, { ...found, groups: groupsReading(named, topics) })
  const timed: GroupSummary[] = []
  for (const group of groups) {
    const firstUnread = (each: GroupOffset): FirstUnread | undefined =>
      isAmong(topics, each) ? found.ends.firstUnread(each) : undefined
    const isNamed = groupIds?.includes(group.groupId) ?? true
    timed.push(isNamed ? withTimeLag(group, now, firstUnread) : group)
    options.signal?.throwIfAborted()
    await yieldToEventLoop()
  }
  return timed
}

/**
 * Returns the offsets that a group has yet to read, which may be none. Returns undefined if its lag
 * is unknown or negative.
 */
export function unreadRangeOf(
  { offset, lag, logEndOffset: endOffset, lastStableOffset }: GroupOffset,
  logStartOffset: bigint,
): UnreadRange | undefined {
  if (lag === null || lag < 0n || endOffset === null || lastStableOffset === null) return undefined
  // A share group can have completed all records from its start offset on.
  const startOffset = lag === 0n ? endOffset : highest(offset, logStartOffset)
  return { startOffset, endOffset, lastStableOffset }
}

/** Returns the group with the lag in time of each offset whose first unread record is known. */
export function withTimeLag(
  group: GroupSummary,
  now: bigint,
  firstUnread: (offset: GroupOffset) => FirstUnread | undefined,
): GroupSummary {
  const offsets = group.offsets.map((each) => {
    const lagMs = lagMsOf(firstUnread(each), now)
    return lagMs === undefined ? each : { ...each, lagMs }
  })
  return withOffsets(group, offsets)
}

/** Returns the group with other offsets, and with the lags that follow from them. */
function withOffsets(
  { lagMs: _lagMs, offsets: _offsets, ...group }: GroupSummary,
  offsets: readonly GroupOffset[],
): GroupSummary {
  const isKnown =
    offsets.some(({ lagMs }) => lagMs !== undefined) &&
    offsets.every(({ lag, lagMs }) => lagMs !== undefined || (lag ?? 0n) <= 0n)
  const lagMs = offsets.reduce((most, each) => highest(most, each.lagMs), 0n)
  return { ...group, lag: totalLag(offsets), ...(isKnown && { lagMs }), offsets }
}

/**
 * Reports the lost offsets that affect the result. A loss in the topics that store groups hides
 * commits, and one at the end of a log makes its lag wrong.
 */
function checkLosses(source: Source, { groups, ends }: NodeGroups): void {
  const read = new Set(
    groups.flatMap(({ offsets }) => offsets.map((it) => `${it.topic}-${it.partition}`)),
  )
  source.lostLogs(storesGroups).forEach(source.omissions.add)
  for (const each of livePartitions(source.node())) {
    if (storesGroups(each)) reportMissing(source.omissions, each)
    else if (read.has(each.name)) reportAbsences(source.omissions, each, [ends.absenceAt(each)])
  }
}

/**
 * Returns the groups that read a selected partition, with only their offsets and lag in those
 * partitions. Returns all groups if no topic is selected.
 */
export function groupsReading(
  groups: readonly GroupSummary[],
  choices: readonly TopicChoice[],
): readonly GroupSummary[] {
  if (choices.every(({ topic }) => topic === undefined)) return groups
  return groups.flatMap((group) => {
    const offsets = group.offsets.filter((each) => isAmong(choices, each))
    return offsets.length === 0 ? [] : withOffsets(group, offsets)
  })
}

function isAmong(choices: readonly TopicChoice[], place: TopicPartition): boolean {
  return (
    choices.every(({ topic }) => topic === undefined) ||
    choices.some((each) => isChosen(each, place))
  )
}

/**
 * Reads the groups of a node's log directories from `__consumer_offsets` and `__share_group_state`,
 * and computes their lag from the logs in those directories. Yields the number of bytes read from
 * the two topics so far.
 * @param now the time in milliseconds by which offsets count as expired
 */
export function* readNodeGroups(
  named: NodePaths,
  now: bigint,
  {
    topics = [],
    offsetsAt = inspectOffsets,
  }: { readonly topics?: readonly TopicChoice[]; readonly offsetsAt?: OffsetsLookup } = {},
): Generator<number, NodeGroups, void> {
  const partitions = livePartitions(named)
  const errors: KafkatsError[] = []
  const { replay, shareState, doubts } = yield* replayGroupTopics(partitions, errors)
  const { found, error } = named.node.metadata
  if (error !== undefined) errors.push(error)
  const chosen = partitions.filter((each) => isAmong(topics, each))
  const ends = new LogEnds(chosen, errors, offsetsAt)
  const groups = replay.groups().map((group) => {
    const offsets: GroupOffset[] = []
    const committed = replay.offsets.ofGroup(group.groupId)
    for (const [topic, partitions] of committed) {
      for (const [partition, value] of partitions) {
        const place = { topic, partition }
        offsets.push(groupOffset(place, value, group, { ends, now, image: found?.image }))
      }
    }
    for (const place of group.type === 'Share' ? [] : assignedTo(group.members, found?.image)) {
      const isCommitted = committed.get(place.topic)?.has(place.partition) === true
      if (!isCommitted) offsets.push(uncommittedOffset(place, ends))
    }
    for (const state of group.type === 'Share' ? shareState.ofGroup(group.groupId) : []) {
      offsets.push(shareOffset(state, ends, found?.image))
    }
    const selected = offsets.filter((each) => isAmong(topics, each))
    return summaryOf(group, selected.sort(byTopicAndNumber), found?.image)
  })
  const hasOffsets = partitions.some(({ topic }) => topic === OFFSETS_TOPIC)
  const absent = named.node.absentPartitions().filter(storesGroups)
  const notes = [
    ...(hasOffsets ? [] : [`this directory has no partition of ${OFFSETS_TOPIC}`]),
    ...absenceNotes(absent).map((text) => `${text}; the groups that are kept there are left out`),
  ]
  const unreadable = replay.unreadable + shareState.unreadable
  return { groups, errors, unreadable, ends, notes: [...notes, ...doubts] }
}

/** Returns whether a partition belongs to one of the two topics that store groups. */
export function storesGroups({ topic }: TopicPartition): boolean {
  return topic === OFFSETS_TOPIC || topic === SHARE_STATE_TOPIC
}

/**
 * Replays the partitions that store groups, and yields the number of bytes read so far. Damage is
 * added to `errors`. The result's `doubts` are notes on transactions whose outcome is uncertain.
 */
export function* replayGroupTopics(
  partitions: readonly PartitionPath[],
  errors: KafkatsError[],
): Generator<
  number,
  {
    readonly replay: GroupReplay
    readonly shareState: ShareStateReplay
    readonly doubts: readonly string[]
  },
  void
> {
  const replay = new GroupReplay()
  const shareState = new ShareStateReplay()
  const doubts: string[] = []
  let doneBytes = 0
  for (const each of partitions.filter(storesGroups)) {
    // This runs again if a broker changes the partition meanwhile. That is harmless, because a
    // second replay also leaves the last value of each key.
    const replayOnce = (listed: PartitionPath): { errors: KafkatsError[]; doubts: string[] } => {
      const found = { errors: [] as KafkatsError[], doubts: [] as string[] }
      collectDataError(found.errors, () => {
        for (const batch of decidedBatches(listed, found.errors, (text) =>
          found.doubts.push(text),
        )) {
          if (each.topic === OFFSETS_TOPIC) replay.add(each.partition, batch)
          else shareState.add(batch)
          doneBytes += batch.sizeInBytes
        }
      })
      return found
    }
    const found = collectDataError(errors, () =>
      onListing(each, replayOnce, (it) => it.errors[0]?.message),
    )
    for (const error of found?.errors ?? []) errors.push(error)
    for (const text of found?.doubts ?? []) doubts.push(text)
    yield doneBytes
  }
  return { replay, shareState, doubts }
}

/**
 * Looks up the start and end offsets of the logs that groups read, and opens each log only once.
 */
class LogEnds {
  readonly #partitions: ReadonlyMap<string, PartitionPath>
  readonly #errors: KafkatsError[]
  readonly #offsetsAt: OffsetsLookup
  /**
   * Inspects a log once. `sound` holds what was learned if its end is intact, `absence` the offsets
   * that are missing at its end, and `lastPlainOffset` the offset of a record outside any
   * transaction.
   */
  readonly #endOf = memoized((path: PartitionPath) => {
    const { result, damage, sound, absence } =
      this.#tryOn(
        path,
        (listed) => {
          const found = this.#offsetsAt(listed)
          const { missing, logEndOffset } = found.sound ?? {}
          return {
            ...found,
            absence: ifIntact(() => (missing ?? new MissingOffsets(listed)).atEnd(logEndOffset)),
          }
        },
        (found) => found.damage?.message,
      ) ?? {}
    if (damage !== undefined) this.#errors.push(damage)
    return { offsets: result, absence, lastPlainOffset: sound?.lastPlainOffset }
  })

  constructor(
    partitions: readonly PartitionPath[],
    errors: KafkatsError[],
    offsetsAt: OffsetsLookup,
  ) {
    this.#partitions = new Map(partitions.map((each) => [`${each.topic}-${each.partition}`, each]))
    this.#errors = errors
    this.#offsetsAt = offsetsAt
  }

  has({ topic, partition }: TopicPartition): boolean {
    return this.#partitions.has(`${topic}-${partition}`)
  }

  of({ topic, partition }: TopicPartition): PartitionOffsets | undefined {
    const path = this.#partitions.get(`${topic}-${partition}`)
    return path && this.#endOf(path).offsets
  }

  absenceAt(path: PartitionPath): Absence | undefined {
    return this.#endOf(path).absence
  }

  /**
   * Returns the reason why the offsets from `from` up to `to` hold no committed record, or null if
   * they may hold one.
   */
  withoutRecords(
    { topic, partition }: TopicPartition,
    from: bigint,
    to: bigint,
  ): WithoutRecords | null {
    const path = this.#partitions.get(`${topic}-${partition}`)
    if (path === undefined || from >= to) return null
    const plain = this.#endOf(path).lastPlainOffset
    // The range is known to hold a record outside any transaction, so it need not be read.
    if (plain !== undefined && from <= plain && plain < to) return null
    // A part of the range is only in remote storage, and may hold records there.
    if (from < (remoteOffsetsOf(path.node, path.dir)?.localLogStartOffset ?? from)) return null
    const range = { startOffset: from, endOffset: to }
    return this.#tryOn(path, (listed) => findEmptyLagReason(listed, range)) ?? null
  }

  /**
   * Finds the first record that a group has not read. Damage there is not reported and only leaves
   * the record unknown, because the offsets and their lag are right all the same.
   */
  firstUnread(position: GroupOffset): FirstUnread | undefined {
    const path = this.#partitions.get(`${position.topic}-${position.partition}`)
    const range = unreadRangeOf(position, this.of(position)?.logStartOffset ?? 0n)
    if (path === undefined || range === undefined) return undefined
    const { startOffset, endOffset } = range
    if (startOffset >= endOffset) return 'none'
    const localStart = remoteOffsetsOf(path.node, path.dir)?.localLogStartOffset
    if (startOffset < (localStart ?? startOffset)) return undefined
    return bestEffort(() => onListing(path, (listed) => findFirstUnread(listed, range)))
  }

  /**
   * Runs `work` on a partition. Returns undefined after an error, which is recorded, and for a
   * partition that was deleted meanwhile, whose lag is simply unknown.
   */
  #tryOn<T>(
    path: PartitionPath,
    work: (listed: PartitionPath) => T,
    faultOf?: FaultOf<T>,
  ): T | undefined {
    const errors: KafkatsError[] = []
    const result = collectDataError(errors, () => onListing(path, work, faultOf))
    this.#errors.push(...errors.filter((error) => !(error instanceof PartitionDeletedError)))
    return result
  }
}

/**
 * Returns the start offset of a share group, with the number of records that it has not completed.
 *
 * Kafka: coordinator/group/GroupCoordinatorService.java, `computeShareGroupLagAndBuildResponse`
 */
function shareOffset(
  state: SharePartitionState,
  ends: LogEnds,
  image: MetadataImage | undefined,
): GroupOffset {
  const { topicId, partition, startOffset, leaderEpoch, deliveryCompleteCount, timestamp } = state
  const topic = image?.topicsById.get(topicId)
  const place = { topic: topic?.name ?? topicId, partition }
  const end = ends.of(place)
  const isKnown = end !== undefined && startOffset !== -1n && deliveryCompleteCount !== -1
  let problem: GroupOffset['problem'] = null
  if (image !== undefined && topic?.partitions[partition] === undefined) problem = 'orphaned'
  else if (end !== undefined && startOffset !== -1n && startOffset < end.logStartOffset) {
    problem = 'deleted-records'
  }
  return {
    ...place,
    offset: startOffset,
    leaderEpoch,
    metadata: '',
    commitTimestamp: timestamp,
    logEndOffset: end?.highWatermark ?? null,
    lastStableOffset: end?.lastStableOffset ?? null,
    lag: isKnown ? end.highWatermark - startOffset - BigInt(deliveryCompleteCount) : null,
    problem,
    ...(end !== undefined && startOffset > end.logEndOffset && { isBeyondLogEnd: true }),
  }
}

function groupOffset(
  place: TopicPartition,
  committed: CommittedOffset,
  group: ReplayedGroup,
  context: {
    readonly ends: LogEnds
    readonly now: bigint
    readonly image: MetadataImage | undefined
  },
): GroupOffset {
  const { offset, leaderEpoch, metadata, commitTimestamp } = committed
  const { ends, now, image } = context
  const end = ends.of(place)
  const isKnown = image?.topics.get(place.topic)?.partitions[place.partition] !== undefined
  let problem: GroupOffset['problem'] = null
  if (end === undefined && image !== undefined && !isKnown) problem = 'orphaned'
  else if (isExpired(committed, group, now)) problem = 'expired'
  else if (end !== undefined && offset < end.logStartOffset) problem = 'deleted-records'
  else if (!ends.has(place)) problem = 'elsewhere'
  const readableEndOffset = end === undefined ? null : readableTo(end, offset)
  if (readableEndOffset !== null) problem ??= ends.withoutRecords(place, offset, readableEndOffset)
  return {
    ...place,
    offset,
    leaderEpoch,
    metadata,
    commitTimestamp,
    logEndOffset: readableEndOffset,
    lastStableOffset: end?.lastStableOffset ?? null,
    lag: readableEndOffset === null ? null : readableEndOffset - offset,
    problem,
    ...(end !== undefined && offset > end.logEndOffset && { isBeyondLogEnd: true }),
  }
}

/** Returns the row for a partition that a member reads, and for which the group has no commit. */
function uncommittedOffset(place: TopicPartition, ends: LogEnds): GroupOffset {
  const end = ends.of(place)
  return {
    ...place,
    offset: -1n,
    leaderEpoch: -1,
    metadata: '',
    commitTimestamp: -1n,
    logEndOffset: end?.highWatermark ?? null,
    lastStableOffset: end?.lastStableOffset ?? null,
    lag: null,
    problem: 'uncommitted',
  }
}

/** Yields the partitions that are assigned to the members. */
function* assignedTo(
  members: readonly Pick<ReplayedGroup['members'][number], 'assigned'>[],
  image: MetadataImage | undefined,
): Generator<TopicPartition, void> {
  for (const { topic, topicId, partitions } of members.flatMap(({ assigned }) => assigned)) {
    const name = topic ?? image?.topicsById.get(topicId ?? '')?.name ?? topicId ?? ''
    // A streams task has the partition numbers of its largest topic, so those that a smaller topic
    // lacks are skipped.
    const known = topicId === undefined ? image?.topics.get(name)?.partitions : undefined
    for (const partition of partitions) {
      if (known === undefined || known[partition] !== undefined) yield { topic: name, partition }
    }
  }
}

/**
 * Returns the offset up to which a consumer can read. A killed broker leaves an old high watermark,
 * so a committed offset above it shows that the real one was at least that high.
 */
function readableTo({ highWatermark, logEndOffset }: PartitionOffsets, committed: bigint): bigint {
  return committed > highWatermark && committed <= logEndOffset ? committed : highWatermark
}

/**
 * Returns whether an offset has expired, which happens only in a group without members.
 *
 * Kafka: `offsetExpirationCondition` of ClassicGroup and ConsumerGroup
 */
function isExpired(committed: CommittedOffset, group: ReplayedGroup, now: bigint): boolean {
  if (group.members.length > 0) return false
  if (committed.expireTimestamp !== -1n) return now >= committed.expireTimestamp
  // The offsets of a classic group that has had members expire from the time at which it became
  // empty, and all others from their commit.
  const isEmptied = group.protocolType !== null && group.stateTimestamp !== -1n
  const since = isEmptied ? group.stateTimestamp : committed.commitTimestamp
  return now - since >= OFFSETS_RETENTION_MS
}

function summaryOf(
  group: ReplayedGroup,
  offsets: readonly GroupOffset[],
  image: MetadataImage | undefined,
): GroupSummary {
  const { groupId, type, state, protocolType, assignor } = group

  return {
    groupId,
    type,
    state,
    protocolType,
    assignor,
    members: group.members.map(({ assigned, ...member }) => ({
      ...member,
      partitions: Array.from(
        assignedTo([{ assigned }], image),
        ({ topic, partition }) => `${topic}-${partition}`,
      ),
    })),
    lag: totalLag(offsets),
    offsets,
  }
}

/** Returns the sum of the known lags, or null if none is known. */
export function totalLag(offsets: readonly GroupOffset[]): bigint | null {
  const lags = offsets.flatMap(({ lag }) => lag ?? [])
  return lags.length === 0 ? null : lags.reduce((sum, lag) => sum + lag, 0n)
}
