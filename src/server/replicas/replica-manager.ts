import {
  DecompressedTooLargeError,
  KafkatsError,
  OffsetOutOfRangeError,
  StorageIoError,
} from '../../errors.ts'
import { ERROR_CODES, type ErrorName } from '../../error-codes.ts'
import {
  type AppendInfo,
  type BatchCodecs,
  ensureSendable,
  type FetchData,
  type Isolation,
  type Log,
  type LogAppend,
  type BrokerLogs,
  BatchWorkers,
} from '../../storage/index.ts'
import type { Steps } from '../../concurrency/steps.ts'
import { errorNameOf } from './api-error.ts'
import { AppendBudget } from '../memory/append-budget.ts'
import { looksQuick, quickLimits, slowLimits, type BatchLimits } from './client-batches.ts'
import type { MetadataImage } from '../../internal-topics/metadata/image.ts'
import type { Followers } from './followers.ts'
import { keyIn, partitionKey, type Partition } from './partition.ts'
import { Traffic } from '../metrics/traffic.ts'
import { ProducerLimit } from './producer-limit.ts'
import { BackgroundScans } from './background-scans.ts'
import { Purgatory } from './purgatory.ts'
import { SlowReads } from '../scheduling/slow-reads.ts'

/** Segments that go in one step. */
const DELETED_AT_ONCE = 5

/** The outcome of one partition of a produce request. */
export interface AppendResult {
  readonly errorCode: number
  readonly baseOffset: bigint
  /** After the last record; with a result that succeeded. */
  readonly endOffset?: bigint
  readonly logAppendTimeMs: bigint
  readonly logStartOffset: bigint
  readonly recordErrors?: readonly { readonly batchIndex: number; readonly message: string }[]
  readonly errorMessage?: string
}

/** A read of one partition. */
export interface ReadRequest {
  readonly partition: Partition
  readonly fetchOffset: bigint
  readonly maxBytes: number
  /** Return the first batch whatever its size. */
  readonly minOneMessage: boolean
  readonly isolation: Isolation
  /** −1 if unknown to the client. */
  readonly currentLeaderEpoch: number
  /** −1 if unknown to the client. */
  readonly lastFetchedEpoch: number
  /** Of a consumer that may read from any replica. */
  readonly rackId?: string | undefined
}

export interface ReadResult {
  readonly errorCode: number
  readonly highWatermark: bigint
  readonly lastStableOffset: bigint
  readonly logStartOffset: bigint
  readonly data?: FetchData | undefined
  readonly divergingEpoch?: { readonly epoch: number; readonly endOffset: bigint } | undefined
  /** The consumer should read from this one, and gets nothing here. */
  readonly preferredReadReplica?: number | undefined
}

type AppendOptions = Pick<
  LogAppend,
  'origin' | 'requireVerified' | 'transactionVersion' | 'trustsRecords' | 'ignoresRecordSize'
>

interface ClientAppendOptions extends AppendOptions {
  /** No batch may be larger, whatever its topic allows; no bound by default. */
  readonly maxBatchBytes?: number
}

/** Nothing was appended, because another node leads by now. */
class NoLongerLed extends Error {}

const NOT_LEADER: AppendResult = {
  errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER,
  baseOffset: -1n,
  logAppendTimeMs: -1n,
  logStartOffset: -1n,
}
const NOT_ENOUGH: AppendResult = { ...NOT_LEADER, errorCode: ERROR_CODES.NOT_ENOUGH_REPLICAS }

/** What coordinators need: the partitions of their topics, and appends to them. */
export type PartitionAppends = Pick<ReplicaManager, 'partition' | 'append' | 'codecs'>

/** @param failure of the last append on disk; undefined if appends work again */
export type PartitionObserver = (partition: string, failure: unknown) => void

/** Refusals without a log start offset. Kafka: core/server/ReplicaManager.scala, appendRecordsToLeader */
const WITHOUT_LOG_START: ReadonlySet<ErrorName> = new Set<ErrorName>([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'NOT_LEADER_OR_FOLLOWER',
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'CORRUPT_MESSAGE',
  'KAFKA_STORAGE_ERROR',
  'UNKNOWN_TOPIC_ID',
])

/**
 * The partitions that this broker leads: appends, reads, and waiting fetches.
 *
 * Kafka: core/server/ReplicaManager.scala, core/cluster/Partition.scala
 */
