import {
  InvalidConfigError,
  KafkatsError,
  NotAPartitionError,
  PartitionLockedError,
  StorageIoError,
} from '../../errors.ts'
import { osErrorCode } from '../../storage/index.ts'

/** Whether an error means that a directory cannot be loaded, rather than that it is locked or was named wrongly. */
export function isRefusal(error: unknown): error is KafkatsError {
  if (!(error instanceof KafkatsError)) return false
  if (
    error instanceof PartitionLockedError ||
    error instanceof NotAPartitionError ||
    error instanceof InvalidConfigError
  ) {
    return false
  }
  return !(error instanceof StorageIoError && osErrorCode(error) !== undefined)
}
