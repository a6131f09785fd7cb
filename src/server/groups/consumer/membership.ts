import {
  type Assignment,
  isSameAssignment,
  partitionCountOf,
} from '../../../assignors/assignment.ts'
import { randomUuid } from '../../../base/bytes/uuid.ts'
import type { ConsumerGroupHeartbeatRequest } from '../../../protocol/messages/consumer-group-heartbeat-request.ts'
import type { GroupRecord } from '../../../protocol/messages/group-records.ts'
import type { Clock } from '../../scheduling/clock.ts'
import type { MetadataImage } from '../../../internal-topics/metadata/image.ts'
import type { ClassicGroup } from '../classic-group.ts'
import { leavingAtOnce } from '../leaving.ts'
import { groupTombstone } from '../records.ts'
import type { GroupTable } from '../table.ts'
import { retryIfChanged, type Steps } from '../../../base/concurrency/steps.ts'
import { TOO_LARGE, type GroupBatch } from '../log.ts'
import { admit, staticMemberOf, unknownMember } from './admission.ts'
import { advance } from './advance.ts'
import {
  isTooLargeToDowngrade,
  isTooLargeToUpgrade,
  downgraded,
  upgraded,
  upgradeRefusal,
} from './conversion.ts'
import { ConsumerGroup } from './group.ts'
import { HeartbeatQueue } from './heartbeat-queue.ts'
import {
  isSameSet,
  isSameSubscription,
  JOINING,
  LEAVING,
  LEAVING_STATIC,
  MEMBER_STATES,
  patternOf,
  prepareNames,
  sizeOfNames,
  topicNamesOf,
  type ConsumerMember,
} from './member.ts'
import type { PatternResolver } from './pattern-resolver.ts'
import {
  consumerGroupTombstones,
  epochRecord,
  memberRecord,
  memberTombstones,
  patternTombstone,
  progressRecord,
} from './records.ts'
import { GroupRefusal, refuseChangingGroup } from './refusal.ts'
import { membershipWith, metadataHashOf } from './subscriptions.ts'
import { MemberTimers } from './timers.ts'

/** The record of a member with so many takes under a millisecond. */
const FEW_PARTITIONS = 1000

/** Pause before a member is taken out again, if its records could not be written. */
const RETRY_MS = 500
/** The hash of so many topics takes up to 20 ms. */
const HASHED_AT_ONCE = 5000

/** Settings of consumer groups; functions because they may be altered. */
export interface ConsumerGroupSettings {
  /** Names, the default first. */
  readonly assignors: () => readonly string[]
  /** Members of a group. */
  readonly maxSize: () => number
  /** Members of a classic group. */
  readonly maxClassicSize: () => number
  readonly sessionTimeoutMs: (groupId: string) => number
  readonly heartbeatIntervalMs: (groupId: string) => number
  /** Whether groups with members change from the classic protocol to this one, or back. */
  readonly allows: (conversion: 'upgrade' | 'downgrade') => boolean
}

export interface HeartbeatRequest extends ConsumerGroupHeartbeatRequest {
  readonly clientId: string
  readonly clientHost: string
  /** Whether the member may know of a topic that its regular expression matches. */
  readonly maySee?: ((topic: string) => boolean) | undefined
  /** Why its regular expression is not valid. */
  readonly patternFault?: string | undefined
}

export interface HeartbeatAnswer {
  readonly memberId: string
  readonly memberEpoch: number
  /** 0 for who leaves. */
  readonly heartbeatIntervalMs: number
  /** Null if the member knows it already. */
  readonly assignment: Assignment | null
}

export interface ConsumerMembershipOptions {
  readonly table: GroupTable
  readonly clock: Clock
  readonly image: () => MetadataImage
  readonly settings: ConsumerGroupSettings
  readonly patterns: PatternResolver
  /** Of the subscriptions and protocols of all members together. */
  readonly maxProtocolBytes: number
  /** A classic group has become a consumer group, or the other way round. */
  readonly onConverted: (
    classic: ClassicGroup,
    conversion: 'upgrade' | 'downgrade' | 'replace',
  ) => void
}

/**
 * Members of consumer groups: heartbeats, by which they join, follow their targets and leave, and time limits. An operation
 * makes records, writes them in one batch and answers; a refused one changes nothing.
 *
 * Kafka: coordinator/group/GroupMetadataManager.java (consumerGroup… methods)
 */
export class ConsumerMembership {
  readonly options: ConsumerMembershipOptions
  /** By group: who has exceeded a time limit a moment ago. */
  readonly #late = new Map<string, Set<string>>()
  readonly #queue = new HeartbeatQueue()

