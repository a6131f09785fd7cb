import type { Steps } from '../../base/concurrency/steps.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import {
  OffsetOutOfRangeError,
  StorageIoError,
  StoreError,
  CorruptObjectError,
} from '../../base/errors.ts'
import { isMachineFailure } from '../../base/machine-failure.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { AppendInfo, BatchCodecs, BatchWorkers, BrokerLogs } from '../../storage/index.ts'
import { Traffic } from '../metrics/traffic.ts'
import { SlowReads } from '../scheduling/slow-reads.ts'
import { errorNameOf } from './api-error.ts'
import { BackgroundScans } from './background-scans.ts'
import type { Followers } from './followers.ts'
import { cachedPartitionKey, partitionKey, type Partition } from './partition.ts'
import type { LostOffsetGuard } from './lost-offset-guard.ts'
import { ProducerLimit } from './producer-limit.ts'
import { Purgatory } from './purgatory.ts'
import {
  type AppendOptions,
  type PartitionAppendResult,
  type ClientAppend,
  type ClientAppendOptions,
  ReplicaAppender,
} from './replica-appender.ts'
import {
  checkLeaderEpoch,
  failedRead,
  readLog,
  type ReadRequest,
  type ReadResult,
} from './replica-reader.ts'
import { ResetOffsets } from './reset-offsets.ts'

const SEGMENTS_DELETED_PER_STEP = 5

/** What a coordinator needs to find the partitions of its topic, read them and append to them. */
export type PartitionAppends = Pick<ReplicaManager, 'partition' | 'append' | 'codecs'>

/** @param failure the I/O error of the last append, or undefined if appends work again */
export type PartitionObserver = (partition: string, failure: unknown) => void

/**
 * Gives requests access to the partitions of this broker. It looks a partition up in the metadata
 * and the logs, passes appends to server/replicas/replica-appender.ts and reads to
 * server/replicas/replica-reader.ts, and wakes the requests that wait for a partition when it
 * changes.
 *
 * Kafka: core/server/ReplicaManager.scala, core/cluster/Partition.scala
 */
export class ReplicaManager {
  readonly scans = new BackgroundScans()
  /** Delayed fetches, produces and record deletions, keyed by `topic-partition`. */
  readonly purgatory = new Purgatory()
  readonly slowReads = new SlowReads()
  readonly traffic = new Traffic()
  readonly producers: ProducerLimit
  /** @internal */
  resetOffsets = new ResetOffsets()
  /** In a cluster, the replication state of each partition that this broker leads. A single node has none, and leads everything. */
  followers: ReadonlyMap<string, Followers> | undefined
  /** Called when reading a partition fails with an I/O error. */
  onReadFailure: (partition: Partition, error: StorageIoError) => void = () => undefined
  /**
   * Called when a read fails through a fault of the machine and not of the disk
   * (base/machine-failure.ts), because the response has no field for the cause.
   */
  onMachineFailure: (partition: Partition, error: unknown) => void = () => undefined
  /** Whether some logs are in a bucket or an archive. */
  hasMounts = false
  /** Called when a bucket or an archive fails a read, or is damaged. */
  onRemoteFailure: (partition: Partition, error: Error) => void = () => undefined
  /**
   * The guard that fails fetches of lost offsets. It is set for a read-only broker, unless the user
   * has accepted its losses.
   */
  lostOffsets: LostOffsetGuard | undefined
  readonly #logs: BrokerLogs
  readonly #image: () => MetadataImage
  readonly #appender: ReplicaAppender
  /** The last result of each lookup. It is reused until its log, leader epoch or role changes. */
  readonly #partitions = new Map<string, Partition>()
  /**
   * The partitions whose last append failed with an I/O error, and whether that is a fault of the
   * disk or of the machine (base/machine-failure.ts).
   */
  readonly #unwritable = new Map<string, 'disk' | 'machine'>()
  readonly #onWritability: PartitionObserver

