import { isSameAssignment, countAssignedPartitions } from '../../../kafka/assignors/assignment.ts'
import { randomUuid } from '../../../base/bytes/uuid.ts'
import type { ConsumerGroupHeartbeatRequest } from '../../../kafka/protocol/messages/consumer-group-heartbeat-request.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import type { ClassicGroup } from '../classic-group.ts'
import { groupTombstone } from '../records.ts'
import { type Steps } from '../../../base/concurrency/steps.ts'
import { TOO_LARGE } from '../log.ts'
import { admit, staticMemberOf, unknownMember } from './admission.ts'
import { advance } from './advance.ts'
import {
  isTooLargeToDowngrade,
  isTooLargeToUpgrade,
  toClassicGroup,
  upgradeRecordsOf,
  upgradeRefusal,
} from './conversion.ts'
import { ConsumerGroup } from './group.ts'
import {
  isSameSet,
  isSameSubscription,
  JOIN_EPOCH,
  LEAVE_EPOCH,
  STATIC_LEAVE_EPOCH,
  MEMBER_STATES,
  patternOf,
  prepareNames,
  topicNamesOf,
  type ConsumerMember,
} from './member.ts'
import {
  ModernMembership,
  type HeartbeatAnswer,
  type ModernMembershipOptions,
} from './modern-membership.ts'
import type { PatternResolver } from './pattern-resolver.ts'
import {
  consumerGroupTombstones,
  memberRecord,
  memberTombstones,
  patternTombstone,
  currentAssignmentRecord,
} from './records.ts'
import { GroupRefusal } from './refusal.ts'
import { membershipWith } from './subscriptions.ts'

/**
 * The number of assigned partitions up to which a member's record takes less than a millisecond to
 * write.
 */
const FEW_PARTITIONS = 1000

/**
 * The settings of consumer groups. They are functions because the configs can be altered while the
 * broker runs.
 */
export interface ConsumerGroupSettings {
  /** Returns the names of the enabled assignors, with the default first. */
  readonly assignors: () => readonly string[]
  /** Returns the maximum number of members in a consumer group. */
  readonly maxSize: () => number
  /** Returns the maximum number of members in a classic group. */
  readonly maxClassicSize: () => number
  readonly sessionTimeoutMs: (groupId: string) => number
  readonly heartbeatIntervalMs: (groupId: string) => number
  /**
   * Whether a group that has members may be converted from the classic protocol to the consumer
   * protocol (`upgrade`), or back (`downgrade`).
   */
  readonly allows: (conversion: 'upgrade' | 'downgrade') => boolean
}

export interface HeartbeatRequest extends ConsumerGroupHeartbeatRequest {
  readonly clientId: string
  readonly clientHost: string
  /**
   * Whether the client is authorized to describe a topic. Its regular expression matches only such
   * topics.
   */
  readonly maySee?: ((topic: string) => boolean) | undefined
  /**
   * The reason why the request's regular expression is invalid, or undefined if it is valid or
   * needed no check.
   */
  readonly patternFault?: string | undefined
}

export interface ConsumerMembershipOptions extends ModernMembershipOptions {
  readonly settings: ConsumerGroupSettings
  readonly patterns: PatternResolver
  /**
   * Called with the classic group after it has become a consumer group (`upgrade`), or has replaced
   * one. With `downgrade` its members must rebalance. With `replace` a classic member took the
   * place of a static one, and no rebalance is needed.
   */
  readonly onConverted: (
    classic: ClassicGroup,
    conversion: 'upgrade' | 'downgrade' | 'replace',
  ) => void
}

/**
 * The state machine of consumer groups (KIP-848). It handles the heartbeats with which members
 * join, move towards their target assignments and leave, and it enforces their timeouts.
 *
 * Kafka: coordinator/group/GroupMetadataManager.java (consumerGroup… methods)
 */
export class ConsumerMembership extends ModernMembership<ConsumerGroup, ConsumerMembershipOptions> {
  protected readonly type = 'consumer'

