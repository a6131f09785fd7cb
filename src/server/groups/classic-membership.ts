import { randomUUID } from 'node:crypto'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { LeavingMember } from './leave-chunks.ts'
import {
  NO_ASSIGNMENT,
  refusedJoin,
  refusedSync,
  type GroupAssignments,
  type JoinAnswer,
  type LeaveAnswer,
  type SyncAnswer,
} from './answers.ts'
import { RestartableTimer, type Clock } from '../scheduling/clock.ts'
import { isLongName } from '../long-names.ts'
import { ClassicGroupMember, type MemberProtocol } from './classic-member.ts'
import { memberAssignmentsOf } from './records.ts'

/**
 * The first version of JoinGroup in which a member without an id is assigned one, and must join
 * again with it (KIP-394).
 */
export const MEMBER_ID_VERSION = 4
/**
 * The first version of JoinGroup whose response can tell a leader to skip the assignment (KIP-814).
 */
const SKIP_ASSIGNMENT_VERSION = 9
/** Session timeout of a new member while its first join waits. Kafka: classicGroupNewMemberJoinTimeoutMs */
const NEW_MEMBER_JOIN_TIMEOUT_MS = 300_000
/**
 * The minimum wait before a join phase that no member has joined is checked again. Without it, a
 * rebalance timeout of 0 would keep the broker busy until the member's session expires.
 */
const MIN_JOIN_RETRY_MS = 1000
/** The delay before the failed write of an Empty group's record is retried. */
const WRITE_RETRY_MS = 5000
/**
 * The number of members whose sessions are started, or which are removed, without a pause. Their
 * timers take a millisecond or two.
 */
const SESSIONS_AT_ONCE = 500

export interface MembershipSettings {
  readonly initialRebalanceDelayMs: number
  /** The maximum number of members in one group. */
  readonly maxGroupSize: number
}

export interface JoinRequest {
  readonly groupId: string
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly protocolType: string
  readonly protocols: readonly MemberProtocol[]
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly apiVersion: number
  readonly clientId: string
  readonly clientHost: string
}

/**
 * The limit for the length of a protocol type, which even an empty group keeps. Kafka's own types
 * have at most eight characters.
 */
const MAX_PROTOCOL_TYPE_LENGTH = 255

/**
 * Whether a join contains a name that is too long for the broker to keep. The member id is not
 * checked, because the broker makes it from the client id or the instance id.
 */
export function hasLongName(request: JoinRequest): boolean {
  const { clientId, groupInstanceId, protocolType, protocols } = request
  return (
    protocolType.length > MAX_PROTOCOL_TYPE_LENGTH ||
    [clientId, groupInstanceId, ...protocols.map(({ name }) => name)].some(isLongName)
  )
}

export interface SyncRequest {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly generation: number
  readonly protocolType: string | null
  readonly protocolName: string | null
  /** The assignments by member id. Only the leader's are used, and they are copied. */
  readonly assignments: ReadonlyMap<string, Buffer>
}

/**
 * The state machine of classic groups: joining, syncing, heartbeats, leaving and timeouts. Answers
 * may come later, through callbacks, and everything else is synchronous. State that a restart needs
 * is written before the request is answered.
 *
 * Kafka: coordinator/group/GroupMetadataManager.java (classicGroup… methods)
 */
export class ClassicMembership {
  readonly #clock: Clock
  readonly #settings: MembershipSettings
  readonly #write: (group: ClassicGroup, assignments: GroupAssignments) => ErrorName | undefined

  /**
   * @param options.write writes the group's record with these assignments, and returns the error if
   * that fails
   */
  constructor(options: {
    readonly clock: Clock
    readonly settings: MembershipSettings
    readonly write: (group: ClassicGroup, assignments: GroupAssignments) => ErrorName | undefined
  }) {
    this.#clock = options.clock
    this.#settings = options.settings
    this.#write = options.write
  }

