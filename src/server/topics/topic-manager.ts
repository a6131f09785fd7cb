import { internalTopic, type InternalTopic } from './internal-topics.ts'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { InvalidArgumentError, KafkatsError, StorageIoError } from '../../base/errors.ts'
import {
  type ConfigProperties,
  isOutOfSpace,
  type BrokerLogs,
  type Log,
  type TopicPartition,
} from '../../storage/index.ts'
import { runToCompletion, awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import {
  lacksPartitionDir,
  makeWayFor,
  reconcilePartitionDirs,
  type StrayDir,
} from './partition-dirs.ts'
import type { RequestContext } from '../network/request-context.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'
import { MetricNames } from './metric-names.ts'
import type {
  ConfigValues,
  MetadataChange,
  MetadataStore,
  NewTopic,
  TopicImage,
} from '../../kafka/internal-topics/metadata/image.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { isInternalTopic } from '../replicas/partition.ts'
import { TOPIC_CONFIGS } from '../../kafka/internal-topics/configs/topic-config-table.ts'

/**
 * The number of new partitions whose files may be waiting for their sync before the next partition
 * is created.
 */
const UNSYNCED_AT_ONCE = 64

/**
 * How a change of a topic is made durable.
 * - `at once`: the change is synced in the calling thread.
 * - `awaited`: other threads sync it, and the steps wait for them.
 * - `later`: the steps wait only for the metadata, whose change goes ahead of other queued ones.
 *   The first append to a partition waits for its files. The coordinators' topics are created in
 *   this way.
 */
type Durability = 'at once' | 'awaited' | 'later'

/** The options for adding partitions to a topic. */
export interface AddPartitionsOptions {
  /** The replicas of each new partition, if the request names them. A single node has no choice. */
  readonly assignments?: readonly (readonly number[])[] | undefined
}

/** The controllers of a cluster, which create topics asynchronously when they are asked to. */
export interface TopicControllers {
  /**
   * Asks the controllers to create topics.
   * @param client the request on whose behalf they are asked, or undefined for a topic that the
   * broker itself needs
   */
  create(names: readonly string[], client?: RequestContext): void
}

/**
 * Creates and deletes topics, first in the metadata and then on disk, so that the next start can
 * finish whatever a crash interrupted. Long work runs as `Steps` (base/concurrency/steps.ts),
 * between which other requests may change the same topic.
 *
 * Kafka: controller/ReplicationControlManager.java, core/server/ReplicaManager.scala (applyDelta)
 */
export class TopicManager {
  readonly #metadata: MetadataStore
  readonly #logs: BrokerLogs
  readonly #replicas: ReplicaManager
  readonly #config: BrokerConfig
  readonly #names: MetricNames
  /** The cluster's controllers, or undefined for a broker that owns its metadata. */
  readonly controllers: TopicControllers | undefined
  /** The remaining steps of each deletion that is in progress, by topic name. */
  readonly #deletions = new Map<string, Generator<void, void, void>>()
  /** A lock for each internal topic, which is held while the topic is being created. */
  readonly #creations = new Map<InternalTopic, Semaphore>()
  /** The ids of the topics that have partitions whose directories could not be created. */
  readonly #topicsMissingLogs = new Set<string>()
  /** A hook that is called for each deleted topic, and returns the steps of its cleanup. */
  onDelete: (topic: TopicImage) => Iterable<void> = () => []

  constructor(options: {
    readonly metadata: MetadataStore
    readonly logs: BrokerLogs
    readonly replicas: ReplicaManager
    readonly config: BrokerConfig
    readonly controllers?: TopicControllers | undefined
  }) {
    this.controllers = options.controllers
    this.#metadata = options.metadata
    this.#logs = options.logs
    this.#replicas = options.replicas
    this.#config = options.config
    this.#names = new MetricNames(options.metadata.image.topics.keys())
  }

  /**
   * Creates a topic synchronously, and returns when its directories exist. The caller must have
   * checked that the name is valid and unused.
   */
  create(name: string, partitionCount: number, configs: ConfigValues): TopicImage {
    const topic = runToCompletion(
      this.createInSteps(newTopic(name, partitionCount, configs), 'at once'),
    )
    if (topic === undefined) throw new InvalidArgumentError(`there is a topic ${name} already`)
    return topic
  }

  /**
   * Creates a topic, with a step for each partition. Until a partition exists, requests for it get
   * an error that clients retry.
   * @returns undefined if another topic has taken the name
   */
  *createInSteps(
    change: NewTopic,
    durability: Durability = 'awaited',
  ): Steps<TopicImage | undefined> {
    const { name, partitionCount } = change
    if (name === METADATA_TOPIC)
      throw new InvalidArgumentError(`${name} is the name of the metadata log; choose another`)
    // The loop below repeats if the name is not free when the change's turn comes, because another
    // request has created or begun to delete such a topic meanwhile.
    const isTaken = (): boolean => this.#metadata.image.topics.has(name)
    const isFree = (): boolean => !isTaken() && !this.#deletions.has(name)
    do {
      if (isTaken()) return undefined
      yield* this.#finishDeletion(name)
      // A deleted topic with this name must be gone from the checkpoint files first. After a crash,
      // the next start would otherwise compare the new topic with its checkpoints.
      if (durability === 'awaited') yield* this.#prepareCreation({ topic: name, partition: 0 })
    } while (!(yield* this.#change(change, isFree, durability)))
    const topic = this.#metadata.image.topics.get(name)
    if (topic === undefined) throw new Error(`the topic ${name} is not in the metadata`)
    this.#names.add(name)
    try {
      yield* this.#makeLogs(topic, 0, partitionCount, durability)
    } catch (error) {
      yield* this.#rollBackCreation(topic, durability)
      throw error
    }
    return topic
  }

  /**
   * Writes a change to the metadata.
   * @returns false if `isWanted` is false when the change's turn comes, in which case nothing is
   * written
   */
  *#change(
    change: MetadataChange,
    isWanted: () => boolean,
    durability: Durability,
  ): Steps<boolean> {
    if (durability !== 'at once')
      return yield* this.#metadata.change(
        () => (isWanted() ? [change] : []),
        durability === 'later',
      )
    if (!isWanted()) return false
    this.#metadata.apply([change])
    return true
  }

  /**
   * Creates the logs of the partitions from `from` up to but excluding `to`. It ends early if the
   * topic is deleted meanwhile.
   */
  *#makeLogs(topic: TopicImage, from: number, to: number, durability: Durability): Steps<void> {
    const logs = this.#logs
    const unsynced: Log[] = []
    for (let partition = from; partition < to && this.#exists(topic); partition++) {
      const wanted = { topic: topic.name, partition }
      if (durability === 'awaited') yield* this.#prepareCreation(wanted)
      if (this.#exists(topic) && makeWayFor(logs, wanted, topic.topicId)) {
        const { log } = logs.create(wanted, topic.topicId, {
          backgroundSync: durability !== 'at once',
        })
        if (durability === 'awaited') unsynced.push(log)
      }
      yield
      if (unsynced.length === UNSYNCED_AT_ONCE) yield* this.#whenDurable(topic, unsynced.splice(0))
    }
    yield* this.#whenDurable(topic, unsynced)
  }

  *#prepareCreation(partition: TopicPartition): Steps<void> {
    const prepared = this.#logs.prepareCreation(partition)
    if (prepared !== undefined) yield* awaitInSteps(prepared)
  }

  /** Waits until the files of new logs are synced, and throws if a log has failed and closed. */
  *#whenDurable(topic: TopicImage, logs: readonly Log[]): Steps<void> {
    if (logs.length === 0 || !this.#exists(topic)) return
    yield* awaitInSteps(Promise.all(logs.flatMap(({ pending }) => pending ?? [])))
    const file = logs.find(({ isOpen }) => !isOpen)?.dir
    if (file === undefined || !this.#exists(topic)) return
    throw new StorageIoError(`the topic id could not be written to ${file}`, { file })
  }

  #exists({ topicId }: TopicImage): boolean {
    return this.#metadata.image.topicsById.has(topicId)
  }

  /**
   * Returns an existing topic whose name differs only in `.` and `_`, or undefined if there is
   * none. Both would have the same name in Kafka's metrics.
   */
  collision(name: string): string | undefined {
    return this.#names.collision(name)
  }

  /** Creates a topic with the broker's defaults, for auto-creation. See {@link createInSteps}. */
  createByDefault(name: string): Steps<TopicImage | undefined> {
    return this.createInSteps(newTopic(name, this.#config.number('num.partitions')))
  }

  /**
   * Creates a coordinator's internal topic if it is missing, a partition at a time. Other callers
   * that need it meanwhile wait until it is complete. In a cluster this only asks the controllers,
   * and the topic appears later.
   */
  *ensureInternal(name: InternalTopic): Steps<void> {
    const lock = this.#creations.get(name) ?? new Semaphore()
    this.#creations.set(name, lock)
    // The topic is in the metadata before its logs exist, so a held lock must be waited for too.
    if (lock.isFull || !this.#metadata.image.topics.has(name))
      yield* lock.hold(this.#createInternal(name))
  }

  /**
   * Does the same as {@link ensureInternal}, but returns a failure instead of throwing it.
   * @returns the reason why the topic could not be created, such as a full disk, or undefined on
   * success
   */
  *tryEnsureInternal(name: InternalTopic): Steps<KafkatsError | undefined> {
    try {
      yield* this.ensureInternal(name)
      return undefined
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
      return error
    }
  }

  *#createInternal(name: InternalTopic): Steps<void> {
    if (this.controllers !== undefined) return this.controllers.create([name])
    const { partitionCount, configs } = internalTopic(name, this.#config)
    yield* this.createInSteps(newTopic(name, partitionCount, configs), 'later')
  }

  /** Deletes a topic whose creation has failed, because half a topic would be worse than none. */
  *#rollBackCreation(topic: TopicImage, durability: Durability): Steps<void> {
    try {
      yield* this.deleteInSteps(topic, durability)
    } catch {
      // The caller reports why the creation failed. If the topic stays, it gets its missing logs
      // later.
    }
  }

  /**
   * Deletes a topic. It is deleted once that is in the metadata, which is written first. A
   * directory that then cannot be renamed causes an error, and becomes stray at the next start. So
   * does a directory whose rename is undone by a power loss; `BrokerLogs.syncLogDir` makes the
   * renames durable.
   * @returns false if another request has deleted the topic first
   */
  *deleteInSteps(topic: TopicImage, durability: Durability = 'awaited'): Steps<boolean> {
    try {
      return yield* this.#delete(topic, durability)
    } catch (error) {
      // The topic stays, but may lack logs: those that were deleted to free space, or those that
      // its creation failed to make.
      if (this.#exists(topic)) this.#topicsMissingLogs.add(topic.topicId)
      throw error
    }
  }

  *#delete(topic: TopicImage, durability: Durability): Steps<boolean> {
    const change = { kind: 'delete-topic', topicId: topic.topicId } as const
    // Look the topic up again, because it may gain partitions while the deletion is queued.
    const isThere = (): boolean => {
      topic = this.#metadata.image.topicsById.get(topic.topicId) ?? topic
      return this.#exists(topic)
    }
    // This counts the partitions, from 0 up, whose logs have been deleted early to free space.
    let deletedLogCount = 0
    for (;;) {
      try {
        if (!(yield* this.#change(change, isThere, durability))) return false
        break
      } catch (error) {
        const { length } = topic.partitions
        if (!isOutOfSpace(error) || deletedLogCount === length) throw error
        // The disk is full, so delete some of the topic's logs to make room for the record of its
        // deletion. Deleting all of them first would take long enough for producers to use up the
        // space.
        const from = deletedLogCount
        deletedLogCount = Math.min(length, 2 * deletedLogCount + 1)
        yield* this.#deleteLogs(
          topic,
          { from, to: deletedLogCount, sync: durability === 'at once' },
          isThere,
        )
        yield* this.#freeSpace(durability)
      }
    }
    this.#names.delete(topic.name)
    const rest = this.#deleteRest(topic)
    this.#deletions.set(topic.name, rest)
    yield* rest
    if (deletedLogCount > 0) yield* this.#freeSpace(durability)
    return true
  }

  /**
   * Runs the remaining steps of another request's deletion of this name, before a new topic takes
   * the name.
   */
  *#finishDeletion(name: string): Generator<void, void, void> {
    yield* this.#deletions.get(name) ?? []
  }

  /**
   * Finishes the deletions that are in progress, and waits until the renames of their directories
   * are durable.
   */
  *finishDeletions(): Steps<void> {
    for (const name of [...this.#deletions.keys()]) yield* this.#finishDeletion(name)
    yield* awaitInSteps(this.#logs.syncLogDir())
  }

  /**
   * Finishes the deletions that are in progress, so that a clean stop leaves no half-deleted topic.
   */
  close(): void {
    for (const rest of this.#deletions.values()) {
      try {
        runToCompletion(rest)
      } catch {
        // The next start renames any remaining directories as stray.
      }
    }
  }

  /**
   * Does the part of a deletion that follows the metadata change: deletes the logs, and runs
   * `onDelete`.
   */
  *#deleteRest(topic: TopicImage): Generator<void, void, void> {
    try {
      yield* this.#deleteLogs(topic, { from: 0, to: topic.partitions.length, sync: false })
    } finally {
      try {
        yield* this.onDelete(topic)
      } finally {
        this.#deletions.delete(topic.name)
      }
    }
  }

  /**
   * Removes the directories of deleted partitions without the usual delay, once their renames are
   * durable.
   */
  *#freeSpace(durability: Durability): Steps<void> {
    if (durability !== 'at once') yield* awaitInSteps(this.#logs.syncLogDir())
    try {
      yield* this.#logs.removeAllDeletedInSteps()
    } catch (error) {
      // The background cleanup retries that directory, and reports the failure.
      if (!(error instanceof StorageIoError)) throw error
    }
  }

  /**
   * Deletes the logs of the partitions from `from` up to but excluding `to`. Each gets a step of
   * its own, because it may have thousands of segments. The first failure is thrown after all have
   * been tried.
   * @param isWanted returns false once the name may belong to another topic, which stops the work
   */
  *#deleteLogs(
    { name: topic }: TopicImage,
    { from, to, sync }: { from: number; to: number; sync: boolean },
    isWanted = (): boolean => true,
  ): Generator<void, void, void> {
    const failures: unknown[] = []
    for (let partition = from; partition < to && isWanted(); partition++) {
      try {
        this.#logs.delete([{ topic, partition }], { sync })
      } catch (error) {
        failures.push(error)
      }
      this.#replicas.removed(topic, partition)
      yield
    }
    if (failures.length > 0) throw failures[0]
  }

  /**
   * Adds partitions to a topic, with a step for each.
   * @param partitionCount the new total, above the old one
   * @returns false if another change of the topic came first
   */
  *addPartitionsInSteps(topic: TopicImage, partitionCount: number): Steps<boolean> {
    const { topicId } = topic
    const change = { kind: 'create-partitions', topicId, partitionCount } as const
    const isUnchanged = (): boolean => this.#metadata.image.topicsById.get(topicId) === topic
    if (!(yield* this.#change(change, isUnchanged, 'awaited'))) return false
    try {
      yield* this.#makeLogs(topic, topic.partitions.length, partitionCount, 'awaited')
    } catch (error) {
      this.#topicsMissingLogs.add(topicId)
      throw error
    }
    return true
  }

  /**
   * Whether a partition has no log only because its topic is being created, expanded or deleted.
   */
  isChanging(topic: string, partition: number): boolean {
    const topicId = this.#metadata.image.topics.get(topic)?.topicId ?? ''
    return (
      lacksPartitionDir(this.#logs, { topic, partition }) && !this.#topicsMissingLogs.has(topicId)
    )
  }

  /**
   * Retries creating the logs of partitions that a disk failure has left without directories. Those
   * that still fail are kept for the next call.
   */
  *createMissingLogs(): Steps<void> {
    for (const topicId of this.#topicsMissingLogs) {
      const topic = this.#metadata.image.topicsById.get(topicId)
      try {
        if (topic !== undefined) yield* this.#makeMissing(topic)
        // Check again, because another failed deletion may have removed logs meanwhile.
        if (topic === undefined || !this.#lacksLogs(topic)) this.#topicsMissingLogs.delete(topicId)
      } catch (error) {
        if (!(error instanceof StorageIoError)) throw error
      }
    }
  }

  #lacksLogs({ name: topic, partitions }: TopicImage): boolean {
    return partitions.some((_, partition) => lacksPartitionDir(this.#logs, { topic, partition }))
  }

  *#makeMissing(topic: TopicImage): Steps<void> {
    for (const partition of topic.partitions.keys()) {
      if (!lacksPartitionDir(this.#logs, { topic: topic.name, partition })) continue
      yield* this.#makeLogs(topic, partition, partition + 1, 'awaited')
    }
  }

  /** Makes the partition directories match the metadata. See {@link reconcilePartitionDirs}. */
  reconcile(): readonly StrayDir[] {
    return reconcilePartitionDirs(this.#metadata.image.topics, this.#logs)
  }
}

/** Returns the metadata change that creates a topic with a new id. */
export function newTopic(
  name: string,
  partitionCount: number,
  configs: ConfigValues = new Map(),
): NewTopic {
  return { kind: 'create-topic', name, topicId: randomUuid(), partitionCount, configs }
}

/**
 * Returns the configs with which a topic's logs are opened: the topic's own values over the
 * broker's defaults. Config names of other Kafka releases are left out. `preallocate` is always
 * off, because it reserves no space, and a start after a crash would read all its zeros.
 */
export function topicProperties(
  config: BrokerConfig,
  own: ConfigValues | undefined,
  topic: string,
): ConfigProperties {
  const known = [...(own ?? [])].filter(([name]) => TOPIC_CONFIGS.has(name))
  const all = {
    ...config.topicDefaults,
    ...(!config.appliesDefaultRetention && { 'retention.ms': '-1', 'retention.bytes': '-1' }),
    ...Object.fromEntries(known),
    preallocate: 'false',
  } as Record<string, string>
  // Coordinators append on the event loop, so their batches must not need recompression.
  if (isInternalTopic(topic)) all['compression.type'] = 'producer'
  // The two lags may come from different levels of config, and so contradict each other. As in
  // Kafka, the minimum wins.
  const { 'min.compaction.lag.ms': min = '0', 'max.compaction.lag.ms': max } = all
  if (Number(min) >= Number(max)) all['max.compaction.lag.ms'] = min
  return all
}