export class ReplicaManager {
  readonly walks = new BackgroundScans()
  /** Fetches that wait for data, keyed by `topic-partition`. */
  readonly fetches = new Purgatory()
  readonly slowReads = new SlowReads()
  readonly traffic = new Traffic()
  readonly producers: ProducerLimit
  readonly #logs: BrokerLogs
  readonly #image: () => MetadataImage
  readonly #partitions = new Map<string, Partition>()
  readonly #preparation = new BatchWorkers()
  readonly #waiting = new AppendBudget()
  /** Logs whose directories were found in place in this turn of the event loop. */
  readonly #inPlace = new Set<Log>()
  /** Partitions whose last append failed on disk. */
  readonly #unwritable = new Set<string>()
  readonly #onWritability: PartitionObserver
  /** Of a member of a cluster, by `topic-partition`: a partition without an entry is led by another node. */
  followers: ReadonlyMap<string, Followers> | undefined
  /** Called when the disk does not give what is in a partition. */
  onReadFailure: (partition: Partition, error: StorageIoError) => void = () => undefined

  /** @param onWritability called when appends to a partition begin to fail on disk, and when they work again */
  constructor(
    logs: BrokerLogs,
    image: () => MetadataImage,
    onWritability: PartitionObserver = () => undefined,
  ) {
    this.#logs = logs
    this.producers = new ProducerLimit(logs)
    this.#image = image
    this.#onWritability = onWritability
    // The report of the start names them.
    for (const [key, { writeFailure }] of logs.opened) {
      if (writeFailure !== undefined) this.#unwritable.add(key)
    }
  }

  /** The log of the partition was opened again: readers that wait look at the new one. */
  reopened(key: string): void {
    if (this.#unwritable.delete(key)) this.#onWritability(key, undefined)
    this.fetches.check(key)
  }

  /** The partition if this broker leads it and its log is open, else the error to answer with. */
  partition(topic: string, partition: number): Partition | ErrorName {
    const found = this.readable(topic, partition)
    return typeof found !== 'string' && found.isFollowed ? 'NOT_LEADER_OR_FOLLOWER' : found
  }

  /** Whether {@link partition} returns one. A log that still waits to be opened is taken for sound: thousands may be asked about at once. */
  isAvailable(topic: string, partition: number): boolean {
    return this.isUnopened(topic, partition) || typeof this.partition(topic, partition) !== 'string'
  }

  /** Whether {@link partition} would have to open its log, which takes up to 20 ms. */
  isUnopened(topic: string, partition: number): boolean {
    if (this.#logs.waitingCount === 0) return false
    const key = partitionKey(topic, partition)
    return this.#logs.logs.has(key) && !this.#logs.opened.has(key)
  }

  /** {@link partition}, or one that this broker follows. */
  readable(topic: string, partition: number): Partition | ErrorName {
    const image = this.#image()
    const known = image.topics.get(topic)
    const state = known?.partitions[partition]
    if (known === undefined || state === undefined) return 'UNKNOWN_TOPIC_OR_PARTITION'
    const key = keyIn(known, partition)
    const managed = this.#logs.logs.get(key)
    if (managed === undefined) {
      return this.#logs.offline.has(key) ? 'KAFKA_STORAGE_ERROR' : 'NOT_LEADER_OR_FOLLOWER'
    }
    // A member takes its roles in steps, after the metadata has changed: until then the log and its epoch are those of before.
    if (this.followers !== undefined && managed.topicId !== known.topicId) {
      return 'NOT_LEADER_OR_FOLLOWER'
    }
    const followers = this.followers?.get(key)
    const { leaderEpoch } = followers ?? state
    // It serves neither reads nor writes until it is opened again, so clients are to look for another leader.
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
      topicId: known.topicId,
      leaderEpoch,
      log: managed.log,
      writeFailure: managed.writeFailure,
      followers,
      isFollowed: this.followers !== undefined && followers === undefined,
    }
    this.#partitions.set(key, served)
    return served
  }

  /** Appends one batch as the leader. Waiting fetches are checked after the caller has returned. */
  append(partition: Partition, records: Buffer, options: AppendOptions = {}): AppendResult {
    // A coordinator always wants its records on all in-sync replicas, as a producer with acks=all.
    const isCoordinator = options.origin === 'coordinator'
    if (isCoordinator && partition.followers?.areEnough === false) return NOT_ENOUGH
    return this.#attempt(partition, () =>
      partition.log.appendAsLeader(records, logAppendOf(partition, options)),
    )
  }

  /**
   * {@link append} of a coordinator's single record, with a promise if another thread waits for the disk: for `flush.messages`, a roll, or
   * earlier appends. To pass one would cut off what is in the file already.
   */
  appendAndFlush(
    partition: Partition,
    records: Buffer,
    options: AppendOptions,
  ): AppendResult | Promise<AppendResult> {
    if (partition.followers?.areEnough === false) return NOT_ENOUGH
    return this.#appendQuickly(partition, records, logAppendOf(partition, options))
  }