  /** Resumes a loaded group: its members have one session timeout to send a heartbeat. */
  resume(group: ClassicGroup): void {
    this.#startSessions(group, [...group.members.values()])
    if (group.members.size > this.#settings.maxGroupSize) this.#prepareRebalance(group)
  }

  join(group: ClassicGroup, request: JoinRequest, answer: (answer: JoinAnswer) => void): void {
    const { memberId } = request
    if (!this.#accepts(group, memberId)) {
      group.remove(memberId)
      answer(refusedJoin('GROUP_MAX_SIZE_REACHED', ''))
    } else if (!group.supports(request.protocolType, request.protocols)) {
      answer(refusedJoin('INCONSISTENT_GROUP_PROTOCOL', memberId))
    } else if (memberId === '') {
      this.#joinNew(group, request, answer)
    } else {
      this.#joinAgain(group, request, answer)
    }
  }

  /**
   * Whether the group's maximum size allows this member to join.
   *
   * Kafka: acceptJoiningMember
   */
  #accepts(group: ClassicGroup, memberId: string): boolean {
    const { maxGroupSize } = this.#settings
    const member = group.members.get(memberId)
    switch (group.state) {
      case 'Empty':
        return true
      case 'PreparingRebalance':
        return member?.awaitingJoin !== undefined || group.awaitingJoinCount < maxGroupSize
      case 'CompletingRebalance':
      case 'Stable':
        return member !== undefined || group.members.size < maxGroupSize
    }
  }

  /**
   * Handles a join without a member id. A static member is added, or replaces its earlier self. A
   * dynamic member first gets an id to join with, unless its version is too old for that.
   */
  #joinNew(group: ClassicGroup, request: JoinRequest, answer: (answer: JoinAnswer) => void): void {
    const { groupInstanceId, sessionTimeoutMs } = request
    const memberId = `${groupInstanceId ?? request.clientId}-${randomUUID()}`
    if (groupInstanceId !== null) {
      const known = group.staticMember(groupInstanceId)
      if (known === undefined) this.#addMember(group, request, memberId, answer)
      else this.#replaceStatic(group, request, { groupInstanceId, known, memberId }, answer)
    } else if (request.apiVersion >= MEMBER_ID_VERSION) {
      const expiryTimer = new RestartableTimer(this.#clock)
      group.addPending(memberId, expiryTimer)
      expiryTimer.start(sessionTimeoutMs, () => this.expirePending(group, memberId))
      answer(refusedJoin('MEMBER_ID_REQUIRED', memberId))
    } else {
      this.#addMember(group, request, memberId, answer)
    }
  }

