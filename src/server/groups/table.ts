import { ChurnedMap } from '../../collections/churned-map.ts'
import { writeGroupRecord, type CoordinatorRecord } from '../../protocol/coordinator-record.ts'
import type { GroupRecord } from '../../protocol/messages/group-records.ts'
import type { ErrorName } from '../../error-codes.ts'
import { ClassicGroup } from './classic-group.ts'
import type { Clock } from '../scheduling/clock.ts'
import { ConsumerGroup } from './consumer/group.ts'
import { consumerGroupTombstones } from './consumer/records.ts'
import { GroupRefusal } from './consumer/refusal.ts'
import { TOO_LARGE, type GroupBatch, type GroupEvent, type GroupLog } from './log.ts'
import {
  assignmentsOf,
  committedOffset,
  GROUP_VERSION,
  groupRecord,
  groupTombstone,
  loadGroup,
  offsetTombstone,
} from './records.ts'
import { OffsetStore, type OffsetTransaction } from '../../internal-topics/groups/offset-store.ts'
import { isTransientFailure } from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../concurrency/steps.ts'
import { isLongName, MAX_NAME_LENGTH } from '../long-names.ts'
import { PARTITIONS_PER_SLICE, RECORDS_PER_SLICE, weightOf } from '../coordinator/loader.ts'
import { hasSparePlace, GroupUsage } from './usage.ts'
import { OtherGroups } from './other-groups.ts'
import type { CoordinatorLogReader } from '../coordinator/log-reader.ts'

/** A group of either protocol. */
export type Group = ClassicGroup | ConsumerGroup

/** Of the records of consumer groups. */
const CONSUMER_VERSION = 0

/** Groups that are forgotten at a time. */
const GROUPS_A_SLICE = 2000

/** Loaded groups are resumed until they have so many members together. */
const MEMBERS_A_SLICE = 500

/** After the disk has refused to give records. */
const READ_AGAIN_MS = 5000

/** Of all groups together. */
const MAX_ID_CHARS = 33_554_432

export const MAKE_ROOM = 'delete some with their offsets, or lower offsets.retention.minutes'

