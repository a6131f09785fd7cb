import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type GroupAssignments, type JoinAnswer, refusedJoin } from './answers.ts'
import { ClassicGroup, CONSUMER_PROTOCOL_TYPE } from './classic-group.ts'
import type { ClassicMembers } from './consumer/classic-members.ts'
import type { ConsumerMembership } from './consumer/membership.ts'
import { GroupRefusal, catchGroupRefusal } from './consumer/refusal.ts'
import { TOO_LARGE } from './log.ts'
import { sizeOfProtocols } from './classic-member.ts'
import { type ClassicMembership, hasLongName, type JoinRequest } from './classic-membership.ts'
import { groupRecord } from './records.ts'
import { hasInvalidLength } from './subscribed-topics.ts'
import type { GroupTable } from './table.ts'
import type { Group } from './any-group.ts'

/**
 * The limit for the total size of one member's protocols. More would not fit in the group's record.
 */
export const MAX_METADATA_BYTES = 1_048_576

interface JoinOptions {
  readonly table: GroupTable
  readonly config: BrokerConfig
  readonly image: () => MetadataImage
  /** The limit for the protocols and assignments of all members together. */
  readonly maxProtocolBytes: number
  readonly membership: ClassicMembership
  readonly consumers: ConsumerMembership
  readonly classicMembers: ClassicMembers
}

/**
 * Checks a JoinGroup request against the limits, and routes it to a classic group or to a consumer
 * group that still accepts classic members.
 *
 * Kafka: coordinator/group/GroupMetadataManager.java, classicGroupJoin
 */
export class GroupJoins {
  readonly #table: GroupTable
  readonly #options: JoinOptions

  constructor(options: JoinOptions) {
    this.#table = options.table
    this.#options = options
  }