  /** `Log.prepareAppend` of a partition, before an {@link append} of up to `bytes`; undefined, too, if it takes no records here. */
  prepareAppend(topic: string, partition: number, bytes: number): Promise<void> | undefined {
    const found = this.partition(topic, partition)
    if (typeof found === 'string' || found.writeFailure !== undefined) return undefined
    const { log, leaderEpoch } = found
    const isWanted = (): boolean => this.#isLed(found)
    return log.prepareAppend({
      bytes: Math.min(bytes, log.config.maxMessageBytes),
      leaderEpoch,
      isWanted,
    })
  }

  /**
   * {@link append} for a client. If the batch takes long to check nothing is appended yet, and the returned function does it
   * with the help of another thread. A promise stands for an append that has its place in the partition's order, and waits for the disk.
   * @param records as `checkProducedRecords` accepts them
   * @param client a batch that still waits for the thread when it has gone is refused
   */
  appendFromClient(
    partition: Partition,
    records: Buffer,
    options: ClientAppendOptions,
    client?: { readonly signal: AbortSignal },
  ): AppendResult | Promise<AppendResult> | (() => Promise<AppendResult>) {
    const { maxBatchBytes = Infinity } = options
    const { log } = partition
    const full = this.#waiting.refusalOf(log)
    if (full !== undefined) return this.#refused(partition, full)
    if (looksQuick(records, log.config, maxBatchBytes)) {
      const quick = logAppendOf(partition, options, quickLimits(records, maxBatchBytes))
      try {
        return this.#waiting.hold(log, this.#appendQuickly(partition, records, quick))
      } catch (error) {
        if (!isTooLarge(error)) throw error
      }
    }
    return () => {
      const slow = logAppendOf(partition, options, slowLimits(maxBatchBytes))
      const appending = this.#waiting.holdPrepared(
        log,
        this.#preparation.until(client?.signal, partition.topic),
        (thread) => log.appendPrepared(records, slow, thread, () => this.#beforeWrite(partition)),
      )
      return this.#whenAppended(partition, appending)
    }
  }

