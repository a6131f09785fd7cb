/**
 * Helpers with which the group and transaction coordinators append to their internal topics: the
 * translation of append errors for clients, and the division of many records into batches.
 */
import { ERROR_CODES, errorName, type ErrorName } from '../../base/error-codes.ts'
import type { CoordinatorRecord } from '../../kafka/protocol/coordinator-record.ts'
import type { PartitionAppendResult } from '../replicas/replica-appender.ts'

/**
 * Maps the error of a coordinator's append to the error that its client receives. Other errors are
 * passed on unchanged.
 *
 * Kafka: TransactionStateManager.appendTransactionToLog
 */
const ERRORS: Readonly<Partial<Record<ErrorName, ErrorName>>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 'COORDINATOR_NOT_AVAILABLE',
  NOT_ENOUGH_REPLICAS: 'COORDINATOR_NOT_AVAILABLE',
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: 'COORDINATOR_NOT_AVAILABLE',
  REQUEST_TIMED_OUT: 'COORDINATOR_NOT_AVAILABLE',
  NOT_LEADER_OR_FOLLOWER: 'NOT_COORDINATOR',
  KAFKA_STORAGE_ERROR: 'NOT_COORDINATOR',
  MESSAGE_TOO_LARGE: 'UNKNOWN_SERVER_ERROR',
  RECORD_LIST_TOO_LARGE: 'UNKNOWN_SERVER_ERROR',
  INVALID_FETCH_SIZE: 'UNKNOWN_SERVER_ERROR',
}

/** The error that a coordinator's client gets for a failed append to the coordinator's topic. */
export function coordinatorError(name: ErrorName): ErrorName {
  return ERRORS[name] ?? name
}

/**
 * Returns the error that a coordinator's client gets for an append, or undefined if the append
 * succeeded.
 */
export function coordinatorAppendError({
  errorCode,
}: PartitionAppendResult): ErrorName | undefined {
  return errorCode === ERROR_CODES.NONE ? undefined : coordinatorError(errorName(errorCode))
}

/** A generous estimate of the bytes that a record takes in addition to its key and value. */
export const RECORD_OVERHEAD_BYTES = 24
/** A generous estimate of the bytes that a batch takes in addition to its records. */
const HEADER_BYTES = 64

/** How {@link appendInBatches} writes. */
export interface Batching<Item> {
  /** The maximum estimated size of a batch. A batch with a single record may be larger. */
  readonly maxBytes: number
  /**
   * Returns the record for an item, or undefined if the item needs no record any more. It is called
   * in the step that appends the record, so it sees the current state.
   */
  readonly recordOf: (item: Item) => CoordinatorRecord | undefined
  /**
   * Appends one batch of records, which were made from `items`. Returns false to stop before the
   * next batch.
   */
  readonly append: (records: readonly CoordinatorRecord[], items: readonly Item[]) => boolean
}

/**
 * Appends a record for each item, in as many batches as necessary, so the records are not written
 * atomically. An append may wait for the disk, so the generator yields between batches to let other
 * work run.
 * @returns false if `append` stopped the work
 */
export function* appendInBatches<Item>(
  items: readonly Item[],
  { maxBytes, recordOf, append }: Batching<Item>,
): Generator<void, boolean, void> {
  for (let next = 0; next < items.length;) {
    if (next > 0) yield
    const records: CoordinatorRecord[] = []
    const batchItems: Item[] = []
    for (let bytes = HEADER_BYTES; next < items.length; next++) {
      const item = items[next] as Item
      const record = recordOf(item)
      if (record === undefined) continue
      bytes += RECORD_OVERHEAD_BYTES + record.key.length + (record.value?.length ?? 0)
      if (records.length > 0 && bytes > maxBytes) break
      records.push(record)
      batchItems.push(item)
    }
    if (records.length > 0 && !append(records, batchItems)) return false
  }
  return true
}
