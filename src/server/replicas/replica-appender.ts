import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { DecompressedTooLargeError, KafkatsError, StorageIoError } from '../../base/errors.ts'
import { machineFailureOf } from '../../base/machine-failure.ts'
import { type AppendInfo, BatchWorkers, type LogAppend } from '../../storage/index.ts'
import { AppendBudget } from '../memory/append-budget.ts'
import { errorNameOf } from './api-error.ts'
import { type BatchLimits, looksQuick, quickLimits, slowLimits } from './client-batches.ts'
import type { Partition } from './partition.ts'
import { ActiveSegmentChecks } from './active-segment-checks.ts'

/** The outcome of an append to one partition. */
export interface PartitionAppendResult {
  readonly errorCode: number
  readonly baseOffset: bigint
  /** The offset after the batch's last record. Only a successful append has it. */
  readonly endOffset?: bigint
  readonly logAppendTimeMs: bigint
  readonly logStartOffset: bigint
  readonly recordErrors?: readonly { readonly batchIndex: number; readonly message: string }[]
  readonly errorMessage?: string
}

export type AppendOptions = Pick<
  LogAppend,
  'origin' | 'requireVerified' | 'transactionVersion' | 'trustsRecords' | 'ignoresRecordSize'
>

export interface ClientAppendOptions extends AppendOptions {
  /** A larger batch is rejected, whatever its topic allows. By default there is no such limit. */
  readonly maxBatchBytes?: number
}

/**
 * The state of a client's batch when `appendFromClient` returns:
 * - a result, if the append is over;
 * - a promise, if the batch has its place in the partition's order and waits for the disk;
 * - a function, if the batch is too expensive to validate on the event loop. Nothing has been
 *   appended, and calling the function does so with the help of a worker thread.
 */
export type ClientAppend =
  | PartitionAppendResult
  | Promise<PartitionAppendResult>
  | (() => Promise<PartitionAppendResult>)

/**
 * The appender's callbacks into the replica manager. A `Partition` is a snapshot, which may be
 * stale after a wait.
 */
export interface AppendHost {
  /** Whether this broker still leads the partition in the role that it had when it was looked up. */
  isLed(partition: Partition): boolean
  /** Whether the partition has had a higher leader epoch since it was looked up. */
  hasNewerEpoch(partition: Partition): boolean
  /** Whether the partition's log is closed because it was deleted or replaced, and not because it failed. */
  isRemoved(partition: Partition): boolean
  onAppended(partition: Partition, info: AppendInfo): void
  onStorageError(partition: Partition, error: unknown): void
}

/** Thrown just before a delayed write, to cancel it because another broker leads by now. */
class NoLongerLed extends Error {}

/** The result for a batch that was rejected before it reached the log. */
export function rejected(error: ErrorName): PartitionAppendResult {
  return {
    errorCode: ERROR_CODES[error],
    baseOffset: -1n,
    logAppendTimeMs: -1n,
    logStartOffset: -1n,
  }
}

const NOT_LEADER = rejected('NOT_LEADER_OR_FOLLOWER')
const NOT_ENOUGH_REPLICAS = rejected('NOT_ENOUGH_REPLICAS')

/** Kafka reports these errors without the log start offset: ReplicaManager.scala, appendRecordsToLeader */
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
 * Appends batches to the partitions that this broker leads, and turns the engine's errors into
 * results. Any other error is a bug, and is thrown.
 *
 * Kafka: core/server/ReplicaManager.scala, appendToLocalLog; Partition.scala, appendRecordsToLeader
 */
export class ReplicaAppender {
  /** The threads that validate and decompress expensive batches. */
  readonly workers = new BatchWorkers()
  readonly #host: AppendHost
  readonly #budget = new AppendBudget()
  readonly #activeSegmentChecks = new ActiveSegmentChecks()

  constructor(host: AppendHost) {
    this.#host = host
  }

