import {
  CompressionFailedError,
  CorruptBatchError,
  CorruptObjectError,
  InvalidRecordError,
  type KafkatsError,
  UnsupportedCompressionError,
} from '../../errors.ts'

/** What a damaged batch throws when its records are read. */
export function isDamage(error: unknown): error is KafkatsError {
  return (
    error instanceof CorruptBatchError ||
    error instanceof CorruptObjectError ||
    error instanceof InvalidRecordError ||
    error instanceof CompressionFailedError ||
    error instanceof UnsupportedCompressionError
  )
}
