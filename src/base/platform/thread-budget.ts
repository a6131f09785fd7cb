/**
 * Decides how many threads a job may use. The workers of all jobs of the process share one part of
 * the free memory. Whether a job is large enough for threads is for that job to say.
 */
import { freeMemoryBytes, limitsAddressSpace, usableCores } from './machine-limits.ts'
import type { WorkerName } from './worker-entry.ts'

/**
 * The share of the free memory that workers may use. The rest is left to the command's own thread,
 * and to a broker on the same machine.
 */
const MEMORY_SHARE = 1 / 2

interface WorkerNeeds {
  readonly entry: WorkerName
  /** The bytes that one more worker adds to the peak memory of the process. */
  readonly memoryBytes: number
  /**
   * The size of V8's space for new objects, which bounds the buffers that wait for a collection.
   * The old space gets no limit, because one allocation beyond that can abort the whole process.
   */
  readonly youngHeapMb: number
  /** The maximum useful number of workers. More would only wait for the caller's thread. */
  readonly maxWorkers: number
  /** Whether the caller's thread does a share of the work, and so needs a core. */
  readonly callerWorks: boolean
}

const needs = (
  entry: WorkerName,
  memoryMb: number,
  rest: Omit<WorkerNeeds, 'entry' | 'memoryBytes'>,
): WorkerNeeds => ({ entry, memoryBytes: memoryMb * 1e6, ...rest })

/**
 * The kinds of work that use worker threads, each with its worker's name, the megabytes that one
 * worker takes, and its limits.
 */
export const THREAD_JOBS = {
  codec: needs('codec', 60, { youngHeapMb: 1, maxWorkers: 3, callerWorks: true }),
  parquet: needs('piece', 150, { youngHeapMb: 12, maxWorkers: 8, callerWorks: true }),
  plan: needs('plan', 100, { youngHeapMb: 12, maxWorkers: 8, callerWorks: true }),
  piece: needs('piece', 100, { youngHeapMb: 12, maxWorkers: 8, callerWorks: true }),
  repair: needs('verify', 30, { youngHeapMb: 12, maxWorkers: Infinity, callerWorks: true }),
  stats: needs('stats', 60, { youngHeapMb: 12, maxWorkers: Infinity, callerWorks: false }),
  verify: needs('verify', 60, { youngHeapMb: 12, maxWorkers: Infinity, callerWorks: false }),
} as const

export type ThreadJob = keyof typeof THREAD_JOBS

/** The workers that run in this process, in which a program may do several jobs at once. */
const running = new Set<{ readonly job: ThreadJob }>()
/**
 * The memory that all workers may use together. It is measured only while no worker runs, because
 * their memory would otherwise count twice.
 */
let budgetBytes = 0

/**
 * Returns how many threads a job may use, given the workers that run already. 1 means only the
 * caller's thread.
 *
 * @param requestedThreads the number that the user wants, which overrides the cores and the memory
 *
 * @param root the directory that contains `/proc` and `/sys`
 */
export function allowedThreads(job: ThreadJob, requestedThreads?: number, root = '/'): number {
  if (requestedThreads === 1 || limitsAddressSpace(root)) return 1
  if (running.size === 0) budgetBytes = freeMemoryBytes(root) * MEMORY_SHARE
  if (requestedThreads !== undefined) return requestedThreads
  const { memoryBytes, maxWorkers, callerWorks } = THREAD_JOBS[job]
  const jobs = Array.from(running, (worker) => worker.job)
  const leftBytes = jobs.reduce((left, each) => left - THREAD_JOBS[each].memoryBytes, budgetBytes)
  const callerThreads = callerWorks ? 1 : 0
  const workersByCores =
    Math.min(maxWorkers, usableCores(root) - callerThreads) - jobs.filter((it) => it === job).length
  return Math.max(1, callerThreads + Math.min(workersByCores, Math.floor(leftBytes / memoryBytes)))
}

/** Counts a worker against the budget, until the returned function is called. */
export function countWorker(job: ThreadJob): () => void {
  const worker = { job }
  running.add(worker)
  return () => void running.delete(worker)
}