  /** @throws GroupRefusal */
  heartbeat(request: HeartbeatRequest): Steps<HeartbeatAnswer> {
    return this.inOrder(request, () => this.#handle(request))
  }

  *#handle(request: HeartbeatRequest): Steps<HeartbeatAnswer> {
    const { groupId, memberEpoch } = request
    const refusal = this.options.table.refusal(groupId)
    if (refusal !== undefined) throw new GroupRefusal(refusal, '')
    if (memberEpoch === LEAVE_EPOCH || memberEpoch === STATIC_LEAVE_EPOCH)
      return this.#leave(request)
    return yield* this.#joinOrRenew(request)
  }

  /** Handles the heartbeat of a member that joins or stays in the group. */
  *#joinOrRenew(request: HeartbeatRequest): Steps<HeartbeatAnswer> {
    const { memberEpoch } = request
    const { settings, patterns } = this.options
    const image = this.options.image()
    const { groupId, instanceId, topicPartitions: owned } = request
    const isJoining = memberEpoch === JOIN_EPOCH
    const records: GroupRecord[] = []
    const { group, classic } = yield* this.#groupFor(groupId, isJoining, records)
    this.checkRoom(group, request)
    const memberId = request.memberId === '' ? randomUuid() : request.memberId
    const claim = { memberId, epoch: memberEpoch, instanceId, owned, isJoining }
    const admitted = admit(group, claim, records)
    const { member } = admitted
    const updated = withRequest(member, request)
    if (request.subscribedTopicNames !== null) yield
    if (!isSameSubscription(updated, member)) records.push(memberRecord(groupId, updated))
    const isResolved = patterns.change(group, member, updated, request.patternFault, records)
    // A new target is needed for a new group, for a switch to a regular expression that is already
    // resolved, and for other topic names.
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
        assignor: settings.assignors()[0] ?? '',
      },
      records,
    )
    const change = { before: member, next, isUpgrade: classic !== undefined }
    const batch = yield* this.encode(group, request, change, records)
    const isStale = patterns.isStale(group, member, updated)
    const written = this.write(group, records, { batch, image })
    if (classic !== undefined) this.#finishUpgrade(classic, written)
    this.restartSession(written, next)
    this.#updateRevocationTimer(written, updated, next)
    if (isStale) patterns.resolve(groupId, request.maySee)
    // A heartbeat with all fields set asks for the whole state, as clients do after an error.
    const isFullRequest =
      request.rebalanceTimeoutMs !== -1 &&
      (request.subscribedTopicNames !== null || request.subscribedTopicRegex !== null) &&
      owned !== null
    const sendsAssignment =
      isJoining || isFullRequest || !isSameAssignment(member.assigned, next.assigned)
    return {
      memberId,
      memberEpoch: next.epoch,
      heartbeatIntervalMs: settings.heartbeatIntervalMs(groupId),
      assignment: sendsAssignment ? next.assigned : null,
    }
  }

  /**
   * Returns the consumer group that a heartbeat is for. A join creates a missing group, replaces an
   * empty classic group, and upgrades a classic group that has members, which is then returned as
   * `classic`. A new group enters the table only when the records are written.
   * @param records receives the records of the replacement or upgrade
   */
  *#groupFor(
    groupId: string,
    isJoining: boolean,
    records: GroupRecord[],
  ): Steps<{ readonly group: ConsumerGroup; readonly classic?: ClassicGroup }> {
    const { table, settings, image } = this.options
    const existingGroup = table.find(groupId)
    if (existingGroup?.type === 'consumer') return { group: existingGroup }
    const isShareGroup = existingGroup?.type === 'share'
    if (!isJoining || isShareGroup || !table.unsupportedGroups.isReplaceable(groupId, image())) {
      const reason =
        existingGroup === undefined
          ? `Consumer group ${groupId} not found.`
          : `Group ${groupId} is not a consumer group.`
      throw new GroupRefusal('GROUP_ID_NOT_FOUND', reason)
    }
    if (existingGroup === undefined) return { group: new ConsumerGroup(groupId) }
    records.push(...table.unsupportedGroups.tombstonesOf(groupId), groupTombstone(groupId))
    if (existingGroup.state === 'Empty') return { group: new ConsumerGroup(groupId) }
    const refuse = (reason: string): GroupRefusal => upgradeRefusal(groupId, reason)
    if (!settings.allows('upgrade')) throw refuse('online upgrade is disabled')
    if (!existingGroup.usesConsumerProtocol) {
      throw refuse('the group does not use the consumer embedded protocol')
    }
    if (existingGroup.members.size > settings.maxSize()) {
      throw refuse('the group size exceeds the consumer group maximum size')
    }
    if (isTooLargeToUpgrade(existingGroup))
      throw refuse('its members do not fit into one batch of records')
    const group = new ConsumerGroup(groupId)
    for (const record of yield* upgradeRecordsOf(existingGroup, image())) {
      records.push(record)
      yield* prepareNames(record)
      group.replay(record)
      yield
    }
    return { group, classic: existingGroup }
  }

  #finishUpgrade(classic: ClassicGroup, group: ConsumerGroup): void {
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
    if (memberEpoch === LEAVE_EPOCH) {
      this.fence(group, [member])
    } else if (
      member.epoch !== STATIC_LEAVE_EPOCH ||
      countAssignedPartitions(member.assigned) <= FEW_PARTITIONS
    ) {
      // A repeated leave rewrites the record only if it is small. Kafka writes it again however
      // large it is.
      const leftMember = {
        ...member,
        epoch: STATIC_LEAVE_EPOCH,
        revoking: new Map<string, number[]>(),
      }
      this.options.table.write(groupId, [currentAssignmentRecord(groupId, leftMember)])
    }
    return answer
  }

  /**
   * Removes members from the group. If only members of the classic protocol are left, the group is
   * downgraded to a classic group where that is allowed.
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
    // The regular expressions that no remaining member subscribes to are deleted too.
    const remainingPatterns = new Set(membership.members.map(patternOf))
    const patterns = new Set(members.map(patternOf))
    const unused = [...patterns].filter(
      (pattern) => pattern !== undefined && !remainingPatterns.has(pattern),
    )
    this.options.table.write(groupId, [
      ...members.flatMap(({ memberId }) => memberTombstones(groupId, memberId)),
      ...unused.map((pattern) => patternTombstone(groupId, pattern ?? '')),
      this.epochAfterRemoval(group, membership),
    ])
  }

  /**
   * Whether a group with these members can become a classic group.
   * @param replaced a member that a classic member is about to replace
   */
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
   * Replaces a consumer group by a classic group.
   * @param change.gone the ids of the members that leave
   * @param change.joining a member that replaces a static one, in which case the group continues
   * without a rebalance
   * @param before the records to write first in the same batch
   * @returns false if the classic group does not fit in a batch, in which case nothing has changed
   */
  downgrade(
    group: ConsumerGroup,
    change: { readonly gone: ReadonlySet<string>; readonly joining?: ConsumerMember },
    before: readonly GroupRecord[] = [],
  ): boolean {
    const { table, clock, image } = this.options
    const { groupId } = group
    const { joining } = change
    const classic = toClassicGroup(group, change, { image: image(), clock })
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

  /**
   * Whether the group can become a classic group once `replaced`, its last member of the consumer
   * protocol, is replaced by a classic member.
   */
  canDowngradeWithout(group: ConsumerGroup, replaced: ConsumerMember): boolean {
    return replaced.classic === null && this.#canDowngrade(group, group.members.values(), replaced)
  }

  /**
   * Starts the rebalance timeout of a member that has just been told to revoke partitions, and
   * stops it once the member has none to revoke.
   */
  #updateRevocationTimer(
    group: ConsumerGroup,
    before: ConsumerMember | undefined,
    member: ConsumerMember,
  ): void {
    const { groupId } = group
    const { memberId, epoch, state } = member
    const { revocation } = this.timersOf(group, memberId)
    if (state !== MEMBER_STATES.unrevoked) {
      revocation.stop()
      // `before` is the same object if reconciliation changed nothing, and the timer then keeps
      // running.
    } else if (member !== before) {
      revocation.start(member.rebalanceTimeoutMs, () => {
        const now = this.options.table.find(groupId)
        if (now?.type !== 'consumer' || now.members.get(memberId)?.epoch !== epoch) return
        this.expire(groupId, memberId)
      })
    }
  }

  /** Starts the members' timers in a group that was loaded from the log. */
  override resume(group: ConsumerGroup): void {
    super.resume(group)
    for (const member of group.members.values())
      this.#updateRevocationTimer(group, undefined, member)
  }
}

/**
 * Returns the member with the fields of its heartbeat applied. Fields that the heartbeat omits keep
 * their values.
 */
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
