import type { ErrorName } from '../../base/error-codes.ts'

/**
 * The first version of AddPartitionsToTxn, AddOffsetsToTxn and EndTxn that returns PRODUCER_FENCED.
 * Earlier versions return INVALID_PRODUCER_EPOCH.
 */
const FENCED_VERSION = 2

/**
 * Translates PRODUCER_FENCED for a version of those APIs that does not know it. Other errors are
 * returned unchanged.
 */
export function fencedError(error: ErrorName, apiVersion: number): ErrorName {
  return error === 'PRODUCER_FENCED' && apiVersion < FENCED_VERSION
    ? 'INVALID_PRODUCER_EPOCH'
    : error
}
