/**
 * Makes a broker the leader or a follower of the partitions that the metadata assigns to it. The
 * work is done in generators (`Steps`), at whose yields the event loop may serve clients.
 */
import { isDeepStrictEqual } from 'node:util'
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import type { PartitionCopy } from '../../kafka/client/replica-fetcher/partition-copy.ts'
import { partitionChangeText } from '../../kafka/internal-topics/metadata/partition-change-text.ts'
import type { PartitionState } from '../../kafka/internal-topics/metadata/partition-state.ts'
import { InvalidArgumentError, KafkatsError, StorageIoError } from '../../base/errors.ts'
import { clearInterval, performance, setInterval } from '../../base/platform/timers.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { partitionKey } from '../replicas/partition.ts'
import { minInsyncReplicas } from '../replicas/min-insync-replicas.ts'
import { repeatInBackground, runInBackground } from '../scheduling/background.ts'
import type { StrayDir } from '../topics/partition-dirs.ts'
import { usableTopicProperties } from '../topics/usable-configs.ts'
import {
  type LogDirectories,
  type ManagedLog,
  MAX_DIR_NAME_LENGTH,
  type TopicPartition,
} from '../../storage/index.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { DirectoryAssignment } from './assignments-manager.ts'
import { FollowerReplica } from './follower-replica.ts'
import type { ReplicaFetcherManager } from './replica-fetcher-manager.ts'
import type { AlterPartitionManager } from './alter-partition-manager.ts'
import { type IsrChange, LeaderPartition } from './leader-partition.ts'
import type { ClusterImage } from './observed-metadata.ts'
import { isTiered } from '../../kafka/internal-topics/placement/tiering.ts'

/** The number of unchanged partitions or topics that are checked between two yields. */
const CHECKS_PER_STEP = 200
/** How many logs are created before the next change of the metadata is read. Each takes milliseconds. */
const CREATED_AT_ONCE = 50

export interface RolesOptions {
  readonly nodeId: number
  readonly brokerEpoch: bigint
  readonly config: BrokerConfig
  readonly logs: LogDirectories
  readonly replicas: ReplicaManager
  readonly fetchers: ReplicaFetcherManager
  readonly alterPartitions: AlterPartitionManager
  /** See `ClusterBrokerOptions.isAlive`. */
  readonly isAlive?: ((brokerId: number) => boolean) | undefined
  readonly onFailure: (task: string, error: unknown) => void
  /**
   * Called when the disk of a partition has failed, or without a partition, the disk of the error's
   * file. The broker must stop leading the partitions on it.
   */
  readonly onDiskFailure: (error: unknown, partition?: TopicPartition) => void
  /** Called when a replica is in another log directory than the metadata says. */
  readonly onDirectoryMismatch: (assignment: DirectoryAssignment) => void
  /**
   * Called when the start has renamed a partition directory that the metadata does not assign to
   * this broker.
   */
  readonly onStray?: ((stray: StrayDir) => void) | undefined
  /** Receives notices on the offsets that a follower has truncated or missed. */
  readonly onNotice?: ((text: string, level: 'info' | 'warn') => void) | undefined
  /** Receives a line for each change of leader, ISR or replicas after the first image. */
  readonly onPartitionChange?: ((text: string) => void) | undefined
  /** Called when this node begins a leader epoch of a partition, or stops leading it. */
  readonly onLeaderChange: (topic: string, partition: number) => void
}

/** A replica that the metadata assigns to this node. */
interface AssignedReplica {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly state: PartitionState
}

/**
 * Tracks whether this broker leads or follows each partition. It compares each image of the
 * metadata with the one before, and creates, leads, follows and deletes logs accordingly.
 *
 * Kafka: image/TopicsDelta.java (localChanges), core/server/ReplicaManager.scala (applyDelta)
 */
export class Roles {
  readonly #options: RolesOptions
  readonly #led = new Map<string, LeaderPartition>()
  readonly #followed = new Map<string, FollowerReplica>()
  /** The state of each partition that was last applied. */
  readonly #applied = new Map<string, AssignedReplica>()
  #cluster: ClusterImage
  /** The failing replicas that were already reported. */
  #failing: ReadonlyMap<string, unknown> = new Map()
  #checkCount = 0
  /**
   * The background task that creates the remaining logs of the last image. Replacing it cancels the
   * task.
   */
  #creation: Steps<void> | undefined
  /** Resolves when the renaming of deleted partition directories is durable. */
  #removal: Promise<void> | undefined
  /**
   * The timer that checks the lag of followers. Undefined after `stop`, which the background tasks
   * take as the signal to end.
   */
  #lagTimer: NodeJS.Timeout | undefined
  /** Counts the expansions and shrinks of ISRs, for the metrics. */
  readonly isrChanges: Record<IsrChange, number> = { expand: 0, shrink: 0 }
  /**
   * Whether a controlled shutdown is under way. Partitions whose ISR the broker has left are then
   * not followed.
   */
  isShuttingDown = false