  constructor(options: ConsumerMembershipOptions) {
    this.options = options
  }

  /** @throws GroupRefusal */
  heartbeat(request: HeartbeatRequest): Steps<HeartbeatAnswer> {
    return this.inOrder(request, () => this.#handle(request))
  }

  /**
   * Other heartbeats and joins of the group wait for the work; after any other change of the group it begins again.
   * @param work plans in steps and writes in the last one
   * @throws GroupRefusal if the group keeps changing
   */
  inOrder<Result>(
    request: { readonly groupId: string; readonly memberId: string },
    work: () => Steps<Result>,
  ): Steps<Result> {
    const { table } = this.options
    const stateOf = (): readonly unknown[] => table.stateOf(request.groupId)
    const refuse = (): never => {
      const group = table.refusal(request.groupId) ?? table.find(request.groupId)
      if (typeof group === 'object' && group.type === 'consumer') {
        // Who is refused is not silent.
        const member = group.members.get(request.memberId)
        if (member !== undefined) this.restartSession(group, member)
      }
      return refuseChangingGroup()
    }
    return this.#queue.inOrder(request, retryIfChanged(stateOf, work, refuse))
  }

  *#handle(request: HeartbeatRequest): Steps<HeartbeatAnswer> {
    const { groupId, memberEpoch } = request
    const refusal = this.options.table.refusal(groupId)
    if (refusal !== undefined) throw new GroupRefusal(refusal, '')
    if (memberEpoch === LEAVING || memberEpoch === LEAVING_STATIC) return this.#leave(request)
    return yield* this.#stay(request)
  }

