/**
 * Classifies errors by who is at fault, so that a `catch` does not report damage or absence where
 * there is none.
 *
 * - A machine failure is a codec that does not load, or a lack of memory, threads or file
 *   descriptors. It says nothing about the data.
 * - A failed read is an I/O error, such as EIO or EACCES, on a file that may well be intact.
 * - Any other `KafkatsError` counts as evidence that the data is absent or damaged.
 */
import {
  CodecUnavailableError,
  KafkatsError,
  ResourceUnavailableError,
  StorageIoError,
  StoreError,
} from './errors.ts'
import {
  errorCodeOf,
  messageOf,
  systemErrorHint,
  systemErrorReason,
} from './platform/system-errors.ts'

const MEMORY_CODES: readonly unknown[] = [
  'ENOMEM',
  'ERR_MEMORY_ALLOCATION_FAILED',
  'ERR_WORKER_OUT_OF_MEMORY',
  'ERR_ZLIB_INITIALIZATION_FAILED',
  'Z_MEM_ERROR',
  'ZSTD_error_memory_allocation',
]
const DESCRIPTOR_OR_THREAD_CODES: readonly unknown[] = [
  'EMFILE',
  'ENFILE',
  'ERR_WORKER_INIT_FAILED',
]
/** Matches the messages of a failed allocation, to which JavaScript engines give no error code. */
const ALLOCATION_FAILED =
  /^(Array buffer allocation failed|Out of memory|WebAssembly\.[\w.]+\(\): (Out of memory|could not allocate|Unable to grow))/

/**
 * The error codes which prove that there is no regular file at a path. Any other system error
 * proves nothing about the file.
 */
const ABSENT_CODES: readonly unknown[] = ['ENOENT', 'ENOTDIR', 'EISDIR', 'ELOOP', 'ENAMETOOLONG']

/** The maximum depth to which an error's chain of causes is followed. The chain may be a cycle. */
const MAX_CAUSES = 8

/**
 * Whether an error, or one of its causes, is a machine failure. The error need not be a
 * `KafkatsError`.
 */
export function isMachineFailure(error: unknown): boolean {
  return findFailure(error) !== undefined
}

/** Whether an error is a machine failure or an I/O error, so that it is worth trying again. */
export function isTransientFailure(error: unknown): boolean {
  return error instanceof StorageIoError || isMachineFailure(error)
}

/** Whether an error concerns only the log that raised it, so that work on other logs may continue. */
export function isLocalToLog(error: unknown): error is KafkatsError {
  return error instanceof KafkatsError && !isTransientFailure(error)
}

/**
 * Whether an error is a `KafkatsError` other than a machine failure, so that a caller may report it
 * and continue. This includes failed reads.
 */
export function isDataError(error: unknown): error is KafkatsError {
  return error instanceof KafkatsError && !isMachineFailure(error)
}

/** Whether a disk or a store has failed to deliver a file that may well be intact, as with EIO or EACCES. */
export function isFailedRead(error: unknown): error is StorageIoError | StoreError {
  if (!isDataError(error)) return false
  if (error instanceof StoreError) return true
  if (!(error instanceof StorageIoError)) return false
  if (error.cause instanceof KafkatsError) return isFailedRead(error.cause)
  // If the cause has no error code, kafkats itself has found that the path is no regular file, or
  // is another file than before.
  const code = errorCodeOf(error.cause)
  return code !== undefined && !ABSENT_CODES.includes(code)
}

/** Whether an error shows that a file is absent or damaged, which neither a failed read nor a failure of the machine does. */
export function isAbsenceOrDamage(error: unknown): error is KafkatsError {
  return isDataError(error) && !isFailedRead(error)
}

/**
 * Calls `read`, and returns undefined if the file is absent or damaged, which `verify` reports. A
 * failed read is thrown, because it says nothing about the file's contents.
 */
export function ifIntact<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (isAbsenceOrDamage(error)) return undefined
    throw error
  }
}

/**
 * Like {@link ifIntact}, but also returns undefined after a failed read. Use it only if no answer
 * and no decision depends on the result: the read is a shortcut with a slower fallback, or it only
 * improves a hint or an estimate.
 */
export function bestEffort<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (isDataError(error)) return undefined
    throw error
  }
}

/**
 * Converts a machine failure to a `KafkatsError` that names its cause. Returns undefined for any
 * other error.
 */
export function machineFailureOf(error: unknown): KafkatsError | undefined {
  const cause = findFailure(error)
  if (cause === undefined) return undefined
  if (error instanceof KafkatsError) return error
  if (cause instanceof KafkatsError) return cause
  if (errorCodeOf(cause) === 'ERR_WORKER_INIT_FAILED') {
    const hint = 'Raise the limits on threads and open files (ulimit -u, ulimit -n).'
    return new ResourceUnavailableError(`no thread can be started (${messageOf(cause)})`, {
      hint,
      cause,
    })
  }
  // Every lack of memory is worded as ENOMEM, whichever code or message it came with.
  const kind = isOutOfMemory(cause) ? { code: 'ENOMEM' } : cause
  const message = `${systemErrorReason(kind)} (${messageOf(cause)})`
  return new ResourceUnavailableError(message, { hint: systemErrorHint(kind), cause })
}

/**
 * Rethrows a machine failure as a `KafkatsError`. Call it first in a `catch` that blames the data
 * for any other error.
 */
export function throwIfMachineFailure(error: unknown): void {
  const failure = machineFailureOf(error)
  if (failure !== undefined) throw failure
}

/** Finds the failure of the machine among an error and its causes. */
function findFailure(error: unknown, depth = 0): object | undefined {
  if (typeof error !== 'object' || error === null || depth > MAX_CAUSES) return undefined
  const isFailure =
    error instanceof KafkatsError
      ? error instanceof CodecUnavailableError || error instanceof ResourceUnavailableError
      : isOutOfMemory(error) || DESCRIPTOR_OR_THREAD_CODES.includes(errorCodeOf(error))
  if (isFailure) return error
  return 'cause' in error ? findFailure(error.cause, depth + 1) : undefined
}

function isOutOfMemory(error: unknown): boolean {
  return MEMORY_CODES.includes(errorCodeOf(error)) || ALLOCATION_FAILED.test(messageOf(error))
}
