import { MAX_INT32 } from '../../base/bytes/limits.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { lowest } from '../../base/collections/highest.ts'
import { fetchedEndOffset, stateAfter } from '../../kafka/internal-topics/groups/share-state.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { ShareRecord } from '../../kafka/protocol/coordinator-record.ts'
import type { ShareSnapshotValue } from '../../kafka/protocol/messages/share-snapshot-value.ts'
import type { ShareUpdateValue } from '../../kafka/protocol/messages/share-update-value.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { CoordinatorLoader } from '../coordinator/loader.ts'
import type { CoordinatorLogOptions } from '../coordinator/log.ts'
import { runInBackground } from '../scheduling/background.ts'
import { type Clock, RestartableTimer } from '../scheduling/clock.ts'
import { finishedCount } from './in-flight.ts'
import { coordinatorKeyOf, type SharePartitionKey, ShareStateLog } from './state-log.ts'

/** A change of a share partition's state. */
export type ShareUpdate = Omit<ShareUpdateValue, 'snapshotEpoch'>

/** The stored state of one share partition. */
interface Entry {
  readonly key: SharePartitionKey
  readonly state: ShareSnapshotValue
  /** The offset of the last snapshot. The state needs no record before it. */
  readonly snapshotOffset: bigint
  /** The number of updates since that snapshot. */
  readonly updateCount: number
}

/** The entries of one partition of `__share_group_state`, by their `coordinatorKeyOf`. */
type Shard = Map<string, Entry>

export interface ShareCoordinatorOptions extends CoordinatorLogOptions {
  readonly config: BrokerConfig
  /** Whether `__share_group_state` is read but never written. */
  readonly readOnly: boolean
  /** Called when a state has been replaced, deleted or unloaded, so that a copy of it is stale. */
  readonly onReplaced: (key: SharePartitionKey) => void
  /** Called with failures of work that no client waits for. */
  readonly onFailure: (error: unknown) => void
}

/**
 * Keeps the state of share partitions in `__share_group_state`. Kafka's brokers reach their share
 * coordinator by requests. On a single node these are calls, which return when the record is in the
 * log.
 *
 * Kafka: coordinator/share/ShareCoordinatorShard.java, ShareCoordinatorService.java
 */
export class ShareCoordinator {
  readonly log: ShareStateLog
  readonly #options: ShareCoordinatorOptions
  readonly #clock: Clock
  readonly #image: () => MetadataImage
  readonly #loader: CoordinatorLoader<Shard>
  readonly #timers: Readonly<Record<'load' | 'prune' | 'snapshot', RestartableTimer>>
  /** The names of the states from before the broker's start that {@link truncate} has yet to check. */
  readonly #unchecked = new Set<string>()
  #isClosed = false

