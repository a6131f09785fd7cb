/**
 * The entry point of the request handlers to groups and committed offsets. A method that returns
 * `Steps` (base/concurrency/steps.ts) is a generator that pauses between steps, so that a large
 * group does not block the event loop.
 */
import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { machineFailureOf } from '../../base/machine-failure.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { PartitionAppends } from '../replicas/replica-manager.ts'
import type { TopicPartition } from '../../storage/index.ts'
import {
  awaitInSteps,
  mapInSteps,
  retryIfChanged,
  type Steps,
} from '../../base/concurrency/steps.ts'
import { ClassicMembers } from './consumer/classic-members.ts'
import { ConsumerMembership, type HeartbeatRequest } from './consumer/membership.ts'
import type { HeartbeatAnswer } from './consumer/modern-membership.ts'
import { checkHeartbeat, checkShareHeartbeat } from './consumer/heartbeat-check.ts'
import { HeartbeatQueue } from './consumer/heartbeat-queue.ts'
import { PatternResolver } from './consumer/pattern-resolver.ts'
import { GroupRefusal, catchGroupRefusal } from './consumer/refusal.ts'
import { TopicPatterns } from './consumer/topic-patterns.ts'
import { allowsConsumerProtocol, consumerGroupSettings } from './consumer/settings.ts'
import { DeletedTopicOffsets } from './deleted-topic-offsets.ts'
import {
  describeClassic,
  describeConsumer,
  overviewOf,
  type DescribedConsumerGroup,
  type DescribedGroup,
  type GroupOverview,
} from './description.ts'
import { refusedSync, type JoinAnswer, type LeaveAnswer, type SyncAnswer } from './answers.ts'
import {
  withGuardedTimers,
  RestartableTimer,
  SYSTEM_CLOCK,
  type Clock,
} from '../scheduling/clock.ts'
import { type LeavingMember, leaveChunkSize } from './leave-chunks.ts'
import { loadIfSmall } from '../coordinator/loader.ts'
import { GroupLog } from './log.ts'
import { ClassicMembership, type JoinRequest, type SyncRequest } from './classic-membership.ts'
import {
  OffsetManager,
  type CommitRequest,
  type FetchedOffset,
  type OffsetQuery,
  type TransactionalCommitRequest,
} from './offset-manager.ts'
import { GroupTable } from './table.ts'
import { GroupJoins } from './joins.ts'
import { expireOffsets } from './offset-deletion.ts'
import type { Group } from './any-group.ts'
import type { ShareGroups } from '../share/share-groups.ts'
import type { ShareGroup } from './share/group.ts'
import { ShareMembership, type ShareHeartbeatRequest } from './share/membership.ts'
import { ShareOffsets } from './share/offsets.ts'
import { allowsShareGroups, shareGroupSettings } from './share/settings.ts'

/**
 * The default limit for the total size of the protocols and assignments of all members of all
 * groups.
 */
const MAX_PROTOCOL_BYTES = 268_435_456
/** The default limit for the total length of the metadata strings of all committed offsets. */
const MAX_METADATA_CHARS = 67_108_864

/**
 * A group counts as large if its protocols and assignments exceed this size, which corresponds to
 * about 200 topics.
 */
const LARGE_BYTES = 128 * 1024
/**
 * A group also counts as large if it has more partitions than this, with its members and topics
 * converted to partitions.
 */
const LARGE_PARTITIONS = 1000
/** A member or a topic takes about as long to process as this many partitions. */
const MEMBER_OR_TOPIC_WEIGHT = 4

/** The identity of a client that fetches offsets without naming a member. */
const NO_MEMBER = { memberId: null, memberEpoch: -1 }

/** A described group, the type of a group that has another, an error, or undefined for no group. */
export type ModernDescription = DescribedConsumerGroup | Group['type'] | ErrorName | undefined

