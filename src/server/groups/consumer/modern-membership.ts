import type { Assignment } from '../../../kafka/assignors/assignment.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import type { MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
import { retryIfChanged, type Steps } from '../../../base/concurrency/steps.ts'
import type { Clock } from '../../scheduling/clock.ts'
import type { Group } from '../any-group.ts'
import { leaveChunkSize } from '../leave-chunks.ts'
import type { GroupBatch } from '../log.ts'
import type { GroupTable } from '../table.ts'
import type { HeartbeatQueue } from './heartbeat-queue.ts'
import { prepareNames, sizeOfNames, type ConsumerMember } from './member.ts'
import type { ModernGroup } from './modern-group.ts'
import { epochRecord } from './records.ts'
import { GroupRefusal, refuseChangingGroup } from './refusal.ts'
import { metadataHashOf, type MembershipView } from './subscriptions.ts'
import { MemberTimers } from './timers.ts'

/**
 * The delay before the removal of an expired member is retried, if its records could not be
 * written.
 */
const RETRY_MS = 500
/**
 * The maximum number of topics whose metadata hash is computed without a pause. This many take up
 * to 20 ms.
 */
const HASHED_AT_ONCE = 5000

export interface HeartbeatAnswer {
  readonly memberId: string
  readonly memberEpoch: number
  /** The interval until the next heartbeat, or 0 for a member that leaves. */
  readonly heartbeatIntervalMs: number
  /** The member's assignment, or null if the member knows it already. */
  readonly assignment: Assignment | null
}

/** The fields of a heartbeat that the broker's limits apply to. */
interface Subscription {
  readonly groupId: string
  readonly memberId: string
  readonly subscribedTopicNames: readonly string[] | null
  readonly subscribedTopicRegex?: string | null
}

export interface ModernMembershipOptions {
  readonly table: GroupTable
  readonly clock: Clock
  readonly queue: HeartbeatQueue
  readonly image: () => MetadataImage
  readonly settings: {
    /** Returns the maximum number of members in a group. */
    readonly maxSize: () => number
    readonly sessionTimeoutMs: (groupId: string) => number
  }
  /** The limit for the total size of the subscriptions, protocols and assignments of all groups. */
  readonly maxProtocolBytes: number
}

/**
 * What the state machines of consumer groups and share groups have in common: the order of a
 * group's heartbeats, the limits, the writing of records, and the members' sessions.
 *
 * An operation builds records, writes them in one batch and then answers, so a refused operation
 * changes nothing. The records are built in `Steps` (base/concurrency/steps.ts), between which
 * other requests run.
 */
export abstract class ModernMembership<
  Modern extends Group & ModernGroup,
  Options extends ModernMembershipOptions,
