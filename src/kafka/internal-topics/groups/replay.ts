import { ifIntact } from '../../../base/machine-failure.ts'
import { readGroupRecord } from '../../protocol/coordinator-record.ts'
import type { Message } from '../../protocol/message.ts'
import { CONSUMER_PROTOCOL_ASSIGNMENT } from '../../protocol/messages/consumer-protocol-assignment.ts'
import type { GroupMetadataValue } from '../../protocol/messages/group-metadata-value.ts'
import type { GroupRecord } from '../../protocol/messages/group-records.ts'
import type { TaskIds } from '../../protocol/messages/streams-group-current-member-assignment-value.ts'
import { NO_BYTES, ProtocolReader, ZERO_UUID } from '../../protocol/reader.ts'
import type { Batch } from '../../../records/batch.ts'
import { readEndTransactionMarker } from '../../../records/control-record.ts'
import { RecordBatch } from '../../../records/record-batch.ts'
import { RecordCursor } from '../../../records/record.ts'
import { KafkatsError } from '../../../base/errors.ts'
import { naturalOrder } from '../../../base/text/natural-order.ts'
import { type CachedCommit, CommitCache } from './commit-cache.ts'
import { type CommittedOffset, OffsetStore } from './offset-store.ts'

export type GroupType = 'Classic' | 'Consumer' | 'Share' | 'Streams'

/**
 * A member's partitions of one topic. A record gives either the topic's name or its id, and the
 * other is undefined.
 */
export interface AssignedPartitions {
  readonly topic: string | undefined
  readonly topicId: string | undefined
  readonly partitions: readonly number[]
}

export interface ReplayedMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly assigned: readonly AssignedPartitions[]
}

/** A group's state after the records of `__consumer_offsets` have been replayed. */
export interface ReplayedGroup {
  readonly groupId: string
  readonly type: GroupType
  /** Kafka's name for the state that a coordinator gives the group when it loads it. */
  readonly state: string
  /** The protocol type, such as `consumer` or `connect`, or null if no member has ever joined. */
  readonly protocolType: string | null
  /**
   * The chosen protocol of a classic group, or the server-side assignor that the members of another
   * group ask for. Null if there is none.
   */
  readonly assignor: string | null
  /** The time of a classic group's last change of state, or −1 if it is unknown. */
  readonly stateTimestamp: bigint
  readonly members: readonly ReplayedMember[]
}

/**
 * A consumer, share or streams group. Unlike a classic group, it has separate records for each
 * member.
 */
interface ModernGroup {
  readonly type: Exclude<GroupType, 'Classic'>
  epoch: number
  assignmentEpoch: number
  readonly members: Map<string, ModernMember>
  /** The topics that each subtopology of a streams group reads, by subtopology id. */
  sources: ReadonlyMap<string, readonly string[]>
}

interface ModernMember {
  groupInstanceId: string | null
  clientId: string
  clientHost: string
  assignor: string | null
  epoch: number
  isStable: boolean
  assigned: readonly AssignedPartitions[]
  /** The active tasks of a member of a streams group. */
  tasks: readonly Task[]
}

type Task = Pick<TaskIds, 'subtopologyId' | 'partitions'>

/** The code of the member state "stable" in the record of a member's current assignment. */
const STABLE_MEMBER = 0

/**
 * Replays the partitions of `__consumer_offsets` into groups and their committed offsets.
 *
 * Kafka: coordinator/group/GroupMetadataManager.java and OffsetMetadataManager.java, `replay`
 */
export class GroupReplay {
  readonly #offsets = new OffsetStore()
  /**
   * The plain commits since the last use of {@link offsets}, each key once. A later commit of a key
   * replaces the earlier one, so only the last is applied. Their order among tombstones and
   * transactions matters, and those go through that getter, which applies them first.
   */
  readonly #deferred: CachedCommit[] = []
  readonly #classic = new Map<string, GroupMetadataValue>()
  readonly #modern = new Map<string, ModernGroup>()
  /** The groups that occur in the key of an offset commit. */
  readonly #groupsWithCommits = new Set<string>()
  readonly #commitCache = new CommitCache()
  readonly #cursor = new RecordCursor(NO_BYTES, 0, {})
  /**
   * The number of records that could not be decoded. They are skipped, as a coordinator skips them.
   */
  unreadable = 0