export interface GroupCoordinatorOptions {
  readonly config: BrokerConfig
  readonly replicas: PartitionAppends
  readonly image: () => MetadataImage
  /** Returns the offset of the last record in the metadata log. */
  readonly metadataOffset?: (() => bigint) | undefined
  /**
   * Whether changes to groups stay in memory only. `__consumer_offsets` is then read but never
   * written.
   */
  readonly readOnly: boolean
  /** The state of share partitions. Without it, as in a cluster, there are no share groups. */
  readonly shares?: ShareGroups | undefined
  readonly clock?: Clock | undefined
  /** The limit for the total size of the protocols and assignments of all members of all groups. */
  readonly maxProtocolBytes?: number | undefined
  /** The limit for the total length of the metadata strings of all committed offsets. */
  readonly maxMetadataChars?: number | undefined
  /** Called with failures of work that no client waits for. */
  readonly onFailure?: ((error: unknown) => void) | undefined
}

/**
 * The coordinator of all groups of this broker: classic groups, consumer groups (KIP-848) and share
 * groups (KIP-932).
 *
 * Kafka: coordinator/group/GroupCoordinatorService.java
 */
export class GroupCoordinator {
  readonly #config: BrokerConfig
  readonly #readOnly: boolean
  readonly #onFailure: (error: unknown) => void
  readonly #table: GroupTable
  readonly #membership: ClassicMembership
  readonly #joins: GroupJoins
  readonly #offsets: OffsetManager
  readonly #deletedTopics: DeletedTopicOffsets
  readonly #consumers: ConsumerMembership
  readonly #classicMembers: ClassicMembers
  readonly #shareMembers: ShareMembership | undefined
  readonly #patterns: PatternResolver
  readonly #matcher = new TopicPatterns()
  readonly #image: () => MetadataImage
  /**
   * The timer that starts a check for expired offsets in every
   * `offsets.retention.check.interval.ms`.
   */
  readonly #expiryTimer: RestartableTimer
  /**
   * The timer that runs the remaining steps of a check for expired offsets, so that other work can
   * run between groups.
   */
  readonly #expiryStepTimer: RestartableTimer
  /** The timer that loads `__consumer_offsets` in the background. */
  readonly #loadTimer: RestartableTimer