  constructor(now: ClusterImage, options: RolesOptions) {
    this.#options = options
    this.#cluster = now
    const maxLagMs = options.config.number('replica.lag.time.max.ms')
    this.#lagTimer = setInterval(
      () => {
        runInBackground(this.#checkLags(maxLagMs), () => this.#lagTimer === undefined).catch(
          (error: unknown) => options.onFailure('in-sync replicas', error),
        )
      },
      Math.min(maxLagMs / 2, MAX_INT32),
    )
    this.#lagTimer.unref()
  }

  *#checkLags(maxLagMs: number): Steps<void> {
    for (const led of this.#led.values()) {
      led.checkLag()
      yield
    }
    yield* this.#reportFailing(maxLagMs)
  }

  /** Reports each replica, once, whose fetches have been failing for this long. */
  *#reportFailing(forMs: number): Steps<void> {
    const [before, failing] = [this.#failing, this.#options.fetchers.failing(forMs)]
    this.#failing = failing
    for (const [name, problem] of failing) {
      yield
      if (!before.has(name)) this.#options.onFailure(name, problem)
    }
  }

  /** The partitions that this node leads, by `topic-partition`. */
  get led(): ReadonlyMap<string, LeaderPartition> {
    return this.#led
  }

  /** The replicas that this node follows. */
  get followed(): Iterable<PartitionCopy> {
    return this.#followed.values()
  }

  /**
   * Applies an image, one partition a step. For the first image, logs that are not assigned to this broker are
   * renamed as strays. For later ones, most new logs are created in the background, so that no election waits for
   * them.
   */
  *apply(now: ClusterImage, isFirst: boolean): Steps<void> {
    this.#cluster = now
    this.#checkCount = 0
    this.#creation = undefined
    const assigned = yield* this.#assigned()
    const { logs, offline } = this.#options.logs
    let hasRemoved = false
    // Topic ids are compared, because a topic may have been created again under the same name.
    for (const [key, managed] of [...logs]) {
      if (this.#isStepOver()) yield
      if (assigned.get(key)?.topicId === managed.topicId) continue
      // The partition's directory may have failed since the first step.
      if (offline.has(key) && logs.get(key) !== managed) continue
      this.#attempt(key, managed, () => this.#remove(key, managed, isFirst))
      hasRemoved = true
      yield
    }
    if (hasRemoved && !isFirst)
      this.#removal = this.#options.logs.syncLogDir().catch(this.#options.onDiskFailure)
    const missing = new Map<string, AssignedReplica[]>()
    for (const [key, replica] of assigned) {
      if (this.#isStepOver()) yield
      const before = this.#applied.get(key)
      const isApplied =
        before?.topicId === replica.topicId &&
        before.state.partitionEpoch === replica.state.partitionEpoch
      // During a controlled shutdown, unchanged partitions are applied again, so that those whose
      // ISR lacks this broker are no longer followed.
      if (isApplied && !this.isShuttingDown) continue
      if (isFirst || logs.has(key) || offline.has(key)) {
        this.#attempt(key, replica, () => this.#applyRole(key, replica))
        yield
      } else if (missing.has(replica.topic)) missing.get(replica.topic)?.push(replica)
      else missing.set(replica.topic, [replica])
    }
    // Small topics go first, so that they do not wait for a large one.
    const wanted = [...missing.values()].sort((a, b) => a.length - b.length).flat()
    yield* this.#create(wanted.splice(0, CREATED_AT_ONCE))
    if (wanted.length > 0) this.#createLater(wanted)
  }

  /**
   * Creates logs in the background. The next image cancels this, and works out again which logs are
   * missing.
   */
  #createLater(wanted: readonly AssignedReplica[]): void {
    const steps = (this.#creation = this.#create(wanted))
    runInBackground(steps, () => this.#creation !== steps || this.#lagTimer === undefined).catch(
      (error: unknown) => this.#options.onFailure('new replicas', error),
    )
  }

  *#create(wanted: readonly AssignedReplica[]): Steps<void> {
    // A new log may have the name of a deleted one, so the deletions are made durable first.
    if (wanted.length > 0 && this.#removal !== undefined) yield this.#removal
    for (const [i, replica] of wanted.entries()) {
      // Fetching begins for the logs created so far, because producers may be waiting for them.
      if (i % CREATED_AT_ONCE === 0) this.#options.fetchers.refresh()
      const key = partitionKey(replica.topic, replica.partition)
      const prepared = this.#options.logs.prepareCreation(replica)
      // A failure is ignored here, because the creation below runs into it too and reports it.
      if (prepared !== undefined) yield prepared.catch(() => undefined)
      this.#attempt(key, replica, () => this.#applyRole(key, replica))
      yield
    }
    this.#options.fetchers.refresh()
  }

  #isStepOver(): boolean {
    return ++this.#checkCount % CHECKS_PER_STEP === 0
  }

  *#assigned(): Steps<ReadonlyMap<string, AssignedReplica>> {
    const found = new Map<string, AssignedReplica>()
    const { image, partitions } = this.#cluster
    for (const { name: topic, topicId } of image.topics.values()) {
      for (const [partition, state] of (partitions.get(topicId) ?? []).entries()) {
        if (this.#isStepOver()) yield
        if (!state.replicas.includes(this.#options.nodeId)) continue
        found.set(partitionKey(topic, partition), { topic, topicId, partition, state })
      }
    }
    return found
  }

  /**
   * Runs the work for one partition, and reports its failure without throwing, so that the other
   * partitions still get their roles.
   */
  #attempt(key: string, partition: TopicPartition, work: () => void): void {
    try {
      work()
    } catch (error) {
      if (!(error instanceof KafkatsError)) throw error
      this.#options.onFailure(key, error)
      if (error instanceof StorageIoError) this.#options.onDiskFailure(error, partition)
    }
  }

  #remove(key: string, managed: ManagedLog, isStray: boolean): void {
    const { logs, replicas } = this.#options
    const { topic, partition } = managed
    this.#resign(key, managed)
    this.#unfollow(key)
    this.#applied.delete(key)
    if (isStray) this.#setStray(key, managed)
    else logs.delete([{ topic, partition }], { sync: false })
    replicas.removed(topic, partition)
  }

  #setStray(name: string, managed: ManagedLog): void {
    const { logStartOffset, logEndOffset } = managed.log
    const aside = this.#options.logs.setStray(managed)
    const why = 'the metadata does not assign it to this broker'
    const { topicId } = managed
    this.#options.onStray?.({
      name,
      retiredName: aside,
      topicId,
      reason: why,
      logStartOffset,
      logEndOffset,
    })
  }

  #applyRole(key: string, replica: AssignedReplica): void {
    const { logs, nodeId, replicas } = this.#options
    const { topic, topicId, partition, state } = replica
    // An offline log may belong to an earlier topic with the same name, and then must not block
    // this replica.
    if (logs.offline.has(key)) logs.forgetNamesakes(replica)
    if (logs.offline.has(key)) return
    const obstacle = this.#obstacleTo(key, topic)
    if (obstacle !== undefined) {
      this.#applied.set(key, replica)
      throw obstacle
    }
    const assignedDirectoryId = state.directories[state.replicas.indexOf(nodeId)]
    const managed =
      logs.logs.get(key) ??
      logs.create({ topic, partition }, topicId, { directoryId: assignedDirectoryId })
    const directoryId = logs.directoryOf(managed)
    if (directoryId !== undefined && directoryId !== assignedDirectoryId) {
      this.#options.onDirectoryMismatch({ topicId, partition, directoryId })
    }
    if (state.leader === nodeId) this.#lead(key, replica, managed)
    else this.#follow(key, replica, managed)
    const before = this.#applied.get(key)?.state
    this.#applied.set(key, replica)
    const change = before && partitionChangeText(key, before, state)
    if (change !== undefined) this.#options.onPartitionChange?.(change)
    // Requests that wait for the partition may have to be sent to another leader now.
    replicas.purgatory.check(key)
  }

  /** Returns the reason why this broker cannot serve a replica, or undefined if it can. */
  #obstacleTo(key: string, topic: string): KafkatsError | undefined {
    // The file system's own error would be taken for a failure of the disk.
    if (key.length > MAX_DIR_NAME_LENGTH) {
      return new InvalidArgumentError(
        `no directory can have this name of ${key.length} characters`,
        {
          hint: 'use a topic with a shorter name',
        },
      )
    }
    const hasRole = this.#led.has(key) || this.#followed.has(key)
    if (hasRole || !isTiered(this.#cluster.image.topicConfigs.get(topic))) return undefined
    // Followers would take its first local offset for the log's start, and Kafka would delete the remote segments below that.
    return new InvalidArgumentError('it is not served, because its topic has tiered storage', {
      hint: 'move its replica to a Kafka broker with kafka-reassign-partitions.sh',
    })
  }

  #lead(
    key: string,
    { topic, topicId, partition, state }: AssignedReplica,
    { log }: ManagedLog,
  ): void {
    this.#unfollow(key)
    const existing = this.#led.get(key)
    if (existing?.log === log && existing.leaderEpoch === state.leaderEpoch) {
      existing.update(state)
      return
    }
    existing?.resign()
    const { nodeId, config, replicas, alterPartitions } = this.#options
    const led: LeaderPartition = new LeaderPartition({
      nodeId,
      log,
      state,
      now: () => performance.now(),
      maxLagMs: config.number('replica.lag.time.max.ms'),
      isAlive: this.#options.isAlive,
      minInsyncReplicas: () => minInsyncReplicas(config, this.#cluster.image, topic),
      epochOf: (id) => this.#epochOf(id),
      rackOf: config.get('replica.selector.class') === '' ? undefined : (id) => this.#rackOf(id),
      onProgress: () => replicas.purgatory.check(key),
      onAccepted: (change) => this.isrChanges[change]++,
      onProposal: () => alterPartitions.submit({ topicId, partition, leaderPartition: led }),
    })
    this.#led.set(key, led)
    this.#options.onLeaderChange(topic, partition)
  }

  #resign(key: string, { topic, partition }: TopicPartition): void {
    this.#led.get(key)?.resign()
    if (this.#led.delete(key)) this.#options.onLeaderChange(topic, partition)
  }

  #epochOf(id: number): bigint | undefined {
    const { nodeId, brokerEpoch } = this.#options
    if (id === nodeId) return brokerEpoch
    const broker = this.#cluster.brokers.get(id)
    if (broker === undefined || broker.fenced || broker.inControlledShutdown) return undefined
    return broker.brokerEpoch
  }

  #rackOf(id: number): string | null {
    const broker = this.#cluster.brokers.get(id)
    return broker?.fenced === false ? broker.rack : null
  }

  #follow(
    key: string,
    { topic, topicId, partition, state }: AssignedReplica,
    { log }: ManagedLog,
  ): void {
    const { nodeId } = this.#options
    this.#resign(key, { topic, partition })
    // During a controlled shutdown, only partitions whose ISR still includes this broker are followed.
    if (state.leader < 0 || (this.isShuttingDown && !state.isr.includes(nodeId))) {
      this.#unfollow(key)
      return
    }
    const existing = this.#followed.get(key)
    if (existing?.log === log && existing.leaderEpoch === state.leaderEpoch) return
    // A new replica object fetches from the new leader at once, without the backoff of the old one.
    this.#unfollow(key)
    const { onDiskFailure, onNotice, replicas } = this.#options
    const replica = new FollowerReplica({
      topic,
      partition,
      topicId,
      log,
      onFatal: (error) => onDiskFailure(error, { topic, partition }),
      onHighWatermark: () => replicas.purgatory.check(key),
      onTruncated: (from, to) => {
        const why = `which the log of leader ${state.leader} (epoch ${state.leaderEpoch}) does not have`
        onNotice?.(`${key}: truncated offsets ${to} to ${from - 1n}, ${why}`, 'info')
      },
      onMissed: (offset, start) => {
        const why = `leader ${state.leader} has deleted the records from offset ${offset} on`
        onNotice?.(`${key}: begins again at offset ${start}, because ${why}`, 'info')
      },
    })
    replica.leader = state.leader
    replica.leaderEpoch = state.leaderEpoch
    this.#followed.set(key, replica)
    this.#options.fetchers.add(replica)
  }

  #unfollow(key: string): void {
    if (!this.#followed.delete(key)) return
    this.#options.fetchers.remove(key)
  }

  /** Updates the configs of the logs whose topic or broker configs have changed, one topic a step. */
  *configure(before: ClusterImage | undefined, now: ClusterImage): Generator<void, void, void> {
    // The image is stored first, because leaders read `min.insync.replicas` from it.
    const { image } = (this.#cluster = now)
    const { logs, config, onFailure } = this.#options
    const isForAll = !isDeepStrictEqual(before?.image.brokerConfigs, image.brokerConfigs)
    for (const topic of image.topics.keys()) {
      if (this.#isStepOver()) yield
      const own = image.topicConfigs.get(topic)
      const isChanged = own !== before?.image.topicConfigs.get(topic)
      if (!isForAll && !isChanged) continue
      const report = isChanged ? (error: unknown): void => onFailure(topic, error) : undefined
      logs.updateConfig(topic, usableTopicProperties(config, own, topic, report))
      yield
    }
  }

  /** Stops leading and following the logs of a failed directory: the first ones at once, and the rest in the background. */
  dropOffline(): void {
    const { logs, replicas, onFailure } = this.#options
    const dropSome = (): boolean => {
      const taken = logs.takeOffline()
      for (const offline of taken) {
        const key = partitionKey(offline.topic, offline.partition)
        this.#resign(key, offline)
        this.#unfollow(key)
        replicas.purgatory.check(key)
      }
      return taken.length > 0
    }
    if (dropSome())
      repeatInBackground(dropSome).catch((error: unknown) => onFailure('log directories', error))
  }

  async stop(): Promise<void> {
    clearInterval(this.#lagTimer)
    this.#lagTimer = undefined
    await this.#options.fetchers.stop()
  }
}
