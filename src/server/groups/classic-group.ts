import { strict as assert } from 'node:assert'
import { performance } from '../../base/platform/timers.ts'
import { ChurnedMap } from '../../base/collections/churned-map.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import type { GroupAssignments, JoinedMember } from './answers.ts'
import { refusedJoin, refusedSync } from './answers.ts'
import { RestartableTimer, type Clock } from '../scheduling/clock.ts'
import { ClassicGroupMember, sizeOfProtocols, type MemberProtocol } from './classic-member.ts'
import { topicsIn } from './subscribed-topics.ts'
import { hashMapOrder, javaStringHash } from '../../base/collections/java-order.ts'
import { coordinatorHash } from '../../kafka/internal-topics/coordinator-partition.ts'

/**
 * The state of a classic group. A group that has been removed is described as Dead.
 * - Empty: the group has no members, but may have offsets.
 * - PreparingRebalance: the members must join again.
 * - CompletingRebalance: all members have joined, and the leader computes the assignment.
 * - Stable: all members have their assignments.
 */
export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'

/** The states from which a group may enter each state. */
const VALID_PREVIOUS: Readonly<Record<GroupState, readonly GroupState[]>> = {
  Empty: ['PreparingRebalance'],
  PreparingRebalance: ['Stable', 'CompletingRebalance', 'Empty'],
  CompletingRebalance: ['PreparingRebalance'],
  Stable: ['CompletingRebalance'],
}

/** The protocol type of Kafka's consumers. Connect and other clients have their own types. */
export const CONSUMER_PROTOCOL_TYPE = 'consumer'

/** The fields of a group as its record holds them. */
export interface LoadedGroup {
  readonly generation: number
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly leader: string | null
  /**
   * The time at which the group entered its state, in epoch milliseconds, or −1 if the record lacks
   * it.
   */
  readonly stateTimestamp: bigint
}

/** How many members support a protocol. */
interface Support {
  readonly name: string
  count: number
}

/**
 * The members of a group, with their indexes and the timers of a rebalance. `ChurnedMap` is used
 * like a `Map`.
 */
class Roster {
  readonly members = new ChurnedMap<string, ClassicGroupMember>()
  /** The member id of each static member, by its instance id. */
  readonly staticMembers = new ChurnedMap<string, string>()
  readonly pendingMembers = new ChurnedMap<string, RestartableTimer>()
  readonly pendingSync = new Set<string>()
  /** The support for each protocol, by the protocol's name. */
  readonly supportByName = new ChurnedMap<string, Support>()
  /**
   * The entries of `supportByName` that a member counts towards, keyed by the member's array of
   * protocols. This avoids lookups by name: thousands of members may be removed at once, and long
   * names are slow to look up.
   */
  readonly supportsByProtocols = new WeakMap<readonly MemberProtocol[], readonly Support[]>()
  readonly joinTimer: RestartableTimer
  readonly syncTimer: RestartableTimer
  readonly sessionsTimer: RestartableTimer

  constructor(clock: Clock) {
    this.joinTimer = new RestartableTimer(clock)
    this.syncTimer = new RestartableTimer(clock)
    this.sessionsTimer = new RestartableTimer(clock)
  }
}

const NO_MEMBERS: ReadonlyMap<string, ClassicGroupMember> = new Map()
const NO_SUBSCRIPTIONS: ReadonlySet<Buffer> = new Set()
/**
 * The size up to which a replaced subscription is not counted in addition to the new one. An
 * ordinary member can thus change its subscription even when the broker is at its byte limit.
 */
const SMALL_SUBSCRIPTION_BYTES = 4096

/**
 * A group of the classic protocol, with its members, generation and state. This class holds the
 * state, and server/groups/classic-membership.ts decides on the transitions.
 *
 * Invariants: the leader is a member, every id in `staticMembers` belongs to a member, and a
 * protocol is common to all members exactly if its count of supporters equals the number of
 * members.
 *
 * The group also counts the bytes that it keeps, for the broker-wide limits in
 * server/groups/usage.ts. "Its last record" is the latest GroupMetadata record of the group in
 * `__consumer_offsets`, which a restart would load.
 *
 * Kafka: coordinator/group/classic/ClassicGroup.java
 */
