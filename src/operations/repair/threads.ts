import { join } from 'node:path'
import { allowedThreads } from '../../base/platform/thread-budget.ts'
import { WorkAhead } from '../../base/platform/work-ahead.ts'
import { MAGIC_POSITION, MAGIC_VALUE_V2, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import {
  CLEANED_SUFFIX,
  type FileSystem,
  isDryRunBesideWriter,
  LOG_SUFFIX,
  logFileName,
  offsetIndexFileName,
  offsetOfFileName,
  type VerifiedHeaders,
  VerifiedLogs,
  SWAP_SUFFIX,
} from '../../storage/index.ts'
import {
  CHUNK_BYTES,
  ChunksAhead,
  planChunks,
  THREADS_FROM_BYTES,
} from '../../sources/parallel/chunks.ts'

export interface RepairThreadsOptions {
  /** That of the repair. The workers read the disk, which is below it. */
  readonly fs: FileSystem
  /** By default as many as the cores and the memory allow. */
  readonly threads: number | undefined
  /** Offsets below it are skipped in a segment that has its index; 0 checks all. */
  readonly recoveryPoint: bigint
  /** No log is taken to have its index. */
  readonly withoutIndexes: boolean
  /** From this many bytes on; for tests. */
  readonly threadsFromBytes?: number | undefined
  /** Size of the chunks; for tests. */
  readonly chunkBytes?: number | undefined
}

interface PlannedLog {
  readonly path: string
  readonly baseOffset: bigint
  readonly size: number
  readonly hasIndex: boolean
}

/**
 * Threads that compute the checksums of a partition on the disk ahead of its recovery, which is one synchronous walk.
 * What they know of a batch is true of the bytes at its place, so that recovery decides as it does without them. Close it.
 */
export class RepairThreads {
  readonly verifiedLogs: VerifiedLogs
  readonly #workers = new WorkAhead('repair')
  readonly #logs: readonly PlannedLog[]
  readonly #chunks: ChunksAhead | undefined

  private constructor(logs: readonly PlannedLog[], workerCount: number, chunkBytes: number) {
    this.verifiedLogs = new VerifiedLogs((path, size) => this.#ahead(path, size))
    // Segments without an index are recovered while they are loaded, the others after that.
    this.#logs = logs.toSorted((a, b) => Number(a.hasIndex) - Number(b.hasIndex))
    if (workerCount === 0) return
    const plan = planChunks(this.#logs, { deep: false, chunkBytes })
    this.#workers.start(workerCount)
    this.#chunks = new ChunksAhead(this.#workers, plan)
    this.#workers.end()
  }

  /** Without threads if they would not pay. */
  static start(dir: string, options: RepairThreadsOptions): RepairThreads {
    const { chunkBytes = CHUNK_BYTES } = options
    // The workers would read files that a writer has replaced since a dry run has held them.
    const isAlone = options.threads === 1 || isDryRunBesideWriter(options.fs, dir)
    const logs = isAlone ? [] : logsToWalk(dir, options)
    const threads = areLarge(logs, options) ? allowedThreads('repair', options.threads) : 1
    return new RepairThreads(logs, threads - 1, chunkBytes)
  }

  #ahead(path: string, size: number): VerifiedHeaders | undefined {
    const isPlanned = (log: PlannedLog): boolean => log.path === path && log.size === size
    const known = this.#chunks && this.#logs.some(isPlanned) && this.#chunks.batches(path)
    return known ? { headerAt: (position) => ifWholeHeader(known.headerAt(position)) } : undefined
  }

  close(): void {
    void this.#workers.close()
  }
}

/** Whether a partition has so many bytes to check that it gets threads of its own. */
export function needsThreads(dir: string, options: Omit<RepairThreadsOptions, 'threads'>): boolean {
  return areLarge(logsToWalk(dir, options), options)
}

function areLarge(
  logs: readonly PlannedLog[],
  { threadsFromBytes = THREADS_FROM_BYTES.plain }: Pick<RepairThreadsOptions, 'threadsFromBytes'>,
): boolean {
  return logs.reduce((sum, { size }) => sum + size, 0) >= threadsFromBytes
}

/** The logs that recovery walks, by base offset; none if an interrupted compaction will replace some. */
function logsToWalk(
  dir: string,
  options: Omit<RepairThreadsOptions, 'threads'>,
): readonly PlannedLog[] {
  const names = new Set(options.fs.list(dir))
  for (const name of names) {
    if (name.endsWith(SWAP_SUFFIX) || name.endsWith(CLEANED_SUFFIX)) return []
  }
  const bases = [...names]
    .map((name) => (name.endsWith(LOG_SUFFIX) ? offsetOfFileName(name) : undefined))
    .filter((base) => base !== undefined)
    .sort((a, b) => (a < b ? -1 : 1))
  const first = bases.findLast((base) => base <= options.recoveryPoint) ?? 0n
  return bases
    .map((baseOffset) => {
      const path = join(dir, logFileName(baseOffset))
      const hasIndex = !options.withoutIndexes && names.has(offsetIndexFileName(baseOffset))
      return { path, baseOffset, size: options.fs.stat(path)?.size ?? 0, hasIndex }
    })
    .filter(({ baseOffset, hasIndex }) => !hasIndex || baseOffset >= first)
}

/** Older formats are left to the walk, which checks more than their checksums. */
function ifWholeHeader(header: Buffer | undefined): Buffer | undefined {
  if (header?.[MAGIC_POSITION] !== MAGIC_VALUE_V2) return undefined
  return header.length >= RECORD_BATCH_OVERHEAD ? header : undefined
}
