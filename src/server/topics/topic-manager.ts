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
import { isMissing, makeWayFor, reconcileFolders, type StrayFolder } from './folders.ts'
import type { RequestContext } from '../network/request-context.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'
import { MetricNames } from './metric-names.ts'
import type {
  ConfigValues,
  MetadataChange,
  MetadataStore,
  NewTopic,
  TopicImage,
} from '../../internal-topics/metadata/image.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { isInternalTopic } from '../replicas/partition.ts'
import { TOPIC_CONFIGS } from '../../internal-topics/configs/topic-config-table.ts'

/** New partitions that may wait for the disk before the next one is made. */
const UNSYNCED_AT_ONCE = 64

/**
 * When a change is durable: `at once`; or through other threads, for which the steps wait (`awaited`). With `later`, for the coordinators, the
 * steps wait for the metadata before other changes, and the first record of a partition waits for its files.
 */
type Durability = 'at once' | 'awaited' | 'later'

/** How partitions are added to a topic. */
export interface Growth {
  /** The replicas of each new partition, if the request names them. A single node has no choice. */
  readonly assignments?: readonly (readonly number[])[] | undefined
}

/** Controllers, which create topics some time after they were asked to. */
export interface TopicControllers {
  /** @param client in whose name they are asked; undefined for what the broker itself needs */
  create(names: readonly string[], client?: RequestContext): void
}

/**
 * Creates and deletes topics: first in the metadata, then on disk, so that the next start can finish what a crash
 * interrupted.
 *
 * Kafka: controller/ReplicationControlManager.java, core/server/ReplicaManager.scala (applyDelta)
 */
export class TopicManager {
  readonly #metadata: MetadataStore
  readonly #logs: BrokerLogs
  readonly #replicas: ReplicaManager
  readonly #config: BrokerConfig
  readonly #names: MetricNames
  /** Of a cluster; undefined for a broker that decides itself. */
  readonly controllers: TopicControllers | undefined
  /** What is left to do for deleted topics, by name. */
  readonly #deletions = new Map<string, Generator<void, void, void>>()
  /** Held while a topic of the coordinators is made. */
  readonly #creations = new Map<InternalTopic, Semaphore>()
  /** Ids of topics with partitions whose directories could not be made. */
  readonly #lackingLogs = new Set<string>()
  /** Called for each deleted topic; does its work in steps. */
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

  /** The caller has checked that the name is valid and free. Returns when the directories exist. */
  create(name: string, partitionCount: number, configs: ConfigValues): TopicImage {
    const topic = runToCompletion(
      this.createInSteps(newTopic(name, partitionCount, configs), 'at once'),
    )
    if (topic === undefined) throw new InvalidArgumentError(`there is a topic ${name} already`)
    return topic
  }

