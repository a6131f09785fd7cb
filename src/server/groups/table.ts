import { ChurnedMap } from '../../base/collections/churned-map.ts'
import {
  writeGroupRecord,
  type CoordinatorRecord,
} from '../../kafka/protocol/coordinator-record.ts'
import type { GroupRecord } from '../../kafka/protocol/messages/group-records.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { ClassicGroup } from './classic-group.ts'
import type { Clock } from '../scheduling/clock.ts'
import { consumerGroupTombstones } from './consumer/records.ts'
import { GroupRefusal } from './consumer/refusal.ts'
import { TOO_LARGE, type GroupBatch, type GroupEvent, type GroupLog } from './log.ts'
import { memberAssignmentsOf, groupRecord, groupTombstone } from './records.ts'
import {
  OffsetStore,
  type OffsetTransaction,
} from '../../kafka/internal-topics/groups/offset-store.ts'
import { GROUP_VERSION } from '../../kafka/internal-topics/groups/renewal.ts'
import { isTransientFailure } from '../../base/machine-failure.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { CoordinatorLoader } from '../coordinator/loader.ts'
import { weightOf } from '../coordinator/log-reader.ts'
import { type GroupLimits, GroupUsage } from './usage.ts'
import { UnsupportedGroups } from './unsupported-groups.ts'
import { replayEvent, replayGroup, type ReplayTarget } from './replay.ts'
import { offsetTombstone } from '../../kafka/internal-topics/groups/offset-record.ts'
import type { Group } from './any-group.ts'

/** The version with which the records of consumer and share groups are written. */
const CONSUMER_VERSION = 0

/** The number of unloaded groups that are removed from memory without a pause. */
const GROUPS_PER_SLICE = 2000

/** The total number of members after which resuming loaded groups pauses. */
const MEMBERS_PER_SLICE = 500

/** The delay before a partition is loaded again after an I/O error. */
const LOAD_RETRY_MS = 5000

/**
 * Holds all groups and their offsets in memory, and writes their records. A partition of
 * `__consumer_offsets` is loaded when it is first used. A large one is loaded in slices
 * (server/coordinator/loader.ts), and its requests are answered with COORDINATOR_LOAD_IN_PROGRESS
 * meanwhile. A loaded group that has members is then resumed, which starts its timers.
 *
 * Streams groups that a Kafka broker has left, and in a cluster also its share groups, appear as
 * Empty classic groups with their offsets. Their records are kept until such a group is joined or
 * deleted.
 *
 * Kafka: coordinator/group/GroupCoordinatorShard.java. Kafka has a shard for each partition, and
 * this table serves all partitions.
 */
export class GroupTable {
  readonly log: GroupLog
  readonly offsets = new OffsetStore()
  readonly unsupportedGroups = new UnsupportedGroups()
  readonly clock: Clock
  readonly usage: GroupUsage
  readonly #groups = new ChurnedMap<string, Group>()
  /** The loaded groups that have not been resumed yet, that is, passed to `onLoaded`. */
  readonly #unresumed = new Set<Group>()
  /**
   * The loader of the partitions. While a partition loads, its state is the set of the ids of its
   * groups that must be resumed.
   */
  readonly #loader: CoordinatorLoader<Set<string>>
  readonly #state: ReplayTarget
  /** The partitions whose load has failed. They are not served until it is retried. */
  readonly #unreadable = new Set<number>()
  /**
   * The groups of unloaded partitions that are still in `#groups`, from which they are removed in
   * slices. No partition starts to load until all of them are gone.
   */
  #unloadedGroups: Group[] = []
  readonly #onLoaded: (group: Group) => void
  readonly #onBackgroundWork: () => void
  readonly #onFailure: (error: unknown) => void
  #isClosed = false