  constructor(options: GroupCoordinatorOptions) {
    const { config, shares, onFailure = () => undefined } = options
    const clock = withGuardedTimers(options.clock ?? SYSTEM_CLOCK, onFailure)
    this.#config = config
    this.#onFailure = onFailure
    this.#readOnly = options.readOnly
    const maxProtocolBytes = options.maxProtocolBytes ?? MAX_PROTOCOL_BYTES
    this.#image = options.image
    this.#membership = new ClassicMembership({
      clock,
      settings: {
        initialRebalanceDelayMs: config.number('group.initial.rebalance.delay.ms'),
        maxGroupSize: config.number('group.max.size'),
      },
      write: (group, assignments) => this.#joins.write(group, assignments),
    })
    this.#table = new GroupTable({
      log: new GroupLog({ ...options, clock }),
      clock,
      hasShareGroups: shares !== undefined,
      maxGroups: config.number('kafkats.max.groups'),
      maxMembers: config.number('kafkats.max.group.members'),
      onLoaded: (group) => {
        if (this.#table.isClosed) return
        if (group.type === 'classic') this.#membership.resume(group)
        else if (group.type === 'consumer') this.#consumers.resume(group)
        else this.#shareMembers?.resume(group)
      },
      expirePending: (group, memberId) => this.#membership.expirePending(group, memberId),
      onBackgroundWork: () => {
        if (!this.#loadTimer.isRunning && !this.#table.isClosed) this.#loadRest()
      },
      onFailure,
    })
    const { image, metadataOffset = () => 0n } = options
    this.#patterns = new PatternResolver({
      maxProtocolBytes,
      table: this.#table,
      clock,
      image,
      metadataOffset,
      matcher: this.#matcher,
      onFailure,
    })
    const modern = {
      table: this.#table,
      clock,
      image,
      maxProtocolBytes,
      queue: new HeartbeatQueue(),
    }
    const shareSettings = shareGroupSettings(config, image)
    this.#shareMembers =
      shares &&
      new ShareMembership({
        ...modern,
        offsets: new ShareOffsets({ ...modern, shares }),
        settings: {
          maxSize: () => config.number('group.share.max.size'),
          sessionTimeoutMs: (groupId) => shareSettings(groupId).sessionTimeoutMs,
          heartbeatIntervalMs: (groupId) => shareSettings(groupId).heartbeatIntervalMs,
        },
      })
    this.#consumers = new ConsumerMembership({
      ...modern,
      settings: consumerGroupSettings(config, image),
      patterns: this.#patterns,
      onConverted: (group, conversion) => {
        // An upgrade retires the classic group. After a downgrade, `group` is the new classic
        // group.
        if (conversion === 'upgrade') this.#membership.dismiss(group, 'REBALANCE_IN_PROGRESS')
        else this.#membership.takeOver(group, conversion === 'downgrade')
      },
    })
    this.#classicMembers = new ClassicMembers(this.#consumers)
    this.#joins = new GroupJoins({
      table: this.#table,
      config,
      image,
      maxProtocolBytes,
      membership: this.#membership,
      consumers: this.#consumers,
      classicMembers: this.#classicMembers,
    })
    this.#deletedTopics = new DeletedTopicOffsets(this.#table, image)
    this.#offsets = new OffsetManager({
      deleted: this.#deletedTopics,
      table: this.#table,
      settings: {
        level: () => metadataLevel(this.#image().features),
        metadataMaxChars: config.number('offset.metadata.max.bytes'),
        allMetadataMaxChars: options.maxMetadataChars ?? MAX_METADATA_CHARS,
        maxOffsets: config.number('kafkats.max.committed.offsets'),
      },
      onCommit: (group, memberId) => {
        const member = group.members.get(memberId)
        if (member !== undefined) this.#membership.restartSession(group, member)
      },
    })
    this.#expiryTimer = new RestartableTimer(clock)
    this.#expiryStepTimer = new RestartableTimer(clock)
    this.#loadTimer = new RestartableTimer(clock)
  }

  /**
   * Starts loading `__consumer_offsets` in the background, a partition at a time, and schedules the
   * expiry of offsets.
   * @param deletedTopics the names of deleted topics whose offsets a crash may have left behind
   */
  start(deletedTopics: Iterable<string> = []): void {
    this.#deletedTopics.resume(deletedTopics)
    this.#loadRest()
    // A read-only broker shows a backup as it is, however old its offsets are.
    if (this.#readOnly) return
    this.#expiryTimer.every(this.#config.number('offsets.retention.check.interval.ms'), () => {
      if (this.#expiryStepTimer.isRunning || !this.#table.loadSlice()) return
      const steps = this.expireOffsetsInSteps()
      const step = (): boolean => steps.next().done !== true
      if (step()) this.#expiryStepTimer.repeat(step)
    })
  }

  #loadRest(): void {
    this.#loadTimer.repeat(() => this.#table.loadNext())
  }

  /** Removes the offsets that have expired. A timer runs these steps. */
  expireOffsetsInSteps(): Generator<void, void, void> {
    return expireOffsets(this.#table, this.#config.number('offsets.retention.minutes') * 60_000)
  }

  /** Stops all timers. Waiting and later requests are answered with COORDINATOR_NOT_AVAILABLE. */
  close(): void {
    this.#expiryTimer.stop()
    this.#expiryStepTimer.stop()
    this.#loadTimer.stop()
    this.#deletedTopics.close()
    this.#table.close()
    this.#matcher.close()
    for (const group of this.#table.loaded) {
      if (group.type === 'classic') this.#membership.dismiss(group, 'COORDINATOR_NOT_AVAILABLE')
      else group.stopTimers()
    }
  }

  /** Handles a JoinGroup request. See {@link GroupJoins.join}. */
  join(request: JoinRequest, answer: (answer: JoinAnswer) => void): Steps<void> {
    return this.#joins.join(request, answer)
  }

  /**
   * Handles a ConsumerGroupHeartbeat request, with which a member joins, moves towards its target
   * assignment, or leaves. The caller must run the steps to their end, because later heartbeats of
   * the group wait for that.
   * @throws GroupRefusal
   */
  *consumerHeartbeat(request: HeartbeatRequest, apiVersion: number): Steps<HeartbeatAnswer> {
    if (this.#table.isClosed) throw new GroupRefusal('COORDINATOR_NOT_AVAILABLE', '')
    if (!allowsConsumerProtocol(this.#config, this.#image())) {
      throw new GroupRefusal('UNSUPPORTED_VERSION', '')
    }
    checkHeartbeat(request, apiVersion, this.#config.list('group.consumer.assignors'))
    const { groupId, subscribedTopicRegex } = request
    const refusal = this.#table.refusal(groupId)
    if (refusal !== undefined) throw new GroupRefusal(refusal, '')
    try {
      // Only a regular expression that is new to the group must be validated before the heartbeat.
      if (!this.#patterns.isNew(groupId, subscribedTopicRegex)) {
        return yield* this.#consumers.heartbeat(request)
      }
      const patternFault = yield* awaitInSteps(this.#patterns.fault(subscribedTopicRegex ?? ''))
      return yield* this.#consumers.heartbeat({ ...request, patternFault })
    } catch (error) {
      throw this.#retriable(error)
    }
  }

  /**
   * Handles a ShareGroupHeartbeat request, in the same way as {@link consumerHeartbeat}.
   * @throws GroupRefusal
   */
  *shareHeartbeat(request: ShareHeartbeatRequest): Steps<HeartbeatAnswer> {
    const members = this.#shareMembers
    if (members === undefined || !allowsShareGroups(this.#image())) {
      throw new GroupRefusal('UNSUPPORTED_VERSION', '')
    }
    checkShareHeartbeat(request)
    try {
      return yield* members.heartbeat(request)
    } catch (error) {
      throw this.#retriable(error)
    }
  }

  /** Logs a failure of the machine, and returns a refusal after which a client retries. */
  #retriable(error: unknown): unknown {
    const failure = machineFailureOf(error)
    if (failure === undefined) return error
    this.#onFailure(failure)
    return new GroupRefusal('COORDINATOR_LOAD_IN_PROGRESS', 'The broker has logged a failure.')
  }

  /** The start offsets of share groups, or undefined if this broker has no share groups. */
  get shareOffsets(): ShareOffsets | undefined {
    return allowsShareGroups(this.#image()) ? this.#shareMembers?.options.offsets : undefined
  }

  sync(groupId: string, request: SyncRequest, answer: (answer: SyncAnswer) => void): void {
    const group = this.#groupFor(groupId)
    if (typeof group === 'string') answer(refusedSync(group))
    else if (group.type === 'classic') this.#membership.sync(group, request, answer)
    else answer(catchGroupRefusal(() => this.#classicMembers.sync(group, request), refusedSync))
  }

  heartbeat(
    groupId: string,
    request: {
      readonly memberId: string
      readonly groupInstanceId: string | null
      readonly generation: number
    },
  ): ErrorName {
    const group = this.#groupFor(groupId)
    // The group is still loading; the member keeps its session.
    if (group === 'COORDINATOR_LOAD_IN_PROGRESS') return 'NONE'
    if (typeof group === 'string') return group
    return group.type === 'classic'
      ? this.#membership.heartbeat(group, request)
      : catchGroupRefusal(
          () => this.#classicMembers.heartbeat(group, request),
          (error) => error,
        )
  }

  /**
   * Does the work of {@link leave} for any number of members, some in each step. After an error,
   * the members of the earlier steps have already left.
   */
  *leaveInSteps(groupId: string, leaving: readonly LeavingMember[]): Steps<LeaveAnswer> {
    const rest = [...leaving]
    const members: LeaveAnswer['members'][number][] = []
    for (;;) {
      const group = this.#groupFor(groupId)
      const count =
        typeof group === 'string' ? rest.length : leaveChunkSize(group, rest, this.#table.log)
      const answer = this.leave(groupId, rest.splice(0, count))
      if (answer.error !== 'NONE') return answer
      for (const member of answer.members) members.push(member)
      if (rest.length === 0) return { error: 'NONE', members }
      yield
    }
  }

  leave(groupId: string, members: readonly LeavingMember[]): LeaveAnswer {
    const group = this.#groupFor(groupId)
    if (typeof group !== 'string') {
      return group.type === 'classic'
        ? this.#membership.leave(group, members)
        : catchGroupRefusal(
            () => this.#classicMembers.leave(group, members),
            (error) => ({ error, members: [] }),
          )
    }
    // For a group that does not exist, the error goes to each member instead of the request.
    if (group !== 'UNKNOWN_MEMBER_ID') return { error: group, members: [] }
    return {
      error: 'NONE',
      members: members.map(({ memberId, groupInstanceId }) => ({
        memberId,
        groupInstanceId,
        error: group,
      })),
    }
  }

  /**
   * Returns the group for a request of the classic protocol, or the error for its client, which is
   * UNKNOWN_MEMBER_ID if there is no such group.
   */
  #groupFor(groupId: string): Exclude<Group, ShareGroup> | ErrorName {
    if (this.#table.isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    if (groupId === '') return 'INVALID_GROUP_ID'
    const group = this.#table.refusal(groupId) ?? this.#table.find(groupId) ?? 'UNKNOWN_MEMBER_ID'
    return typeof group === 'object' && group.type === 'share' ? 'UNKNOWN_MEMBER_ID' : group
  }

  /**
   * Forces a rebalance. The members of a classic group must join again, and those of any other
   * group get new target assignments with their next heartbeats.
   * @returns false if no rebalance was started, for example because the group has no members
   */
  rebalance(groupId: string): boolean {
    const group = this.#table.refusal(groupId) ?? this.#table.find(groupId)
    if (group === undefined || typeof group === 'string') return false
    if (group.type === 'share') return this.#shareMembers?.rebalance(group) === true
    return group.type === 'classic'
      ? this.#membership.rebalance(group)
      : this.#consumers.rebalance(group)
  }

  commitOffsets(request: CommitRequest): Steps<ErrorName | readonly ErrorName[]> {
    return this.#offsets.commit(request)
  }

  /**
   * Handles a TxnOffsetCommit request.
   * @returns one error for the whole request, or a result for each offset
   */
  commitTransactionalOffsets(
    request: TransactionalCommitRequest,
  ): Steps<ErrorName | readonly ErrorName[]> {
    return this.#offsets.commitInTransaction(request)
  }

  /**
   * Unloads a partition of `__consumer_offsets` whose leader or leader epoch has changed. Requests
   * that wait for its groups get NOT_COORDINATOR, so their clients look for the coordinator again.
   */
  leaderChanged(partition: number): void {
    this.#deletedTopics.leaderChanged(partition)
    this.#unload(partition)
  }

  #unload(partition: number): void {
    for (const group of this.#table.unload(partition)) this.#dismiss(group)
  }

  #dismiss(group: Group): void {
    if (group.type === 'classic') this.#membership.dismiss(group, 'NOT_COORDINATOR')
    else group.stopTimers()
  }

  /**
   * Unloads a partition of `__consumer_offsets` whose log has been reopened. The log may differ
   * from the state in memory: it may contain a record whose append was refused, or lack records
   * that were not durable.
   */
  reopened({ topic, partition }: TopicPartition): void {
    if (topic === OFFSETS_TOPIC) this.#unload(partition)
  }

  /** Returns the partition of `__consumer_offsets` that holds a group's records. */
  partitionFor(groupId: string): number {
    return this.#table.log.partitionFor(groupId)
  }

  /**
   * Applies a transaction marker that was appended to a partition of `__consumer_offsets`. The
   * producer's pending offsets in that partition take effect or are dropped.
   */
  transactionEnded(partition: number, producerId: bigint, outcome: 'COMMIT' | 'ABORT'): void {
    this.#table.transactionEnded(partition, producerId, outcome)
  }

  /**
   * Applies the offsets of ended transactions to a group, which the store otherwise does lazily.
   * This changes no answer, but leaves {@link fetchOffsetsInSteps} less to do after a large
   * transaction.
   */
  settleOffsets(groupId: string): Generator<undefined, void, void> {
    return this.#table.offsets.settleInSteps(groupId)
  }

  /** Returns the approximate number of a group's offsets. See {@link OffsetStore.roughCountOf}. */
  offsetCount(groupId: string): number {
    return this.#table.offsets.roughCountOf(groupId)
  }

  /**
   * Returns the size of the protocols and assignments of a group's members, including their ids in
   * a classic group. Returns 0 for an unknown group.
   */
  memberBytes(groupId: string): number {
    const group = this.#table.find(groupId)
    return (group?.protocolBytes ?? 0) + (group?.type === 'classic' ? group.nameChars : 0)
  }

  /** Whether even a short request for the group may take long. See {@link isLargeGroup}. */
  isLarge(groupId: string, added: readonly string[] = []): boolean {
    return isLargeGroup(this.#table.find(groupId), added, this.#image())
  }

  /**
   * Handles one group of an OffsetFetch request.
   * @param wanted the partitions to look up, or undefined for all offsets of the group
   * @param member the id and epoch of the client, if it is a member of a consumer group
   */
  fetchOffsetsInSteps(
    groupId: string,
    wanted: OffsetQuery['wanted'],
    requireStable: boolean,
    member: Pick<OffsetQuery, 'memberId' | 'memberEpoch'> = NO_MEMBER,
  ): Steps<ErrorName | readonly FetchedOffset[]> {
    return this.#offsets.fetch({ groupId, wanted, requireStable, ...member })
  }

  /** Iterates over all offsets of a group. The caller may pause between them. */
  eachOffset(groupId: string): Iterable<FetchedOffset> {
    return this.#offsets.each(groupId)
  }

  *deleteOffsets(
    groupId: string,
    unwanted: readonly { readonly topic: string; readonly partition: number }[],
  ): Steps<ErrorName | readonly ErrorName[]> {
    if (groupId === '') return 'INVALID_GROUP_ID'
    return yield* this.#retryIfChanged(groupId, () => this.#offsets.delete(groupId, unwanted))
  }

  /**
   * Runs `work`, and restarts it if the group changes or commits offsets between two steps. After
   * repeated restarts the result is COORDINATOR_LOAD_IN_PROGRESS, so that the client retries.
   */
  #retryIfChanged<Result>(groupId: string, work: () => Steps<Result>): Steps<Result | ErrorName> {
    const table = this.#table
    const stateOf = (): unknown[] => [...table.stateOf(groupId), table.find(groupId)?.commitCount]
    return retryIfChanged<Result | ErrorName>(stateOf, work, () => 'COORDINATOR_LOAD_IN_PROGRESS')
  }

  /**
   * Returns the steps that delete the offsets of topics which were removed from the metadata. They
   * also work during a shutdown. If `__consumer_offsets` itself is among the topics, all groups are
   * unloaded first. See {@link DeletedTopicOffsets.remove}.
   */
  topicsDeleted(topics: readonly string[], maxSlices?: number): Iterable<void> {
    const others = topics.filter((topic) => topic !== OFFSETS_TOPIC)
    const removal = this.#deletedTopics.remove(others, maxSlices)
    return others.length < topics.length
      ? this.#unloadAllBefore(removal)
      : this.#cleanShareGroupsAfter(removal)
  }

  *#cleanShareGroupsAfter(removal: Iterable<void>): Generator<void, void, void> {
    yield* removal
    const offsets = this.#shareMembers?.options.offsets
    if (offsets === undefined) return
    for (const { groupId, type } of this.#table.loaded) {
      if (type !== 'share') continue
      offsets.forgetDeletedTopics(groupId)
      yield
    }
  }

  *#unloadAllBefore(rest: Iterable<void>): Generator<void, void, void> {
    // One partition may hold all groups, so they are forgotten in steps. No client sees a
    // half-unloaded partition while the topic does not exist. In a cluster the topic may be created
    // again meanwhile, and the rest is then unloaded by whole partitions.
    const steps = this.#table.forgetAll((group) => this.#dismiss(group))
    while (!this.#image().topics.has(OFFSETS_TOPIC) && steps.next().done !== true) yield
    for (const partition of this.#table.startedPartitions) {
      this.leaderChanged(partition)
      yield
    }
    yield* rest
  }

  /**
   * Describes a classic group. Returns undefined if there is no such group, and the type of a
   * group that has another.
   */
  describe(groupId: string): DescribedGroup | 'consumer' | 'share' | ErrorName | undefined {
    const group = this.#table.refusal(groupId) ?? this.#table.find(groupId)
    if (group === undefined || typeof group === 'string') return group
    return group.type === 'classic' ? describeClassic(group) : group.type
  }

  /**
   * Describes a consumer group. Returns undefined if there is no such group, and the type of a
   * group that has another.
   */
  describeConsumerGroup(groupId: string): ModernDescription {
    if (!allowsConsumerProtocol(this.#config, this.#image())) return 'UNSUPPORTED_VERSION'
    const [defaultAssignor = ''] = this.#config.list('group.consumer.assignors')
    return this.#describeModern(groupId, 'consumer', defaultAssignor)
  }

  /** Describes a share group in the same way. */
  describeShareGroup(groupId: string): ModernDescription {
    if (this.shareOffsets === undefined) return 'UNSUPPORTED_VERSION'
    return this.#describeModern(groupId, 'share', 'simple')
  }

  #describeModern(groupId: string, type: Group['type'], assignor: string): ModernDescription {
    if (groupId === '') return 'INVALID_GROUP_ID'
    const group = this.#table.refusal(groupId) ?? this.#table.find(groupId)
    if (group === undefined || typeof group === 'string') return group
    if (group.type === 'classic' || group.type !== type) return group.type
    return describeConsumer(group, assignor)
  }

  /**
   * Returns the time at which a member of the group last got an assignment, by `performance.now()`,
   * or 0 if none has.
   * @internal
   */
  assignedAtMs(groupId: string): number {
    return this.#table.find(groupId)?.assignedAtMs ?? 0
  }

  listIds(): Steps<ErrorName | readonly string[]> {
    return this.#mapAll(({ groupId }) => groupId)
  }

  *#mapAll<Result>(work: (group: Group) => Result): Steps<ErrorName | readonly Result[]> {
    const table = this.#table
    const isLoaded = yield* loadIfSmall(() => table.isClosed || table.loadSlice())
    if (table.isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    return isLoaded ? yield* mapInSteps(table.all(), work) : 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  listInSteps(): Steps<ErrorName | readonly GroupOverview[]> {
    return this.#mapAll(overviewOf)
  }

  /** Removes a group without members, and its offsets or the state of its share partitions. */
  *delete(groupId: string): Steps<ErrorName> {
    const result = yield* this.#retryIfChanged(groupId, () => this.#delete(groupId))
    if (result !== 'share') return result
    try {
      yield* this.#shareMembers?.options.offsets.deleteGroup(groupId) ?? []
      return 'NONE'
    } catch (error) {
      if (error instanceof GroupRefusal) return error.code
      throw error
    }
  }

  *#delete(groupId: string): Steps<ErrorName | 'share'> {
    const refusal = this.#table.refusal(groupId)
    if (refusal !== undefined) return refusal
    const group = this.#table.find(groupId)
    if (group === undefined) return 'GROUP_ID_NOT_FOUND'
    if (group.state !== 'Empty') return 'NON_EMPTY_GROUP'
    return group.type === 'share' ? 'share' : yield* this.#table.delete(groupId)
  }
}

/**
 * Whether even a short request for a group may take long, because the group has many members,
 * topics or partitions.
 * @param added the topics that the request would subscribe the group to
 */
function isLargeGroup(
  group: Group | undefined,
  added: readonly string[],
  { topics }: MetadataImage,
): boolean {
  if ((group?.protocolBytes ?? 0) > LARGE_BYTES) return true
  const lists: Iterable<string>[] = [added]
  if (group !== undefined && group.type !== 'classic') {
    lists.push(group.topicNames.keys())
    for (const matched of group.patterns.values()) lists.push(matched.topics)
  }
  let remainingWeight = LARGE_PARTITIONS - MEMBER_OR_TOPIC_WEIGHT * (group?.members.size ?? 0)
  for (const names of lists) {
    for (const name of names) {
      remainingWeight -= MEMBER_OR_TOPIC_WEIGHT + (topics.get(name)?.partitions.length ?? 0)
      if (remainingWeight < 0) return true
    }
  }
  return remainingWeight < 0
}
