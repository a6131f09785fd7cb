import type { Assignment } from '../../../kafka/assignors/assignment.ts'
import { isSameAssignment, NOTHING_ASSIGNED } from '../../../kafka/assignors/assignment.ts'
import { hashSetOrder, javaStringHash } from '../../../base/collections/java-order.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import { isTwoByteString } from '../../long-names.ts'
import type { ClassicMemberMetadata } from '../../../kafka/protocol/messages/consumer-group-member-metadata-value.ts'

/**
 * How far a member has been reconciled with its target assignment. The values are those in its
 * record.
 *
 * Kafka: coordinator/group/modern/MemberState.java
 */
export const MEMBER_STATES = {
  /** The member has its whole target assignment. */
  stable: 0,
  /** The member must revoke partitions before it can proceed. */
  unrevoked: 1,
  /** The member waits for other members to release partitions of its target. */
  unreleased: 2,
} as const

/**
 * The special member epochs of a heartbeat: a member joins, a member leaves, or a static member
 * leaves and intends to return.
 */
export const JOIN_EPOCH = 0
export const LEAVE_EPOCH = -1
export const STATIC_LEAVE_EPOCH = -2

/**
 * A member of a consumer group (KIP-848). The object is immutable, so each change creates a new
 * one.
 *
 * Kafka: modern/consumer/ConsumerGroupMember.java
 */
export interface ConsumerMember {
  readonly memberId: string
  /** The `group.instance.id` of a static member, or null for a dynamic member. */
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly rebalanceTimeoutMs: number
  /** Topics subscribed to by name, in the order of a Java `HashSet`. */
  readonly topicNames: readonly string[]
  /** The regular expression that the member subscribes to. It is empty or null if there is none. */
  readonly topicPattern: string | null
  /** The name of the assignor that the member prefers, or null if it has no preference. */
  readonly serverAssignor: string | null
  /**
   * The session timeout and protocols of a member that uses the classic protocol, or null for any
   * other member.
   */
  readonly classic: ClassicMemberMetadata | null
  readonly epoch: number
  readonly previousEpoch: number
  /** One of {@link MEMBER_STATES}, or an unknown state that a newer Kafka has written. */
  readonly state: number
  /** The partitions that the member may consume at present. */
  readonly assigned: Assignment
  /** The partitions that the member must revoke before it can proceed. */
  readonly revoking: Assignment
}

export function newMember(memberId: string): ConsumerMember {
  return {
    memberId,
    instanceId: null,
    rackId: null,
    clientId: '',
    clientHost: '',
    rebalanceTimeoutMs: -1,
    topicNames: [],
    topicPattern: '',
    serverAssignor: null,
    classic: null,
    epoch: 0,
    previousEpoch: 0,
    state: MEMBER_STATES.stable,
    assigned: NOTHING_ASSIGNED,
    revoking: NOTHING_ASSIGNED,
  }
}

const MANY_NAMES = 1000
/** The results of {@link prepareNames}, keyed by the list of names in the record. */
const orderedNames = new WeakMap<readonly string[], readonly string[]>()

/**
 * Returns topic names in the form of `ConsumerMember.topicNames`: without duplicates, and in the
 * order of a Java `HashSet`.
 */
export function topicNamesOf(names: readonly string[]): readonly string[] {
  return orderedNames.get(names) ?? hashSetOrder([...new Set(names)], javaStringHash)
}

/**
 * Orders and measures the topic names of a member's record ahead of time, if there are many. The
 * results are cached, so the replay of the record, which cannot pause, stays short.
 */
export function* prepareNames({ type, value }: GroupRecord): Generator<void, void, void> {
  if (type !== 'ConsumerGroupMemberMetadata' || value === null) return
  const names = value.subscribedTopicNames
  if (names.length < MANY_NAMES) return
  yield
  const ordered = topicNamesOf(names)
  orderedNames.set(names, ordered)
  sizeOfNames(ordered)
  yield
}

/** The approximate memory of a string's header and of the pointer to it. */
const NAME_BYTES = 24
const sizes = new WeakMap<readonly string[], number>()

/**
 * Estimates the memory that a list of names takes, in bytes. The result is cached for each array.
 */
export function sizeOfNames(names: readonly string[]): number {
  const known = sizes.get(names)
  if (known !== undefined) return known
  const size = names.reduce(
    (sum, name) => sum + NAME_BYTES + name.length * (isTwoByteString(name) ? 2 : 1),
    0,
  )
  sizes.set(names, size)
  return size
}

/** The regular expression that a member subscribes to, if any. */
export function patternOf(member: ConsumerMember | undefined): string | undefined {
  const pattern = member?.topicPattern ?? ''
  return pattern === '' ? undefined : pattern
}

export function isSameSet(some: readonly string[], others: readonly string[]): boolean {
  if (some === others) return true
  if (some.length !== others.length) return false
  const known = new Set(others)
  return some.every((name) => known.has(name))
}

/** Whether two members would have the same ConsumerGroupMemberMetadata record. */
export function isSameSubscription(a: ConsumerMember, b: ConsumerMember): boolean {
  return (
    a.memberId === b.memberId &&
    a.instanceId === b.instanceId &&
    a.rackId === b.rackId &&
    a.clientId === b.clientId &&
    a.clientHost === b.clientHost &&
    a.rebalanceTimeoutMs === b.rebalanceTimeoutMs &&
    a.topicPattern === b.topicPattern &&
    a.serverAssignor === b.serverAssignor &&
    isSameSet(a.topicNames, b.topicNames) &&
    isSameClassic(a.classic, b.classic)
  )
}

function isSameClassic(a: ClassicMemberMetadata | null, b: ClassicMemberMetadata | null): boolean {
  if (a === null || b === null) return a === b
  return (
    a.sessionTimeoutMs === b.sessionTimeoutMs &&
    a.supportedProtocols.length === b.supportedProtocols.length &&
    a.supportedProtocols.every(({ name, metadata }, i) => {
      const other = b.supportedProtocols[i]
      return other?.name === name && other.metadata.equals(metadata)
    })
  )
}

/**
 * Whether two members would have the same value in their ConsumerGroupCurrentMemberAssignment
 * records.
 */
export function isSameCurrentAssignment(a: ConsumerMember, b: ConsumerMember): boolean {
  return (
    a.epoch === b.epoch &&
    a.previousEpoch === b.previousEpoch &&
    a.state === b.state &&
    isSameAssignment(a.assigned, b.assigned) &&
    isSameAssignment(a.revoking, b.revoking)
  )
}
