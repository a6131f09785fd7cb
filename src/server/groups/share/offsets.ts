/**
 * Creates, moves and deletes the state that share groups have in `__share_group_state`, and keeps
 * each group's list of those partitions in step with it.
 */
import { eachInSteps, type Steps } from '../../../base/concurrency/steps.ts'
import type { ErrorName } from '../../../base/error-codes.ts'
import {
  isSameAssignment,
  NOTHING_ASSIGNED,
  type Assignment,
} from '../../../kafka/assignors/assignment.ts'
import { SHARE_STATE_TOPIC } from '../../../kafka/internal-topics/internal-topics.ts'
import type { MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
import type { TopicPartition } from '../../../storage/index.ts'
import type { ShareGroups } from '../../share/share-groups.ts'
import type { SharePartitionKey } from '../../share/state-log.ts'
import type { HeartbeatQueue } from '../consumer/heartbeat-queue.ts'
import { topicPartitionsOf } from '../consumer/records.ts'
import { GroupRefusal } from '../consumer/refusal.ts'
import type { GroupTable } from '../table.ts'
import { ShareGroup, type StatePartitions } from './group.ts'

/** The start offset with which `share.auto.offset.reset` decides at the first fetch. */
const BY_OFFSET_RESET = -1n

/**
 * Returns the share group with an id. If no group has the id, the result is a new group, which
 * enters the table with its first record.
 * @param missing the message with which an unknown id is refused instead
 * @throws GroupRefusal
 */
export function shareGroupFor(table: GroupTable, groupId: string, missing?: string): ShareGroup {
  const group = table.refusal(groupId) ?? table.find(groupId)
  if (typeof group === 'string') throw new GroupRefusal(group, '')
  if (group?.type === 'share') return group
  const reason = group === undefined ? missing : `Group ${groupId} is not a share group.`
  if (reason !== undefined) throw new GroupRefusal('GROUP_ID_NOT_FOUND', reason)
  return new ShareGroup(groupId)
}

/** @throws GroupRefusal if there is no such share group */
export function existingShareGroup(table: GroupTable, groupId: string): ShareGroup {
  return shareGroupFor(table, groupId, `Group ${groupId} not found.`)
}

export interface ShareOffsetsOptions {
  readonly table: GroupTable
  readonly image: () => MetadataImage
  /** The queue of the groups' heartbeats. Work that waits in it keeps members from joining. */
  readonly queue: HeartbeatQueue
  readonly shares: ShareGroups
}

/**
 * The group coordinator's side of the state of share partitions. Each change takes three writes:
 * the group's record announces it, the share coordinator makes it, a partition in each step, and
 * the group's record completes it. The next change of a topic finishes one that was interrupted.
 *
 * The methods throw a {@link GroupRefusal} for an error of the whole group.
 *
 * Kafka: coordinator/group/GroupCoordinatorService.java, GroupMetadataManager.java
 */
export class ShareOffsets {
  readonly #options: ShareOffsetsOptions

  constructor(options: ShareOffsetsOptions) {
    this.#options = options
  }

  /**
   * Writes the state of those partitions of the named topics that have none. The caller must be
   * first in the group's queue.
   * @returns whether all of them have state
   */
  *initialize(groupId: string, topicNames: Iterable<string>): Steps<boolean> {
    const { table, image, shares } = this.#options
    const { epoch, statePartitions } = shareGroupFor(table, groupId)
    const { initialized } = statePartitions
    const missing = new Map<string, readonly number[]>()
    yield* eachInSteps(topicNames, (name) => {
      const { topicId = '', partitions = [] } = image().topics.get(name) ?? {}
      const known = initialized.get(topicId) ?? []
      if (known.length < partitions.length) missing.set(topicId, without(partitions.keys(), known))
    })
    return yield* this.#write(groupId, missing, (topicId, partition) => {
      const key = { groupId, topicId, partition }
      // State that an interrupted change has written is kept.
      const summary = shares.summary(key)
      if (summary !== undefined) return typeof summary === 'object'
      // A partition that was added to a known topic is read from its beginning.
      const startOffset = initialized.has(topicId) ? 0n : BY_OFFSET_RESET
      return shares.initialize(key, epoch, startOffset) === 'NONE'
    })
  }

  /**
   * Sets the start offsets of a group without members, which is created if necessary.
   * @param offsets the start offsets of existing partitions, by topic id and partition
   * @param onError is called for each partition that has kept its state
   */
  alter(
    groupId: string,
    offsets: ReadonlyMap<string, ReadonlyMap<number, bigint>>,
    onError: (topicId: string, partition: number, error: ErrorName) => void,
  ): Steps<unknown> {
    const { table, shares } = this.#options
    const wanted = new Map(Array.from(offsets, ([id, starts]) => [id, [...starts.keys()]]))
    return this.#whileEmpty(groupId, shareGroupFor, ({ epoch }) => {
      if (table.find(groupId) === undefined && !table.usage.hasRoom(groupId))
        throw new GroupRefusal('POLICY_VIOLATION', 'There are too many groups.')
      return this.#write(groupId, wanted, (topicId, partition) => {
        const startOffset = offsets.get(topicId)?.get(partition) ?? BY_OFFSET_RESET
        const error = shares.initialize({ groupId, topicId, partition }, epoch, startOffset)
        if (error !== 'NONE') onError(topicId, partition, error)
        return error === 'NONE'
      })
    })
  }

  /**
   * Deletes the state of topics from a group without members.
   * @returns the ids of those topics that had state
   */
  deleteTopics(groupId: string, topicIds: ReadonlySet<string>): Steps<ReadonlySet<string>> {
    return this.#whileEmpty(groupId, existingShareGroup, (group) =>
      this.#delete(groupId, topicIdsOf(group).intersection(topicIds)),
    )
  }

  /** Deletes a group without members, and its state. */
  deleteGroup(groupId: string): Steps<void> {
    return this.#whileEmpty(groupId, existingShareGroup, (group) => this.#deleteGroup(group))
  }

  *#deleteGroup(group: ShareGroup): Steps<void> {
    const { table, shares } = this.#options
    const { groupId } = group
    yield* this.#delete(groupId, topicIdsOf(group))
    shares.releaseGroup(groupId)
    table.write(groupId, existingShareGroup(table, groupId).tombstones())
  }

  /** Returns the partitions that have state, which are none unless the id is a share group's. */
  initializedPartitions(groupId: string): Assignment | ErrorName {
    const { table } = this.#options
    const group = table.refusal(groupId) ?? table.find(groupId)
    if (typeof group === 'string') return group
    return group?.type === 'share' ? group.statePartitions.initialized : NOTHING_ASSIGNED
  }

  /**
   * Warns the operator if a partition is assigned although its state is gone, as after a power loss.
   * The broker cannot know where the group was, and its members get only an error code.
   */
  warnIfStateIsLost(key: SharePartitionKey): void {
    const { table, shares } = this.#options
    const initialized = this.initializedPartitions(key.groupId)
    if (typeof initialized === 'string' || shares.summary(key) !== undefined) return
    if (initialized.get(key.topicId)?.includes(key.partition) !== true) return
    table.usage.warnOnce(
      `the share group ${JSON.stringify(key.groupId)} gets no records from the partitions whose state is missing in ${SHARE_STATE_TOPIC}`,
      'stop its members, and set its offsets with kafka-share-groups.sh --reset-offsets',
    )
  }

  /**
   * Iterates over the partitions of existing topics that have state, with the number of offsets that
   * the group has still to finish in each. That is undefined while the group's start is unknown.
   */
  *lags(groupId: string): Generator<TopicPartition & { readonly lag: bigint | undefined }> {
    const { image, shares } = this.#options
    const initialized = this.initializedPartitions(groupId)
    for (const [topicId, partitions] of typeof initialized === 'string' ? [] : initialized) {
      const topic = image().topicsById.get(topicId)?.name
      if (topic === undefined) continue
      for (const partition of partitions)
        yield { topic, partition, lag: shares.lag({ groupId, topicId, partition }) }
    }
  }

  /**
   * Removes deleted topics from a group's record. The share coordinator removes their state itself.
   * If the record cannot be written, the group's next change or load removes them.
   */
  forgetDeletedTopics(groupId: string): void {
    try {
      this.#update(groupId, (state) => state)
    } catch (error) {
      if (!(error instanceof GroupRefusal)) throw error
    }
  }

  /** Runs work on a group if it has no members, and keeps members from joining meanwhile. */
  #whileEmpty<Result>(
    groupId: string,
    find: typeof existingShareGroup,
    work: (group: ShareGroup) => Steps<Result>,
  ): Steps<Result> {
    const { table, queue } = this.#options
    function* checked(): Steps<Result> {
      if (table.log.isReadOnly)
        throw new GroupRefusal('POLICY_VIOLATION', 'The broker is read-only.')
      const group = find(table, groupId)
      if (group.members.size > 0)
        throw new GroupRefusal('NON_EMPTY_GROUP', 'The group is not empty.')
      return yield* work(group)
    }
    return queue.inOrder({ groupId, memberId: '' }, checked())
  }

  /**
   * Writes the state of partitions. A topic's partitions become initialized together, because the
   * ones that came later would otherwise count as added to it.
   * @param writeOne writes the state of one partition, and returns whether it has succeeded
   * @returns whether all writes have succeeded
   */
  *#write(
    groupId: string,
    wanted: Assignment,
    writeOne: (topicId: string, partition: number) => boolean,
  ): Steps<boolean> {
    if (wanted.size === 0) return true
    const { table, shares } = this.#options
    yield* shares.ensureStateTopic()
    const { deleting } = shareGroupFor(table, groupId).statePartitions
    yield* this.#delete(groupId, deleting.intersection(wanted))
    this.#update(groupId, (state) => ({
      ...state,
      initializing: plus(state.initializing, minus(wanted, state.initialized)),
    }))
    const written = new Map(wanted)
    for (const [topicId, partitions] of wanted) {
      for (const partition of partitions) {
        yield* shares.awaitWritable({ groupId, topicId, partition })
        if (!writeOne(topicId, partition)) written.delete(topicId)
        yield
      }
    }
    this.#update(groupId, (state) => ({
      ...state,
      initializing: minus(state.initializing, written),
      initialized: plus(state.initialized, written),
    }))
    return written.size === wanted.size
  }

  /** Deletes the state of all partitions of topics, and returns `topicIds`. */
  *#delete(groupId: string, topicIds: ReadonlySet<string>): Steps<ReadonlySet<string>> {
    const { image, shares } = this.#options
    const others = (topics: Assignment): Assignment =>
      new Map(topics.entries().filter(([topicId]) => !topicIds.has(topicId)))
    this.#update(groupId, (state) => ({
      initializing: others(state.initializing),
      initialized: others(state.initialized),
      deleting: state.deleting.union(topicIds),
    }))
    for (const topicId of topicIds) {
      for (const partition of image().topicsById.get(topicId)?.partitions.keys() ?? []) {
        const key = { groupId, topicId, partition }
        yield* shares.awaitWritable(key)
        const error = shares.delete(key)
        if (error !== 'NONE') throw new GroupRefusal(error, '')
        yield
      }
    }
    this.#update(groupId, (state) => ({ ...state, deleting: state.deleting.difference(topicIds) }))
    return topicIds
  }

  /** Writes the group's record with a change, and without deleted topics, unless it is the same. */
  #update(groupId: string, change: (state: StatePartitions) => StatePartitions): void {
    const { table, image } = this.#options
    const { topicsById } = image()
    const before = shareGroupFor(table, groupId).statePartitions
    const next = change(before)
    const isSame =
      isSameAssignment(before.initializing, next.initializing) &&
      isSameAssignment(before.initialized, next.initialized) &&
      before.deleting.symmetricDifference(next.deleting).size === 0
    if (isSame && topicIdsOf({ statePartitions: next }).isSubsetOf(topicsById)) return
    const named = <Topic extends { readonly topicId: string }>(topics: readonly Topic[]) =>
      topics.flatMap((topic) => {
        const topicName = topicsById.get(topic.topicId)?.name
        return topicName === undefined ? [] : { ...topic, topicName }
      })
    const value = {
      initializingTopics: named(topicPartitionsOf(next.initializing)),
      initializedTopics: named(topicPartitionsOf(next.initialized)),
      deletingTopics: named(Array.from(next.deleting, (topicId) => ({ topicId }))),
    }
    table.write(groupId, [{ type: 'ShareGroupStatePartitionMetadata', key: { groupId }, value }])
  }
}

/** Returns the ids of all topics for which a group may have state. */
function topicIdsOf({ statePartitions }: Pick<ShareGroup, 'statePartitions'>): Set<string> {
  const { initializing, initialized, deleting } = statePartitions
  return deleting.union(initializing).union(initialized)
}

function without(partitions: Iterable<number>, others: readonly number[] = []): number[] {
  return [...new Set(partitions).difference(new Set(others))]
}

function plus(some: Assignment, more: Assignment): Assignment {
  const sum = new Map(some)
  for (const [topicId, partitions] of more)
    sum.set(topicId, [...new Set([...(some.get(topicId) ?? []), ...partitions])])
  return sum
}

function minus(some: Assignment, others: Assignment): Assignment {
  const rest = some.entries().map(([id, all]) => [id, without(all, others.get(id))] as const)
  return new Map(rest.filter(([, partitions]) => partitions.length > 0))
}
