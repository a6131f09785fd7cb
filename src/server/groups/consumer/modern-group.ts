import { ChurnedMap } from '../../../base/collections/churned-map.ts'
import {
  NOTHING_ASSIGNED,
  countAssignedPartitions,
  type Assignment,
} from '../../../kafka/assignors/assignment.ts'
import { hashSetOrder, javaStringHash, TimelineMap } from '../../../base/collections/java-order.ts'
import { performance } from '../../../base/platform/timers.ts'
import { lastingCopy } from '../../../base/bytes/lasting-copy.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import { sizeOfProtocols } from '../classic-member.ts'
import { coordinatorHash } from '../../../kafka/internal-topics/coordinator-partition.ts'
import {
  LEAVE_EPOCH,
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
 * The approximate memory that an assigned topic takes in a target assignment, in a member and in
 * the map of owners together.
 */
const TOPIC_BYTES = 400
/**
 * The same estimate for an assigned partition. It is twice what stays in the heap, because the
 * process grows by that much.
 */
const PARTITION_BYTES = 128
/**
 * The approximate memory of a topic in a target assignment that its member has not received yet.
 * The next constant is the same for a partition.
 */
const TARGET_TOPIC_BYTES = 112
const TARGET_PARTITION_BYTES = 16
/** The approximate memory of an entry in {@link SubscriberCounts}. */
const COUNT_BYTES = 64
/**
 * The most memory that a character of a regular expression can take. The exact size would require
 * scanning every expression at every recount.
 */
const CHAR_BYTES = 2

/**
 * The members and assignments of a group whose partitions the coordinator assigns: a consumer group
 * (KIP-848) or a share group (KIP-932). It changes only by replaying records, whether they are being
 * loaded or have just been written, so a restart finds the same group. A member's target is the
 * assignment that the assignor has computed for it, and a pattern is a regular expression that
 * members subscribe to. Only consumer groups have patterns and static members.
 *
 * The group also estimates its memory, for the broker-wide limit in server/groups/usage.ts.
 *
 * Kafka: coordinator/group/modern/ModernGroup.java, GroupMetadataManager.java (replay)
 */
export abstract class ModernGroup {
  abstract readonly type: 'consumer' | 'share'
  readonly groupId: string
  /**
   * The `coordinatorHash` of the group id, which determines the group's partition of
   * `__consumer_offsets`.
   */
  readonly idHash: number
  readonly #members = new TimelineMap<ConsumerMember>()
  /** The member id of each static member, by its instance id. */
  readonly #staticMembers = new ChurnedMap<string, string>()
  readonly #targets = new Map<string, Assignment>()
  readonly #patterns = new TimelineMap<ResolvedPattern>()
  /**
   * A cache of the topics that any pattern matches. There may be thousands of patterns, and
   * {@link isSubscribedTo} is called for the topic of each offset.
   */
  #matchedTopics: ReadonlySet<string> | undefined
  #topicNames = new SubscriberCounts()
  /**
   * The id of the member that owns or is still revoking each partition, by topic id and partition.
   */
  readonly #owners = new ChurnedMap<string, Map<number, string>>()
  readonly #lists = new SharedLists()
  #targetBytes = 0
  /**
   * The size of the members' current assignments, estimated in the same way as for targets.
   * `#owners` may understate it, because a classic leader may have given one partition to several
   * members.
   */
  #assignedBytes = 0
  /**
   * The number of members that subscribe to each pattern. They all share the string that is stored
   * here, because equal but distinct strings take long to compare.
   */
  readonly #patternCounts = new Map<string, { readonly pattern: string; count: number }>()
  /** The cached value of {@link protocolBytes}, or undefined if it must be counted again. */
  #protocolBytes: number | undefined
  #revision = 0
  #epoch: number
  #metadataHash = 0n
  #assignmentEpoch: number
  #assignedAtMs = 0
  #hasPartitionMetadata = false
  /** The timers of each member, by member id. */
  readonly timers = new Map<string, MemberTimers>()
  /**
   * The `topicsRevision` of the metadata image against which {@link metadataHash} was last checked.
   * If it is undefined or differs from the current one, the next heartbeat computes the hash again.
   */
  checkedTopicsRevision: object | undefined
  /** The number of offset commits. Work that pauses compares it to detect a commit in between. */
  commitCount = 0

  /** @param epoch the group epoch and the assignment epoch until a record sets them */
  constructor(groupId: string, epoch = 0) {
    this.#epoch = epoch
    this.#assignmentEpoch = epoch
    this.groupId = groupId
    this.idHash = coordinatorHash(groupId)
  }

  /**
   * The time at which a member's current assignment was last recorded, by `performance.now()`, or 0
   * if none was. The test helpers read it.
   */
  get assignedAtMs(): number {
    return this.#assignedAtMs
  }

  /** A counter that rises with each replayed record. */
  get revision(): number {
    return this.#revision
  }

  /** The group epoch, which rises with each change that requires a new target assignment. */
  get epoch(): number {
    return this.#epoch
  }

  /** The hash of the metadata of the subscribed topics. */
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

  /**
   * The number of members that subscribe to each topic by name, whether the topic exists or not.
   */
  get topicNames(): Pick<SubscriberCounts, 'size' | 'get' | 'keys'> {
    return this.#topicNames
  }

  /**
   * The number of topics that members name, plus the number that each pattern matches. A topic may
   * be counted more than once.
   */
  get topicCount(): number {
    const { size } = this.#topicNames
    return this.#patterns.values().reduce((sum, { topics }) => sum + topics.length, size)
  }

  /**
   * The estimated memory of the members' subscriptions, the topics that their patterns match, and
   * the assignments. A list of topics that several members share counts once.
   */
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
    // Each pattern is counted once more, because its key in `#patterns` may be a separate string.
    for (const { length } of this.#patternCounts.keys()) patternChars += length
    return bytes + patternChars * CHAR_BYTES + this.#partitionBytes
  }

  /**
   * The memory of the assignments, as the largest of three estimates: by owners, by targets and by
   * current assignments.
   */
  get #partitionBytes(): number {
    let ownedBytes = 0
    for (const { size } of this.#owners.values()) ownedBytes += TOPIC_BYTES + size * PARTITION_BYTES
    return Math.max(ownedBytes, this.#targetBytes, this.#assignedBytes)
  }

  /**
   * Whether the group's memory grows if a member changes from `before` to `next` with these
   * records. It does if the member gets more partitions, if the targets grow, or if the member
   * stops sharing its list of topics.
   */
  growsWith(
    before: ConsumerMember,
    next: ConsumerMember,
    records: readonly GroupRecord[],
  ): boolean {
    if (records.length === 0) return false
    if (countAssignedPartitions(next.assigned) > countAssignedPartitions(before.assigned))
      return true
    // Use the list that is stored under the new member id, which differs from that of `before` if a
    // static member is being replaced.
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

  /** The resolved patterns, each with the topics that it matches. */
  get patterns(): Pick<TimelineMap<ResolvedPattern>, 'size' | 'get' | 'has' | 'keys' | 'values'> {
    return this.#patterns
  }

  /**
   * Whether the group has an obsolete ConsumerGroupPartitionMetadata record, which an older Kafka
   * has written.
   */
  get hasPartitionMetadata(): boolean {
    return this.#hasPartitionMetadata
  }

  staticMember(instanceId: string | null): ConsumerMember | undefined {
    if (instanceId === null) return undefined
    return this.#members.get(this.#staticMembers.get(instanceId) ?? '')
  }

  /** Returns a member's target assignment, or undefined if none has been computed for it. */
  target(memberId: string): Assignment | undefined {
    return this.#targets.get(memberId)
  }

  /** Whether a member owns the partition or is still revoking it. */
  isOwned(topicId: string, partition: number): boolean {
    return this.#owners.get(topicId)?.has(partition) === true
  }

  subscribersOf(pattern: string): number {
    return this.#patternCounts.get(pattern)?.count ?? 0
  }

  /** The number of distinct patterns that members subscribe to, resolved or not. */
  get subscribedPatternCount(): number {
    return this.#patternCounts.size
  }

  isSubscribedTo(topic: string): boolean {
    if (this.#topicNames.get(topic) > 0) return true
    if (this.#patterns.size === 0) return false
    this.#matchedTopics ??= new Set(this.#patterns.values().flatMap(({ topics }) => topics))
    return this.#matchedTopics.has(topic)
  }

  stopTimers(): void {
    for (const timers of this.timers.values()) timers.stop()
    this.timers.clear()
  }

  /**
   * Applies a record to the group.
   * @returns false if the record is the group's tombstone
   */
  replay(record: GroupRecord): boolean {
    this.#revision++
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
        this.#replayCurrentAssignment(record.key.memberId, record.value)
        break
      case 'ConsumerGroupRegularExpression':
        this.#replayPattern(record.key.regularExpression, record.value)
        break
      // The records of other kinds of groups and of offsets change nothing here.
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
        // The metadata is copied, because in a loaded record it points into a buffer that the next
        // read overwrites.
        supportedProtocols: classic.supportedProtocols.map(({ name, metadata }) => ({
          name,
          metadata: lastingCopy(metadata),
        })),
      },
    })
  }

  #replayCurrentAssignment(
    memberId: string,
    value: Extract<GroupRecord, { type: 'ConsumerGroupCurrentMemberAssignment' }>['value'],
  ): void {
    const before = this.#members.get(memberId)
    if (value === null) {
      if (before === undefined) return
      // The tombstone releases the member's partitions. The member itself stays until the tombstone
      // of its metadata.
      const gone = { assigned: NOTHING_ASSIGNED, revoking: NOTHING_ASSIGNED }
      this.#put({ ...before, ...gone, epoch: LEAVE_EPOCH, previousEpoch: LEAVE_EPOCH })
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
    this.#matchedTopics = undefined
    this.#patterns.delete(pattern)
    if (value === null) return
    const { topics, version, timestamp } = value
    const ordered = hashSetOrder(topics, javaStringHash)
    // `sizeOfNames` caches its result. Measure the list here, so that the next recount need not
    // measure all lists at once.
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
    // `sizeOfNames` caches its result. Measure the list here, so that the next recount need not
    // measure all lists at once.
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

  /**
   * Adds or replaces a member, and updates the counts of subscribers and the owners of partitions.
   */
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
        let owners = this.#owners.get(topicId)
        if (owners === undefined) this.#owners.set(topicId, (owners = new Map<number, string>()))
        for (const partition of partitions) owners.set(partition, memberId)
      }
    }
  }

  #remove(memberId: string): void {
    this.#countNames(this.#members.get(memberId)?.topicNames ?? [], [])
    this.#countPattern(this.#members.get(memberId), -1)
    this.#release(memberId)
    this.#members.delete(memberId)
    if (this.#members.size === 0) {
      // Free this memory, because an empty group may stay for a week and counts against no limit on
      // bytes.
      this.#topicNames = new SubscriberCounts()
      this.checkedTopicsRevision = undefined
    }
    this.timers.get(memberId)?.stop()
    this.timers.delete(memberId)
  }

  /**
   * Releases a member's partitions and instance id, except those that another member has taken
   * over.
   * @param next the assignment that the member is about to get. Topics whose partitions it keeps
   * are skipped.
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
        const owners = this.#owners.get(topicId)
        for (const partition of partitions) {
          if (owners?.get(partition) === memberId) owners.delete(partition)
        }
        if (owners?.size === 0) this.#owners.delete(topicId)
      }
    }
  }
}

function sizeOfTarget(target = NOTHING_ASSIGNED): number {
  return target.size * TARGET_TOPIC_BYTES + countAssignedPartitions(target) * TARGET_PARTITION_BYTES
}

/** Whether a member has fully reached its target assignment of this epoch. */
export function isReconciled({ state, epoch }: ConsumerMember, assignmentEpoch: number): boolean {
  return state === MEMBER_STATES.stable && epoch === assignmentEpoch
}
