import type { Assignment } from '../../../assignors/assignment.ts'
import { isSameAssignment, NOTHING_ASSIGNED } from '../../../assignors/assignment.ts'
import { hashSetOrder, javaStringHash } from '../../../base/collections/java-order.ts'
import type { GroupRecord } from '../../../protocol/messages/group-records.ts'
import { isWide } from '../../long-names.ts'
import type { ClassicMemberMetadata } from '../../../protocol/messages/consumer-group-member-metadata-value.ts'

/** How far a member has followed its target, by the numbers in its record. Kafka: coordinator/group/modern/MemberState.java */
export const MEMBER_STATES = {
  /** It has all of it. */
  stable: 0,
  /** It must give partitions back first. */
  unrevoked: 1,
  /** Others must. */
  unreleased: 2,
} as const

/** The epoch of who joins, who leaves, and which static member leaves for a moment. */
export const JOINING = 0
export const LEAVING = -1
export const LEAVING_STATIC = -2

/** A member of a consumer group. Never changed in place. Kafka: modern/consumer/ConsumerGroupMember.java */
export interface ConsumerMember {
  readonly memberId: string
  /** Of a static member, else null. */
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly rebalanceTimeoutMs: number
  /** Topics subscribed to by name, in the order of a Java `HashSet`. */
  readonly topicNames: readonly string[]
  /** The regular expression subscribed to; empty or null without one. */
  readonly topicPattern: string | null
  /** The assignor that it prefers. */
  readonly serverAssignor: string | null
  /** Of a member that speaks the classic protocol, else null. */
  readonly classic: ClassicMemberMetadata | null
  readonly epoch: number
  readonly previousEpoch: number
  /** One of {@link MEMBER_STATES}; a newer Kafka may know more. */
  readonly state: number
  /** What it may read from now. */
  readonly assigned: Assignment
  /** What it must give back before it goes on. */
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
const prepared = new WeakMap<readonly string[], readonly string[]>()

/** Names as a member holds them. */
export function topicNamesOf(names: readonly string[]): readonly string[] {
  return prepared.get(names) ?? hashSetOrder([...new Set(names)], javaStringHash)
}

/** Orders and measures many names in a step of their own, before their record is taken over. */
export function* prepareNames({ type, value }: GroupRecord): Generator<void, void, void> {
  if (type !== 'ConsumerGroupMemberMetadata' || value === null) return
  const names = value.subscribedTopicNames
  if (names.length < MANY_NAMES) return
  yield
  const ordered = topicNamesOf(names)
  prepared.set(names, ordered)
  sizeOfNames(ordered)
  yield
}

/** A string's header and the place of its address, roughly. */
const NAME_BYTES = 24
const sizes = new WeakMap<readonly string[], number>()

/** The memory that a list of names takes. */
export function sizeOfNames(names: readonly string[]): number {
  const known = sizes.get(names)
  if (known !== undefined) return known
  const size = names.reduce(
    (sum, name) => sum + NAME_BYTES + name.length * (isWide(name) ? 2 : 1),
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

/** What the record of a member's subscription holds is the same. */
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

/** What the record of a member's assignment holds is the same. */
export function isSameProgress(a: ConsumerMember, b: ConsumerMember): boolean {
  return (
    a.epoch === b.epoch &&
    a.previousEpoch === b.previousEpoch &&
    a.state === b.state &&
    isSameAssignment(a.assigned, b.assigned) &&
    isSameAssignment(a.revoking, b.revoking)
  )
}
