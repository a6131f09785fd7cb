import {
  InvalidConfigError,
  KafkatsError,
  NotAPartitionError,
  PartitionLockedError,
  StorageIoError,
} from '../../base/errors.ts'
import type { Advice } from '../../base/hint-parts.ts'
import { isDataError } from '../../base/machine-failure.ts'
import { osErrorCode } from '../../storage/index.ts'

/**
 * Whether an error means that a broker would refuse to load a directory because of its contents.
 * Errors from a lock, a wrong path, an invalid config or the operating system do not count.
 */
export function isLoadRefusal(error: unknown): error is KafkatsError {
  if (!isDataError(error)) return false
  if (
    error instanceof PartitionLockedError ||
    error instanceof NotAPartitionError ||
    error instanceof InvalidConfigError
  ) {
    return false
  }
  return !(error instanceof StorageIoError && osErrorCode(error) !== undefined)
}

/**
 * Thrown if a directory is damaged in a way that the command does not repair. Nothing was changed.
 */
export class RepairRefusedError extends KafkatsError {
  readonly reason: KafkatsError

  constructor(message: string, reason: KafkatsError, hint: Advice | string) {
    super(reason.code, `${message}: ${reason.message}`, {
      kafkaError: reason.kafkaError,
      file: reason.file,
      position: reason.position,
      offset: reason.offset,
      ...(typeof hint === 'string' ? { hint } : hint),
      cause: reason,
    })
    this.reason = reason
  }
}
