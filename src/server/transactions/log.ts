import type { ErrorName } from '../../base/error-codes.ts'
import type { CoordinatorRecord } from '../../kafka/protocol/coordinator-record.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { coordinatorPartition } from '../../kafka/internal-topics/coordinator-partition.ts'
import { appendInBatches, coordinatorAppendError, coordinatorError } from '../coordinator/append.ts'
import { type CoordinatorLogReader, weightOf } from '../coordinator/log-reader.ts'
import { readTransaction, transactionTombstone, type ReadTransaction } from './records.ts'
import type { Transaction } from './transaction.ts'
import { CoordinatorLog, type CoordinatorLogOptions } from '../coordinator/log.ts'
import { TRANSACTIONS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'

/** The only known type of record key. Records with other types are skipped. */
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

  /** Returns the partition that holds an id's records, or undefined if the topic does not exist. */
  partitionFor(transactionalId: string): number | undefined {
    const count = this.partitionCount
    return count === 0 ? undefined : coordinatorPartition(transactionalId, count)
  }

  /**
   * Returns the epoch that markers carry, so that a log can fence a coordinator that was replaced.
   * It is the partition's leader epoch, or −1 if this broker does not serve the partition.
   */
  coordinatorEpoch(partition: number): number {
    const target = this.target(partition)
    return typeof target === 'string' ? -1 : target.leaderEpoch
  }

  /** Returns the partition's `max.message.bytes`, or Infinity if this broker does not serve it. */
  #maxBatchBytes(partition: number): number {
    const target = this.target(partition)
    return typeof target === 'string' ? Infinity : target.log.config.maxMessageBytes
  }

  /**
   * Whether a transaction's topic names alone exceed the size of a batch. This cheap check avoids
   * encoding a record of megabytes that would be refused.
   */
  isTooLarge(partition: number, { partitions }: Transaction): boolean {
    let bytes = 0
    for (const topic of partitions.keys()) bytes += topic.length
    return bytes > this.#maxBatchBytes(partition)
  }

  /**
   * Appends one record as one batch.
   * @param spareBytes the margin by which the batch must stay below `max.message.bytes`
   * @returns the error for the client, or undefined if the record is in the log
   */
  append(partition: number, record: CoordinatorRecord, spareBytes = 0): ErrorName | undefined {
    return this.#append(partition, [record], spareBytes)
  }

  /**
   * Appends the tombstones of transactional ids, a batch in each step, until an append fails.
   * @param shouldDelete is called for each id in the step that writes, because the id may be used
   * again between steps
   * @param onGone is called for each id whose tombstone has been written
   */
  *appendTombstones(
    partition: number,
    transactions: readonly Transaction[],
    shouldDelete: (transaction: Transaction) => boolean,
    onGone: (transaction: Transaction) => void,
  ): Generator<void, void, void> {
    yield* appendInBatches(transactions, {
      maxBytes: Math.min(TOMBSTONE_BATCH_BYTES, this.#maxBatchBytes(partition)),
      recordOf: (each) =>
        shouldDelete(each) ? transactionTombstone(each.transactionalId) : undefined,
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
   * Returns a reader of a partition from its log start to its log end. Everything that the
   * coordinator wrote counts, whether or not the checkpointed high watermark covers it. The reader
   * throws UnsupportedVersionError, InvalidRecordError or CorruptBatchError for records that cannot
   * be read, because an id whose newest state is unknown cannot be coordinated.
   * @param onRecord receives each record with its cost for the loader. It gets undefined for an
   * empty batch, and for a marker, which a client may have written here.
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