  /**
   * The offsets after all batches so far. Read this getter again after each {@link add}, because it
   * applies the deferred commits.
   */
  get offsets(): OffsetStore {
    this.#applyDeferred()
    return this.#offsets
  }

  #applyDeferred(): void {
    if (this.#deferred.length === 0) return
    for (const known of this.#deferred.splice(0)) {
      this.#replay(known, known.deferredOffset ?? 0n, undefined)
      known.deferredOffset = undefined
    }
  }

  /**
   * Replays the next batch of a partition.
   * @param coordinatorPartition the partition of `__consumer_offsets` that holds the batch. A
   * marker ends a transaction only in its own partition.
   */
  add(coordinatorPartition: number, batch: Batch): void {
    const transaction = batch.isTransactional
      ? { producerId: batch.producerId, coordinatorPartition }
      : undefined
    if (batch.isControl) this.#addMarkers(coordinatorPartition, batch)
    else if (batch instanceof RecordBatch) {
      const cursor = this.#cursor
      const source = batch.moveCursor(cursor)
      const { baseOffset } = batch
      // `CommitCache.find` changes the cached value in place, so a transactional commit would
      // overwrite a deferred commit of the same key.
      if (transaction !== undefined) this.#applyDeferred()
      while (cursor.next()) {
        const known = this.#commitCache.find(source, cursor)
        const offset =
          cursor.offsetDelta === 0 ? baseOffset : baseOffset + BigInt(cursor.offsetDelta)
        // A plain commit that the cache has recognized is deferred, because the next commit of its
        // key is likely to replace it.
        if (known !== undefined && transaction === undefined) {
          if (known.deferredOffset === undefined) this.#deferred.push(known)
          known.deferredOffset = offset
          continue
        }
        const record = known ?? this.#read(cursor.key(), cursor.value())
        if (record !== undefined) this.#replay(record, offset, transaction)
      }
    } else {
      // A legacy message set has no cursor, so each of its records is decoded in full.
      for (const { key, value, offset } of batch.records()) {
        const record = this.#read(key, value)
        if (record !== undefined) this.#replay(record, offset, transaction)
      }
    }
  }

