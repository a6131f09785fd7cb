/** Helpers for readers that continue after a batch whose records cannot be decoded. */
import {
  CompressionFailedError,
  CorruptBatchError,
  CorruptObjectError,
  InvalidRecordError,
  type KafkatsError,
  UnsupportedCompressionError,
} from '../base/errors.ts'
import { isMachineFailure } from '../base/machine-failure.ts'
import type { Batch } from '../records/batch.ts'

/**
 * Whether an error from reading a batch's records means that the batch is damaged, and not that the
 * machine has failed.
 */
export function isBatchDamage(error: unknown): error is KafkatsError {
  if (isMachineFailure(error)) return false
  return (
    error instanceof CorruptBatchError ||
    error instanceof CorruptObjectError ||
    error instanceof InvalidRecordError ||
    error instanceof CompressionFailedError ||
    error instanceof UnsupportedCompressionError
  )
}

/**
 * Returns the base offset of a batch, or its last offset if the base offset cannot be read. A
 * compressed message of magic 0 or 1 has its base offset only in its records, which may be damaged.
 */
export function knownBaseOffset(batch: Batch): bigint {
  try {
    return batch.baseOffset
  } catch (error) {
    if (!isBatchDamage(error)) throw error
    return batch.lastOffset
  }
}
