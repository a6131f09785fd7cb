import { ChurnedMap } from '../../../base/collections/churned-map.ts'
import {
  NOTHING_ASSIGNED,
  partitionCountOf,
  type Assignment,
} from '../../../assignors/assignment.ts'
import { hashSetOrder, javaStringHash, TimelineMap } from '../../../base/collections/java-order.ts'
import { performance } from '../../../base/platform/timers.ts'
import { lastingCopy } from '../../../base/bytes/lasting-copy.ts'
import type { GroupRecord } from '../../../protocol/messages/group-records.ts'
import { sizeOfProtocols } from '../member.ts'
import { coordinatorHash } from '../../../internal-topics/coordinator-partition.ts'
import {
  LEAVING,
  MEMBER_STATES,
  newMember,
  patternOf,
  sizeOfNames,
  topicNamesOf,
  type ConsumerMember,
} from './member.ts'
import { assignmentIn, type ResolvedPattern } from './records.ts'
import { SharedLists } from './shared-lists.ts'
import { SubscriberCounts } from './subscriber-counts.ts'
import type { MemberTimers } from './timers.ts'

/**
 * Assigning: the next heartbeat computes new targets. Reconciling: members give partitions back or wait for them. Stable:
 * all have their targets.
 */
export type ConsumerGroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable'

/** About the memory of an assigned topic: as a target, in a member, and with its holders. */
const TOPIC_BYTES = 400
/** Of a partition there. It is twice what stays in the heap, as the process grows by that much. */
const PARTITION_BYTES = 128
/** Of a topic and of a partition in a target that its member has not taken up. */
const TARGET_TOPIC_BYTES = 112
const TARGET_PARTITION_BYTES = 16
/** Of a name among the {@link SubscriberCounts}. */
const COUNT_BYTES = 64
/** At most. To find out would mean to read each expression with each count. */
const CHAR_BYTES = 2

/**
 * A group of the consumer protocol (KIP-848). It changes only by its records, those that are read at the start as those that
 * are written now, so a restart finds the same group.
 *
 * Held: no partition is assigned to two members.
 *
 * Kafka: coordinator/group/modern/consumer/ConsumerGroup.java, GroupMetadataManager.java (replay)
 */
export class ConsumerGroup {
  readonly type = 'consumer'
  readonly groupId: string
  /** `coordinatorHash` of its id. */
  readonly idHash: number
  readonly #members = new TimelineMap<ConsumerMember>()
  readonly #staticMembers = new ChurnedMap<string, string>()
  readonly #targets = new Map<string, Assignment>()
  readonly #patterns = new TimelineMap<ResolvedPattern>()
  /** What they match together, once it was asked for: there may be thousands of them, and each offset's topic is asked about. */
  #matched: ReadonlySet<string> | undefined
  #topicNames = new SubscriberCounts()
  /** By topic, then partition: who has it or is giving it back. */
  readonly #holders = new ChurnedMap<string, Map<number, string>>()
  readonly #lists = new SharedLists()
  #targetBytes = 0
  /** Counted as targets are. A classic leader may have given one partition to several members, and it has one holder. */
  #assignedBytes = 0
  /** How many members subscribe to each regular expression. They share its string: equal ones take long to compare. */
  readonly #patternCounts = new Map<string, { readonly pattern: string; count: number }>()
  /** Undefined if it has to be counted again. */
  #protocolBytes: number | undefined
  #revision = 0
  #epoch = 0
  #metadataHash = 0n
  #assignmentEpoch = 0
  #assignedAtMs = 0
  #hasPartitionMetadata = false
  /** By member id. */
  readonly timers = new Map<string, MemberTimers>()
  /** `topicsRevision` of the topics that the metadata hash was last compared with. */
  comparedRevision: object | undefined
  /** Raised by each commit of offsets. */
  commitCount = 0
  /** For `GroupUsage`: called with each record. */
  onChange: ((group: ConsumerGroup) => void) | undefined

  constructor(groupId: string) {
    this.groupId = groupId
    this.idHash = coordinatorHash(groupId)
  }

  /** See `GroupCoordinator.assignedAtMs`. */
  get assignedAtMs(): number {
    return this.#assignedAtMs
  }