  /** @param onWritability called when appends to a partition begin to fail on disk, and when they work again */
  constructor(
    logs: BrokerLogs,
    image: () => MetadataImage,
    onWritability: PartitionObserver = () => undefined,
  ) {
    this.#logs = logs
    this.#image = image
    this.#onWritability = onWritability
    this.producers = new ProducerLimit(logs)
    this.#appender = new ReplicaAppender({
      isLed: (partition) => this.#isLed(partition),
      hasNewerEpoch: ({ key, leaderEpoch }) =>
        (this.#partitions.get(key)?.leaderEpoch ?? leaderEpoch) > leaderEpoch,
      isRemoved: ({ key, log }) => !log.isOpen && logs.opened.get(key)?.log !== log,
      onAppended: (partition, info) => this.#appended(partition, info),
      onStorageError: ({ key }, error) => this.failed(key, error),
    })
    // The startup report has already named these partitions, so `onWritability` is not called.
    for (const [key, { writeFailure }] of logs.opened) {
      if (writeFailure !== undefined) this.#unwritable.set(key, 'disk')
    }
  }

  /** Returns the partition if this broker leads it and its log is open, and otherwise the error for the client. */
  partition(topic: string, partition: number): Partition | ErrorName {
    const found = this.readable(topic, partition)
    return typeof found !== 'string' && found.isFollowed ? 'NOT_LEADER_OR_FOLLOWER' : found
  }

  /** Like {@link partition}, but it also returns a partition that this broker follows. */
  readable(topic: string, partition: number): Partition | ErrorName {
    const image = this.#image()
    const topicImage = image.topics.get(topic)
    const state = topicImage?.partitions[partition]
    if (topicImage === undefined || state === undefined) return 'UNKNOWN_TOPIC_OR_PARTITION'
    const key = cachedPartitionKey(topicImage, partition)
    const managed = this.#logs.logs.get(key)
    if (managed === undefined) {
      return this.#logs.offline.has(key) ? 'KAFKA_STORAGE_ERROR' : 'NOT_LEADER_OR_FOLLOWER'
    }
    // In a cluster the metadata changes before the logs and roles do. So the log may still be that of
    // a deleted topic with the same name, and the leader epoch must come from the role.
    if (this.followers !== undefined && managed.topicId !== topicImage.topicId) {
      return 'NOT_LEADER_OR_FOLLOWER'
    }
    const followers = this.followers?.get(key)
    const { leaderEpoch } = followers ?? state
    // A log that has failed serves nothing until it is reopened, and clients should look for another leader.
    if (!managed.log.isOpen) return 'KAFKA_STORAGE_ERROR'
    const cached = this.#partitions.get(key)
    if (
      cached?.log === managed.log &&
      cached.leaderEpoch === leaderEpoch &&
      cached.followers === followers
    ) {
      return cached
    }
    const served: Partition = {
      key,
      topic,
      partition,
      topicId: topicImage.topicId,
      leaderEpoch,
      log: managed.log,
      initialEndOffset: managed.log.logEndOffset,
      writeFailure: managed.writeFailure,
      followers,
      isFollowed: this.followers !== undefined && followers === undefined,
    }
    this.#partitions.set(key, served)
    return served
  }

  /** Whether {@link partition} would succeed. It assumes so for an unopened log, because Metadata may ask about thousands. */
  isAvailable(topic: string, partition: number): boolean {
    return this.isUnopened(topic, partition) || typeof this.partition(topic, partition) !== 'string'
  }

  /** Whether {@link partition} would first have to open the log, which takes up to 20 ms. */
  isUnopened(topic: string, partition: number): boolean {
    if (this.#logs.waitingCount === 0) return false
    const key = partitionKey(topic, partition)
    return this.#logs.logs.has(key) && !this.#logs.opened.has(key)
  }

  /** See {@link ReplicaAppender.append}. */
  append(partition: Partition, records: Buffer, options?: AppendOptions): PartitionAppendResult {
    return this.#appender.append(partition, records, options)
  }

  /** See {@link ReplicaAppender.appendAndFlush}. */
  appendAndFlush(
    partition: Partition,
    records: Buffer,
    options: AppendOptions,
  ): PartitionAppendResult | Promise<PartitionAppendResult> {
    return this.#appender.appendAndFlush(partition, records, options)
  }

  /** See {@link ReplicaAppender.appendFromClient}. */
  appendFromClient(
    partition: Partition,
    records: Buffer,
    options: ClientAppendOptions,
    client?: { readonly signal: AbortSignal },
  ): ClientAppend {
    return this.#appender.appendFromClient(partition, records, options, client)
  }

  /**
   * Does in the background the syncs that an {@link append} of up to `bytes` would block on.
   * @returns undefined if there are none, or if the partition takes no records here
   */
  prepareAppend(topic: string, partition: number, bytes: number): Promise<void> | undefined {
    const found = this.partition(topic, partition)
    if (typeof found === 'string' || found.writeFailure !== undefined) return undefined
    const { log, leaderEpoch } = found
    return log.prepareAppend({
      bytes: Math.min(bytes, log.config.maxMessageBytes),
      leaderEpoch,
      isWanted: () => this.#isLed(found),
    })
  }

  /** Reads from one partition. Errors are part of the result. Kafka: Partition.fetchRecords */
  read(request: ReadRequest): ReadResult {
    const { partition, fetchOffset, isolation } = request
    const epochError = checkLeaderEpoch(request.currentLeaderEpoch, partition.leaderEpoch)
    if (epochError !== undefined) return failedRead(epochError)
    try {
      // While a long scan of the log runs in the background, the client gets an error that it retries.
      return this.scans.canRead(partition.log, fetchOffset, isolation)
        ? (this.lostOffsets?.read(request) ?? readLog(request))
        : failedRead('NOT_LEADER_OR_FOLLOWER')
    } catch (error) {
      return this.failedToRead(partition, error)
    }
  }

  /**
   * Returns the result for a read that has thrown an error of the engine, and rethrows any other
   * error.
   */
  failedToRead(partition: Partition, error: unknown): ReadResult {
    if (isMachineFailure(error)) this.onMachineFailure(partition, error)
    else if (error instanceof StorageIoError) this.onReadFailure(partition, error)
    if (!(error instanceof StoreError || error instanceof CorruptObjectError))
      return failedRead(errorNameOf(error))
    this.onRemoteFailure(partition, error)
    return failedRead(error instanceof StoreError ? 'KAFKA_STORAGE_ERROR' : 'CORRUPT_MESSAGE')
  }

  /**
   * Advances the log start offset. While any partition is unwritable, the segments below it are
   * deleted at once instead of by the next retention run, because the disk is probably full.
   * @param offset −1 stands for the high watermark
   * @returns the new log start offset
   * @throws what `Log.deleteRecords` throws
   */
  *deleteRecords(partition: Partition, offset: bigint): Steps<bigint> {
    const { key, topic, partition: index, log, writeFailure } = partition
    if (writeFailure === undefined) {
      if (log.deleteRecords(offset)) this.purgatory.check(key)
      const some = { most: SEGMENTS_DELETED_PER_STEP, mayRoll: false }
      if (this.#unwritable.size > 0) while (log.isOpen && log.deleteOldSegments(some) > 0) yield
      return log.logStartOffset
    }
    // The log is read-only, as on a full disk, so it cannot delete records itself. The log manager
    // makes space, and may reopen the log.
    const start = offset === -1n ? log.highWatermark : offset
    if (start > log.highWatermark) {
      throw new OffsetOutOfRangeError(`${start} is above the high watermark`, { offset: start })
    }
    if (
      start > log.logStartOffset &&
      (yield* this.#logs.makeSpaceInSteps({ topic, partition: index }, start))
    ) {
      this.reopened(key)
    }
    const { log: now } = this.#logs.logs.get(key) ?? { log }
    return now.logStartOffset
  }

  /** Reports that appends to a partition fail on disk. */
  failed(key: string, error: unknown): void {
    // A failure of the machine must not hide a later one of the disk.
    const kind = isMachineFailure(error) ? 'machine' : 'disk'
    const earlierKind = this.#unwritable.get(key)
    if (earlierKind === kind || earlierKind === 'disk') return
    this.#unwritable.set(key, kind)
    this.#onWritability(key, error)
  }

  /** Reports that a partition's log has been reopened. Waiting requests look at the new one. */
  reopened(key: string): void {
    if (this.#unwritable.delete(key)) this.#onWritability(key, undefined)
    this.purgatory.check(key)
  }

  /** Reports that a partition has been deleted. Waiting requests are answered with an error. */
  removed(topic: string, partition: number): void {
    const key = partitionKey(topic, partition)
    this.#partitions.delete(key)
    this.#unwritable.delete(key)
    this.purgatory.check(key)
  }

  /** Compresses and decompresses large batches in worker threads. */
  get codecs(): BatchCodecs & Pick<BatchWorkers, 'forClient'> {
    return this.#appender.workers
  }

  /** Stops the worker threads. */
  close(): void {
    this.#appender.workers.close()
  }

  /**
   * Whether this broker still leads the partition. The controller may have elected another leader
   * since it was looked up.
   */
  #isLed({ key, followers }: Partition): boolean {
    if (this.followers === undefined) return true
    return followers !== undefined && this.followers.get(key) === followers
  }

  #appended({ key, topic, followers }: Partition, info: AppendInfo): void {
    followers?.appended()
    this.purgatory.check(key)
    if (this.#unwritable.size > 0 && this.#unwritable.delete(key))
      this.#onWritability(key, undefined)
    if (!info.isDuplicate && info.batchCount > 0)
      this.traffic.appended(topic, Number(info.lastOffset - info.firstOffset) + 1, info.validBytes)
  }
}
