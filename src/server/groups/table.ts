import { ChurnedMap } from '../../base/collections/churned-map.ts'
import { writeGroupRecord, type CoordinatorRecord } from '../../protocol/coordinator-record.ts'
import type { GroupRecord } from '../../protocol/messages/group-records.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { ClassicGroup } from './classic-group.ts'
import type { Clock } from '../scheduling/clock.ts'
import type { ConsumerGroup } from './consumer/group.ts'
import { consumerGroupTombstones } from './consumer/records.ts'
import { GroupRefusal } from './consumer/refusal.ts'
import { TOO_LARGE, type GroupBatch, type GroupEvent, type GroupLog } from './log.ts'
import { assignmentsOf, groupRecord, groupTombstone } from './records.ts'
import { OffsetStore, type OffsetTransaction } from '../../internal-topics/groups/offset-store.ts'
import { GROUP_VERSION } from '../../internal-topics/groups/renewal.ts'
import { isTransientFailure } from '../../base/machine-failure.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { CoordinatorLoader } from '../coordinator/loader.ts'
import { weightOf } from '../coordinator/log-reader.ts'
import { type GroupLimits, GroupUsage } from './usage.ts'
import { OtherGroups } from './other-groups.ts'
import { replayEvent, replayGroup, type ReplayTarget } from './replay.ts'
import { offsetTombstone } from '../../internal-topics/groups/offset-record.ts'

/** A group of either protocol. */
export type Group = ClassicGroup | ConsumerGroup

/** Of the records of consumer groups. */
const CONSUMER_VERSION = 0

/** Groups that are forgotten at a time. */
const GROUPS_PER_SLICE = 2000

/** Loaded groups are resumed until they have so many members together. */
const MEMBERS_PER_SLICE = 500

/** After the disk has refused to give records. */
const READ_AGAIN_MS = 5000

/**
 * All groups and their offsets. A partition of `__consumer_offsets` is loaded when it is first used. A large one is
 * loaded in slices; requests are answered with COORDINATOR_LOAD_IN_PROGRESS meanwhile.
 *
 * Share and streams groups that a Kafka has left appear as Empty classic groups with their offsets. Their records are kept
 * until such a group is joined or deleted.
 *
 * Kafka: coordinator/group/GroupCoordinatorShard.java (one a partition; here one for all)
 */
export class GroupTable {
  readonly log: GroupLog
  readonly offsets = new OffsetStore()
  readonly others = new OtherGroups()
  readonly clock: Clock
  readonly usage: GroupUsage
  readonly #groups = new ChurnedMap<string, Group>()
  /** Loaded groups for which `onLoaded` is still to be called. */
  readonly #unresumed = new Set<Group>()
  /** While a partition loads, its state is the ids of its groups that have members. */
  readonly #loader: CoordinatorLoader<Set<string>>
  readonly #state: ReplayTarget
  /** Partitions that are not served until they may be read again. */
  readonly #unreadable = new Set<number>()
  /** Of unloaded partitions, and not forgotten yet. No partition begins to be read before they are. */
  #leftovers: Group[] = []
  readonly #onLoaded: (group: Group) => void
  readonly #onWaiting: () => void
  readonly #onFailure: (error: unknown) => void
  #isClosed = false

  constructor(
    options: GroupLimits & {
      readonly log: GroupLog
      readonly clock: Clock
      /** Called for each loaded group that has members, at the latest when it is asked for. */
      readonly onLoaded: (group: Group) => void
      /** Called when there is work for {@link loadNext}. */
      readonly onWaiting: () => void
    },
  ) {
    this.log = options.log
    this.clock = options.clock
    this.usage = new GroupUsage(options)
    this.#onLoaded = options.onLoaded
    this.#onWaiting = options.onWaiting
    this.#onFailure = options.onFailure
    this.#state = {
      offsets: this.offsets,
      others: this.others,
      clock: this.clock,
      get: (groupId) => this.#groups.get(groupId),
      add: (group) => this.#add(group),
      remove: (groupId) => this.remove(groupId),
      endTransaction: (transaction, outcome) => this.#endTransaction(transaction, outcome),
    }
    this.#loader = new CoordinatorLoader({
      partitionCount: () => this.log.partitionCount,
      serves: (partition) => this.#serves(partition),
      mayBegin: () => this.#forgetLeftovers(),
      begin: (partition, count) => {
        const found = new Set<string>()
        const onEvent = (event: GroupEvent): void => {
          count(event.kind === 'record' ? weightOf(event.raw) : 1)
          replayEvent(this.#state, partition, event, found)
        }
        return { reader: this.log.reader(partition, onEvent, this.#onFailure), state: found }
      },
      onLoaded: (_, found) => this.#loaded(found),
      onError: (partition, _, error) => this.#loadFailed(partition, error),
    })
  }

