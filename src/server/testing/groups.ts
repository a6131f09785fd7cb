/**
 * Inspects groups at their coordinators for the test functions `groupAssigned` and
 * `groupCaughtUp`. A check returns a sentence on what is still missing, which becomes the message
 * of a timeout, or undefined when it passes.
 */
import { inspect } from 'node:util'
import { type Assignment, NOTHING_ASSIGNED } from '../../kafka/assignors/assignment.ts'
import { runToCompletion } from '../../base/concurrency/steps.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { CONSUMER_PROTOCOL_TYPE } from '../groups/classic-group.ts'
import { readAssignment } from '../groups/consumer/embedded-protocol.ts'
import { type Partition, partitionKey } from '../replicas/partition.ts'
import type { BrokerServices } from '../services.ts'
import { isFinished } from '../share/in-flight.ts'
import type { ShareGroups } from '../share/share-groups.ts'
import { visibleRecords } from './read.ts'
import { findLeaderReplica, type TestTarget } from './test-target.ts'

/** A message names at most this many lagging partitions. */
const NAMED_PARTITIONS = 5

/** A group of any type, with the broker that coordinates it. */
interface FoundGroup {
  readonly isShareGroup: boolean
  readonly coordinator: BrokerServices
  readonly state: string
  readonly members: readonly { readonly memberId: string; readonly clientId: string }[]
  /** Decodes the members' assignments, in the order of the members. */
  readonly assignments: () => readonly Assignment[]
}

/** @returns a sentence if none of the brokers has the group */
function findGroup(brokers: readonly BrokerServices[], groupId: string): FoundGroup | string {
  for (const coordinator of brokers) {
    const { groups } = coordinator
    const classic = groups.describe(groupId)
    if (classic === undefined) return `there is no group ${inspect(groupId)}`
    // An object describes a classic group. Otherwise the result is the group's type, or the name
    // of an error, as from a broker that is not its coordinator.
    if (typeof classic === 'object') {
      const consumers = classic.protocolType === CONSUMER_PROTOCOL_TYPE ? classic.members : []
      const assignments = (): Assignment[] =>
        consumers.map(({ assignment }) => decoded(assignment, coordinator))
      return { ...classic, isShareGroup: false, coordinator, assignments }
    }
    const isShareGroup = classic === 'share'
    const group = isShareGroup
      ? groups.describeShareGroup(groupId)
      : groups.describeConsumerGroup(groupId)
    if (typeof group !== 'object') continue
    // A share group is Stable even while its members have yet to get their assignments.
    const isBehind = group.members.some(({ epoch }) => epoch !== group.epoch)
    return {
      members: group.members,
      isShareGroup,
      coordinator,
      state: isShareGroup && isBehind ? 'Reconciling' : group.state,
      assignments: () => group.members.map((each) => each.assigned),
    }
  }
  return `no running broker has a group ${inspect(groupId)}`
}

/** A partition that is assigned to a member of a group. */
export interface AssignedPartition {
  readonly clientId: string
  readonly topic: string
  readonly partition: number
}

/** A group that has members. */
export interface LiveGroup {
  readonly groupId: string
  readonly isStable: boolean
  readonly memberIds: readonly string[]
  /** See `GroupCoordinator.assignedAtMs`. */
  readonly assignedAtMs: number
  readonly partitions: readonly AssignedPartition[]
  /** For a share group, whether it has a start offset in all of `partitions`, which its first fetch sets. */
  readonly hasStarted: boolean | undefined
}

/**
 * Returns the groups that have members, except those of a coordinator that is loading or closed.
 */
export function liveGroups(brokers: readonly BrokerServices[]): LiveGroup[] {
  return brokers.flatMap((broker) => {
    const groupIds = runToCompletion(broker.groups.listIds())
    if (typeof groupIds === 'string') return []
    return groupIds.flatMap((groupId) => {
      const group = findGroup([broker], groupId)
      if (typeof group === 'string' || group.members.length === 0) return []
      const partitions = assignedPartitions(group)
      const hasStart = ({ topic, partition }: AssignedPartition): boolean => {
        const topicId = broker.metadata.image.topics.get(topic)?.topicId ?? ''
        return broker.shares?.lag({ groupId, topicId, partition }) !== undefined
      }
      return {
        groupId,
        isStable: group.state === 'Stable',
        memberIds: group.members.map(({ memberId }) => memberId),
        assignedAtMs: broker.groups.assignedAtMs(groupId),
        partitions,
        hasStarted: group.isShareGroup ? partitions.every(hasStart) : undefined,
      }
    })
  })
}

/**
 * Returns the reason why a group does not count as assigned, or undefined; see
 * `TestFunctions.groupAssigned`.
 */