  constructor(options: ShareCoordinatorOptions) {
    const { clock, image, onFailure } = options
    const log = new ShareStateLog(options)
    this.log = log
    this.#options = options
    this.#clock = clock
    this.#image = image
    this.#timers = {
      load: new RestartableTimer(clock),
      prune: new RestartableTimer(clock),
      snapshot: new RestartableTimer(clock),
    }
    const loadedOnce = new Set<number>()
    this.#loader = new CoordinatorLoader<Shard>({
      partitionCount: () => log.partitionCount,
      serves: (partition) => log.serves(partition),
      begin: (partition, count) => {
        const shard: Shard = new Map()
        const reader = log.reader(partition, (record, offset, weight) => {
          count(weight)
          if (record !== undefined) apply(shard, record, offset)
        })
        return { reader, state: shard }
      },
      onLoaded: (partition, shard) => {
        if (!loadedOnce.has(partition)) for (const name of shard.keys()) this.#unchecked.add(name)
        loadedOnce.add(partition)
      },
      onError: (_partition, _shard, error) => {
        onFailure(error)
        return 'failed'
      },
    })
  }

  /**
   * Starts loading the topic in the background, and schedules its pruning.
   * @param isMirror whether the topic may be a mirror's copy, which must stay as it is
   */
  start(isMirror: boolean): void {
    const { config, readOnly, onFailure } = this.#options
    this.#loadRest()
    if (readOnly || isMirror) return
    const every = (timer: RestartableTimer, intervalMs: number, work: () => Steps<void>): void =>
      timer.every(
        intervalMs,
        () => void runInBackground(work(), () => this.#isClosed).catch(onFailure),
      )
    const pruneMs = config.number('share.coordinator.state.topic.prune.interval.ms')
    const coldMs = config.number('share.coordinator.cold.partition.snapshot.interval.ms')
    every(this.#timers.prune, pruneMs, () => this.#prune())
    every(this.#timers.snapshot, coldMs, () => this.#snapshotColdPartitions(coldMs))
  }

  /** Stops all timers. Later calls get COORDINATOR_NOT_AVAILABLE. */
  close(): void {
    this.#isClosed = true
    for (const timer of Object.values(this.#timers)) timer.stop()
  }

  /** Returns the state of a share partition, or undefined if it has not been initialized. */
  read(key: SharePartitionKey): ShareSnapshotValue | ErrorName | undefined {
    const entry = this.#find(key)
    return typeof entry === 'object' ? entry.state : entry
  }

  /**
   * Gives a share partition a new state without records in flight.
   * @param startOffset −1 leaves the start to `share.auto.offset.reset` at the first fetch
   */
  initialize(key: SharePartitionKey, stateEpoch: number, startOffset: bigint): ErrorName {
    if (this.#image().topicsById.get(key.topicId)?.partitions[key.partition] === undefined)
      return 'UNKNOWN_TOPIC_OR_PARTITION'
    const before = this.read(key)
    if (typeof before === 'string') return before
    if (before !== undefined && before.stateEpoch > stateEpoch) return 'FENCED_STATE_EPOCH'
    if (before === undefined && this.#isFull()) return 'POLICY_VIOLATION'
    const now = BigInt(this.#clock.now())
    return this.#replace(key, {
      snapshotEpoch: (before?.snapshotEpoch ?? -1) + 1,
      stateEpoch,
      leaderEpoch: 0,
      startOffset,
      deliveryCompleteCount: startOffset === -1n ? -1 : 0,
      createTimestamp: now,
      writeTimestamp: now,
      stateBatches: [],
    })
  }

  /** Stores a change of an initialized share partition, as an update or now and then as a snapshot. */
  update(key: SharePartitionKey, change: ShareUpdate): ErrorName {
    const entry = this.#find(key) ?? 'INVALID_REQUEST'
    if (typeof entry === 'string') return entry
    const { snapshotEpoch } = entry.state
    const update = { ...change, snapshotEpoch }
    const { config } = this.#options
    if (entry.updateCount < config.number('share.coordinator.snapshot.update.records.per.snapshot'))
      return this.#write({ key, value: update })
    const now = BigInt(this.#clock.now())
    const renewed = { snapshotEpoch: snapshotEpoch + 1, createTimestamp: now, writeTimestamp: now }
    return this.#write({ key, value: { ...stateAfter(update, entry.state), ...renewed } })
  }

  /**
   * Removes from a state the offsets that its log had lost before the broker started, through a power
   * loss or a repair. New records get those offsets, and Kafka skips them as finished. Only the first
   * call for a state has an effect, so it must precede the first {@link update}.
   * @param endOffset the log end offset at the broker's start
   */
  truncate(key: SharePartitionKey, endOffset: bigint): ErrorName {
    const state = this.read(key)
    const name = coordinatorKeyOf(key)
    if (typeof state !== 'object' || !this.#unchecked.has(name)) return 'NONE'
    if (fetchedEndOffset(state) <= endOffset) {
      this.#unchecked.delete(name)
      return 'NONE'
    }
    const startOffset = lowest(state.startOffset, endOffset)
    const stateBatches = state.stateBatches
      .filter(({ firstOffset }) => firstOffset < endOffset)
      .map((batch) => ({ ...batch, lastOffset: lowest(batch.lastOffset, endOffset - 1n) }))
    const deliveryCompleteCount = finishedCount(stateBatches, startOffset)
    const snapshotEpoch = state.snapshotEpoch + 1
    const kept = { snapshotEpoch, startOffset, stateBatches, deliveryCompleteCount }
    return this.#replace(key, { ...state, ...kept })
  }

  delete(key: SharePartitionKey): ErrorName {
    const entry = this.log.partitionCount === 0 ? undefined : this.#find(key)
    return typeof entry === 'object' ? this.#replace(key, null) : (entry ?? 'NONE')
  }

  *deleteTopics(isDeleted: (topicId: string) => boolean): Generator<void, void, void> {
    for (const { key } of this.#entries()) {
      if (!isDeleted(key.topicId)) continue
      this.delete(key)
      yield
    }
  }

  /** Forgets a partition of the topic whose log has been reopened or deleted, and may hold other records. */
  unload(partition: number): void {
    const shard = this.#loader.loads.get(partition)?.state
    this.#loader.unload(partition)
    for (const { key } of shard?.values() ?? []) this.#options.onReplaced(key)
  }

  #find(key: SharePartitionKey): Entry | ErrorName | undefined {
    const partition = this.log.partitionFor(key)
    if (this.#isClosed || !this.log.serves(partition)) return 'COORDINATOR_NOT_AVAILABLE'
    const status = this.#loader.demand(partition)
    if (status === 'failed') return 'COORDINATOR_NOT_AVAILABLE'
    if (status === 'loaded')
      return this.#loader.loads.get(partition)?.state.get(coordinatorKeyOf(key))
    this.#loadRest()
    return 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  /** Share groups never expire, so their states have the limit that committed offsets have. */
  #isFull(): boolean {
    const count = this.#loadedShards().reduce((sum, [, shard]) => sum + shard.size, 0)
    return count >= this.#options.config.number('kafkats.max.committed.offsets')
  }

  #loadRest(): void {
    if (!this.#timers.load.isRunning) this.#timers.load.repeat(() => this.#loader.loadNext())
  }

  #replace(key: SharePartitionKey, value: ShareSnapshotValue | null): ErrorName {
    const error = this.#write({ key, value })
    if (error !== 'NONE') return error
    this.#unchecked.delete(coordinatorKeyOf(key))
    this.#options.onReplaced(key)
    return 'NONE'
  }

  /** Appends a record and then applies it, so that a failed append changes nothing. */
  #write({ key, value }: ShareRecord): ErrorName {
    // A gap that compaction has left may have more offsets than the record's field can count.
    const deliveryCompleteCount = Math.min(value?.deliveryCompleteCount ?? 0, MAX_INT32)
    const record = { key, value: value && { ...value, deliveryCompleteCount } }
    const partition = this.log.partitionFor(key)
    const load = this.#loader.loads.get(partition)
    if (load?.status !== 'loaded' || this.#options.readOnly) return 'COORDINATOR_NOT_AVAILABLE'
    const offset = this.log.append(partition, record)
    if (typeof offset === 'string') return offset
    apply(load.state, record, offset)
    return 'NONE'
  }

  *#loadedShards(): Generator<[partition: number, Shard], void, void> {
    for (const [partition, { status, state }] of this.#loader.loads)
      if (status === 'loaded') yield [partition, state]
  }

  *#entries(): Generator<Entry, void, void> {
    for (const [, shard] of this.#loadedShards()) yield* shard.values()
  }

  /** Deletes the records of each partition up to the oldest snapshot that a state still needs. */
  *#prune(): Steps<void> {
    // A deleted topic still has state after a crash, or if that was not loaded at the deletion.
    yield* this.deleteTopics((topicId) => !this.#image().topicsById.has(topicId))
    for (const [partition, shard] of this.#loadedShards()) {
      let oldest: bigint | undefined
      for (const { snapshotOffset } of shard.values())
        oldest = lowest(oldest ?? snapshotOffset, snapshotOffset)
      yield* this.log.prune(partition, oldest)
    }
  }

  /**
   * Writes a new snapshot of each state whose last one is old, because an idle share partition would
   * otherwise keep its partition from being pruned. Such a snapshot keeps its `createTimestamp`.
   * If all states of a partition have one, no record has come between them, and none is written.
   */
  *#snapshotColdPartitions(coldMs: number): Steps<void> {
    for (const [partition, shard] of this.#loadedShards()) {
      if (shard.values().every(({ state }) => state.createTimestamp !== state.writeTimestamp))
        continue
      for (const { key, state } of shard.values()) {
        if (this.#loader.loads.get(partition)?.state !== shard) break
        const writeTimestamp = BigInt(this.#clock.now())
        if (writeTimestamp - state.writeTimestamp < coldMs) continue
        const snapshotEpoch = state.snapshotEpoch + 1
        this.#write({ key, value: { ...state, snapshotEpoch, writeTimestamp } })
        yield
      }
    }
  }
}

function apply(shard: Shard, { key, value }: ShareRecord, offset: bigint): void {
  const name = coordinatorKeyOf(key)
  if (value === null) return void shard.delete(name)
  const before = 'stateEpoch' in value ? undefined : shard.get(name)
  shard.set(name, {
    key,
    state: stateAfter(value, before?.state),
    snapshotOffset: before?.snapshotOffset ?? offset,
    updateCount: before === undefined ? 0 : before.updateCount + 1,
  })
}