  #addMarkers(coordinatorPartition: number, batch: Batch): void {
    const { producerId } = batch
    for (const record of batch.records()) {
      const marker = readEndTransactionMarker(record, batch.place)
      if (marker === undefined) continue
      this.offsets.endTransaction({ producerId, coordinatorPartition }, marker.type)
    }
  }

  /** Returns the groups, sorted by id. */
  groups(): readonly ReplayedGroup[] {
    this.#applyDeferred()
    const ids = new Set([...this.#classic.keys(), ...this.#modern.keys()])
    // A group that has only committed offsets has no group record.
    for (const id of this.#groupsWithCommits) if (this.offsets.ofGroup(id).size > 0) ids.add(id)
    return [...ids].sort(naturalOrder).map((groupId) => {
      const modern = this.#modern.get(groupId)
      return modern === undefined
        ? classicGroup(groupId, this.#classic.get(groupId))
        : modernGroup(groupId, modern)
    })
  }

  /** Returns the value of a classic group's last record, or undefined if it is no such group. */
  classicValueOf(groupId: string): GroupMetadataValue | undefined {
    return this.#classic.get(groupId)
  }

  #read(key: Buffer | null, value: Buffer | null): GroupRecord | undefined {
    if (key === null) return undefined
    try {
      // The value is copied, because the members of a classic group keep slices of it.
      const record = readGroupRecord({ key, value: value && Buffer.from(value) })
      if (record?.type === 'OffsetCommit' && record.value !== null && value !== null) {
        this.#commitCache.add(key, value, record.key, record.value)
      }
      return record
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
      this.unreadable++
      return undefined
    }
  }

  #replay(
    record: GroupRecord,
    recordOffset: bigint,
    transaction: { readonly producerId: bigint; readonly coordinatorPartition: number } | undefined,
  ): void {
    switch (record.type) {
      case 'LegacyOffsetCommit':
      case 'OffsetCommit': {
        const { key, value } = record
        this.#groupsWithCommits.add(key.group)
        if (value === null) {
          this.offsets.remove(key)
          return
        }
        const committed = committedOffset(value, recordOffset)
        if (transaction === undefined) this.offsets.commit(key, committed)
        else this.offsets.commitInTransaction(transaction, key, committed)
        return
      }
      case 'GroupMetadata': {
        const { group } = record.key
        if (record.value === null) this.#classic.delete(group)
        else {
          this.#classic.set(group, record.value)
          this.#modern.delete(group)
        }
        return
      }
      case 'ConsumerGroupMetadata':
      case 'ShareGroupMetadata':
      case 'StreamsGroupMetadata': {
        const { groupId } = record.key
        if (record.value === null) this.#modern.delete(groupId)
        else
          this.#getOrCreateModernGroup(groupId, groupTypeOf(record.type)).epoch = record.value.epoch
        return
      }
      case 'ConsumerGroupTargetAssignmentMetadata':
      case 'ShareGroupTargetAssignmentMetadata':
      case 'StreamsGroupTargetAssignmentMetadata':
        if (record.value === null) return
        this.#getOrCreateModernGroup(record.key.groupId, groupTypeOf(record.type)).assignmentEpoch =
          record.value.assignmentEpoch
        return
      case 'ConsumerGroupMemberMetadata':
      case 'ShareGroupMemberMetadata':
      case 'StreamsGroupMemberMetadata': {
        const { groupId, memberId } = record.key
        if (record.value === null) {
          this.#modern.get(groupId)?.members.delete(memberId)
          return
        }
        const { clientId, clientHost } = record.value
        const member = this.#getOrCreateMember(groupId, memberId, groupTypeOf(record.type))
        const groupInstanceId = 'instanceId' in record.value ? record.value.instanceId : null
        const assignor = 'serverAssignor' in record.value ? record.value.serverAssignor : null
        Object.assign(member, { clientId, clientHost, groupInstanceId, assignor })
        return
      }
      case 'ConsumerGroupCurrentMemberAssignment':
      case 'ShareGroupCurrentMemberAssignment':
      case 'StreamsGroupCurrentMemberAssignment': {
        const { groupId, memberId } = record.key
        if (record.value === null) return
        const { memberEpoch: epoch, state } = record.value
        const assigned =
          'assignedPartitions' in record.value
            ? record.value.assignedPartitions.map(({ topicId, partitions }) => ({
                topic: undefined,
                topicId,
                partitions,
              }))
            : []
        const tasks = 'activeTasks' in record.value ? record.value.activeTasks : []
        const member = this.#getOrCreateMember(groupId, memberId, groupTypeOf(record.type))
        Object.assign(member, { epoch, assigned, tasks, isStable: state === STABLE_MEMBER })
        return
      }
      case 'StreamsGroupTopology': {
        const subtopologies = record.value?.subtopologies ?? []
        this.#getOrCreateModernGroup(record.key.groupId, 'Streams').sources = new Map(
          subtopologies.map(({ subtopologyId, sourceTopics, repartitionSourceTopics }) => [
            subtopologyId,
            [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)],
          ]),
        )
        return
      }
      default:
        return
    }
  }

  /** Returns the group, after creating it if it is missing or has another type. */
  #getOrCreateModernGroup(groupId: string, type: ModernGroup['type']): ModernGroup {
    const found = this.#modern.get(groupId)
    if (found?.type === type) return found
    const made = {
      type,
      epoch: 0,
      assignmentEpoch: 0,
      members: new Map<string, ModernMember>(),
      sources: new Map<string, readonly string[]>(),
    }
    this.#modern.set(groupId, made)
    this.#classic.delete(groupId)
    return made
  }

  #getOrCreateMember(groupId: string, memberId: string, type: ModernGroup['type']): ModernMember {
    const { members } = this.#getOrCreateModernGroup(groupId, type)
    const found = members.get(memberId)
    if (found !== undefined) return found
    const made = {
      groupInstanceId: null,
      clientId: '',
      clientHost: '',
      assignor: null,
      epoch: 0,
      isStable: true,
      assigned: [],
      tasks: [],
    }
    members.set(memberId, made)
    return made
  }
}

