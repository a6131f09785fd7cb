import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { readGroupRecord, type CoordinatorRecord } from '../../kafka/protocol/coordinator-record.ts'
import type { GroupRecord } from '../../kafka/protocol/messages/group-records.ts'
import type { Batch } from '../../records/batch.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { readEndTransactionMarker } from '../../records/control-record.ts'
import type { LogRecord } from '../../records/record.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { coordinatorAppendError, coordinatorError } from '../coordinator/append.ts'
import type { Isolation, VerificationGuard } from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { CoordinatorLogReader } from '../coordinator/log-reader.ts'
import { coordinatorPartition } from '../../kafka/internal-topics/coordinator-partition.ts'
import { CoordinatorLog, type CoordinatorLogOptions } from '../coordinator/log.ts'
import type { Partition } from '../replicas/partition.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'

const VERIFICATION = 'transaction.partition.verification.enable'
/** The number of bytes that are encoded into a batch between two pauses. */
const BYTES_PER_STEP = 8192
/**
 * The maximum size of a batch with several records, even if the topic allows more. A batch is
 * appended without a pause, and a small request can produce a large one.
 */
const MAX_BATCH_BYTES = 8 * 1024 * 1024
/**
 * The maximum size of a classic group's record, which is written again each time that a static
 * member returns.
 */
const MAX_RECORD_BYTES = 16 * 1024 * 1024
/** The size of an offset's tombstone, without the group id and the topic name. */
const TOMBSTONE_BYTES = 17

/** The error that a client receives if its records do not fit a batch. */
export const TOO_LARGE = coordinatorError('MESSAGE_TOO_LARGE')

/**
 * The result of {@link GroupLog.build}: an encoded batch that is not appended yet, the error for
 * the client, or undefined if there is nothing to write.
 */
export type GroupBatch =
  | { readonly bytes: Buffer; readonly isTransactional: boolean; readonly isLoneTombstone: boolean }
  | ErrorName
  | undefined

/** An item that is read from a partition of `__consumer_offsets`, in log order. */
export type GroupEvent =
  | {
      readonly kind: 'record'
      readonly record: GroupRecord
      readonly raw: CoordinatorRecord
      readonly offset: bigint
      /**
       * The producer of the transaction that the record belongs to, or undefined if the record
       * takes effect at once.
       */
      readonly producerId: bigint | undefined
    }
  | {
      readonly kind: 'marker'
      readonly producerId: bigint
      readonly outcome: 'COMMIT' | 'ABORT'
    }
  /** A batch without records. Compaction keeps one for each producer. */
  | { readonly kind: 'empty batch' }

/** The offset of the first written record, or the error for the client. */
export type GroupAppend = { readonly baseOffset: bigint } | ErrorName

/**
 * The partitions of `__consumer_offsets`: which partition holds a group, how its records are appended, and how they
 * are read back.
 *
 * Kafka: coordinator/common/runtime/CoordinatorRuntime.java, core/coordinator/group/CoordinatorLoaderImpl.scala
 */
export class GroupLog extends CoordinatorLog {
  /**
   * Whether the broker is read-only. Appends then succeed without writing, so changes exist only in
   * memory.
   */
  readonly #readOnly: boolean
  readonly #config: BrokerConfig

  constructor(
    options: CoordinatorLogOptions & { readonly readOnly: boolean; readonly config: BrokerConfig },
  ) {
    super(OFFSETS_TOPIC, options)
    this.#config = options.config
    this.#readOnly = options.readOnly
  }

  get isReadOnly(): boolean {
    return this.#readOnly
  }

  /**
   * The number of partitions. Until the topic exists, this is the number that it will be created
   * with.
   */
  override get partitionCount(): number {
    return super.partitionCount || this.#config.number('offsets.topic.num.partitions')
  }

  partitionFor(groupId: string): number {
    return coordinatorPartition(groupId, this.partitionCount)
  }

  /** A read-only broker serves every partition, because it writes to none. */
  override serves(partition: number): boolean {
    return this.#readOnly || super.serves(partition)
  }

  /** Whether this broker leads the partition, even if its log is offline. */
  isLedHere(partition: number): boolean {
    const target = this.target(partition)
    return typeof target !== 'string' || target === 'KAFKA_STORAGE_ERROR'
  }

  /**
   * Returns the size limit for a batch of the partition. A read-only broker has a limit too,
   * because it builds records although it does not append them.
   */
  maxBatchBytes(partition: number): number {
    const target = this.target(partition)
    return this.#readOnly || typeof target === 'string'
      ? MAX_RECORD_BYTES
      : Math.min(target.log.config.maxMessageBytes, MAX_RECORD_BYTES)
  }

