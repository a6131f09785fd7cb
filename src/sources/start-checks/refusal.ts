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

/** Whether an error means that a directory cannot be loaded, rather than that it is locked or was named wrongly. */
export function isRefusal(error: unknown): error is KafkatsError {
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

/** A directory is damaged in a way that the command does not repair; nothing was changed. */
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