  constructor(
    options: GroupLimits & {
      readonly log: GroupLog
      readonly clock: Clock
      readonly hasShareGroups?: boolean
      /**
       * Called once for each loaded group that has members or is a share group, at the latest when
       * a request needs the group.
       */
      readonly onLoaded: (group: Group) => void
      /** Called when there is work for {@link loadNext}. */
      readonly onBackgroundWork: () => void
    },
  ) {
    this.log = options.log
    this.clock = options.clock
    this.usage = new GroupUsage(options)
    this.#onLoaded = options.onLoaded
    this.#onBackgroundWork = options.onBackgroundWork
    this.#onFailure = options.onFailure
    this.#state = {
      offsets: this.offsets,
      unsupportedGroups: this.unsupportedGroups,
      hasShareGroups: options.hasShareGroups ?? false,
      clock: this.clock,
      get: (groupId) => this.#groups.get(groupId),
      add: (group) => this.#add(group),
      remove: (groupId) => this.remove(groupId),
      endTransaction: (transaction, outcome) => this.#endTransaction(transaction, outcome),
    }
    this.#loader = new CoordinatorLoader({
      partitionCount: () => this.log.partitionCount,
      serves: (partition) => this.#serves(partition),
      mayBegin: () => this.#forgetUnloaded(),
      begin: (partition, count) => {
        const groupsToResume = new Set<string>()
        const onEvent = (event: GroupEvent): void => {
          count(event.kind === 'record' ? weightOf(event.raw) : 1)
          replayEvent(this.#state, partition, event, groupsToResume)
        }
        return {
          reader: this.log.reader(partition, onEvent, this.#onFailure),
          state: groupsToResume,
        }
      },
      onLoaded: (_, groupsToResume) => this.#finishLoad(groupsToResume),
      onError: (partition, _, error) => this.#loadFailed(partition, error),
    })
  }

  /** Makes {@link refusal} reject every later request. */
  close(): void {
    this.#isClosed = true
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /**
   * Returns the error with which a request for the group must be refused, or undefined if it can be
   * served. This starts loading the group's partition if necessary, and resumes the group.
   */
  refusal(groupId: string): ErrorName | undefined {
    if (this.#isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    const partition = this.log.partitionFor(groupId)
    const status = this.#serves(partition) ? this.#loader.demand(partition) : 'failed'
    if (status === 'failed') return 'NOT_COORDINATOR'
    if (status === 'loaded') {
      this.#resume(this.#groups.get(groupId))
      return undefined
    }
    this.#onBackgroundWork()
    return 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  #serves(partition: number): boolean {
    return !this.#unreadable.has(partition) && this.log.serves(partition)
  }

  /**
   * Returns the group, or undefined if it is not in memory. Call {@link refusal} first, which loads
   * the group's partition.
   */
  find(groupId: string): Group | undefined {
    const group = this.#groups.get(groupId)
    return group === undefined || this.#isUnloaded(group) ? undefined : group
  }

  /**
   * Whether the group's partition has been unloaded, so that the group only waits to be removed.
   */
  #isUnloaded({ idHash }: Group): boolean {
    return (
      this.#unloadedGroups.length > 0 && !this.#loader.loads.has(idHash % this.log.partitionCount)
    )
  }

  /**
   * Returns values of which at least one changes whenever the group does, for `retryIfChanged`.
   * They do not cover the group's offsets.
   */
  stateOf(groupId: string): readonly unknown[] {
    const group = this.refusal(groupId) ?? this.find(groupId)
    if (typeof group !== 'object') return [group]
    return group.type !== 'classic'
      ? [group, group.revision]
      : [group, group.state, group.generation, group.revision]
  }

  /**
   * Creates an Empty classic group in memory, without writing a record. Returns undefined if the
   * limits allow no new group with this id.
   */
  create(groupId: string): ClassicGroup | undefined {
    if (!this.usage.hasRoom(groupId)) return undefined
    const group = new ClassicGroup(groupId, this.clock)
    this.#add(group)
    return group
  }

  /**
   * Adds a group. An existing entry with its id is overwritten instead of deleted, because repeated
   * deletions slow a map down: see {@link ChurnedMap}.
   */
  #add(group: Group): void {
    this.#release(group.groupId)
    this.#groups.set(group.groupId, group)
    this.usage.created(group)
  }

  /**
   * Returns every group. It first loads the partitions that are not loaded yet, however long that
   * takes.
   */
  all(): Group[] {
    this.#loader.loadAll()
    return [...this.#groups.values()].filter((group) => !this.#isUnloaded(group))
  }

  /**
   * Loads one more slice, from several partitions if they are small.
   * @returns whether all partitions are loaded
   */
  loadSlice(): boolean {
    if (this.#loader.loadSlice()) return true
    this.#onBackgroundWork()
    return false
  }

  /** The groups that are in memory at present. */
  get loaded(): Iterable<Group> {
    return this.#groups.values()
  }

  /**
   * Does one slice of background work. In order of priority, it applies the offsets of ended
   * transactions, removes unloaded groups, resumes loaded groups, or loads a partition. Partitions
   * that clients have asked for are loaded first.
   * @returns false if no work is left
   */
  loadNext(): boolean {
    // The first kind of work that is not finished takes the slice.
    if (this.offsets.settleNext() || !this.#forgetUnloaded() || !this.#resumeSome()) return true
    return this.#loader.loadNext()
  }

  /**
   * The partitions whose load has started or failed, which are those with state for {@link unload}
   * to drop. They cannot be derived from the partition count, because the topic may have been
   * deleted.
   */
  get startedPartitions(): readonly number[] {
    return [...this.#loader.loads.keys(), ...this.#unreadable]
  }

  /** Whether {@link loadNext} is waiting for another thread to decompress a batch. */
  get isUnpacking(): boolean {
    return [...this.#loader.loads.values()].some(({ reader }) => reader.isUnpacking)
  }

  /**
   * Returns a token for the partition's completed load, or undefined if it is not fully loaded.
   * Each load has its own token, so a caller can detect a reload.
   */
  completedLoadOf(partition: number): object | undefined {
    const loading = this.#loader.loads.get(partition)
    return loading?.status === 'loaded' ? loading : undefined
  }

  /**
   * Removes a group from memory after its tombstones have been written, including the record keys
   * of a share or streams group. Its offsets stay.
   */
  forget(groupId: string): void {
    this.unsupportedGroups.forget(groupId)
    this.remove(groupId)
  }

  /**
   * Drops the state of a partition, which is loaded again when a request needs one of its groups.
   * @returns the partition's groups
   */
  unload(partition: number): readonly Group[] {
    this.#loader.unload(partition)
    this.#unreadable.delete(partition)
    const { partitionCount } = this.log
    const groups = [...this.#groups.values()].filter(
      ({ idHash }) => idHash % partitionCount === partition,
    )
    for (const group of groups) this.usage.delete(group)
    this.#unloadedGroups = this.#unloadedGroups.concat(groups)
    if (!this.#forgetUnloaded()) this.#onBackgroundWork()
    return groups
  }

  /**
   * Removes one slice of the unloaded groups and their offsets from memory, and returns whether
   * none is left.
   */
  #forgetUnloaded(): boolean {
    for (const group of this.#unloadedGroups.splice(-GROUPS_PER_SLICE)) {
      if (this.#groups.get(group.groupId) !== group) continue
      this.offsets.removeGroup(group.groupId)
      this.forget(group.groupId)
    }
    return this.#unloadedGroups.length === 0
  }

  /**
   * Removes all groups and their offsets from memory, one in each step, so that {@link unload} has
   * nothing to go through afterwards. No partition may be served meanwhile.
   */
  *forgetAll(onGone: (group: Group) => void): Steps<void> {
    for (const group of this.#groups.values()) {
      this.offsets.removeGroup(group.groupId)
      this.forget(group.groupId)
      onGone(group)
      yield
    }
  }

  /** Removes a group from memory, but keeps its offsets. */
  remove(groupId: string): void {
    this.#release(groupId)
    this.#groups.delete(groupId)
  }

  /** Stops the timers of a group and stops counting it, but leaves its entry in `#groups`. */
  #release(groupId: string): void {
    const group = this.#groups.get(groupId)
    if (group === undefined) return
    group.stopTimers()
    this.usage.removed(group)
    this.#unresumed.delete(group)
  }

  /**
   * Deletes a group and its offsets. The tombstones are written in the last step, and the caller
   * must make sure that neither has changed before then.
   */
  *delete(groupId: string): Steps<ErrorName> {
    if (!this.unsupportedGroups.isRemovable(groupId)) return 'POLICY_VIOLATION'
    yield* this.offsets.settleInSteps(groupId)
    const partition = this.log.partitionFor(groupId)
    const limit = this.log.tombstoneLimit(partition)
    const keys = yield* this.offsets.keysInSteps(groupId, limit)
    if (keys.length >= limit && !this.log.isReadOnly) return TOO_LARGE
    const batch = yield* this.log.build(
      partition,
      [...keys, ...this.groupTombstonesOf(groupId)],
      // An item is either a tombstone of the group itself, which has a `type`, or the key of an
      // offset.
      (gone) => ('type' in gone ? encodeRecord(gone) : offsetTombstone(gone)),
    )
    const appended = this.log.appendBatch(partition, batch)
    if (typeof appended === 'string') return appended
    this.offsets.removeGroup(groupId)
    this.forget(groupId)
    return 'NONE'
  }

  /** Returns the tombstones that delete a group but leave its offsets. */
  groupTombstonesOf(groupId: string): GroupRecord[] {
    const group = this.#groups.get(groupId)
    return group?.type === 'consumer'
      ? consumerGroupTombstones(groupId, group.members.keys(), group.patterns.keys())
      : [...this.unsupportedGroups.tombstonesOf(groupId), groupTombstone(groupId)]
  }

  /** Encodes records as the batch that {@link write} appends, in steps. */
  encode(groupId: string, records: readonly GroupRecord[]): Steps<GroupBatch> {
    return this.log.build(this.log.partitionFor(groupId), records, encodeRecord)
  }

  /**
   * Writes records of a group in one batch, and applies them in memory in the same way as a load
   * does.
   * @throws GroupRefusal if they cannot be written, in which case nothing has changed
   */
  write(
    groupId: string,
    records: readonly GroupRecord[],
    batch: GroupBatch = runToCompletion(this.encode(groupId, records)),
  ): void {
    const partition = this.log.partitionFor(groupId)
    const appended = this.log.appendBatch(partition, batch)
    if (typeof appended === 'string') throw new GroupRefusal(appended, '')
    for (const record of records) replayGroup(this.#state, record)
    const group = this.#groups.get(groupId)
    if (group !== undefined) this.usage.add(group)
  }

  /**
   * Writes a classic group's record, and puts the group in place of any that had its id.
   * @param before the records to write first in the same batch, which delete the previous group
   * @throws GroupRefusal if they cannot be written, in which case nothing has changed
   */
  replace(group: ClassicGroup, before: readonly GroupRecord[]): void {
    const { groupId } = group
    const partition = this.log.partitionFor(groupId)
    const records = [...before.map(encodeRecord), groupRecord(group, memberAssignmentsOf(group))]
    const appended = this.log.append(partition, records)
    if (typeof appended === 'string') throw new GroupRefusal(appended, '')
    this.forget(groupId)
    this.#add(group)
    this.usage.add(group)
  }

  /**
   * Counts the members of a partition that has finished loading, and starts resuming their groups.
   * @param groupsToResume the ids of the partition's share groups and of its groups that have
   * members
   */
  #finishLoad(groupsToResume: Set<string>): void {
    for (const groupId of groupsToResume) {
      const group = this.#groups.get(groupId)
      if (group === undefined) continue
      this.usage.add(group)
      this.#unresumed.add(group)
    }
    if (groupsToResume.size > 0 && !this.#resumeSome()) this.#onBackgroundWork()
    groupsToResume.clear()
  }

  /** Resumes one slice of the loaded groups, and returns whether none is left. */
  #resumeSome(): boolean {
    let left = MEMBERS_PER_SLICE
    for (const group of this.#unresumed) {
      if (left <= 0) return false
      left -= group.members.size
      this.#resume(group)
    }
    return true
  }

  #resume(group: Group | undefined): void {
    if (group === undefined || !this.#unresumed.delete(group)) return
    if (!this.#isUnloaded(group)) this.#onLoaded(group)
  }

  /**
   * Handles an error during a load. A partition that was not read to its end is not served, because
   * its consumers would get old offsets or none, and repeat or skip records.
   */
  #loadFailed(partition: number, error: unknown): 'loaded' | 'failed' {
    this.#onFailure(error)
    const isDamaged = !isTransientFailure(error)
    // A read-only broker shows what is left of a backup, so the records before the damage count.
    if (isDamaged && this.log.isReadOnly) return 'loaded'
    this.unload(partition)
    this.#unreadable.add(partition)
    // Damage lasts until the log is reopened or gets another leader. An I/O error may pass.
    if (!isDamaged) {
      this.clock.after(LOAD_RETRY_MS, () => {
        this.#unreadable.delete(partition)
        this.#onBackgroundWork()
      })
    }
    return 'failed'
  }

  /**
   * Applies a transaction marker that has just been appended. A partition that is not fully loaded
   * ignores the call, because its load will read the marker.
   */
  transactionEnded(partition: number, producerId: bigint, outcome: 'COMMIT' | 'ABORT'): void {
    if (this.completedLoadOf(partition) === undefined) return
    this.#endTransaction({ producerId, coordinatorPartition: partition }, outcome)
  }

  #endTransaction(transaction: OffsetTransaction, outcome: 'COMMIT' | 'ABORT'): void {
    if (this.offsets.endTransactionLazily(transaction, outcome)) this.#onBackgroundWork()
  }
}

function encodeRecord(record: GroupRecord): CoordinatorRecord {
  return writeGroupRecord(
    record,
    record.type === 'GroupMetadata' ? GROUP_VERSION : CONSUMER_VERSION,
  )
}
