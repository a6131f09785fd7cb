import { randomUuid } from '../../../base/bytes/uuid.ts'
import type { ErrorName } from '../../../base/error-codes.ts'
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import { type JoinAnswer, type LeaveAnswer, refusedJoin, type SyncAnswer } from '../answers.ts'
import { CONSUMER_PROTOCOL_TYPE } from '../classic-group.ts'
import { MEMBER_ID_VERSION, type JoinRequest, type SyncRequest } from '../classic-membership.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'
import { messageOf } from '../../../base/platform/system-errors.ts'
import { isLongName } from '../../long-names.ts'
import { sizeOfProtocols } from '../classic-member.ts'
import { admit, staticMemberOf, unknownMember } from './admission.ts'
import { advance } from './advance.ts'
import { readSubscription, resolveTopicIds, writeAssignment } from './embedded-protocol.ts'
import type { ConsumerGroup } from './group.ts'
import {
  isSameSet,
  isSameSubscription,
  MEMBER_STATES,
  topicNamesOf,
  type ConsumerMember,
} from './member.ts'
import type { ConsumerMembership } from './membership.ts'
import { memberRecord } from './records.ts'
import { GroupRefusal } from './refusal.ts'

/** The number of members' protocols that are compared between two pauses. */
const PROTOCOLS_AT_ONCE = 2000

/** The ids by which a request of the classic protocol names its member. */
interface Identity {
  readonly memberId: string
  readonly groupInstanceId: string | null
}

/**
 * Serves the members of consumer groups (KIP-848) that still use the classic protocol. Such a
 * member sees each move towards its target assignment as a rebalance of its own, in which it waits
 * for no other member. Its member epoch serves as its generation, and the broker computes the
 * assignment.
 *
 * Kafka: coordinator/group/GroupMetadataManager.java (classicGroup…ToConsumerGroup methods)
 */
export class ClassicMembers {
  readonly #membership: ConsumerMembership

  constructor(membership: ConsumerMembership) {
    this.#membership = membership
  }