export function pendingAssignment(
  target: TestTarget,
  groupId: string,
  memberCount: number | undefined,
): string | undefined {
  const group = findGroup(target.brokers(), groupId)
  if (typeof group === 'string') return group
  const text = stateText(groupId, group)
  if (memberCount !== undefined && group.members.length !== memberCount)
    return `${text}, not ${memberCount}`
  if (group.state !== 'Stable') return text
  return assignedTopics(group).length > 0 ? undefined : `${text}, and has no partitions`
}

/**
 * Returns a description of the records that a group has yet to commit or acknowledge, or undefined; see
 * `TestFunctions.groupCaughtUp`.
 */
export function pendingLag(target: TestTarget, groupId: string): string | undefined {
  const group = findGroup(target.brokers(), groupId)
  if (typeof group === 'string') return group
  const text = stateText(groupId, group)
  if (group.state !== 'Stable' && group.state !== 'Empty') return text
  const { groups, shares } = group.coordinator
  const offsets = [...groups.eachOffset(groupId)]
  const shared = [...(groups.shareOffsets?.lags(groupId) ?? [])]
  const committed = new Map(
    offsets.map((each) => [partitionKey(each.topic, each.partition), each.offset]),
  )
  const topics = new Set(
    group.state === 'Empty'
      ? [...offsets, ...shared].map(({ topic }) => topic)
      : assignedTopics(group),
  )
  if (topics.size === 0) return `${text}, and has no partitions`
  const lagOf = (partition: Partition): string | undefined =>
    group.isShareGroup && shares !== undefined
      ? shareLagText(partition, shares, groupId)
      : lagText(partition, committed.get(partition.key))
  const lags: string[] = []
  for (const topic of topics) {
    for (const index of target.image().topics.get(topic)?.partitions.keys() ?? []) {
      const leader = findLeaderReplica(target, topic, index)
      const lag = typeof leader === 'string' ? leader : lagOf(leader.partition)
      if (lag === undefined) continue
      if (lags.length === NAMED_PARTITIONS) return [text, ...lags, 'and more'].join('; ')
      lags.push(lag)
    }
  }
  return lags.length === 0 ? undefined : [text, ...lags].join('; ')
}

/**
 * Describes a group's lag in one partition, or returns undefined if there is none. Markers and
 * aborted records are no lag, because not every client commits past them.
 */
function lagText({ key, log }: Partition, committed = -1n): string | undefined {
  const { logEndOffset, highWatermark, lastStableOffset } = log
  if (committed >= logEndOffset) return undefined
  const position = committed < 0n ? 'no offset' : `offset ${committed}`
  const text = `${key} ends at ${logEndOffset}, and ${position} is committed`
  if (lastStableOffset < highWatermark) return `${text} (a transaction is open)`
  const [unread] = visibleRecords(log, committed)
  return unread === undefined && highWatermark === logEndOffset ? undefined : text
}

/** Like {@link lagText}, for a share group. Only a `read_committed` one skips aborted records. */
function shareLagText(
  { key, log, topicId, partition }: Partition,
  shares: ShareGroups,
  groupId: string,
): string | undefined {
  const sharePartition = { groupId, topicId, partition }
  const [lag, state] = [shares.lag(sharePartition), shares.summary(sharePartition)]
  if (lag === 0n || log.logStartOffset === log.logEndOffset) return undefined
  const end = `${key} ends at ${log.logEndOffset}`
  if (lag === undefined || typeof state !== 'object') return `${end}, and has not been fetched`
  const text = `${end}, with a lag of ${lag}`
  if (log.lastStableOffset < log.highWatermark) return `${text} (a transaction is open)`
  const finished = state.stateBatches.filter(isFinished)
  const records = visibleRecords(log, state.startOffset, shares.settingsOf(groupId).isolation)
  const isDone = records.every(({ offset }) =>
    finished.some(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset),
  )
  return isDone ? undefined : text
}

function assignedTopics(group: FoundGroup): string[] {
  return assignedPartitions(group).map(({ topic }) => topic)
}

function assignedPartitions({
  assignments,
  coordinator,
  members,
}: FoundGroup): AssignedPartition[] {
  return assignments().flatMap((assignment, i) =>
    [...assignment].flatMap(([topicId, partitions]) => {
      const topic = coordinator.metadata.image.topicsById.get(topicId)?.name
      const clientId = members[i]?.clientId ?? ''
      if (topic === undefined) return []
      return Array.from(partitions, (partition) => ({ clientId, topic, partition }))
    }),
  )
}

function decoded(assignment: Buffer, { metadata }: BrokerServices): Assignment {
  // A group's leader may send any bytes, and they must not fail a wait for another group or a reset.
  return ifIntact(() => readAssignment(assignment, metadata.image).assignment) ?? NOTHING_ASSIGNED
}

function stateText(groupId: string, { state, members: { length } }: FoundGroup): string {
  return `the group ${inspect(groupId)} is ${state} with ${length} member${length === 1 ? '' : 's'}`
}
