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

/** Whether the disk, or the part of it that this user may have, is full. */
export function isOutOfSpace(error: unknown): boolean {
  const code = osErrorCode(error)
  return code === 'ENOSPC' || code === 'EDQUOT'
}

/** Whether this user may not do it; another may. */
export function isPermissionDenied(error: unknown): boolean {
  const code = osErrorCode(error)
  return code === 'EACCES' || code === 'EPERM'
}

/**
 * The {@link StorageIoError} for a refused operation.
 * @param action what was tried, such as `open` or `write to`
 */
export function storageIoError(action: string, path: string, cause: unknown): StorageIoError {
  const code = osErrorCode(cause)
  const reason = systemErrorReason(cause)
  const named = code === undefined || reason.includes(code) ? reason : `${reason} (${code})`
  const hint = systemErrorHint(cause)
  return new StorageIoError(`cannot ${action} ${path}: ${named}`, { file: path, hint, cause })
}

/** The error that the operating system would have given, because callers tell failures apart by their codes. */
export function systemError(action: string, path: string, code: string): StorageIoError {
  return storageIoError(action, path, Object.assign(new Error(code), { code }))
}

/** A sync has failed, so what was written before it must not be acknowledged. */
export class SyncError extends StorageIoError {
  override readonly name = 'StorageIoError'
}

/** {@link storageIoError} for a sync. */
export function syncError(action: string, path: string, cause: unknown): SyncError {
  const { message, hint } = storageIoError(action, path, cause)
  return new SyncError(message, { file: path, hint, cause })
}

/** Runs one operation and turns the operating system's refusal into ours. */
export function attempt<T>(action: string, path: string, operation: () => T): T {
  try {
    return operation()
  } catch (error) {
    throw error instanceof StorageIoError ? error : storageIoError(action, path, error)
  }
}

/** Makes a change that the caller can do without if the disk refuses it. */
export function tryChange(change: () => void): void {
  try {
    change()
  } catch (error) {
    if (!(error instanceof StorageIoError)) throw error
  }
}

/** Whether the system has no more descriptors for the process, or for anybody. */
export function isOutOfDescriptors(error: unknown): boolean {
  const code = osErrorCode(error)
  return code === 'EMFILE' || code === 'ENFILE'
}