export class ClassicGroup {
  readonly type = 'classic'
  readonly groupId: string
  /**
   * The `coordinatorHash` of the group id, which determines the group's partition of
   * `__consumer_offsets`.
   */
  readonly idHash: number
  readonly #clock: Clock
  /**
   * The roster is created on first use, because it takes a kilobyte and most groups only keep
   * offsets.
   */
  #roster: Roster | undefined
  #state: GroupState = 'Empty'
  #previousState: GroupState | undefined
  /**
   * The time at which the group entered its state, in epoch milliseconds, or −1 if it was loaded
   * from an old record that lacks the time.
   */
  #stateTimestamp: bigint
  #awaitingJoinCount = 0
  #revision = 0
  #assignedAtMs = 0
  generation = 0
  /** The number of offset commits. Work that pauses compares it to detect a commit in between. */
  commitCount = 0
  /**
   * The protocol type of the members. It is null until the first member has joined, so always in a
   * group that only keeps offsets.
   */
  protocolType: string | null = null
  protocolName: string | null = null
  leader: string | null = null
  /**
   * The members' metadata at the start of the generation, or undefined if the subscribed topics
   * cannot be read from it.
   */
  #subscriptions: ReadonlySet<Buffer> | undefined
  /**
   * A cache of the topics in `#subscriptions`. The reference is weak, because a set of short names
   * takes 17 times the bytes that are counted against the limit.
   */
  #topics: WeakRef<ReadonlySet<string>> | undefined
  /** The size of the current members' protocols and assignments. */
  #protocolBytes = 0
  #nameChars = 0
  /** The size of the buffers in `#subscriptions`. */
  #subscriptionBytes = 0
  /**
   * The size of the large buffers in `#subscriptions` whose members have since replaced them or
   * left.
   */
  #outdatedBytes = 0
  /** The size of the members' protocols and assignments in the group's last record. */
  #recordedBytes = 0
  #recordedMemberCount = 0
  /** Whether a member joined during the initial rebalance delay, which is then extended. */
  newMemberAdded = false
  /**
   * The listener that `GroupUsage` sets. It is called whenever the members, their size or the
   * group's last record change.
   */
  onChange: ((group: ClassicGroup) => void) | undefined

  constructor(groupId: string, clock: Clock) {
    this.groupId = groupId
    this.idHash = coordinatorHash(groupId)
    this.#clock = clock
    this.#stateTimestamp = BigInt(clock.now())
  }

  /**
   * Creates a group from the contents of its record. The group is Stable if it has members, and
   * Empty otherwise.
   */
  static load(
    groupId: string,
    clock: Clock,
    loaded: LoadedGroup,
    members: Iterable<ClassicGroupMember>,
  ): ClassicGroup {
    const group = new ClassicGroup(groupId, clock)
    group.leader = loaded.leader
    for (const member of members) group.add(member)
    group.generation = loaded.generation
    group.protocolType = loaded.protocolType
    group.protocolName = loaded.protocolName
    group.#state = group.members.size === 0 ? 'Empty' : 'Stable'
    group.#stateTimestamp = loaded.stateTimestamp
    if (group.leader !== null && !group.members.has(group.leader)) {
      group.leader = group.#firstMember()
    }
    group.#keepSubscriptions()
    group.#recordedBytes = group.#protocolBytes
    group.#recordedMemberCount = group.members.size
    return group
  }

  /** A counter that rises whenever the members, their protocols or their assignments change. */
  get revision(): number {
    return this.#revision
  }

  get state(): GroupState {
    return this.#state
  }

  get previousState(): GroupState | undefined {
    return this.#previousState
  }

  get stateTimestamp(): bigint {
    return this.#stateTimestamp
  }

  get members(): ReadonlyMap<string, ClassicGroupMember> {
    return this.#roster?.members ?? NO_MEMBERS
  }

  /** Members that were assigned an id and have not joined with it yet, with the timer that drops them. */
  get pendingMembers(): ReadonlyMap<string, RestartableTimer> {
    return this.#ensuredRoster.pendingMembers
  }

