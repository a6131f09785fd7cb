import type { ErrorName } from '../../base/error-codes.ts'

/**
 * From this version on, these APIs return PRODUCER_FENCED. Earlier versions return
 * INVALID_PRODUCER_EPOCH.
 */
const FENCED_VERSION = 2

/** The name by which a version of these apis knows an error. */
export function fencedError(error: ErrorName, apiVersion: number): ErrorName {
  return error === 'PRODUCER_FENCED' && apiVersion < FENCED_VERSION
    ? 'INVALID_PRODUCER_EPOCH'
    : error
}
