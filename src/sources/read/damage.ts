import {
  CompressionFailedError,
  CorruptBatchError,
  CorruptObjectError,
  InvalidRecordError,
  type KafkatsError,
  UnsupportedCompressionError,
} from '../../base/errors.ts'
import { isMachineFailure } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'

/** What a damaged batch throws when its records are read. */
export function isDamage(error: unknown): error is KafkatsError {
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
 * The base offset of a batch, or its last offset if the first is unknown. A compressed message of
 * format 0 or 1 has its base offset only in its records, which may be damaged.
 */
export function knownBaseOffset(batch: Batch): bigint {
  try {
    return batch.baseOffset
  } catch (error) {
    if (!isDamage(error)) throw error
    return batch.lastOffset
  }
}
