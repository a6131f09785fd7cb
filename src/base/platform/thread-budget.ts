/**
 * Decides how many threads a job may use. The workers of all jobs of the process share one part of
 * the free memory. Whether a job is large enough for threads is for that job to say.
 */
import { freeMemoryBytes, limitsAddressSpace, usableCores } from './machine-limits.ts'
import type { WorkerName } from './worker-entry.ts'

/** The rest of the free memory is left to the command's own thread, and to a broker beside it. */
const MEMORY_SHARE = 1 / 2

interface WorkerNeeds {
  readonly entry: WorkerName
  /** What one more worker adds to the peak memory of the process. */
  readonly memoryBytes: number
  /**
   * The size of V8's space for new objects, which bounds the buffers that wait for a collection.
   * The old space gets no limit, because one allocation beyond that can abort the whole process.
   */
  readonly youngHeapMb: number
  /** More workers would only wait for the caller's thread. */
  readonly maxWorkers: number
  /** The caller's thread does its share of the work, and so needs a core. */
  readonly callerWorks: boolean
}

const needs = (
  entry: WorkerName,
  memoryMb: number,
  rest: Omit<WorkerNeeds, 'entry' | 'memoryBytes'>,
): WorkerNeeds => ({ entry, memoryBytes: memoryMb * 1e6, ...rest })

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
/** It is measured only while no worker runs, because their memory would otherwise count twice. */
let budgetBytes = 0

/**
 * How many threads a job may use beside those that run already; 1 is the caller's alone.
 * @param asked the number that the user wants, which overrides the cores and the memory
 * @param root of `/proc` and `/sys`
 */
export function allowedThreads(job: ThreadJob, asked?: number, root = '/'): number {
  if (asked === 1 || limitsAddressSpace(root)) return 1
  if (running.size === 0) budgetBytes = freeMemoryBytes(root) * MEMORY_SHARE
  if (asked !== undefined) return asked
  const { memoryBytes, maxWorkers, callerWorks } = THREAD_JOBS[job]
  const jobs = Array.from(running, (worker) => worker.job)
  const leftBytes = jobs.reduce((left, each) => left - THREAD_JOBS[each].memoryBytes, budgetBytes)
  const own = callerWorks ? 1 : 0
  const byCores =
    Math.min(maxWorkers, usableCores(root) - own) - jobs.filter((it) => it === job).length
  return Math.max(1, own + Math.min(byCores, Math.floor(leftBytes / memoryBytes)))
}

/** Counts a worker against the budget, until the returned function is called. */
export function countWorker(job: ThreadJob): () => void {
  const worker = { job }
  running.add(worker)
  return () => void running.delete(worker)
}
