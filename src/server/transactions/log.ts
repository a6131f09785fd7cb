import type { ErrorName } from '../../base/error-codes.ts'
import type { CoordinatorRecord } from '../../protocol/coordinator-record.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { coordinatorPartition } from '../../internal-topics/coordinator-partition.ts'
import { appendInBatches, coordinatorAppendError, coordinatorError } from '../coordinator/append.ts'
import { type CoordinatorLogReader, weightOf } from '../coordinator/log-reader.ts'
import { readTransaction, transactionTombstone, type ReadTransaction } from './records.ts'
import type { Transaction } from './transaction.ts'
import { CoordinatorLog, type CoordinatorLogOptions } from '../coordinator/log.ts'
import { TRANSACTIONS_TOPIC } from '../../internal-topics/internal-topics.ts'

/** The one type of key there is; records of others are skipped. */
const TRANSACTION_KEY = 0
/** Tombstones are gathered into batches of about this size. */
const TOMBSTONE_BATCH_BYTES = 65_536

/**
 * The partitions of `__transaction_state`: which one a transactional id belongs to, and how its records are written and
 * read back.
 *
 * Kafka: coordinator/transaction/TransactionStateManager.scala, TransactionLog.scala
 */
export class TransactionLog extends CoordinatorLog {
  constructor(options: CoordinatorLogOptions) {
    super(TRANSACTIONS_TOPIC, options)
  }

  /** @returns undefined if the topic does not exist */
  partitionFor(transactionalId: string): number | undefined {
    const count = this.partitionCount
    return count === 0 ? undefined : coordinatorPartition(transactionalId, count)
  }

  /** The epoch that markers carry, so that a log can fence a coordinator that was replaced. */
  coordinatorEpoch(partition: number): number {
    const target = this.target(partition)
    return typeof target === 'string' ? -1 : target.leaderEpoch
  }

  /** Infinite if nothing is appended to the partition here. */
  #maxBatchBytes(partition: number): number {
    const target = this.target(partition)
    return typeof target === 'string' ? Infinity : target.log.config.maxMessageBytes
  }

  /** Whether the names of the topics alone are more than a batch may have. A record of megabytes takes long to write. */
  isTooLarge(partition: number, { partitions }: Transaction): boolean {
    let bytes = 0
    for (const topic of partitions.keys()) bytes += topic.length
    return bytes > this.#maxBatchBytes(partition)
  }

  /**
   * Appends one record as one batch.
   * @param spareBytes the batch has to stay so far below `max.message.bytes`
   * @returns the error for the client, undefined if the record is in the log
   */
  append(partition: number, record: CoordinatorRecord, spareBytes = 0): ErrorName | undefined {
    return this.#append(partition, [record], spareBytes)
  }

  /**
   * Appends tombstones, a batch in each step, until one fails.
   * @param isDoomed asked in the step that writes
   */
  *appendTombstones(
    partition: number,
    transactions: readonly Transaction[],
    isDoomed: (transaction: Transaction) => boolean,
    onGone: (transaction: Transaction) => void,
  ): Generator<void, void, void> {
    yield* appendInBatches(transactions, {
      mostBytes: Math.min(TOMBSTONE_BATCH_BYTES, this.#maxBatchBytes(partition)),
      recordOf: (each) => (isDoomed(each) ? transactionTombstone(each.transactionalId) : undefined),
      append: (records, gone) => {
        if (this.#append(partition, records) !== undefined) return false
        for (const each of gone) onGone(each)
        return true
      },
    })
  }

  #append(
    partition: number,
    records: readonly CoordinatorRecord[],
    spareBytes = 0,
  ): ErrorName | undefined {
    const target = this.target(partition)
    if (typeof target === 'string') return coordinatorError(target)
    const timestamp = BigInt(this.clock.now())
    const builder = new BatchBuilder()
    for (const record of records) builder.append(timestamp, record)
    const batch = builder.build()
    if (batch === undefined) return 'UNKNOWN_SERVER_ERROR'
    if (batch.length + spareBytes > target.log.config.maxMessageBytes)
      return coordinatorError('MESSAGE_TOO_LARGE')
    return coordinatorAppendError(this.replicas.append(target, batch, { origin: 'coordinator' }))
  }

  /**
   * Reads a partition from its log start to its log end: what the coordinator wrote counts, whether or not the high watermark
   * of a checkpoint covers it. The reader throws UnsupportedVersionError, InvalidRecordError or CorruptBatchError for records
   * that cannot be read: an id whose newest state is unknown cannot be coordinated.
   * @param onRecord gets undefined for a marker, which clients can have written here, and for an empty batch
   */
  reader(
    partition: number,
    onRecord: (read: ReadTransaction | undefined, weight: number) => void,
  ): CoordinatorLogReader {
    return this.readerOf(partition, () => 'log_end', {
      onBatch: (batch) => {
        batch.ensureValid()
        const hasRecords = !batch.isControl && batch.count !== 0
        if (!hasRecords) onRecord(undefined, 1)
        return hasRecords
      },
      onRecord: (_, { key, value }) => {
        if (key === null || key.length < 2 || key.readInt16BE(0) !== TRANSACTION_KEY) return
        onRecord(readTransaction({ key, value }), weightOf({ key, value }))
      },
    })
  }
}