  /** @throws DecompressedTooLargeError if it is not quick after all */
  #appendQuickly(
    partition: Partition,
    records: Buffer,
    options: Omit<LogAppend, 'bytes'>,
  ): AppendResult | Promise<AppendResult> {
    const refused = this.#refusalOfAll(partition)
    if (refused !== undefined) return refused
    try {
      const info = partition.log.appendAsLeaderAsync(records, options, () =>
        this.#beforeWrite(partition),
      )
      return info instanceof Promise
        ? this.#whenAppended(partition, info)
        : this.#accepted(partition, info)
    } catch (error) {
      if (isTooLarge(error)) throw error
      return this.#refused(partition, error)
    }
  }

  async #whenAppended(partition: Partition, appending: Promise<AppendInfo>): Promise<AppendResult> {
    let outcome: () => AppendInfo
    try {
      const info = await appending
      outcome = () => info
    } catch (error) {
      outcome = () => {
        throw error
      }
    }
    return this.#attempt(partition, outcome)
  }

  #attempt(partition: Partition, write: () => AppendInfo): AppendResult {
    try {
      return this.#refusalOfAll(partition) ?? this.#accepted(partition, write())
    } catch (error) {
      return this.#refused(partition, error)
    }
  }

  /** Undefined if the partition takes records. */
  #refusalOfAll(partition: Partition): AppendResult | undefined {
    const { log, writeFailure } = partition
    if (!this.#isLed(partition)) return NOT_LEADER
    // Its topic was deleted since the request was checked, which is no failure of the disk.
    if (!log.isOpen && this.#logs.opened.get(partition.key)?.log !== log) return NOT_LEADER
    if (writeFailure !== undefined) return refusal(writeFailure, log.logStartOffset)
    try {
      // A write would hide that the file was cut.
      if (log.isOpen) this.#ensureInPlace(log)
      return undefined
    } catch (error) {
      return this.#refused(partition, error)
    }
  }

  #accepted(partition: Partition, info: AppendInfo): AppendResult {
    this.#ensureInPlace(partition.log)
    partition.followers?.appended()
    this.changed(partition)
    this.#appended(partition)
    if (!info.isDuplicate && info.batchCount > 0) {
      const messages = Number(info.lastOffset - info.firstOffset) + 1
      this.traffic.appended(partition.topic, messages, info.validBytes)
    }
    return {
      errorCode: 0,
      baseOffset: info.firstOffset,
      endOffset: info.lastOffset + 1n,
      logAppendTimeMs: info.logAppendTime,
      logStartOffset: info.logStartOffset,
    }
  }

  #refused(partition: Partition, error: unknown): AppendResult {
    if (error instanceof NoLongerLed) return NOT_LEADER
    if (errorNameOf(error) === 'KAFKA_STORAGE_ERROR') this.#failed(partition, error)
    return refusal(error, partition.log.logStartOffset)
  }

  /**
   * {@link Log.ensureInPlace}, once in a turn of the event loop. Asking for a file's status costs more than appending a small batch:
   * Linux then has to note a new time with the next write.
   */
  #ensureInPlace(log: Log): void {
    if (this.#inPlace.has(log)) return
    log.ensureInPlace()
    if (this.#inPlace.size === 0) setImmediate(() => this.#inPlace.clear())
    this.#inPlace.add(log)
  }

  /** The controllers may have made another node its leader since the request was checked. */
  #isLed({ topic, partition, followers }: Partition): boolean {
    if (this.followers === undefined) return true
    return (
      followers !== undefined && this.followers.get(partitionKey(topic, partition)) === followers
    )
  }

  #beforeWrite(partition: Partition): void {
    // A single node raises its epochs when it opens its metadata log again, and a later batch may have passed this one.
    const { leaderEpoch } = this.#partitions.get(partition.key) ?? partition
    if (!this.#isLed(partition) || leaderEpoch > partition.leaderEpoch) throw new NoLongerLed()
    if (partition.log.isOpen) this.#ensureInPlace(partition.log)
  }

  #appended({ topic, partition }: Partition): void {
    if (this.#unwritable.size === 0) return
    const key = partitionKey(topic, partition)
    if (this.#unwritable.delete(key)) this.#onWritability(key, undefined)
  }

  #failed({ topic, partition }: Partition, error: unknown): void {
    this.failed(partitionKey(topic, partition), error)
  }

  /** Appends to the partition fail on disk. */
  failed(key: string, error: unknown): void {
    if (this.#unwritable.has(key)) return
    this.#unwritable.add(key)
    this.#onWritability(key, error)
  }

  /**
   * Moves the start of a partition's log; −1 stands for the high watermark. While partitions refuse records because of the
   * disk, the segments below it go at once: whoever trims a log then needs the space.
   * @returns the new log start offset
   * @throws what {@link Log.deleteRecords} throws
   */
  *deleteRecords(partition: Partition, offset: bigint): Steps<bigint> {
    const { topic, partition: index, log, writeFailure } = partition
    if (writeFailure === undefined) {
      if (log.deleteRecords(offset)) this.changed(partition)
      const some = { most: DELETED_AT_ONCE, mayRoll: false }
      if (this.#unwritable.size > 0) while (log.isOpen && log.deleteOldSegments(some) > 0) yield
      return log.logStartOffset
    }
    const start = offset === -1n ? log.highWatermark : offset
    if (start > log.highWatermark) {
      throw new OffsetOutOfRangeError(`${start} is above the high watermark`, { offset: start })
    }
    const key = partitionKey(topic, index)
    if (
      start > log.logStartOffset &&
      (yield* this.#logs.makeSpaceInSteps({ topic, partition: index }, start))
    ) {
      this.reopened(key)
    }
    const { log: now } = this.#logs.logs.get(key) ?? { log }
    return now.logStartOffset
  }

  /** The partition has new data, a marker or a new log start: fetches that wait for it are checked. */
  changed({ key }: Partition): void {
    this.fetches.check(key)
  }

  /** Unpacks large batches beside the event loop. */
  get codecs(): BatchCodecs & Pick<BatchWorkers, 'until'> {
    return this.#preparation
  }

  /** Ends the thread that unpacks batches. */
  close(): void {
    this.#preparation.close()
  }

  /** The partition was removed: fetches that wait for it are answered. */
  removed(topic: string, partition: number): void {
    const key = partitionKey(topic, partition)
    this.#partitions.delete(key)
    this.#unwritable.delete(key)
    this.fetches.check(key)
  }

  /** Reads from one partition; errors are part of the result. Kafka: Partition.fetchRecords */
  read(request: ReadRequest): ReadResult {
    const { partition, fetchOffset, isolation } = request
    const { log } = partition
    const epochError = checkLeaderEpoch(request.currentLeaderEpoch, partition.leaderEpoch)
    if (epochError !== undefined) return failedRead(epochError)
    try {
      return this.walks.canRead(log, fetchOffset, isolation)
        ? readLog(request)
        : failedRead('NOT_LEADER_OR_FOLLOWER')
    } catch (error) {
      if (error instanceof StorageIoError) this.onReadFailure(partition, error)
      return failedRead(errorNameOf(error))
    }
  }
}

function readLog(request: ReadRequest): ReadResult {
  const { partition, fetchOffset, isolation } = request
  const { log } = partition
  const { highWatermark, lastStableOffset, logStartOffset } = log
  const result = (
    found: Pick<ReadResult, 'data' | 'divergingEpoch' | 'preferredReadReplica'>,
  ): ReadResult => ({
    errorCode: 0,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    data: found.data,
    divergingEpoch: found.divergingEpoch,
    preferredReadReplica: found.preferredReadReplica,
  })
  const preferredReadReplica =
    request.rackId === undefined
      ? undefined
      : partition.followers?.nearestTo(request.rackId, fetchOffset)
  if (preferredReadReplica !== undefined) return result({ preferredReadReplica })
  if (request.lastFetchedEpoch >= 0) {
    const end = endOffsetForEpoch(partition, request.lastFetchedEpoch)
    if (end === undefined || fetchOffset < logStartOffset) {
      return failedRead('OFFSET_OUT_OF_RANGE')
    }
    if (end.epoch < request.lastFetchedEpoch || end.endOffset < fetchOffset) {
      return result({ divergingEpoch: end })
    }
  }
  const { maxBytes, minOneMessage } = request
  const data = log.read(fetchOffset, { maxBytes, minOneMessage, isolation, unpacks: false })
  if (data.slice !== undefined) ensureSendable(data.slice)
  return result({ data })
}

function logAppendOf(
  { leaderEpoch }: Partition,
  options: AppendOptions,
  { bounds, maxDecompressedBytes }: BatchLimits = {},
): Omit<LogAppend, 'bytes'> {
  return {
    leaderEpoch,
    origin: options.origin ?? 'client',
    requireVerified: options.requireVerified,
    transactionVersion: options.transactionVersion,
    trustsRecords: options.trustsRecords,
    ignoresRecordSize: options.ignoresRecordSize,
    bounds,
    maxDecompressedBytes,
  }
}

function isTooLarge(error: unknown): boolean {
  return error instanceof DecompressedTooLargeError
}

const FAILED_READS: Partial<Record<ErrorName, ReadResult>> = {}

/** The same object for the same error: a fetch may fail in tens of thousands of partitions. */
export function failedRead(error: ErrorName): ReadResult {
  return (FAILED_READS[error] ??= {
    errorCode: ERROR_CODES[error],
    highWatermark: -1n,
    lastStableOffset: -1n,
    logStartOffset: -1n,
    data: undefined,
    divergingEpoch: undefined,
    preferredReadReplica: undefined,
  })
}

/**
 * The end of an epoch, undefined if unknown. A leader's own epoch begins at the log end at which it became leader, even
 * while nothing has been appended in it; the log records an epoch with its first batch. A follower knows what it has copied.
 *
 * Kafka: Partition.makeLeader assigns the epoch's start; LeaderEpochFileCache.endOffsetFor
 */
export function endOffsetForEpoch(
  { log, leaderEpoch, isFollowed }: Partition,
  epoch: number,
): { readonly epoch: number; readonly endOffset: bigint } | undefined {
  if (epoch < 0 || epoch > leaderEpoch) return undefined
  if (isFollowed) return log.endOffsetForEpoch(epoch)
  const { logEndOffset } = log
  if (epoch === leaderEpoch) return { epoch, endOffset: logEndOffset }
  return (
    log.endOffsetForEpoch(epoch) ?? {
      epoch: log.leaderEpochs.latestEpoch ?? epoch,
      endOffset: logEndOffset,
    }
  )
}

/** Checks the leader epoch that a client knows. @param known −1 if unknown to the client */
export function checkLeaderEpoch(known: number, leaderEpoch: number): ErrorName | undefined {
  if (known < 0 || known === leaderEpoch) return undefined
  return known < leaderEpoch ? 'FENCED_LEADER_EPOCH' : 'UNKNOWN_LEADER_EPOCH'
}

/** The answer for records that were not appended. @throws errors that the engine did not raise on purpose */
function refusal(error: unknown, logStartOffset: bigint): AppendResult {
  const name = errorNameOf(error)
  const rejection = error instanceof KafkatsError ? error.rejection : undefined
  return {
    errorCode: ERROR_CODES[name],
    baseOffset: -1n,
    logAppendTimeMs: -1n,
    logStartOffset: WITHOUT_LOG_START.has(name) ? -1n : logStartOffset,
    ...(rejection !== undefined && {
      recordErrors: rejection.records,
      errorMessage: rejection.message,
    }),
  }
}