  /**
   * The size of {@link pendingMembers}. Unlike that getter, this one allocates no roster for a
   * group that has only offsets.
   */
  get pendingCount(): number {
    return this.#roster?.pendingMembers.size ?? 0
  }

  /** Members of this generation that have not synced. */
  get pendingSync(): Set<string> {
    return this.#ensuredRoster.pendingSync
  }

  get joinTimer(): RestartableTimer {
    return this.#ensuredRoster.joinTimer
  }

  get syncTimer(): RestartableTimer {
    return this.#ensuredRoster.syncTimer
  }

  /**
   * The timer that starts the members' sessions a few hundred at a time, after a join phase or a
   * load.
   */
  get sessionsTimer(): RestartableTimer {
    return this.#ensuredRoster.sessionsTimer
  }

  get #ensuredRoster(): Roster {
    return (this.#roster ??= new Roster(this.#clock))
  }

  /** The bytes that the group keeps for its members' protocols and assignments. */
  get protocolBytes(): number {
    // The subscriptions from the start of the generation stay in memory, even if the members'
    // current ones are smaller.
    return Math.max(this.#protocolBytes + this.#outdatedBytes, this.#subscriptionBytes)
  }

  /** The total length of the members' member ids, instance ids and client ids. */
  get nameChars(): number {
    return this.#nameChars
  }

  /**
   * The bytes that count against the broker's limit: {@link protocolBytes}, or the size in the
   * group's last record if that is larger.
   */
  get countedBytes(): number {
    return Math.max(this.protocolBytes, this.#recordedBytes)
  }

  /** The bytes that the members can add before they exceed the size in the group's last record. */
  get spareBytes(): number {
    return Math.max(0, this.#recordedBytes - this.#protocolBytes - this.#outdatedBytes)
  }

  /**
   * Returns the bytes of a member's old protocols that the group releases if the member joins again
   * with `protocols`.
   */
  freedBytes(member: ClassicGroupMember, protocols: readonly MemberProtocol[]): number {
    // Large metadata that is replaced stays in `#subscriptions` until the next generation.
    const retainedBytes = member.matches(protocols) ? 0 : this.#retainedBytesOf(member)
    return sizeOfProtocols(member.protocols) - retainedBytes
  }

  /**
   * Returns the size of the member's metadata if it is large and `#subscriptions` retains it, and
   * otherwise 0.
   */
  #retainedBytesOf(member: ClassicGroupMember): number {
    const metadata = member.findProtocol(this.protocolName)?.metadata
    if (metadata === undefined || metadata.length <= SMALL_SUBSCRIPTION_BYTES) return 0
    return this.#subscriptions?.has(metadata) === true ? metadata.length : 0
  }

  /** The number of members in the group's last record. */
  get recordedMemberCount(): number {
    return this.#recordedMemberCount
  }

  /**
   * Notes that the group's record has been written with these assignments, and remembers its size.
   */
  markRecorded(assignments: GroupAssignments): void {
    const { members, protocolName } = this
    this.onChange?.(this)
    this.#recordedMemberCount = members.size
    this.#recordedBytes = members.size * (protocolName?.length ?? 0)
    for (const [memberId, member] of members) {
      const assignedBytes = assignments.get(memberId)?.length ?? 0
      this.#recordedBytes += member.metadata(protocolName).length + assignedBytes
    }
  }

  /**
   * The topics that the members subscribed to at the start of the generation, or undefined if their
   * metadata does not show them.
   */
  get subscribedTopics(): ReadonlySet<string> | undefined {
    const known = this.#topics?.deref()
    if (known !== undefined || this.#subscriptions === undefined) return known
    const topics = topicsIn(this.#subscriptions)
    if (topics === undefined) this.#subscriptions = undefined
    else this.#topics = new WeakRef(topics)
    return topics
  }

  /**
   * Adds a member to the group's totals of bytes and protocol supporters, or subtracts it.
   * @param by 1 to add the member, −1 to subtract it
   */
  #count(member: ClassicGroupMember, by: 1 | -1): void {
    const { protocols, assignment, memberId, groupInstanceId, clientId } = member
    this.#nameChars += by * (memberId.length + (groupInstanceId?.length ?? 0) + clientId.length)
    this.#revision++
    this.onChange?.(this)
    this.#protocolBytes += by * (sizeOfProtocols(protocols) + assignment.length)
    const { supportByName, supportsByProtocols } = this.#ensuredRoster
    if (by === 1) {
      const supportOf = (name: string): Support => {
        const support = supportByName.get(name) ?? { name, count: 0 }
        if (support.count === 0) supportByName.set(name, support)
        return support
      }
      supportsByProtocols.set(protocols, [...new Set(protocols.map(({ name }) => supportOf(name)))])
    }
    for (const support of supportsByProtocols.get(protocols) ?? []) {
      support.count += by
      if (support.count === 0) supportByName.delete(support.name)
    }
  }

  assign(member: ClassicGroupMember, assignment: Buffer): void {
    this.#revision++
    this.onChange?.(this)
    this.#protocolBytes += assignment.length - member.assignment.length
    member.assignment = assignment
  }

  get awaitingJoinCount(): number {
    return this.#awaitingJoinCount
  }

  get canRebalance(): boolean {
    return VALID_PREVIOUS.PreparingRebalance.includes(this.#state)
  }

  get hasAllMembersJoined(): boolean {
    return this.members.size === this.#awaitingJoinCount && this.pendingMembers.size === 0
  }

  /** The largest rebalance timeout of the members. */
  get rebalanceTimeoutMs(): number {
    let longest = 0
    for (const { rebalanceTimeoutMs } of this.members.values()) {
      longest = Math.max(longest, rebalanceTimeoutMs)
    }
    return longest
  }

  get usesConsumerProtocol(): boolean {
    return this.protocolType === CONSUMER_PROTOCOL_TYPE
  }

  /**
   * Whether the group subscribes to a topic. A group of consumers whose subscriptions are unknown
   * is assumed to do so.
   */
  isSubscribedTo(topic: string): boolean {
    return this.subscribedTopics?.has(topic) ?? this.usesConsumerProtocol
  }

  /**
   * Returns the member id of the static member with this instance id, or undefined if there is
   * none.
   */
  staticMember(groupInstanceId: string): string | undefined {
    return this.#roster?.staticMembers.get(groupInstanceId)
  }

  /**
   * Returns the member that a JoinGroup request comes from, or the static member that it replaces.
   * Returns undefined for a new member.
   */
  findJoining(
    identity: Pick<ClassicGroupMember, 'memberId' | 'groupInstanceId'>,
  ): ClassicGroupMember | undefined {
    const { memberId, groupInstanceId } = identity
    const isReturning = memberId === '' && groupInstanceId !== null
    return this.members.get(isReturning ? (this.staticMember(groupInstanceId) ?? '') : memberId)
  }

  transitionTo(state: GroupState): void {
    assert(
      VALID_PREVIOUS[state].includes(this.#state),
      `group ${this.groupId} cannot go from ${this.#state} to ${state}`,
    )
    this.#previousState = this.#state
    this.#state = state
    if (state === 'Stable') this.#assignedAtMs = performance.now()
    this.#stateTimestamp = BigInt(this.#clock.now())
  }

  /**
   * The time at which the group last became Stable, by `performance.now()`, or 0 if it has not. The
   * test helpers read it.
   */
  get assignedAtMs(): number {
    return this.#assignedAtMs
  }

  /**
   * Checks that a member exists, and that it owns the instance id if one is given.
   * @returns the error for the client, or undefined if the ids are valid
   */
  checkMember(memberId: string, groupInstanceId: string | null): ErrorName | undefined {
    if (groupInstanceId !== null) {
      const known = this.#roster?.staticMembers.get(groupInstanceId)
      if (known === undefined) return 'UNKNOWN_MEMBER_ID'
      if (known !== memberId) return 'FENCED_INSTANCE_ID'
    }
    return this.members.has(memberId) ? undefined : 'UNKNOWN_MEMBER_ID'
  }

  add(member: ClassicGroupMember): void {
    const { memberId, groupInstanceId } = member
    if (groupInstanceId !== null) this.#ensuredRoster.staticMembers.set(groupInstanceId, memberId)
    if (this.members.size === 0) this.protocolType = member.protocolType
    this.leader ??= memberId
    this.#ensuredRoster.members.set(memberId, member)
    this.#count(member, 1)
    if (member.awaitingJoin !== undefined) this.#awaitingJoinCount++
    this.removePending(memberId)
  }

  /**
   * Removes a member and stops its session timer. The caller must already have answered any join or
   * sync that the member is waiting for.
   */
  remove(memberId: string): void {
    const member = this.members.get(memberId)
    if (member !== undefined) {
      this.#ensuredRoster.members.delete(memberId)
      this.#count(member, -1)
      this.#outdatedBytes += this.#retainedBytesOf(member)
      member.session.stop()
      if (member.awaitingJoin !== undefined) this.#awaitingJoinCount--
      if (member.groupInstanceId !== null)
        this.#ensuredRoster.staticMembers.delete(member.groupInstanceId)
    }
    if (this.leader === memberId) this.leader = this.#firstMember()
    this.removePending(memberId)
    this.pendingSync.delete(memberId)
  }

  addPending(memberId: string, timer: RestartableTimer): void {
    this.#ensuredRoster.pendingMembers.set(memberId, timer)
    this.onChange?.(this)
  }

  removePending(memberId: string): void {
    this.pendingMembers.get(memberId)?.stop()
    this.#ensuredRoster.pendingMembers.delete(memberId)
    this.onChange?.(this)
  }

  #firstMember(): string | null {
    const [first] = this.members.keys()
    return first ?? null
  }

  /**
   * Replaces a static member that has come back under a new member id. The new member inherits the
   * assignment, the protocols and, if it had it, the leadership. A join or sync that still waits
   * under the old id is answered with FENCED_INSTANCE_ID.
   */
  replaceStaticMember(
    groupInstanceId: string,
    oldMemberId: string,
    newMemberId: string,
  ): ClassicGroupMember {
    const old = this.members.get(oldMemberId)
    assert(old !== undefined, `group ${this.groupId} has no member ${oldMemberId}`)
    this.answerJoin(old, refusedJoin('FENCED_INSTANCE_ID', oldMemberId))
    old.answerSync(refusedSync('FENCED_INSTANCE_ID'))
    old.session.stop()
    this.#ensuredRoster.members.delete(oldMemberId)
    const { clientId, clientHost, protocolType, protocols, assignment } = old
    const { rebalanceTimeoutMs, sessionTimeoutMs } = old
    const replaced = new ClassicGroupMember(
      { memberId: newMemberId, groupInstanceId, clientId, clientHost },
      {
        clock: this.#clock,
        protocolType,
        protocols,
        assignment,
        rebalanceTimeoutMs,
        sessionTimeoutMs,
      },
    )
    this.#ensuredRoster.members.set(newMemberId, replaced)
    this.#nameChars += newMemberId.length - oldMemberId.length
    this.#revision++
    if (this.leader === oldMemberId) this.leader = newMemberId
    this.#ensuredRoster.staticMembers.set(groupInstanceId, newMemberId)
    return replaced
  }

  /**
   * Updates a member that joins again. If `awaitingJoin` is given, the member then waits for the
   * end of the join phase.
   */
  update(
    member: ClassicGroupMember,
    fields: {
      readonly protocols: readonly MemberProtocol[]
      readonly rebalanceTimeoutMs: number
      readonly sessionTimeoutMs: number
      readonly awaitingJoin: ClassicGroupMember['awaitingJoin']
    },
  ): void {
    this.#count(member, -1)
    // Equal protocols are not replaced, because `#subscriptions` would keep the old buffers in
    // memory anyway.
    if (!member.matches(fields.protocols)) {
      this.#outdatedBytes += this.#retainedBytesOf(member)
      member.protocols = fields.protocols
      // After a failed write the member gets its old protocols back, which then stop being
      // outdated.
      this.#outdatedBytes -= this.#retainedBytesOf(member)
    }
    this.#count(member, 1)
    member.rebalanceTimeoutMs = fields.rebalanceTimeoutMs
    member.sessionTimeoutMs = fields.sessionTimeoutMs
    // A join may be repeated, for example after a lost connection. Only the newer request is
    // answered with a generation.
    this.answerJoin(member, refusedJoin('REBALANCE_IN_PROGRESS', member.memberId))
    member.awaitingJoin = fields.awaitingJoin
    if (fields.awaitingJoin !== undefined) this.#awaitingJoinCount++
  }

  answerJoin(
    member: ClassicGroupMember,
    answer: Parameters<ClassicGroupMember['answerJoin']>[0],
  ): void {
    if (member.answerJoin(answer)) this.#awaitingJoinCount--
  }

  /**
   * Keeps the leader if it has joined again, and otherwise elects the first member that has.
   * @returns whether the group has a leader that has joined
   */
  electJoinedLeader(): boolean {
    if (this.leader === null) return false
    if (this.members.get(this.leader)?.awaitingJoin !== undefined) return true
    for (const { memberId, awaitingJoin } of this.members.values()) {
      if (awaitingJoin === undefined) continue
      this.leader = memberId
      return true
    }
    return false
  }

  /**
   * Ends the join phase and starts the next generation. A group with members selects its protocol
   * and waits for their syncs. A group without members becomes Empty.
   */
  beginGeneration(): void {
    this.generation = (this.generation + 1) | 0
    this.protocolName = this.members.size === 0 ? null : this.selectProtocol()
    this.#keepSubscriptions()
    this.transitionTo(this.members.size === 0 ? 'Empty' : 'CompletingRebalance')
    this.pendingSync.clear()
  }

  /**
   * Selects, among the protocols that all members support, the one that most members prefer. A tie
   * is decided by the iteration order of a Java HashMap.
   */
  selectProtocol(): string {
    const votes = new Map<Support, number>()
    const { supportsByProtocols } = this.#ensuredRoster
    const isCommon = ({ count }: Support): boolean => count === this.members.size
    for (const { protocols } of this.members.values()) {
      const vote = supportsByProtocols.get(protocols)?.find(isCommon)
      if (vote !== undefined) votes.set(vote, (votes.get(vote) ?? 0) + 1)
    }
    const [first] = this.members.values()
    const candidates = supportsByProtocols.get(first?.protocols ?? [])?.filter(isCommon) ?? []
    let chosen: Support | undefined
    for (const each of hashMapOrder(candidates, ({ name }) => javaStringHash(name))) {
      if (chosen === undefined || (votes.get(each) ?? 0) > (votes.get(chosen) ?? 0)) chosen = each
    }
    assert(chosen !== undefined, `the members of group ${this.groupId} have no protocol in common`)
    return chosen.name
  }

  #isCommon(protocolName: string): boolean {
    return (this.#roster?.supportByName.get(protocolName)?.count ?? 0) === this.members.size
  }

  /** Whether a member with this protocol type and these protocols may join the group. */
  supports(protocolType: string, protocols: readonly MemberProtocol[]): boolean {
    if (this.#state === 'Empty') return protocolType !== '' && protocols.length > 0
    if (this.protocolType !== protocolType) return false
    return protocols.some(({ name }) => this.#isCommon(name))
  }

  /** Returns all members as they appear in the leader's JoinGroup response. */
  joinedMembers(): JoinedMember[] {
    return Array.from(this.members.values(), (member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      metadata: member.metadata(this.protocolName),
    }))
  }

  /** Takes the members' current metadata as the subscriptions of the generation. */
  #keepSubscriptions(): void {
    const isKnown =
      this.usesConsumerProtocol && (this.members.size === 0 || this.protocolName !== null)
    const members = isKnown ? this.members.values() : []
    const subscriptions = Array.from(members, (member) => member.metadata(this.protocolName))
    const kept = subscriptions.length === 0 ? NO_SUBSCRIPTIONS : new Set(subscriptions)
    this.#subscriptions = isKnown ? kept : undefined
    this.onChange?.(this)
    this.#outdatedBytes = 0
    this.#topics = undefined
    this.#subscriptionBytes = subscriptions.reduce((sum, { length }) => sum + length, 0)
  }

  stopTimers(): void {
    if (this.#roster === undefined) return
    this.joinTimer.stop()
    this.syncTimer.stop()
    this.sessionsTimer.stop()
    for (const { session } of this.members.values()) session.stop()
    for (const timer of this.pendingMembers.values()) timer.stop()
  }
}