  /** No group is served any more. */
  close(): void {
    this.#isClosed = true
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Why nothing can be asked of the group here. */
  refusal(groupId: string): ErrorName | undefined {
    if (this.#isClosed) return 'COORDINATOR_NOT_AVAILABLE'
    const partition = this.log.partitionFor(groupId)
    const status = this.#serves(partition) ? this.#loader.demand(partition) : 'failed'
    if (status === 'failed') return 'NOT_COORDINATOR'
    if (status === 'loaded') {
      this.#resume(this.#groups.get(groupId))
      return undefined
    }
    this.#onWaiting()
    return 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  #serves(partition: number): boolean {
    return !this.#unreadable.has(partition) && this.log.serves(partition)
  }

  /** Ask for a refusal first, which reads the group's partition. */
  find(groupId: string): Group | undefined {
    const group = this.#groups.get(groupId)
    return group === undefined || this.#isLeftover(group) ? undefined : group
  }

  #isLeftover({ idHash }: Group): boolean {
    return this.#leftovers.length > 0 && !this.#loader.loads.has(idHash % this.log.partitionCount)
  }

  /** What changes with a group, but not with its offsets. */
  stateOf(groupId: string): readonly unknown[] {
    const group = this.refusal(groupId) ?? this.find(groupId)
    if (typeof group !== 'object') return [group]
    return group.type === 'consumer'
      ? [group, group.revision]
      : [group, group.state, group.generation, group.revision]
  }

  /** @returns undefined if there are too many groups already */
  create(groupId: string): ClassicGroup | undefined {
    if (!this.usage.hasRoom(groupId)) return undefined
    const group = new ClassicGroup(groupId, this.clock)
    this.#add(group)
    return group
  }

  /** A group with its id is replaced, not deleted: see {@link ChurnedMap}. */
  #add(group: Group): void {
    this.#release(group.groupId)
    this.#groups.set(group.groupId, group)
    this.usage.created(group)
  }