  /** Appends one batch synchronously, even if that means waiting for the disk. Coordinators need this. */
  append(
    partition: Partition,
    records: Buffer,
    options: AppendOptions = {},
  ): PartitionAppendResult {
    // A coordinator needs its records on enough replicas, like a producer with acks=all.
    if (options.origin === 'coordinator' && partition.followers?.hasMinIsr === false)
      return NOT_ENOUGH_REPLICAS
    return this.#attempt(partition, () =>
      partition.log.appendAsLeader(records, logAppendOf(partition, options)),
    )
  }

  /**
   * Appends a transaction marker. It returns a promise if the marker has to wait for a flush, a roll
   * or earlier appends. Overtaking those would truncate a batch that is already in the file.
   */
  appendAndFlush(
    partition: Partition,
    records: Buffer,
    options: AppendOptions,
  ): PartitionAppendResult | Promise<PartitionAppendResult> {
    if (partition.followers?.hasMinIsr === false) return NOT_ENOUGH_REPLICAS
    return this.#appendOnLoop(partition, records, logAppendOf(partition, options))
  }

  /**
   * Appends a producer's batch without ever blocking the event loop for long.
   * @param records one batch, which `checkProducedRecords` has accepted
   * @param client if its signal aborts while the batch waits for a worker, the batch is rejected
   */
  appendFromClient(
    partition: Partition,
    records: Buffer,
    options: ClientAppendOptions,
    client?: { readonly signal: AbortSignal },
  ): ClientAppend {
    const { maxBatchBytes = Infinity } = options
    const { log } = partition
    const full = this.#budget.refusalOf(log)
    if (full !== undefined) return this.#failed(partition, full)
    if (looksQuick(records, log.config, maxBatchBytes)) {
      const quick = logAppendOf(partition, options, quickLimits(records, maxBatchBytes))
      try {
        return this.#budget.hold(log, this.#appendOnLoop(partition, records, quick))
      } catch (error) {
        // A batch that has only looked cheap falls through to the worker thread below.
        if (!(error instanceof DecompressedTooLargeError)) throw error
      }
    }
    return () => {
      const slow = logAppendOf(partition, options, slowLimits(maxBatchBytes))
      const appending = this.#budget.holdPrepared(
        log,
        this.workers.forClient(client?.signal, partition.topic),
        (thread) => log.appendPrepared(records, slow, thread, () => this.#beforeWrite(partition)),
      )
      return this.#whenAppended(partition, appending)
    }
  }

  /**
   * Appends a batch that is validated on the event loop.
   * @throws DecompressedTooLargeError if the batch turns out to exceed the limits in `options`
   */
  #appendOnLoop(
    partition: Partition,
    records: Buffer,
    options: Omit<LogAppend, 'bytes'>,
  ): PartitionAppendResult | Promise<PartitionAppendResult> {
    const unwritable = this.#checkWritable(partition)
    if (unwritable !== undefined) return unwritable
    try {
      const info = partition.log.appendAsLeaderAsync(records, options, () =>
        this.#beforeWrite(partition),
      )
      return info instanceof Promise
        ? this.#whenAppended(partition, info)
        : this.#succeeded(partition, info)
    } catch (error) {
      if (error instanceof DecompressedTooLargeError) throw error
      return this.#failed(partition, error)
    }
  }

  /** Whatever the outcome of the append, the partition is checked again first: it may have been deleted or lost meanwhile. */
  #whenAppended(
    partition: Partition,
    appending: Promise<AppendInfo>,
  ): Promise<PartitionAppendResult> {
    return appending.then(
      (info) => this.#attempt(partition, () => info),
      (error: unknown) => this.#checkWritable(partition) ?? this.#failed(partition, error),
    )
  }

  #attempt(partition: Partition, write: () => AppendInfo): PartitionAppendResult {
    try {
      return this.#checkWritable(partition) ?? this.#succeeded(partition, write())
    } catch (error) {
      return this.#failed(partition, error)
    }
  }

  /** @returns the error result if the partition takes no records at all, and otherwise undefined */
  #checkWritable(partition: Partition): PartitionAppendResult | undefined {
    const { log, writeFailure } = partition
    if (!this.#host.isLed(partition) || this.#host.isRemoved(partition)) return NOT_LEADER
    if (writeFailure !== undefined) return resultOfError(writeFailure, log.logStartOffset)
    try {
      if (log.isOpen) this.#activeSegmentChecks.ensureInPlace(log)
      return undefined
    } catch (error) {
      return this.#failed(partition, error)
    }
  }

  /** The log calls this just before it writes a batch that has waited. */
  #beforeWrite(partition: Partition): void {
    // Even a single node raises its epochs when it reopens its metadata log, and a batch of the new epoch may be in the log.
    if (!this.#host.isLed(partition) || this.#host.hasNewerEpoch(partition)) throw new NoLongerLed()
    if (partition.log.isOpen) this.#activeSegmentChecks.ensureInPlace(partition.log)
  }

  #succeeded(partition: Partition, info: AppendInfo): PartitionAppendResult {
    this.#activeSegmentChecks.ensureInPlace(partition.log)
    this.#host.onAppended(partition, info)
    return {
      errorCode: 0,
      baseOffset: info.firstOffset,
      endOffset: info.lastOffset + 1n,
      logAppendTimeMs: info.logAppendTime,
      logStartOffset: info.logStartOffset,
    }
  }

  #failed(partition: Partition, error: unknown): PartitionAppendResult {
    if (error instanceof NoLongerLed) return NOT_LEADER
    if (errorNameOf(error) === 'KAFKA_STORAGE_ERROR') this.#host.onStorageError(partition, error)
    return resultOfError(error, partition.log.logStartOffset)
  }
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

/** @throws the error itself, unless the engine raised it on purpose */
function resultOfError(error: unknown, logStartOffset: bigint): PartitionAppendResult {
  const name = errorNameOf(error)
  const rejection = error instanceof KafkatsError ? error.rejection : undefined
  // The message of an I/O error has a path, which a client must not learn.
  const failure = error instanceof StorageIoError ? undefined : machineFailureOf(error)
  return {
    ...rejected(name),
    ...(failure !== undefined && { errorMessage: failure.message }),
    logStartOffset: WITHOUT_LOG_START.has(name) ? -1n : logStartOffset,
    ...(rejection !== undefined && {
      recordErrors: rejection.records,
      errorMessage: rejection.message,
    }),
  }
}