  /** Raised by each record. */
  get revision(): number {
    return this.#revision
  }

  /** Raised by each change that asks for new targets. */
  get epoch(): number {
    return this.#epoch
  }

  /** Of the subscribed topics. */
  get metadataHash(): bigint {
    return this.#metadataHash
  }

  /** The epoch that the targets were computed for. */
  get assignmentEpoch(): number {
    return this.#assignmentEpoch
  }

  get members(): Pick<TimelineMap<ConsumerMember>, 'size' | 'get' | 'has' | 'keys' | 'values'> {
    return this.#members
  }

  /** By name, whether the topic exists or not. */
  get topicNames(): Pick<SubscriberCounts, 'size' | 'get' | 'keys'> {
    return this.#topicNames
  }

  /** The topics that members name, and those that each expression matches. */
  get topicCount(): number {
    const { size } = this.#topicNames
    return this.#patterns.values().reduce((sum, { topics }) => sum + topics.length, size)
  }

  /** The subscriptions of its members, what they match, and what is assigned; a list that several have counts once. */
  get protocolBytes(): number {
    return (this.#protocolBytes ??= this.#countProtocolBytes())
  }

  #countProtocolBytes(): number {
    const members = this.#members.values()
    const lists = new Set(members.map(({ topicNames }) => topicNames))
    for (const { topics } of this.#patterns.values()) lists.add(topics)
    let bytes = this.#topicNames.size * COUNT_BYTES
    for (const names of lists) bytes += sizeOfNames(names)
    let patternChars = 0
    for (const { classic, topicPattern } of members) {
      bytes += sizeOfProtocols(classic?.supportedProtocols ?? [])
      patternChars += topicPattern?.length ?? 0
    }
    // The key of what it matches may be another string.
    for (const { length } of this.#patternCounts.keys()) patternChars += length
    return bytes + patternChars * CHAR_BYTES + this.#partitionBytes
  }

  get #partitionBytes(): number {
    let held = 0
    for (const { size } of this.#holders.values()) held += TOPIC_BYTES + size * PARTITION_BYTES
    return Math.max(held, this.#targetBytes, this.#assignedBytes)
  }

  /** Whether a change of a member, with these records, adds partitions, targets, or a list of topics that others had shared. */
  growsWith(
    before: ConsumerMember,
    next: ConsumerMember,
    records: readonly GroupRecord[],
  ): boolean {
    if (records.length === 0) return false
    if (partitionCountOf(next.assigned) > partitionCountOf(before.assigned)) return true
    // Not those of `before`, if it takes the place of a static member.
    const { topicNames } = this.#members.get(next.memberId) ?? before
    if (this.#lists.growsWith(topicNames, next.topicNames)) return true
    const sizes = new Map<string, number>()
    for (const { type, key, value } of records) {
      if (type !== 'ConsumerGroupTargetAssignmentMember') continue
      sizes.set(key.memberId, sizeOfTarget(assignmentIn(value?.topicPartitions ?? [])))
    }
    let bytes = this.#targetBytes
    for (const [memberId, size] of sizes) bytes += size - sizeOfTarget(this.#targets.get(memberId))
    return bytes > this.#targetBytes && bytes > this.#partitionBytes
  }

  /** Regular expressions with the topics that they match. */
  get patterns(): Pick<TimelineMap<ResolvedPattern>, 'size' | 'get' | 'has' | 'keys' | 'values'> {
    return this.#patterns
  }

  /** An older Kafka has left a record that nobody needs any more. */
  get hasPartitionMetadata(): boolean {
    return this.#hasPartitionMetadata
  }

  get state(): ConsumerGroupState {
    if (this.#members.size === 0) return 'Empty'
    if (this.#epoch > this.#assignmentEpoch) return 'Assigning'
    const isThere = (member: ConsumerMember): boolean => isReconciled(member, this.#assignmentEpoch)
    return this.#members.values().every(isThere) ? 'Stable' : 'Reconciling'
  }

  staticMember(instanceId: string | null): ConsumerMember | undefined {
    if (instanceId === null) return undefined
    return this.#members.get(this.#staticMembers.get(instanceId) ?? '')
  }

  /** Undefined for a member that no target was computed for. */
  target(memberId: string): Assignment | undefined {
    return this.#targets.get(memberId)
  }

  isHeld(topicId: string, partition: number): boolean {
    return this.#holders.get(topicId)?.has(partition) === true
  }

  subscribersOf(pattern: string): number {
    return this.#patternCounts.get(pattern)?.count ?? 0
  }

  /** Of different regular expressions that members subscribe to, resolved or not. */
  get subscribedPatternCount(): number {
    return this.#patternCounts.size
  }

  isSubscribedTo(topic: string): boolean {
    if (this.#topicNames.get(topic) > 0) return true
    if (this.#patterns.size === 0) return false
    this.#matched ??= new Set(this.#patterns.values().flatMap(({ topics }) => topics))
    return this.#matched.has(topic)
  }

  stopTimers(): void {
    for (const timers of this.timers.values()) timers.stop()
    this.timers.clear()
  }

  /** Takes a record over. @returns whether the group is still there */
  replay(record: GroupRecord): boolean {
    this.#revision++
    this.onChange?.(this)
    switch (record.type) {
      case 'ConsumerGroupMetadata':
        if (record.value === null) return false
        this.#epoch = record.value.epoch
        this.#metadataHash = record.value.metadataHash
        break
      case 'ConsumerGroupPartitionMetadata':
        this.#hasPartitionMetadata = record.value !== null
        break
      case 'ConsumerGroupMemberMetadata':
        this.#replaySubscription(record.key.memberId, record.value)
        break
      case 'ConsumerGroupTargetAssignmentMetadata':
        this.#assignmentEpoch = record.value?.assignmentEpoch ?? -1
        break
      case 'ConsumerGroupTargetAssignmentMember':
        this.#setTarget(
          record.key.memberId,
          record.value && assignmentIn(record.value.topicPartitions),
        )
        break
      case 'ConsumerGroupCurrentMemberAssignment':
        this.#replayProgress(record.key.memberId, record.value)
        break
      case 'ConsumerGroupRegularExpression':
        this.#replayPattern(record.key.regularExpression, record.value)
        break
      default:
    }
    return true
  }

  #replaySubscription(
    memberId: string,
    value: Extract<GroupRecord, { type: 'ConsumerGroupMemberMetadata' }>['value'],
  ): void {
    if (value === null) {
      this.#remove(memberId)
      return
    }
    const { instanceId, rackId, clientId, clientHost, rebalanceTimeoutMs, serverAssignor } = value
    const names = topicNamesOf(value.subscribedTopicNames)
    const { classicMemberMetadata: classic, subscribedTopicRegex: pattern } = value
    this.#put({
      ...(this.#members.get(memberId) ?? newMember(memberId)),
      instanceId,
      rackId,
      clientId,
      clientHost,
      rebalanceTimeoutMs,
      serverAssignor,
      topicNames: this.#lists.find(names) ?? names,
      topicPattern: this.#patternCounts.get(pattern ?? '')?.pattern ?? pattern,
      classic: classic && {
        ...classic,
        // In a record that was read they are part of a buffer that the next read fills.
        supportedProtocols: classic.supportedProtocols.map(({ name, metadata }) => ({
          name,
          metadata: lastingCopy(metadata),
        })),
      },
    })
  }

  #replayProgress(
    memberId: string,
    value: Extract<GroupRecord, { type: 'ConsumerGroupCurrentMemberAssignment' }>['value'],
  ): void {
    const before = this.#members.get(memberId)
    if (value === null) {
      if (before === undefined) return
      const gone = { assigned: NOTHING_ASSIGNED, revoking: NOTHING_ASSIGNED }
      this.#put({ ...before, ...gone, epoch: LEAVING, previousEpoch: LEAVING })
      return
    }
    this.#assignedAtMs = performance.now()
    this.#put({
      ...(before ?? newMember(memberId)),
      epoch: value.memberEpoch,
      previousEpoch: value.previousMemberEpoch,
      state: value.state,
      assigned: assignmentIn(value.assignedPartitions),
      revoking: assignmentIn(value.partitionsPendingRevocation),
    })
  }

  #replayPattern(pattern: string, value: ResolvedPattern | null): void {
    this.#protocolBytes = undefined
    this.#matched = undefined
    this.#patterns.delete(pattern)
    if (value === null) return
    const { topics, version, timestamp } = value
    const ordered = hashSetOrder(topics, javaStringHash)
    // Measured now and remembered, as the lists of members are.
    sizeOfNames(ordered)
    const shared = this.#patternCounts.get(pattern)?.pattern ?? pattern
    this.#patterns.set(shared, { topics: ordered, version, timestamp })
  }

  #setTarget(memberId: string, target: Assignment | null): void {
    this.#protocolBytes = undefined
    this.#targetBytes +=
      sizeOfTarget(target ?? undefined) - sizeOfTarget(this.#targets.get(memberId))
    if (target === null) this.#targets.delete(memberId)
    else this.#targets.set(memberId, target)
  }

  #countNames(before: readonly string[], after: readonly string[]): void {
    if (before === after) return
    // Measured now and remembered: the next count would measure all lists in one step.
    sizeOfNames(after)
    this.#lists.count(before, -1)
    this.#lists.count(after, 1)
    this.#topicNames.add(after, 1)
    this.#topicNames.add(before, -1)
  }

  #countPattern(member: ConsumerMember | undefined, by: 1 | -1): void {
    const pattern = patternOf(member)
    if (pattern === undefined) return
    const entry = this.#patternCounts.get(pattern) ?? { pattern, count: 0 }
    entry.count += by
    if (entry.count > 0) this.#patternCounts.set(pattern, entry)
    else this.#patternCounts.delete(pattern)
  }

  #put(member: ConsumerMember): void {
    const { memberId, instanceId } = member
    this.#countNames(this.#members.get(memberId)?.topicNames ?? [], member.topicNames)
    this.#countPattern(member, 1)
    this.#countPattern(this.#members.get(memberId), -1)
    this.#release(memberId, member.assigned)
    this.#members.set(memberId, member)
    if (instanceId !== null) this.#staticMembers.set(instanceId, memberId)
    for (const assignment of [member.assigned, member.revoking]) {
      this.#assignedBytes += sizeOfTarget(assignment)
      for (const [topicId, partitions] of assignment) {
        let holders = this.#holders.get(topicId)
        if (holders === undefined) this.#holders.set(topicId, (holders = new Map<number, string>()))
        for (const partition of partitions) holders.set(partition, memberId)
      }
    }
  }