  /** A member joins, or is heard of again. */
  *#stay(request: HeartbeatRequest): Steps<HeartbeatAnswer> {
    const { memberEpoch } = request
    const { table, settings, patterns } = this.options
    const image = this.options.image()
    const { groupId, instanceId, topicPartitions: owned } = request
    const isJoining = memberEpoch === JOINING
    const records: GroupRecord[] = []
    const { group, classic } = yield* this.#groupFor(groupId, isJoining, records)
    this.#checkRoom(group, request)
    const memberId = request.memberId === '' ? randomUuid() : request.memberId
    const claim = { memberId, epoch: memberEpoch, instanceId, owned, isJoining }
    const admitted = admit(group, claim, records)
    const { member } = admitted
    const updated = withRequest(member, request)
    if (request.subscribedTopicNames !== null) yield
    if (!isSameSubscription(updated, member)) records.push(memberRecord(groupId, updated))
    const isResolved = patterns.change(group, member, updated, request.patternFault, records)
    const isChanged =
      group.epoch === 0 || isResolved || !isSameSet(updated.topicNames, member.topicNames)
    const next = yield* advance(
      {
        group,
        admitted,
        updated,
        isChanged,
        owned,
        image,
        fallbackAssignor: settings.assignors()[0] ?? '',
      },
      records,
    )
    for (const record of records) yield* prepareNames(record)
    if (records.length > 0) yield
    const batch = yield* table.encode(groupId, records)
    // Other groups may have taken the room meanwhile.
    this.#checkRoom(group, request)
    if (classic !== undefined || group.growsWith(member, next, records))
      this.#checkGrowth(group, member)
    const isStale = patterns.isStale(group, member, updated)
    const written = this.write(group, records, { batch, image })
    if (classic !== undefined) this.#converted(classic, written)
    this.restartSession(written, next)
    this.#limitRevocation(written, updated, next)
    if (isStale) patterns.resolve(groupId, request.maySee)
    const isFull =
      request.rebalanceTimeoutMs !== -1 &&
      (request.subscribedTopicNames !== null || request.subscribedTopicRegex !== null) &&
      owned !== null
    const isNews = isJoining || isFull || !isSameAssignment(member.assigned, next.assigned)
    return {
      memberId,
      memberEpoch: next.epoch,
      heartbeatIntervalMs: settings.heartbeatIntervalMs(groupId),
      assignment: isNews ? next.assigned : null,
    }
  }

  /**
   * The group that a heartbeat is for. An empty classic group gives way to a new one, one with members becomes a consumer group.
   * @param records gets what that takes
   */
  *#groupFor(
    groupId: string,
    isJoining: boolean,
    records: GroupRecord[],
  ): Steps<{ readonly group: ConsumerGroup; readonly classic?: ClassicGroup }> {
    const { table, settings, image } = this.options
    const known = table.find(groupId)
    if (known?.type === 'consumer') return { group: known }
    if (!isJoining || !table.others.givesWay(groupId, image())) {
      const reason =
        known === undefined
          ? `Consumer group ${groupId} not found.`
          : `Group ${groupId} is not a consumer group.`
      throw new GroupRefusal('GROUP_ID_NOT_FOUND', reason)
    }
    if (known === undefined) return { group: new ConsumerGroup(groupId) }
    records.push(...table.others.tombstonesOf(groupId), groupTombstone(groupId))
    if (known.state === 'Empty') return { group: new ConsumerGroup(groupId) }
    const refuse = (reason: string): GroupRefusal => upgradeRefusal(groupId, reason)
    if (!settings.allows('upgrade')) throw refuse('online upgrade is disabled')
    if (!known.usesConsumerProtocol) {
      throw refuse('the group does not use the consumer embedded protocol')
    }
    if (known.members.size > settings.maxSize()) {
      throw refuse('the group size exceeds the consumer group maximum size')
    }
    if (isTooLargeToUpgrade(known)) throw refuse('its members do not fit into one batch of records')
    const group = new ConsumerGroup(groupId)
    for (const record of yield* upgraded(known, image())) {
      records.push(record)
      yield* prepareNames(record)
      group.replay(record)
      yield
    }
    return { group, classic: known }
  }

  /** @throws GroupRefusal if there are too many groups or members, or all members together say too much */
  #checkRoom(group: ConsumerGroup, request: HeartbeatRequest): void {
    const { table, maxProtocolBytes } = this.options
    const { groupId, memberId, subscribedTopicNames: names } = request
    const { topicNames = [], topicPattern = null } = group.members.get(memberId) ?? {}
    const pattern = request.subscribedTopicRegex
    // Even a short name may stand for thousands of partitions.
    const known = new Set(names === null ? [] : topicNames)
    const isMore =
      names?.some((name) => !known.has(name)) === true ||
      (pattern !== null && pattern !== '' && pattern !== topicPattern)
    if (isMore && table.usage.protocolBytes + sizeOfNames(names ?? []) > maxProtocolBytes) {
      const reason = 'The members of all groups subscribe to too many topics.'
      throw new GroupRefusal('GROUP_MAX_SIZE_REACHED', reason)
    }
    if (table.find(groupId) === undefined && !table.usage.hasRoom(groupId)) {
      throw new GroupRefusal('GROUP_MAX_SIZE_REACHED', 'There are too many groups.')
    }
    this.checkSize(group, memberId)
  }

  /** A group also grows without a new name. @throws GroupRefusal if there is no room: the member keeps what it has, and asks again */
  #checkGrowth(group: ConsumerGroup, before: ConsumerMember): void {
    const { table, maxProtocolBytes } = this.options
    if (table.usage.protocolBytes <= maxProtocolBytes) return
    const limit = "the groups' members hold too many partitions, so no more are assigned"
    table.usage.warnOnce(limit, 'stop some consumers')
    const isMember = table.find(group.groupId) === group && group.members.has(before.memberId)
    if (isMember) this.restartSession(group, before)
    throw new GroupRefusal('COORDINATOR_LOAD_IN_PROGRESS', 'Groups have too many partitions.')
  }

  /** @throws GroupRefusal if the group has no place for another member */
  checkSize(group: ConsumerGroup, memberId: string): void {
    const { settings, table } = this.options
    if (memberId !== '' && group.members.has(memberId)) return
    const most = settings.maxSize()
    if (
      group.members.size >= most ||
      !table.usage.makeRoomForMember(group.groupId, table.find(group.groupId))
    ) {
      throw new GroupRefusal(
        'GROUP_MAX_SIZE_REACHED',
        `The consumer group has reached its maximum capacity of ${most} members.`,
      )
    }
  }

  /** Writes the records of a plan in one batch and takes them over. @throws GroupRefusal if that fails; nothing has changed then */
  write(
    { groupId }: ConsumerGroup,
    records: readonly GroupRecord[],
    planned: { readonly batch: GroupBatch; readonly image: MetadataImage },
  ): ConsumerGroup {
    const { table } = this.options
    table.write(groupId, records, planned.batch)
    const group = table.find(groupId)
    if (group?.type !== 'consumer')
      throw new Error(`group ${groupId} has not become a consumer group`)
    // Topics that have changed since the plan are noticed by the next heartbeat.
    group.comparedRevision = planned.image.topicsRevision
    return group
  }

  #converted(classic: ClassicGroup, group: ConsumerGroup): void {
    this.options.onConverted(classic, 'upgrade')
    for (const member of group.members.values()) this.restartSession(group, member)
  }

  #leave(request: HeartbeatRequest): HeartbeatAnswer {
    const { groupId, memberId, instanceId, memberEpoch } = request
    const group = this.options.table.find(groupId)
    if (group?.type !== 'consumer') {
      const reason = group === undefined ? 'not found' : 'is not a consumer group'
      throw new GroupRefusal('GROUP_ID_NOT_FOUND', `Group ${groupId} ${reason}.`)
    }
    const answer = { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null }
    const member =
      instanceId === null
        ? group.members.get(memberId)
        : staticMemberOf(group, instanceId, memberId)
    if (member === undefined) throw unknownMember(group, memberId)
    if (memberEpoch === LEAVING) {
      this.fence(group, [member])
    } else if (
      member.epoch !== LEAVING_STATIC ||
      partitionCountOf(member.assigned) <= FEW_PARTITIONS
    ) {
      // Kafka writes the same record again for a member that is away, however large it is.
      const away = { ...member, epoch: LEAVING_STATIC, revoking: new Map<string, number[]>() }
      this.options.table.write(groupId, [progressRecord(groupId, away)])
    }
    return answer
  }

  /**
   * Takes members out of the group. If only members of the classic protocol are left, it becomes a classic group.
   *
   * Kafka: consumerGroupFenceMembers
   */
  fence(group: ConsumerGroup, members: readonly ConsumerMember[]): void {
    if (members.length === 0) return
    const { groupId } = group
    const gone = new Set(members.map(({ memberId }) => memberId))
    const membership = membershipWith(group, { gone })
    const isClassic = membership.members.length > 0 && this.#canDowngrade(group, membership.members)
    if (isClassic && this.downgrade(group, { gone })) return
    const left = new Set(membership.members.map(patternOf))
    const patterns = new Set(members.map(patternOf))
    const unused = [...patterns].filter((pattern) => pattern !== undefined && !left.has(pattern))
    const image = this.options.image()
    // A group of more topics keeps its hash. The next heartbeat computes it in steps, and may raise the epoch once more.
    const isHashed = Math.min(group.topicCount, image.topics.size) <= HASHED_AT_ONCE
    const hash = isHashed ? metadataHashOf(membership, image) : group.metadataHash
    if (!isHashed) group.comparedRevision = undefined
    this.options.table.write(groupId, [
      ...members.flatMap(({ memberId }) => memberTombstones(groupId, memberId)),
      ...unused.map((pattern) => patternTombstone(groupId, pattern ?? '')),
      epochRecord(groupId, group.epoch + 1, hash),
    ])
  }

  /** @param replaced a member whose place a classic one takes */
  #canDowngrade(
    group: ConsumerGroup,
    members: readonly ConsumerMember[],
    replaced?: ConsumerMember,
  ): boolean {
    const { settings } = this.options
    return (
      members.every(
        ({ memberId, classic }) => classic !== null || memberId === replaced?.memberId,
      ) &&
      settings.allows('downgrade') &&
      members.length <= settings.maxClassicSize() &&
      !isTooLargeToDowngrade(group, members)
    )
  }

  /**
   * @param change.joining takes the place of a static member, and the group goes on without a rebalance
   * @returns false if the classic group does not fit a batch; nothing has changed then
   */
  downgrade(
    group: ConsumerGroup,
    change: { readonly gone: ReadonlySet<string>; readonly joining?: ConsumerMember },
    before: readonly GroupRecord[] = [],
  ): boolean {
    const { table, clock, image } = this.options
    const { groupId } = group
    const { joining } = change
    const classic = downgraded(group, change, { image: image(), clock })
    const replaced = group.staticMember(joining?.instanceId ?? null)?.memberId
    const memberIds = group.members
      .keys()
      .map((memberId) => (memberId === replaced ? (joining?.memberId ?? memberId) : memberId))
    const tombstones = consumerGroupTombstones(groupId, memberIds, group.patterns.keys())
    try {
      table.replace(classic, [...before, ...tombstones])
    } catch (error) {
      if (error instanceof GroupRefusal && error.code === TOO_LARGE) return false
      throw error
    }
    this.options.onConverted(classic, joining === undefined ? 'downgrade' : 'replace')
    return true
  }

  /** Whether the group consists of classic members when this one, a consumer, is replaced by one of them. */
  canDowngradeWithout(group: ConsumerGroup, replaced: ConsumerMember): boolean {
    return replaced.classic === null && this.#canDowngrade(group, group.members.values(), replaced)
  }

  /** New targets are computed with the next heartbeat. @returns false if the group has no members */
  rebalance(group: ConsumerGroup): boolean {
    if (group.members.size === 0) return false
    const { groupId, epoch, metadataHash } = group
    this.options.table.write(groupId, [epochRecord(groupId, epoch + 1, metadataHash)])
    return true
  }

  /** The time limits of a member. */
  timersOf(group: ConsumerGroup, memberId: string): MemberTimers {
    let timers = group.timers.get(memberId)
    if (timers === undefined) {
      timers = new MemberTimers(this.options.clock)
      group.timers.set(memberId, timers)
    }
    return timers
  }

  /** The member was heard of. */
  restartSession(
    group: ConsumerGroup,
    { memberId, classic }: Pick<ConsumerMember, 'memberId' | 'classic'>,
  ): void {
    this.#startSession(group, memberId, classic?.sessionTimeoutMs)
  }

  /** Its timer must not keep the metadata of a classic member. */
  #startSession(group: ConsumerGroup, memberId: string, classicMs: number | undefined): void {
    const { groupId } = group
    const timeoutMs = classicMs ?? this.options.settings.sessionTimeoutMs(groupId)
    const { session } = this.timersOf(group, memberId)
    session.start(timeoutMs, () => {
      // Who waits for the heartbeats of others is not silent.
      if (this.#queue.has(groupId, memberId)) this.#startSession(group, memberId, classicMs)
      else this.expire(groupId, memberId)
    })
  }

  /** Takes out a member that has exceeded a time limit, with all that do so at the same moment: each change costs a look at the whole group. */
  expire(groupId: string, memberId: string): void {
    const late = this.#late.get(groupId)
    if (late !== undefined) {
      late.add(memberId)
      return
    }
    this.#late.set(groupId, new Set([memberId]))
    this.options.clock.after(0, () => this.#fenceLate(groupId))
  }

  #fenceLate(groupId: string): void {
    const late = [...(this.#late.get(groupId) ?? [])]
    this.#late.delete(groupId)
    const { table } = this.options
    // If its partition is read anew, all its members get new timers.
    const group = table.refusal(groupId) === undefined ? table.find(groupId) : undefined
    if (group?.type !== 'consumer') return
    const all = late.flatMap((memberId) => group.members.get(memberId) ?? [])
    const leaving = all.map(({ memberId }) => ({ memberId, groupInstanceId: null }))
    const members = all.splice(0, leavingAtOnce(group, leaving, table.log))
    for (const { memberId } of all) this.expire(groupId, memberId)
    try {
      this.fence(group, members)
    } catch (error) {
      for (const { memberId } of members) {
        const { session } = this.timersOf(group, memberId)
        session.start(RETRY_MS, () => this.expire(groupId, memberId))
      }
      if (!(error instanceof GroupRefusal)) throw error
    }
  }

  #limitRevocation(
    group: ConsumerGroup,
    before: ConsumerMember | undefined,
    member: ConsumerMember,
  ): void {
    const { groupId } = group
    const { memberId, epoch, state } = member
    const { revocation } = this.timersOf(group, memberId)
    if (state !== MEMBER_STATES.unrevoked) {
      revocation.stop()
    } else if (member !== before) {
      revocation.start(member.rebalanceTimeoutMs, () => {
        const now = this.options.table.find(groupId)
        if (now?.type !== 'consumer' || now.members.get(memberId)?.epoch !== epoch) return
        this.expire(groupId, memberId)
      })
    }
  }

  /** Starts the time limits of a group that was read from the log. */
  resume(group: ConsumerGroup): void {
    for (const member of group.members.values()) {
      this.restartSession(group, member)
      this.#limitRevocation(group, undefined, member)
    }
  }
}

/** A member with what its heartbeat says; what that leaves out stays. */
function withRequest(member: ConsumerMember, request: HeartbeatRequest): ConsumerMember {
  const { rebalanceTimeoutMs, subscribedTopicNames: names } = request
  return {
    ...member,
    instanceId: request.instanceId ?? member.instanceId,
    rackId: request.rackId ?? member.rackId,
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? member.rebalanceTimeoutMs : rebalanceTimeoutMs,
    serverAssignor: request.serverAssignor ?? member.serverAssignor,
    topicNames: names === null ? member.topicNames : topicNamesOf(names),
    topicPattern: request.subscribedTopicRegex ?? member.topicPattern,
    clientId: request.clientId,
    clientHost: request.clientHost,
    classic: null,
  }
}