/** Converts the value of a commit. Fields that a legacy commit lacks get their defaults. */
function committedOffset(
  value: Pick<CommittedOffset, 'offset' | 'metadata' | 'commitTimestamp'> &
    Partial<CommittedOffset>,
  recordOffset: bigint,
): CommittedOffset {
  const { offset, metadata, commitTimestamp } = value
  const { leaderEpoch = -1, expireTimestamp = -1n, topicId = ZERO_UUID } = value
  return { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId, recordOffset }
}

function groupTypeOf(record: GroupRecord['type']): ModernGroup['type'] {
  if (record.startsWith('Share')) return 'Share'
  return record.startsWith('Streams') ? 'Streams' : 'Consumer'
}

function classicGroup(groupId: string, value: GroupMetadataValue | undefined): ReplayedGroup {
  const members = value?.members ?? []
  const protocolType = value === undefined || value.protocolType === '' ? null : value.protocolType
  return {
    groupId,
    type: 'Classic',
    state: members.length === 0 ? 'Empty' : 'Stable',
    protocolType,
    assignor: value?.protocol ?? null,
    stateTimestamp: value?.currentStateTimestamp ?? -1n,
    members: members.map(({ memberId, groupInstanceId, clientId, clientHost, assignment }) => ({
      memberId,
      groupInstanceId,
      clientId,
      clientHost,
      assigned: protocolType === 'consumer' ? consumerAssignment(assignment) : [],
    })),
  }
}

function modernGroup(groupId: string, group: ModernGroup): ReplayedGroup {
  const members = [...group.members].sort(([a], [b]) => (a < b ? -1 : 1))
  const assignor = members.find(([, member]) => member.assignor !== null)?.[1].assignor ?? null
  return {
    groupId,
    type: group.type,
    state: modernState(group),
    protocolType: group.type.toLowerCase(),
    assignor,
    stateTimestamp: -1n,
    members: members.map(([memberId, member]) => {
      const { groupInstanceId, clientId, clientHost } = member
      const assigned = [...member.assigned, ...partitionsOfTasks(member.tasks, group.sources)]
      return { memberId, groupInstanceId, clientId, clientHost, assigned }
    }),
  }
}

/**
 * Returns the partitions that streams tasks read: their partition numbers in each source topic of
 * their subtopology.
 */
function partitionsOfTasks(
  tasks: readonly Task[],
  sources: ModernGroup['sources'],
): AssignedPartitions[] {
  return tasks.flatMap(({ subtopologyId, partitions }) =>
    (sources.get(subtopologyId) ?? []).map((topic) => ({ topic, topicId: undefined, partitions })),
  )
}

/**
 * Derives a group's state from its epochs and its members.
 *
 * Kafka: coordinator/group/modern/consumer/ConsumerGroup.java, `maybeUpdateGroupState`
 */
function modernState({ type, epoch, assignmentEpoch, members }: ModernGroup): string {
  if (members.size === 0) return 'Empty'
  if (type === 'Share') return 'Stable'
  if (epoch > assignmentEpoch) return 'Assigning'
  const isSettled = [...members.values()].every(
    (member) => member.isStable && member.epoch === assignmentEpoch,
  )
  return isSettled ? 'Stable' : 'Reconciling'
}

function consumerAssignment(bytes: Buffer): readonly AssignedPartitions[] {
  const found = embeddedMessage(CONSUMER_PROTOCOL_ASSIGNMENT, bytes)?.value.assignedPartitions ?? []
  return found.map(({ topic, partitions }) => ({ topic, topicId: undefined, partitions }))
}

/**
 * Decodes an int16 version and the message after it, which is how consumers encode subscriptions
 * and assignments. Returns undefined if the bytes are not such a message.
 */
export function embeddedMessage<T>(
  message: Message<T>,
  bytes: Buffer,
): { readonly version: number; readonly value: T } | undefined {
  return ifIntact(() => {
    const reader = new ProtocolReader(bytes)
    const version = reader.int16()
    return { version, value: message.read(reader, version) }
  })
}
