import { ERROR_CODES, errorName, type ErrorName } from '../../error-codes.ts'
import type { CoordinatorRecord } from '../../protocol/coordinator-record.ts'
import type { AppendResult } from './manager.ts'

/** Errors of an append by a coordinator as its clients learn them. Kafka: TransactionStateManager.appendTransactionToLog */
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

/** @returns undefined for an append that succeeded */
export function coordinatorAppendError({ errorCode }: AppendResult): ErrorName | undefined {
  return errorCode === ERROR_CODES.NONE ? undefined : coordinatorError(errorName(errorCode))
}

/** Of a record beside its key and value, and of a batch beside its records, generously. */
const RECORD_BYTES = 24
const HEADER_BYTES = 64

/**
 * Appends records in as many batches as they need, until one fails.
 * @param mostBytes of a batch with more than one record
 * @param append returns whether the batch is in the log
 * @returns how many records are
 */
export function appendInBatches(
  records: readonly CoordinatorRecord[],
  mostBytes: number,
  append: (some: readonly CoordinatorRecord[]) => boolean,
): number {
  let done = 0
  let bytes = HEADER_BYTES
  for (const [i, { key, value }] of records.entries()) {
    const size = RECORD_BYTES + key.length + (value?.length ?? 0)
    if (i > done && bytes + size > mostBytes) {
      if (!append(records.slice(done, i))) return done
      done = i
      bytes = HEADER_BYTES
    }
    bytes += size
  }
  return done < records.length && append(records.slice(done)) ? records.length : done
}
