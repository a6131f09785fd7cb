import type { Steps } from '../../base/concurrency/steps.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { highest } from '../../base/collections/highest.ts'
import { SHARE_STATE_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type { MetadataImage, TopicImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { ShareSnapshotValue } from '../../kafka/protocol/messages/share-snapshot-value.ts'
import type { TopicPartition } from '../../storage/index.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type ShareGroupSettings, shareGroupSettings } from '../groups/share/settings.ts'
import type { Partition } from '../replicas/partition.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { type Clock, STEADY_CLOCK, SYSTEM_CLOCK, withGuardedTimers } from '../scheduling/clock.ts'
import type { TopicManager } from '../topics/topic-manager.ts'
import { ShareCoordinator } from './coordinator.ts'
import { finishedCount, InFlight } from './in-flight.ts'
import { type SessionPartition, ShareSessions } from './sessions.ts'
import { SharePartition } from './share-partition.ts'
import { coordinatorKeyOf, type SharePartitionKey } from './state-log.ts'

/** An approximate upper bound for the bytes that one request appends to a partition of `__share_group_state`. */
const UPDATE_BYTES = 65_536

export interface ShareGroupsOptions {
  readonly config: BrokerConfig
  readonly image: () => MetadataImage
  readonly replicas: ReplicaManager
  readonly topics: Pick<TopicManager, 'tryEnsureInternal'>
  readonly readOnly: boolean
  readonly clock: Clock | undefined
  /** Called with failures of work that no client waits for. */
  readonly onFailure: (error: unknown) => void
}

/**
 * The delivery of records to share groups (KIP-932) on a single node: their sessions, their share
 * partitions and the coordinator that stores those. The members of the groups and their assignments
 * belong to the group coordinator (server/groups/share).
 *
 * Kafka: server/share/SharePartitionManager.java
 */
export class ShareGroups {
  readonly sessions: ShareSessions
  readonly settingsOf: (groupId: string) => ShareGroupSettings
  readonly #options: ShareGroupsOptions
  readonly #coordinator: ShareCoordinator
  /** The clock of the locks, which must not jump when the system's time is set. */
  readonly #lockClock: Clock
  /**
   * The share partitions that have been fetched from, by their `coordinatorKeyOf`. Waiting fetches
   * watch the same names in the purgatory.
   */
  readonly #partitions = new Map<string, SharePartition>()

  constructor(options: ShareGroupsOptions) {
    const { config, image, replicas, clock, onFailure } = options
    this.#options = options
    this.#lockClock = withGuardedTimers(clock ?? STEADY_CLOCK, onFailure)
    this.settingsOf = shareGroupSettings(config, image)
    this.#coordinator = new ShareCoordinator({
      ...options,
      clock: withGuardedTimers(clock ?? SYSTEM_CLOCK, onFailure),
      onReplaced: (key) => {
        const name = coordinatorKeyOf(key)
        this.#partitions.get(name)?.close()
        this.#partitions.delete(name)
        replicas.purgatory.check(name)
      },
    })
    this.sessions = new ShareSessions({
      maxSessions: config.number('group.share.max.share.sessions'),
      maxPartitions: config.number('kafkats.max.fetch.partitions'),
      onClosed: ({ memberId, partitions }) => {
        for (const name of partitions.keys()) this.#partitions.get(name)?.release(memberId)
      },
    })
  }

  /** See {@link ShareCoordinator.start}. */
  start(isMirror: boolean): void {
    this.#coordinator.start(isMirror)
  }

  /** Stops all timers, and stores nothing more. */
  close(): void {
    this.#coordinator.close()
    for (const partition of this.#partitions.values()) partition.close()
  }

  /**
   * Creates `__share_group_state` if it is missing. A request must run these steps before it calls
   * {@link initialize}, which answers COORDINATOR_NOT_AVAILABLE without the topic.
   */
  *ensureStateTopic(): Steps<void> {
    const { readOnly, topics, onFailure } = this.#options
    const failure = readOnly ? undefined : yield* topics.tryEnsureInternal(SHARE_STATE_TOPIC)
    if (failure !== undefined) onFailure(failure)
  }

  /** See {@link ShareCoordinator.initialize}. */
  initialize(key: SharePartitionKey, stateEpoch: number, startOffset: bigint): ErrorName {
    return this.#coordinator.initialize(key, stateEpoch, startOffset)
  }

  delete(key: SharePartitionKey): ErrorName {
    return this.#coordinator.delete(key)
  }

  /** Returns the stored state of a share partition, or undefined if it has none. */
  summary(key: SharePartitionKey): ShareSnapshotValue | ErrorName | undefined {
    return this.#coordinator.log.partitionCount === 0 ? undefined : this.#coordinator.read(key)
  }

  /** Counts the offsets that a group has still to finish. Returns undefined while its start is unknown. */
  lag(key: SharePartitionKey): bigint | undefined {
    const { image, replicas } = this.#options
    const state = this.summary(key)
    const topic = image().topicsById.get(key.topicId)?.name ?? ''
    const partition = replicas.partition(topic, key.partition)
    if (typeof state !== 'object' || state.startOffset === -1n || typeof partition === 'string')
      return undefined
    const { highWatermark, logStartOffset } = partition.log
    const startOffset = highest(state.startOffset, logStartOffset)
    const finished = BigInt(finishedCount(state.stateBatches, startOffset))
    return highest(0n, highWatermark - startOffset - finished)
  }

  /** Closes the sessions of a group, which releases their records. */
  releaseGroup(groupId: string): void {
    this.sessions.closeGroup(groupId)
  }

  /** Returns a share partition if a member has fetched from it since its state was loaded. */
  find({ name }: SessionPartition): SharePartition | undefined {
    return this.#partitions.get(name)
  }

  /**
   * Returns a share partition, and loads it at the first fetch. A new one gets its start offset
   * then. Kafka stores that only with the first acknowledgement, so that a restart before it skips
   * records. Here it is stored at once.
   */
  *load(key: SessionPartition, partition: Partition): Steps<SharePartition | ErrorName> {
    const found = this.find(key)
    if (found !== undefined) return found
    const truncated = this.#coordinator.truncate(key, partition.initialEndOffset)
    if (truncated !== 'NONE') return truncated
    const state = this.#coordinator.read(key) ?? 'UNKNOWN_SERVER_ERROR'
    if (typeof state === 'string') return state
    const { leaderEpoch } = partition
    let { startOffset } = state
    if (startOffset === -1n) {
      startOffset = yield* this.#resetOffset(key.groupId, partition)
      yield* this.awaitWritable(key)
      if (this.#coordinator.read(key) !== state) return yield* this.load(key, partition)
      const update = { leaderEpoch, startOffset, deliveryCompleteCount: 0, stateBatches: [] }
      const error = this.#coordinator.update(key, update)
      if (error !== 'NONE') return error
    }
    const loaded = new SharePartition(InFlight.fromStored(startOffset, state.stateBatches), {
      clock: this.#lockClock,
      settings: () => this.settingsOf(key.groupId),
      store: (update) => this.#coordinator.update(key, { ...update, leaderEpoch }),
      onAvailable: () => this.#options.replicas.purgatory.check(key.name),
    })
    this.#partitions.set(key.name, loaded)
    return loaded
  }

  /** Waits until a share partition's state can be written without blocking the event loop on the disk. */
  *awaitWritable(key: SharePartitionKey): Steps<void> {
    const partition = this.#coordinator.log.partitionFor(key)
    const ready = this.#options.replicas.prepareAppend(SHARE_STATE_TOPIC, partition, UPDATE_BYTES)
    if (ready !== undefined) yield ready
  }

  /** Returns the steps that remove the state of a deleted topic. */
  topicDeleted({ name, topicId, partitions }: TopicImage): Iterable<void> {
    if (name === SHARE_STATE_TOPIC)
      for (const partition of partitions.keys()) this.#coordinator.unload(partition)
    return this.#coordinator.deleteTopics((each) => each === topicId)
  }

  /** Reports that a log has been reopened after a failure. */
  reopened({ topic, partition }: TopicPartition): void {
    if (topic === SHARE_STATE_TOPIC) this.#coordinator.unload(partition)
  }

  /** Finds the offset at which `share.auto.offset.reset` lets a group begin. */
  *#resetOffset(groupId: string, { log }: Partition): Steps<bigint> {
    const { clock = SYSTEM_CLOCK, replicas } = this.#options
    const reset = this.settingsOf(groupId).autoOffsetReset
    const { highWatermark } = log
    if (reset === 'earliest') return log.logStartOffset
    if (reset === 'latest') return highWatermark
    const timestamp = BigInt(Math.max(0, Math.floor(clock.now() - reset.durationMs)))
    return (
      (yield* log.offsetForTimestampInSteps(timestamp, replicas.codecs))?.offset ?? highWatermark
    )
  }
}