  #remove(memberId: string): void {
    this.#countNames(this.#members.get(memberId)?.topicNames ?? [], [])
    this.#countPattern(this.#members.get(memberId), -1)
    this.#release(memberId)
    this.#members.delete(memberId)
    if (this.#members.size === 0) {
      // An empty group may stay for a week, and counts against no limit of bytes.
      this.#topicNames = new SubscriberCounts()
      this.comparedRevision = undefined
    }
    this.timers.get(memberId)?.stop()
    this.timers.delete(memberId)
  }

  /**
   * Nobody holds the member's partitions and instance id, unless another has taken them over.
   * @param next what it takes again at once
   */
  #release(memberId: string, next = NOTHING_ASSIGNED): void {
    this.#protocolBytes = undefined
    const member = this.#members.get(memberId)
    if (member === undefined) return
    const { instanceId } = member
    if (instanceId !== null && this.#staticMembers.get(instanceId) === memberId) {
      this.#staticMembers.delete(instanceId)
    }
    for (const assignment of [member.assigned, member.revoking]) {
      this.#assignedBytes -= sizeOfTarget(assignment)
      for (const [topicId, partitions] of assignment) {
        const kept = next.get(topicId)
        if (kept !== undefined && partitions.every((partition, i) => partition === kept[i]))
          continue
        const holders = this.#holders.get(topicId)
        for (const partition of partitions) {
          if (holders?.get(partition) === memberId) holders.delete(partition)
        }
        if (holders?.size === 0) this.#holders.delete(topicId)
      }
    }
  }
}

function sizeOfTarget(target = NOTHING_ASSIGNED): number {
  return target.size * TARGET_TOPIC_BYTES + partitionCountOf(target) * TARGET_PARTITION_BYTES
}

/** The member has followed the targets of this epoch. */
export function isReconciled({ state, epoch }: ConsumerMember, assignmentEpoch: number): boolean {
  return state === MEMBER_STATES.stable && epoch === assignmentEpoch
}