  /**
   * Handles a JoinGroup request, and passes the result to `answer`, possibly later. The steps pause
   * only for a join to a consumer group. The caller must run them to their end, because later
   * requests of that group wait for that.
   */
  *join(request: JoinRequest, answer: (answer: JoinAnswer) => void): Steps<void> {
    const join = (): Steps<void> => this.#join(request, answer)
    if (this.#table.find(request.groupId)?.type !== 'consumer') return runToCompletion(join())
    try {
      yield* this.#options.consumers.inOrder(request, join)
    } catch (error) {
      if (!(error instanceof GroupRefusal)) throw error
      answer(refusedJoin(error.code, request.memberId))
    }
  }

  *#join(request: JoinRequest, answer: (answer: JoinAnswer) => void): Steps<void> {
    const { groupId, memberId, sessionTimeoutMs } = request
    const refuse = (error: ErrorName): void => answer(refusedJoin(error, memberId))
    if (this.#table.isClosed) return refuse('COORDINATOR_NOT_AVAILABLE')
    if (groupId === '') return refuse('INVALID_GROUP_ID')
    const isTimeoutValid =
      sessionTimeoutMs >= this.#options.config.number('group.min.session.timeout.ms') &&
      sessionTimeoutMs <= this.#options.config.number('group.max.session.timeout.ms')
    if (!isTimeoutValid) return refuse('INVALID_SESSION_TIMEOUT')
    const refusal = this.#table.refusal(groupId)
    if (refusal !== undefined) return refuse(refusal)
    const existingGroup = this.#table.find(groupId)
    if (existingGroup === undefined && memberId !== '') return refuse('UNKNOWN_MEMBER_ID')
    if (existingGroup?.type === 'share')
      return answer(refusedJoin('INCONSISTENT_GROUP_PROTOCOL', ''))
    const bytes = sizeOfProtocols(request.protocols)
    if (bytes > MAX_METADATA_BYTES || hasLongName(request)) return refuse('UNKNOWN_SERVER_ERROR')
    const isConsumer = request.protocolType === CONSUMER_PROTOCOL_TYPE
    if (isConsumer && request.protocols.some(({ metadata }) => hasInvalidLength(metadata)))
      return refuse('UNKNOWN_SERVER_ERROR')
    const classic = existingGroup?.type === 'classic' ? existingGroup : undefined
    // A member that joins again is charged only for the growth of its protocols.
    const existingMember = classic?.findJoining(request)
    const addedBytes =
      bytes - ((existingMember && classic?.freedBytes(existingMember, request.protocols)) ?? 0)
    if (!this.#hasRoomFor(existingGroup, addedBytes)) return refuse('GROUP_MAX_SIZE_REACHED')
    if (
      memberId === '' &&
      existingMember === undefined &&
      !this.#table.usage.makeRoomForMember(groupId, existingGroup)
    )
      return refuse('GROUP_MAX_SIZE_REACHED')
    // A consumer group that has members takes the classic member in, and keeps its own protocol.
    if (existingGroup?.type === 'consumer' && existingGroup.members.size > 0) {
      try {
        answer(yield* this.#options.classicMembers.join(existingGroup, request))
      } catch (error) {
        if (!(error instanceof GroupRefusal)) throw error
        answer(refusedJoin(error.code, ''))
      }
      return
    }
    // An empty consumer group is replaced by a classic one, so it knows no member id.
    if (existingGroup?.type === 'consumer' && memberId !== '') return refuse('UNKNOWN_MEMBER_ID')
    const group = this.#getOrCreateClassicGroup(groupId, existingGroup)
    if (typeof group === 'string') return refuse(group)
    this.#table.usage.add(group)
    this.#options.membership.join(group, request, answer)
  }

  /**
   * Whether a group may grow by `addedBytes` under the limit for the protocols and assignments of
   * all groups.
   */
  #hasRoomFor(group: Group | undefined, addedBytes: number): boolean {
    const neededBytes = addedBytes - (group?.type === 'classic' ? group.spareBytes : 0)
    return (
      neededBytes <= 0 ||
      this.#table.usage.protocolBytes + neededBytes <= this.#options.maxProtocolBytes
    )
  }

  /**
   * Returns the classic group to join, and creates it if necessary. The record of a new group is
   * written first, in one batch with the tombstones of any consumer or streams group that had its
   * id.
   */
  #getOrCreateClassicGroup(
    groupId: string,
    existingGroup: Group | undefined,
  ): ClassicGroup | ErrorName {
    if (!this.#table.unsupportedGroups.isReplaceable(groupId, this.#options.image()))
      return 'INCONSISTENT_GROUP_PROTOCOL'
    const tombstones = this.#table.unsupportedGroups.tombstonesOf(groupId)
    if (existingGroup?.type === 'classic' && tombstones.length === 0) return existingGroup
    if (existingGroup === undefined && !this.#table.usage.hasRoom(groupId))
      return 'GROUP_MAX_SIZE_REACHED'
    const precedingTombstones =
      existingGroup?.type === 'consumer' ? this.#table.groupTombstonesOf(groupId) : tombstones
    const group =
      existingGroup?.type === 'classic'
        ? existingGroup
        : new ClassicGroup(groupId, this.#table.clock)
    return catchGroupRefusal<ClassicGroup | ErrorName>(
      () => {
        this.#table.replace(group, precedingTombstones)
        return group
      },
      (error) => error,
    )
  }

  /**
   * Writes a classic group's record with new assignments, if they fit the limits.
   * @returns the error for the client, or undefined if the record was written
   */
  write(group: ClassicGroup, assignments: GroupAssignments): ErrorName | undefined {
    const { log } = this.#table
    const partition = log.partitionFor(group.groupId)
    const maxBytes = log.maxBatchBytes(partition)
    let recordBytes = 0
    let addedBytes = 0
    for (const [memberId, member] of group.members) {
      const assignedBytes = assignments.get(memberId)?.length ?? 0
      recordBytes += assignedBytes + member.metadata(group.protocolName).length
      for (const id of [memberId, member.groupInstanceId ?? '', member.clientId]) {
        recordBytes += Buffer.byteLength(id)
      }
      // Stop early, so that hundreds of megabytes are not copied into a record that would be
      // refused.
      if (recordBytes > maxBytes) return TOO_LARGE
      addedBytes += assignedBytes - member.assignment.length
    }
    if (!this.#hasRoomFor(group, addedBytes)) return TOO_LARGE
    const appended = log.append(partition, [groupRecord(group, assignments)])
    if (typeof appended === 'string') return appended
    group.markRecorded(assignments)
    return undefined
  }
}
