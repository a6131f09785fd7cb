/** Converts the state of a transactional id from and to its record in `__transaction_state`. */
import { InvalidRecordError } from '../../base/errors.ts'
import {
  readTransactionRecord,
  writeTransactionRecord,
  type CoordinatorRecord,
} from '../../kafka/protocol/coordinator-record.ts'
import type { TransactionLogValue } from '../../kafka/protocol/messages/transaction-log-value.ts'
import { NO_PARTITIONS, stateId, stateOfId, type Transaction } from './transaction.ts'

/**
 * The status of a deleted id. It is accepted in a record, although Kafka writes a tombstone
 * instead.
 */
const DEAD = 6

/** A decoded record of `__transaction_state`. */
export interface ReadTransaction {
  readonly transactionalId: string
  /** The id's state, or undefined if the record deletes the id. */
  readonly transaction: Transaction | undefined
}

/**
 * Encodes the state of a transactional id in the bytes that Kafka 4.1 writes. The previous producer
 * id is written only if it differs, and the next one only if there is one. Kafka 4.1 omits both but
 * reads them, and 4.3 writes them.
 * @param level the feature level of `transaction.version`. At 0 the value has version 0, which
 * stores neither those two ids nor the client's transaction version.
 */
export function transactionRecord(transaction: Transaction, level: number): CoordinatorRecord {
  const { transactionalId, producerId, previousProducerId, state, partitions } = transaction
  const isFlexible = level >= 1
  const value: TransactionLogValue = {
    producerId,
    previousProducerId: isFlexible && previousProducerId !== producerId ? previousProducerId : -1n,
    nextProducerId: isFlexible ? transaction.nextProducerId : -1n,
    producerEpoch: transaction.producerEpoch,
    nextProducerEpoch: -1,
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStatus: stateId(state),
    transactionPartitions:
      state === 'Empty'
        ? null
        : Array.from(partitions, ([topic, indexes]) => ({ topic, partitionIds: [...indexes] })),
    transactionLastUpdateTimestampMs: transaction.lastUpdateMs,
    transactionStartTimestampMs: transaction.startMs,
    clientTransactionVersion: isFlexible ? transaction.clientVersion : 0,
  }
  return writeTransactionRecord({ key: { transactionalId }, value }, isFlexible ? 1 : 0)
}

export function transactionTombstone(transactionalId: string): CoordinatorRecord {
  return writeTransactionRecord({ key: { transactionalId }, value: null }, 0)
}

/**
 * Decodes a record of `__transaction_state`.
 * @throws UnsupportedVersionError for a key or value that a newer Kafka wrote, and
 * MalformedMessageError or InvalidRecordError for bytes that no Kafka wrote
 */
export function readTransaction(record: CoordinatorRecord): ReadTransaction {
  const { key, value } = readTransactionRecord(record)
  const { transactionalId } = key
  if (value === null || value.transactionStatus === DEAD) {
    return { transactionalId, transaction: undefined }
  }
  const state = stateOfId(value.transactionStatus)
  if (state === undefined) {
    throw new InvalidRecordError(
      `the transactional id ${transactionalId} is in state ${value.transactionStatus}, which Kafka does not have`,
    )
  }
  const partitions = value.transactionPartitions?.map(
    ({ topic, partitionIds }) => [topic, new Set(partitionIds)] as const,
  )
  const transaction: Transaction = {
    transactionalId,
    producerId: value.producerId,
    previousProducerId: value.previousProducerId,
    nextProducerId: value.nextProducerId,
    producerEpoch: value.producerEpoch,
    lastProducerEpoch: -1,
    timeoutMs: value.transactionTimeoutMs,
    state,
    partitions: partitions === undefined ? NO_PARTITIONS : new Map(partitions),
    startMs: value.transactionStartTimestampMs,
    lastUpdateMs: value.transactionLastUpdateTimestampMs,
    clientVersion: value.clientTransactionVersion >= 2 ? 2 : 0,
  }
  return { transactionalId, transaction }
}
