/**
 * Turns the errors of the operating system into StorageIoError, and tells them apart by their
 * `errno`.
 */
import { KafkatsError, StorageIoError } from '../../base/errors.ts'
import {
  errorCodeOf,
  systemErrorHint,
  systemErrorReason,
} from '../../base/platform/system-errors.ts'

/** The `errno` name (such as `ENOENT`) of an error from the operating system or of a {@link StorageIoError}; undefined for others. */
export function osErrorCode(error: unknown): string | undefined {
  if (error instanceof StorageIoError) return errorCodeOf(error.cause)
  return error instanceof KafkatsError ? undefined : errorCodeOf(error)
}

/** Whether an error says that the disk is full, or the user's quota is used up. */
export function isOutOfSpace(error: unknown): boolean {
  const code = osErrorCode(error)
  return code === 'ENOSPC' || code === 'EDQUOT'
}

/** Whether an error says that this user lacks the permission. */
export function isPermissionDenied(error: unknown): boolean {
  const code = osErrorCode(error)
  return code === 'EACCES' || code === 'EPERM'
}

/**
 * Makes the {@link StorageIoError} for an operation that the system has refused.
 * @param action the attempted operation as the message words it, such as `open` or `write to`
 */
export function storageIoError(action: string, path: string, cause: unknown): StorageIoError {
  const code = osErrorCode(cause)
  const reason = systemErrorReason(cause)
  const named = code === undefined || reason.includes(code) ? reason : `${reason} (${code})`
  const hint = systemErrorHint(cause)
  return new StorageIoError(`cannot ${action} ${path}: ${named}`, { file: path, hint, cause })
}

/**
 * Makes the error that the operating system would have given, for a simulated file system. Callers
 * tell failures apart by `code`, such as `ENOENT`.
 */
export function systemError(action: string, path: string, code: string): StorageIoError {
  return storageIoError(action, path, Object.assign(new Error(code), { code }))
}

/** Thrown if a sync has failed. Data that was written before it must not be acknowledged. */
export class SyncError extends StorageIoError {
  override readonly name = 'StorageIoError'
}

/** Works as {@link storageIoError} for a failed sync. */
export function syncError(action: string, path: string, cause: unknown): SyncError {
  const { message, hint } = storageIoError(action, path, cause)
  return new SyncError(message, { file: path, hint, cause })
}

/** Runs one file operation, and turns its error into a {@link StorageIoError}. */
export function withStorageIoError<T>(action: string, path: string, operation: () => T): T {
  try {
    return operation()
  } catch (error) {
    throw error instanceof StorageIoError ? error : storageIoError(action, path, error)
  }
}

/** Makes a change that the caller can do without, and ignores its StorageIoError. */
export function tryChange(change: () => void): void {
  try {
    change()
  } catch (error) {
    if (!(error instanceof StorageIoError)) throw error
  }
}

/** Whether an error says that the process or the whole system has no descriptors left. */
export function isOutOfDescriptors(error: unknown): boolean {
  const code = osErrorCode(error)
  return code === 'EMFILE' || code === 'ENFILE'
}