  /**
   * Handles a join with a member id: the second join of a new member, or a join of a current one.
   */
  #joinAgain(
    group: ClassicGroup,
    request: JoinRequest,
    answer: (answer: JoinAnswer) => void,
  ): void {
    const { memberId, groupInstanceId, protocols } = request
    // The member returns with the id from MEMBER_ID_REQUIRED, which only dynamic members get.
    if (group.pendingMembers.has(memberId)) {
      if (groupInstanceId === null) this.#addMember(group, request, memberId, answer)
      else answer(refusedJoin('UNKNOWN_SERVER_ERROR', memberId))
      return
    }
    const error = group.checkMember(memberId, groupInstanceId)
    const member = group.members.get(memberId)
    if (error !== undefined || member === undefined) {
      answer(refusedJoin(error ?? 'UNKNOWN_MEMBER_ID', memberId))
      return
    }
    const isLeader = group.leader === memberId
    const isSame = member.matches(protocols)
    const { state } = group
    if (state === 'CompletingRebalance' && isSame) {
      // The client did not receive the answer to its join.
      answer(successfulJoin(group, memberId))
    } else if (state === 'Stable' && isSame && !isLeader) {
      // An unchanged follower gets the current generation. A join of the leader starts a rebalance.
      answer({ ...successfulJoin(group, memberId), members: [] })
    } else if (state === 'Empty') {
      answer(refusedJoin('UNKNOWN_MEMBER_ID', memberId))
    } else {
      group.update(member, { ...request, awaitingJoin: answer })
      this.#rebalanceOrCompleteJoin(group)
    }
  }

  #addMember(
    group: ClassicGroup,
    request: JoinRequest,
    memberId: string,
    answer: (answer: JoinAnswer) => void,
  ): void {
    const { groupInstanceId, clientId, clientHost } = request
    const member = new ClassicGroupMember(
      { memberId, groupInstanceId, clientId, clientHost },
      { ...request, clock: this.#clock },
    )
    member.isNew = true
    member.awaitingJoin = answer
    if (group.state === 'PreparingRebalance' && group.previousState === 'Empty') {
      group.newMemberAdded = true
    }
    group.add(member)
    this.#startSession(group, member, NEW_MEMBER_JOIN_TIMEOUT_MS)
    this.#rebalanceOrCompleteJoin(group)
  }

  /**
   * Handles a known static member that joins without a member id. A Stable group does not rebalance
   * if its selected protocol stays the same. If the group's record cannot be written, the old
   * member is restored.
   *
   * Kafka: updateStaticMemberThenRebalanceOrCompleteJoin
   */
  #replaceStatic(
    group: ClassicGroup,
    request: JoinRequest,
    ids: { readonly groupInstanceId: string; readonly known: string; readonly memberId: string },
    answer: (answer: JoinAnswer) => void,
  ): void {
    const leaderBefore = group.leader
    const { groupInstanceId, memberId } = ids
    // `ids.known` is the member id that the instance had so far, and `memberId` is its new one.
    const member = group.replaceStaticMember(groupInstanceId, ids.known, memberId)
    const before = {
      protocols: member.protocols,
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      sessionTimeoutMs: member.sessionTimeoutMs,
    }
    this.restartSession(group, member)
    group.update(member, { ...request, awaitingJoin: answer })
    // The leader may already be assigning partitions to the old member id.
    if (group.state === 'CompletingRebalance') {
      this.#prepareRebalance(group)
      return
    }
    // A join phase is under way, and may have been waiting only for this member.
    if (group.state !== 'Stable') {
      this.#maybeCompleteJoin(group)
      return
    }
    if (group.selectProtocol() !== group.protocolName) {
      this.#rebalanceOrCompleteJoin(group)
      return
    }
    // The group stays Stable, so only the new member id must be recorded.
    const error = this.#write(group, memberAssignmentsOf(group))
    if (error !== undefined) {
      group.answerJoin(member, { ...refusedJoin(error, ''), ...generationFieldsOf(group) })
      group.update(member, { ...before, awaitingJoin: undefined })
      const old = group.replaceStaticMember(groupInstanceId, memberId, ids.known)
      this.restartSession(group, old)
    } else if (request.apiVersion >= SKIP_ASSIGNMENT_VERSION) {
      const skipAssignment = group.leader === memberId
      group.answerJoin(member, { ...successfulJoin(group, memberId), skipAssignment })
    } else {
      // A leader with an older version would compute a new assignment if the answer named it as
      // leader, so the answer names its old id.
      const leader = leaderBefore ?? ''
      group.answerJoin(member, { ...successfulJoin(group, memberId), members: [], leader })
    }
  }

  #rebalanceOrCompleteJoin(group: ClassicGroup): void {
    if (group.canRebalance) this.#prepareRebalance(group)
    else this.#maybeCompleteJoin(group)
  }

  #maybeCompleteJoin(group: ClassicGroup): void {
    // The first join phase of a group waits out its initial delay, even if all members have joined.
    const isInitial = group.previousState === 'Empty'
    if (group.state === 'PreparingRebalance' && !isInitial && group.hasAllMembersJoined) {
      this.#completeJoin(group)
    }
  }

  #prepareRebalance(group: ClassicGroup): void {
    if (group.state === 'CompletingRebalance') this.#failSyncs(group, 'REBALANCE_IN_PROGRESS')
    group.pendingSync.clear()
    group.syncTimer.stop()
    const isInitial = group.state === 'Empty'
    group.transitionTo('PreparingRebalance')
    if (isInitial) {
      const delayMs = this.#settings.initialRebalanceDelayMs
      this.#delayInitialJoin(group, delayMs, Math.max(group.rebalanceTimeoutMs - delayMs, 0))
    } else if (group.hasAllMembersJoined) {
      this.#completeJoin(group)
    } else {
      group.joinTimer.start(group.rebalanceTimeoutMs, () => this.#completeJoin(group))
    }
  }

  /** Members of a new group start at about the same time: its first rebalance waits for more of them. */
  #delayInitialJoin(group: ClassicGroup, delayMs: number, remainingMs: number): void {
    group.joinTimer.start(delayMs, () => {
      if (!group.newMemberAdded || remainingMs === 0) {
        this.#completeJoin(group)
        return
      }
      group.newMemberAdded = false
      const nextMs = Math.min(this.#settings.initialRebalanceDelayMs, remainingMs)
      this.#delayInitialJoin(group, nextMs, Math.max(remainingMs - delayMs, 0))
    })
  }

  /**
   * Ends the join phase: removes the dynamic members that have not joined, starts the next
   * generation and answers the waiting joins.
   *
   * Kafka: completeClassicGroupJoin
   */
  #completeJoin(group: ClassicGroup): void {
    group.joinTimer.stop()
    for (const member of [...group.members.values()]) {
      if (member.awaitingJoin === undefined && member.groupInstanceId === null) {
        group.remove(member.memberId)
      }
    }
    if (!group.electJoinedLeader() && group.members.size > 0) {
      // Only static members, and none has joined: wait for them once more.
      group.joinTimer.start(Math.max(group.rebalanceTimeoutMs, MIN_JOIN_RETRY_MS), () =>
        this.#completeJoin(group),
      )
      return
    }
    group.beginGeneration()
    if (group.state === 'Empty') {
      this.#writeEmpty(group)
      return
    }
    const members = [...group.members.values()]
    for (const member of members) {
      group.answerJoin(member, successfulJoin(group, member.memberId))
      member.session.stop()
      member.isNew = false
      group.pendingSync.add(member.memberId)
    }
    this.#startSessions(group, members)
    const { generation } = group
    group.syncTimer.start(group.rebalanceTimeoutMs, () => this.#expireSync(group, generation))
  }

  /**
   * Writes the record of a group that has become Empty, and retries after a failure. Until the
   * write succeeds, the members in the group's previous record count against the broker's limits.
   */
  #writeEmpty(group: ClassicGroup): void {
    if (group.state !== 'Empty') return
    this.#write(group, new Map())
    if (group.recordedMemberCount > 0)
      group.joinTimer.start(WRITE_RETRY_MS, () => this.#writeEmpty(group))
  }

  /**
   * Starts the sessions of members, in chunks if the group is large. It skips members that have
   * left or whose session has been started meanwhile. The array is emptied.
   */
  #startSessions(group: ClassicGroup, members: ClassicGroupMember[]): void {
    for (const member of members.splice(0, SESSIONS_AT_ONCE)) {
      const isThere = group.members.get(member.memberId) === member
      if (isThere && !member.session.isRunning) this.restartSession(group, member)
    }
    if (members.length > 0) group.sessionsTimer.start(0, () => this.#startSessions(group, members))
  }

  sync(group: ClassicGroup, request: SyncRequest, answer: (answer: SyncAnswer) => void): void {
    const { memberId } = request
    const error = this.#checkSync(group, request)
    const member = group.members.get(memberId)
    if (error !== undefined || member === undefined) {
      answer(refusedSync(error ?? 'UNKNOWN_MEMBER_ID'))
      return
    }
    switch (group.state) {
      case 'Empty':
        answer(refusedSync('UNKNOWN_MEMBER_ID'))
        break
      case 'PreparingRebalance':
        answer(refusedSync('REBALANCE_IN_PROGRESS'))
        break
      case 'CompletingRebalance':
        // A sync may be repeated, for example after a lost connection. Only the newer request gets
        // the assignment.
        member.answerSync(refusedSync('REBALANCE_IN_PROGRESS'))
        member.awaitingSync = answer
        group.pendingSync.delete(memberId)
        if (group.leader === memberId) this.#assign(group, request.assignments)
        break
      case 'Stable':
        group.pendingSync.delete(memberId)
        answer(successfulSync(group, member))
        break
    }
  }

  #checkSync(group: ClassicGroup, request: SyncRequest): ErrorName | undefined {
    const { protocolType, protocolName } = request
    const error = group.checkMember(request.memberId, request.groupInstanceId)
    if (error !== undefined) return error
    if (request.generation !== group.generation) return 'ILLEGAL_GENERATION'
    const isOther = (asked: string | null, own: string | null): boolean =>
      asked !== null && own !== null && asked !== own
    return isOther(protocolType, group.protocolType) || isOther(protocolName, group.protocolName)
      ? 'INCONSISTENT_GROUP_PROTOCOL'
      : undefined
  }

  /** Stores and distributes the leader's assignment. */
  #assign(group: ClassicGroup, assignments: GroupAssignments): void {
    const all = new Map<string, Buffer>()
    for (const memberId of group.members.keys()) {
      all.set(memberId, assignments.get(memberId) ?? NO_ASSIGNMENT)
    }
    const error = this.#write(group, all)
    if (error !== undefined) {
      this.#failSyncs(group, error)
      this.#rebalanceOrCompleteJoin(group)
      return
    }
    for (const [memberId, member] of group.members) {
      group.assign(member, lastingCopy(all.get(memberId) ?? NO_ASSIGNMENT))
      if (member.answerSync(successfulSync(group, member))) this.restartSession(group, member)
    }
    group.transitionTo('Stable')
  }

  /**
   * Abandons the generation: clears all assignments, and answers the members that wait for theirs
   * with the error.
   */
  #failSyncs(group: ClassicGroup, error: ErrorName): void {
    for (const member of group.members.values()) {
      group.assign(member, NO_ASSIGNMENT)
      if (member.answerSync(refusedSync(error))) this.restartSession(group, member)
    }
  }

  heartbeat(
    group: ClassicGroup,
    request: {
      readonly memberId: string
      readonly groupInstanceId: string | null
      readonly generation: number
    },
  ): ErrorName {
    const { memberId } = request
    const error = group.checkMember(memberId, request.groupInstanceId)
    if (error !== undefined) return error
    if (request.generation !== group.generation) return 'ILLEGAL_GENERATION'
    const member = group.members.get(memberId)
    if (member === undefined || group.state === 'Empty') return 'UNKNOWN_MEMBER_ID'
    this.restartSession(group, member)
    return group.state === 'PreparingRebalance' ? 'REBALANCE_IN_PROGRESS' : 'NONE'
  }

  leave(group: ClassicGroup, leaving: readonly LeavingMember[]): LeaveAnswer {
    const members = leaving.map(({ memberId, groupInstanceId }) => {
      const error = this.#leaveOne(group, memberId, groupInstanceId)
      return { memberId, groupInstanceId, error }
    })
    if (members.some(({ error }) => error === 'NONE')) {
      if (group.state === 'Stable' || group.state === 'CompletingRebalance') {
        this.#prepareRebalance(group)
      } else {
        this.#maybeCompleteJoin(group)
      }
    }
    return { error: 'NONE', members }
  }

  #leaveOne(group: ClassicGroup, memberId: string, groupInstanceId: string | null): ErrorName {
    if (memberId !== '' && group.pendingMembers.has(memberId)) {
      group.removePending(memberId)
      return 'NONE'
    }
    // An administrator removes a static member by its instance id only.
    const id =
      memberId === '' && groupInstanceId !== null ? group.staticMember(groupInstanceId) : memberId
    const error = memberId === '' ? undefined : group.checkMember(memberId, groupInstanceId)
    const member = id === undefined ? undefined : group.members.get(id)
    if (error !== undefined || member === undefined) return error ?? 'UNKNOWN_MEMBER_ID'
    group.answerJoin(member, refusedJoin('UNKNOWN_MEMBER_ID', ''))
    member.answerSync(refusedSync('UNKNOWN_MEMBER_ID'))
    group.remove(member.memberId)
    return 'NONE'
  }

  restartSession(group: ClassicGroup, member: ClassicGroupMember): void {
    this.#startSession(group, member, member.sessionTimeoutMs)
  }

  #startSession(group: ClassicGroup, member: ClassicGroupMember, timeoutMs: number): void {
    member.session.start(timeoutMs, () => this.#expireSession(group, member))
  }

  #expireSession(group: ClassicGroup, member: ClassicGroupMember): void {
    if (member.hasSatisfiedHeartbeat) return
    group.answerJoin(member, refusedJoin('UNKNOWN_MEMBER_ID', ''))
    member.answerSync(refusedSync('UNKNOWN_MEMBER_ID'))
    group.remove(member.memberId)
    if (group.state === 'Stable' || group.state === 'CompletingRebalance') {
      this.#prepareRebalance(group)
    } else {
      this.#completeJoinOfTheRest(group)
    }
  }

  /**
   * Revokes a member id that was handed out with MEMBER_ID_REQUIRED and has not been used to join.
   */
  expirePending(group: ClassicGroup, memberId: string): void {
    group.removePending(memberId)
    this.#completeJoinOfTheRest(group)
  }

  /**
   * Completes the join phase if it was only waiting for a member that has just been removed.
   *
   * Kafka: removeMemberAndUpdateClassicGroup, removePendingMember…
   */
  #completeJoinOfTheRest(group: ClassicGroup): void {
    if (group.state === 'PreparingRebalance' && group.hasAllMembersJoined) this.#completeJoin(group)
  }

  /** Removes members that have joined and never synced. */
  #expireSync(group: ClassicGroup, generation: number): void {
    if (generation !== group.generation || group.pendingSync.size === 0) return
    if (group.state !== 'CompletingRebalance' && group.state !== 'Stable') return
    this.#removeUnsynced(group)
  }

  /**
   * Removes the members that have not synced, in chunks if the group is large, and then starts a
   * rebalance. A rebalance that begins between two chunks takes care of the rest.
   */
  #removeUnsynced(group: ClassicGroup): void {
    let left = SESSIONS_AT_ONCE
    for (const memberId of group.pendingSync) {
      if (left-- === 0) return group.syncTimer.start(0, () => this.#removeUnsynced(group))
      group.remove(memberId)
    }
    this.#prepareRebalance(group)
  }

  /**
   * Makes all members join again.
   * @returns false if the group has no members, or is already preparing a rebalance
   */
  rebalance(group: ClassicGroup): boolean {
    const { state } = group
    if (state !== 'Stable' && state !== 'CompletingRebalance') return false
    this.#prepareRebalance(group)
    return true
  }

  /**
   * Starts the sessions of a group that has been converted from a consumer group.
   * @param rebalance whether its members must join again
   */
  takeOver(group: ClassicGroup, rebalance: boolean): void {
    for (const member of group.members.values()) this.restartSession(group, member)
    if (rebalance) this.#prepareRebalance(group)
  }

  /** Answers all waiting members and stops all timers. */
  dismiss(group: ClassicGroup, error: ErrorName): void {
    group.stopTimers()
    for (const member of group.members.values()) {
      group.answerJoin(member, refusedJoin(error, member.memberId))
      member.answerSync(refusedSync(error))
    }
  }
}

function successfulJoin(group: ClassicGroup, memberId: string): JoinAnswer {
  // This object is built without a spread, which would take several times as long. One is made for
  // every member without a pause.
  const { generation, protocolType, protocolName, leader } = group
  return {
    error: 'NONE',
    memberId,
    generation,
    protocolType,
    protocolName,
    leader: leader ?? '',
    skipAssignment: false,
    members: leader === memberId ? group.joinedMembers() : [],
  }
}

function generationFieldsOf(
  group: ClassicGroup,
): Pick<JoinAnswer, 'generation' | 'protocolType' | 'protocolName' | 'leader'> {
  const { generation, protocolType, protocolName, leader } = group
  return { generation, protocolType, protocolName, leader: leader ?? '' }
}

function successfulSync(group: ClassicGroup, member: ClassicGroupMember): SyncAnswer {
  const { protocolType, protocolName } = group
  return { error: 'NONE', protocolType, protocolName, assignment: member.assignment }
}