> {
  readonly options: Options
  protected abstract readonly type: Modern['type']
  /**
   * The ids of the members that have exceeded a timeout and are about to be removed, by group id.
   */
  readonly #expired = new Map<string, Set<string>>()

  constructor(options: Options) {
    this.options = options
  }

  /** Removes members from the group. */
  abstract fence(group: Modern, members: readonly ConsumerMember[]): void

  /** Returns the group if it is in memory and has this type. */
  protected find(groupId: string): Modern | undefined {
    const group = this.options.table.find(groupId)
    return group?.type === this.type ? (group as Modern) : undefined
  }

  /** Returns records of a consumer group in the form that a group of this type writes. */
  protected stored(records: readonly GroupRecord[]): readonly GroupRecord[] {
    return records
  }

  /**
   * Runs work on a group after its earlier heartbeats and joins, and makes later ones wait. See
   * {@link retried}.
   */
  inOrder<Result>(
    request: Pick<Subscription, 'groupId' | 'memberId'>,
    work: () => Steps<Result>,
  ): Steps<Result> {
    return this.options.queue.inOrder(request, this.retried(request, work))
  }

  /**
   * Runs work on a group, and starts it again if the group changes between two steps.
   * @param work builds its records in steps, and writes them in the last one
   * @throws GroupRefusal if the group keeps changing
   */
  protected retried<Result>(
    { groupId, memberId }: Pick<Subscription, 'groupId' | 'memberId'>,
    work: () => Steps<Result>,
  ): Steps<Result> {
    const { table } = this.options
    const refuse = (): never => {
      const group = table.refusal(groupId) === undefined ? this.find(groupId) : undefined
      // A refused request still shows that the member is alive.
      const member = group?.members.get(memberId)
      if (group !== undefined && member !== undefined) this.restartSession(group, member)
      return refuseChangingGroup()
    }
    return retryIfChanged(() => table.stateOf(groupId), work, refuse)
  }

  /**
   * Encodes the records of a heartbeat for {@link write}, which must follow without a pause.
   * @param change the member before and after the heartbeat, and whether it upgrades a classic group
   * @throws GroupRefusal if the change exceeds one of the broker's limits
   */
  protected *encode(
    group: Modern,
    request: Subscription,
    change: {
      readonly before: ConsumerMember
      readonly next: ConsumerMember
      readonly isUpgrade?: boolean
    },
    records: readonly GroupRecord[],
  ): Steps<GroupBatch> {
    const { before, next, isUpgrade = false } = change
    for (const record of records) yield* prepareNames(record)
    if (records.length > 0) yield
    const batch = yield* this.options.table.encode(group.groupId, this.stored(records))
    // Check the limits again, because other groups may have grown during the pauses.
    this.checkRoom(group, request)
    if (isUpgrade || group.growsWith(before, next, records)) this.#checkGrowth(group, before)
    return batch
  }

  /**
   * Returns the record that raises the group epoch when members are removed.
   * @param membership the group without those members
   */
  protected epochAfterRemoval(group: Modern, membership: MembershipView): GroupRecord {
    const image = this.options.image()
    // A group with too many topics keeps its old hash for the moment. The next heartbeat computes
    // the hash in steps, and may raise the epoch once more.
    const isHashed = Math.min(group.topicCount, image.topics.size) <= HASHED_AT_ONCE
    const hash = isHashed ? metadataHashOf(membership, image) : group.metadataHash
    if (!isHashed) group.checkedTopicsRevision = undefined
    return epochRecord(group.groupId, group.epoch + 1, hash)
  }

  /**
   * Checks the broker's limits for a heartbeat.
   * @throws GroupRefusal if there are too many groups or members, or if the request's new
   * subscription would exceed the limit on bytes
   */
  protected checkRoom(group: Modern, request: Subscription): void {
    const { table, maxProtocolBytes } = this.options
    const { groupId, memberId, subscribedTopicNames: names } = request
    const { topicNames = [], topicPattern = null } = group.members.get(memberId) ?? {}
    const pattern = request.subscribedTopicRegex ?? null
    // Any new name counts as growth, because even a short one may stand for thousands of
    // partitions.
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

  /**
   * Checks the limit on bytes for a group that grows without a new subscription, for example by
   * more assigned partitions.
   * @throws GroupRefusal if there is no room. The member then keeps its assignment, and retries.
   */
  #checkGrowth(group: Modern, before: ConsumerMember): void {
    const { table, maxProtocolBytes } = this.options
    if (table.usage.protocolBytes <= maxProtocolBytes) return
    const limit = "the groups' members hold too many partitions, so no more are assigned"
    table.usage.warnOnce(limit, 'stop some consumers')
    const isMember = table.find(group.groupId) === group && group.members.has(before.memberId)
    if (isMember) this.restartSession(group, before)
    throw new GroupRefusal('COORDINATOR_LOAD_IN_PROGRESS', 'Groups have too many partitions.')
  }

  /**
   * @throws GroupRefusal if the member is new, and the group or the broker has no room for another
   */
  checkSize(group: Modern, memberId: string): void {
    const { settings, table } = this.options
    if (memberId !== '' && group.members.has(memberId)) return
    const maxSize = settings.maxSize()
    if (
      group.members.size >= maxSize ||
      !table.usage.makeRoomForMember(group.groupId, table.find(group.groupId))
    ) {
      throw new GroupRefusal(
        'GROUP_MAX_SIZE_REACHED',
        `The ${this.type} group has reached its maximum capacity of ${maxSize} members.`,
      )
    }
  }

  /**
   * Appends the batch that was encoded from `records`, applies the records, and returns the group
   * as it is in the table.
   * @param planned the batch, and the metadata image from which the records were computed
   * @throws GroupRefusal if the append fails, in which case nothing has changed
   */
  write(
    { groupId }: Modern,
    records: readonly GroupRecord[],
    planned: { readonly batch: GroupBatch; readonly image: MetadataImage },
  ): Modern {
    const { table } = this.options
    table.write(groupId, this.stored(records), planned.batch)
    const group = this.find(groupId)
    if (group === undefined) throw new Error(`group ${groupId} has not become a ${this.type} group`)
    // If topics have changed since the records were computed, the next heartbeat notices it.
    group.checkedTopicsRevision = planned.image.topicsRevision
    return group
  }

  /**
   * Raises the group epoch, so that the next heartbeat computes a new target assignment.
   * @returns false if the group has no members
   */
  rebalance(group: Modern): boolean {
    if (group.members.size === 0) return false
    const { groupId, epoch, metadataHash } = group
    this.options.table.write(groupId, this.stored([epochRecord(groupId, epoch + 1, metadataHash)]))
    return true
  }

  /** Returns a member's timers, and creates them on first use. */
  timersOf(group: Modern, memberId: string): MemberTimers {
    let timers = group.timers.get(memberId)
    if (timers === undefined) {
      timers = new MemberTimers(this.options.clock)
      group.timers.set(memberId, timers)
    }
    return timers
  }

  restartSession(
    group: Modern,
    { memberId, classic }: Pick<ConsumerMember, 'memberId' | 'classic'>,
  ): void {
    this.#startSession(group, memberId, classic?.sessionTimeoutMs)
  }

  /**
   * Starts a member's session timer. It takes the id instead of the member, so that the timer's
   * callback does not keep a classic member's metadata in memory.
   */
  #startSession(group: Modern, memberId: string, classicMs: number | undefined): void {
    const { groupId } = group
    const timeoutMs = classicMs ?? this.options.settings.sessionTimeoutMs(groupId)
    const { session } = this.timersOf(group, memberId)
    session.start(timeoutMs, () => {
      // A member whose heartbeat is queued behind those of other members is alive.
      if (this.options.queue.has(groupId, memberId)) this.#startSession(group, memberId, classicMs)
      else this.expire(groupId, memberId)
    })
  }

  /**
   * Schedules the removal of a member that has exceeded a timeout. Members that expire at the same
   * moment are removed together, because each change goes through the whole group.
   */
  expire(groupId: string, memberId: string): void {
    const expired = this.#expired.get(groupId)
    if (expired !== undefined) {
      expired.add(memberId)
      return
    }
    this.#expired.set(groupId, new Set([memberId]))
    this.options.clock.after(0, () => this.#fenceExpired(groupId))
  }

  #fenceExpired(groupId: string): void {
    const expired = [...(this.#expired.get(groupId) ?? [])]
    this.#expired.delete(groupId)
    const { table } = this.options
    // If the group's partition is being reloaded, nothing is to be done, because all members then
    // get new timers.
    const group = table.refusal(groupId) === undefined ? this.find(groupId) : undefined
    if (group === undefined) return
    const all = expired.flatMap((memberId) => group.members.get(memberId) ?? [])
    const leaving = all.map(({ memberId }) => ({ memberId, groupInstanceId: null }))
    // One chunk is removed now, and the members that remain in `all` are scheduled again.
    const members = all.splice(0, leaveChunkSize(group, leaving, table.log))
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

  /** Starts the members' timers in a group that was loaded from the log. */
  resume(group: Modern): void {
    for (const member of group.members.values()) this.restartSession(group, member)
  }
}
