import { ERROR_CODES, errorName, type ErrorName } from '../../base/error-codes.ts'
import type { CoordinatorRecord } from '../../protocol/coordinator-record.ts'
import type { AppendResult } from '../replicas/replica-appender.ts'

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
export const RECORD_BYTES = 24
const HEADER_BYTES = 64

/** How {@link appendInBatches} writes. */
export interface Batching<Item> {
  /** Of a batch with more than one record. */
  readonly mostBytes: number
  /** Asked in the step that appends it. @returns undefined for an item that needs no record any more */
  readonly recordOf: (item: Item) => CoordinatorRecord | undefined
  /** @returns whether to go on */
  readonly append: (records: readonly CoordinatorRecord[], items: readonly Item[]) => boolean
}

/**
 * Appends records that need not go together. Each batch may wait for the disk, and has a step of its own.
 * @returns false if `append` has ended it
 */
export function* appendInBatches<Item>(
  items: readonly Item[],
  { mostBytes, recordOf, append }: Batching<Item>,
): Generator<void, boolean, void> {
  for (let next = 0; next < items.length;) {
    if (next > 0) yield
    const records: CoordinatorRecord[] = []
    const taken: Item[] = []
    for (let bytes = HEADER_BYTES; next < items.length; next++) {
      const item = items[next] as Item
      const record = recordOf(item)
      if (record === undefined) continue
      bytes += RECORD_BYTES + record.key.length + (record.value?.length ?? 0)
      if (records.length > 0 && bytes > mostBytes) break
      records.push(record)
      taken.push(item)
    }
    if (records.length > 0 && !append(records, taken)) return false
  }
  return true
}