  /** Every group; loads the partitions that are not loaded yet, however long that takes. */
  all(): Group[] {
    this.#loader.loadAll()
    return [...this.#groups.values()].filter((group) => !this.#isLeftover(group))
  }

  /** Loads a slice of what is left, from several partitions if they are small. @returns whether all are loaded */
  loadSlice(): boolean {
    if (this.#loader.loadSlice()) return true
    this.#onWaiting()
    return false
  }

  /** Those that are in memory. */
  get loaded(): Iterable<Group> {
    return this.#groups.values()
  }

  /** Settles ended transactions and reads on, first what clients have asked for. @returns false when all is done */
  loadNext(): boolean {
    if (this.offsets.settleNext() || !this.#forgetLeftovers() || !this.#resumeSome()) return true
    return this.#loader.loadNext()
  }

  /** Those that {@link unload} has something to forget of. Their topic may be gone, and its size with it. */
  get begunPartitions(): readonly number[] {
    return [...this.#loader.loads.keys(), ...this.#unreadable]
  }

  /** Whether {@link loadNext} waits for another thread. */
  get isUnpacking(): boolean {
    return [...this.#loader.loads.values()].some(({ reader }) => reader.isUnpacking)
  }

  /** Undefined unless the partition is read to its end; another object each time that it is read. */
  finishedReading(partition: number): object | undefined {
    const loading = this.#loader.loads.get(partition)
    return loading?.status === 'loaded' ? loading : undefined
  }

  /** Its tombstones have been written: forgets the group and what a share or streams group has left, not its offsets. */
  forget(groupId: string): void {
    this.others.forget(groupId)
    this.remove(groupId)
  }

  /** Forgets what a partition holds. It is read again when one of its groups is asked for. @returns its groups */
  unload(partition: number): readonly Group[] {
    this.#loader.unload(partition)
    this.#unreadable.delete(partition)
    const { partitionCount } = this.log
    const groups = [...this.#groups.values()].filter(
      ({ idHash }) => idHash % partitionCount === partition,
    )
    for (const group of groups) this.usage.delete(group)
    this.#leftovers = this.#leftovers.concat(groups)
    if (!this.#forgetLeftovers()) this.#onWaiting()
    return groups
  }

  /** Forgets some. @returns whether none is left */
  #forgetLeftovers(): boolean {
    for (const group of this.#leftovers.splice(-GROUPS_PER_SLICE)) {
      if (this.#groups.get(group.groupId) !== group) continue
      this.offsets.removeGroup(group.groupId)
      this.forget(group.groupId)
    }
    return this.#leftovers.length === 0
  }

  /** Leaves {@link unload} nothing to go through, in steps. No partition may be served meanwhile. */
  *forgetAll(onGone: (group: Group) => void): Steps<void> {
    for (const group of this.#groups.values()) {
      this.offsets.removeGroup(group.groupId)
      this.forget(group.groupId)
      onGone(group)
      yield
    }
  }

  /** Forgets the group, not its offsets. */
  remove(groupId: string): void {
    this.#release(groupId)
    this.#groups.delete(groupId)
  }

  #release(groupId: string): void {
    const group = this.#groups.get(groupId)
    if (group === undefined) return
    group.stopTimers()
    this.usage.removed(group)
    this.#unresumed.delete(group)
  }

  /** Takes a group and its offsets away, in the last step. Neither may change before that. */
  *delete(groupId: string): Steps<ErrorName> {
    if (!this.others.isRemovable(groupId)) return 'POLICY_VIOLATION'
    yield* this.offsets.settleInSteps(groupId)
    const partition = this.log.partitionFor(groupId)
    const most = this.log.mostTombstones(partition)
    const keys = yield* this.offsets.keysInSteps(groupId, most)
    if (keys.length >= most && !this.log.isReadOnly) return TOO_LARGE
    const batch = yield* this.log.build(
      partition,
      [...keys, ...this.groupTombstonesOf(groupId)],
      (gone) => ('type' in gone ? encoded(gone) : offsetTombstone(gone)),
    )
    const appended = this.log.appendBatch(partition, batch)
    if (typeof appended === 'string') return appended
    this.offsets.removeGroup(groupId)
    this.forget(groupId)
    return 'NONE'
  }

  /** What takes a group away and leaves its offsets. */
  groupTombstonesOf(groupId: string): GroupRecord[] {
    const group = this.#groups.get(groupId)
    return group?.type === 'consumer'
      ? consumerGroupTombstones(groupId, group.members.keys(), group.patterns.keys())
      : [...this.others.tombstonesOf(groupId), groupTombstone(groupId)]
  }

  /** The batch that {@link write} makes of records. */
  encode(groupId: string, records: readonly GroupRecord[]): Steps<GroupBatch> {
    return this.log.build(this.log.partitionFor(groupId), records, encoded)
  }

  /**
   * Writes records of a group in one batch and takes them over, as a start that reads them does.
   * @throws GroupRefusal if they cannot be written; nothing has changed then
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
   * Puts a classic group in the place of the one that had its name.
   * @param before what takes that one away
   * @throws GroupRefusal as {@link write}
   */
  replace(group: ClassicGroup, before: readonly GroupRecord[]): void {
    const { groupId } = group
    const partition = this.log.partitionFor(groupId)
    const records = [...before.map(encoded), groupRecord(group, assignmentsOf(group))]
    const appended = this.log.append(partition, records)
    if (typeof appended === 'string') throw new GroupRefusal(appended, '')
    this.forget(groupId)
    this.#add(group)
    this.usage.add(group)
  }

  /** @param found the ids of the partition's groups that have members */
  #loaded(found: Set<string>): void {
    for (const groupId of found) {
      const group = this.#groups.get(groupId)
      if (group === undefined) continue
      this.usage.add(group)
      this.#unresumed.add(group)
    }
    if (found.size > 0 && !this.#resumeSome()) this.#onWaiting()
    found.clear()
  }

  /** @returns whether none is left */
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
    if (!this.#isLeftover(group)) this.#onLoaded(group)
  }

  /** A partition that was not read to its end is not served: its consumers would get old offsets or none, and repeat or skip records. */
  #loadFailed(partition: number, error: unknown): 'loaded' | 'failed' {
    this.#onFailure(error)
    const isDamaged = !isTransientFailure(error)
    // A read-only broker shows what is left of a backup, so the records before the damage count.
    if (isDamaged && this.log.isReadOnly) return 'loaded'
    this.unload(partition)
    this.#unreadable.add(partition)
    // Damage lasts until the log is reopened or gets another leader. An I/O error may pass.
    if (!isDamaged) {
      this.clock.after(READ_AGAIN_MS, () => {
        this.#unreadable.delete(partition)
        this.#onWaiting()
      })
    }
    return 'failed'
  }

  /** A partition that is not loaded to its end reads the marker when it gets there. */
  transactionEnded(partition: number, producerId: bigint, outcome: 'COMMIT' | 'ABORT'): void {
    if (this.finishedReading(partition) === undefined) return
    this.#endTransaction({ producerId, coordinatorPartition: partition }, outcome)
  }

  #endTransaction(transaction: OffsetTransaction, outcome: 'COMMIT' | 'ABORT'): void {
    if (this.offsets.endTransactionLazily(transaction, outcome)) this.#onWaiting()
  }
}

function encoded(record: GroupRecord): CoordinatorRecord {
  return writeGroupRecord(
    record,
    record.type === 'GroupMetadata' ? GROUP_VERSION : CONSUMER_VERSION,
  )
}