  /**
   * Handles a JoinGroup request. The records are written in the last step.
   * @throws GroupRefusal
   */
  *join(group: ConsumerGroup, request: JoinRequest): Steps<JoinAnswer> {
    const { table, settings, maxProtocolBytes } = this.#membership.options
    const image = this.#membership.options.image()
    const { groupInstanceId: instanceId, protocols, rebalanceTimeoutMs, sessionTimeoutMs } = request
    if (isLongName(request.memberId) && !group.members.has(request.memberId)) {
      throw unknownMember(group, request.memberId)
    }
    const isUnknown = request.memberId === ''
    const memberId = isUnknown ? randomUuid() : request.memberId
    this.#membership.checkSize(group, memberId)
    const [first] = protocols
    if (first === undefined || !(yield* supports(group, request))) {
      throw new GroupRefusal(
        'INCONSISTENT_GROUP_PROTOCOL',
        `Member ${memberId}'s protocols are not supported.`,
      )
    }
    if (isUnknown && instanceId === null && request.apiVersion >= MEMBER_ID_VERSION) {
      return refusedJoin('MEMBER_ID_REQUIRED', memberId)
    }
    const records: GroupRecord[] = []
    const isJoining = instanceId === null || isUnknown
    const claim = { memberId, epoch: undefined, instanceId, owned: [], isJoining }
    const admitted = admit(group, claim, records)
    const { member } = admitted
    const { topics, rackId, ownedPartitions } = subscriptionIn(first.metadata)
    yield
    const updated: ConsumerMember = {
      ...member,
      instanceId: instanceId ?? member.instanceId,
      rackId: rackId === null || rackId === '' ? member.rackId : rackId,
      rebalanceTimeoutMs:
        rebalanceTimeoutMs === -1 ? member.rebalanceTimeoutMs : rebalanceTimeoutMs,
      topicNames: topicNamesOf(topics),
      clientId: request.clientId,
      clientHost: request.clientHost,
      classic: { sessionTimeoutMs, supportedProtocols: protocols },
    }
    yield
    if (!isSameSubscription(updated, member)) records.push(memberRecord(group.groupId, updated))
    const next = yield* advance(
      {
        group,
        admitted,
        updated,
        isChanged: !isSameSet(updated.topicNames, member.topicNames),
        owned: resolveTopicIds(ownedPartitions, image),
        image,
        assignor: settings.assignors()[0] ?? '',
      },
      records,
    )
    const batch = yield* table.encode(group.groupId, records)
    // Check the limits again, because other groups may have grown during the pauses.
    this.#membership.checkSize(group, memberId)
    if (table.usage.protocolBytes + sizeOfProtocols(protocols) > maxProtocolBytes) {
      throw new GroupRefusal('GROUP_MAX_SIZE_REACHED', 'The members of all groups say too much.')
    }
    // If the join replaces the last member of the consumer protocol, the group becomes a classic
    // one.
    const holder = group.staticMember(instanceId)
    const isDowngraded =
      holder !== undefined &&
      this.#membership.canDowngradeWithout(group, holder) &&
      this.#membership.downgrade(group, { gone: new Set(), joining: next }, records)
    if (!isDowngraded) {
      const written = this.#membership.write(group, records, { batch, image })
      const timers = this.#membership.timersOf(written, memberId)
      timers.join.stop()
      this.#membership.restartSession(written, next)
      timers.sync.start(rebalanceTimeoutMs, () => this.#membership.expire(group.groupId, memberId))
    }
    return {
      error: 'NONE',
      memberId,
      generation: next.epoch,
      protocolType: CONSUMER_PROTOCOL_TYPE,
      protocolName: first.name,
      leader: '',
      skipAssignment: false,
      members: [],
    }
  }

  /** @throws GroupRefusal */
  sync(group: ConsumerGroup, request: SyncRequest): SyncAnswer {
    const { protocolType, protocolName } = request
    const member = classicMember(group, request, request.generation)
    const [first] = member.classic?.supportedProtocols ?? []
    const isOther =
      (protocolType !== null && protocolType !== CONSUMER_PROTOCOL_TYPE) ||
      (protocolName !== null && protocolName !== first?.name)
    if (isOther) {
      throw new GroupRefusal(
        'INCONSISTENT_GROUP_PROTOCOL',
        `${protocolName} is not the protocol that the group has selected.`,
      )
    }
    // The group has moved on since the join. A member that must revoke partitions still gets its
    // reduced assignment first.
    if (group.epoch > member.epoch && member.state !== MEMBER_STATES.unrevoked) {
      this.#startJoinTimeout(group, member)
      throw new GroupRefusal('REBALANCE_IN_PROGRESS', `Member ${member.memberId} should rejoin.`)
    }
    this.#membership.timersOf(group, member.memberId).sync.stop()
    this.#membership.restartSession(group, member)
    const { image } = this.#membership.options
    const metadata = first?.metadata ?? zeroedBuffer(2)
    return {
      error: 'NONE',
      protocolType,
      protocolName,
      assignment: writeAssignment(member.assigned, metadata, image()),
    }
  }

  /** @throws GroupRefusal */
  heartbeat(group: ConsumerGroup, request: Identity & { readonly generation: number }): ErrorName {
    const member = classicMember(group, request, request.generation)
    this.#membership.restartSession(group, member)
    // The member must join again if the group has a newer epoch, if it must revoke partitions, or
    // if the partitions that it waited for have been released.
    const mustJoin =
      member.epoch < group.epoch ||
      member.state === MEMBER_STATES.unrevoked ||
      (member.state === MEMBER_STATES.unreleased && !isWaitingForRelease(group, member))
    if (mustJoin) this.#startJoinTimeout(group, member)
    return mustJoin ? 'REBALANCE_IN_PROGRESS' : 'NONE'
  }

  /** @throws GroupRefusal if the members' records cannot be written */
  leave(group: ConsumerGroup, leaving: readonly Identity[]): LeaveAnswer {
    const gone = new Map<string, ConsumerMember>()
    const members = leaving.map(({ memberId, groupInstanceId }) => {
      const found = findLeaving(group, { memberId, groupInstanceId })
      if (typeof found === 'string') return { memberId, groupInstanceId, error: found }
      gone.set(found.memberId, found)
      return { memberId, groupInstanceId, error: 'NONE' as const }
    })
    this.#membership.fence(group, [...gone.values()])
    return { error: 'NONE', members }
  }

  /**
   * Starts the rebalance timeout of a member that has been told to join again, unless it is already
   * running. The member is removed if it does not join in time.
   */
  #startJoinTimeout(group: ConsumerGroup, { memberId, rebalanceTimeoutMs }: ConsumerMember): void {
    const { join } = this.#membership.timersOf(group, memberId)
    if (join.isRunning) return
    join.start(rebalanceTimeoutMs, () => this.#membership.expire(group.groupId, memberId))
  }
}

/** Whether the request has a protocol that all classic members of the group support. */
function* supports(group: ConsumerGroup, { protocolType, protocols }: JoinRequest): Steps<boolean> {
  if (protocolType !== CONSUMER_PROTOCOL_TYPE) return false
  let common = new Set(protocols.map(({ name }) => name))
  let looked = 0
  for (const { classic } of group.members.values()) {
    if (classic === null) continue
    const names = classic.supportedProtocols.map(({ name }) => name)
    common = new Set(names.filter((name) => common.has(name)))
    looked += names.length
    if (looked < PROTOCOLS_AT_ONCE) continue
    looked = 0
    yield
  }
  return common.size > 0
}

/**
 * Returns the classic member that a request is from.
 * @throws GroupRefusal if the member is unknown or fenced, or if `generation` is not its epoch
 */
function classicMember(
  group: ConsumerGroup,
  { memberId, groupInstanceId }: Identity,
  generation: number,
): ConsumerMember {
  const member =
    groupInstanceId === null
      ? group.members.get(memberId)
      : staticMemberOf(group, groupInstanceId, memberId)
  if (member === undefined || member.classic === null) throw unknownMember(group, memberId)
  if (member.epoch !== generation) {
    throw new GroupRefusal(
      'ILLEGAL_GENERATION',
      `The request generation id ${generation} is not equal to the member epoch ${member.epoch} of member ${memberId}.`,
    )
  }
  return member
}

/**
 * Returns the member that a LeaveGroup request names, or the error. An administrator names a static
 * member by its instance id only.
 */
function findLeaving(
  group: ConsumerGroup,
  { memberId, groupInstanceId }: Identity,
): ConsumerMember | ErrorName {
  if (groupInstanceId === null) return group.members.get(memberId) ?? 'UNKNOWN_MEMBER_ID'
  const member = group.staticMember(groupInstanceId)
  if (member === undefined) return 'UNKNOWN_MEMBER_ID'
  return memberId === '' || memberId === member.memberId ? member : 'FENCED_INSTANCE_ID'
}

/**
 * A cache of {@link hasUnreleasedPartitions}, valid for one revision of the group. Each heartbeat
 * needs the result, and a member may have 100,000 partitions.
 */
const UNRELEASED_CACHE = new WeakMap<
  ConsumerMember,
  { readonly revision: number; readonly waits: boolean }
>()

function isWaitingForRelease(group: ConsumerGroup, member: ConsumerMember): boolean {
  const { revision } = group
  let known = UNRELEASED_CACHE.get(member)
  if (known?.revision !== revision)
    UNRELEASED_CACHE.set(
      member,
      (known = { revision, waits: hasUnreleasedPartitions(group, member) }),
    )
  return known.waits
}

/** Whether another member still owns a partition of this member's target assignment. */
function hasUnreleasedPartitions(
  group: ConsumerGroup,
  { memberId, assigned }: ConsumerMember,
): boolean {
  return [...(group.target(memberId) ?? [])].some(([topicId, partitions]) => {
    const own = new Set(assigned.get(topicId))
    return partitions.some((partition) => !own.has(partition) && group.isOwned(topicId, partition))
  })
}

/**
 * Decodes the subscription in a member's JoinGroup metadata.
 * @throws GroupRefusal if it cannot be read
 */
function subscriptionIn(metadata: Buffer): ReturnType<typeof readSubscription> {
  try {
    return readSubscription(metadata)
  } catch (error) {
    throw new GroupRefusal('UNKNOWN_SERVER_ERROR', messageOf(error))
  }
}