  /**
   * {@link create} with a step for each partition. Until a partition is there, requests for it get an error after which clients
   * try again.
   * @returns undefined if another topic has got the name
   */
  *createInSteps(
    change: NewTopic,
    durability: Durability = 'awaited',
  ): Steps<TopicImage | undefined> {
    const { name, partitionCount } = change
    if (name === METADATA_TOPIC)
      throw new InvalidArgumentError(`${name} is the name of the metadata log; choose another`)
    const isTaken = (): boolean => this.#metadata.image.topics.has(name)
    const isFree = (): boolean => !isTaken() && !this.#deletions.has(name)
    do {
      if (isTaken()) return undefined
      yield* this.#finishDeletion(name)
      // After a crash a start would compare the new topic with the checkpoints of a deleted one.
      if (durability === 'awaited') yield* this.#prepareCreation({ topic: name, partition: 0 })
    } while (!(yield* this.#change(change, isFree, durability)))
    const topic = this.#metadata.image.topics.get(name)
    if (topic === undefined) throw new Error(`the topic ${name} is not in the metadata`)
    this.#names.add(name)
    try {
      yield* this.#makeLogs(topic, 0, partitionCount, durability)
    } catch (error) {
      yield* this.#takeBack(topic, durability)
      throw error
    }
    return topic
  }

  /** @returns false if the change is not wanted any more when it is its turn */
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

  /** Ends early if the topic is deleted meanwhile. */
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

  /** An existing topic whose name differs only in `.` and `_`: both would have the same name in Kafka's metrics. */
  collision(name: string): string | undefined {
    return this.#names.collision(name)
  }

  /** Creates a topic with the broker's defaults, as auto-creation does: {@link createInSteps}. */
  createByDefault(name: string): Steps<TopicImage | undefined> {
    return this.createInSteps(newTopic(name, this.#config.number('num.partitions')))
  }

  /**
   * Creates a topic of a coordinator's records if it is missing, a partition at a time; all who need it meanwhile wait for its end. In a
   * cluster it is there some time later.
   */
  *internal(name: InternalTopic): Steps<void> {
    const lock = this.#creations.get(name) ?? new Semaphore()
    this.#creations.set(name, lock)
    if (lock.isFull || !this.#metadata.image.topics.has(name))
      yield* lock.hold(this.#createInternal(name))
  }

  /** {@link internal}. @returns why the topic could not be created, as on a full disk */
  *internalOrFailure(name: InternalTopic): Steps<KafkatsError | undefined> {
    try {
      yield* this.internal(name)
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

  /** Half a topic would be worse than none. */
  *#takeBack(topic: TopicImage, durability: Durability): Steps<void> {
    try {
      yield* this.deleteInSteps(topic, durability)
    } catch {
      // The caller reports why the topic could not be created; if it stays, it gets its logs later.
    }
  }

  /**
   * The topic is deleted with its metadata, which comes first; a directory that cannot be renamed is an error, and stray at the
   * next start. So is one whose new name a power loss takes: `syncRoot` of the logs makes the names durable.
   * @returns false if it was deleted by somebody else
   */
  *deleteInSteps(topic: TopicImage, durability: Durability = 'awaited'): Steps<boolean> {
    try {
      return yield* this.#delete(topic, durability)
    } catch (error) {
      // It stays, perhaps without the logs that have made space, or that its creation has failed at.
      if (this.#exists(topic)) this.#lackingLogs.add(topic.topicId)
      throw error
    }
  }

  *#delete(topic: TopicImage, durability: Durability): Steps<boolean> {
    const change = { kind: 'delete-topic', topicId: topic.topicId } as const
    // It may get partitions while it waits for its turn.
    const isThere = (): boolean => {
      topic = this.#metadata.image.topicsById.get(topic.topicId) ?? topic
      return this.#exists(topic)
    }
    let emptied = 0
    for (;;) {
      try {
        if (!(yield* this.#change(change, isThere, durability))) return false
        break
      } catch (error) {
        const { length } = topic.partitions
        if (!isOutOfSpace(error) || emptied === length) throw error
        // What the client wants to be rid of makes the space for the record that says so. Not all first: producers would take it meanwhile.
        const from = emptied
        emptied = Math.min(length, 2 * emptied + 1)
        yield* this.#deleteLogs(
          topic,
          { from, to: emptied, sync: durability === 'at once' },
          isThere,
        )
        yield* this.#freeSpace(durability)
      }
    }
    this.#names.delete(topic.name)
    const rest = this.#deleteRest(topic)
    this.#deletions.set(topic.name, rest)
    yield* rest
    if (emptied > 0) yield* this.#freeSpace(durability)
    return true
  }

  /** Does what another request has left to do for a deleted topic, before a new one gets its name. */
  *#finishDeletion(name: string): Generator<void, void, void> {
    yield* this.#deletions.get(name) ?? []
  }

  /** Ends when the topics that are deleted by now have lost their directories durably. */
  *finishDeletions(): Steps<void> {
    for (const name of [...this.#deletions.keys()]) yield* this.#finishDeletion(name)
    yield* awaitInSteps(this.#logs.syncRoot())
  }

  /** A clean stop leaves no half of a topic. */
  close(): void {
    for (const rest of this.#deletions.values()) {
      try {
        runToCompletion(rest)
      } catch {
        // The next start sets aside what could not be.
      }
    }
  }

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

  /** Removes the directories of deleted partitions before their time, once their new names are durable. */
  *#freeSpace(durability: Durability): Steps<void> {
    if (durability !== 'at once') yield* awaitInSteps(this.#logs.syncRoot())
    try {
      yield* this.#logs.removeAllDeletedInSteps()
    } catch (error) {
      // The background tries that directory again, and reports it.
      if (!(error instanceof StorageIoError)) throw error
    }
  }

  /**
   * With a step for each, which may have thousands of segments. Throws the first failure when all had their turn.
   * @param isWanted false once the name may belong to another topic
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
      this.#lackingLogs.add(topicId)
      throw error
    }
    return true
  }

  /** Whether a partition has no log only because its topic is being made, grown or deleted. */
  isChanging(topic: string, partition: number): boolean {
    const topicId = this.#metadata.image.topics.get(topic)?.topicId ?? ''
    return isMissing(this.#logs, { topic, partition }) && !this.#lackingLogs.has(topicId)
  }

  /** Makes the logs of partitions that a failing disk has left without directories, as far as it takes them now. */
  *makeLackingLogs(): Steps<void> {
    for (const topicId of this.#lackingLogs) {
      const topic = this.#metadata.image.topicsById.get(topicId)
      try {
        if (topic !== undefined) yield* this.#makeMissing(topic)
        // Another deletion may have taken some meanwhile.
        if (topic === undefined || !this.#lacksLogs(topic)) this.#lackingLogs.delete(topicId)
      } catch (error) {
        if (!(error instanceof StorageIoError)) throw error
      }
    }
  }

  #lacksLogs({ name: topic, partitions }: TopicImage): boolean {
    return partitions.some((_, partition) => isMissing(this.#logs, { topic, partition }))
  }

  *#makeMissing(topic: TopicImage): Steps<void> {
    for (const partition of topic.partitions.keys()) {
      if (!isMissing(this.#logs, { topic: topic.name, partition })) continue
      yield* this.#makeLogs(topic, partition, partition + 1, 'awaited')
    }
  }

  /** {@link reconcileFolders} */
  reconcile(): readonly StrayFolder[] {
    return reconcileFolders(this.#metadata.image.topics, this.#logs)
  }
}

/** The change that creates a topic with a new id. */
export function newTopic(
  name: string,
  partitionCount: number,
  configs: ConfigValues = new Map(),
): NewTopic {
  return { kind: 'create-topic', name, topicId: randomUuid(), partitionCount, configs }
}

/**
 * Settings of a topic's log: the topic's own before the broker's defaults. Names of other releases are left out, and so is `preallocate`: it
 * reserves no space, and a start after a crash would read all its zeros.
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
  // Coordinators append on the event loop.
  if (isInternalTopic(topic)) all['compression.type'] = 'producer'
  // Each may come from another level. As in Kafka, records stay for the minimum.
  const { 'min.compaction.lag.ms': min = '0', 'max.compaction.lag.ms': max } = all
  if (Number(min) >= Number(max)) all['max.compaction.lag.ms'] = min
  return all
}