/** How far a partition has been read. */
interface Loading {
  readonly reader: CoordinatorLogReader
  isDone: boolean
  /** Groups that have members. */
  readonly found: Set<string>
}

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
  readonly #groups = new ChurnedMap<string, Group>()
  readonly #occupied = new GroupUsage()
  /** Loaded groups for which `onLoaded` is still to be called. */
  readonly #unresumed = new Set<Group>()
  readonly #partitions = new Map<number, Loading>()
  /** Partitions that are not served until they may be read again. */
  readonly #unreadable = new Set<number>()
  /** Of unloaded partitions, and not forgotten yet. No partition begins to be read before they are. */
  #leftovers: Group[] = []
  readonly #maxGroups: number
  readonly #maxMembers: number
  readonly #onLoaded: (group: Group) => void
  readonly #expirePending: (group: ClassicGroup, memberId: string) => void
  readonly #onWaiting: () => void
  readonly #onFailure: (error: unknown) => void
  readonly #metLimits = new Set<string>()
  /** Events of the log so far, by their weight. */
  #replayed = 0
  #idChars = 0
  #isClosed = false

  constructor(options: {
    readonly log: GroupLog
    readonly clock: Clock
    readonly maxGroups: number
    /** In all groups together. */
    readonly maxMembers: number
    /** Takes back an id with which nobody has joined. */
    readonly expirePending: (group: ClassicGroup, memberId: string) => void
    /** Called for each loaded group that has members, at the latest when it is asked for. */
    readonly onLoaded: (group: Group) => void
    /** Called when there is work for {@link loadNext}. */
    readonly onWaiting: () => void
    /** Told of records that could not be read, and of limits that clients have met. */
    readonly onFailure: (error: unknown) => void
  }) {
    this.log = options.log
    this.clock = options.clock
    this.#maxGroups = options.maxGroups
    this.#maxMembers = options.maxMembers
    this.#onLoaded = options.onLoaded
    this.#expirePending = options.expirePending
    this.#onWaiting = options.onWaiting
    this.#onFailure = options.onFailure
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
    // Only the first request reads: hundreds of clients may ask again and again.
    const isRead =
      this.#partitions.get(partition)?.isDone ?? this.#load(partition, RECORDS_PER_SLICE)
    if (!this.#serves(partition)) return 'NOT_COORDINATOR'
    if (isRead) {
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
    return this.#leftovers.length > 0 && !this.#partitions.has(idHash % this.log.partitionCount)
  }

  /** What changes with a group, but not with its offsets. */
  stateOf(groupId: string): readonly unknown[] {
    const group = this.refusal(groupId) ?? this.find(groupId)
    if (typeof group !== 'object') return [group]
    return group.type === 'consumer'
      ? [group, group.revision]
      : [group, group.state, group.generation, group.revision]
  }

  /** Whether a group can be added. If not, stderr says so. */
  hasRoom(groupId: string): boolean {
    if (isLongName(groupId)) {
      const limit = `a group whose id has more than ${MAX_NAME_LENGTH} characters is refused`
      this.warnOnce(limit, 'give its consumers a shorter group.id')
      return false
    }
    if (this.#idChars >= MAX_ID_CHARS) {
      this.warnOnce(`the ids of groups have ${MAX_ID_CHARS} characters, and new ones are refused`)
      return false
    }
    if (this.#groups.size < this.#maxGroups) return true
    this.warnOnce(
      `groups have reached their limit of ${this.#maxGroups}, and new ones are refused`,
      `${MAKE_ROOM}, or raise kafkats.max.groups`,
    )
    return false
  }

  /** Clients are only told an error code: says it once where the operator looks. */
  warnOnce(limit: string, hint = MAKE_ROOM): void {
    if (this.#metLimits.has(limit)) return
    this.#metLimits.add(limit)
    this.#onFailure(new Error(`${limit}; ${hint}`))
  }

  /** A member is about to join: the group's members count from now on. */
  occupy(group: Group): void {
    this.#occupied.add(group)
  }

  /**
   * Whether a member can be added to a group. Ids that were asked for and never used do not keep other groups out: the group with
   * the most loses its oldest, whose client would ask again. If there is no room, stderr says so.
   */
  makeRoomForMember(groupId: string): boolean {
    if (hasSparePlace(this.find(groupId))) return true
    if (this.#occupied.memberCount < this.#maxMembers) return true
    const most = this.#occupied.findMostPending()
    if (most !== undefined && most.groupId !== groupId) {
      const [oldest = ''] = most.pendingMembers.keys()
      this.#expirePending(most, oldest)
      return true
    }
    this.warnOnce(
      `groups have ${this.#maxMembers} members, and new ones are refused`,
      'stop some consumers, or lower group.max.session.timeout.ms, or raise kafkats.max.group.members',
    )
    return false
  }

  /** What all members say of their protocols and subscriptions. */
  get protocolBytes(): number {
    return this.#occupied.protocolBytes
  }

  /** @returns undefined if there are too many groups already */
  create(groupId: string): ClassicGroup | undefined {
    if (!this.hasRoom(groupId)) return undefined
    const group = new ClassicGroup(groupId, this.clock)
    this.#add(group)
    return group
  }

  /** A group with its id is replaced, not deleted: see {@link ChurnedMap}. */
  #add(group: Group): void {
    this.#release(group.groupId)
    this.#groups.set(group.groupId, group)
    this.#idChars += group.groupId.length
  }

  /** Every group; loads the partitions that are not loaded yet, however long that takes. */
  all(): Group[] {
    for (let partition = 0; partition < this.log.partitionCount; partition++) {
      this.#load(partition, Infinity)
    }
    return [...this.#groups.values()].filter((group) => !this.#isLeftover(group))
  }

  /** Loads a slice of what is left, from several partitions if they are small. @returns whether all are loaded */
  loadSlice(): boolean {
    const end = this.#replayed + RECORDS_PER_SLICE
    const most = this.#partitions.size + PARTITIONS_PER_SLICE
    for (let partition = 0; partition < this.log.partitionCount; partition++) {
      if (this.#load(partition, end - this.#replayed) && this.#partitions.size < most) continue
      this.#onWaiting()
      return false
    }
    return true
  }

  /** Those that are in memory. */
  get loaded(): Iterable<Group> {
    return this.#groups.values()
  }

  /** Settles ended transactions and reads on, first what clients have asked for. @returns false when all is done */
  loadNext(): boolean {
    if (this.offsets.settleNext() || !this.#forgetLeftovers() || !this.#resumeSome()) return true
    for (const partition of [
      ...this.#partitions.keys(),
      ...Array(this.log.partitionCount).keys(),
    ]) {
      if (this.#partitions.get(partition)?.isDone === true || !this.#serves(partition)) continue
      this.#load(partition, RECORDS_PER_SLICE)
      this.#partitions.get(partition)?.reader.unpack()
      return true
    }
    return false
  }

  /** Those that {@link unload} has something to forget of. Their topic may be gone, and its size with it. */
  get begunPartitions(): readonly number[] {
    return [...this.#partitions.keys(), ...this.#unreadable]
  }

  /** Whether {@link loadNext} waits for another thread. */
  get isUnpacking(): boolean {
    return [...this.#partitions.values()].some(({ reader }) => reader.isUnpacking)
  }

  /** Undefined unless the partition is read to its end; another object each time that it is read. */
  finishedReading(partition: number): object | undefined {
    const loading = this.#partitions.get(partition)
    return loading?.isDone === true ? loading : undefined
  }

  /** Its tombstones have been written: forgets the group and what a share or streams group has left, not its offsets. */
  forget(groupId: string): void {
    this.others.forget(groupId)
    this.remove(groupId)
  }

  /** Forgets what a partition holds. It is read again when one of its groups is asked for. @returns its groups */
  unload(partition: number): readonly Group[] {
    this.#partitions.delete(partition)
    this.#unreadable.delete(partition)
    const { partitionCount } = this.log
    const groups = [...this.#groups.values()].filter(
      ({ idHash }) => idHash % partitionCount === partition,
    )
    for (const group of groups) this.#occupied.delete(group)
    this.#leftovers = this.#leftovers.concat(groups)
    if (!this.#forgetLeftovers()) this.#onWaiting()
    return groups
  }

  /** Forgets some. @returns whether none is left */
  #forgetLeftovers(): boolean {
    for (const group of this.#leftovers.splice(-GROUPS_A_SLICE)) {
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
    this.#occupied.delete(group)
    this.#unresumed.delete(group)
    this.#idChars -= groupId.length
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
    for (const record of records) this.#replayGroup(record)
    const group = this.#groups.get(groupId)
    if (group !== undefined) this.occupy(group)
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
    this.occupy(group)
  }

  /** @returns whether the partition has been read to its end; one that is offline is read when it is back */
  #load(partition: number, records: number): boolean {
    let loading = this.#partitions.get(partition)
    if (loading?.isDone !== true && !this.#serves(partition)) return true
    if (loading === undefined) {
      if (!this.#forgetLeftovers()) return false
      const found = new Set<string>()
      const onEvent = (event: GroupEvent): void => this.#replay(partition, event, found)
      const reader = this.log.reader(partition, onEvent, this.#onFailure)
      loading = { reader, isDone: false, found }
      this.#partitions.set(partition, loading)
    }
    if (loading.isDone) return true
    const { found, reader } = loading
    try {
      if (!reader.read(records)) return false
    } catch (error) {
      this.#onFailure(error)
      const isDamaged = !isTransientFailure(error)
      if (!isDamaged || !this.log.isReadOnly) {
        this.#refuse(partition, isDamaged)
        return true
      }
      // A mount shows what is left of a backup: the records before the damage count.
    }
    loading.isDone = true
    for (const groupId of found) {
      const group = this.#groups.get(groupId)
      if (group === undefined) continue
      this.occupy(group)
      this.#unresumed.add(group)
    }
    if (found.size > 0 && !this.#resumeSome()) this.#onWaiting()
    found.clear()
    return true
  }

  /** @returns whether none is left */
  #resumeSome(): boolean {
    let left = MEMBERS_A_SLICE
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

  /** Its groups would get offsets that are too old, or none, and their consumers would read again or skip. */
  #refuse(partition: number, isDamaged: boolean): void {
    this.unload(partition)
    this.#unreadable.add(partition)
    // Damage stays until the log is opened again, or gets another leader.
    if (isDamaged) return
    this.clock.after(READ_AGAIN_MS, () => {
      this.#unreadable.delete(partition)
      this.#onWaiting()
    })
  }

  /** A partition that is not loaded to its end reads the marker when it gets there. */
  transactionEnded(partition: number, producerId: bigint, outcome: 'COMMIT' | 'ABORT'): void {
    if (this.#partitions.get(partition)?.isDone !== true) return
    this.#endTransaction({ producerId, coordinatorPartition: partition }, outcome)
  }

  #endTransaction(transaction: OffsetTransaction, outcome: 'COMMIT' | 'ABORT'): void {
    if (this.offsets.endTransactionLazily(transaction, outcome)) this.#onWaiting()
  }

  #replay(coordinatorPartition: number, event: GroupEvent, found: Set<string>): void {
    this.#replayed += event.kind === 'record' ? weightOf(event.raw) : 1
    if (event.kind === 'empty batch') return
    if (event.kind === 'marker') {
      const { producerId, outcome } = event
      this.#endTransaction({ producerId, coordinatorPartition }, outcome)
      return
    }
    const { record, offset, producerId } = event
    if (record.type !== 'LegacyOffsetCommit' && record.type !== 'OffsetCommit') {
      const groupId = this.#replayGroup(record)
      if ((this.#groups.get(groupId)?.members.size ?? 0) > 0) found.add(groupId)
      else found.delete(groupId)
      return
    }
    const { key, value } = record
    if (value === null) {
      this.offsets.remove(key)
      return
    }
    const known = this.#groups.get(key.group)
    if (known === undefined) this.#add(new ClassicGroup(key.group, this.clock))
    const committed = committedOffset(value, offset)
    if (producerId === undefined) this.offsets.commit(key, committed)
    else {
      // Each transaction would keep the copy of its record.
      const shared = { ...key, group: known?.groupId ?? key.group }
      this.offsets.commitInTransaction({ producerId, coordinatorPartition }, shared, committed)
    }
  }

  /** @returns the id of the record's group */
  #replayGroup(record: GroupRecord): string {
    switch (record.type) {
      case 'LegacyOffsetCommit':
      case 'OffsetCommit':
        return record.key.group
      case 'GroupMetadata': {
        const { group: groupId } = record.key
        if (record.value === null) this.remove(groupId)
        else this.#add(loadGroup(groupId, record.value, this.clock))
        return groupId
      }
      case 'ConsumerGroupMetadata':
      case 'ConsumerGroupPartitionMetadata':
      case 'ConsumerGroupMemberMetadata':
      case 'ConsumerGroupTargetAssignmentMetadata':
      case 'ConsumerGroupTargetAssignmentMember':
      case 'ConsumerGroupCurrentMemberAssignment':
      case 'ConsumerGroupRegularExpression':
        this.#replayConsumerGroup(record)
        return record.key.groupId
      default:
        this.#replayOther(record)
        return record.key.groupId
    }
  }

  #replayConsumerGroup(record: Extract<GroupRecord, { key: { groupId: string } }>): void {
    const { groupId } = record.key
    let group = this.#groups.get(groupId)
    if (group?.type !== 'consumer') {
      if (record.value === null) return
      this.remove(groupId)
      group = new ConsumerGroup(groupId)
      this.#add(group)
    }
    if (!group.replay(record)) this.remove(groupId)
  }

  #replayOther(record: Extract<GroupRecord, { key: { groupId: string } }>): void {
    const { groupId } = record.key
    const group = this.#groups.get(groupId)
    if (this.others.replay(record)) {
      const isBare = group?.type === 'classic' && group.protocolType === null
      if (isBare && this.offsets.eachOf(groupId).next().done === true) this.remove(groupId)
    } else if (group === undefined && record.value !== null) {
      this.#add(new ClassicGroup(groupId, this.clock))
    }
  }
}

function encoded(record: GroupRecord): CoordinatorRecord {
  return writeGroupRecord(
    record,
    record.type === 'GroupMetadata' ? GROUP_VERSION : CONSUMER_VERSION,
  )
}
