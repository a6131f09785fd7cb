/**
 * Decides whether an error is a failure of the machine: a codec that does not load, or a lack of memory, threads or
 * descriptors. Such an error says nothing about the data, so a `catch` asks here before it concludes damage or absence.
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
const OTHER_CODES: readonly unknown[] = ['EMFILE', 'ENFILE', 'ERR_WORKER_INIT_FAILED']
/** JavaScript engines give a failed allocation no code. */
const ALLOCATION_FAILED =
  /^(Array buffer allocation failed|Out of memory|WebAssembly\.[\w.]+\(\): (Out of memory|could not allocate|Unable to grow))/

/** These codes prove that a path holds no regular file. Any other refusal of the system proves nothing about the file. */
const ABSENT_CODES: readonly unknown[] = ['ENOENT', 'ENOTDIR', 'EISDIR', 'ELOOP', 'ENAMETOOLONG']

/** Causes may form a cycle. */
const MAX_CAUSES = 8

/** Whether the machine has caused an error, of kafkats or of anybody else. */
export function isMachineFailure(error: unknown): boolean {
  return findFailure(error) !== undefined
}

/** Whether the machine or its disk has kept a log from being read, so that it is worth trying again. */
export function isTransientFailure(error: unknown): boolean {
  return error instanceof StorageIoError || isMachineFailure(error)
}

/** Whether an error concerns only the log that raised it, so that work on other logs may continue. */
export function isOfOneLog(error: unknown): error is KafkatsError {
  return error instanceof KafkatsError && !isTransientFailure(error)
}

/** Whether kafkats has raised an error about the data or its file, so that a caller may report that and continue. */
export function isDataError(error: unknown): error is KafkatsError {
  return error instanceof KafkatsError && !isMachineFailure(error)
}

/** Whether a disk or a store has failed to deliver a file that may well be intact, as with EIO or EACCES. */
export function isFailedRead(error: unknown): error is StorageIoError | StoreError {
  if (!isDataError(error)) return false
  if (error instanceof StoreError) return true
  if (!(error instanceof StorageIoError)) return false
  if (error.cause instanceof KafkatsError) return isFailedRead(error.cause)
  // Without a code, kafkats has itself found that the path holds no regular file, or another file than before.
  const code = errorCodeOf(error.cause)
  return code !== undefined && !ABSENT_CODES.includes(code)
}

/** Whether an error shows that a file is absent or damaged, which neither a failed read nor a failure of the machine does. */
export function isAbsenceOrDamage(error: unknown): error is KafkatsError {
  return isDataError(error) && !isFailedRead(error)
}

/**
 * Returns undefined if a file is absent or damaged, which is for `verify` to report. A failed read is thrown, because it says nothing
 * about what the file holds.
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
 * Returns undefined also after a failed read. This is only right if no answer and no decision depends on the result: the read is a
 * shortcut with a slower way behind it, or it only improves a hint or an estimate.
 */
export function bestEffort<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (isDataError(error)) return undefined
    throw error
  }
}

/** A failure of the machine as an error that names its cause; undefined for any other error. */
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
  const kind = isOutOfMemory(cause) ? { code: 'ENOMEM' } : cause
  const message = `${systemErrorReason(kind)} (${messageOf(cause)})`
  return new ResourceUnavailableError(message, { hint: systemErrorHint(kind), cause })
}

/** Begins a `catch` that blames the data for whatever else was thrown. */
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
      : isOutOfMemory(error) || OTHER_CODES.includes(errorCodeOf(error))
  if (isFailure) return error
  return 'cause' in error ? findFailure(error.cause, depth + 1) : undefined
}

function isOutOfMemory(error: unknown): boolean {
  return MEMORY_CODES.includes(errorCodeOf(error)) || ALLOCATION_FAILED.test(messageOf(error))
}
