import {
  CompressionFailedError,
  CorruptBatchError,
  CorruptObjectError,
  InvalidRecordError,
  type KafkatsError,
  UnsupportedCompressionError,
} from '../../base/errors.ts'
import { isMachineFailure } from '../../base/machine-failure.ts'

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