  /**
   * Returns a number of offset tombstones that is certain not to fit in one batch together with
   * their group's tombstone.
   */
  tombstoneLimit(partition: number): number {
    return (
      Math.floor(Math.min(this.maxBatchBytes(partition), MAX_BATCH_BYTES) / TOMBSTONE_BYTES) + 1
    )
  }

  /** Appends records atomically, in one batch. */
  append(partition: number, records: readonly CoordinatorRecord[]): GroupAppend {
    return this.appendBatch(
      partition,
      runToCompletion(this.build(partition, records, (record) => record)),
    )
  }

  /**
   * Builds a batch with a record for each item. It stops as soon as the batch is too large, because
   * each record repeats the group id, so a small request can produce gigabytes. A single tombstone
   * is never too large, since the log has accepted the larger record that it deletes.
   * @param producer the producer whose transaction the records belong to, if any
   */
  *build<Item>(
    partition: number,
    items: readonly Item[],
    recordOf: (item: Item) => CoordinatorRecord,
    producer?: { readonly producerId: bigint; readonly producerEpoch: number },
  ): Steps<GroupBatch> {
    if (this.#readOnly || items.length === 0) return undefined
    const target = this.target(partition)
    if (typeof target === 'string') return coordinatorError(target)
    const { maxMessageBytes } = target.log.config
    const maxBytes = items.length > 1 ? Math.min(maxMessageBytes, MAX_BATCH_BYTES) : maxMessageBytes
    const timestamp = BigInt(this.clock.now())
    const builder = new BatchBuilder({
      // Every batch begins at sequence 0, because the log does not check the sequences of a
      // coordinator's appends.
      baseSequence: 0,
      ...(producer !== undefined && { ...producer, isTransactional: true }),
    })
    let pauseAt = BYTES_PER_STEP
    let isLoneTombstone = false
    for (const item of items) {
      const record = recordOf(item)
      builder.append(timestamp, record)
      isLoneTombstone = items.length === 1 && record.value === null
      if (builder.uncompressedSize > maxBytes && !isLoneTombstone) return TOO_LARGE
      if (builder.uncompressedSize < pauseAt) continue
      pauseAt = builder.uncompressedSize + BYTES_PER_STEP
      yield
    }
    const bytes = builder.build()
    // A batch that was large enough for a pause also gets one before its append.
    if (pauseAt > BYTES_PER_STEP) yield
    return bytes && { bytes, isTransactional: producer !== undefined, isLoneTombstone }
  }

  /**
   * Appends the result of {@link build}. The base offset is −1 if there was nothing to write.
   * @param guard the guard from the verification of a transactional batch, which the log checks if
   * verification is enabled
   */
  appendBatch(
    partition: number,
    batch: GroupBatch,
    guard: VerificationGuard | true = true,
  ): GroupAppend {
    // The build has returned an error, or undefined because there is nothing to write.
    if (typeof batch !== 'object') return batch ?? { baseOffset: -1n }
    const target = this.target(partition)
    if (typeof target === 'string') return coordinatorError(target)
    const appended = this.replicas.append(target, batch.bytes, {
      origin: 'coordinator',
      trustsRecords: true,
      ignoresRecordSize: batch.isLoneTombstone,
      requireVerified: batch.isTransactional && this.#config.boolean(VERIFICATION) && guard,
    })
    return coordinatorAppendError(appended) ?? { baseOffset: appended.baseOffset }
  }

  /**
   * Returns a reader that passes a partition's events to `onEvent`. It reads up to the high
   * watermark, or to the log end if the partition has followers, because a new leader's high
   * watermark catches up only later. Records of unknown types and damaged records are skipped, and
   * `onDamage` is called for the latter.
   */
  reader(
    partition: number,
    onEvent: (event: GroupEvent) => void,
    onDamage: (error: unknown) => void,
  ): CoordinatorLogReader {
    return this.readerOf(partition, isolationOf, {
      onBatch: ({ count }) => {
        if (count === 0) onEvent({ kind: 'empty batch' })
        return count !== 0
      },
      onRecord: (batch, record) => {
        try {
          const event = eventOf(batch, record)
          if (event !== undefined) onEvent(event)
        } catch (error) {
          throwIfMachineFailure(error)
          onDamage(error)
        }
      },
    })
  }
}

function isolationOf({ followers }: Partition): Isolation {
  return followers === undefined ? 'read_uncommitted' : 'log_end'
}

function eventOf(batch: Batch, logRecord: LogRecord): GroupEvent | undefined {
  const { producerId, isTransactional } = batch
  if (batch.isControl) {
    const marker = readEndTransactionMarker(logRecord)
    return marker && { kind: 'marker', producerId, outcome: marker.type }
  }
  const { offset, key, value } = logRecord
  const record = key === null ? undefined : readGroupRecord({ key, value })
  if (key === null || record === undefined) return undefined
  const owner = isTransactional ? producerId : undefined
  return { kind: 'record', record, raw: { key, value }, offset, producerId: owner }
}
