import { freeMemoryBytes, usableCores, usableThreads } from '../../../base/platform/cores.ts'

/** More workers would wait for the command, which writes all output. */
const MAX_WORKERS = 8
const WORKER_MEMORY_BYTES = 100_000_000
/** The rest of the free memory is left to the command itself, and to a broker beside it. */
const MEMORY_SHARE = 1 / 2
/** A worker has to start and compile the code again, which pays only for so many bytes of records. */
const RECORD_BYTES_PER_WORKER = 256 * 1024 * 1024

/** How many workers the machine allows beside the command's thread. @param asked the threads that the user wants in all */
export function allowedWorkers(asked: number | undefined, root = '/'): number {
  if (asked !== undefined) return usableThreads(asked, root) - 1
  const byMemory = Math.floor((freeMemoryBytes(root) * MEMORY_SHARE) / WORKER_MEMORY_BYTES)
  return Math.min(MAX_WORKERS, usableCores(root) - 1, byMemory)
}

/** How many workers a job can use. */
export function usefulWorkers(recordBytes: number): number {
  return Math.floor(recordBytes / RECORD_BYTES_PER_WORKER)
}
